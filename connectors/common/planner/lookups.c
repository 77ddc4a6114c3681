/* Asks a target which parents and unique values it has, and records what the
 * rows still need (row_deps.h). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "connectors/common/value/fold_key.h"
#include "connectors/common/value/native_type.h"
#include "connectors/common/value/text.h"
#include "connectors/interface/apply.h"
#include "connectors/interface/row_deps.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

struct tie {
	uint64_t name;
	size_t row;
};
struct ties {
	struct tie *list;
	size_t n, cap;
};

static void tie_add(struct ties *t, const struct tie *tie)
{
	t->list = mem_room(t->list, t->n, &t->cap, sizeof *t->list);
	t->list[t->n++] = *tie;
}

/* -- names ----------------------------------------------------------------- */
static uint64_t name_text(const char *text, uint64_t seed)
{
	return digest64_seed(text, strlen(text) + 1, seed);
}

uint64_t row_deps_digest(const struct row_deps_key *key, const uint32_t *fields,
			 const struct value *values, uint32_t n)
{
	struct value_buf text = {0};
	uint64_t name =
		key->parent ? name_text(key->parent, 0)
			    : digest64(&key->child_id, sizeof key->child_id);

	for (size_t i = 0; i < key->n && name; i++) {
		const struct value *v = &values[fields[i]];

		name = name_text(key->columns[i], name);
		text.len = 0;
		if (fields[i] >= n || v->state != VALUE_SET ||
		    value_to_text(v, &text, NULL))
			name = 0;
		else
			name = digest64_seed(text.data, text.len, name);
	}
	value_buf_free(&text);
	return name;
}

static uint64_t name_of(const struct row_deps_key *key, const uint32_t *fields,
			const struct apply_row *row)
{
	return row_deps_digest(key, fields, row->values, row->change.n_values);
}

static bool is_write(const struct apply_row *row)
{
	switch (row->change.op) {
	case CHANGE_PUT:
	case CHANGE_PATCH:
	case CHANGE_READ:
	case CHANGE_MOVE:
		return true;
	default:
		return false;
	}
}

static void look_at_row(struct row_deps *r, const struct row_deps_target *ask,
			const struct apply_row *row)
{
	size_t at = row_deps_add_row(r);

	for (size_t i = 0; i < ask->n_keys && is_write(row); i++) {
		const struct row_deps_key *key = &ask->keys[i];
		uint64_t name = key->parent_id == row->table->table->id
					? name_of(key, key->parent_fields, row)
					: 0;
		if (name)
			row_deps_provide(r, at, name);
	}
}

/* -- what is not there ----------------------------------------------------- */
static int by_tie_name(const void *a, const void *b)
{
	const struct tie *x = a, *y = b;

	if (x->name != y->name)
		return x->name < y->name ? -1 : 1;
	return (x->row > y->row) - (x->row < y->row);
}

static void sort_ties(struct ties *t)
{
	if (t->n)
		qsort(t->list, t->n, sizeof *t->list, by_tie_name);
}

struct looking {
	struct row_deps *r;
	const struct row_deps_target *ask;
	const struct apply_row *rows;
	size_t n;
	struct ties ties; /* rows that refer by a key, by what they refer to */
};

static void tie_referrers(struct looking *l, const struct row_deps_key *key)
{
	l->ties.n = 0;
	for (size_t i = 0; i < l->n; i++) {
		const struct apply_row *row = &l->rows[i];
		uint64_t name =
			row->table->table->id == key->child_id && is_write(row)
				? name_of(key, key->fields, row)
				: 0;
		if (name)
			tie_add(&l->ties, &(struct tie){name, i});
	}
	sort_ties(&l->ties);
}

/* Changes of one row keep their order, and wait with the first that does. */
static const struct row_deps_key behind;

static void touch_key(struct ties *keys, size_t row, const struct change *c,
		      struct bytes key)
{
	uint64_t table = digest64(&c->table_id, sizeof c->table_id);

	if (key.len)
		tie_add(keys, &(struct tie){.name = digest64_seed(
						    key.data, key.len, table),
					    .row = row});
}

static void follow_keys(const struct looking *l, size_t first)
{
	struct ties keys = {0};

	for (size_t i = 0; i < l->n; i++) {
		const struct change *c = &l->rows[i].change;
		touch_key(&keys, i, c, c->key);
		touch_key(&keys, i, c, change_other_key(c));
	}
	sort_ties(&keys);
	for (size_t i = 1; i < keys.n; i++) {
		const struct tie *last = &keys.list[i - 1];
		uint64_t name =
			digest64_seed(&last->row, sizeof last->row, last->name);
		if (keys.list[i].name != last->name)
			continue;
		row_deps_provide(l->r, first + last->row, name);
		row_deps_require(l->r, first + keys.list[i].row, name, &behind);
	}
	free(keys.list);
}

/* It writes over nothing: where the row is, it refers to nothing either. */
static bool may_be_idle(const struct apply_row *row)
{
	return row->change.op == CHANGE_READ && !row->is_authority;
}

static int find_all(const struct looking *l, const struct row_deps_key *key,
		    struct row_deps_parent *list, size_t n, struct err *e)
{
	const size_t most = l->ask->find_max ? l->ask->find_max : n;
	int error = 0;

	for (size_t i = 0; i < n && !error; i += most)
		error = l->ask->find(l->ask->ctx, key, list + i,
				     n - i < most ? n - i : most, e);
	return error;
}

static bool has_field(const struct row_deps_key *key, size_t field)
{
	for (size_t i = 0; i < key->n; i++)
		if (key->fields[i] == field)
			return true;
	return false;
}

/* Makes a key by which a row refers to itself, with its primary key and the
 * columns of a foreign key. Returns false if the row lacks one of them. */
static bool make_own_key(const struct row_deps_key *key,
			 const struct apply_row *row, struct row_deps_key *out)
{
	const struct connector_table *t = row->table;

	*out = (struct row_deps_key){.child_id = key->child_id,
				     .parent = t->side->table};
	for (uint32_t i = 0; i < t->table->n_fields; i++) {
		if (!t->table->fields[i]->is_key && !has_field(key, i))
			continue;
		if (out->n == ROW_DEPS_COLUMNS || !t->side->columns[i][0])
			return false;
		out->columns[out->n] = t->side->columns[i];
		out->fields[out->n++] = i;
	}
	return !keyless_is(t->table) && row->change.op != CHANGE_MOVE &&
	       name_of(out, out->fields, row);
}

/* Sets is_exempt for each tie of a row that the target has with the same values
 * in this foreign key. Such a row is an orphan there already, as in its source,
 * and the server does not check a reference that an update leaves alone. If the
 * key has no columns, only idle rows are looked up, and by their primary key
 * alone. */
static int find_own_rows(const struct looking *l,
			 const struct row_deps_key *key, bool *is_exempt,
			 struct err *e)
{
	struct row_deps_parent *list = mem_zero(l->ties.n + 1, sizeof *list);
	size_t *places = mem_zero(l->ties.n + 1, sizeof *places);
	struct row_deps_key own, next;
	size_t n = 0;

	for (size_t i = 0; i < l->ties.n; i++) {
		const struct apply_row *row = &l->rows[l->ties.list[i].row];

		if (is_exempt[i] || (key->n == 0 && !may_be_idle(row)) ||
		    !make_own_key(key, row, &next))
			continue;
		own = next;
		places[n] = i;
		list[n++].row = row;
	}
	const int error = n ? find_all(l, &own, list, n, e) : 0;

	for (size_t i = 0; i < n; i++)
		is_exempt[places[i]] = list[i].is_there;
	free(places);
	free(list);
	return error;
}

/* Each parent is asked for once. */
static int look_at_key(struct looking *l, const struct row_deps_key *key,
		       size_t first, struct err *e)
{
	const struct tie *ties = l->ties.list;
	struct row_deps_parent *list = mem_zero(l->ties.n + 1, sizeof *list);
	bool *is_exempt = mem_zero(l->ties.n + 1, sizeof *is_exempt);
	size_t n = 0;

	for (size_t i = 0; i < l->ties.n; i++)
		if (i == 0 || ties[i].name != ties[i - 1].name)
			list[n++].row = &l->rows[ties[i].row];
	int error = find_all(l, key, list, n, e);

	for (size_t i = 0, at = 0; i < l->ties.n; i++) {
		at += i && ties[i].name != ties[i - 1].name;
		is_exempt[i] = list[at].is_there;
	}
	const struct row_deps_key no_columns = {.child_id = key->child_id};

	if (!error && l->ask->keeps_orphans)
		error = find_own_rows(l, key, is_exempt, e);
	if (!error && l->ask->keeps_orphans)
		error = find_own_rows(l, &no_columns, is_exempt, e);
	for (size_t i = 0; i < l->ties.n && !error; i++) {
		const struct apply_row *row = &l->rows[ties[i].row];
		struct row_deps_key own;
		const bool is_known = is_exempt[i] || !may_be_idle(row) ||
				      (l->ask->keeps_orphans &&
				       make_own_key(&no_columns, row, &own));
		const int rc = is_known ? is_exempt[i]
					: l->ask->there(l->ask->ctx, row, e);

		if (rc == 0)
			row_deps_require(l->r, first + ties[i].row,
					 ties[i].name, key);
		error = rc < 0 ? rc : 0;
	}
	free(is_exempt);
	free(list);
	return error;
}

/* -- values that another row has ------------------------------------------- */
void row_deps_append_row(const Synod__Definition__Table *t,
			 struct value *values, struct value_buf *out)
{
	struct value_buf key = {0};

	fold_key(t, values, &key);
	change_encode(out,
		      &(struct change_row){.op = CHANGE_READ,
					   .table_id = t->id,
					   .key = {key.data, key.len},
					   .values = values,
					   .n_values = (uint32_t)t->n_fields});
	value_buf_free(&key);
}

int row_deps_find_duplicate(const struct row_deps_target *ask,
			    const struct apply_row *row, struct value_buf *out,
			    const struct row_deps_key **key, struct err *e)
{
	size_t begin = out->len;
	struct change rival;
	int error = 0;

	for (size_t i = 0; i < ask->n_keys && !error; i++) {
		const struct row_deps_key *k = &ask->keys[i];
		if (k->parent || k->child_id != row->table->table->id)
			continue;
		error = ask->rival(ask->ctx, k, row, out, e);
		if (error || out->len == begin)
			continue;
		if (change_decode(
			    (struct bytes){out->data + begin, out->len - begin},
			    &rival) == 0 &&
		    bytes_compare(rival.key, row->change.key) != 0) {
			if (key)
				*key = k;
			return 0;
		}
		out->len = begin;
	}
	return error;
}

/* The last of the rows that changes the rival: does it give the value up? */
static const struct apply_row *find_giver(const struct looking *l,
					  const struct row_deps_key *key,
					  const struct change *rival,
					  uint64_t value)
{
	for (size_t i = l->n; i-- > 0;) {
		const struct apply_row *row = &l->rows[i];
		if (row->change.table_id == rival->table_id &&
		    bytes_compare(row->change.key, rival->key) == 0)
			return name_of(key, key->fields, row) == value ? NULL
								       : row;
	}
	return NULL;
}

/* It was refused for a value that another row had. */
static int look_at_value(struct looking *l, size_t i, size_t first,
			 struct err *e)
{
	const struct apply_row *row = &l->rows[i];
	const struct row_deps_key *key = NULL;
	struct value_buf buf = {0};
	struct change rival;

	int error = row_deps_find_duplicate(l->ask, row, &buf, &key, e);
	if (!error && key &&
	    !change_decode((struct bytes){buf.data, buf.len}, &rival)) {
		uint64_t value = name_of(key, key->fields, row);
		const struct apply_row *giver =
			find_giver(l, key, &rival, value);
		row_deps_require(l->r, first + i, value, key);
		if (giver)
			row_deps_provide(
				l->r, first + (size_t)(giver - l->rows), value);
	}
	value_buf_free(&buf);
	return error;
}

/* -- values that a column did not hold ------------------------------------- */
/* Such a row needs a column that does, which no other row brings. */
static int look_at_columns(struct looking *l, size_t first, struct err *e)
{
	static const struct row_deps_key column;
	bool *is_fit = mem_zero(l->n + 1, sizeof *is_fit);
	size_t n_unfit = 0;

	for (size_t i = 0; i < l->n; i++)
		n_unfit += l->rows[i].is_unfit;
	int error = n_unfit && l->ask->fit
			    ? l->ask->fit(l->ask->ctx, l->rows, l->n, is_fit, e)
			    : 0;
	for (size_t i = 0; i < l->n && l->ask->fit && !error; i++)
		if (l->rows[i].is_unfit && !is_fit[i])
			row_deps_require(
				l->r, first + i,
				name_text("a column that can hold the value",
					  0),
				&column);
	free(is_fit);
	return error;
}

int row_deps_add_rows(struct row_deps *r, const struct row_deps_target *ask,
		      const struct apply_row *rows, size_t n, struct err *e)
{
	struct looking l = {.r = r, .ask = ask, .rows = rows, .n = n};
	size_t first = row_deps_count(r);
	int error = 0;

	for (size_t i = 0; i < n; i++)
		look_at_row(r, ask, &rows[i]);
	follow_keys(&l, first);
	for (size_t i = 0; i < ask->n_keys && !error; i++) {
		if (!ask->keys[i].parent)
			continue;
		tie_referrers(&l, &ask->keys[i]);
		error = look_at_key(&l, &ask->keys[i], first, e);
	}
	for (size_t i = 0; i < n && !error; i++)
		if (rows[i].lacks_value && is_write(&rows[i]))
			error = look_at_value(&l, i, first, e);
	if (!error)
		error = look_at_columns(&l, first, e);
	free(l.ties.list);
	return error;
}

/* -- rejects --------------------------------------------------------------- */
bool row_deps_is_first(const struct row_deps *r, size_t row)
{
	return row_deps_blocker(r, row) && row_deps_blocker(r, row) != &behind;
}

void row_deps_text(const struct row_deps_key *key, const struct apply_row *row,
		   char *out, size_t cap)
{
	char value[64];
	int len = snprintf(out, cap, "the row references ");

	for (size_t i = 0; i < key->n && len > 0 && (size_t)len < cap; i++) {
		uint32_t field = key->fields[i];
		const struct value v =
			native_bare(&row->values[field],
				    row->table->table->fields[field]->native);

		len += snprintf(out + len, cap - (size_t)len, "%s%.64s = %s",
				i ? ", " : "", key->columns[i],
				value_print(&v, value, sizeof value));
	}
	if (len > 0 && (size_t)len < cap)
		snprintf(out + len, cap - (size_t)len,
			 " in table %.128s, which does not exist", key->parent);
}

int row_deps_reject_orphans(const struct row_deps_target *ask,
			    const struct apply_group *g, size_t *order,
			    struct apply_rejects *rejects, struct err *e)
{
	struct row_deps *r = row_deps_new();
	size_t *unused = order ? NULL : mem_zero(g->n + 1, sizeof *unused);
	const int error = row_deps_add_rows(r, ask, g->rows, g->n, e);

	if (!error)
		(void)row_deps_ready(r, order ? order : unused);
	for (size_t i = 0; i < g->n && !error; i++) {
		if (!row_deps_is_first(r, i))
			continue;
		struct apply_reject reject = {.row = i,
					      .verdict = APPLY_REFUSED,
					      .code = ERR_NOTFOUND};

		row_deps_text(row_deps_blocker(r, i), &g->rows[i], reject.text,
			      sizeof reject.text);
		apply_rejects_add(rejects, &reject);
	}
	free(unused);
	row_deps_free(r);
	return error;
}

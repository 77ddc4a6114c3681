/* Rows for a target, from keys to IDs. Parents are looked up in the session
 * that writes, which sees those of its own transaction. */
#include "node/task/translate/apply.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"

static int open_reader(void *ctx, const struct connector_table *table,
		       struct reader_handle **out, struct err *e)
{
	const struct translate_apply *t = ctx;

	return t->k->apply.sql.open_reader(*t->handle, table, out, e);
}

static void add_source(struct translate_apply *t,
		       const struct connector_table *table,
		       struct parent *parent)
{
	struct translate_source s = {table->table->id, parent, UINT32_MAX};

	for (uint32_t i = 0; i < table->side->n_columns; i++)
		if (strcmp(table->side->columns[i],
			   parent->reference->by->name) == 0)
			s.field = i;
	t->sources = mem_room(t->sources, t->n_sources, &t->cap_sources,
			      sizeof *t->sources);
	t->sources[t->n_sources++] = s;
}

struct translate_apply *translate_apply_new(const struct connector *k,
					    struct apply_setup *setup,
					    struct apply_handle *const *h)
{
	if (!parents_are_needed(setup->tables, setup->n_tables))
		return NULL;
	struct translate_apply *t = mem_zero(1, sizeof *t);
	struct parents *p = &t->parents;

	t->k = translate_plain(k);
	t->handle = h;
	*p = (struct parents){
		.read = &t->k->read, .open = open_reader, .ctx = t};
	parents_init(p, setup->tables, setup->n_tables);
	for (size_t i = 0; i < p->n; i++)
		for (size_t j = 0; j < setup->n_tables; j++)
			if (strcmp(p->raw[j].side->table,
				   p->list[i].reference->table) == 0)
				add_source(t, &p->raw[j], &p->list[i]);
	arena_init(&t->arena, 65536);
	setup->tables = p->raw;
	return t;
}

void translate_apply_stop(struct translate_apply *t)
{
	if (t)
		parents_close(&t->parents);
}

void translate_apply_free(struct translate_apply *t)
{
	if (!t)
		return;
	parents_clear(&t->parents);
	arena_free(&t->arena);
	free(t->sources);
	free(t);
}

/* -- rows ------------------------------------------------------------------ */
static bool is_removal(const struct change *c)
{
	return c->op == CHANGE_DELETE || c->op == CHANGE_ABSENT;
}

void translate_row_of(struct translate_apply *t, const struct apply_row *row,
		      struct translate_row *out)
{
	struct parents *p = &t->parents;
	struct change *c = &out->row.change;

	*out = (struct translate_row){
		.row = *row,
		.x = {.child = parents_child(p, row->change.table_id),
		      .way = PARENTS_TO_SIDE,
		      .arena = &t->arena}};
	if (!out->x.child)
		return;
	struct parents_row other = out->x;

	out->row.table = out->x.child->raw;
	c->key = parents_key(p, &out->x, c->key);
	c->old_key = parents_key(p, &other, c->old_key);
	c->heir = parents_key(p, &other, c->heir);
	if (row->values && c->n_values && !is_removal(c))
		out->row.values = out->values =
			parents_values(p, &out->x, row->values, c->n_values);
	if (other.state == PARENT_UNKNOWN)
		out->x.state = PARENT_UNKNOWN;
	if (out->x.state == PARENT_UNKNOWN)
		return;
	out->is_void = is_removal(c) && out->x.state == PARENT_MISSING;
	if (other.state == PARENT_FOUND)
		return;
	/* No row can have the other key. */
	out->is_void |= c->op == CHANGE_MOVE && c->is_key_changed;
	c->op = c->op == CHANGE_MOVE ? CHANGE_PATCH : c->op;
	c->is_key_changed = false;
}

int translate_look_up(struct translate_apply *t, const struct apply_row *rows,
		      size_t n, struct err *e)
{
	struct translate_row row;

	parents_forget(&t->parents);
	for (size_t i = 0; i < n; i++)
		translate_row_of(t, &rows[i], &row);
	arena_clear(&t->arena);
	int rc = parents_fetch(&t->parents, PARENTS_PLAIN, e);

	if (rc != ERR_DATA)
		return rc;
	rc = t->k->apply.abort(*t->handle, e);
	if (rc == 0)
		rc = parents_fetch(&t->parents, PARENTS_SINGLY, e);
	return rc ? rc : 1;
}

/* The values of a row, of which a change of the key has only the key's. */
static const struct value *field_of(struct translate_apply *t,
				    const struct apply_row *row, uint32_t field)
{
	const Synod__Definition__Table *table = row->table->table;
	const struct change *c = &row->change;

	if (field >= table->n_fields || is_removal(c))
		return NULL;
	if (field < c->n_values && row->values[field].state >= VALUE_NULL)
		return &row->values[field];
	if (!table->fields[field]->is_key)
		return NULL;
	struct value *key = arena_zero(&t->arena, table->n_fields, sizeof *key);

	(void)change_key_values(c->key, key, (uint32_t)table->n_fields);
	return &key[field];
}

const struct value *translate_brought(struct translate_apply *t,
				      const struct translate_source *s,
				      const struct apply_row *row)
{
	const struct value *v = s->table_id == row->change.table_id
					? field_of(t, row, s->field)
					: NULL;

	return v && v->state == VALUE_SET ? v : NULL;
}

void translate_tie(struct translate_apply *t, const struct apply_row *row,
		   struct row_deps *r, size_t place)
{
	struct parents *p = &t->parents;
	struct parents_row x = {.child = parents_child(p, row->change.table_id),
				.way = PARENTS_TO_SIDE};

	for (size_t i = 0; i < t->n_sources; i++) {
		const struct translate_source *s = &t->sources[i];
		const struct value *by = translate_brought(t, s, row);

		if (by)
			row_deps_provide(r, place,
					 parents_name(p, s->parent, by));
	}
	for (size_t i = 0; x.child && i < x.child->n_links; i++) {
		const struct parent_link *link = &x.child->links[i];
		const struct value *by =
			field_of(t, row, link->reference->field);
		struct value v = by ? *by : (struct value){0};

		if (parents_value(p, &x, link, &v) != PARENT_FOUND)
			row_deps_require(r, place,
					 parents_name(p, link->parent, &v),
					 &link->key);
	}
}

/* -- rows that wait -------------------------------------------------------- */
/* The connector asks about its own constraints, and not about what is missing
 * here. */
static struct apply_row without_missing(struct translate_apply *t,
					const struct apply_row *row)
{
	struct translate_row x;

	translate_row_of(t, row, &x);
	for (uint32_t i = 0; x.values && i < row->change.n_values; i++)
		if (x.values[i].state == VALUE_UNREAD)
			x.values[i] = (struct value){.state = VALUE_NULL};
	if (x.x.state == PARENT_FOUND)
		return x.row;
	x.row.lacks_value = x.row.is_unfit = false;
	if (x.row.change.key.len == 0)
		x.row.change = (struct change){.op = CHANGE_DELETE,
					       .table_id = row->change.table_id,
					       .key = row->change.key};
	return x.row;
}

int translate_refer(struct translate_apply *t, const struct apply_row *rows,
		    size_t n, struct row_deps *r, struct err *e)
{
	const size_t first = row_deps_count(r);
	int rc = translate_look_up(t, rows, n, e);

	if (rc < 0)
		return rc;
	struct apply_row *raw = arena_zero(&t->arena, n, sizeof *raw);

	for (size_t i = 0; i < n; i++)
		raw[i] = without_missing(t, &rows[i]);
	rc = t->k->apply.references.list_dependencies(*t->handle, raw, n, r, e);
	for (size_t i = 0; rc == 0 && i < n; i++)
		translate_tie(t, &rows[i], r, first + i);
	return rc;
}

int translate_find(struct translate_apply *t, const struct apply_row *row,
		   uint64_t *digest, struct err *e)
{
	struct translate_row x;
	const int rc = translate_look_up(t, row, 1, e);

	if (rc < 0)
		return rc;
	translate_row_of(t, row, &x);
	*digest = 0;
	return x.is_void ? 0
			 : t->k->apply.monitor.find(*t->handle, &x.row, digest,
						    e);
}

/* -- rows of the target ---------------------------------------------------- */
static enum parents_state translate_existing(struct translate_apply *t,
					     struct apply_reject *r,
					     struct parents_row *x)
{
	struct value_buf out = {0};
	struct change c;

	if (change_decode(value_buf_view(&r->existing), &c))
		return PARENT_FOUND;
	x->child = parents_child(&t->parents, c.table_id);
	if (!x->child)
		return PARENT_FOUND;
	struct value *values =
		arena_zero(&t->arena, c.n_values + 1, sizeof *values);
	struct change_row row = {
		.op = c.op, .table_id = c.table_id, .n_values = c.n_values};

	(void)change_values(&c, values);
	row.key = parents_key(&t->parents, x, c.key);
	row.values = parents_values(&t->parents, x, values, c.n_values);
	if (x->state != PARENT_FOUND)
		return x->state;
	change_encode(&out, &row);
	value_buf_free(&r->existing);
	r->existing = out;
	return PARENT_FOUND;
}

static void withhold_existing(struct apply_reject *r,
			      const struct parents_row *x)
{
	char missing[384];

	if (r->verdict == APPLY_DIFFERS) {
		parents_explain(x, missing, sizeof missing);
		snprintf(
			r->text, sizeof r->text,
			"the existing row in the target has an invalid reference: %s",
			missing);
		r->verdict = APPLY_REFUSED;
		r->code = ERR_NOTFOUND;
	}
	value_buf_free(&r->existing);
}

int translate_rejects(struct translate_apply *t, struct apply_rejects *rejects,
		      struct err *e)
{
	bool *is_done = arena_zero(&t->arena, rejects->n, sizeof *is_done);

	parents_forget(&t->parents);
	for (int pass = 0; pass < 2; pass++) {
		for (size_t i = 0; i < rejects->n; i++) {
			struct apply_reject *r = &rejects->list[i];
			struct parents_row x = {.way = PARENTS_TO_LOG,
						.arena = &t->arena};

			if (is_done[i] || r->existing.len == 0)
				continue;
			is_done[i] =
				translate_existing(t, r, &x) == PARENT_FOUND;
			if (!is_done[i] && pass == 1)
				withhold_existing(r, &x);
		}
		if (parents_fetch(&t->parents, PARENTS_PLAIN, e))
			return e->code;
	}
	return 0;
}

/* A run is applied in three steps, so that the index is searched only once: the
 * values are converted, the stored rows that they need are located, and then
 * each row changes the state of its key. */
#include "connectors/iceberg/changes.h"

#include <stdlib.h>

#include "connectors/iceberg/key.h"
#include "proto/definition.pb-c.h"

enum { ARENA_BYTES = 64 << 10, FIRST_SLOTS = 64 };

/* A row in terms of the table's columns. */
struct converted_row {
	const struct apply_row *of; /* NULL: it was rejected */
	struct value *values;
	struct bytes key, old_key;
	bool is_partial;  /* it lacks a value */
	bool has_omitted; /* it lacks one that its source has */
};

struct run_work {
	struct ice_changes *changes;
	const struct ice_layout *layout;
	const struct ice_run *run;
	struct apply_rejects *rejects;
	struct converted_row *rows;
	struct value *key_values; /* of a key that is being decoded */
	struct arena arena;
	struct value_buf buf;
};

size_t ice_changes_bytes(const struct ice_changes *c)
{
	return c->arena.used_bytes +
	       c->n_slots * (sizeof *c->slots + sizeof *c->list / 2);
}

void ice_changes_discard(struct ice_changes *c)
{
	free(c->list);
	free(c->slots);
	arena_free(&c->arena);
	*c = (struct ice_changes){c->table, c->binding,
				  .has_erasure = c->has_erasure};
}

void ice_change_fill(struct bytes values, struct value *row, size_t n)
{
	struct value_reader in = value_reader(values);
	struct value v;

	for (size_t i = 0; values.len && i < n && value_read(&in, &v); i++)
		if (row[i].state == VALUE_ABSENT)
			row[i] = v;
}

/* Returns the key's slot, or the empty one that it would get. */
static uint32_t *find_slot(const struct ice_changes *c,
			   const struct ice_lookup *key)
{
	size_t at = key->hash & (c->n_slots - 1);

	for (; c->slots[at]; at = (at + 1) & (c->n_slots - 1)) {
		const struct ice_lookup *other = &c->list[c->slots[at] - 1];

		if (other->hash == key->hash &&
		    bytes_compare(other->key, key->key) == 0)
			break;
	}
	return &c->slots[at];
}

static void grow_slots(struct ice_changes *c)
{
	if (c->n_slots == 0)
		arena_init(&c->arena, ARENA_BYTES);
	c->n_slots = c->n_slots ? 2 * c->n_slots : FIRST_SLOTS;
	c->list = mem_grow(c->list, c->n_slots / 2 * sizeof *c->list);
	free(c->slots);
	c->slots = mem_zero(c->n_slots, sizeof *c->slots);
	for (size_t i = 0; i < c->n; i++)
		*find_slot(c, &c->list[i]) = (uint32_t)i + 1;
}

/* The result is valid until the next call. */
static const struct ice_lookup *find_key(struct ice_changes *c,
					 struct bytes key)
{
	struct ice_lookup wanted = ice_index_lookup(c->table->session, key);

	if (c->n == c->n_slots / 2)
		grow_slots(c);
	uint32_t *slot = find_slot(c, &wanted);

	if (*slot == 0) {
		struct ice_change *change =
			arena_zero(&c->arena, 1, sizeof *change + key.len);

		wanted.key.data = memcpy(change + 1, key.data, key.len);
		wanted.owner = change;
		c->list[c->n++] = wanted;
		*slot = (uint32_t)c->n;
	}
	return &c->list[*slot - 1];
}

static struct ice_change *find_change(struct ice_changes *c, struct bytes key)
{
	return find_key(c, key)->owner;
}

/* -- converting ------------------------------------------------------------ */
static bool is_delete(const struct apply_row *row)
{
	return row->change.op == CHANGE_DELETE ||
	       row->change.op == CHANGE_ABSENT;
}

static int fit_value(struct run_work *w, size_t column, struct value *v,
		     struct err *e)
{
	const struct ice_binding *b = w->run->binding;

	*v = native_bare(v, b->of->table->fields[b->fields[column]]->native);
	return ice_value_fit(&w->layout->columns[column], v, &w->arena, e);
}

/* Sets the key's columns in `row` from a key of the log. */
static int decode_key(struct run_work *w, struct bytes key, struct value *row,
		      struct err *e)
{
	const struct ice_binding *b = w->run->binding;

	if (change_key_values(key, w->key_values, (uint32_t)b->n_keys) !=
	    (int)b->n_keys)
		return err_set(
			e, ERR_DATA,
			"the row's key does not have the table's key columns");
	for (size_t i = 0; i < b->n_keys; i++) {
		row[b->keys[i]] = w->key_values[i];
		if (fit_value(w, b->keys[i], &row[b->keys[i]], e))
			return ERR_DATA;
	}
	return 0;
}

static struct bytes encode_key(struct run_work *w, const struct value *row)
{
	const struct ice_binding *b = w->run->binding;

	w->buf.len = 0;
	for (size_t i = 0; i < b->n_keys; i++)
		ice_key_put(&w->buf, &w->layout->columns[b->keys[i]],
			    &row[b->keys[i]]);
	return (struct bytes){arena_copy(&w->arena, w->buf.data, w->buf.len),
			      w->buf.len};
}

static int convert_values(struct run_work *w, const struct apply_row *row,
			  struct converted_row *out, struct err *e)
{
	const struct ice_binding *b = w->run->binding;

	for (size_t i = 0; i < w->layout->n; i++) {
		const size_t field = b->fields[i];
		struct value *v = &out->values[i];

		if (v->state != VALUE_ABSENT)
			continue;
		if (field < row->change.n_values)
			*v = row->values[field];
		out->has_omitted |= v->state == VALUE_UNCHANGED;
		if (!value_is_told(v)) {
			v->state = VALUE_ABSENT;
			out->is_partial = true;
		} else if (fit_value(w, i, v, e)) {
			return ERR_DATA;
		}
	}
	return 0;
}

static int convert_row(struct run_work *w, const struct apply_row *row,
		       struct converted_row *out, struct err *e)
{
	const bool has_key = !w->run->binding->is_keyless;

	if (row->change.op == CHANGE_TRUNCATE)
		return 0;
	out->values = arena_zero(&w->arena, w->layout->n, sizeof *out->values);
	if (has_key && decode_key(w, row->change.key, out->values, e))
		return ERR_DATA;
	if ((!has_key || !is_delete(row)) && convert_values(w, row, out, e))
		return ERR_DATA;
	out->key = encode_key(w, out->values);
	if (has_key && row->change.old_key.len)
		(void)ice_key_convert(w->layout, w->run->binding,
				      row->change.old_key, &w->arena,
				      &out->old_key);
	return 0;
}

/* A delete is not rejected, because no stored row has values that do not fit.
 */
static void convert_rows(struct run_work *w)
{
	struct err why = {0};

	for (size_t i = 0; i < w->run->n; i++) {
		const struct apply_row *row = &w->run->rows[w->run->places[i]];

		if (convert_row(w, row, &w->rows[i], &why) == 0)
			w->rows[i].of = row;
		else if (!is_delete(row))
			warehouse_reject(w->rejects, w->run->places[i], &why);
	}
}

/* -- locating -------------------------------------------------------------- */
static bool is_update(const struct apply_row *row)
{
	return row->change.op == CHANGE_PATCH || row->change.op == CHANGE_MOVE;
}

static bool needs_stored_row(const struct converted_row *row)
{
	if (is_delete(row->of))
		return row->of->change.is_key_changed;
	return row->is_partial || is_update(row->of);
}

static void take_base(void *owner, struct ice_file *f, uint64_t row)
{
	struct ice_change *change = owner;

	if (ice_file_is_deleted(f, row))
		return;
	change->base = f;
	change->base_row = row;
	change->had_row = true;
	change->exists |= !change->is_changed;
}

static void add_lookup(struct run_work *w, struct ice_search *s,
		       struct bytes key)
{
	if (key.len == 0)
		return;
	const struct ice_lookup *lookup = find_key(w->changes, key);
	struct ice_change *change = lookup->owner;

	if (!change->is_known)
		s->list[s->n++] = *lookup;
	change->is_known = true;
}

static int locate_rows(struct run_work *w, struct err *e)
{
	struct ice_search s = {
		w->run->binding,
		arena_alloc(&w->arena, 2 * w->run->n * sizeof *s.list),
		.found = take_base};

	for (size_t i = 0; !w->run->binding->is_keyless && i < w->run->n; i++) {
		const struct converted_row *row = &w->rows[i];

		if (!row->of || !needs_stored_row(row))
			continue;
		add_lookup(w, &s, row->key);
		add_lookup(w, &s, row->old_key);
	}
	ice_index_sort(&s);
	return ice_index_search(w->changes->table, &s, e);
}

/* -- applying -------------------------------------------------------------- */
static void set_values(struct run_work *w, struct ice_change *change,
		       const struct value *values)
{
	w->buf.len = 0;
	for (size_t i = 0; i < w->layout->n; i++)
		value_write(&w->buf, &values[i]);
	change->values = (struct bytes){
		arena_copy(&w->changes->arena, w->buf.data, w->buf.len),
		w->buf.len};
}

static int check_required(const struct run_work *w, const struct value *values,
			  bool has_base, struct err *e)
{
	for (size_t i = 0; i < w->layout->n; i++)
		if (w->layout->columns[i].is_required &&
		    values[i].state != VALUE_SET &&
		    (values[i].state == VALUE_NULL || !has_base))
			return err_set(
				e, ERR_DATA,
				"column %.200s is required in Iceberg, but the row has no value for it; "
				"make the column optional",
				w->layout->columns[i].name);
	return 0;
}

static void delete_key(struct ice_change *change)
{
	change->is_changed = true;
	change->exists = false;
}

/* Returns the row that has the values which this one lacks, or NULL. The first
 * half of a key change has deleted it, unless the change is a MOVE. */
static struct ice_change *find_source(struct run_work *w,
				      const struct converted_row *row,
				      struct ice_change *own)
{
	struct ice_change *old =
		row->old_key.len ? find_change(w->changes, row->old_key) : NULL;

	if (row->of->change.op == CHANGE_MOVE)
		return old && old->exists ? old : NULL;
	if (old && old->had_row)
		return old;
	return own->exists ? own : NULL;
}

/* Returns 1 if a row without a source is ignored, and 0 if it is inserted. */
static int judge_missing(const struct converted_row *row, struct err *e)
{
	const struct apply_row *r = row->of;

	if (is_update(r) && (r->change.is_early || r->kind == TXN_BACKFILL))
		return 1;
	if (!row->has_omitted && !(is_update(r) && row->is_partial &&
				   !r->is_insert && !r->change.is_insert))
		return 0;
	return err_set(
		e, ERR_DATA,
		"the row to update does not exist, and the change lacks some of its values; "
		"copy it with synodctl repair run");
}

static int write_row(struct run_work *w, const struct converted_row *row,
		     struct err *e)
{
	struct ice_change *own = find_change(w->changes, row->key);
	struct ice_change *source =
		needs_stored_row(row) ? find_source(w, row, own) : NULL;
	const struct ice_change from =
		source && row->is_partial ? *source : (struct ice_change){0};
	const int verdict = source ? 0 : judge_missing(row, e);

	if (verdict)
		return verdict < 0 ? verdict : 0;
	ice_change_fill(from.values, row->values, w->layout->n);
	if (check_required(w, row->values, from.base != NULL, e))
		return ERR_DATA;
	if (source && row->of->change.op == CHANGE_MOVE)
		delete_key(source);
	set_values(w, own, row->values);
	own->base = from.base;
	own->base_row = from.base_row;
	own->is_changed = own->exists = own->is_known = own->had_row = true;
	return 0;
}

static int count_row(struct run_work *w, const struct converted_row *row,
		     struct err *e)
{
	struct ice_change *change = find_change(w->changes, row->key);

	change->count += is_delete(row->of) ? -1 : 1;
	if (is_delete(row->of) || change->values.len)
		return 0;
	set_values(w, change, row->values);
	return check_required(w, row->values, false, e);
}

static void truncate_table(struct ice_changes *c)
{
	ice_changes_discard(c);
	for (size_t i = 0; i < c->table->files.n; i++)
		c->table->files.list[i]->is_removed = true;
}

static int apply_row(struct run_work *w, const struct converted_row *row,
		     struct err *e)
{
	const struct change *change = &row->of->change;

	if (change->op == CHANGE_TRUNCATE) {
		truncate_table(w->changes);
		return 0;
	}
	if (change->is_erasure) {
		find_change(w->changes, row->key)->is_erased = true;
		w->changes->has_erasure = true;
	}
	if (w->run->binding->is_keyless)
		return count_row(w, row, e);
	if (!is_delete(row->of))
		return write_row(w, row, e);
	delete_key(find_change(w->changes, row->key));
	return 0;
}

/* Another binding may have another key, for which the index is useless. */
static int use_binding(struct ice_changes *c, const struct ice_binding *b,
		       struct err *e)
{
	struct ice_table *t = c->table;

	if (c->binding == b)
		return 0;
	const int rc = ice_changes_flush(c, e);

	for (size_t i = 0; i < t->files.n; i++)
		ice_index_drop(t->session, t->files.list[i]);
	c->binding = b;
	return rc;
}

int ice_changes_add(struct ice_changes *c, const struct ice_run *run,
		    struct apply_rejects *rejects, struct err *e)
{
	struct run_work w = {c, &c->table->plan.layout, run,
			     .rejects = rejects};
	struct err why = {0};

	if (use_binding(c, run->binding, e))
		return e->code;
	arena_init(&w.arena, ARENA_BYTES);
	w.rows = arena_zero(&w.arena, run->n, sizeof *w.rows);
	w.key_values = arena_zero(&w.arena, w.layout->n, sizeof *w.key_values);
	convert_rows(&w);
	const int rc = locate_rows(&w, e);

	for (size_t i = 0; rc == 0 && i < run->n; i++)
		if (w.rows[i].of && apply_row(&w, &w.rows[i], &why))
			warehouse_reject(rejects, run->places[i], &why);
	value_buf_free(&w.buf);
	arena_free(&w.arena);
	return rc;
}

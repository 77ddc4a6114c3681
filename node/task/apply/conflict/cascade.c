#include "node/task/apply/conflict/cascade.h"

#include <stdlib.h>
#include <string.h>

#include "base/map.h"
#include "node/task/convert.h"
#include "node/task/table_keys.h"

enum {
	CASCADE_ROWS_MAX = 1000, /* of one group */
	CASCADE_KEYS_US =
		60 * 1000 * 1000, /* lifetime of cached foreign keys */
};

/* A row that will be deleted, in the target's form. */
struct victim {
	uint32_t table_id;
	struct bytes key;
	const struct apply_row *deleted; /* the change that removes it */
	const struct value *values;      /* NULL: not read, or not there */
	bool is_visited;
};

struct walk {
	struct apply *a;
	const struct cascade_sink *sink;
	struct reader_handle **readers; /* one for each table, or NULL */
	struct map *gone;               /* digests of rows */
	struct victim *queue;
	size_t n_queued, cap, n_found;
	/* The current query is for these rows of one table, by this key. */
	struct victim *parents;
	size_t n_parents;
	const struct row_deps_key *key;
	/* A returned row matched one of them only under a collation. */
	bool is_ambiguous;
	struct arena batch_arena; /* their values */
	struct arena arena;
	struct err why;
};

/* -- foreign keys ---------------------------------------------------------- */
static void add_key(struct apply *a, struct foreign_key r)
{
	struct cascades *c = &a->conflict->overwrite.cascades;
	struct row_deps_key key;

	if (!r.parent_name || r.on_delete != FOREIGN_KEY_CASCADE)
		return;
	r = foreign_key_as_logged(&r);
	if (!foreign_key_to_deps(&r, &key) || !key.parent_id)
		return;
	/* The names live in the arena of the description. */
	key.parent = NULL;
	memset(key.columns, 0, sizeof key.columns);
	c->keys = mem_grow(c->keys, (c->n + 1) * sizeof *c->keys);
	c->keys[c->n++] = key;
}

static int read_keys(struct walk *x, struct err *e)
{
	struct apply *a = x->a;
	const struct task_tables *t = &a->tables;
	struct cascades *c = &a->conflict->overwrite.cascades;

	if (c->announced == a->announcement.index &&
	    apply_now(a) < c->expires_us)
		return 0;
	const struct table_keys_request request = {
		.spec = a->spec, .tables = t->list, .n = t->n};
	struct table_keys found;
	const int rc = table_keys_read(&request, &x->arena, &found, e);

	if (rc)
		return rc;
	c->n = 0;
	c->announced = a->announcement.index;
	c->expires_us = apply_now(a) + CASCADE_KEYS_US;
	for (size_t i = 0; i < found.keys.n; i++)
		add_key(a, found.keys.list[i]);
	return 0;
}

/* -- rows ------------------------------------------------------------------ */
static int reader_of(struct walk *x, const struct connector_table *table,
		     struct reader_handle **out, struct err *e)
{
	const struct task_spec *spec = x->a->spec;
	struct reader_handle **h = &x->readers[table - x->a->tables.list];
	const int rc =
		*h ? 0 : spec->connector->read.open(&spec->target, table, h, e);

	*out = *h;
	return rc;
}

/* Records that the row will be deleted. Returns false if that was known. */
static bool note_gone(struct walk *x, uint32_t table_id, struct bytes key)
{
	const uint64_t digest = task_row_digest(table_id, key);
	const struct bytes name = {(const uint8_t *)&digest, sizeof digest};
	struct bytes unused;

	if (map_get(x->gone, name, &unused))
		return false;
	map_put(x->gone, name, (struct bytes){0});
	return true;
}

static void enqueue(struct walk *x, const struct apply_row *deleted,
		    uint32_t table_id, struct bytes key)
{
	struct value_buf copy = {0};

	value_buf_set(&copy, key);
	x->queue = mem_room(x->queue, x->n_queued, &x->cap, sizeof *x->queue);
	x->queue[x->n_queued++] =
		(struct victim){.table_id = table_id,
				.key = value_buf_end(&copy, &x->arena),
				.deleted = deleted};
}

static void encode_row(struct value_buf *out, uint32_t table_id,
		       const struct reader_row *row)
{
	change_encode(out, &(struct change_row){.op = CHANGE_READ,
						.table_id = table_id,
						.key = row->key,
						.values = row->values,
						.n_values = row->n_values});
}

static bool is_child_of(const struct row_deps_key *key,
			const struct reader_row *row, const struct victim *v)
{
	for (size_t i = 0; i < key->n; i++)
		if (!value_equal(&row->values[key->fields[i]],
				 &v->values[key->parent_fields[i]]))
			return false;
	return true;
}

/* Returns the victim for which the query returned this row, or NULL. */
static struct victim *find_victim(struct walk *x, const struct reader_row *row)
{
	for (struct victim *v = x->parents; v < x->parents + x->n_parents; v++)
		if (x->n_parents == 1 ||
		    (x->key ? is_child_of(x->key, row, v)
			    : bytes_compare(row->key, v->key) == 0))
			return v;
	x->is_ambiguous = true;
	return NULL;
}

static void take_child(void *ctx, const struct reader_row *row)
{
	struct walk *x = ctx;
	const struct victim *parent = find_victim(x, row);
	const uint32_t child_id = x->key->child_id;
	struct value_buf buf = {0};
	struct change c;

	if (!parent || x->why.code || !note_gone(x, child_id, row->key))
		return;
	if (++x->n_found > CASCADE_ROWS_MAX) {
		err_set(&x->why, ERR_LIMIT,
			"a foreign key would delete more than %d rows along with this one, "
			"which is the limit; "
			"delete the referencing rows of table %.100s in the target first",
			CASCADE_ROWS_MAX,
			catalog_table(x->a->spec->catalog, child_id)
				->table->name);
		return;
	}
	enqueue(x, parent->deleted, child_id, row->key);
	encode_row(&buf, child_id, row);
	if (row->is_in && convert_change(x->a->convert, &buf, &x->why) == 0 &&
	    change_decode(value_buf_view(&buf), &c) == 0)
		x->sink->row(x->sink->ctx, parent->deleted, &c);
	value_buf_free(&buf);
}

static bool is_referenced(const struct walk *x, uint32_t table_id,
			  uint32_t field)
{
	const struct cascades *c = &x->a->conflict->overwrite.cascades;

	for (const struct row_deps_key *k = c->keys; k < c->keys + c->n; k++)
		for (size_t i = 0; k->parent_id == table_id && i < k->n; i++)
			if (k->parent_fields[i] == field)
				return true;
	return false;
}

/*
 * The values are borrowed, so the referenced ones are copied by encoding them.
 */
static void take_parent(void *ctx, const struct reader_row *row)
{
	struct walk *x = ctx;
	struct victim *v = find_victim(x, row);
	struct value *values = arena_alloc(
		&x->batch_arena, (row->n_values + 1) * sizeof *values);
	struct value_buf buf = {0};
	struct change c;

	if (!v)
		return;
	memcpy(values, row->values, row->n_values * sizeof *values);
	for (uint32_t i = 0; i < row->n_values; i++)
		if (!is_referenced(x, v->table_id, i))
			values[i] = (struct value){.state = VALUE_NULL};
	encode_row(&buf, 1,
		   &(struct reader_row){.key = row->key,
					.values = values,
					.n_values = row->n_values});
	if (change_decode(value_buf_end(&buf, &x->batch_arena), &c) == 0 &&
	    change_values(&c, values) == 0)
		v->values = values;
}

static int read_parents(struct walk *x, struct victim *batch, size_t n,
			struct err *e)
{
	struct bytes *keys = arena_alloc(&x->batch_arena, n * sizeof *keys);
	struct reader_handle *h;
	const int rc = reader_of(
		x, task_tables_find(&x->a->tables, batch->table_id), &h, e);

	for (size_t i = 0; i < n; i++)
		keys[i] = batch[i].key;
	x->parents = batch;
	x->n_parents = n;
	x->key = NULL;
	return rc ? rc
		  : x->a->spec->connector->read.find(
			    h, keys, n, &(struct reader_sink){x, take_parent},
			    e);
}

static bool wants_children(const struct walk *x, const struct victim *v,
			   const struct row_deps_key *key)
{
	const struct connector_table *child =
		key->parent_id == v->table_id
			? task_tables_find(&x->a->tables, key->child_id)
			: NULL;

	return child && x->sink->is_wanted(x->sink->ctx, v->deleted, child);
}

/*
 * Copies the values that the key references. Returns false if the row is
 * missing or one of them is not set.
 */
static bool copy_referenced(const struct victim *v,
			    const struct row_deps_key *key, struct value *out)
{
	for (size_t i = 0; v->values && i < key->n; i++) {
		out[i] = v->values[key->parent_fields[i]];
		if (out[i].state != VALUE_SET)
			return false;
	}
	return v->values != NULL;
}

static int read_children(struct walk *x, const struct row_deps_key *key,
			 const struct victim *batch, size_t n, struct err *e)
{
	struct value *values =
		arena_alloc(&x->batch_arena, n * key->n * sizeof *values);
	struct reader_handle *h;

	x->parents = arena_alloc(&x->batch_arena, n * sizeof *batch);
	x->n_parents = 0;
	x->key = key;
	for (const struct victim *v = batch; v < batch + n; v++)
		if (wants_children(x, v, key) &&
		    copy_referenced(v, key, values + x->n_parents * key->n))
			x->parents[x->n_parents++] = *v;
	if (x->n_parents == 0)
		return 0;
	/* Known victims must not use up the row limit. */
	const struct reader_match match = {.fields = key->fields,
					   .values = values,
					   .n = key->n,
					   .n_tuples = x->n_parents,
					   .max_rows = map_count(x->gone) +
						       CASCADE_ROWS_MAX + 1};
	int rc = reader_of(x, task_tables_find(&x->a->tables, key->child_id),
			   &h, e);

	if (rc == 0)
		rc = x->a->spec->connector->read.find_by(
			h, &match, &(struct reader_sink){x, take_child}, e);
	return rc == 0 && x->why.code ? err_copy(e, &x->why) : rc;
}

/* One query for the victims, and one for each foreign key to their table. */
static int visit_batch(struct walk *x, struct victim *batch, size_t n,
		       struct err *e)
{
	const struct cascades *c = &x->a->conflict->overwrite.cascades;
	int rc = read_parents(x, batch, n, e);

	for (size_t i = 0; i < c->n && rc == 0; i++)
		if (c->keys[i].parent_id == batch->table_id)
			rc = read_children(x, &c->keys[i], batch, n, e);
	return rc;
}

/* Visits the victim at `first`, together with the next ones of its table. */
static int visit_victims(struct walk *x, size_t first, struct err *e)
{
	const struct cascades *c = &x->a->conflict->overwrite.cascades;
	struct victim batch[READER_TUPLES_MAX];
	size_t n = 0;

	for (size_t i = first; i < x->n_queued && n < READER_TUPLES_MAX; i++) {
		struct victim *v = &x->queue[i];
		bool is_wanted = false;

		if (v->table_id != x->queue[first].table_id)
			continue;
		v->is_visited = true;
		for (size_t j = 0; j < c->n && !is_wanted; j++)
			is_wanted = wants_children(x, v, &c->keys[j]);
		if (is_wanted)
			batch[n++] = *v;
	}
	arena_clear(&x->batch_arena);
	x->is_ambiguous = false;
	int rc = n ? visit_batch(x, batch, n, e) : 0;

	for (size_t i = 0; x->is_ambiguous && i < n && rc == 0; i++)
		rc = visit_batch(x, &batch[i], 1, e);
	x->parents = NULL;
	return rc;
}

/* -- a group --------------------------------------------------------------- */
/*
 * A key change is not a delete, because the referring rows follow the new key.
 */
static bool is_delete(const struct group *g, size_t i)
{
	const struct change *c = &g->rows[i].change;

	return !g->is_excluded[i] && c->op == CHANGE_DELETE && c->key.len &&
	       !c->heir.len;
}

static int follow_deletes(struct walk *x, size_t first, struct err *e)
{
	const struct group *g = &x->a->group;
	int rc = read_keys(x, e);

	for (size_t i = first; i < g->n_complete; i++) {
		const struct change *c = &g->rows[i].change;

		if (is_delete(g, i) && note_gone(x, c->table_id, c->key))
			enqueue(x, &g->rows[i], c->table_id, c->key);
	}
	for (size_t i = 0; i < x->n_queued && rc == 0; i++)
		if (!x->queue[i].is_visited)
			rc = visit_victims(x, i, e);
	return rc;
}

int cascade_read(struct apply *a, size_t first, const struct cascade_sink *sink,
		 struct err *e)
{
	const struct connector *connector = a->spec->connector;

	if (!connector->read.find_by || !connector->describe_all)
		return 0;
	struct walk x = {.a = a,
			 .sink = sink,
			 .readers = mem_zero(a->tables.n + 1, sizeof(void *)),
			 .gone = map_new()};

	arena_init(&x.arena, 16 << 10);
	arena_init(&x.batch_arena, 16 << 10);
	const int rc = follow_deletes(&x, first, e);

	for (size_t i = 0; i < a->tables.n; i++)
		connector->read.close(x.readers[i]);
	arena_free(&x.arena);
	arena_free(&x.batch_arena);
	map_free(x.gone);
	free(x.readers);
	free(x.queue);
	return rc;
}

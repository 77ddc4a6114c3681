#include "node/task/apply/cascade.h"

#include <stdlib.h>
#include <string.h>

#include "base/map.h"
#include "node/task/convert.h"
#include "node/task/table_keys.h"

enum {
	CASCADE_ROWS_MAX = 1000, /* of one group */
	CASCADE_KEYS_US =
		60 * 1000 * 1000, /* foreign keys are cached so long */
};

/* A row that goes, in the form of the target. */
struct victim {
	uint32_t table_id;
	struct bytes key;
};

struct walk {
	struct apply *a;
	const struct cascade_sink *sink;
	const struct apply_row *deleted;
	struct reader_handle **readers; /* one a table of the task; or NULL */
	struct map *gone;               /* digests of rows */
	struct victim *queue;
	size_t n_queued, cap, n_found;
	struct value *parent; /* the victim at hand; NULL: it is not there */
	uint32_t child_id;    /* the table that is being read */
	struct arena arena;
	struct err why;
};

/* -- foreign keys ---------------------------------------------------------- */
static void add_key(struct apply *a, struct reference r)
{
	struct cascades *c = &a->overwrite.cascades;
	struct refs_key key;

	if (!r.parent_name || r.on_delete != REFERENCE_CASCADE)
		return;
	r = reference_as_logged(&r);
	if (!reference_key(&r, &key) || !key.parent_id)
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
	struct cascades *c = &a->overwrite.cascades;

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

/* False: it is known to go already. */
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

static void enqueue(struct walk *x, uint32_t table_id, struct bytes key)
{
	struct value_buf copy = {0};

	value_buf_set(&copy, key);
	x->queue = mem_room(x->queue, x->n_queued, &x->cap, sizeof *x->queue);
	x->queue[x->n_queued++] =
		(struct victim){table_id, value_buf_end(&copy, &x->arena)};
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

static void take_child(void *ctx, const struct reader_row *row)
{
	struct walk *x = ctx;
	struct value_buf buf = {0};
	struct change c;

	if (x->why.code || !note_gone(x, x->child_id, row->key))
		return;
	if (++x->n_found > CASCADE_ROWS_MAX) {
		err_set(&x->why, ERR_LIMIT,
			"a foreign key would delete more than %d rows along "
			"with this one, which is the limit; delete the "
			"referencing rows of table %.100s in the target first",
			CASCADE_ROWS_MAX,
			catalog_table(x->a->spec->catalog, x->child_id)
				->table->name);
		return;
	}
	enqueue(x, x->child_id, row->key);
	encode_row(&buf, x->child_id, row);
	if (row->is_in && convert_change(x->a->convert, &buf, &x->why) == 0 &&
	    change_decode(value_buf_view(&buf), &c) == 0)
		x->sink->row(x->sink->ctx, x->deleted, &c);
	value_buf_free(&buf);
}

/* The values are lent, so they are encoded and decoded again. */
static void take_parent(void *ctx, const struct reader_row *row)
{
	struct walk *x = ctx;
	struct value *values =
		arena_alloc(&x->arena, (row->n_values + 1) * sizeof *values);
	struct value_buf buf = {0};
	struct change c;

	encode_row(&buf, 1, row);
	if (change_decode(value_buf_end(&buf, &x->arena), &c) == 0 &&
	    change_values(&c, values) == 0)
		x->parent = values;
}

static int read_parent(struct walk *x, struct victim v, struct err *e)
{
	struct reader_handle *h;
	const int rc = reader_of(x, task_tables_find(&x->a->tables, v.table_id),
				 &h, e);

	return rc ? rc
		  : x->a->spec->connector->read.find(
			    h, &v.key, 1, &(struct reader_sink){x, take_parent},
			    e);
}

static int read_children(struct walk *x, const struct refs_key *key,
			 const struct connector_table *child, struct err *e)
{
	struct value values[REFS_COLUMNS];
	const struct reader_match match = {.fields = key->fields,
					   .values = values,
					   .n = key->n,
					   .max_rows = CASCADE_ROWS_MAX + 1};
	struct reader_handle *h;

	for (size_t i = 0; i < key->n; i++) {
		values[i] = x->parent[key->parent_fields[i]];
		if (values[i].state != VALUE_SET)
			return 0;
	}
	x->child_id = key->child_id;
	int rc = reader_of(x, child, &h, e);

	if (rc == 0)
		rc = x->a->spec->connector->read.find_by(
			h, &match, &(struct reader_sink){x, take_child}, e);
	return rc == 0 && x->why.code ? err_copy(e, &x->why) : rc;
}

static int visit_victim(struct walk *x, struct victim v, struct err *e)
{
	const struct cascades *c = &x->a->overwrite.cascades;
	int rc = 0;

	x->parent = NULL;
	for (size_t i = 0; i < c->n && rc == 0; i++) {
		const struct connector_table *child =
			task_tables_find(&x->a->tables, c->keys[i].child_id);

		if (c->keys[i].parent_id != v.table_id || !child ||
		    !x->sink->is_wanted(x->sink->ctx, x->deleted, child))
			continue;
		if (!x->parent)
			rc = read_parent(x, v, e);
		if (rc || !x->parent)
			break;
		rc = read_children(x, &c->keys[i], child, e);
	}
	return rc;
}

static int follow_delete(struct walk *x, const struct apply_row *row,
			 struct err *e)
{
	int rc = 0;

	x->deleted = row;
	x->n_queued = 0;
	enqueue(x, row->change.table_id, row->change.key);
	for (size_t i = 0; i < x->n_queued && rc == 0; i++)
		rc = visit_victim(x, x->queue[i], e);
	return rc;
}

/* -- a group --------------------------------------------------------------- */
/* What refers to a row that only gets another key follows it. */
static bool is_delete(const struct group *g, size_t i)
{
	const struct change *c = &g->rows[i].change;

	return !g->is_out[i] && c->op == CHANGE_DELETE && c->key.len &&
	       !c->heir.len;
}

static int follow_deletes(struct walk *x, size_t first, struct err *e)
{
	const struct group *g = &x->a->group;
	int rc = read_keys(x, e);

	for (size_t i = first; i < g->n_whole; i++)
		if (is_delete(g, i))
			(void)note_gone(x, g->rows[i].change.table_id,
					g->rows[i].change.key);
	for (size_t i = first; i < g->n_whole && rc == 0; i++)
		if (is_delete(g, i))
			rc = follow_delete(x, &g->rows[i], e);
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
	const int rc = follow_deletes(&x, first, e);

	for (size_t i = 0; i < a->tables.n; i++)
		connector->read.close(x.readers[i]);
	arena_free(&x.arena);
	map_free(x.gone);
	free(x.readers);
	free(x.queue);
	return rc;
}

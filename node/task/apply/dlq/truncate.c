/* A TRUNCATE fails if other rows still refer to the table. That must not block
 * the whole target, so it is replaced by a delete of each row. Deletes that are
 * rejected then become ordinary dead letters. */
#include "base/check.h"
#include "base/map.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/read.h"
#include "node/task/apply/dlq/internal.h"
#include "node/task/apply/target/target.h"
#include "node/task/convert.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum { READ_ROWS = 1000 };

/* The rows that the target has, by key. */
struct reading {
	struct apply *a;
	uint32_t table_id;
	struct map *keys;
	struct err why; /* the first conversion error */
};

static void take_target_key(void *ctx, const struct reader_row *row)
{
	struct reading *x = ctx;
	struct value_buf there = {0};
	struct change c;

	if (x->why.code)
		return;
	change_encode(&there, &(struct change_row){.op = CHANGE_READ,
						   .table_id = x->table_id,
						   .key = row->key,
						   .values = row->values,
						   .n_values = row->n_values});
	if (convert_change(x->a->convert, &there, &x->why) == 0 &&
	    change_decode(value_buf_view(&there), &c) == 0)
		map_put(x->keys, c.key, (struct bytes){0});
	value_buf_free(&there);
}

static int read_target_keys(struct reading *x,
			    const struct connector_table *table, struct err *e)
{
	const struct task_spec *spec = x->a->spec;
	const struct reader_sink sink = {x, take_target_key};
	struct reader_handle *h = NULL;
	int rc = spec->connector->read.open(&spec->target, table, &h, e);

	if (rc)
		return rc;
	do
		rc = spec->connector->read.next(h, READ_ROWS, &sink, e);
	while (rc > 0 && !x->why.code &&
	       map_count(x->keys) <= LIMIT_EMPTIED_ROWS);
	spec->connector->read.close(h);
	if (rc >= 0 && x->why.code)
		return err_set(e, x->why.code, "%s", x->why.text);
	if (rc <= 0)
		return rc;
	return err_about(
		e,
		err_set(e, ERR_LIMIT,
			"table %s was truncated on another side, "
			"but here it has more than %d rows and some are still referenced; "
			"delete the referencing rows",
			table->side->table, LIMIT_EMPTIED_ROWS),
		table->side->table, NULL);
}

/* Adds the keys that the group writes before the TRUNCATE, and removes those
 * that a target without transactions has already written after it. */
static void add_written(struct reading *x, size_t at)
{
	const struct target_group *g = &x->a->group;

	for (size_t i = 0; i < at; i++) {
		const struct change *c = &g->rows[i].change;
		if ((!g->is_excluded[i] || g->attempts[i].is_written) &&
		    c->table_id == x->table_id && c->key.len)
			map_put(x->keys, c->key, (struct bytes){0});
	}
	for (size_t i = at + 1; i < g->n_complete; i++) {
		const struct change *c = &g->rows[i].change;
		if (g->attempts[i].is_written && c->table_id == x->table_id)
			map_delete(x->keys, c->key);
	}
}

/* -- replacing it with deletes --------------------------------------------- */
static int put_delete(struct apply *a, const struct apply_row *whole,
		      struct bytes key, size_t at, struct err *e)
{
	struct target_group *g = &a->group;
	const struct row_notes held = apply_row_notes(whole);
	struct value_buf buf = {0};
	struct change c;

	change_encode(&buf,
		      &(struct change_row){.op = CHANGE_DELETE,
					   .table_id = whole->change.table_id,
					   .key = key});
	CHECK(change_decode(value_buf_view(&buf), &c) == 0);
	int rc = apply_row_decode(a, whole->table, &c, &g->rows[at], e);
	value_buf_free(&buf);
	g->rows[at].index = whole->index;
	g->rows[at].ordinal = whole->ordinal;
	apply_row_set_notes(
		a, &g->rows[at],
		&(struct row_notes){.held_index = held.held_index,
				    .held_ordinal = held.held_ordinal});
	g->rows[at].kind = whole->kind;
	g->is_excluded[at] = false;
	return rc;
}

static int expand_truncate(struct apply *a, size_t at, struct err *e)
{
	const struct apply_row whole = a->group.rows[at];
	struct reading x = {
		.a = a, .table_id = whole.change.table_id, .keys = map_new()};
	struct bytes key = {0}, none;
	int rc = read_target_keys(&x, whole.table, e);

	if (rc == 0) {
		add_written(&x, at);
		group_make_room(&a->group, at + 1, map_count(x.keys));
		a->group.is_excluded[at] = true;
		a->group.is_expanded = true;
	}
	for (size_t i = at + 1;
	     rc == 0 && map_seek(x.keys, key, i > at + 1, &key, &none); i++)
		rc = put_delete(a, &whole, key, i, e);
	if (rc == 0)
		dlq_check_inserted(a, at + 1, map_count(x.keys));
	map_free(x.keys);
	return rc ? rc : 1;
}

int truncate_expand(struct apply *a, const struct apply_rejects *rejects,
		    struct err *e)
{
	if (a->large.is_on || apply_wants_events(a) ||
	    !a->spec->connector->read.open)
		return 0;
	for (size_t i = 0; i < rejects->n; i++) {
		size_t at = a->sent_row[rejects->list[i].row];

		if (a->group.rows[at].change.op == CHANGE_TRUNCATE &&
		    !keyless_is(a->group.rows[at].table->table))
			return durability_is_state_stale(a)
				       ? 1
				       : expand_truncate(a, at, e);
	}
	return 0;
}

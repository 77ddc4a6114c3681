/* Reads the rows that overwrite.c has chosen. An SQL database is read on the
 * task's own session, so that a check needs no further connection. */
#include <stdlib.h>

#include "base/check.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/conflict/overwrite.h"
#include "node/task/apply/target/target.h"
#include "node/task/cascade/cascade_walk.h"
#include "node/task/convert.h"

enum { READERS_IDLE_US = 5 * 1000 * 1000 };

struct row_readers {
	struct cascade_graph graph; /* without edges */
	struct reader_cache cache;
	int64_t used_us;
};

void overwrite_close_readers(struct apply *a)
{
	struct row_readers *r = a->conflict->overwrite.readers;

	if (!r)
		return;
	reader_cache_close(&r->cache);
	cascade_graph_clear(&r->graph);
	free(r);
	a->conflict->overwrite.readers = NULL;
}

void overwrite_close_idle_readers(struct apply *a)
{
	const struct row_readers *r = a->conflict->overwrite.readers;

	if (r && apply_now(a) - r->used_us > READERS_IDLE_US)
		overwrite_close_readers(a);
}

static struct row_readers *get_readers(struct apply *a)
{
	const struct connector *k = a->spec->connector;
	struct row_readers *r = a->conflict->overwrite.readers;

	if (r)
		return r;
	r = a->conflict->overwrite.readers = mem_zero(1, sizeof *r);
	cascade_graph_init(&r->graph, a->tables.list, a->tables.n);
	r->cache = (struct reader_cache){.connector = k,
					 .target = &a->spec->target};
	if (k->apply.sql.open_reader && !a->translate)
		reader_cache_borrow(&r->cache, a->handle);
	return r;
}

static bool has_unread_value(const struct reader_row *row)
{
	for (uint32_t i = 0; i < row->n_values; i++)
		if (row->values[i].state == VALUE_UNREAD)
			return true;
	return false;
}

/* The row keeps the key of the change, however the target spells it. */
static void take_row(struct overwrite_check *c, const struct cascade_row *row)
{
	const struct change *change =
		&c->a->group.rows[c->rows[row->write]].change;
	struct overwrite_found *out = &c->found[row->write];
	struct err why = {0};

	if (has_unread_value(&row->before))
		return;
	if (row->before.values)
		change_encode(
			&out->existing,
			&(struct change_row){.op = CHANGE_READ,
					     .table_id = change->table_id,
					     .key = change->key,
					     .values = row->before.values,
					     .n_values = row->before.n_values});
	out->is_read = !row->before.values ||
		       convert_change(c->a->convert, &out->existing, &why) == 0;
	if (!out->is_read)
		value_buf_free(&out->existing);
}

/* An error names its table, so that the task can hold that one alone. */
static int walk_rows(struct overwrite_check *c, const struct cascade_setup *s,
		     struct err *e)
{
	struct cascade_walk *walk = cascade_walk_new(s);
	struct cascade_row row;
	int rc = CASCADE_AGAIN;

	while ((rc = cascade_walk_next(walk, &row, e)) > CASCADE_END)
		if (rc == CASCADE_ROW)
			take_row(c, &row);
	cascade_walk_free(walk);
	if (rc && !e->about.table[0] && !overwrite_is_transient(rc))
		return err_about(e, rc, s->graph->looks[row.table].name, NULL);
	return rc;
}

int overwrite_read_rows(struct overwrite_check *c, struct err *e)
{
	struct apply *a = c->a;
	struct row_readers *r = get_readers(a);
	struct cascade_write *writes = mem_zero(c->n, sizeof *writes);

	for (size_t i = 0; i < c->n; i++) {
		const struct change *change = &a->group.rows[c->rows[i]].change;
		const struct connector_table *t =
			task_tables_find(&a->tables, change->table_id);

		CHECK(t);
		writes[i] = (struct cascade_write){
			CASCADE_EXAMINE, (size_t)(t - a->tables.list),
			c->old_keys ? c->old_keys[i] : change->key};
	}
	breaker_call_begin(a);
	/* The session would see the rows of an attempt that is still prepared.
	 */
	int rc = r->cache.borrowed ? target_roll_back(a, e) : 0;

	if (rc == 0)
		rc = walk_rows(c,
			       &(struct cascade_setup){.graph = &r->graph,
						       .readers = &r->cache,
						       .writes = writes,
						       .n_writes = c->n},
			       e);
	breaker_call_end(a);
	r->used_us = apply_now(a);
	free(writes);
	return rc;
}

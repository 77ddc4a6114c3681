#include "node/diff/cascade_count.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/thread.h"
#include "connectors/common/table/mapping.h"
#include "connectors/common/tracking/tracking.h"
#include "connectors/interface/connector.h"
#include "node/define/define.h"
#include "node/task/cascade/cascade_walk.h"
#include "node/task/journal/layout.h"
#include "node/task/table_keys.h"

enum { KEYS_BYTES = 64 << 20 }; /* of the deleted rows of all tables */

/* What Synod itself does to a table. */
struct written_table {
	struct connector_table synced;
	struct bytes deleted_keys;
	bool is_overwritten, has_deletes;
	bool is_resynchronized;   /* so its own count has all its rows */
	bool has_unknown_deletes; /* deleted_keys lacks some */
};

struct cascade_count {
	const struct connector *connector;
	struct connector_target target;
	struct written_table *written;
	size_t n_written, cap_written;

	struct cascade_graph graph;
	struct reader_cache readers;
	/* These have an element for each table of the graph. */
	struct cascade_total *totals;
	bool *has_unknown_deletes;
	struct arena arena;
};

struct cascade_count *cascade_count_new(const struct connector_target *target)
{
	struct cascade_count *c = mem_zero(1, sizeof *c);

	c->connector = tracking_connector(
		connectors_find(target->connection->type), target->connection);
	c->target = *target;
	c->readers = (struct reader_cache){.connector = c->connector,
					   .target = &c->target};
	arena_init(&c->arena, 65536);
	return c;
}

void cascade_count_free(struct cascade_count *c)
{
	cascade_graph_clear(&c->graph);
	arena_free(&c->arena);
	free(c->written);
	free(c);
}

void cascade_count_add(struct cascade_count *c,
		       const struct impact_request *request,
		       const struct impact_result *found)
{
	const Synod__Definition__Side *side = request->target;
	const struct bytes keys = found->deleted_keys;
	const bool is_uncertain = found->is_partial ||
				  (!found->is_compared && found->n_overwritten);
	struct written_table t = {
		.synced = {.table = mapping_table(request->table->table, side,
						  &c->arena),
			   .side = side},
		.is_overwritten = found->n_overwritten || is_uncertain,
		.is_resynchronized = request->deletes &&
				     !request->table->table->keeps_deleted};

	t.has_deletes =
		t.is_resynchronized && (found->n_deleted || is_uncertain);
	/* Otherwise the keys are not those that the database has. */
	if (t.has_deletes && !side->n_references && !side->n_constants &&
	    c->arena.used_bytes < KEYS_BYTES)
		t.deleted_keys = (struct bytes){
			arena_copy(&c->arena, keys.data, keys.len), keys.len};
	t.has_unknown_deletes =
		t.has_deletes && (is_uncertain || !t.deleted_keys.len ||
				  found->n_deleted > IMPACT_KEYS_MAX);
	c->written =
		mem_room(c->written, c->n_written, &c->cap_written, sizeof t);
	c->written[c->n_written++] = t;
}

/* -- the graph ------------------------------------------------------------- */
static int list_foreign_keys(struct cascade_count *c,
			     const struct written_table *any, struct err *e)
{
	const struct apply_referrers sink = table_keys_sink(&c->graph.names);
	struct reader_handle *reader = NULL;
	int rc = reader_cache_get(&c->readers, &any->synced, &reader, e);

	if (rc == 0)
		rc = c->connector->read.referrers(reader, &sink, e);
	return rc;
}

/* Foreign keys may use columns that are not replicated, so all are read. */
static void widen_tables(struct cascade_count *c)
{
	struct cascade_graph *g = &c->graph;
	uint32_t unused = 0;

	for (size_t i = 0; i < c->n_written; i++) {
		g->tables[i].has_no_parents = c->written[i].is_resynchronized;
		g->tables[i].read =
			g->looks[i].code
				? (struct connector_table){0}
				: layout_of_synced(&c->written[i].synced,
						   &g->looks[i].schema,
						   &g->arena, &unused);
	}
}

static int read_graph(struct cascade_count *c, const struct written_table *any,
		      struct err *e)
{
	struct cascade_graph *g = &c->graph;
	struct connector_table *synced =
		arena_zero(&c->arena, c->n_written, sizeof *synced);

	for (size_t i = 0; i < c->n_written; i++)
		synced[i] = c->written[i].synced;
	cascade_graph_init(g, synced, c->n_written);
	int rc = list_foreign_keys(c, any, e);

	if (rc == 0 && g->names.n)
		rc = cascade_graph_describe(g, c->connector, &c->target, e);
	if (rc || g->names.n == 0)
		return rc;
	widen_tables(c);
	cascade_graph_link(g);
	c->totals = arena_zero(&c->arena, g->n_tables, sizeof *c->totals);
	c->has_unknown_deletes =
		arena_zero(&c->arena, g->n_tables, sizeof(bool));
	for (size_t i = 0; i < g->n_tables; i++)
		c->totals[i].table = g->looks[i].name;
	return 0;
}

/* -- rows ------------------------------------------------------------------ */
/* The caller frees the list. */
static struct cascade_write *list_deletes(struct cascade_count *c, size_t *n)
{
	struct cascade_write *list = NULL;
	size_t cap = 0;

	for (size_t i = 0; i < c->n_written; i++) {
		const struct written_table *t = &c->written[i];
		const bool is_readable = c->graph.tables[i].read.table != NULL;
		struct value_reader in = value_reader(t->deleted_keys);

		c->has_unknown_deletes[i] = t->has_unknown_deletes ||
					    (t->has_deletes && !is_readable);
		while (is_readable && in.at != in.end) {
			list = mem_room(list, *n, &cap, sizeof *list);
			list[(*n)++] = (struct cascade_write){
				CASCADE_DELETE, i, value_read_bytes(&in)};
		}
	}
	return list;
}

static void count_row(struct cascade_total *t, const struct cascade_row *row)
{
	const size_t bytes =
		change_size(row->before.values, row->before.n_values);

	if (row->is_repeated && t->n_changed) {
		t->n_changed--;
		t->bytes -= t->bytes < 2 * bytes ? t->bytes : 2 * bytes;
	}
	t->n_deleted += !row->after;
	t->n_changed += row->after != NULL;
	t->bytes += row->after ? 2 * bytes : bytes;
}

static bool has_deletes(const struct cascade_count *c, size_t table)
{
	return c->totals[table].n_deleted ||
	       (table < c->n_written && c->written[table].has_deletes);
}

/* Some rows that this edge reaches were not counted. */
static void note_uncounted(struct cascade_count *c,
			   const struct cascade_edge *edge)
{
	c->totals[edge->child].is_partial = true;
	c->has_unknown_deletes[edge->child] |= cascade_edge_deletes(edge);
}

static void count_rows(struct cascade_count *c, int64_t deadline_us)
{
	struct cascade_setup setup = {.graph = &c->graph,
				      .readers = &c->readers};
	struct cascade_write *deletes = list_deletes(c, &setup.n_writes);
	int rc = CASCADE_AGAIN;

	setup.writes = deletes;
	struct cascade_walk *walk = cascade_walk_new(&setup);

	while (rc != CASCADE_END && thread_now_us() <= deadline_us) {
		struct cascade_row row;
		struct err e = {0};

		rc = cascade_walk_next(walk, &row, &e);
		if (rc == CASCADE_ROW)
			count_row(&c->totals[row.table], &row);
		if (rc >= 0)
			continue;
		if (row.edge)
			note_uncounted(c, row.edge);
		else
			c->has_unknown_deletes[row.table] = true;
		cascade_walk_skip(walk);
	}
	for (size_t i = 0; rc != CASCADE_END && i < c->n_written; i++)
		c->has_unknown_deletes[i] |= c->written[i].has_deletes;
	cascade_walk_free(walk);
	free(deletes);
}

/* -- what was not counted -------------------------------------------------- */
/* Can an overwrite change the values that a table outside the sync references?
 */
static bool may_update_parent(const struct cascade_count *c,
			      const struct cascade_edge *edge)
{
	if (edge->parent >= c->n_written || edge->child < c->n_written ||
	    !c->written[edge->parent].is_overwritten)
		return false;
	const Synod__Definition__Table *t =
		c->written[edge->parent].synced.table;

	for (size_t i = 0; i < edge->key.n; i++) {
		const size_t field = edge->key.parent_fields[i];

		if (field < t->n_fields && !t->fields[field]->is_key)
			return true;
	}
	return false;
}

static void mark_children(struct cascade_count *c,
			  const struct cascade_edges *edges)
{
	for (size_t i = 0; i < edges->n; i++) {
		const struct cascade_edge *edge = &edges->list[i];
		struct cascade_total *child = &c->totals[edge->child];

		if (!edge->is_on_update)
			child->is_partial |=
				c->has_unknown_deletes[edge->parent];
		else if (edge->action == FOREIGN_KEY_CASCADE)
			child->follows_updates |= may_update_parent(c, edge);
		else
			child->is_partial |= may_update_parent(c, edge);
	}
}

static void mark_uncounted(struct cascade_count *c)
{
	const struct cascade_graph *g = &c->graph;

	for (size_t i = 0; i < g->unfollowed.n; i++) {
		const struct cascade_edge *edge = &g->unfollowed.list[i];

		if (!edge->is_on_update && has_deletes(c, edge->parent))
			note_uncounted(c, edge);
	}
	cascade_graph_add_deleted(g, c->has_unknown_deletes);
	mark_children(c, &g->edges);
	mark_children(c, &g->unfollowed);
}

int cascade_count_run(struct cascade_count *c, int64_t budget_us, struct err *e)
{
	const struct written_table *any = NULL;

	CHECK(!c->graph.tables);
	for (size_t i = 0; i < c->n_written; i++)
		if (c->written[i].has_deletes || c->written[i].is_overwritten)
			any = &c->written[i];
	if (!any || !c->connector->read.referrers)
		return 0;
	const int rc = read_graph(c, any, e);

	if (c->totals) {
		count_rows(c, thread_now_us() + budget_us);
		mark_uncounted(c);
	}
	reader_cache_close(&c->readers);
	return rc;
}

const struct cascade_total *cascade_count_next(const struct cascade_count *c,
					       size_t *at)
{
	while (c->totals && *at < c->graph.n_tables) {
		const struct cascade_total *t = &c->totals[(*at)++];

		if (t->n_deleted || t->n_changed || t->is_partial ||
		    t->follows_updates)
			return t;
	}
	return NULL;
}

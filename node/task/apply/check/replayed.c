/*
 * While a row is a dead letter, the replica's foreign keys act on its old
 * version, and a replay restores only that row. Two things can go wrong:
 *
 *  - The row has moved to another parent. The delete of the old parent cascades
 *    to it on the replica, and to the rows below it.
 *  - The source does not log its cascades. If the row's delete was rejected and
 *    the row is inserted again, its children stay. If a cascade has deleted it
 *    in the source, the replay brings it back.
 *
 * The tables that this can affect are therefore verified after a replay.
 */
#include <stdlib.h>

#include "base/check.h"
#include "connectors/common/tracking/unlogged_cascade.h"
#include "node/task/apply/check/internal.h"
#include "node/task/apply/target/target.h"

static void keep_cascading_edges(struct fk_graph *k)
{
	size_t n = 0;

	for (size_t i = 0; i < k->n_edges; i++)
		if (k->edges[i].cascades)
			k->edges[n++] = k->edges[i];
	k->n_edges = n;
}

static bool has_unlogged_cascades(const struct apply *a, size_t place)
{
	const struct catalog_table *t = catalog_table(
		a->spec->catalog, a->tables.list[place].table->id);

	return unlogged_cascade_may_occur(task_connector(
		a->spec, a->ports, connection_first(t->sources)));
}

static void mark_affected(const struct apply *a, const struct fk_graph *k,
			  size_t place, bool *is_affected)
{
	const bool is_unlogged = has_unlogged_cascades(a, place);
	bool has_parent = false;

	for (size_t i = 0; i < k->n_edges; i++)
		has_parent |= k->edges[i].child == place;
	is_affected[place] |= has_parent && is_unlogged;
	for (size_t i = 0; i < k->n_edges; i++)
		if (k->edges[i].parent == place && (has_parent || is_unlogged))
			is_affected[k->edges[i].child] = true;
}

static bool has_replayed_table(const struct apply *a)
{
	for (size_t i = 0; i < a->tables.n; i++)
		if (a->check->monitor.tables[i].is_replayed)
			return true;
	return false;
}

static void suspect_affected(struct apply *a, const struct fk_graph *k)
{
	struct monitor_table *tables = a->check->monitor.tables;
	bool *is_affected = mem_zero(a->tables.n, sizeof *is_affected);

	for (size_t i = 0; i < a->tables.n; i++) {
		if (tables[i].is_replayed)
			mark_affected(a, k, i, is_affected);
		tables[i].is_replayed = false;
	}
	fk_graph_mark_descendants(k, is_affected);
	for (size_t i = 0; i < a->tables.n; i++)
		if (is_affected[i] && tables[i].is_watched)
			monitor_suspect_table(a, &tables[i]);
	free(is_affected);
}

int replayed_step(struct apply *a, struct err *e)
{
	struct fk_graph k = {0};
	struct err why = {0};

	if (!has_replayed_table(a))
		return 0;
	const int rc = fk_graph_read(&k, a, a->tables.n, &why);

	if (rc == 0) {
		keep_cascading_edges(&k);
		suspect_affected(a, &k);
	}
	fk_graph_free(&k);
	return monitor_is_session_error(rc) ? err_copy(e, &why) : 0;
}

/* A trace finds the keys of the rows that a cascade may have deleted or changed
 * on this side alone (docs/internals/design/review.md).
 *
 * It reads a range of the change log for the rows that were deleted, inserted,
 * given another key or moved to another parent. Then it follows the foreign
 * keys from those to their descendants on the other sides. For example, the log
 * has the delete of shop 1 and the move of sale 7 to shop 2. The trace lists
 * sale 7, the sales of shop 1, and the lines of all these sales.
 *
 * A worker does the reading. The capture's thread calls everything. */
#ifndef NODE_TASK_RECONCILE_DRIFT_CASCADE_TRACE_H
#define NODE_TASK_RECONCILE_DRIFT_CASCADE_TRACE_H

#include "node/task/reconcile/engine/context.h"
#include "node/task/reconcile/engine/fk_graph.h"

/* What it points to must outlive the trace. */
struct cascade_trace_spec {
	const struct reconcile_context *context;
	const struct table_graph *graph;
	const struct fk_assessment *risks;
	connection_set sides; /* that are compared, with this one */
	/* The entries are those after `after`, up to `upto`. If `after` is 0,
	 * the keys are unknown. */
	uint64_t after, upto;
	bool has_dead_letters; /* as in cascade_progress */
	struct read_share share;
};

/* Why a table must be compared in full. A later value takes precedence. */
enum cascade_trace_gap {
	TRACE_COMPLETE,
	TRACE_UNSUPPORTED, /* a foreign key to it cannot be followed */
	TRACE_TOO_MANY,
	TRACE_NOT_LOGGED,
	TRACE_GAP__N
};

/* Returns a clause that can follow "because". */
const char *cascade_trace_gap_text(enum cascade_trace_gap gap);

struct cascade_trace;

/* ERR_SYSTEM: no thread could be started. */
int cascade_trace_start(const struct cascade_trace_spec *spec,
			struct cascade_trace **out, struct err *e);
/* 1: it is running; 0: the results below are ready. */
int cascade_trace_poll(struct cascade_trace *t, struct err *e);
void cascade_trace_free(struct cascade_trace *t); /* NULL is allowed */

/* The last entry that it has covered. That is before spec.upto if the range has
 * too many keys for one check. */
uint64_t cascade_trace_index(const struct cascade_trace *t);
/* table is an index into the capture's tables. */
enum cascade_trace_gap cascade_trace_gap(const struct cascade_trace *t,
					 size_t table);
/* Lends the keys as compare_spec.keys has them. */
struct bytes cascade_trace_keys(const struct cascade_trace *t, size_t table);
/* An application can move a row to another parent just before the trace looks
 * for it, and its descendants are then missed. Returns how many more traces of
 * the following entries it takes to find them. */
uint32_t cascade_trace_follow_ups(const struct cascade_trace *t);

#endif

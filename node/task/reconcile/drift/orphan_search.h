/* A search finds the rows of one target that unlogged cascades may have changed
 * or deleted in the source (docs/internals/design/orphans.md). It errs only by
 * listing too many. A worker does the reading, and the capture's thread calls
 * everything.
 *
 *   1. It reads a range of the log for parents that were deleted or changed,
 *      and for children that were replayed from dead letters.
 *   2. It pauses until the caller has seen the target apply that range. After
 *      replays it pauses twice, because those that succeeded add tables.
 *   3. It scans each table below those parents on the target, once.
 *   4. It reads the log again, for rows that have replaced a deleted one.
 *   5. It follows the foreign keys through the scanned rows to all levels.
 *   6. It asks the source for the rows that have moved to new keys. */
#ifndef NODE_TASK_RECONCILE_DRIFT_ORPHAN_SEARCH_H
#define NODE_TASK_RECONCILE_DRIFT_ORPHAN_SEARCH_H

#include "node/task/reconcile/drift/orphan_graph.h"

/* What it points to must outlive the search. */
struct orphan_search_spec {
	const struct reconcile_context *context;
	uint32_t task_id; /* the apply task of the target */
	/* If *graph is NULL, the worker sets it. The caller closes it. */
	struct orphan_graph **graph;
	const struct orphan_graph *former_graph; /* for that; or NULL */
	uint64_t after, upto; /* the range excludes `after` */
	/* If the graph has another digest, `settled` replaces `after`. */
	uint64_t graph_digest, settled;
	/* As in orphan_progress. Once that table can be read, all child tables
	 * are compared, because others may have failed too. */
	uint32_t failed_table_id;
};

struct orphan_table {
	bool is_at_risk;
	bool is_unreadable;    /* on the target, so it must be left out */
	bool is_unknown;       /* it must be compared in full */
	struct value_buf keys; /* otherwise these, each with its length */
	size_t n_keys;
};

/* The caller may read it unless the search is running. */
struct orphan_findings {
	struct orphan_table *tables; /* one for each table of the capture */
	uint64_t needed_index;       /* the target must have this entry */
	bool has_batches;            /* the range has changes of the source */
	int64_t read_us;             /* spent after the pause */
	/* The first table that cannot be read, or NULL; and the reason. */
	const struct connector_table *failed_table;
	struct err failure;
};

struct orphan_search;

/* ERR_SYSTEM: no thread could be started. */
int orphan_search_start(const struct orphan_search_spec *spec,
			struct orphan_search **out, struct err *e);
/* Returns BACKGROUND_RUNNING, BACKGROUND_PAUSED after step 1, 0 when it is
 * complete, or an error. It does not pause if no table is at risk. */
int orphan_search_poll(struct orphan_search *s, struct err *e);
void orphan_search_resume(struct orphan_search *s);
const struct orphan_findings *
orphan_search_findings(const struct orphan_search *s);
/* Asks it to stop. True: orphan_search_free() will not block. */
bool orphan_search_cancel(struct orphan_search *s);
void orphan_search_free(struct orphan_search *s); /* NULL is allowed */

#endif

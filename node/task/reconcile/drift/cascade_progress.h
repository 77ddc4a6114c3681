/* How far a side has got with the cascade checks of one sync
 * (docs/internals/design/review.md). It is stored as Review.progress, so that
 * the task's next owner continues from there. Pure. */
#ifndef NODE_TASK_RECONCILE_DRIFT_CASCADE_PROGRESS_H
#define NODE_TASK_RECONCILE_DRIFT_CASCADE_PROGRESS_H

#include "cluster/core/ledger/resync/resync.h"
#include "node/task/reconcile/compare/read_budget.h"

/* A table whose keys at risk are not known, and that is compared in full. */
struct cascade_scan {
	uint32_t table_id;
	bool is_in_pass;   /* the current pass has not finished it */
	bool is_in_next;   /* it was at risk again, and another pass follows */
	bool lacks_values; /* as in compare_spec */
};

/* Starts zeroed. */
struct cascade_progress {
	/* These risks were checked by key, or are left to the scans. */
	struct ledger_review covered;
	/* The next check takes its keys from the entries after this one. 0: it
	 * is not known. */
	uint64_t index;
	bool has_dead_letters; /* there may have been some at that entry */
	/* So many checks must follow even if nothing crosses any more. They
	 * cover the risks since `followed`. */
	uint32_t n_follow_ups;
	struct ledger_review followed;

	struct cascade_scan *scans;
	size_t n_scans;
	uint32_t cursor_table_id; /* its scan was interrupted; 0: none was */
	struct value_buf cursor;  /* compare_cursor */
};

/* The debts of a read budget when the progress was written. */
struct cascade_rest {
	int64_t wall_us;
	uint32_t percent;
	int64_t cascades_us, triggers_us;
};

void cascade_progress_clear(struct cascade_progress *p);
/* Replaces the content of dst. */
void cascade_progress_copy(struct cascade_progress *dst,
			   const struct cascade_progress *src);
void cascade_progress_write(const struct cascade_progress *p,
			    const struct cascade_rest *rest,
			    struct value_buf *out);
/* Replaces the content of p. Empty or malformed bytes leave both zeroed. */
void cascade_progress_read(struct cascade_progress *p,
			   struct cascade_rest *rest, struct bytes stored);

/* Returns NULL if the table is not to be scanned. */
struct cascade_scan *cascade_progress_scan(const struct cascade_progress *p,
					   uint32_t table_id);
/* The tables in `added` must be scanned from their first rows. They wait for a
 * pass in progress, so that a table which is always at risk blocks no other. */
void cascade_progress_add_scans(struct cascade_progress *p,
				const struct cascade_scan *added, size_t n);
/* The table's scan has ended. With is_repeated it joins the next pass. */
void cascade_progress_end_scan(struct cascade_progress *p, uint32_t table_id,
			       bool is_repeated);

#endif

/* The private state of the target stage. */
#ifndef NODE_TASK_APPLY_TARGET_INTERNAL_H
#define NODE_TASK_APPLY_TARGET_INTERNAL_H

#include <pthread.h>

#include "node/task/apply/target/target.h"

struct breaker {
	const Synod__Definition__Breaker *settings; /* NULL: there is none */
	bool has_succeeded; /* this owner's last attempt */
	bool is_fallback;
	int64_t call_us; /* when the last write began */
	uint32_t n_slow; /* failures that the writes of this group count as */
	bool is_resting; /* it opened at a slow write; the target stays open */
	/* Any thread: the write under way opens it at this time; 0: none. */
	_Atomic int64_t overdue_us;
	uint64_t sent_version; /* the base of the last proposal */
	int64_t resend_us;
	char reason[TASK_TEXT_MAX];
};

enum { DURABLE_POINTS = 8 };

struct durable_point {
	uint64_t applied, upto;
	int64_t flushed_us;
};

struct durability {
	struct durable_point known; /* the target has synced this */
	struct durable_point coming[DURABLE_POINTS]; /* oldest first */
	size_t n;
	/* For an API, the state has all earlier groups as of written_by. Rows
	 * of entries up to unsure_upto may have been written before this
	 * session. */
	uint64_t written_by, unsure_upto;
};

struct extra_columns {
	const struct connector_table *tables;
	const struct apply_row *sent; /* by the last write */
	struct arena arena;           /* holds the tables */
	struct arena rows;            /* holds the rows of one call */
};

/* The target rejects the table's schema as of these revisions, so such changes
 * get the newest one. Otherwise no ALTER could release them. */
struct rejected_revisions {
	uint32_t table_id, first, last;
};

/* The notices that the state does not have yet, at most one for each table. */
struct pending_notices {
	struct pending_notice {
		uint32_t table_id;
		int64_t resend_us;
		char text[TASK_TEXT_MAX];
	} * list;
	size_t n, cap;
};

struct target_stage {
	pthread_mutex_t lock; /* protects apply.handle for target_interrupt() */

	/* These end with the session. */
	struct quality *quality; /* NULL without rules */
	struct extra_columns extra;
	struct versions *versions; /* NULL until a row needs them */
	struct fk_graph fk_graph;
	bool has_warning;

	struct task_retry retry;
	struct breaker breaker;
	bool is_far_behind; /* see breaker_set_fallback() */
	struct durability durability;
	struct rejected_revisions *rejected;
	size_t n_rejected;
	struct err failure; /* shown in the next session unless its code is 0 */
	int64_t heartbeat_due_us;
	struct pending_notices notices;
};

void breaker_init(struct apply *a);
void durability_init(struct apply *a);

/* Adds constants and cleared columns to the tables. Errors are the target's. */
int extra_columns_open(struct apply *a, struct err *e);
void extra_columns_close(struct extra_columns *p);

/* The change has values for the first n fields only, so its table had no more.
 * That is all that entries from before LEVEL_COMPLETE_LOG reveal. */
void version_narrow(struct apply *a, struct apply_row *row, size_t n);
/* Returns the expressions that apply to the row, or NULL. */
struct convert *version_convert(const struct apply *a,
				const struct apply_row *row);
/* Returns the row's version with the target's constants, or NULL. */
const struct connector_table *version_widened(const struct apply_row *row);
/* Invalidates the versions of all rows. */
void versions_clear(struct apply *a);

#endif

/*
 * A back-off for rows that look ready but that the target still rejects. No
 * look-up can see their obstacle, such as a trigger or a foreign key on a
 * column that is not replicated, so only an attempt shows that it is gone.
 *
 * Such rows *rest*. A small sample of those that have rested longest is retried
 * at growing intervals. If any succeeds, a larger sample follows at once, so
 * all rows are written soon after a common obstacle is gone. A row with new
 * values does not rest.
 *
 * The code is pure, and the struct belongs to one thread. Start with a zeroed
 * one. It need not survive a failover: a new owner tries each row once more.
 */
#ifndef NODE_TASK_APPLY_DLQ_RETRY_SAMPLE_H
#define NODE_TASK_APPLY_DLQ_RETRY_SAMPLE_H

#include "base/map.h"

struct retry_sample {
	struct map *attempts; /* by row */
	int64_t rest_us;
	int64_t due_us; /* of the next sample; 0: no row rests */
	uint64_t n_looks, n_attempts;
};

/* A dead letter that waits. Several may belong to one row. */
struct retry_sample_row {
	uint64_t letter_id;
	uint64_t row, values; /* digests */
	uint64_t cause;       /* a sample covers as many causes as it can */
	bool is_ready;        /* no look-up finds an obstacle */
};

/*
 * retry_sample_choose() takes all waiting dead letters, and sets is_wanted for
 * each that is to be replayed now. is_settled says that the target has passed
 * the last replay.
 */
struct retry_sample_scan {
	const struct retry_sample_row *rows;
	size_t n;
	bool is_settled;
	int64_t now_us;
};
void retry_sample_choose(struct retry_sample *b,
			 const struct retry_sample_scan *look, bool *is_wanted);
/* Records that this dead letter is being replayed. */
void retry_sample_note(struct retry_sample *b,
		       const struct retry_sample_row *row, int64_t now_us);
void retry_sample_free(struct retry_sample *b);

#endif

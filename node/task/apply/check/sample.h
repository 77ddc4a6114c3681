/* Sample: a few rows of a replica, which show whether somebody else has emptied
 * the table or loaded an older dump into it (docs/internals/design/gap.md).
 *
 * - Two *anchors* must exist, because nothing that we wrote has removed them:
 *   an old row and the newest one.
 * - The rows that we wrote and deleted last are read back, and compared with
 *   that result later: an older dump lacks exactly these changes. They are not
 *   compared with what was sent, which triggers and types may have changed.
 * - The table must not have fewer rows than our own deletes have left.
 *
 * Keys are in the form of the target. A zeroed sample expects nothing. Owned by
 * the apply task, whose session it uses between two transactions. */
#ifndef NODE_TASK_APPLY_CHECK_SAMPLE_H
#define NODE_TASK_APPLY_CHECK_SAMPLE_H

#include "node/task/task.h"

struct apply;

enum { SAMPLE_RING_ROWS = 3 };
enum { ANCHOR_OLD, ANCHOR_NEWEST, ANCHOR_UNCOMMITTED, ANCHOR__N };

struct sample_ring {
	struct sample_row {
		struct value_buf key; /* empty: none */
		bool is_read;         /* since we wrote it */
		uint64_t digest;      /* as it was read; 0: it did not exist */
	} rows[SAMPLE_RING_ROWS];
	size_t newest;
	bool has_advanced; /* since the last check */
};

struct replica_sample {
	struct value_buf anchors[ANCHOR__N]; /* keys; empty: none */
	struct sample_ring written, deleted;
	uint64_t touch;  /* apply_sight.touch at the last check */
	bool is_written; /* since then */
	bool has_unread; /* rows wait for sample_read_back */
	uint64_t n_least;
	uint64_t n_sent; /* rows written since the last count */
	/* The last count: whether it is outdated, its result and its time. */
	bool wants_count;
	uint64_t n_counted;
	int64_t counted_us;
	/* The last sample_check missed an anchor and most rows. Its verdict may
	 * still be SAMPLE_INTACT, if it had nothing to compare with. */
	bool is_emptied;
};

enum sample_verdict {
	SAMPLE_INTACT,
	SAMPLE_EDITED,   /* one row differs, or there are too few */
	SAMPLE_REPLACED, /* several differ */
	SAMPLE_REVIVED   /* a deleted row is back */
};

void sample_free(struct replica_sample *s);
/* Expects nothing of the recent rows and the count until they are read again.
 */
void sample_forget_recent(struct replica_sample *s);
/* Likewise, and drops the anchors. */
void sample_forget(struct replica_sample *s);

/* The change is about to be written. */
void sample_send(struct replica_sample *s, const struct change *c);
/* Ends the transaction of those changes. */
void sample_end(struct replica_sample *s, bool is_committed);
bool sample_has_anchor(const struct replica_sample *s);
/* Does this repair overwrite a row that was read back? If it is meant for
 * another replica with the same dump, it would destroy the evidence here. */
bool sample_is_overwritten_by(struct replica_sample *s, const struct change *c);

/* The following ask the table at this place of the task. Each returns a verdict
 * or a connector's error, after which it may be called again. */
/* Reads only the rows that we have just written. */
int sample_read_back(struct replica_sample *s, struct apply *a, size_t place);
/* Checks the recent rows and the count, unless nobody has touched the table. */
int sample_check(struct replica_sample *s, struct apply *a, size_t place,
		 uint64_t touch);
/* Has the table lost more than half of its rows? False after an error. */
bool sample_is_mostly_lost(const struct replica_sample *s, struct apply *a,
			   size_t place);
/* SAMPLE_REPLACED if an anchor is gone. Without an old anchor it takes one with
 * *reader, which it opens if that is NULL; the caller closes it. */
int sample_check_anchors(struct replica_sample *s, struct apply *a,
			 size_t place, struct reader_handle **reader);

#endif

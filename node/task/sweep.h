/* A sweep is the key set that answers "which of the target's rows are gone?"
 * when a source replaces a table's contents: by a TRUNCATE and a refill, or by
 * a full export. The caller notes the keys that the target has, and what the
 * source did to keys, in order. Each key is then in one of two states:
 *
 *   live ──REMOVED, or sweep_empty──▶ gone
 *        ◀──────────WRITTEN──────────
 *
 * For example, the target has keys 1, 2 and 3 (THERE). The source empties the
 * table, writes 2, 3 and 4, and removes 3. The sweep yields 1 and 3.
 *
 * Notes are stored in a spool, partitioned by a digest of the key, so only one
 * bucket is in memory at a time. One thread owns a sweep. Errors are those of
 * spool.h.
 *
 * "Key sets" in docs/internals/design/reconcile.md says which structure answers
 * the related questions. */
#ifndef NODE_TASK_SWEEP_H
#define NODE_TASK_SWEEP_H

#include "base/bytes.h"
#include "base/err.h"

enum { SWEEP_BUCKETS = 256 };

enum sweep_note {
	SWEEP_THERE,   /* The target has it. This may be noted at any time. */
	SWEEP_WRITTEN, /* The source wrote the whole row. */
	SWEEP_TOUCHED, /* The source changed the row, if it exists. */
	SWEEP_REMOVED, /* The source deleted it, and the target has not yet. */
	SWEEP_LEFT     /* It is deleted in the target too. */
};

struct sweep;

int sweep_open(struct sweep **out, const char *folder, struct err *e);
void sweep_close(struct sweep *s); /* NULL is allowed. */
/* Spares a key if the source has written it in any spelling (key_spelling.h),
 * because both may name the same row of the target. Call it before any note. */
void sweep_ignore_spelling(struct sweep *s);

int sweep_note(struct sweep *s, enum sweep_note note, struct bytes key,
	       struct err *e);
/* Notes that the source has removed all rows. */
void sweep_empty(struct sweep *s);
/* Notes that all of the target's keys are known, so no other needs a delete. */
void sweep_complete(struct sweep *s);
/* Notes that the target has applied the changes that were noted so far. */
void sweep_watermark(struct sweep *s);

struct sweep_counts {
	uint64_t n_going;
	uint64_t n_written; /* Written, and not removed afterward. */
	uint64_t n_again;   /* Those of n_written that were removed before. */
	uint64_t n_staying; /* In the target, and not written or removed. */
};
int sweep_count(struct sweep *s, struct sweep_counts *out, struct err *e);

/* Receives the key of a row that is gone, lent for the call. If is_needed, a
 * change after the watermark uses the row, and must precede the delete. */
struct sweep_sink {
	void *ctx;
	void (*take)(void *ctx, struct bytes key, bool is_needed);
};
/* Passes the gone keys of one bucket to the sink, or none after an error. */
int sweep_bucket(struct sweep *s, size_t bucket, const struct sweep_sink *sink,
		 struct err *e);

#endif

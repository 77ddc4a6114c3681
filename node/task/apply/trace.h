/* Trace: what an apply task's last writes have left in a copy. A dump that is
 * older than the copy lacks just these, whatever its first and last key are. So
 * some rows that were written last, and some that were deleted last, are read
 * back, and read again when somebody has touched the table. Its rows are
 * counted then, too: there must be no fewer than our own deletes have left.
 *
 * Rows are held against what the table gave for them before, never against what
 * was sent: its triggers and types may make of that what they like. Keys are in
 * the form of the target.
 *
 * Zeroed it knows nothing. Owned by the apply task. */
#ifndef NODE_TASK_APPLY_TRACE_H
#define NODE_TASK_APPLY_TRACE_H

#include "node/task/task.h"

enum { TRACE_ROWS = 3 };

struct trace_ring {
	struct trace_row {
		struct value_buf key; /* empty: none */
		bool is_read;         /* since we wrote it */
		uint64_t digest;      /* then; 0: it was not there */
	} rows[TRACE_ROWS];
	size_t next;     /* the place of the newest */
	bool is_turning; /* it was taken since all were read */
};

struct trace {
	struct trace_ring written, deleted;
	uint64_t touch;  /* apply_sight.touch, when all were read */
	bool is_written; /* since then */
	bool has_news;   /* it was written since any was read */
	uint64_t n_least;
	/* The last count: it is outdated, what it gave, and when. */
	bool wants_count;
	uint64_t n_counted;
	int64_t counted_us;
};

/* The table, as the connector's apply.find and apply.count ask it. */
struct trace_table {
	void *ctx;
	int (*find)(void *ctx, struct bytes key, uint64_t *digest);
	int (*count)(void *ctx, uint64_t *n);
	int64_t now_us;
};

enum trace_verdict {
	TRACE_WHOLE,
	TRACE_ALTERED, /* one row is another one, or there are too few */
	TRACE_UNDONE,  /* several are, or one is back that we deleted */
};

void trace_free(struct trace *t);
/* Nothing is expected of the table until it was read again. */
void trace_forget(struct trace *t);
/* The row is about to be written. */
void trace_send(struct trace *t, const struct change *c);
/* Does a comparison's change write over a row that was read back? It may be
 * that of another copy with the same dump: then it hides just what would tell.
 */
bool trace_is_hidden_by(struct trace *t, const struct change *c);
/* Asks the table, unless nobody has touched it. A verdict, or an error of the
 * table's functions: then it asks again the next time. */
int trace_check(struct trace *t, const struct trace_table *table,
		uint64_t touch);
/* Likewise, but it reads only the rows that we have just written. */
int trace_take(struct trace *t, const struct trace_table *table);

#endif

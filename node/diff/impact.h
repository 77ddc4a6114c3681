/* Counts the rows of a target that a load or a resynchronization would
 * overwrite or delete. It only reads, in short queries, and keeps one session
 * for each connection. All tables share one time budget, so a large table is
 * compared only in part.
 *
 * One thread, which it blocks in its connections. */
#ifndef NODE_DIFF_IMPACT_H
#define NODE_DIFF_IMPACT_H

#include "node/task/task.h"

enum { IMPACT_KEYS_MAX = 10000 };

struct impact_request {
	const struct catalog_table *table;
	const Synod__Definition__Side *source, *target;
	bool deletes;          /* the rows that the source lacks */
	bool includes_foreign; /* as read.include_foreign */
	/* Only rows with a value in this field or a later one count. */
	size_t first_field;
};

struct impact_result {
	uint64_t n_read; /* rows of the target */
	uint64_t n_overwritten, n_deleted;
	bool may_have_extra; /* rows that the source does not send */
	uint64_t row_bytes;  /* on average */
	/* False: the source could not be asked, so every row that was read
	 * counts as overwritten. */
	bool is_compared;
	/* The time ran out. n_unread is then the system's estimate of the
	 * remaining rows, or 0 if it has none. */
	bool is_partial;
	uint64_t n_unread;
	/* Of the first IMPACT_KEYS_MAX deleted rows, as value_buf_bytes writes
	 * them; lent until the next count. */
	struct bytes deleted_keys;
};

struct impact_counter;

/* Borrows the catalog, target and scripts of spec. The connections in
 * `unreached` are never contacted. Each large table may take half of what is
 * left of the budget. */
struct impact_counter *impact_new(const struct task_spec *spec,
				  connection_set unreached, int64_t budget_us);
void impact_free(struct impact_counter *c);
/* An error means that the target could not be read. */
int impact_count(struct impact_counter *c, const struct impact_request *request,
		 struct impact_result *out, struct err *e);

#endif

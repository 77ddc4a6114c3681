/* Cascade: the rows that the target's foreign keys delete along with a row.
 * They are in no change, so only reading them beforehand can keep them for the
 * journal. For two-way tables; on the apply task's thread. */
#ifndef NODE_TASK_APPLY_CONFLICT_CASCADE_H
#define NODE_TASK_APPLY_CONFLICT_CASCADE_H

#include "node/task/apply/conflict/internal.h"

struct cascade_sink {
	void *ctx;
	/* Is it worth reading rows of this table? */
	bool (*is_wanted)(void *ctx, const struct apply_row *deleted,
			  const struct connector_table *child);
	/* The row as a READ in the form of the log, lent for the call. */
	void (*row)(void *ctx, const struct apply_row *deleted,
		    const struct change *child);
};

/*
 * Finds the rows to which the group's deletes from row `first` on cascade,
 * except for those that the group deletes itself. Returns ERR_LIMIT if there
 * are too many to journal.
 */
int cascade_read(struct apply *a, size_t first, const struct cascade_sink *sink,
		 struct err *e);

#endif

/* Convert: values between the form of the log and that of one connection, where
 * a side has mappings (Side.mappings). A capture brings what it read into the
 * log's form before it is proposed; an apply task brings rows into the target's
 * before they are written, and rows that it found there back. In both
 * directions, a field that the side lacks becomes absent.
 *
 * Owns the expressions, compiled once. One thread at a time. */
#ifndef NODE_TASK_CONVERT_H
#define NODE_TASK_CONVERT_H

#include "node/task/task.h"

struct convert;

enum convert_way { CONVERT_TO_SIDE, CONVERT_TO_LOG };

/* For the tables of spec's target, which stay as they are while it lives. *out
 * is NULL where none of them needs that: every call takes that for "as it
 * is". ERR_INVALID: an expression does not compile. */
int convert_new(const struct task_spec *spec,
		const struct connector_table *tables, size_t n,
		struct convert **out, struct err *e);
void convert_free(struct convert *c); /* NULL is allowed */

struct convert_row {
	uint32_t table_id;
	const struct value *values; /* in order of the fields */
	uint32_t n;
	struct arena *arena; /* what a new value lends from */
};
/* out: values themselves, or a copy of them in the arena with those fields in
 * the other form. What is absent or unchanged stays so. ERR_DATA, ERR_LIMIT:
 * the expression fails for a value, and says which one it is. */
int convert_values(struct convert *c, enum convert_way way,
		   const struct convert_row *row, const struct value **out,
		   struct err *e);
/* The old row of a change (apply_row.old; NULL is allowed) in the form of the
 * target. A value whose expression fails is absent in the result. */
const struct value *convert_old(struct convert *c,
				const struct convert_row *row);
/* Likewise change->before, which then lends from the arena. */
void convert_before(struct convert *c, struct change *change,
		    struct arena *arena);
/* All changes of a writer, which has none open, into the form of the log.
 * table_id gets the one that an error is about; w is as it was then. */
int convert_changes(struct convert *c, struct change_writer *w,
		    uint32_t *table_id, struct err *e);
/* One encoded change likewise. */
int convert_change(struct convert *c, struct value_buf *change, struct err *e);

#endif

/* Slice: the rows of a one-way target that have its side's constants
 * (Side.constants), as those of one shop among the sales of all. The log knows
 * nothing of these columns, and a task only in its last step: to both the slice
 * is the table.
 *
 * A reader takes the table as the log has it, and gives the slice alone. What
 * is written or checked gets it widened, with a field for each constant behind
 * those of the key, so that a key means one row of the whole table. Its side
 * keeps the constants: a statement that names no key has to name these.
 *
 * Pure; any thread. What is new lives in the arena. */
#ifndef CONNECTORS_COMMON_CONSTRAINT_SLICE_H
#define CONNECTORS_COMMON_CONSTRAINT_SLICE_H

#include "connectors/interface/apply_row.h"
#include "connectors/interface/describe.h"

/* Set; lends from c. */
struct value slice_value(const Synod__Definition__Constant *c);
const char *slice_text(const Synod__Definition__Constant *c,
		       struct arena *arena);
/* The constant of this column; NULL: it has none. */
const Synod__Definition__Constant *
slice_constant(const Synod__Definition__Side *side, const char *column);

/* The table without the columns of the constants. */
void slice_hide(const Synod__Definition__Side *side,
		struct connector_schema *schema, struct arena *arena);

/* A foreign key between two slices names the parent's constants of the key,
 * too: they are put in front of its columns. False: the child has not all of
 * them.
 */
bool slice_refer(const Synod__Definition__Side *child,
		 const Synod__Definition__Side *parent, struct foreign_key *r);

/* The same tables in the same order; themselves where none has a constant. */
const struct connector_table *slice_widen(const struct connector_table *tables,
					  size_t n, struct arena *arena);
/* A row of the log becomes one of that widened table. Its encoded forms
 * (change.values, change.whole) stay those of the log. */
void slice_widen_row(const struct connector_table *wide, struct apply_row *row,
		     struct arena *arena);
/* The place in the log of a field of it that is no constant. */
uint32_t slice_field(const struct connector_table *wide, uint32_t field);
/* An encoded change of it becomes one of the log; empty: it is of another part.
 */
void slice_narrow_change(const struct connector_table *wide,
			 struct value_buf *change, struct arena *arena);

#endif

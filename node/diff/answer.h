/* Answer: the results of a diff in the messages that `verify report` prints.
 * They live in the arena, and borrow from the differ and the plan. */
#ifndef NODE_DIFF_ANSWER_H
#define NODE_DIFF_ANSWER_H

#include "node/define/define.h"
#include "node/diff/differ.h"

Synod__Admin__DifferenceField *
answer_field(const Synod__Admin__CompareField *from, struct arena *arena);
/* t: with the sides that were compared. */
Synod__Admin__Difference *answer_difference(const struct catalog *catalog,
					    const Synod__Definition__Table *t,
					    const Synod__Admin__CompareRow *row,
					    struct arena *arena);
/* Without counts. problem: why it was not compared, or "". */
Synod__Admin__DiffTable *answer_table(const char *sync, const char *table,
				      const char *problem, struct arena *arena);
/* Adds the columns of the table that are not compared. */
void answer_skipped(const struct catalog *catalog,
		    const Synod__Definition__Table *t, struct arena *arena,
		    Synod__Admin__DiffTable *out);
/* The rows of the differ's report. */
void answer_rows(const struct differ *d, struct arena *arena,
		 Synod__Admin__DiffResponse *out);
/* The tables that were compared, and those that a pattern matches and that
 * could not be. */
void answer_tables(const struct differ *d, const struct define_plan *plan,
		   struct arena *arena, Synod__Admin__DiffResponse *out);

#endif

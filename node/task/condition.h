/* Condition: which rows of a side take part, as an expression of the row
 * (Side.condition) with the side's own columns and values. Connectors ask it
 * through where_is_met.
 *
 * One that fails for a row does not hold, as a comparison with NULL does not in
 * SQL: it says the same of that row each time. What is beyond a limit might say
 * something else the next time and is an error.
 *
 * Owns the expression. Asked by any thread. */
#ifndef NODE_TASK_CONDITION_H
#define NODE_TASK_CONDITION_H

#include "connectors/interface/target.h"
#include "node/script/script.h"

/* Give the table its condition; nothing where the side has none. The table may
 * be copied, and is closed once. meters: what counts a call that takes too much
 * (NULL: nothing does). */
void condition_open(struct connector_table *t,
		    const struct script_meters *meters);
void condition_close(struct connector_table *t);

#endif

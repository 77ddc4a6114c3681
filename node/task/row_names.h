/* The names by which an expression finds the fields of a row. An expression
 * keeps its text when a column is renamed, so earlier names still count. */
#ifndef NODE_TASK_ROW_NAMES_H
#define NODE_TASK_ROW_NAMES_H

#include "node/script/script.h"
#include "proto/definition_types.h"

/* Both return what script_names does. */
int row_names_of_table(struct script *s, const Synod__Definition__Table *t,
		       struct err *e);
int row_names_of_side(struct script *s, const Synod__Definition__Side *side,
		      struct err *e);

#endif

/* The fields that a side receives only masked or hashed. What a person may see
 * is decided in node/task/viewer/. Pure; any thread. */
#ifndef NODE_TASK_VIEWER_MASKED_H
#define NODE_TASK_VIEWER_MASKED_H

#include <stdbool.h>

#include "proto/definition_types.h"

/* Never true of a key field: a definition with an expression on one is refused.
 */
bool masked_is_field(const Synod__Definition__Table *table, const char *name);

#endif

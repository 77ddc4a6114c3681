/* Ties: columns that one CHECK names belong together. Were each merged for
 * itself, a row could come of two good ones that no side takes.
 *
 * Pure; any thread. */
#ifndef CONNECTORS_TIES_H
#define CONNECTORS_TIES_H

#include "connectors/connector.h"

/* Sets connector_column.tie by each CHECK (...) that stands in the text. */
void ties_read(struct connector_schema *schema, const char *sql);

#endif

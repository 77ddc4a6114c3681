/* Before: do the rules of a table go by what its updates changed? Pure; any
 * thread. */
#ifndef NODE_DEFINE_BEFORE_H
#define NODE_DEFINE_BEFORE_H

#include "connectors/connector.h"

/* Fills wants_before and needs_before of t, a table of this sync. */
void define_before(const Synod__Definition__Sync *s, struct connector_table *t);

#endif

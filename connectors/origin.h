/* Origin: what a definition says of the source of a table whose targets are
 * told events (Side.origin, Side.declared). Pure; any thread. */
#ifndef CONNECTORS_ORIGIN_H
#define CONNECTORS_ORIGIN_H

#include "connectors/seam/target.h"

/* Sets wants_events and origin of t, whose table and side are set. It lends
 * from the table, and from the arena. */
void origin_attach(struct connector_table *t, struct arena *arena);

#endif

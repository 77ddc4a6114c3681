/* Decides which targets get the effects of a source's unlogged cascades from
 * the orphan check (docs/internals/design/orphans.md). The plan, the capture
 * task and `sync wait` must agree on this. Pure; any thread. */
#ifndef CONNECTORS_COMMON_TRACKING_UNLOGGED_CASCADE_H
#define CONNECTORS_COMMON_TRACKING_UNLOGGED_CASCADE_H

#include "connectors/interface/list.h"
#include "proto/definition_types.h"

/* Can the source have foreign keys whose effects it does not log? It may be
 * NULL. */
bool unlogged_cascade_may_occur(const struct connector *source);
/* Is this target of a one-way sync from the source checked? Either connector
 * may be NULL. */
bool unlogged_cascade_is_checked(
	const struct connector *source, const struct connector *target,
	const Synod__Definition__Connection *connection);

#endif

/* References that were captured as NULL because they led to no replicated
 * record. The child does not change when its parent enters the sync later, so
 * no listing would show it again. The connector state remembers such children,
 * and they are read again once the parent is in the ID map.
 *
 * The capture's thread. */
#ifndef CONNECTORS_COMMON_ADAPTER_DANGLING_H
#define CONNECTORS_COMMON_ADAPTER_DANGLING_H

#include "connectors/common/adapter/inner.h"

/* Records that the child refers to this parent ID, which the ID map lacks. */
void adapter_dangling_note(struct adapter *c, const struct observation *child,
			   struct resource *parent, struct bytes id);
/* Called for each record that is added to the ID map. */
void adapter_dangling_arrive(struct resource *parent, struct bytes id);
/*
 * Schedules some children of the parents that have arrived for reading. Returns
 * false if there are none.
 */
bool adapter_dangling_turn(struct adapter *c);

#endif

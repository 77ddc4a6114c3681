/* Tombstones: webhooks arrive in any order, and a table without `get` cannot be
 * asked whether a record still exists. So a delete is remembered for as long as
 * senders retry, and an older payload does not bring the record back. */
#ifndef CONNECTORS_COMMON_ADAPTER_TOMBSTONE_H
#define CONNECTORS_COMMON_ADAPTER_TOMBSTONE_H

#include "connectors/common/adapter/inner.h"

/*
 * Checks the record of a payload, and stores a tombstone if it is DELETED.
 * Returns true if the record was deleted after the payload was made, or if
 * their order is unknown.
 */
bool adapter_tombstone_rejects(struct adapter *c, const struct resource *s,
			       const struct service_record *r);

#endif

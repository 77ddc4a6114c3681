/* Stores the connector states of all connections (proto/connector_state.h).
 *
 * Each occupies a slot, whose number is one byte of its keys:
 *
 *   free -> owned by a connection -> dropped -> free
 *
 * For example, a definition removes connection 3, which has a million entries
 * in slot 0. The slot is marked as dropped, which hides them at once. Later
 * Tidy entries delete them in small steps, so that replication is not stalled.
 * If ID 3 is reused meanwhile, it gets another slot and starts empty.
 *
 * Deterministic; all data is in the kv (docs/internals/format-state.md). */
#ifndef CLUSTER_CORE_STORAGE_CONNECTOR_STATE_H
#define CLUSTER_CORE_STORAGE_CONNECTOR_STATE_H

#include "base/err.h"
#include "cluster/core/definitions/catalog.h"
#include "proto/command.pb-c.h"
#include "proto/connector_state.h"

/* -- the thread that applies ----------------------------------------------- */
/* Assigns and drops slots after the definition has changed at this index. */
void connector_state_follow(const struct kv *kv, const struct catalog *catalog,
			    uint64_t index);
/* Applies the edits of an accepted batch. They must have passed
 * state_edits_check, and the connection must have a slot. */
void connector_state_take_batch(const struct kv *kv,
				const Synod__Command__Batch *in);
/* Appends to an inbox. Returns ERR_NOTFOUND if the connection has none,
 * ERR_INVALID or ERR_FULL, and then changes nothing. */
int connector_state_take_inbox(const struct kv *kv, uint64_t index,
			       const Synod__Command__Inbox *in, struct err *e);
/* Deletes a bounded number of entries from a dropped slot. */
void connector_state_collect(const struct kv *kv);

/* -- readers: any kv ------------------------------------------------------- */
/* Is there work for connector_state_collect? */
bool connector_state_has_garbage(const struct kv *kv);
/* These implement struct connector_state_reader
 * (connectors/interface/node.h). */
bool connector_state_get(const struct kv *kv, uint32_t connection_id,
			 struct bytes key, struct value_buf *value);
bool connector_state_seek(const struct kv *kv, uint32_t connection_id,
			  struct value_buf *key, struct value_buf *value);
void connector_state_position(const struct kv *kv, uint32_t connection_id,
			      struct value_buf *out);

#endif

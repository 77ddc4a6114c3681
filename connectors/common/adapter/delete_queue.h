/* Every delete that is learned from the API passes this guard before it is
 * captured: from a listing, a webhook, a sweep or a read. A delete that cannot
 * be captured at once waits in a queue in the connector state, while its record
 * stays in the ID map. It is released when all of these hold:
 *
 *   - The listing that found it has ended, so its deletes are all counted.
 *   - They and those of the past hour do not exceed max_deletes.
 *   - The tables that refer to its table have been listed since, and the
 *     children that remain have been read (child_check.h). A merge moves the
 *     children before it deletes their parent, and a target that saw the delete
 *     first would cascade it.
 *
 * A record that is seen again leaves the queue. For the capture's thread. */
#ifndef CONNECTORS_COMMON_ADAPTER_DELETE_QUEUE_H
#define CONNECTORS_COMMON_ADAPTER_DELETE_QUEUE_H

#include "connectors/common/adapter/inner.h"

/* Counts the stored queue, when the task starts. */
void delete_queue_read(struct adapter *c, struct resource *s);
bool delete_queue_has(const struct resource *s, struct bytes id);
void delete_queue_remove(struct resource *s, struct bytes id);
/* Do the queued deletes exceed max_deletes? */
bool delete_queue_is_held(const struct adapter *c, const struct resource *s);
/* Are they held, or do they wait for held deletes of their children? */
bool delete_queue_needs_decision(const struct adapter *c,
				 const struct resource *s);

/* Counts the deletes among records that are about to be observed. If they are
 * too many, none of them passes. Returns true if there is any. */
bool delete_queue_preview(struct adapter *c, struct resource *s,
			  const struct service_record *records, size_t n);
/* Returns true if the delete may be captured now, and otherwise queues it. */
bool delete_queue_admit(struct adapter *c, const struct observation *seen);
/* A listing was empty. Unless max_deletes is set, even a small table is then
 * more likely hidden than emptied. */
void delete_queue_doubt(struct resource *s);
bool delete_queue_turn(struct adapter *c);

#endif

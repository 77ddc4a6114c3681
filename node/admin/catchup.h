/* Catchup: waits until the change log has everything that a source had
 * committed when the wait began (cluster/core/ledger/resync/verify/barrier.h).
 *
 * A worker waits, and the loop thread does the work. */
#ifndef NODE_ADMIN_CATCHUP_H
#define NODE_ADMIN_CATCHUP_H

#include <stdbool.h>
#include <stdint.h>

struct admin;
struct catchup;

/* Loop thread. */
struct catchup *catchup_new(struct admin *admin);
void catchup_turn(struct catchup *c, int64_t now_us);
void catchup_free(struct catchup *c); /* NULL is allowed */

/* One thread at a time. A new wait replaces the one in progress. */
void catchup_begin(struct catchup *c, uint32_t connection_id);
/* Has this node decided all those changes? */
bool catchup_is_done(struct catchup *c);
/* Loop thread. The entry that has ended the last wait. */
uint64_t catchup_index(const struct catchup *c);

#endif

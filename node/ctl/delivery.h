/* The backlogs, key indexes and notices of missing changes of a sync, for
 * `status`, `check` and `sync show`. One thread. */
#ifndef NODE_CTL_DELIVERY_H
#define NODE_CTL_DELIVERY_H

#include "node/ctl/health.h"
#include "node/ctl/output.h"

/* Adds notices, large or skipped backlogs, and dropped key indexes. */
void delivery_judge(struct health *h, const Synod__Admin__SyncInfo *sync);
/* The lists aside "backlogs", "key_indexes" and "notices", where it has any. */
void delivery_put_tables(struct output *o, const Synod__Admin__SyncInfo *sync);

#endif

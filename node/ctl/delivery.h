/* The backlogs, key indexes, schema notes and loss notices of a sync, for
 * `status`, `check` and `sync show`. One thread. */
#ifndef NODE_CTL_DELIVERY_H
#define NODE_CTL_DELIVERY_H

#include "node/ctl/health.h"
#include "node/ctl/output.h"

/* Adds notices, large backlogs, dropped key indexes, and schema notes. */
void delivery_judge(struct health *h, const Synod__Admin__SyncInfo *sync);
/* Prints each of these lists as an aside, unless it is empty. */
void delivery_put_tables(struct output *o, const Synod__Admin__SyncInfo *sync);

extern const struct shape shape_backlog, shape_key_index, shape_notice,
	shape_schema_note, shape_schema_state;

#endif

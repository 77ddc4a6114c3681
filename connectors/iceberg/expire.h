/* Expires a table's snapshots, and deletes the files that nothing uses any
 * more. One thread; nothing may be staged. */
#ifndef CONNECTORS_ICEBERG_EXPIRE_H
#define CONNECTORS_ICEBERG_EXPIRE_H

#include "connectors/iceberg/table.h"

/* Returns the time, by connector_wall_us, at which ice_expire_step has work, or
 * INT64_MAX. */
int64_t ice_expire_due_us(const struct ice_table *t);
/* Expires some of the oldest snapshots that have been superseded for long
 * enough. With is_purge it expires, whoever made them, those that may have
 * erased rows. Returns 1 if there were any. */
int ice_expire_step(struct ice_table *t, bool is_purge, struct err *e);
/* Deletes the files of the last step, in case that was interrupted. */
int ice_expire_finish(struct ice_table *t, struct err *e);
/* Deletes Synod's files whose commit has not happened and no longer can. */
int ice_expire_orphans(struct ice_table *t, struct err *e);

#endif

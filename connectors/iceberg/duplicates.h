/* Finds rows with the same key, or with a NULL in it, which another engine may
 * have written. A comparison by key would overlook them. One thread. */
#ifndef CONNECTORS_ICEBERG_DUPLICATES_H
#define CONNECTORS_ICEBERG_DUPLICATES_H

#include "connectors/iceberg/table.h"

/* Reads the key columns of the loaded snapshot, and returns ERR_DATA if it has
 * such rows. */
int ice_duplicates_check(struct ice_table *t, struct err *e);

#endif

/* Position deletes. In memory, each data file has a bitmap of its deleted rows.
 * One thread. */
#ifndef CONNECTORS_ICEBERG_DELETES_H
#define CONNECTORS_ICEBERG_DELETES_H

#include "connectors/iceberg/table.h"

/* Loads the files of the current snapshot, and reads the delete files that are
 * not in the bitmaps yet. It does nothing if they all are. */
int ice_deletes_load(struct ice_table *t, struct err *e);
/* Stages the delete of a row. */
void ice_deletes_stage(struct ice_file *f, uint64_t row);
/* Stages the deletes of all rows that have a NULL in this key. */
int ice_deletes_stage_null_keys(struct ice_table *t,
				const struct ice_binding *b, struct err *e);
/* Stages the removal of a delete file, and its positions for a new one. */
int ice_deletes_restage(struct ice_table *t, struct ice_file *deletes,
			struct err *e);
/* The number of a delete file's positions whose data files still exist. */
uint64_t ice_deletes_count_live(const struct ice_file *deletes);
/* Writes the staged deletes, into one file for each partition. It removes the
 * data files that have no rows left, and the delete files that have no data
 * files left. */
int ice_deletes_write(struct ice_table *t, struct err *e);

#endif

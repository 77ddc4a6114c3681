/* Commits to a table. Every commit requires that the table still has the
 * snapshot and the schema that the handle knows, so the catalog refuses it if
 * anyone else has committed since. One thread. */
#ifndef CONNECTORS_ICEBERG_COMMIT_H
#define CONNECTORS_ICEBERG_COMMIT_H

#include "connectors/iceberg/table.h"

/* The progress that the loaded metadata has. */
struct ice_progress ice_progress_read(const struct ice_table *t);

/* Commits a list of updates, which it takes over, and loads the new metadata.
 * ERR_CHANGED: someone else has committed first, and nothing was changed. */
int ice_commit_updates(struct ice_table *t, json_t *updates, struct err *e);
/* Appends the updates that give the table its planned schema and column record,
 * if it needs any. */
void ice_commit_add_schema(const struct ice_table *t, json_t *updates);
/* Appends the updates that make a new or an earlier spec the default one. */
void ice_commit_add_spec(const struct ice_table *t, json_t *spec,
			 json_t *updates);

/* Commits the staged files as a new snapshot, together with t->progress and the
 * planned schema. A compaction has changed no row. ERR_FENCED: a newer owner of
 * the task has committed first; ERR_CHANGED: someone else has. */
int ice_commit_snapshot(struct ice_table *t, bool is_compaction, struct err *e);

/* Returns ERR_FENCED if the loaded metadata shows a newer owner. */
int ice_commit_check_owner(const struct ice_table *t, struct err *e);

#endif

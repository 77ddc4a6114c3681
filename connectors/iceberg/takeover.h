/* Prepares a table for a new session of an apply task: it creates or renames
 * the table, brings its schema and spec up to date, and fences out former
 * owners.
 *
 * A catalog can only compare snapshot IDs. So a new owner commits an empty
 * snapshot with its epoch, after which no commit of a former owner can meet its
 * requirement. One thread. */
#ifndef CONNECTORS_ICEBERG_TAKEOVER_H
#define CONNECTORS_ICEBERG_TAKEOVER_H

#include "connectors/iceberg/checkpoint.h"

/* ERR_FENCED: a newer owner has the table. */
int ice_takeover(struct ice_table *t, const struct ice_checkpoint *checkpoint,
		 struct err *e);
/* Loads the metadata again. ERR_CLOSED: something has happened to the table
 * that needs another takeover. Nothing may be staged. */
int ice_takeover_refresh(struct ice_table *t, struct err *e);
/* Rewrites the table for plan.needs_conversion. Another takeover must follow.
 */
int ice_takeover_convert(struct ice_table *t, struct err *e);

/* Only loads the metadata, under the table's former name if it has not been
 * renamed yet. The metadata stays empty if there is no such table. */
int ice_takeover_look(struct ice_table *t, struct err *e);

#endif

/* Reports that a captured table was dropped, and whether all of its rows and
 * changes were captured before (docs/internals/design/tables.md). */
#ifndef CONNECTORS_COMMON_STREAM_DROPPED_H
#define CONNECTORS_COMMON_STREAM_DROPPED_H

#include "connectors/common/stream/position.h"
#include "connectors/interface/capture.h"

/* Does the source's log have all that the targets lack? A load or comparison
 * that is unfinished or due would need the table itself. at may be NULL. */
bool dropped_can_drain(const struct connector_table *t,
		       const struct position_table *at);

/* Returns the ERR_SCHEMA that pauses the table. `drained` is its position after
 * its last change, or NULL if capture stops before that change. */
int dropped_report(const struct connector_table *t,
		   const struct position_table *drained, struct err *e);

/* Do the other sides refill a bidirectional table that is created again? They
 * do, except on the migrated side of a mirror, whose new table replaces their
 * rows from LEVEL_DEPLOYS. The table may be paused. */
bool dropped_is_refilled(const struct capture_setup *setup, uint32_t table_id);

#endif

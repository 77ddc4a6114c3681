/* The tables as the wrapped connector sees them.
 *
 *   the table          its fields, and then the added columns
 *   its history table  its key, valid_to, valid_from, and then its other fields
 *
 * The key of a history table ends with valid_to. A row's current version ends
 * at LAYOUT_FOREVER_US, so it can be found by the row's key alone.
 *
 * Pure. The results live in the arena, and borrow from the arguments. */
#ifndef CONNECTORS_COMMON_TRACKING_LAYOUT_H
#define CONNECTORS_COMMON_TRACKING_LAYOUT_H

#include "connectors/common/tracking/tracking.h"

/* This is 9999-12-31 00:00 UTC, which is still in that year in any zone. */
#define LAYOUT_FOREVER_US INT64_C(253402214400000000)

enum { LAYOUT_PERIOD_FIELDS = 2 };

enum clock_field {
	CLOCK_TASK,
	CLOCK_INDEX,
	CLOCK_TIME,
	CLOCK_PREVIOUS_TIME,
	CLOCK_TABLES,
	CLOCK__N
};

/* Returns the number of key fields. */
size_t layout_count_keys(const Synod__Definition__Table *t);
/* Returns the place that a field of the table has in its history table. */
static inline size_t layout_history_field(size_t n_keys, size_t field)
{
	return field < n_keys ? field : field + LAYOUT_PERIOD_FIELDS;
}
/* Returns the name that the table has after any rebuild. */
const char *layout_final_name(const Synod__Definition__Side *side);
/* Returns true for an earlier definition of a table, or a removed one. A task
 * has those until their changes have left the log. */
bool layout_is_outdated(const struct connector_table *t);
enum value_type layout_column_type(enum tracking_column column);

/* Returns the table with the columns whose names are not NULL. A table without
 * a key is returned as it is. */
struct connector_table layout_widen(const struct connector_table *t,
				    const char *const columns[TRACKING__N],
				    struct arena *arena);
struct connector_table layout_history(const struct connector *k,
				      const struct tracking_options *o,
				      const struct connector_table *t,
				      struct arena *arena);
/* Returns the table in which a target stores its clocks (clock.c). `task` is
 * the key of a clock, and may be NULL for a SQL database. */
struct connector_table layout_clock(const struct connector *k,
				    const struct connector_target *target,
				    const char *task, struct arena *arena);

#endif

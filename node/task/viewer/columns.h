/* Sets of withheld columns, each named by its database, table and name. A field
 * with one such column puts all its other columns into the set, so the set
 * follows values through chained and parallel syncs. Pure; any thread. */
#ifndef NODE_TASK_VIEWER_COLUMNS_H
#define NODE_TASK_VIEWER_COLUMNS_H

#include "base/map.h"
#include "cluster/core/definitions/catalog.h"

struct column_set {
	const struct catalog *catalog; /* for its connections */
	struct map *map;
};

/* Adds the columns that these tables mask, declare sensitive or pass on. */
void column_set_fill(const struct column_set *set,
		     const Synod__Definition__Table *const *tables, size_t n);
/* False: no field of the table is withheld. The map may be NULL here. */
bool column_set_may_withhold(const struct column_set *set,
			     const Synod__Definition__Table *t);
/* Whether the table itself or the set withholds the field. Likewise. */
bool column_set_withholds(const struct column_set *set,
			  const Synod__Definition__Table *t, size_t field);

#endif

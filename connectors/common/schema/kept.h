/* With `schema: evolve`, a target keeps the values of a dropped column. If the
 * source reuses the name, they move to NAME_dropped, then NAME_dropped2, and so
 * on. This is for the targets that get no DDL from Synod. Pure. */
#ifndef CONNECTORS_COMMON_SCHEMA_KEPT_H
#define CONNECTORS_COMMON_SCHEMA_KEPT_H

#include "connectors/common/schema/model.h"

/* A document shows by itself whether its value has moved. Every write gives it
 * all spare fields: the first one that it lacks gets the stored value of
 * `name`, and the later ones null. */
struct kept_name {
	const char *name;
	bool is_in_use; /* by a current column */
	struct name_list spares;
};

struct kept_names {
	struct kept_name *list;
	size_t n;
};

/* Is the field retired, without a successor that has its values? */
bool kept_is_dropped(const Synod__Definition__Field *f);
/* None unless the table is written by a one-way sync with `schema: evolve`. */
struct kept_names kept_list(const struct connector_table *t,
			    struct arena *arena);

#endif

/* Key: a one-way copy whose table has another key than the planned one. Its
 * rows are found by a unique index over the planned columns; or, where it is
 * partitioned and can have none, by these columns alone, which one has beside
 * others. One thread. */
#ifndef CONNECTORS_MYSQL_KEY_H
#define CONNECTORS_MYSQL_KEY_H

#include "connectors/mysql/preflight.h"
#include "connectors/mysql/schema.h"

/* Is it such a table? */
bool my_key_is_other(const struct my_schema_table *t,
		     const struct connector_table *planned);
/* Has such a table an index that will do? */
bool my_key_is_enforced(const struct my_schema_table *t,
			const struct connector_table *planned);
/* What it lacks. */
int my_key_check(const struct my_preflight *p, const struct my_schema_table *t,
		 const struct connector_table *planned, struct err *e);

#endif

/* Own types: those that somebody made in a database: enums, composites, ranges,
 * domains, and what extensions bring. A table of it that is made elsewhere
 * needs them there. One thread. */
#ifndef CONNECTORS_POSTGRES_OWN_TYPE_H
#define CONNECTORS_POSTGRES_OWN_TYPE_H

#include "connectors/interface/describe.h"
#include "connectors/postgres/session.h"

/* connector_column.make_type of the columns of one table. */
int pg_own_type_read(struct session *s, uint32_t oid, struct arena *arena,
		     struct connector_schema *of, struct err *e);

#endif

/* Reads the catalog into a schema model, as connector.alter.read.
 * One thread. */
#ifndef CONNECTORS_POSTGRES_OBJECTS_H
#define CONNECTORS_POSTGRES_OBJECTS_H

#include "connectors/postgres/session.h"

int pg_objects_read(struct session *s, const struct options *o,
		    const struct schema_query *q, struct schema_model *out,
		    struct err *e);

#endif

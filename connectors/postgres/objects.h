/* Reads the catalog into a schema model, as connector.alter.read.
 * One thread. */
#ifndef CONNECTORS_POSTGRES_OBJECTS_H
#define CONNECTORS_POSTGRES_OBJECTS_H

#include "connectors/common/schema/model.h"
#include "connectors/postgres/session.h"

int pg_objects_read(struct session *s, const struct options *o,
		    const struct schema_query *q, struct schema_model *out,
		    struct err *e);
/* Reads a number that changes whenever a transaction that wrote anything ends
 * on the server. While it is the same, so is the catalog. 0: it cannot be
 * known. */
int pg_objects_read_stamp(struct session *s, uint64_t *out, struct err *e);
/* A deferred query (session.h) for a text that changes with the catalog. Its
 * second column has the milliseconds that the server needed for it. */
int pg_objects_defer_version(struct session *s, struct err *e);

#endif

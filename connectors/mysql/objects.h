/* Reads the catalog into a schema model, as connector.alter.read.
 * One thread. */
#ifndef CONNECTORS_MYSQL_OBJECTS_H
#define CONNECTORS_MYSQL_OBJECTS_H

#include "connectors/mysql/session.h"

int my_objects_read(struct my_session *s, const struct schema_query *q,
		    struct schema_model *out, struct err *e);

#endif

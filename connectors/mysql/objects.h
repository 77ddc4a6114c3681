/* Reads the catalog into a schema model, as connector.alter.read.
 * One thread. */
#ifndef CONNECTORS_MYSQL_OBJECTS_H
#define CONNECTORS_MYSQL_OBJECTS_H

#include "connectors/common/schema/model.h"
#include "connectors/mysql/session.h"

int my_objects_read(struct my_session *s, const struct schema_query *q,
		    struct schema_model *out, struct err *e);
/* Adds the objects of a table from the text of its SHOW CREATE TABLE, as if
 * it were in a database named db. This needs no server, and is for fuzzing. */
void my_objects_parse(const char *table, const char *text,
		      struct schema_model *out);

#endif

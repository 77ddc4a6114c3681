/* All that a database has besides the objects that objects.h models: for
 * schema_query.wants_everything. One thread. */
#ifndef CONNECTORS_POSTGRES_INVENTORY_H
#define CONNECTORS_POSTGRES_INVENTORY_H

#include "connectors/common/schema/model.h"
#include "connectors/postgres/session.h"

/* Adds them to the model as OBJECT_OTHER. Of the objects that belong to a table
 * or its partitions, it adds only those of `table_oids`, which is an array
 * literal. It omits the members of extensions, and Synod's own objects. */
int pg_inventory_read(struct session *s, const char *table_oids,
		      const char *own_schema, struct schema_model *out,
		      struct err *e);

#endif

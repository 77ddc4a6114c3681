/* All that the connection's database has besides the objects that objects.h
 * models: for schema_query.wants_everything. One thread. */
#ifndef CONNECTORS_MYSQL_INVENTORY_H
#define CONNECTORS_MYSQL_INVENTORY_H

#include "connectors/common/schema/model.h"
#include "connectors/mysql/session.h"

/* Adds what the account can see to the model, as OBJECT_OTHER. */
int my_inventory_read(struct my_session *s, struct schema_model *out,
		      struct err *e);

#endif

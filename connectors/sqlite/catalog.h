/* Reads the catalog into a schema model, as connector.alter.read.
 * One thread. */
#ifndef CONNECTORS_SQLITE_CATALOG_H
#define CONNECTORS_SQLITE_CATALOG_H

#include "connectors/common/schema/model.h"
#include "connectors/interface/target.h"

int sqlite_catalog_read(const struct connector_target *t,
			const struct schema_query *q, struct schema_model *out,
			struct err *e);

#endif

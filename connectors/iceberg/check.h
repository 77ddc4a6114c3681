/* The plan's checks. They read the catalog and the storage, and write nothing.
 */
#ifndef CONNECTORS_ICEBERG_CHECK_H
#define CONNECTORS_ICEBERG_CHECK_H

#include "connectors/interface/describe.h"

int ice_check(const struct connector_target *t,
	      const struct connector_table *tables, size_t n,
	      struct connector_findings *out, struct err *e);
/* Implements connector.test. */
int ice_check_connection(const struct connector_target *t, char *text,
			 size_t cap, struct err *e);

#endif

/* What the node learns about the tables of a target with tracking options. The
 * functions are those of connector.h and alter.h. They hide the added columns
 * and tables, so that neither the plan nor a mirror takes them for the
 * application's. */
#ifndef CONNECTORS_COMMON_TRACKING_CATALOG_H
#define CONNECTORS_COMMON_TRACKING_CATALOG_H

#include "connectors/common/schema/model.h"
#include "connectors/common/tracking/tracking.h"

/* Returns the wrapped connector of this target. */
const struct connector *tracking_wrapped(const struct connector_target *t);

int tracking_describe(const struct connector_target *t, const char *name,
		      struct arena *arena, struct connector_schema *out,
		      struct err *e);
int tracking_describe_all(const struct connector_target *t,
			  struct connector_look *looks, size_t n,
			  struct arena *arena, struct err *e);
int tracking_tables(const struct connector_target *t, struct arena *arena,
		    const char **names, size_t max, struct err *e);
int tracking_read_model(const struct connector_target *t,
			const struct schema_query *q, struct schema_model *out,
			struct err *e);
/* It adds the layer's findings to those of the wrapped connector. */
int tracking_check(const struct connector_target *t,
		   const struct connector_table *tables, size_t n,
		   struct connector_findings *out, struct err *e);

#endif

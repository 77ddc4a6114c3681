/* The option `partition_by`, which has an entry for each partitioned table:
 *
 *   orders: day(created_at); events: bucket(16, id), region
 *
 * Pure; any thread. */
#ifndef CONNECTORS_ICEBERG_PARTITION_OPTION_H
#define CONNECTORS_ICEBERG_PARTITION_OPTION_H

#include "connectors/iceberg/partition.h"

struct ice_partition_term {
	const char *table, *column;
	const char *transform; /* as Iceberg writes it */
};

struct ice_partition_option {
	struct ice_partition_term *terms;
	size_t n;
};

/* The text may be NULL. The result lives in the arena. ERR_INVALID. */
int ice_partition_option_parse(const char *text, struct arena *arena,
			       struct ice_partition_option *out, struct err *e);
/* Does the term name the table, with or without its schema? */
bool ice_partition_term_names(const struct ice_partition_term *term,
			      const struct connector_table *t,
			      struct arena *arena);
/* Sets *out to the spec that the table should have, which the caller releases,
 * or to NULL if it needs no other one. ERR_SCHEMA: a term does not fit it. */
int ice_partition_option_plan(const struct ice_partition_option *o,
			      const struct ice_metadata *m,
			      const struct ice_schema_plan *schema,
			      json_t **out, struct err *e);

#endif

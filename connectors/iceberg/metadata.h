/* The parts of a table's metadata that the connector uses. The JSON of a table
 * with many snapshots is large, so it is not kept. Pure; one thread. */
#ifndef CONNECTORS_ICEBERG_METADATA_H
#define CONNECTORS_ICEBERG_METADATA_H

#include "connectors/iceberg/catalog.h"

/* The key in a snapshot's summary that marks it as Synod's. */
#define ICE_SUMMARY_CHECKPOINT "synod.checkpoint"

struct ice_snapshot {
	int64_t id, parent_id, sequence, time_ms;
	const char *manifest_list;
	bool is_pinned;  /* a branch or a tag names it */
	bool is_foreign; /* another engine has changed rows with it */
};

struct ice_metadata {
	struct arena arena;
	const char *uuid, *location; /* NULL: nothing is loaded */
	json_t *schema;              /* the current one */
	json_t *schemas, *specs, *properties;
	int64_t schema_id, last_schema_id, last_column_id;
	int64_t spec_id, last_partition_id; /* spec_id is the default one */
	int64_t last_sequence;
	struct ice_snapshot *snapshots; /* by ascending sequence number */
	size_t n_snapshots;
	const struct ice_snapshot *current; /* may be NULL */
};

/* Replaces the contents of `m`, which may be zeroed, and releases the JSON.
 * ERR_SCHEMA: the table is not supported, and `m` is unchanged. */
int ice_metadata_take(struct ice_metadata *m, json_t *json, struct err *e);
void ice_metadata_clear(struct ice_metadata *m);

/* NULL: it has expired, or was never committed. */
const struct ice_snapshot *ice_metadata_snapshot(const struct ice_metadata *m,
						 int64_t id);
/* The current snapshot's ID, or 0. */
int64_t ice_metadata_head(const struct ice_metadata *m);
/* Parses a property whose value is JSON. The caller releases it. NULL: the
 * table has no such property. */
json_t *ice_metadata_property(const struct ice_metadata *m, const char *name);
/* Returns the update that sets such a property, and releases the value. */
json_t *ice_update_property(const char *name, json_t *value);

#endif

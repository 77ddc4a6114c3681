/* Decides which Iceberg column stores each field of a replicated table, and how
 * the Iceberg schema must change for that.
 *
 * A table property, the *column record*, says which field each column stores.
 * So a column keeps its field ID when either side renames it, and a reused name
 * gets a new ID. A column that is not in the record belongs to someone else,
 * and keeps its values. In a history table, so does a column whose field is
 * gone, unless it was excluded from the sync.
 *
 * Pure; one thread. */
#ifndef CONNECTORS_ICEBERG_SCHEMA_H
#define CONNECTORS_ICEBERG_SCHEMA_H

#include "connectors/iceberg/metadata.h"
#include "connectors/iceberg/types.h"

#define ICE_NO_FIELD SIZE_MAX

/* The columns of an Iceberg table, in the order of its schema. */
struct ice_layout {
	struct warehouse_column *columns;
	/* The same columns as the existing files have them. They differ only
	 * while a conversion rewrites the table. */
	struct warehouse_column *stored;
	/* A value that cannot be converted may become NULL, because a reload of
	 * the column follows. */
	bool *is_reloaded;
	/* What a conversion writes into a new column. It is mostly absent. */
	struct value *initial;
	size_t n;
};

/* How one version of a replicated table uses those columns. */
struct ice_binding {
	const struct connector_table *of;
	size_t *fields; /* for each column, a field or ICE_NO_FIELD */
	/* The columns that identify a row: the key, or else all replicated
	 * ones. */
	size_t *keys;
	struct warehouse_column *key_columns; /* as the files have them */
	size_t n_keys;
	bool is_keyless;
};

struct ice_schema_request {
	const struct ice_metadata *metadata; /* zeroed for a new table */
	const json_t *record;                /* may be NULL */
	const struct connector_table *table;
	const struct warehouse_options *options;
	/* Plans the changes that need a rewrite of the table: a new field ID
	 * for a type that Iceberg cannot promote, and a new column with an
	 * initial value. */
	bool converts;
};

struct ice_schema_plan {
	struct ice_layout layout;
	struct ice_binding binding;
	json_t *schema, *record; /* as they should be */
	int64_t last_column_id;
	bool needs_conversion; /* a column was left for `converts` */
	const char *added;     /* the name of a new column, or NULL */
};

/* The plan lives in the arena, except for its JSON, which ice_schema_plan_clear
 * releases. ERR_SCHEMA: the existing table cannot be used. */
int ice_schema_plan(const struct ice_schema_request *r, struct arena *arena,
		    struct ice_schema_plan *out, struct err *e);
void ice_schema_plan_clear(struct ice_schema_plan *p);

/* Binds an earlier version of a table to the columns that exist now, by their
 * names. ERR_SCHEMA: a column of its key is gone. */
int ice_schema_bind(const struct ice_layout *layout,
		    const struct connector_table *table, struct arena *arena,
		    struct ice_binding *out, struct err *e);

/* The ID of the replicated table that a column record describes, or 0. */
static inline uint32_t ice_record_table_id(const json_t *record)
{
	return (uint32_t)ice_json_number(record, "table");
}

#endif

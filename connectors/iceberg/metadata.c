#include "connectors/iceberg/metadata.h"

#include <inttypes.h>
#include <stdlib.h>

enum { FORMAT_VERSION = 2, ARENA_BYTES = 4096 };

void ice_metadata_clear(struct ice_metadata *m)
{
	arena_free(&m->arena);
	json_decref(m->schema);
	json_decref(m->schemas);
	json_decref(m->specs);
	json_decref(m->properties);
	*m = (struct ice_metadata){0};
}

static int compare_snapshots(const void *a, const void *b)
{
	const struct ice_snapshot *x = a, *y = b;

	if (x->sequence != y->sequence)
		return x->sequence < y->sequence ? -1 : 1;
	return (x->time_ms > y->time_ms) - (x->time_ms < y->time_ms);
}

static bool is_referenced(json_t *refs, int64_t id)
{
	for (void *at = json_object_iter(refs); at;
	     at = json_object_iter_next(refs, at))
		if (ice_json_number(json_object_iter_value(at),
				    "snapshot-id") == id)
			return true;
	return false;
}

static void read_snapshots(struct ice_metadata *m, const json_t *json)
{
	const json_t *list = json_object_get(json, "snapshots");

	m->n_snapshots = json_array_size(list);
	m->snapshots =
		arena_zero(&m->arena, m->n_snapshots + 1, sizeof *m->snapshots);
	for (size_t i = 0; i < m->n_snapshots; i++) {
		const json_t *s = json_array_get(list, i);
		const json_t *summary = json_object_get(s, "summary");
		const int64_t id = ice_json_number(s, "snapshot-id");

		m->snapshots[i] = (struct ice_snapshot){
			.id = id,
			.parent_id = ice_json_number(s, "parent-snapshot-id"),
			.sequence = ice_json_number(s, "sequence-number"),
			.time_ms = ice_json_number(s, "timestamp-ms"),
			.manifest_list = arena_strdup(
				&m->arena, ice_json_text(s, "manifest-list")),
			.is_pinned = is_referenced(
				json_object_get(json, "refs"), id),
			.is_foreign =
				!json_object_get(summary,
						 ICE_SUMMARY_CHECKPOINT) &&
				strcmp(ice_json_text(summary, "operation"),
				       "replace") != 0};
	}
	qsort(m->snapshots, m->n_snapshots, sizeof *m->snapshots,
	      compare_snapshots);
}

static void read_schemas(struct ice_metadata *m, const json_t *json)
{
	json_t *list = json_object_get(json, "schemas");

	m->schemas = json_incref(list);
	m->schema_id = ice_json_number(json, "current-schema-id");
	for (size_t i = 0; i < json_array_size(list); i++) {
		json_t *schema = json_array_get(list, i);
		const int64_t id = ice_json_number(schema, "schema-id");

		if (id == m->schema_id && !m->schema)
			m->schema = json_incref(schema);
		if (id > m->last_schema_id)
			m->last_schema_id = id;
	}
}

static int read_metadata(struct ice_metadata *m, const json_t *json,
			 struct err *e)
{
	const int64_t version = ice_json_number(json, "format-version");
	const int64_t head = ice_json_number(json, "current-snapshot-id");
	char *location =
		arena_strdup(&m->arena, ice_json_text(json, "location"));

	if (version != FORMAT_VERSION)
		return err_set(
			e, ERR_SCHEMA,
			"it has Iceberg format version %" PRId64
			", but Synod writes version 2; %s",
			version,
			version < FORMAT_VERSION
				? "set its property format-version to 2"
				: "re-create it with version 2, or drop it so that Synod does");
	for (size_t len = strlen(location); len && location[len - 1] == '/';)
		location[--len] = 0;
	m->location = location;
	m->uuid = arena_strdup(&m->arena, ice_json_text(json, "table-uuid"));
	m->specs = json_incref(json_object_get(json, "partition-specs"));
	m->properties = json_incref(json_object_get(json, "properties"));
	m->last_column_id = ice_json_number(json, "last-column-id");
	m->spec_id = ice_json_number(json, "default-spec-id");
	m->last_partition_id = ice_json_number(json, "last-partition-id");
	m->last_sequence = ice_json_number(json, "last-sequence-number");
	read_schemas(m, json);
	read_snapshots(m, json);
	m->current = ice_metadata_snapshot(m, head);
	if (m->schema && m->uuid[0] && location[0] &&
	    (m->current || head == 0 || head == -1))
		return 0;
	return err_set(e, ERR_SCHEMA,
		       "the catalog has returned incomplete table metadata");
}

int ice_metadata_take(struct ice_metadata *m, json_t *json, struct err *e)
{
	struct ice_metadata read = {0};

	arena_init(&read.arena, ARENA_BYTES);
	const int rc = read_metadata(&read, json, e);

	json_decref(json);
	ice_metadata_clear(rc ? &read : m);
	if (rc == 0)
		*m = read;
	return rc;
}

const struct ice_snapshot *ice_metadata_snapshot(const struct ice_metadata *m,
						 int64_t id)
{
	for (size_t i = m->n_snapshots; i-- > 0;)
		if (m->snapshots[i].id == id)
			return &m->snapshots[i];
	return NULL;
}

int64_t ice_metadata_head(const struct ice_metadata *m)
{
	return m->current ? m->current->id : 0;
}

json_t *ice_metadata_property(const struct ice_metadata *m, const char *name)
{
	return json_loads(ice_json_text(m->properties, name), 0, NULL);
}

json_t *ice_update_property(const char *name, json_t *value)
{
	char *text = json_dumps(value, JSON_COMPACT);
	json_t *update = json_pack("{s:s,s:{s:s}}", "action", "set-properties",
				   "updates", name, text);

	free(text);
	json_decref(value);
	return update;
}

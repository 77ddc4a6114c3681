#include "tests/unit/connectors/iceberg_rig.h"

#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>

#include "connectors/iceberg/deletes.h"
#include "connectors/iceberg/manifest.h"
#include "tests/unit/unit.h"

static void set_option(struct iceberg_rig *r, const char *name,
		       const char *value)
{
	const size_t at = r->connection.n_options++;

	synod__definition__option__init(&r->options[at]);
	r->options[at].name = mem_strdup(name);
	r->options[at].value = mem_strdup(value);
	r->option_list[at] = &r->options[at];
}

static void load_metadata(struct iceberg_rig *r)
{
	assert_int_equal(ice_metadata_take(&r->table.metadata,
					   json_deep_copy(r->metadata), NULL),
			 0);
}

void iceberg_rig_open(struct iceberg_rig *r, const char *partition_by)
{
	static char name[] = "item";
	struct err e = {0};

	*r = (struct iceberg_rig){.directory = "/tmp/synod-iceberg-XXXXXX"};
	assert_non_null(mkdtemp(r->directory));
	synod__definition__connection__init(&r->connection);
	synod__definition__table__init(&r->definition);
	synod__definition__side__init(&r->side);
	r->connection.options = r->option_list;
	set_option(r, "catalog", "https://catalog.invalid");
	set_option(r, "path", r->directory);
	set_option(r, "partition_by", partition_by);
	r->definition.id = 1;
	r->definition.fields = r->field_list;
	r->side.table = name;
	r->side.columns = r->columns;
	r->of = (struct connector_table){&r->definition, .side = &r->side};
	assert_int_equal(
		ice_session_open(&r->session,
				 &(struct connector_target){&r->connection,
							    .cluster = "c"},
				 &e),
		0);
	ice_table_init(&r->table, &r->session, &r->of);
	r->metadata = json_pack(
		"{s:i,s:s,s:s+,s:{},s:[{s:i,s:[]}],s:[{s:i,s:[]}],s:[]}",
		"format-version", 2, "table-uuid", "u", "location",
		ice_storage_root(r->session.storage), "/item", "properties",
		"schemas", "schema-id", 0, "fields", "partition-specs",
		"spec-id", 0, "fields", "snapshots");
	load_metadata(r);
}

static int remove_entry(const char *path, const struct stat *s, int kind,
			struct FTW *place)
{
	return remove(path);
}

void iceberg_rig_close(struct iceberg_rig *r)
{
	ice_table_clear(&r->table);
	ice_session_close(&r->session);
	json_decref(r->metadata);
	for (size_t i = 0; i < r->connection.n_options; i++) {
		free(r->options[i].name);
		free(r->options[i].value);
	}
	/* The test has only one thread. */
	/* NOLINTNEXTLINE(concurrency-mt-unsafe) */
	assert_int_equal(nftw(r->directory, remove_entry, 8, FTW_DEPTH), 0);
}

Synod__Definition__Field *iceberg_rig_add_field(struct iceberg_rig *r,
						const char *name,
						enum value_type type)
{
	const size_t at = r->definition.n_fields++;
	Synod__Definition__Field *f = r->field_list[at] = &r->fields[at];

	synod__definition__field__init(f);
	f->name = r->columns[r->side.n_columns++] =
		arena_strdup(&r->session.arena, name);
	f->type = type;
	return f;
}

static void set_number(struct iceberg_rig *r, const char *name, int64_t n)
{
	json_object_set_new(r->metadata, name, json_integer(n));
}

void iceberg_rig_follow_schema(struct iceberg_rig *r, bool converts)
{
	struct ice_table *t = &r->table;
	struct err e = {0};
	json_t *spec = NULL;

	assert_int_equal(ice_table_plan(t, converts, &e), 0);
	assert_int_equal(ice_partition_option_plan(&r->session.partition_by,
						   &t->metadata, &t->plan,
						   &spec, &e),
			 0);
	json_t *update = ice_update_property(r->session.columns_property,
					     json_incref(t->plan.record));

	json_object_update(json_object_get(r->metadata, "properties"),
			   json_object_get(update, "updates"));
	json_decref(update);
	json_array_append(json_object_get(r->metadata, "schemas"),
			  t->plan.schema);
	set_number(r, "current-schema-id",
		   ice_json_number(t->plan.schema, "schema-id"));
	set_number(r, "last-column-id", t->plan.last_column_id);
	if (spec) {
		set_number(r, "default-spec-id",
			   ice_json_number(spec, "spec-id"));
		json_array_append_new(
			json_object_get(r->metadata, "partition-specs"), spec);
	}
	load_metadata(r);
	assert_int_equal(ice_table_plan(t, false, &e), 0);
}

void iceberg_rig_commit(struct iceberg_rig *r)
{
	struct ice_table *t = &r->table;
	const json_int_t sequence = t->metadata.last_sequence + 1;
	struct err e = {0};
	char *list = NULL;

	assert_int_equal(ice_deletes_write(t, &e), 0);
	assert_int_equal(ice_manifests_write(t, &list, &e), 0);
	json_object_set_new(r->metadata, "snapshots",
			    json_pack("[{s:I,s:I,s:s}]", "snapshot-id",
				      (json_int_t)t->staged_id,
				      "sequence-number", sequence,
				      "manifest-list", list));
	free(list);
	set_number(r, "current-snapshot-id", t->staged_id);
	set_number(r, "last-sequence-number", sequence);
	load_metadata(r);
	ice_files_drop_removed(t);
	t->files.snapshot_id = t->staged_id;
	t->staged_id = 0;
}

void iceberg_rig_reopen(struct iceberg_rig *r)
{
	struct err e = {0};

	ice_files_clear(&r->table);
	r->table.staged_id = 0;
	assert_int_equal(ice_deletes_load(&r->table, &e), 0);
}

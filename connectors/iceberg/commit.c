#include "connectors/iceberg/commit.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/advice.h"
#include "connectors/iceberg/deletes.h"
#include "connectors/iceberg/expire.h"
#include "connectors/iceberg/manifest.h"

/* In place of an ID, it means the schema or spec that the commit has added. */
enum { LAST_ADDED = -1 };

struct ice_progress ice_progress_read(const struct ice_table *t)
{
	json_t *json =
		ice_metadata_property(&t->metadata, t->session->task_property);
	const struct ice_progress p = {
		.epoch = (uint64_t)ice_json_number(json, "epoch"),
		.applied = (uint64_t)ice_json_number(json, "checkpoint"),
		.snapshot_id = ice_json_number(json, "snapshot"),
		.sequence = ice_json_number(json, "sequence"),
		.generation = (uint64_t)ice_json_number(json, "generation"),
		.purge_sequence = ice_json_number(json, "purge"),
		.table_id = (uint32_t)ice_json_number(json, "table")};

	json_decref(json);
	return p;
}

static json_t *progress_json(const struct ice_progress *p)
{
	return json_pack(
		"{s:I,s:I,s:I,s:I,s:I,s:I,s:I}", "epoch", (json_int_t)p->epoch,
		"checkpoint", (json_int_t)p->applied, "snapshot",
		(json_int_t)p->snapshot_id, "sequence", (json_int_t)p->sequence,
		"generation", (json_int_t)p->generation, "purge",
		(json_int_t)p->purge_sequence, "table",
		(json_int_t)p->table_id);
}

int ice_commit_check_owner(const struct ice_table *t, struct err *e)
{
	if (ice_progress_read(t).epoch <= t->session->epoch)
		return 0;
	return err_set(
		e, ERR_FENCED,
		"a newer owner of the task is writing to Iceberg table %.200s" ADVICE_FENCED,
		t->name.table);
}

/* -- updates --------------------------------------------------------------- */
static json_t *list_requirements(const struct ice_metadata *m)
{
	return json_pack(
		"[{s:s,s:s},{s:s,s:s,s:o},{s:s,s:I},{s:s,s:I}]", "type",
		"assert-table-uuid", "uuid", m->uuid, "type",
		"assert-ref-snapshot-id", "ref", "main", "snapshot-id",
		m->current ? json_integer(m->current->id) : json_null(), "type",
		"assert-current-schema-id", "current-schema-id",
		(json_int_t)m->schema_id, "type", "assert-default-spec-id",
		"default-spec-id", (json_int_t)m->spec_id);
}

int ice_commit_updates(struct ice_table *t, json_t *updates, struct err *e)
{
	json_t *json = NULL;
	const int rc = ice_catalog_commit(
		t->session->catalog, &t->name,
		json_pack("{s:o,s:o}", "requirements",
			  list_requirements(&t->metadata), "updates", updates),
		&json, e);

	return rc ? rc : ice_metadata_take(&t->metadata, json, e);
}

void ice_commit_add_schema(const struct ice_table *t, json_t *updates)
{
	const char *property = t->session->columns_property;
	json_t *record = ice_metadata_property(&t->metadata, property);
	const json_int_t id = ice_json_number(t->plan.schema, "schema-id");
	const bool is_new = id > t->metadata.last_schema_id;

	if (is_new)
		json_array_append_new(
			updates,
			json_pack("{s:s,s:O,s:I}", "action", "add-schema",
				  "schema", t->plan.schema, "last-column-id",
				  (json_int_t)t->plan.last_column_id));
	if (id != t->metadata.schema_id)
		json_array_append_new(
			updates,
			json_pack("{s:s,s:I}", "action", "set-current-schema",
				  "schema-id", is_new ? LAST_ADDED : id));
	if (!json_equal(record, t->plan.record))
		json_array_append_new(
			updates,
			ice_update_property(property,
					    json_incref(t->plan.record)));
	json_decref(record);
}

void ice_commit_add_spec(const struct ice_table *t, json_t *spec,
			 json_t *updates)
{
	const json_int_t id = ice_json_number(spec, "spec-id");
	const bool is_new = !ice_table_spec(t, id);

	if (is_new)
		json_array_append_new(updates,
				      json_pack("{s:s,s:O}", "action",
						"add-spec", "spec", spec));
	json_array_append_new(updates, json_pack("{s:s,s:I}", "action",
						 "set-default-spec", "spec-id",
						 is_new ? LAST_ADDED : id));
}

/* -- snapshots ------------------------------------------------------------- */
struct file_totals {
	uint64_t n_files[ICE__CONTENTS], n_rows[ICE__CONTENTS], n_bytes;
};

static void count_file(struct file_totals *totals, const struct ice_file *f)
{
	totals->n_files[f->content]++;
	totals->n_rows[f->content] += f->n_rows;
	totals->n_bytes += f->n_bytes;
}

static void set_number(json_t *summary, const char *name, uint64_t n)
{
	json_object_set_new(summary, name, json_sprintf("%" PRIu64, n));
}

/* Every snapshot's summary is in the metadata of each commit, so zeros are left
 * out where they may be. */
static void set_totals(json_t *summary, const char *const names[5],
		       const struct file_totals *totals, bool has_zeros)
{
	const uint64_t numbers[] = {
		totals->n_files[ICE_DATA], totals->n_rows[ICE_DATA],
		totals->n_files[ICE_POSITION_DELETES],
		totals->n_rows[ICE_POSITION_DELETES], totals->n_bytes};

	for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
		if (numbers[i] || has_zeros)
			set_number(summary, names[i], numbers[i]);
}

/* Other engines look for conflicting deletes only in snapshots whose operation
 * is "overwrite" or "delete". */
static const char *name_operation(const struct file_totals *added,
				  const struct file_totals *removed)
{
	if (!added->n_files[ICE_POSITION_DELETES] && !removed->n_bytes)
		return "append";
	return added->n_files[ICE_DATA] ? "overwrite" : "delete";
}

static json_t *summarize(const struct ice_table *t, bool is_compaction)
{
	static const char *const names[][5] = {
		{"added-data-files", "added-records", "added-delete-files",
		 "added-position-deletes", "added-files-size"},
		{"deleted-data-files", "deleted-records",
		 "removed-delete-files", "removed-position-deletes",
		 "removed-files-size"},
		{"total-data-files", "total-records", "total-delete-files",
		 "total-position-deletes", "total-files-size"}};
	struct file_totals added = {0}, removed = {0}, all = {0};

	for (size_t i = 0; i < t->files.n; i++) {
		const struct ice_file *f = t->files.list[i];

		if (!f->is_removed)
			count_file(&all, f);
		if (!f->is_removed && !f->manifest)
			count_file(&added, f);
		if (f->is_removed && f->manifest)
			count_file(&removed, f);
	}
	json_t *summary = json_pack(
		"{s:s,s:s}", "operation",
		is_compaction ? "replace" : name_operation(&added, &removed),
		"total-equality-deletes", "0");

	set_totals(summary, names[0], &added, false);
	set_totals(summary, names[1], &removed, false);
	set_totals(summary, names[2], &all, true);
	set_number(summary, ICE_SUMMARY_CHECKPOINT, t->progress.applied);
	return summary;
}

/* Catalogs reject a snapshot that is much older than the one before it. */
static int64_t snapshot_time_ms(const struct ice_metadata *m)
{
	const int64_t now_ms = connector_wall_us() / 1000;

	return m->current && m->current->time_ms >= now_ms
		       ? m->current->time_ms + 1
		       : now_ms;
}

static json_t *list_updates(struct ice_table *t, json_t *summary,
			    const char *list)
{
	const struct ice_metadata *m = &t->metadata;
	const json_int_t id = t->staged_id;
	json_t *updates = json_array();
	json_t *snapshot = json_pack(
		"{s:I,s:I,s:I,s:s,s:O,s:O}", "snapshot-id", id,
		"sequence-number", (json_int_t)m->last_sequence + 1,
		"timestamp-ms", (json_int_t)snapshot_time_ms(m),
		"manifest-list", list, "summary", summary, "schema-id",
		json_object_get(t->plan.schema, "schema-id"));

	if (m->current)
		json_object_set_new(snapshot, "parent-snapshot-id",
				    json_integer(m->current->id));
	t->progress.epoch = t->session->epoch;
	t->progress.snapshot_id = id;
	t->progress.sequence = m->last_sequence + 1;
	ice_commit_add_schema(t, updates);
	json_array_append_new(updates,
			      json_pack("{s:s,s:o}", "action", "add-snapshot",
					"snapshot", snapshot));
	json_array_append_new(updates,
			      json_pack("{s:s,s:s,s:s,s:I}", "action",
					"set-snapshot-ref", "ref-name", "main",
					"type", "branch", "snapshot-id", id));
	json_array_append_new(updates,
			      ice_update_property(t->session->task_property,
						  progress_json(&t->progress)));
	return updates;
}

/* A request can be sent twice, and then the second one conflicts with the
 * first.
 */
static int examine_conflict(struct ice_table *t, struct err *e)
{
	const struct err conflict = *e;
	int rc = ice_session_load(t->session, &t->name, &t->metadata, e);

	if (rc || ice_metadata_head(&t->metadata) == t->staged_id)
		return rc;
	(void)ice_expire_orphans(t, e);
	rc = ice_commit_check_owner(t, e);
	return rc ? rc : err_copy(e, &conflict);
}

/* Files that were staged and removed again are in no manifest. */
static int delete_unused(struct ice_table *t, struct err *e)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < t->files.n; i++)
		if (t->files.list[i]->is_removed && !t->files.list[i]->manifest)
			rc = ice_storage_remove(t->session->storage,
						t->files.list[i]->path, e);
	return rc;
}

int ice_commit_snapshot(struct ice_table *t, bool is_compaction, struct err *e)
{
	char *list = NULL;
	int rc = ice_deletes_write(t, e);

	if (rc || (rc = delete_unused(t, e)))
		return rc;
	json_t *summary = summarize(t, is_compaction);

	if ((rc = ice_manifests_write(t, &list, e)) == 0)
		rc = ice_commit_updates(t, list_updates(t, summary, list), e);
	json_decref(summary);
	free(list);
	if (rc == ERR_CHANGED)
		rc = examine_conflict(t, e);
	if (rc)
		return rc;
	ice_files_drop_removed(t);
	t->files.snapshot_id = t->staged_id;
	t->staged_id = 0;
	t->has_committed = true;
	return 0;
}

#include "connectors/iceberg/takeover.h"

#include <inttypes.h>

#include "base/log.h"
#include "connectors/common/schema/model.h"
#include "connectors/iceberg/commit.h"
#include "connectors/iceberg/compact.h"
#include "connectors/iceberg/deletes.h"
#include "proto/definition.pb-c.h"

/* A former owner or another engine may commit during a takeover. */
enum { TAKEOVER_ATTEMPTS = 3 };

/* -- finding the table ----------------------------------------------------- */
static int load_if_there(struct ice_table *t, const struct ice_name *name,
			 struct ice_metadata *out, struct err *e)
{
	ice_metadata_clear(out);
	const int rc = ice_session_load(t->session, name, out, e);

	return rc == ERR_NOTFOUND ? 0 : rc;
}

/* The replicated table that an Iceberg table stores, or 0. */
static uint32_t stored_table_id(const struct ice_table *t,
				const struct ice_metadata *m)
{
	json_t *record = ice_metadata_property(m, t->session->columns_property);
	const uint32_t id = ice_record_table_id(record);

	json_decref(record);
	return id;
}

/* The name to which a table moves when another one takes its name. */
static struct ice_name displaced_name(struct ice_table *t, struct ice_name name,
				      uint32_t table_id)
{
	name.table = schema_text(&t->arena, "%s_replaced_%" PRIu32, name.table,
				 table_id);
	return name;
}

/* Looks for the table under the name that it had before a rename. *name is left
 * alone if the table is not there, or no rename is due. */
static int find_former(struct ice_table *t, struct ice_name *name,
		       struct ice_metadata *out, struct err *e)
{
	const uint32_t id = t->of->table->id;
	const char *side_name = t->of->side->former;

	if (!side_name[0] || stored_table_id(t, &t->metadata) == id)
		return 0;
	const struct ice_name former = ice_session_name(
		&t->session->options, t->of, side_name, &t->arena);
	const struct ice_name candidates[] = {former,
					      displaced_name(t, former, id)};

	for (size_t i = 0; i < 2 && !ice_name_equal(&former, &t->name); i++) {
		if (load_if_there(t, &candidates[i], out, e))
			return e->code;
		if (stored_table_id(t, out) == id) {
			*name = candidates[i];
			break;
		}
	}
	return 0;
}

int ice_takeover_look(struct ice_table *t, struct err *e)
{
	struct ice_metadata other = {0};
	struct ice_name former = {0};
	int rc = load_if_there(t, &t->name, &t->metadata, e);

	if (rc == 0 && (rc = find_former(t, &former, &other, e)) == 0 &&
	    former.table)
		rc = load_if_there(t, &former, &t->metadata, e);
	ice_metadata_clear(&other);
	return rc;
}

static int follow_rename(struct ice_table *t, struct err *e)
{
	struct ice_catalog *catalog = t->session->catalog;
	struct ice_metadata other = {0};
	struct ice_name former = {0};
	int rc = find_former(t, &former, &other, e);

	ice_metadata_clear(&other);
	if (rc || !former.table)
		return rc;
	if (t->metadata.uuid) {
		const struct ice_name aside = displaced_name(
			t, t->name, stored_table_id(t, &t->metadata));

		rc = ice_catalog_rename(catalog, &t->name, &aside, e);
	}
	if (rc == 0)
		rc = ice_catalog_rename(catalog, &former, &t->name, e);
	return rc ? rc : load_if_there(t, &t->name, &t->metadata, e);
}

static int create_table(struct ice_table *t, struct err *e)
{
	json_t *spec = NULL;

	if (ice_table_plan(t, false, e) ||
	    ice_partition_option_plan(&t->session->partition_by, &t->metadata,
				      &t->plan, &spec, e))
		return e->code;
	log_event(LOG_INFO, "iceberg_create", "table=%s",
		  LOG_Q(ice_name_text(&t->name, &t->arena)));
	return ice_session_create(t->session, &t->name,
				  json_pack("{s:O,s:o*}", "schema",
					    t->plan.schema, "partition-spec",
					    spec),
				  &t->metadata, e);
}

/* -- its schema and spec --------------------------------------------------- */
/* Returns 1 if anything was changed. A spec waits for a conversion, which gives
 * its column another ID. */
static int update_schema(struct ice_table *t, struct err *e)
{
	json_t *spec = NULL;

	if (ice_table_plan(t, false, e) ||
	    (!t->plan.needs_conversion &&
	     ice_partition_option_plan(&t->session->partition_by, &t->metadata,
				       &t->plan, &spec, e)))
		return e->code;
	json_t *updates = json_array();

	ice_commit_add_schema(t, updates);
	if (spec)
		ice_commit_add_spec(t, spec, updates);
	json_decref(spec);
	if (json_array_size(updates) == 0) {
		json_decref(updates);
		return 0;
	}
	if (ice_commit_updates(t, updates, e) || ice_table_plan(t, false, e))
		return e->code;
	return 1;
}

/* -- its rows -------------------------------------------------------------- */
/* Is Synod's last snapshot no longer an ancestor of the current one? */
static bool is_rolled_back(const struct ice_table *t)
{
	const struct ice_snapshot *s = t->metadata.current;

	if (!s)
		return t->progress.snapshot_id != 0;
	for (size_t i = 0; s && s->sequence > t->progress.sequence &&
			   i < t->metadata.n_snapshots;
	     i++)
		s = ice_metadata_snapshot(&t->metadata, s->parent_id);
	return s && t->progress.snapshot_id && s->id != t->progress.snapshot_id;
}

/* A table is either ahead of the task's checkpoint, or where it was when that
 * was written. Returns true if it is neither, and must be resynchronized. */
static bool check_progress(struct ice_table *t, const struct ice_checkpoint *c)
{
	const uint64_t expected = ice_checkpoint_of(c, t);
	struct ice_progress *p = &t->progress;

	if (!is_rolled_back(t) &&
	    (p->applied == expected || p->applied > c->applied))
		return false;
	log_event(LOG_WARN, "iceberg_rolled_back", "table=%s",
		  LOG_Q(ice_name_text(&t->name, &t->arena)));
	p->applied = expected;
	/* The generation itself may have been rolled back. */
	p->generation = (uint64_t)connector_wall_us();
	return true;
}

static int take_over_once(struct ice_table *t, const struct ice_checkpoint *c,
			  struct err *e)
{
	ice_files_clear(t);
	t->staged_id = 0;
	if (load_if_there(t, &t->name, &t->metadata, e) ||
	    follow_rename(t, e) || (!t->metadata.uuid && create_table(t, e)) ||
	    ice_commit_check_owner(t, e) ||
	    ice_storage_check(t->session->storage, t->metadata.location, e))
		return e->code;
	const int n_changes = update_schema(t, e);

	if (n_changes < 0)
		return n_changes;
	t->progress = ice_progress_read(t);
	/* Some engines take the schema from the current snapshot. */
	if (!check_progress(t, c) && n_changes == 0 &&
	    t->progress.epoch == t->session->epoch)
		return 0;
	return ice_files_load(t, e) ? e->code
				    : ice_commit_snapshot(t, false, e);
}

int ice_takeover(struct ice_table *t, const struct ice_checkpoint *checkpoint,
		 struct err *e)
{
	int rc = ERR_CHANGED;

	for (int i = 0; rc == ERR_CHANGED && i < TAKEOVER_ATTEMPTS; i++)
		rc = take_over_once(t, checkpoint, e);
	return rc;
}

static int ask_for_takeover(const struct ice_table *t, struct err *e)
{
	return err_set(e, ERR_CLOSED,
		       "reconnecting because Iceberg table %.200s has changed; "
		       "no action is needed",
		       t->name.table);
}

int ice_takeover_refresh(struct ice_table *t, struct err *e)
{
	struct ice_metadata was = t->metadata;

	t->metadata = (struct ice_metadata){0};
	int rc = load_if_there(t, &t->name, &t->metadata, e);
	const struct ice_metadata *m = &t->metadata;

	if (rc) {
		t->metadata = was;
		return rc;
	}
	rc = ice_commit_check_owner(t, e);
	if (rc == 0 &&
	    (!m->uuid || strcmp(m->uuid, was.uuid) != 0 ||
	     m->schema_id != was.schema_id || m->spec_id != was.spec_id ||
	     json_array_size(m->specs) != json_array_size(was.specs) ||
	     ice_progress_read(t).snapshot_id != t->progress.snapshot_id ||
	     is_rolled_back(t)))
		rc = ask_for_takeover(t, e);
	ice_metadata_clear(&was);
	return rc;
}

int ice_takeover_convert(struct ice_table *t, struct err *e)
{
	log_event(LOG_INFO, "iceberg_convert", "table=%s",
		  LOG_Q(ice_name_text(&t->name, &t->arena)));
	if (ice_deletes_load(t, e) || ice_table_plan(t, true, e) ||
	    ice_compact_rewrite(t, ICE_REWRITE_ALL, e) ||
	    ice_commit_snapshot(t, false, e))
		return e->code;
	return 0;
}

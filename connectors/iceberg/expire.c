/* The commit that removes snapshots also stores their manifest lists in a table
 * property. Their files are deleted afterward, and the lists last, so the next
 * owner can finish the work after a crash. */
#include "connectors/iceberg/expire.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/check.h"
#include "connectors/iceberg/commit.h"
#include "connectors/iceberg/manifest.h"

#define EXPIRED_PROPERTY "synod.expired-manifest-lists"

enum {
	STEP_SNAPSHOTS = 32,
	/* Fewer snapshots wait for others, by this share of keep_snapshots. */
	DELAY_SHARE = 4
};

static bool may_delete_files(const struct ice_table *t)
{
	const json_t *properties = t->metadata.properties;

	/* Apache's library takes any other text for false. */
	return !json_object_get(properties, "gc.enabled") ||
	       strcasecmp(ice_json_text(properties, "gc.enabled"), "true") == 0;
}

/* -- the files of expired snapshots ---------------------------------------- */
struct collector {
	struct ice_table *table;
	/* Locations: of the manifests that only expired snapshots have, of
	 * those that others have, and of the files in each kind. */
	struct map *manifests, *kept_manifests, *files, *kept_files;
	/* No snapshot before this sequence number has any of the files that are
	 * about to be deleted. */
	int64_t first_sequence;
};

static int note_manifest(void *ctx, struct ice_manifest *m, struct err *e)
{
	map_put(ctx, bytes_of_text(m->path), bytes_of_text(""));
	ice_manifest_free(m);
	return 0;
}

static int list_manifests(struct ice_table *t, const char *list,
			  struct map *out, struct err *e)
{
	return ice_manifest_list_read(
		t, list, &(struct ice_manifest_sink){out, note_manifest}, e);
}

/* A file exists from the snapshot that adds it to the one that removes it. So
 * if an expired snapshot shares it with a later one, it also shares it with the
 * first of that one's ancestors that remains. Snapshots expire in order, except
 * for those that are pinned or foreign. */
static bool may_share_files(const struct collector *c,
			    const struct ice_snapshot *s)
{
	const struct ice_metadata *m = &c->table->metadata;

	return s == m->current || s->is_pinned ||
	       (s->is_foreign && s->sequence >= c->first_sequence) ||
	       !ice_metadata_snapshot(m, s->parent_id);
}

static int list_kept_manifests(struct collector *c, struct err *e)
{
	const struct ice_metadata *m = &c->table->metadata;
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < m->n_snapshots; i++)
		if (may_share_files(c, &m->snapshots[i]))
			rc = list_manifests(c->table,
					    m->snapshots[i].manifest_list,
					    c->kept_manifests, e);
	return rc;
}

typedef int (*location_visitor)(struct collector *c, const char *location,
				struct err *e);

/* Visits the locations of one map that another, which may be NULL, lacks. */
static int visit_locations(struct collector *c, const struct map *all,
			   const struct map *except, location_visitor visit,
			   struct err *e)
{
	struct bytes key = {0}, value;
	struct value_buf location = {0};
	int rc = 0;

	for (bool is_next = false;
	     rc == 0 && map_seek(all, key, is_next, &key, &value);
	     is_next = true) {
		if (except && map_get(except, key, &value))
			continue;
		value_buf_set(&location, key);
		value_buf_put(&location, "", 1);
		rc = visit(c, (const char *)location.data, e);
	}
	value_buf_free(&location);
	return rc;
}

static int list_expired_files(struct collector *c, const char *manifest,
			      struct err *e)
{
	const int rc = ice_manifest_read_paths(c->table, manifest, c->files, e);

	return rc == ERR_NOTFOUND ? 0 : rc;
}

static int list_kept_files(struct collector *c, const char *manifest,
			   struct err *e)
{
	return ice_manifest_read_paths(c->table, manifest, c->kept_files, e);
}

static int delete_file(struct collector *c, const char *location, struct err *e)
{
	return ice_storage_remove(c->table->session->storage, location, e);
}

static int note_sequence(struct collector *c, const char *location,
			 struct err *e)
{
	const char *slash = strrchr(location, '/');
	int64_t sequence = 0, id = 0;

	if (!slash ||
	    !ice_table_parse_name(c->table, slash + 1, &sequence, &id))
		sequence = 0;
	if (sequence < c->first_sequence)
		c->first_sequence = sequence;
	return 0;
}

static int list_files(struct collector *c, struct err *e)
{
	if (list_kept_manifests(c, e) ||
	    visit_locations(c, c->manifests, c->kept_manifests,
			    list_expired_files, e))
		return e->code;
	return map_count(c->files) ? visit_locations(c, c->kept_manifests, NULL,
						     list_kept_files, e)
				   : 0;
}

static int visit_unshared(struct collector *c, location_visitor visit,
			  struct err *e)
{
	const int rc = visit_locations(c, c->files, c->kept_files, visit, e);

	return rc ? rc
		  : visit_locations(c, c->manifests, c->kept_manifests, visit,
				    e);
}

/* The job that Synod has replaced may have left thousands of snapshots. They
 * are read only if a file is old enough to be in one of them. */
static int delete_unshared(struct collector *c, struct err *e)
{
	const struct ice_metadata *m = &c->table->metadata;
	bool has_foreign = false;

	c->first_sequence = INT64_MAX;
	if (list_files(c, e) || visit_unshared(c, note_sequence, e))
		return e->code;
	for (size_t i = 0; i < m->n_snapshots; i++)
		has_foreign |= m->snapshots[i].is_foreign &&
			       m->snapshots[i].sequence >= c->first_sequence;
	if (has_foreign && list_files(c, e))
		return e->code;
	return visit_unshared(c, delete_file, e);
}

int ice_expire_finish(struct ice_table *t, struct err *e)
{
	json_t *lists = ice_metadata_property(&t->metadata, EXPIRED_PROPERTY);
	struct collector c = {t, map_new(), map_new(), map_new(),
			      .kept_files = map_new()};
	struct map *found = map_new();
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < json_array_size(lists); i++) {
		const char *list = json_string_value(json_array_get(lists, i));

		rc = list_manifests(t, list ? list : "", c.manifests, e);
		if (rc == 0)
			map_put(found, bytes_of_text(list), bytes_of_text(""));
		rc = rc == ERR_NOTFOUND ? 0 : rc;
	}
	if (rc == 0 && map_count(found) && may_delete_files(t) &&
	    (rc = delete_unshared(&c, e)) == 0)
		rc = visit_locations(&c, found, NULL, delete_file, e);
	map_free(found);
	map_free(c.manifests);
	map_free(c.kept_manifests);
	map_free(c.files);
	map_free(c.kept_files);
	json_decref(lists);
	return rc;
}

/* -- snapshots ------------------------------------------------------------- */
/* Returns the time from which a snapshot may expire. A query that began just
 * before the next snapshot still reads this one. */
static int64_t expiry_us(const struct ice_table *t, size_t place)
{
	const struct ice_metadata *m = &t->metadata;
	const struct ice_snapshot *s = &m->snapshots[place];

	if (s == m->current || s->is_pinned || place + 1 == m->n_snapshots)
		return INT64_MAX;
	if (s->sequence < t->progress.purge_sequence)
		return 0;
	return s->is_foreign
		       ? INT64_MAX
		       : s[1].time_ms * 1000 + t->session->keep_snapshots_us;
}

int64_t ice_expire_due_us(const struct ice_table *t)
{
	int64_t due_us = INT64_MAX;
	size_t n = 0;

	for (size_t i = 0; may_delete_files(t) && i < t->metadata.n_snapshots;
	     i++) {
		const int64_t at_us = expiry_us(t, i);

		if (at_us == INT64_MAX)
			continue;
		if (n++ == 0)
			due_us = at_us +
				 t->session->keep_snapshots_us / DELAY_SHARE;
		if (n == STEP_SNAPSHOTS)
			return at_us < due_us ? at_us : due_us;
	}
	return due_us;
}

int ice_expire_step(struct ice_table *t, bool is_purge, struct err *e)
{
	const int64_t now_us = is_purge ? 0 : connector_wall_us();
	json_t *updates = json_array(), *lists = json_array();

	/* Not every catalog removes several snapshots in one update. */
	for (size_t i = 0; may_delete_files(t) && i < t->metadata.n_snapshots &&
			   json_array_size(lists) < STEP_SNAPSHOTS;
	     i++) {
		const struct ice_snapshot *s = &t->metadata.snapshots[i];
		const int64_t at_us = expiry_us(t, i);

		if (at_us == INT64_MAX)
			continue;
		if (at_us > now_us)
			break;
		json_array_append_new(lists, json_string(s->manifest_list));
		json_array_append_new(
			updates,
			json_pack("{s:s,s:[I]}", "action", "remove-snapshots",
				  "snapshot-ids", (json_int_t)s->id));
	}
	const bool has_any = json_array_size(lists) > 0;

	json_array_append_new(updates,
			      ice_update_property(EXPIRED_PROPERTY, lists));
	if (!has_any) {
		json_decref(updates);
		return 0;
	}
	if (ice_commit_updates(t, updates, e) || ice_expire_finish(t, e))
		return e->code;
	return 1;
}

/* -- orphans --------------------------------------------------------------- */
/* Only one snapshot can have a sequence number. A file that was made for
 * another snapshot with that number will therefore never be committed. */
static bool is_orphan(const struct ice_table *t, const char *name)
{
	int64_t sequence = 0, id = 0;

	if (!ice_table_parse_name(t, name, &sequence, &id) ||
	    ice_metadata_snapshot(&t->metadata, id))
		return false;
	for (size_t i = 0; i < t->metadata.n_snapshots; i++)
		if (t->metadata.snapshots[i].sequence == sequence)
			return true;
	return false;
}

static int delete_orphans_in(struct ice_table *t, const char *directory,
			     struct err *e)
{
	struct map *names = map_new();
	struct bytes key = {0}, value;
	char *location = NULL;

	CHECK(asprintf(&location, "%s/%s", t->metadata.location, directory) >
	      0);
	const size_t len = strlen(location);
	int rc = ice_storage_list(t->session->storage, location, names, e);

	for (bool is_next = false;
	     rc == 0 && map_seek(names, key, is_next, &key, &value);
	     is_next = true) {
		location = mem_grow(location, len + key.len + 2);
		snprintf(location + len, key.len + 2, "/%.*s", (int)key.len,
			 (const char *)key.data);
		if (is_orphan(t, location + len + 1))
			rc = ice_storage_remove(t->session->storage, location,
						e);
	}
	free(location);
	map_free(names);
	return rc;
}

int ice_expire_orphans(struct ice_table *t, struct err *e)
{
	const int rc = delete_orphans_in(t, "data", e);

	return rc ? rc : delete_orphans_in(t, "metadata", e);
}

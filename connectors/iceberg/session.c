#include "connectors/iceberg/session.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/rng.h"
#include "connectors/common/event/put.h"
#include "connectors/common/sql/sql.h"

enum { PATH_PART_MAX = 64, ARENA_BYTES = 4096 };

static int read_settings(struct ice_session *s, struct err *e)
{
	const struct option_source *o = &s->options;
	const char *space = option_find(o, "namespace");

	s->copies_on_write =
		strcmp(option_find(o, "write_mode"), "copy-on-write") == 0;
	if (!option_duration(option_find(o, "keep_snapshots"),
			     &s->keep_snapshots_us))
		return err_set(
			e, ERR_INVALID,
			"option keep_snapshots must be an integer with a unit, such as 30m or 12h");
	if (space && (!space[0] || space[0] == '.' || strstr(space, "..") ||
		      space[strlen(space) - 1] == '.'))
		return err_set(
			e, ERR_INVALID,
			"option namespace must be a name, or several names separated by dots");
	if (warehouse_read_options(o, &s->warehouse, e))
		return e->code;
	return ice_partition_option_parse(option_find(o, "partition_by"),
					  &s->arena, &s->partition_by, e);
}

int ice_session_open(struct ice_session *s, const struct connector_target *t,
		     struct err *e)
{
	*s = (struct ice_session){.target = *t, .index_fd = -1};
	s->options = (struct option_source){&s->target, ice_options};
	arena_init(&s->arena, ARENA_BYTES);
	rng_entropy(&s->hash_seed, sizeof s->hash_seed);
	snprintf(s->columns_property, sizeof s->columns_property,
		 "synod.%.32s.columns", t->cluster ? t->cluster : "");
	if (read_settings(s, e) ||
	    ice_catalog_open(&s->options, &s->catalog, e) ||
	    ice_storage_open(&s->options, &s->storage, e))
		return e->code;
	return 0;
}

void ice_session_close(struct ice_session *s)
{
	ice_catalog_close(s->catalog);
	ice_storage_close(s->storage);
	if (s->index_fd >= 0)
		close(s->index_fd);
	arena_free(&s->arena);
}

void ice_session_interrupt(struct ice_session *s)
{
	ice_catalog_interrupt(s->catalog);
	ice_storage_interrupt(s->storage);
}

void ice_session_set_task(struct ice_session *s, uint32_t task_id,
			  uint64_t epoch)
{
	snprintf(s->task_property, sizeof s->task_property,
		 "synod.%.32s.%" PRIu32, s->target.cluster, task_id);
	s->epoch = epoch;
}

/* -- names ----------------------------------------------------------------- */
/* The option `namespace` can have several levels, whereas the source's schema
 * is one level whatever it contains. */
static const char *const *namespace_of(const struct option_source *options,
				       const char *fallback,
				       struct arena *arena)
{
	const char *text = option_find(options, "namespace");
	const char **levels =
		arena_zero(arena, text ? strlen(text) + 2 : 2, sizeof *levels);

	levels[0] = fallback;
	for (size_t n = 0; text && *text; n++) {
		const size_t len = strcspn(text, ".");

		levels[n] = arena_text(arena, text, len);
		text += len + (text[len] != 0);
	}
	return levels;
}

struct ice_name ice_session_name(const struct option_source *options,
				 const struct connector_table *t,
				 const char *side_name, struct arena *arena)
{
	const struct origin_table *origin = t->origin;
	struct sql_path path = {0};
	const char *space = "main";

	if (!sql_parse_path(side_name, strchr(side_name, '`') ? '`' : '"',
			    arena, &path))
		path = (struct sql_path){
			.name = arena_strdup(arena, side_name)};
	if (path.schema)
		space = path.schema;
	else if (origin && origin->schema[0])
		space = origin->schema;
	else if (origin && origin->database[0] && origin->kind != NATIVE_SQLITE)
		space = origin->database;
	return (struct ice_name){namespace_of(options, space, arena),
				 path.name};
}

struct ice_name ice_session_checkpoints(struct ice_session *s)
{
	return (struct ice_name){namespace_of(&s->options, "synod", &s->arena),
				 "synod_checkpoints"};
}

/* -- tables ---------------------------------------------------------------- */
static void put_path_part(struct value_buf *b, const char *name)
{
	put_char(b, '/');
	for (size_t i = 0; name[i] && i < PATH_PART_MAX; i++)
		put_char(b, isalnum((unsigned char)name[i]) ? name[i] : '_');
}

/* A renamed table keeps its location, so a name alone would not be unique. */
static json_t *choose_location(const char *root, const struct ice_name *name)
{
	struct value_buf b = {0};
	char suffix[sizeof "-12345678"];
	uint32_t number = 0;

	rng_entropy(&number, sizeof number);
	snprintf(suffix, sizeof suffix, "-%08" PRIx32, number);
	put_raw(&b, root);
	for (const char *const *level = name->levels; *level; level++)
		put_path_part(&b, *level);
	put_path_part(&b, name->table);
	put_raw(&b, suffix);
	json_t *location = json_stringn((const char *)b.data, b.len);

	value_buf_free(&b);
	return location;
}

int ice_session_create(struct ice_session *s, const struct ice_name *name,
		       json_t *request, struct ice_metadata *out, struct err *e)
{
	const char *root = ice_storage_root(s->storage);
	json_t *json = NULL;

	if (root)
		json_object_set_new(request, "location",
				    choose_location(root, name));
	/* Otherwise the catalog would keep a metadata file of every commit. */
	json_object_set_new(
		request, "properties",
		json_pack("{s:s,s:s,s:s}", "format-version", "2",
			  "write.metadata.delete-after-commit.enabled", "true",
			  "write.metadata.previous-versions-max", "20"));
	const int rc = ice_catalog_create(s->catalog, name, request, &json, e);

	return rc ? rc : ice_metadata_take(out, json, e);
}

int ice_session_load(struct ice_session *s, const struct ice_name *name,
		     struct ice_metadata *out, struct err *e)
{
	json_t *json = NULL;
	const int rc = ice_catalog_load(s->catalog, name, &json, e);

	return rc ? rc : ice_metadata_take(out, json, e);
}

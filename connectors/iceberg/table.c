#include "connectors/iceberg/table.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/digest.h"
#include "base/rng.h"
#include "proto/definition.pb-c.h"

enum { ARENA_BYTES = 4096, PREFIX_BYTES = 32 };

void ice_table_init(struct ice_table *t, struct ice_session *s,
		    const struct connector_table *of)
{
	*t = (struct ice_table){.session = s, .of = of};
	arena_init(&t->arena, ARENA_BYTES);
	t->name = ice_session_name(&s->options, of, of->side->table, &t->arena);
}

void ice_table_clear(struct ice_table *t)
{
	ice_files_clear(t);
	ice_schema_plan_clear(&t->plan);
	ice_metadata_clear(&t->metadata);
	arena_free(&t->arena);
}

static int parse_specs(struct ice_table *t, struct err *e)
{
	const struct ice_metadata *m = &t->metadata;
	int rc = 0;

	t->n_specs = json_array_size(m->specs);
	t->specs = arena_zero(&t->arena, t->n_specs + 1, sizeof *t->specs);
	for (size_t i = 0; rc == 0 && i < t->n_specs; i++)
		rc = ice_spec_parse(json_array_get(m->specs, i),
				    &t->plan.layout, &t->arena, &t->specs[i],
				    e);
	t->spec = ice_table_spec(t, m->spec_id);
	if (rc || t->spec || !m->uuid)
		return rc;
	return err_set(e, ERR_SCHEMA,
		       "its metadata lacks the default partition spec");
}

int ice_table_plan(struct ice_table *t, bool converts, struct err *e)
{
	json_t *record = ice_metadata_property(&t->metadata,
					       t->session->columns_property);
	const struct ice_schema_request request = {
		&t->metadata, record, t->of, &t->session->warehouse, converts};

	ice_schema_plan_clear(&t->plan);
	const int rc = ice_schema_plan(&request, &t->arena, &t->plan, e);

	json_decref(record);
	return rc ? rc : parse_specs(t, e);
}

const struct ice_spec *ice_table_spec(const struct ice_table *t, int64_t id)
{
	for (size_t i = 0; i < t->n_specs; i++)
		if (t->specs[i].id == id)
			return &t->specs[i];
	return NULL;
}

/* -- names of files -------------------------------------------------------- */
/* Several tables can share a directory, so the prefix identifies the table. */
static const char *name_prefix(const struct ice_table *t,
			       char buf[PREFIX_BYTES])
{
	const char *uuid = t->metadata.uuid;

	snprintf(buf, PREFIX_BYTES, "synod-%016" PRIx64 "-",
		 digest64(uuid, strlen(uuid)));
	return buf;
}

char *ice_table_new_location(struct ice_table *t, const char *directory,
			     const char *extension)
{
	char prefix[PREFIX_BYTES], *location = NULL;

	while (t->staged_id == 0) {
		rng_entropy(&t->staged_id, sizeof t->staged_id);
		t->staged_id &= INT64_MAX;
		t->n_staged_names = 0;
	}
	CHECK(asprintf(&location, "%s/%s/%s%" PRId64 "-%" PRId64 "-%05u.%s",
		       t->metadata.location, directory, name_prefix(t, prefix),
		       t->metadata.last_sequence + 1, t->staged_id,
		       t->n_staged_names++, extension) > 0);
	return location;
}

bool ice_table_parse_name(const struct ice_table *t, const char *name,
			  int64_t *sequence, int64_t *snapshot_id)
{
	char prefix[PREFIX_BYTES], *end = NULL;
	const size_t len = strlen(name_prefix(t, prefix));

	if (strncmp(name, prefix, len) != 0)
		return false;
	*sequence = strtoll(name + len, &end, 10);
	if (*end != '-')
		return false;
	*snapshot_id = strtoll(end + 1, &end, 10);
	return *end == '-';
}

/* -- errors ---------------------------------------------------------------- */
int ice_table_blame(const struct ice_table *t, int rc, struct err *e)
{
	char what[ERR_TABLE_MAX];
	struct arena arena;

	if (rc != ERR_SCHEMA && rc != ERR_REFUSED && rc != ERR_CORRUPT &&
	    rc != ERR_FORMAT && rc != ERR_NOTFOUND && rc != ERR_CHANGED)
		return rc;
	arena_init(&arena, ERR_TABLE_MAX);
	snprintf(what, sizeof what, "Iceberg table %.200s",
		 ice_name_text(&t->name, &arena));
	arena_free(&arena);
	if (rc == ERR_CHANGED)
		return err_set(
			e, ERR_BUSY,
			"%s was changed by another writer during a commit; "
			"Synod repeats the write, so no action is needed",
			what);
	err_wrap(e, what);
	e->code = rc == ERR_REFUSED ? ERR_PERMISSION : ERR_SCHEMA;
	return err_about(e, e->code, t->of->side->table, NULL);
}

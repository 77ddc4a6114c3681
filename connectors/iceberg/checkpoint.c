#include "connectors/iceberg/checkpoint.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/advice.h"
#include "base/digest.h"

enum {
	/* The tasks of other syncs commit to the same table. */
	COMMIT_ATTEMPTS = 5,
	TABLE_KEY_BYTES = 20,
	NAME_BYTES = ICE_PROPERTY_BYTES + 24
};

void ice_checkpoint_clear(struct ice_checkpoint *c)
{
	ice_metadata_clear(&c->metadata);
	json_decref(c->tables);
	c->tables = NULL;
}

static const char *table_key(const struct ice_table *t,
			     char buf[TABLE_KEY_BYTES])
{
	const char *uuid = t->metadata.uuid;

	snprintf(buf, TABLE_KEY_BYTES, "%" PRIx64,
		 digest64(uuid, strlen(uuid)) >> 16);
	return buf;
}

uint64_t ice_checkpoint_of(const struct ice_checkpoint *c,
			   const struct ice_table *t)
{
	char key[TABLE_KEY_BYTES];

	return (uint64_t)ice_json_number(c->tables, table_key(t, key));
}

void ice_checkpoint_note(struct ice_checkpoint *c, const struct ice_table *t)
{
	char key[TABLE_KEY_BYTES];

	if (t->progress.applied)
		json_object_set_new(
			c->tables, table_key(t, key),
			json_integer((json_int_t)t->progress.applied));
}

/* -- properties ------------------------------------------------------------ */
static const char *property_name(const struct ice_session *s, uint64_t epoch,
				 char buf[NAME_BYTES])
{
	snprintf(buf, NAME_BYTES, "%s.%" PRIu64, s->task_property, epoch);
	return buf;
}

/* Returns the task's highest epoch, or 0. If `older` is not NULL, it gets the
 * names of the task's properties from before the session's epoch. */
static uint64_t list_epochs(const struct ice_checkpoint *c, json_t *older)
{
	json_t *properties = c->metadata.properties;
	const char *prefix = c->session->task_property;
	const size_t len = strlen(prefix);
	uint64_t highest = 0;

	for (void *at = json_object_iter(properties); at;
	     at = json_object_iter_next(properties, at)) {
		const char *name = json_object_iter_key(at);

		if (strncmp(name, prefix, len) != 0 || name[len] != '.')
			continue;
		const uint64_t epoch = strtoull(name + len + 1, NULL, 10);

		highest = epoch > highest ? epoch : highest;
		if (older && epoch < c->session->epoch)
			json_array_append_new(older, json_string(name));
	}
	return highest;
}

/* The caller releases it. NULL: there is none. */
static json_t *newest_record(const struct ice_checkpoint *c)
{
	char name[NAME_BYTES];

	return ice_metadata_property(
		&c->metadata,
		property_name(c->session, list_epochs(c, NULL), name));
}

/* Errors of this table stop the whole task. */
static int describe_error(const struct ice_checkpoint *c, int rc, struct err *e)
{
	if (rc == ERR_NOTFOUND || rc == ERR_CHANGED)
		e->code = ERR_BUSY;
	else if (rc == ERR_REFUSED)
		e->code = ERR_PERMISSION;
	else if (rc == ERR_SCHEMA)
		e->code = ERR_INVALID;
	else
		return rc;
	return err_wrap(e, "Iceberg table synod_checkpoints");
}

/* Takes over the list of updates, and adds the removal of older epochs. */
static int commit_properties(struct ice_checkpoint *c, json_t *updates,
			     struct err *e)
{
	json_t *older = json_array(), *json = NULL;
	int rc = ERR_CHANGED;

	(void)list_epochs(c, older);
	if (json_array_size(older))
		json_array_append_new(updates, json_pack("{s:s,s:O}", "action",
							 "remove-properties",
							 "removals", older));
	if (json_array_size(updates) == 0)
		rc = 0;
	for (int i = 0; rc == ERR_CHANGED && i < COMMIT_ATTEMPTS; i++)
		rc = ice_catalog_commit(
			c->session->catalog, &c->name,
			json_pack("{s:[{s:s,s:s}],s:O}", "requirements", "type",
				  "assert-table-uuid", "uuid", c->metadata.uuid,
				  "updates", updates),
			&json, e);
	json_decref(older);
	json_decref(updates);
	return json ? ice_metadata_take(&c->metadata, json, e) : rc;
}

static int check_epoch(const struct ice_checkpoint *c, struct err *e)
{
	if (list_epochs(c, NULL) <= c->session->epoch)
		return 0;
	return err_set(
		e, ERR_FENCED,
		"a newer owner of the task is writing to the Iceberg catalog" ADVICE_FENCED);
}

int ice_checkpoint_write(struct ice_checkpoint *c, uint64_t applied,
			 struct err *e)
{
	char name[NAME_BYTES];
	json_t *update = ice_update_property(
		property_name(c->session, c->session->epoch, name),
		json_pack("{s:I,s:O}", "checkpoint", (json_int_t)applied,
			  "tables", c->tables));
	const int rc = commit_properties(c, json_pack("[o]", update), e);

	if (rc)
		return describe_error(c, rc, e);
	c->applied = applied;
	return check_epoch(c, e);
}

/* -- the table ------------------------------------------------------------- */
static int create_table(struct ice_checkpoint *c, struct err *e)
{
	json_t *request = json_pack(
		"{s:{s:s,s:i,s:[{s:i,s:s,s:b,s:s,s:s}]}}", "schema", "type",
		"struct", "schema-id", 0, "fields", "id", 1, "name", "unused",
		"required", false, "type", "string", "doc",
		"Synod keeps its checkpoints in the properties of this table.");
	const int rc = ice_session_create(c->session, &c->name, request,
					  &c->metadata, e);

	return rc == ERR_CHANGED
		       ? ice_session_load(c->session, &c->name, &c->metadata, e)
		       : rc;
}

int ice_checkpoint_open(struct ice_checkpoint *c, struct ice_session *s,
			struct err *e)
{
	*c = (struct ice_checkpoint){s, .name = ice_session_checkpoints(s)};
	int rc = ice_session_load(s, &c->name, &c->metadata, e);

	if (rc == ERR_NOTFOUND)
		rc = create_table(c, e);
	if (rc || (rc = check_epoch(c, e)))
		return describe_error(c, rc, e);
	json_t *record = newest_record(c);
	json_t *tables = json_object_get(record, "tables");

	c->applied = (uint64_t)ice_json_number(record, "checkpoint");
	c->tables =
		json_is_object(tables) ? json_incref(tables) : json_object();
	json_decref(record);
	return list_epochs(c, NULL) == s->epoch
		       ? 0
		       : ice_checkpoint_write(c, c->applied, e);
}

int ice_checkpoint_read(struct ice_checkpoint *c, uint64_t *out, struct err *e)
{
	const int rc = ice_session_load(c->session, &c->name, &c->metadata, e);

	if (rc && rc != ERR_NOTFOUND)
		return describe_error(c, rc, e);
	json_t *record = rc ? NULL : newest_record(c);

	*out = (uint64_t)ice_json_number(record, "checkpoint");
	json_decref(record);
	return 0;
}

int ice_checkpoint_remove(struct ice_session *s, struct err *e)
{
	struct ice_checkpoint c = {s, .name = ice_session_checkpoints(s)};
	int rc = ice_session_load(s, &c.name, &c.metadata, e);

	if (rc == 0)
		rc = commit_properties(&c, json_array(), e);
	ice_checkpoint_clear(&c);
	return rc == ERR_NOTFOUND ? 0 : describe_error(&c, rc, e);
}

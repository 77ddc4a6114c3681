/* What stands in the way of a sync, and what it is promised, by the text alone.
 */
#include <string.h>

#include "base/phrase.h"
#include "connectors/http/api_draft.h"
#include "connectors/interface/link.h"
#include "proto/definition.pb-c.h"

struct use {
	const struct connector_table *on;
	const struct service_table *s;
	const struct api_table *t;
	struct connector_findings *out;
};

static void say(const struct use *u, bool is_fatal, const char *text)
{
	connector_find(u->out, is_fatal, u->s->name, NULL, "%s", text);
}

static void check_source(const struct use *u)
{
	const struct service_table *s = u->s;

	if (s->is_push)
		say(u, true,
		    "a table with `push` has no records to read, so it can only be a target ('to')");
	else if (!s->can_list && !u->t->webhook.header)
		say(u, true,
		    "the table's changes cannot be captured; "
		    "add `changes` or `webhook`");
	else if (!s->can_list && !u->t->webhook.takes_payload)
		say(u, false,
		    "the table has no `changes` request, "
		    "so existing records and those whose webhook is lost are not captured");
	if (!u->t->webhook.takes_payload || s->can_get || s->omits)
		return;
	say(u, false,
	    "in a new sync, a field that an event omits keeps its value; "
	    "if the sender omits empty fields, set `omits_empty: true`");
	connector_find_label(u->out, FINDING_NOTE);
}

static void check_target(const struct use *u)
{
	const struct service_table *s = u->s;
	bool is_two_way = u->on->is_two_way;

	if (!s->can_create && !s->can_update) {
		say(u, true,
		    "the table cannot be written; add `create` and `update`, "
		    "`upsert` or `push`, or use it only as a source ('from')");
		return;
	}
	if (!s->can_get)
		say(u, is_two_way,
		    "the table has no `get` request, so writes cannot be read back; "
		    "add a request that reads a record by its ID");
	if (!s->can_create)
		say(u, is_two_way,
		    "rows cannot be inserted; add a `create` or `upsert` request");
	/* Comments and associations often cannot be edited. */
	if (!s->can_update && s->parent_field && s->key != SERVICE_KEY_PARTS)
		say(u, false,
		    "the table has no `update` request, so an edit on another side becomes a dead letter");
	else if (!s->can_update && s->key != SERVICE_KEY_PARTS)
		say(u, is_two_way,
		    "rows cannot be updated; add an `update` request");
	if (s->active_field && is_two_way)
		say(u, true,
		    "a deleted row only deactivates its record, which would bring the row back; "
		    "use a one-way sync, or set `on_delete: ~` in the table's fields");
	if (!s->can_delete && !s->active_field && !u->on->table->keeps_deleted)
		say(u, false,
		    is_two_way
			    ? "rows cannot be deleted, so a delete becomes a dead letter; "
			      "discard it to keep the record, or add a `delete` request to have records deleted"
			    : "rows cannot be deleted, so a delete becomes a dead letter; "
			      "set deletes: keep, or add a `delete` request to have records deleted");
}

bool api_has_match(const struct service_table *s)
{
	for (size_t i = 0; i < s->n_fields; i++)
		if (s->fields[i].is_matched)
			return true;
	return false;
}

/* How a row and a record that was made there come to be one. */
static void check_pairing(const struct use *u)
{
	const struct service_table *s = u->s;
	bool pairs = s->key == SERVICE_KEY_ID || s->key == SERVICE_KEY_FIELD ||
		     s->key == SERVICE_KEY_PARTS || s->has_child_ids ||
		     s->is_on_demand || u->t->only.path;

	if (api_has_match(s)) {
		connector_find(u->out, false, s->name, NULL, LINK_PLAN_ADVICE);
		connector_find_label(u->out, FINDING_NOTE | FINDING_FIRST);
	} else if (!pairs && s->can_create) {
		connector_find(
			u->out, false, s->name, NULL,
			"%s, so rows that already exist on both sides will be duplicated; "
			"name the fields that identify them, as in match: [email]",
			s->key == SERVICE_KEY_MARK
				? "only records that Synod creates store a key"
				: "the records do not store a key");
		connector_find_label(u->out, FINDING_FIRST);
	}
	if (s->key == SERVICE_KEY_FIELD && u->t->upsert.method &&
	    !u->t->update.method)
		say(u, false,
		    "records created in the API cannot be assigned their key, "
		    "which `upsert` needs to find them; "
		    "add an `update` request");
}

static void check_key_parts(const struct use *u)
{
	const Synod__Definition__Table *t = u->on->table;
	const struct service_table *s = u->s;
	char names[CONNECTOR_TEXT_MAX / 2] = "";
	size_t n_keys = 0, n_parts = 0;

	for (size_t i = 0; i < t->n_fields && i < u->on->side->n_columns; i++) {
		const size_t field = api_find_field(s, u->on->side->columns[i]);

		n_keys += t->fields[i]->is_key != 0;
		for (size_t k = 0; k < s->n_key_parts; k++)
			n_parts += t->fields[i]->is_key &&
				   s->key_parts[k] == field;
	}
	for (size_t k = 0; k < s->n_key_parts; k++)
		phrase_add(names, sizeof names, "%s%s", k ? ", " : "",
			   s->fields[s->key_parts[k]].name);
	if (n_keys != s->n_key_parts || n_parts != n_keys)
		connector_find(
			u->out, true, s->name, NULL,
			"the sync's key is not the table's key (%s); "
			"map these fields to a primary key of as many columns",
			names);
}

/* The register finds a record by one key, and that is the table's. */
static void check_key(const struct use *u)
{
	const Synod__Definition__Table *t = u->on->table;
	const char *key = u->s->fields[0].name;
	bool is_same = true;

	for (size_t i = 0; i < t->n_fields && i < u->on->side->n_columns; i++)
		is_same &= (t->fields[i]->is_key != 0) ==
			   (strcmp(u->on->side->columns[i], key) == 0);
	if (!is_same)
		connector_find(
			u->out, true, u->s->name, NULL,
			"the sync's key is not the table's key '%.64s'; "
			"map it to a single-column primary key, as in key: { db: id, api: %.64s }",
			key, key);
}

/* What happens to the other sides' values of a field that updates do not send.
 * NULL: there is nothing to warn about. */
static const char *unwritten_effect(const struct use *u,
				    const struct service_field *f)
{
	const Synod__Definition__Side *side = u->on->side;

	if (f->writes == SERVICE_ALWAYS || !side->is_target || f->is_byline ||
	    f == &u->s->fields[u->s->parent_field] ||
	    u->s->key == SERVICE_KEY_PARTS)
		return NULL;
	if (f->writes == SERVICE_AT_CREATE)
		return "has `write: create`, so later edits on other sides do not reach the API";
	if (side->is_source)
		return "has `write: never`, "
		       "so the API's value overwrites the other sides, also in rows that they created";
	return "has `write: never`, so it is replicated only to the other targets";
}

static void check_unwritten(const struct use *u)
{
	const Synod__Definition__Side *side = u->on->side;

	for (size_t i = 1; i < u->s->n_fields; i++) {
		const struct service_field *f = &u->s->fields[i];
		const char *effect = unwritten_effect(u, f);

		for (size_t j = 0; effect && j < side->n_columns; j++) {
			if (strcmp(side->columns[j], f->name) != 0)
				continue;
			connector_find(u->out, false, u->s->name, NULL,
				       "'%.64s' %s", f->name, effect);
			/* This is what a ticket number is mapped for. */
			if (f->writes == SERVICE_NEVER && side->is_source)
				connector_find_label(u->out, FINDING_NOTE);
		}
	}
}

/* Behind a lost answer nothing could show whether the record was made. */
static bool may_need_person(const struct service_table *s)
{
	bool is_listed = s->can_list && (s->key == SERVICE_KEY_FIELD ||
					 s->key == SERVICE_KEY_MARK ||
					 s->key == SERVICE_KEY_PARTS);
	return s->can_create && !s->is_create_safe && !s->can_find &&
	       !is_listed;
}

/* After a rollback of the data directory only the API knows what was created.
 * The token of `once` does not help: it comes from a position in the log. */
static bool may_create_twice(const struct use *u)
{
	const struct service_table *s = u->s;
	const bool is_found =
		s->key != SERVICE_KEY_OURS && (s->can_list || s->can_find);

	return s->can_create && !s->is_push && s->key != SERVICE_KEY_ID &&
	       !u->t->upsert.method && !is_found;
}

static const char *promise_of(const struct use *u)
{
	if (u->s->is_push)
		return "at least once: a message can be delivered again, with the same webhook-id";
	if (!u->on->side->is_target)
		return "read-only: Synod writes only the key of a new record to the API";
	if (u->s->is_guarded)
		return "guarded: the API rejects a write that would overwrite an edit Synod has not seen";
	return "window: an edit of the same field between Synod's read and its write is overwritten";
}

static void tell_promise(const struct use *u)
{
	const struct service_table *s = u->s;
	bool is_target = u->on->side->is_target;
	bool gives_keys = s->key == SERVICE_KEY_FIELD && s->can_update;

	connector_find(
		u->out, false, s->name, NULL, "%s%s%s",
		is_target || gives_keys
			? promise_of(u)
			: "read-only: Synod writes nothing to the API",
		is_target && may_need_person(s)
			? "; a create whose response is lost may need a manual decision"
			: "",
		is_target && may_create_twice(u)
			? "; after a restore from a disk snapshot, "
			  "newer records may be created twice"
			: "");
	connector_find_label(u->out, FINDING_NOTE);
}

/* Only a stored key ties a record with a new ID to its row. Without one, a
 * merge looks like two deletes and a create, so no task can report it. */
static void note_merges(const struct use *u)
{
	const struct service_table *s = u->s;

	if (!u->on->side->is_source || u->on->table->keeps_deleted ||
	    s->key == SERVICE_KEY_FIELD || s->key == SERVICE_KEY_PARTS)
		return;
	say(u, false,
	    "if a merge gives a record a new ID, its row is replaced and loses any unreplicated columns; "
	    "to keep them, store the key with key: { field: NAME }");
	connector_find_label(u->out,
			     FINDING_NOTE | FINDING_FIRST | FINDING_ALIKE);
}

static void check_table(const struct use *u)
{
	const Synod__Definition__Side *side = u->on->side;
	size_t from = u->out->n;

	if (side->is_source)
		check_source(u);
	if (side->is_target && !u->s->is_push) {
		check_target(u);
		check_pairing(u);
	} else if (side->is_source && !u->on->is_two_way &&
		   api_has_match(u->s)) {
		connector_find(
			u->out, false, u->s->name, NULL,
			"`match` links records to existing rows only if the sync is new, "
			"has one database as its target, "
			"and shares these tables with no other sync; "
			"see synodctl link report -f FILE, because each unmatched record becomes a new row");
		connector_find_label(u->out, FINDING_NOTE | FINDING_FIRST);
	}
	if (u->s->key == SERVICE_KEY_PARTS)
		check_key_parts(u);
	else if (!u->s->is_push)
		check_key(u);
	check_unwritten(u);
	if (side->n_holds > 0)
		say(u, true,
		    "an API does not support row filters; "
		    "remove `holds`, and select records with `changes` or `skip`");
	for (size_t i = from; i < u->out->n; i++)
		if (u->out->list[i].is_fatal)
			return;
	tell_promise(u);
	note_merges(u);
}

void api_check(const struct api *api, const struct connector_table *tables,
	       size_t n, struct connector_findings *out)
{
	for (size_t i = 0; i < n; i++) {
		size_t at = api_find(api, tables[i].side->table);
		if (at < api->n_tables)
			api_check_links(api, tables, n, i, out);
		if (at == api->n_tables)
			connector_find(
				out, true, tables[i].side->table, NULL,
				"the table is not described in the connection's `tables`; "
				"add it there, or correct its name");
		else
			check_table(&(struct use){&tables[i],
						  &api->services[at],
						  &api->tables[at], out});
	}
}

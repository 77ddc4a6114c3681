/* What the plan finds wrong with the references, child tables and private
 * records of a sync. */
#include <string.h>

#include "base/phrase.h"
#include "connectors/http/api_draft.h"
#include "proto/definition.pb-c.h"

struct check {
	const struct api *api;
	const struct connector_table *all; /* of the connection */
	size_t n_all;
	const Synod__Definition__Side *side;
	const struct service_table *s;
	const struct api_table *t;
	struct connector_findings *out;
};

static bool is_mapped(const struct check *c, size_t field)
{
	for (size_t i = 0; i < c->side->n_columns; i++)
		if (strcmp(c->side->columns[i], c->s->fields[field].name) == 0)
			return true;
	return false;
}

/* NULL: the table is in no sync. */
static const Synod__Definition__Side *find_side(const struct check *c,
						const char *table)
{
	for (size_t i = 0; i < c->n_all; i++)
		if (strcmp(c->all[i].side->table, table) == 0)
			return c->all[i].side;
	return NULL;
}

static void check_lookup(const struct check *c, const struct service_field *f)
{
	const struct service_table *of = &c->api->services[f->reference->table];
	const bool is_written = c->side->is_target && !f->is_byline &&
				f->writes != SERVICE_NEVER;

	if (!of->can_list && (!of->can_get || (is_written && !of->can_search)))
		connector_find(
			c->out, true, c->s->name, NULL,
			"field '%.64s' is looked up in table '%.64s', which cannot be searched; "
			"give that table `changes`, or both `get` and `search`",
			f->name, of->name);
}

/* Existing records of a table with `only: referenced` are in no initial load,
 * so nobody sees the duplicates until the first row refers to one. */
static void check_existing(const struct check *c, const char *table)
{
	const struct service_table *of =
		&c->api->services[api_find(c->api, table)];
	const Synod__Definition__Side *side = find_side(c, table);
	bool may_duplicate = of->is_on_demand && of->can_create &&
			     of->key != SERVICE_KEY_ID && c->side->is_target &&
			     side && side->is_target;

	for (size_t i = 0; i < of->n_fields; i++)
		may_duplicate &= !of->fields[i].is_matched;
	if (!may_duplicate)
		return;
	connector_find(
		c->out, false, of->name, NULL,
		"a record that already exists in the API will be duplicated when its row arrives from another side; "
		"%sname the fields that identify it, as in match: [email]",
		of->key == SERVICE_KEY_FIELD
			? "store the same key on both sides first, or "
			: "");
	connector_find_label(c->out, FINDING_FIRST);
}

static void check_reference(const struct check *c, size_t field)
{
	const struct service_field *f = &c->s->fields[field];
	const struct api_reference *r = &c->t->fields[field].reference;

	if (!r->translates)
		connector_find(
			c->out, false, c->s->name, NULL,
			"field '%.64s' is copied as the API's own IDs of table '%.64s', "
			"which mean nothing on the other sides; "
			"to replicate that table's keys instead, "
			"give the field `translate: true` in the connection's `tables`",
			f->name, r->table);
	else if (r->flaw)
		connector_find(
			c->out, true, c->s->name, NULL,
			"the references of field '%.64s' cannot be translated: %s; "
			"correct its `references` and `by`",
			f->name, r->flaw);
	else if (r->by)
		check_lookup(c, f);
	else if (!find_side(c, r->table))
		connector_find(
			c->out, true, c->s->name, NULL,
			"field '%.64s' holds the API's own IDs of table '%.64s', which is in no sync; "
			"add that table to the sync, "
			"or in the connection's `tables` give the field `by: FIELD` to replicate a natural key such as an email address, "
			"or `translate: false` to copy the IDs",
			f->name, r->table);
	else
		check_existing(c, r->table);
}

/* No task can notice these two losses, so the plan has to name them. */
static void note_unguarded(const struct check *c, size_t field)
{
	const struct service_field *f = &c->s->fields[field];
	const struct api_reference *r = &c->t->fields[field].reference;
	const Synod__Definition__Side *parent = find_side(c, r->table);
	const bool has_natural_key = r->by && is_mapped(c, field);

	if (!f->reference || f->is_byline)
		return;
	const struct service_table *of = &c->api->services[f->reference->table];

	if (!parent && has_natural_key && c->side->is_source)
		connector_find(
			c->out, false, c->s->name, NULL,
			"field '%.64s' is not captured again if '%.64s' changes in table '%.64s', "
			"and the old value stays cached for a minute or more; "
			"verify and repair after that",
			f->name, r->by, r->table);
	else if (parent && parent->is_target && of->can_delete &&
		 !of->active_field && !r->is_many &&
		 (has_natural_key || !is_mapped(c, field)))
		connector_find(
			c->out, false, c->s->name, NULL,
			"field '%.64s' does not hold back deletes in table '%.64s'; "
			"if the API cascades them, map the field without `by`",
			f->name, r->table);
	else
		return;
	connector_find_label(c->out, FINDING_NOTE);
}

/* Untranslated references count too: the API cascades regardless. */
static bool may_cascade_to(const struct check *c, size_t table)
{
	const struct service_table *s = &c->api->services[table];

	for (size_t i = 1; i < s->n_fields; i++) {
		const struct api_reference *r =
			&c->api->tables[table].fields[i].reference;

		if (r->table && strcmp(r->table, c->s->name) == 0 &&
		    !r->is_many && !s->fields[i].is_byline)
			return true;
	}
	return false;
}

/* Synod does not know the records of a table that is in no sync. */
static void note_unsynced_children(const struct check *c)
{
	char names[CONNECTOR_TEXT_MAX / 2] = "";

	if (!c->side->is_target || !c->s->can_delete || c->s->active_field)
		return;
	for (size_t i = 0; i < c->api->n_tables; i++) {
		const char *name = c->api->services[i].name;

		if (!find_side(c, name) && may_cascade_to(c, i))
			phrase_add(names, sizeof names, "%s%.64s",
				   names[0] ? ", " : "", name);
	}
	if (!names[0])
		return;
	connector_find(
		c->out, false, c->s->name, NULL,
		"the API may cascade a delete to tables that are in no sync (%s); "
		"to prevent deletes, give this table `delete: ~` in the connection's `tables`",
		names);
	connector_find_label(c->out, FINDING_NOTE);
}

static void check_parent(const struct check *c)
{
	const size_t field = c->t->parent_field;
	const char *parent = c->t->fields[field].reference.table;
	const Synod__Definition__Side *side = find_side(c, parent);

	if (!is_mapped(c, field))
		connector_find(
			c->out, true, c->s->name, NULL,
			"the sync does not map field '%.64s', "
			"which says to which record of table '%.64s' a row belongs; "
			"add it to the sync's `fields`",
			c->s->fields[field].name, parent);
	else if (side && !side->is_source && c->side->is_source &&
		 c->s->has_child_ids)
		connector_find(
			c->out, true, c->s->name, NULL,
			"the table's changes are found through table '%.64s', which is only written; "
			"make that table a source too",
			parent);
}

void api_check_links(const struct api *api, const struct connector_table *all,
		     size_t n, size_t at, struct connector_findings *out)
{
	const size_t table = api_find(api, all[at].side->table);
	const struct check c = {api,
				all,
				n,
				all[at].side,
				&api->services[table],
				&api->tables[table],
				out};

	for (size_t i = 1; i < c.s->n_fields; i++) {
		if (c.t->fields[i].reference.table && is_mapped(&c, i))
			check_reference(&c, i);
		if (c.t->fields[i].reference.table)
			note_unguarded(&c, i);
		if (c.s->fields[i].is_private && c.t->privacy.when.path &&
		    c.side->is_source && !is_mapped(&c, i))
			connector_find(
				out, true, c.s->name, NULL,
				"the sync does not map field 'private', so private records would become public; "
				"add it to the sync's `fields`");
	}
	if (c.t->parent_field && c.t->fields[c.t->parent_field].reference.table)
		check_parent(&c);
	if (!all[at].table->keeps_deleted)
		note_unsynced_children(&c);
}

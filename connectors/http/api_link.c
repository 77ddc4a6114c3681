/* Links the references between the tables of a connection. A definition may
 * remove a table that a built-in description refers to, so a reference that
 * leads nowhere only gets a flaw, which the plan reports if a sync maps it. */
#include <string.h>

#include "connectors/http/api_draft.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

size_t api_find_field(const struct service_table *s, const char *name)
{
	size_t i = 0;

	while (i < s->n_fields && strcmp(s->fields[i].name, name) != 0)
		i++;
	return i;
}

/* NULL: *out is the reference. */
static const char *find_target(const struct api_reader *r,
			       const struct api *api,
			       const struct api_reference *wanted,
			       struct service_reference *out)
{
	const size_t table = api_find(api, wanted->table);

	if (table == api->n_tables || api->services[table].is_push)
		return api_say(r, "the connection has no table '%.64s'",
			       wanted->table);
	const struct service_table *s = &api->services[table];
	const size_t by = wanted->by ? api_find_field(s, wanted->by) : 0;

	if (by == s->n_fields)
		return api_say(r, "table '%.64s' has no field '%.64s'", s->name,
			       wanted->by);
	if (s->has_child_ids || (s->key == SERVICE_KEY_PARTS && !wanted->by))
		return api_say(
			r,
			"a record of table '%.64s' cannot be identified by one ID",
			s->name);
	if (api->tables[table].fields[by].reference.table)
		return api_say(r, "field '%.64s' is a reference itself",
			       s->fields[by].name);
	*out = (struct service_reference){
		.table = table,
		.by = by,
		.item_type = s->fields[by].type,
		.is_lookup = wanted->by != NULL,
		.skips_missing = wanted->skips_missing != 0,
		.is_many = wanted->is_many,
		.member = wanted->is_in_list ? wanted->item : NULL};
	return NULL;
}

/* Do references by key lead from one table to the other? With has_raw, those
 * that are not translated count too. */
static bool leads_to(const struct api *api, size_t from, size_t to,
		     bool has_raw, struct arena *arena)
{
	bool *is_seen = arena_zero(arena, api->n_tables, sizeof *is_seen);
	size_t *queue = arena_zero(arena, api->n_tables, sizeof *queue);
	size_t n = 0;

	is_seen[queue[n++] = from] = true;
	for (size_t at = 0; at < n && !is_seen[to]; at++) {
		const struct api_table *t = &api->tables[queue[at]];

		for (size_t i = 1; i < api->services[queue[at]].n_fields; i++) {
			const struct api_reference *f = &t->fields[i].reference;
			const size_t next =
				f->table && (f->translates || has_raw) && !f->by
					? api_find(api, f->table)
					: api->n_tables;

			if (next < api->n_tables && !is_seen[next])
				is_seen[queue[n++] = next] = true;
		}
	}
	return is_seen[to];
}

static void link_field(const struct api_reader *r, const struct api *api,
		       size_t table, size_t field)
{
	struct api_reference *wanted =
		&api->tables[table].fields[field].reference;
	struct service_field *column = &api->tables[table].columns[field];
	struct service_reference found;

	if (!wanted->table)
		return;
	const size_t parent = api_find(api, wanted->table);

	if (parent < api->n_tables && !wanted->by) {
		column->parent_table = &api->services[parent];
		column->is_cyclic =
			leads_to(api, parent, table, true, r->arena);
	}
	if (!wanted->translates)
		return;
	wanted->flaw = find_target(r, api, wanted, &found);
	if (wanted->flaw)
		return;
	found.is_cyclic = !found.is_lookup &&
			  leads_to(api, found.table, table, false, r->arena);
	column->reference = arena_copy(r->arena, &found, sizeof found);
	column->type =
		found.is_many || found.member ? VALUE_JSON : found.item_type;
}

void api_link(const struct api_reader *r, const struct api *api,
	      struct service_table *services)
{
	for (size_t i = 0; i < api->n_tables; i++) {
		struct service_table *s = &services[i];

		for (size_t k = 1; k < s->n_fields; k++) {
			link_field(r, api, i, k);
			s->needs_current |= s->fields[k].is_byline ||
					    (s->fields[k].reference &&
					     s->fields[k].reference->is_many);
		}
		if (s->parent_field && !s->fields[s->parent_field].reference)
			*s = (struct service_table){.name = s->name,
						    .fields = s->fields,
						    .n_fields = s->n_fields,
						    .key = s->key};
	}
}

/* -- tables that are already replicated ------------------------------------ */
static bool is_mapped_in(const Synod__Definition__Sync *sync,
			 uint32_t connection_id, const char *table,
			 const char *column)
{
	for (size_t i = 0; i < sync->n_tables; i++) {
		const Synod__Definition__Side *side =
			lookup_side(sync->tables[i], connection_id);

		if (!side || strcmp(side->table, table) != 0)
			continue;
		for (size_t k = 0; k < side->n_columns; k++)
			if (strcmp(side->columns[k], column) == 0)
				return true;
	}
	return false;
}

struct carrying {
	const Synod__Definition__Definition *current;
	uint32_t connection_id;
	struct api old;
	struct arena *arena;
};

static void carry_field(const struct carrying *c, size_t table,
			struct connector_tree *field)
{
	const struct service_table *s = &c->old.services[table];
	const struct connector_tree *references =
		connector_tree_at(field, "references");
	const struct connector_tree *by = connector_tree_at(field, "by");
	const size_t at = api_find_field(s, field->name);
	bool is_mapped = false;

	if (!references || references->origin || at == s->n_fields ||
	    s->fields[at].reference || connector_tree_at(field, "translate") ||
	    (by && by->origin))
		return;
	for (size_t i = 0; i < c->current->n_syncs; i++)
		is_mapped |=
			is_mapped_in(c->current->syncs[i], c->connection_id,
				     s->name, field->name);
	if (!is_mapped)
		return;
	struct connector_tree *key =
		connector_tree_add(field, "translate", c->arena);

	key->kind = CONNECTOR_TREE_WORD;
	key->text = "false";
}

/* A connection that ran without the built-in checks is not refused by them. */
static void drop_new_checks(struct connector_tree *options,
			    const Synod__Definition__Connection *old)
{
	struct connector_tree **at = &options->first;

	for (size_t i = 0; i < old->n_options; i++)
		if (strcmp(old->options[i]->name, "requires") == 0)
			return;
	while (*at && strcmp((*at)->name, "requires") != 0)
		at = &(*at)->next;
	if (*at && !(*at)->origin)
		*at = (*at)->next;
}

/* The other sides already hold the remote IDs of such a field, so only the
 * operator may switch it to keys. */
void api_carry_over(struct connector_tree *options,
		    const Synod__Definition__Definition *current,
		    const Synod__Definition__Connection *old,
		    struct arena *arena)
{
	const struct connector_tree *tables =
		connector_tree_at(options, "tables");
	struct carrying c = {
		.current = current, .connection_id = old->id, .arena = arena};
	struct err e = {0};

	drop_new_checks(options, old);
	if (!tables || api_read(old, arena, &c.old, &e))
		return;
	for (const struct connector_tree *t = tables->first; t; t = t->next) {
		const struct connector_tree *fields =
			connector_tree_at(t, "fields");
		const size_t at = api_find(&c.old, t->name);

		if (!fields || at == c.old.n_tables)
			continue;
		for (struct connector_tree *f = fields->first; f; f = f->next)
			carry_field(&c, at, f);
	}
}

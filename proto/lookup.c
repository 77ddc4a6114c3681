#include "proto/lookup.h"

#include <string.h>

#include "proto/definition.pb-c.h"

const Synod__Definition__Connection *
lookup_connection(const Synod__Definition__Definition *d, uint32_t id)
{
	for (size_t i = 0; d && i < d->n_connections; i++)
		if (d->connections[i]->id == id)
			return d->connections[i];
	return NULL;
}

const Synod__Definition__Connection *
lookup_connection_named(const Synod__Definition__Definition *d,
			const char *name)
{
	for (size_t i = 0; d && i < d->n_connections; i++)
		if (strcmp(d->connections[i]->name, name) == 0)
			return d->connections[i];
	return NULL;
}

const char *lookup_connection_name(const Synod__Definition__Definition *d,
				   uint32_t id)
{
	const Synod__Definition__Connection *c = lookup_connection(d, id);

	return c ? c->name : "?";
}

const Synod__Definition__Sync *
lookup_sync_named(const Synod__Definition__Definition *d, const char *name)
{
	for (size_t i = 0; d && i < d->n_syncs; i++)
		if (strcmp(d->syncs[i]->name, name) == 0)
			return d->syncs[i];
	return NULL;
}

const Synod__Definition__Sync *
lookup_sync_of(const Synod__Definition__Definition *d, uint32_t table_id)
{
	for (size_t i = 0; d && i < d->n_syncs; i++)
		if (lookup_table(d->syncs[i], table_id))
			return d->syncs[i];
	return NULL;
}

const Synod__Definition__Table *
lookup_any_table(const Synod__Definition__Definition *d, uint32_t id)
{
	return lookup_table(lookup_sync_of(d, id), id);
}

bool lookup_is_table_used(const Synod__Definition__Definition *d,
			  const Synod__Definition__Sync *except,
			  uint32_t connection_id, const char *table)
{
	for (size_t i = 0; i < d->n_syncs; i++) {
		const Synod__Definition__Sync *sync = d->syncs[i];

		for (size_t j = 0; sync != except && j < sync->n_tables; j++) {
			const Synod__Definition__Side *s =
				lookup_side(sync->tables[j], connection_id);

			if (s && strcmp(s->table, table) == 0)
				return true;
		}
	}
	return false;
}

const Synod__Definition__Script *
lookup_script(const Synod__Definition__Definition *d, const char *name)
{
	for (size_t i = 0; d && i < d->n_scripts; i++)
		if (strcmp(d->scripts[i]->name, name) == 0)
			return d->scripts[i];
	return NULL;
}

bool lookup_takes_part(const Synod__Definition__Sync *s, uint32_t connection_id)
{
	for (size_t i = 0; s && i < s->n_connection_ids; i++)
		if (s->connection_ids[i] == connection_id)
			return true;
	return false;
}

const Synod__Definition__Table *lookup_table(const Synod__Definition__Sync *s,
					     uint32_t id)
{
	for (size_t i = 0; s && i < s->n_tables; i++)
		if (s->tables[i]->id == id)
			return s->tables[i];
	return NULL;
}

const Synod__Definition__Table *
lookup_table_named(const Synod__Definition__Sync *s, const char *name)
{
	for (size_t i = 0; s && i < s->n_tables; i++)
		if (strcmp(s->tables[i]->name, name) == 0)
			return s->tables[i];
	return NULL;
}

const Synod__Definition__Side *lookup_side(const Synod__Definition__Table *t,
					   uint32_t connection_id)
{
	for (size_t i = 0; t && i < t->n_sides; i++)
		if (t->sides[i]->connection_id == connection_id)
			return t->sides[i];
	return NULL;
}

Synod__Definition__Field *lookup_field(const Synod__Definition__Table *t,
				       const char *name)
{
	for (size_t i = 0; t && i < t->n_fields; i++)
		if (!t->fields[i]->is_retired &&
		    strcmp(t->fields[i]->name, name) == 0)
			return t->fields[i];
	return NULL;
}

static bool has_alias(const Synod__Definition__Field *f, const char *name)
{
	for (size_t i = 0; i < f->n_aliases; i++)
		if (strcmp(f->aliases[i], name) == 0)
			return true;
	return false;
}

/* An alias comes first, so that a rule stays with its column when another
 * column takes the name. */
size_t lookup_rule_field(const Synod__Definition__Table *t, const char *name)
{
	size_t found = SIZE_MAX;

	for (size_t i = 0; t && i < t->n_fields; i++) {
		const Synod__Definition__Field *f = t->fields[i];

		if (f->is_retired)
			continue;
		if (has_alias(f, name))
			return i;
		if (found == SIZE_MAX && strcmp(f->name, name) == 0)
			found = i;
	}
	return found;
}

Synod__Definition__Column *lookup_altered(const Synod__Definition__Side *s,
					  size_t field)
{
	for (size_t i = 0; s && i < s->n_altered; i++)
		if (s->altered[i]->field == field + 1)
			return s->altered[i];
	return NULL;
}

bool lookup_is_mapped(const Synod__Definition__Table *t, size_t field)
{
	for (size_t i = 0; t && i < t->n_sides; i++)
		for (size_t j = 0; j < t->sides[i]->n_mappings; j++)
			if (t->sides[i]->mappings[j]->field == field)
				return true;
	return false;
}

bool lookup_is_synced(const Synod__Definition__Side *s, const char *column)
{
	for (size_t i = 0; s && i < s->n_columns; i++)
		if (strcmp(s->columns[i], column) == 0)
			return true;
	return false;
}

bool lookup_is_ignored(const Synod__Definition__Side *s, const char *column)
{
	for (size_t i = 0; s && i < s->n_ignored; i++)
		if (strcmp(s->ignored[i], column) == 0)
			return true;
	return false;
}

const Synod__Definition__Side *lookup_rowless(const Synod__Definition__Table *t)
{
	for (size_t i = 0; t && i < t->n_sides; i++)
		if (t->sides[i]->keeps_no_rows)
			return t->sides[i];
	return NULL;
}

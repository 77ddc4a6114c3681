/* Finds the schema changes that wait for an operator or for another side. */
#include <stdio.h>
#include <string.h>

#include "cluster/core/delivery/hold.h"
#include "node/evolution/evolution.h"
#include "proto/lookup.h"
#include "proto/rebuilt.h"

const char *evolve_find_kept(const Synod__Definition__Sync *sync,
			     const Synod__Definition__Table *t,
			     const Synod__Definition__Table *was)
{
	if (!t || t->n_sides < 2 || sync->allows_drops)
		return NULL;
	const Synod__Definition__Side *side = t->sides[rebuilt_place(sync, t)];
	const Synod__Definition__Side *old =
		lookup_side(was, side->connection_id);

	return side->n_kept_tables > (old ? old->n_kept_tables : 0)
		       ? side->kept_tables[side->n_kept_tables - 1]
		       : NULL;
}

static bool find_pending_drop(const Synod__Definition__Definition *d,
			      const Synod__Definition__Table *t,
			      const Synod__Definition__Table *was,
			      struct reshaping_pending *out)
{
	const char *kept =
		t ? evolve_find_kept(lookup_sync_of(d, t->id), t, was) : NULL;

	if (!kept)
		return false;
	*out = (struct reshaping_pending){
		.connection_id = t->sides[1]->connection_id, .column = ""};
	(void)snprintf(
		out->text, sizeof out->text,
		"the table was rebuilt, and the old one is kept as %.80s",
		kept);
	return true;
}

bool evolve_find_uneven(const Synod__Definition__Definition *d,
			const Synod__Definition__Table *t,
			const Synod__Definition__Table *was,
			struct tasks_pause *out)
{
	struct reshaping_pending found;

	if (!reshaping_find_pending(t, was, &found) &&
	    !find_pending_drop(d, t, was, &found))
		return false;
	*out = (struct tasks_pause){.sync_id = lookup_sync_of(d, t->id)->id,
				    .table_id = t->id,
				    .code = ERR_SCHEMA,
				    .connection_id = found.connection_id,
				    .has_column = !t->dropped_filter[0]};
	(void)snprintf(out->column, sizeof out->column, "%s", found.column);
	(void)snprintf(out->reason, sizeof out->reason,
		       "schema: %.63s: %.145s; synodctl schema show %u",
		       lookup_connection_name(d, found.connection_id),
		       found.text, t->id);
	return true;
}

bool evolve_find_pending(const struct catalog *catalog,
			 const struct tasks *tasks,
			 const struct catalog_table *t, struct tasks_pause *out)
{
	const struct tasks_pause *p =
		tasks_pause_of(tasks, t->sync->id, t->table->id);
	char connection[LIMIT_NAME_BYTES + 1];

	if (!t->is_current)
		return false;
	if (!p || !evolve_is_pending(catalog, p, connection))
		return evolve_find_uneven(catalog_definition(catalog), t->table,
					  NULL, out);
	*out = *p;
	return true;
}

bool evolve_is_away(const struct tasks_pause *p)
{
	return p->table_id && pause_is_missing(p->code);
}

bool evolve_stops_capture(const struct tasks_pause *p)
{
	return p->blind && (p->code == ERR_SCHEMA || evolve_is_away(p));
}

/*
 * Before feature version 3, only the prefix "schema: NAME: " of its reason
 * marked a pause as caused by a schema change.
 */
static bool was_pending(const struct tasks_pause *p,
			char connection[LIMIT_NAME_BYTES + 1])
{
	const char *kind = err_name(ERR_SCHEMA);
	size_t len = strlen(kind);

	if (strncmp(p->reason, kind, len) != 0 ||
	    strncmp(p->reason + len, ": ", 2) != 0)
		return false;
	const char *name = p->reason + len + 2;
	size_t n = strcspn(name, ":");
	if (n == 0 || n > LIMIT_NAME_BYTES)
		return false;
	snprintf(connection, LIMIT_NAME_BYTES + 1, "%.*s", (int)n, name);
	return true;
}

bool evolve_is_pending(const struct catalog *catalog,
		       const struct tasks_pause *p,
		       char connection[LIMIT_NAME_BYTES + 1])
{
	const Synod__Definition__Connection *c =
		catalog_connection(catalog, p->connection_id);

	if (!p->table_id || !p->code)
		return p->table_id && was_pending(p, connection);
	if ((p->code != ERR_SCHEMA && !evolve_is_away(p)) || !c)
		return false;
	snprintf(connection, LIMIT_NAME_BYTES + 1, "%s", c->name);
	return true;
}

bool evolve_is_transient(int code)
{
	return code == ERR_NETWORK || code == ERR_TIMEOUT || code == ERR_BUSY ||
	       code == ERR_CHANGED || code == ERR_NO_LEADER ||
	       code == ERR_FULL || code == ERR_UNKNOWN_FATE;
}

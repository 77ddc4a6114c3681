/* What a request names: syncs, tables, connections and members. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/shell.h"
#include "node/admin/admin.h"

void admin_refuse_unknown(struct door_request *request, const char *noun,
			  const char *name, const char *hint)
{
	char text[ERR_TEXT_MAX];

	snprintf(text, sizeof text, "%.32s '%.200s' does not exist", noun,
		 name);
	admin_refuse(request, ERR_NOTFOUND, text, hint);
}

const Synod__Definition__Sync *admin_find_sync(struct admin *admin,
					       struct door_request *request,
					       const char *name)
{
	const Synod__Definition__Sync *sync =
		catalog_sync_named(runner_catalog(admin->run), name);

	if (!sync)
		admin_refuse_unknown(request, "sync", name,
				     "synodctl sync list");
	return sync;
}

const Synod__Definition__Connection *
admin_find_connection(struct admin *admin, struct door_request *request,
		      const char *name)
{
	const Synod__Definition__Connection *c =
		catalog_connection_named(runner_catalog(admin->run), name);

	if (!c)
		admin_refuse_unknown(request, "connection", name,
				     "synodctl connection list");
	return c;
}

bool admin_is_table_called(const char *is, const char *name)
{
	const char *dot = strrchr(is, '.');

	return strcasecmp(is, name) == 0 ||
	       (dot && strcasecmp(dot + 1, name) == 0);
}

static bool has_side_called(const Synod__Definition__Table *t, const char *name)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if (admin_is_table_called(t->sides[i]->table, name))
			return true;
	return false;
}

/* A table's own name takes precedence over the name of another one's side. */
static bool matches_table(const Synod__Definition__Table *t, const char *name,
			  bool is_own_name)
{
	return is_own_name ? admin_is_table_called(t->name, name)
			   : has_side_called(t, name);
}

const Synod__Definition__Sync *admin_find_sync_of(struct admin *admin,
						  struct door_request *request,
						  const char *table)
{
	const struct catalog *catalog = runner_catalog(admin->run);
	const Synod__Definition__Sync *found = NULL;
	const struct catalog_table *t;
	char text[ERR_TEXT_MAX];
	bool is_own_name = false;

	for (size_t i = 0; (t = catalog_at(catalog, i)); i++)
		if (t->is_current &&
		    admin_is_table_called(t->table->name, table))
			is_own_name = true;
	for (size_t i = 0; (t = catalog_at(catalog, i)); i++) {
		if (!t->is_current ||
		    !matches_table(t->table, table, is_own_name))
			continue;
		if (found && found->id != t->sync->id) {
			snprintf(
				text, sizeof text,
				"the syncs '%.64s' and '%.64s' both have a table '%.200s'",
				found->name, t->sync->name, table);
			admin_refuse(request, ERR_INVALID, text,
				     "name the sync with --sync");
			return NULL;
		}
		found = t->sync;
	}
	snprintf(text, sizeof text, "no sync has a table '%.200s'", table);
	if (!found)
		admin_refuse(request, ERR_NOTFOUND, text, "synodctl sync list");
	return found;
}

const Synod__Definition__Table *
admin_find_table(const Synod__Definition__Sync *sync,
		 struct door_request *request, const char *name)
{
	const Synod__Definition__Table *found = NULL;
	size_t n = 0;
	bool is_own_name = false;

	for (size_t i = 0; i < sync->n_tables; i++) {
		const char *is = sync->tables[i]->name;

		if (strcmp(is, name) == 0)
			return sync->tables[i];
		is_own_name = is_own_name || admin_is_table_called(is, name);
	}
	for (size_t i = 0; i < sync->n_tables; i++) {
		if (!matches_table(sync->tables[i], name, is_own_name))
			continue;
		found = sync->tables[i];
		n++;
	}
	if (n == 1)
		return found;
	char text[ERR_TEXT_MAX], hint[SHELL_WORD_MAX + 32];
	snprintf(text, sizeof text,
		 n ? "sync '%.64s' has several tables named '%.200s'; "
		     "specify the full name"
		   : "sync '%.64s' has no table '%.200s'",
		 sync->name, name);
	snprintf(hint, sizeof hint, "synodctl sync show %s",
		 SHELL_Q(sync->name));
	admin_refuse(request, ERR_NOTFOUND, text, hint);
	return NULL;
}

struct cluster_member *admin_member_named(struct admin *admin, const char *name)
{
	struct members *m = &admin->ground->members;

	for (size_t i = 0; i < m->n; i++)
		if (strcmp(m->list[i].name, name) == 0)
			return &m->list[i];
	return NULL;
}

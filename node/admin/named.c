/* What a request names: syncs, tables, connections and members. */
#include <string.h>
#include <strings.h>

#include "node/admin/admin.h"

const Synod__Definition__Sync *admin_find_sync(struct admin *admin,
					       struct door_request *request,
					       const char *name)
{
	const Synod__Definition__Sync *sync =
		catalog_sync_named(runner_catalog(admin->run), name);

	if (!sync)
		admin_refuse(request, ERR_NOTFOUND,
			     "there is no sync of this name",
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
		admin_refuse(request, ERR_NOTFOUND,
			     "there is no connection of this name",
			     "synodctl connection list");
	return c;
}

const Synod__Definition__Table *
admin_find_table(const Synod__Definition__Sync *sync,
		 struct door_request *request, const char *name)
{
	const Synod__Definition__Table *found = NULL;
	size_t n = 0;

	for (size_t i = 0; i < sync->n_tables; i++) {
		const char *is = sync->tables[i]->name;
		const char *dot = strrchr(is, '.');

		if (strcmp(is, name) == 0)
			return sync->tables[i];
		if (strcasecmp(is, name) != 0 &&
		    !(dot && strcasecmp(dot + 1, name) == 0))
			continue;
		found = sync->tables[i];
		n++;
	}
	if (n == 1)
		return found;
	admin_refuse(request, ERR_NOTFOUND,
		     "the sync has no table of this name",
		     "synodctl sync show NAME");
	return NULL;
}

struct member *admin_member_named(struct admin *admin, const char *name)
{
	struct members *m = &admin->ground->members;

	for (size_t i = 0; i < m->n; i++)
		if (strcmp(m->list[i].name, name) == 0)
			return &m->list[i];
	return NULL;
}

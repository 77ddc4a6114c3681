/* Finds the tables that Synod or its client has just created for a plan. */
#include <string.h>

#include "connectors/common/schema/writer.h"
#include "connectors/interface/connector.h"
#include "node/define/resolve/create/create.h"

static const char *quote_path(const struct define_env *env,
			      const Synod__Definition__Connection *k,
			      const char *table, struct arena *arena)
{
	const struct connector *connector =
		connector_in(env->connector, k->type);

	if ((!env->n_created && !env->n_prepared) || !connector)
		return NULL;
	return writer_path(&(struct ddl_writer){.dialect = connector->kind,
						.arena = arena},
			   table);
}

static bool is_creation_of(const Synod__Definition__Creation *made,
			   const Synod__Definition__Connection *k,
			   const char *path)
{
	return made->connection_id == k->id && strcmp(made->table, path) == 0;
}

bool create_was_made(const struct define_env *env,
		     const Synod__Definition__Connection *k, const char *table,
		     struct arena *arena)
{
	const char *path = quote_path(env, k, table, arena);

	for (size_t i = 0; path && i < env->n_created; i++)
		if (is_creation_of(env->created[i], k, path))
			return true;
	for (size_t i = 0; path && i < env->n_prepared; i++)
		if (strcmp(env->prepared[i], path) == 0)
			return strcmp(env->prepared_on, k->name) == 0;
	return false;
}

bool create_has_deferred_keys(const struct define_env *env,
			      const Synod__Definition__Connection *k,
			      const char *table, struct arena *arena)
{
	const char *path = quote_path(env, k, table, arena);

	for (size_t i = 0; path && i < env->n_created; i++)
		if (env->created[i]->defers_foreign_keys &&
		    is_creation_of(env->created[i], k, path))
			return true;
	return false;
}

#include "connectors/postgres/apply_guard.h"

/* $1: the tables. $2: those whose deletes are known to cascade. The subqueries
 * for the parameters keep the plan generic. */
/* clang-format off */
const char pg_guard_sql[] =
	"select 1 / (count(*) = 0)::int from (select id, array(select id union "
		"all select relid::oid from pg_catalog.pg_partition_tree(id) "
		"where isleaf) as oids "
		"from pg_catalog.unnest((select $1::oid[])) id offset 0) t "
	"where " GUARD_HAS_SIDE_EFFECTS(
		"t.oids", "t.id = any((select $2::oid[])::oid[])");
/* clang-format on */

static const char *list_tables(const struct apply_target *const *targets,
			       size_t n, bool only_cascading,
			       struct arena *arena)
{
	struct sql list = {0};
	size_t n_listed = 0;

	sql_add(&list, "{");
	for (size_t i = 0; i < n; i++) {
		const struct schema_table *s = &targets[i]->schema;

		/* Every row of such a table already keeps its order. */
		if (s->is_watched || s->has_update_action ||
		    (only_cascading && !s->has_delete_action))
			continue;
		sql_comma(&list, n_listed++);
		sql_add(&list, "%u", s->oid);
	}
	sql_add(&list, "}");
	const char *text = arena_strdup(arena, list.text);

	sql_free(&list);
	return text;
}

struct apply_params pg_guard_params(const struct apply_target *const *targets,
				    size_t n, struct arena *arena)
{
	const char *texts[] = {list_tables(targets, n, false, arena),
			       list_tables(targets, n, true, arena)};

	return (struct apply_params){
		.texts = arena_copy(arena, texts, sizeof texts), .n = 2};
}

int pg_guard_reconnect(struct err *e)
{
	return err_set(e, ERR_CLOSED,
		       "reconnecting because a table has a new trigger, rule "
		       "or cascade; no action is needed");
}

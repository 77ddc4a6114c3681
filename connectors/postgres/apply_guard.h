/* Guard: finds triggers, rules and foreign keys that were created after the
 * target was opened. Creating one needs a lock that conflicts with any write,
 * so a check that follows a transaction's rows misses none that they have
 * fired. */
#ifndef CONNECTORS_POSTGRES_APPLY_GUARD_H
#define CONNECTORS_POSTGRES_APPLY_GUARD_H

#include "connectors/postgres/apply.h"

/* An SQL condition: writing one of the tables in the array `oids` may run a
 * trigger, a rule or a cascade. Cascading deletes do not count if the condition
 * `is_delete_known` holds. It must find nothing that pg_schema_read does not,
 * or reopening the target would not satisfy it. */
/* clang-format off */
#define GUARD_HAS_SIDE_EFFECTS(oids, is_delete_known) \
	"((select count(*) > 0 from pg_catalog.pg_trigger " \
		"where tgrelid = any(" oids ") and tgenabled in " SCHEMA_FIRING " " \
		"and (not tgisinternal or (select " \
		"confdeltype in ('c', 'n', 'd') and not " is_delete_known \
		" or confupdtype in ('c', 'n', 'd') and not exists (" \
			"select from pg_catalog.pg_index " \
			"where indrelid = confrelid and indisprimary and " \
			"confkey operator(pg_catalog.<@) indkey::int2[] " \
			"offset 0) " \
		"from pg_catalog.pg_constraint f where f.oid = tgconstraint " \
		"and confrelid = tgrelid))) or " \
	"(select count(*) > 0 from pg_catalog.pg_rewrite " \
		"where ev_class = any(" oids ")))"
/* clang-format on */

/* Fails, as a division by zero, if one of the tables or their partitions has a
 * side effect that its apply_target does not show, or has other foreign keys.
 */
extern const char pg_guard_sql[];
/* Fails likewise if an ALTER has rewritten a table or added a column since the
 * target was opened. Before the capture knows of that, a change would replace
 * converted values, or reach a new column with a reused name. */
extern const char pg_guard_rewrites_sql[];
/* Its parameters, in the arena. NULL: the group has no bidirectional table. */
const struct apply_params *pg_guard_rewrites_params(struct apply_handle *h,
						    const struct apply_group *g,
						    struct arena *arena);
/* The same check outside of a pipeline. It fails as pg_guard_reconnect. */
int pg_guard_check_rewrites(struct apply_handle *h, const struct apply_group *g,
			    struct err *e);
/* Notes in each apply_target what the guards compare. This must precede reading
 * the keys. */
int pg_guard_open(struct apply_handle *h, struct err *e);
/* The parameters of pg_guard_sql for the tables of the group, in the arena. */
const struct apply_params *pg_guard_params(struct apply_handle *h,
					   const struct apply_group *g,
					   struct arena *arena);
/* The OIDs of all tables, as the text of an array in the arena. */
const char *pg_guard_list_all(const struct apply_handle *h,
			      struct arena *arena);
/* Returns ERR_CLOSED, on which the task reopens the target. */
int pg_guard_reconnect(struct err *e);

#endif

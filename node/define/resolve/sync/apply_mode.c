/* Resolves `apply_mode`. What depends on the databases is checked later, by
 * check/replica_mode.c. */
#include "node/define/resolve/internal.h"
#include "proto/level.h"

void resolve_apply_mode(struct compile *c, const struct define_sync *s,
			Synod__Definition__Sync *out)
{
	if (!s->apply_mode)
		return;
	if (s->is_two_way)
		define_report_conflict(
			c->problems, s->apply_mode_key,
			"'apply_mode: replica' is only for one-way syncs, because each side of a bidirectional one must check its foreign keys",
			"remove the setting");
	else if (c->env->level < LEVEL_REPLICA_MODE)
		define_report_conflict(
			c->problems, s->apply_mode_key,
			"'apply_mode: replica' requires all nodes to be upgraded",
			"finish the upgrade, or remove the setting");
	else
		out->is_replica_mode = true;
}

#include "node/admin/definition/unfinished.h"

#include "cluster/core/definitions/migration.h"
#include "cluster/store/state.h"
#include "connectors/common/schema/baseline.h"
#include "connectors/interface/connector.h"
#include "node/define/common/plan_line.h"
#include "node/evolution/controller/controller.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

struct unfinished_search {
	const Synod__Definition__Definition *current;
	struct define_plan *plan;
};

static bool is_sql_server(const Synod__Definition__Connection *k)
{
	const struct connector *connector = k ? connectors_find(k->type) : NULL;

	return connector && connector->alter.read &&
	       connector->kind != NATIVE_SQLITE;
}

static bool is_still_created(const Synod__Definition__Sync *next,
			     const Synod__Definition__Table *t,
			     uint32_t target_id)
{
	const Synod__Definition__Table *kept =
		next ? lookup_table(next, t->id) : NULL;

	kept = kept || !next ? kept : lookup_table_named(next, t->name);
	const Synod__Definition__Side *side =
		kept ? lookup_side(kept, target_id) : NULL;

	return side && side->is_created;
}

static void warn_of_target(const struct kv *kv, struct unfinished_search *x,
			   const Synod__Definition__Sync *sync,
			   const Synod__Definition__Connection *target)
{
	const Synod__Definition__Sync *next =
		lookup_sync_named(x->plan->definition, sync->name);
	Synod__Command__Migration *record =
		migration_read(kv, task_apply_id(sync->id, target->id));
	struct map *baseline =
		baseline_read(record ? (struct bytes){record->baseline.data,
						      record->baseline.len}
				     : (struct bytes){0});

	for (size_t i = 0; i < sync->n_tables; i++) {
		const Synod__Definition__Table *t = sync->tables[i];
		const Synod__Definition__Side *side =
			lookup_side(t, target->id);
		struct baseline_entry mark = {
			.table = t->n_predecessor_ids ? t->predecessor_ids[0]
						      : t->id,
			.kind = BASELINE_TABLE};

		if (!side || !side->is_created ||
		    is_still_created(next, t, target->id) ||
		    (baseline_get(baseline, &mark) && mark.digest))
			continue;
		line_warn(
			x->plan, of_connection(target->name),
			line_format(x->plan, "%s", side->table),
			"it leaves the sync that has created it, "
			"and will not get the indexes and constraints that follow its load; "
			"wait for them, or add them yourself");
	}
	map_free(baseline);
	migration_record_free(record);
}

static void warn_of_all(const struct kv *kv, void *ctx)
{
	struct unfinished_search *x = ctx;

	for (size_t i = 0; i < x->current->n_syncs; i++) {
		const Synod__Definition__Sync *sync = x->current->syncs[i];

		for (size_t j = 0; j < sync->n_connection_ids; j++) {
			const uint32_t id = sync->connection_ids[j];
			const Synod__Definition__Connection *target =
				lookup_connection(x->current, id);

			if (is_sql_server(target) &&
			    is_sql_server(lookup_connection(
				    x->current, schema_source_of(sync, id))))
				warn_of_target(kv, x, sync, target);
		}
	}
}

void unfinished_warn(struct state_store *state,
		     const Synod__Definition__Definition *current,
		     struct define_plan *plan)
{
	if (current)
		state_read(state, warn_of_all,
			   &(struct unfinished_search){current, plan});
}

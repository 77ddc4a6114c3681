/* A backup of the cluster, and a new cluster that starts from it. */
#include "cluster/core/control/cluster_restore.h"
#include "cluster/core/ledger/resync/resync.h"
#include "node/task/reconcile/compare/compare_row.h"
#include "node/task/reconcile/compare/inventory.h"
#include "tests/sim/product/reconcile/scenario.h"

static struct member *newest_member(struct world *w)
{
	struct member *newest = &w->members[1];

	for (uint64_t id = 2; id <= WORLD_NODES; id++)
		if (w->members[id].applied > newest->applied)
			newest = &w->members[id];
	return newest;
}

/* -- the inventory that `backup create` takes ------------------------------ */
static void add_row(const struct scenario *s, const struct catalog_table *t,
		    uint32_t key, struct inventory *out)
{
	const struct tuple *first = &s->servers[1].now.rows[t->table->id][key];
	struct value values[SERVER_FIELDS];
	const struct reader_row row = {.values = values,
				       .n_values = SERVER_FIELDS};
	struct value_buf buf = {0};
	bool is_equal = true;

	for (uint32_t id = 1; id <= s->n_servers; id++) {
		const struct tuple *r =
			&s->servers[id].now.rows[t->table->id][key];

		if (!r->uid)
			return;
		is_equal &= r->uid == first->uid && r->link == first->link;
	}
	inventory_add(out, ledger_inventory_number(server_key(key, &buf)));
	server_values(key, first, values);
	if (is_equal)
		inventory_add(out, compare_digest(t->table, &row, &buf));
	value_buf_free(&buf);
}

static void take_inventory(struct world *w, const struct kv *kv,
			   const struct catalog *catalog, uint32_t table_id)
{
	Synod__Command__Inventory body = SYNOD__COMMAND__INVENTORY__INIT;
	const struct ledger_world ledger = {
		.kv = kv, .catalog = catalog, .level = control_level(kv)};
	struct inventory found = {0};

	for (uint32_t key = 1; key <= SERVER_KEYS; key++)
		add_row(w->scenario, catalog_table(catalog, table_id), key,
			&found);
	inventory_sort(&found);
	body.table_id = table_id;
	body.inventory_id = takeover_inventory_id(table_id);
	body.digests =
		(ProtobufCBinaryData){found.digests.len, found.digests.data};
	if (found.digests.len && !ledger_inventory_take(&ledger, &body))
		world_bad(w, "the inventory of a backup was refused");
	inventory_clear(&found);
}

/* -- backup and restore ---------------------------------------------------- */
void backup_take(struct world *w)
{
	struct scenario *s = w->scenario;
	const struct member *m = newest_member(w);

	map_free(s->backup.map);
	s->backup = (struct backup){member_copy_map(m->map), m->revision_at};
	const struct kv kv = kv_mem(s->backup.map);
	struct catalog *catalog = catalog_load(&kv);

	for (uint32_t id = s->first_table; id <= s->last_table; id++)
		if (scenario_is_two_way(id))
			take_inventory(w, &kv, catalog, id);
	catalog_free(catalog);
	world_trace(w, "backup as of entry %llu",
		    (unsigned long long)m->applied);
}

void backup_restore(struct world *w, int64_t down_us)
{
	const struct backup *backup = &w->scenario->backup;
	struct refounding how = {.cluster_id = {2},
				 .time_us = world_wall(w),
				 .how = "restored from a backup"};
	struct refounding_report report;
	struct control control;

	oracle_abandon(w, &newest_member(w)->kv);
	how.index = log_abandon(w);
	map_free(w->origin.map);
	w->origin = (struct origin){member_copy_map(backup->map), how.index,
				    backup->revision_at};
	const struct kv kv = kv_mem(w->origin.map);

	control_init(&control);
	refounding_apply(&control, &kv, &how, &report);
	control_free(&control);
	for (uint64_t id = 1; id <= WORLD_NODES; id++) {
		member_crash(&w->members[id], down_us);
		member_wipe(&w->members[id]);
	}
	w->counts.cluster_restores++;
}

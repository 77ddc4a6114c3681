#include "cluster/core/control/cluster_restore.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/command.h"
#include "cluster/core/control/control_hold.h"
#include "cluster/core/control/control_internal.h"
#include "cluster/core/delivery/activity.h"
#include "cluster/core/delivery/key_index.h"
#include "cluster/core/ledger/cargo.h"
#include "cluster/core/ledger/dead_letter/recovered.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/ledger/row/skipped.h"
#include "cluster/core/security/audit.h"
#include "cluster/core/security/bearer.h"
#include "cluster/core/storage/purge.h"
#include "proto/level.h"

static const char adapter_reason[] =
	"the cluster was restored or recovered and may not know the API's newest records, "
	"so resuming could create duplicates; "
	"see docs/operations/recovery.md";

/* All of these are about nodes of the old cluster. */
static void forget_nodes(const struct kv *kv)
{
	static const enum key_letter letters[] = {KEY_MEMBER, KEY_MEMBERSHIP,
						  KEY_RECIPIENT, KEY_DRAINED,
						  KEY_UNREACHABLE};
	uint8_t key[LIMIT_KEY_BYTES];
	struct bytes found, v;

	for (size_t i = 0; i < sizeof letters / sizeof letters[0]; i++) {
		const struct key at = key_table(letters[i]);

		while (kv->seek(kv->ctx, key_bytes(&at), false, &found, &v) &&
		       found.data[0] == letters[i]) {
			memcpy(key, found.data, found.len);
			kv->del(kv->ctx, (struct bytes){key, found.len});
		}
	}
}

/* The databases go on knowing it by the id of the first cluster. */
static void rename_cluster(const struct kv *kv, const struct refounding *r)
{
	uint8_t buf[CONTROL_CLUSTER_BYTES];
	struct control_cluster old;

	CHECK(control_cluster(kv, &old));
	memcpy(buf, old.origin_id, CONTROL_ID_BYTES);
	key_put(kv, (struct key){{KEY_TAKEOVER, TAKEOVER_KEY_ORIGIN}, 2},
		(struct bytes){buf, CONTROL_ID_BYTES});
	const size_t len = strlen(old.name);

	memcpy(buf, r->cluster_id, CONTROL_ID_BYTES);
	put_u64(buf + 16, r->index);
	memcpy(buf + 24, old.name, len);
	key_put(kv, key_table(KEY_CLUSTER), (struct bytes){buf, 24 + len});
}

/* A record that the old cluster made there behind this state would be taken for
 * somebody else's, and its row be written there a second time. */
static bool pause_adapter_sides(struct control_turn *t,
				const struct catalog_table *of, int64_t time_us)
{
	const struct ledger_world world = control_world(t);
	Synod__Command__Pause pause;

	synod__command__pause__init(&pause);
	pause.sync_id = of->sync->id;
	pause.table_id = of->table->id;
	pause.is_paused = true;
	pause.reason = command_text(adapter_reason);
	pause.time_us = time_us;
	const bool was_paused =
		tasks_pause_of(&t->c->tasks, pause.sync_id, pause.table_id);

	for (connection_set rest = of->members; rest; rest &= rest - 1) {
		if (!catalog_uses_adapter(t->c->catalog,
					  connection_first(rest)))
			continue;
		pause.connection_id = connection_first(rest);
		CHECK(tasks_take_pause(&t->c->tasks, t->kv, &pause));
	}
	if (pause.connection_id && !was_paused)
		ledger_paused(&t->c->ledger, &world, pause.table_id, true);
	return pause.connection_id != 0;
}

static void take_tables(struct control_turn *t, int64_t time_us,
			struct refounding_report *out)
{
	const struct catalog_table *of;

	for (size_t i = 0; (of = catalog_at(t->c->catalog, i)); i++) {
		if (!of->is_current)
			continue;
		if (pause_adapter_sides(t, of, time_us)) {
			out->n_paused++;
			continue;
		}
		out->n_tables++;
		out->n_two_way += of->is_two_way;
		out->n_without_inventory +=
			of->is_two_way &&
			!ledger_inventory_is_there(
				t->kv, takeover_inventory_id(of->table->id));
	}
}

static uint64_t prune_dead_letters(struct control_turn *t,
				   const struct refounding *r)
{
	const struct ledger_world world = control_world(t);
	struct recovered_spec spec = {.is_backup = r->is_backup,
				      .time_us = r->time_us};

	for (uint32_t id = 1; r->is_compared && id <= CATALOG_CONNECTIONS;
	     id++) {
		const Synod__Definition__Connection *connection =
			catalog_connection(world.catalog, id);

		if (connection && !r->is_compared(connection->type))
			spec.read_once |= catalog_bit(id);
	}
	return recovered_prune_letters(&t->c->ledger, &world, &spec);
}

static void leave_log(struct control_turn *t)
{
	struct control *c = t->c;
	uint8_t buf[8];
	uint32_t id = 0;

	c->floor = t->index;
	put_u64(buf, c->floor);
	key_put(t->kv, key_table(KEY_FLOOR), (struct bytes){buf, sizeof buf});
	tasks_begin_anew(&c->tasks, t->kv, t->index);
	while (depot_next_task(t->kv, id, &id))
		depot_release(&c->depot, t->kv, id);
}

void refounding_apply(struct control *c, const struct kv *kv,
		      const struct refounding *r, struct refounding_report *out)
{
	Synod__Command__Level level = SYNOD__COMMAND__LEVEL__INIT;
	struct control_turn t = {.c = c, .index = r->index - 1};
	struct ledger_watch watch;

	control_reset(c);
	forget_nodes(kv);
	control_load(c, kv);
	t.kv = ledger_watch(&watch, &c->depot,
			    key_hasher_over(&c->key_hasher, kv));
	const uint64_t old_index = c->summary.applied_index;

	CHECK(t.index > old_index);
	*out = (struct refounding_report){0};
	/* Its only node speaks it; and an entry leaves one event at most. */
	level.level = c->speaks;
	level.time_us = r->time_us;
	control_take_level(&t, &level);
	t.index = r->index;

	rename_cluster(t.kv, r);
	const struct ledger_world world = control_world(&t);

	resync_take_over(&c->ledger, &world, r->time_us);
	out->n_letters = prune_dead_letters(&t, r);
	skipped_forget(t.kv);
	activity_note_sources(&world, ~(connection_set)0);
	key_index_take_over(&t);
	out->n_tokens = bearer_take_over(t.kv, r->time_us);
	leave_log(&t);
	purge_take_over(t.kv);
	take_tables(&t, r->time_us, out);
	control_upgrade_pauses(&t, r->time_us);
	control_say(&t,
		    &(struct control_note){.type = "cluster_refounded",
					   .time_us = r->time_us},
		    "%s, as of entry %" PRIu64 " of the old cluster", r->how,
		    old_index);
	if (r->record && c->level >= LEVEL_AUDIT)
		audit_take(&t, r->record);
	c->summary.applied_index = r->index;
	c->is_dirty = true;
	control_flush(c, kv);
}

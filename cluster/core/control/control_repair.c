/* Repair commands: the ledger decides, and events report the start and the end
 * of a repair. */
#include <inttypes.h>

#include "cluster/core/control/control_internal.h"
#include "cluster/core/ledger/resync/resync.h"

static void say_repair(struct control_turn *t, const struct repair_record *r,
		       int64_t time_us)
{
	const Synod__Definition__Sync *sync =
		catalog_sync(t->c->catalog, r->sync_id);
	const char *kind = repair_kind_name(r);
	uint64_t n_rows = 0;

	for (size_t i = 0; i < REPAIR__ACTIONS; i++)
		n_rows += r->n_actions[i];
	const struct control_note note = {
		.type = r->n_pending ? "repair_started" : "repair_finished",
		.time_us = time_us,
		.about = {.sync = sync ? sync->name : NULL, .n_rows = n_rows}};

	if (!sync || r->is_plan)
		return;
	if (r->n_pending)
		control_say(t, &note, "sync %s: %s %" PRIu64 " started by %s",
			    sync->name, kind, r->id,
			    r->author[0] ? r->author : "`repair: auto`");
	else
		control_say(t, &note,
			    "sync %s: %s %" PRIu64 " %s, rows written: %" PRIu64
			    "; synodctl repair journal %" PRIu64,
			    sync->name, kind, r->id,
			    r->problem[0] ? "stopped" : "finished", n_rows,
			    r->id);
}

/* Whether the task's last entry has more than inserts. */
static bool has_replaced(const struct kv *kv, uint32_t task_id,
			 struct repair_record *r)
{
	return repair_journal_get(kv, replaced_receipt(kv, task_id).entry_id,
				  r) &&
	       r->n_rows > r->n_actions[REPAIR_INSERT];
}

static void take_replaced(struct control_turn *t,
			  const Synod__Command__Repair *in)
{
	const struct ledger_world world = control_world(t);
	const Synod__Definition__Sync *sync =
		catalog_sync(world.catalog, task_sync(in->task_id));
	struct repair_record r;
	struct err e = {0};
	const uint64_t reported_id =
		has_replaced(t->kv, in->task_id, &r) ? r.id : 0;

	if (replaced_take(&world, in, &e)) {
		control_refuse(t, e.code, "%s", e.text);
		return;
	}
	t->changed |= CONTROL_CHANGED_LEDGER;
	if (in->step != SYNOD__COMMAND__REPAIR__STEP__RECORD)
		return;
	depot_release(&t->c->depot, t->kv, in->task_id);
	if (!sync || !has_replaced(t->kv, in->task_id, &r) ||
	    r.id == reported_id)
		return;
	const struct control_note note = {
		.type = "rows_journaled",
		.time_us = in->time_us,
		.about = {.sync = sync->name,
			  .connection = catalog_name(
				  world.catalog, task_connection(in->task_id),
				  "?")}};

	control_say(t, &note,
		    "sync %s is overwriting or deleting rows in %s; "
		    "see the old rows with synodctl repair journal %" PRIu64,
		    sync->name, note.about.connection, r.id);
}

void control_take_repair(struct control_turn *t,
			 const Synod__Command__Repair *in)
{
	const struct ledger_world world = control_world(t);
	const bool is_start = in->step == SYNOD__COMMAND__REPAIR__STEP__START;
	struct repair_record r;
	struct err e = {0};

	if (in->step >= SYNOD__COMMAND__REPAIR__STEP__BASELINE) {
		take_replaced(t, in);
		return;
	}
	if (repair_take(&t->c->ledger, &world, in, &e)) {
		control_refuse(t, e.code, "%s", e.text);
		return;
	}
	t->c->has_outcome = true;
	t->changed |= CONTROL_CHANGED_LEDGER;
	if (in->step == SYNOD__COMMAND__REPAIR__STEP__WRITE)
		depot_release(&t->c->depot, t->kv, in->task_id);
	if (repair_journal_get(t->kv, is_start ? t->index : in->id, &r) &&
	    (is_start || in->step == SYNOD__COMMAND__REPAIR__STEP__CONFIRM ||
	     r.n_pending == 0))
		say_repair(t, &r, in->time_us);
}

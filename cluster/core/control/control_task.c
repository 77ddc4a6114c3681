/* What is declared, and who works on it. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/alerts/loss.h"
#include "cluster/core/control/command.h"
#include "cluster/core/control/control_hold.h"
#include "cluster/core/control/control_internal.h"
#include "cluster/core/definitions/definition.h"
#include "cluster/core/definitions/migration.h"
#include "cluster/core/definitions/revision.h"
#include "cluster/core/definitions/table_version.h"
#include "cluster/core/delivery/activity.h"
#include "cluster/core/delivery/backlog.h"
#include "cluster/core/delivery/dry_run.h"
#include "cluster/core/delivery/gap_decision.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/delivery/key_index.h"
#include "cluster/core/delivery/snapshot.h"
#include "cluster/core/delivery/sync_hold.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/expiry/removal.h"
#include "cluster/core/ledger/erasure/erasure.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/security/scrub.h"
#include "cluster/core/storage/connector_state.h"
#include "cluster/core/tasks/tasks_internal.h"
#include "proto/level.h"

/* The catalog is no longer what the kv says: read it, let the ledger follow. */
static void reload_catalog(struct control_turn *t)
{
	struct control *c = t->c;
	struct catalog *before = c->catalog;

	c->catalog = catalog_load(t->kv);
	c->n_old_tables = catalog_old_tables(c->catalog);
	struct ledger_world world = control_world(t);
	activity_follow(&world, before);
	ledger_follow(&c->ledger, &world);
	ledger_part(&c->ledger, &world, before);
	/* This must see the comparisons that were due before the revision. */
	dry_run_follow(t, before);
	resync_follow_catalog(&world, before);
	loss_follow(&world);
	migration_follow(&world);
	catalog_free(before);
	t->changed |= CONTROL_CHANGED_LEDGER;
}

/* -- the floor ------------------------------------------------------------- */
/* What every apply task is beyond needs no outcome and no dropped table any
 * more. The slack is for targets that lost their last transactions; where the
 * large values of so many entries take too much, there is none. */
void control_move_floor(struct control_turn *t)
{
	struct control *c = t->c;
	uint64_t low = tasks_low_index(&c->tasks);

	if (low > t->index)
		low = t->index; /* there are no apply tasks */
	uint64_t slack = c->depot.bytes > LIMIT_DEPOT_BYTES ? 0 : CONTROL_SLACK;
	if (low > slack)
		control_raise_floor(t, low - slack);
	/* The state cannot tell which large values of earlier entries belong to
	 * erased rows, so it releases all of them early. */
	if (c->has_erasures && c->depot.n) {
		const uint64_t erased = erasure_last_index(t->kv);

		control_raise_floor(t, low < erased ? low : erased);
	}
}

void control_shorten_slack(struct control_turn *t, uint64_t floor)
{
	const uint64_t low = tasks_low_index(&t->c->tasks);

	if (floor < t->index)
		control_raise_floor(t, floor < low ? floor : low);
}

void control_raise_floor(struct control_turn *t, uint64_t floor)
{
	struct control *c = t->c;
	uint8_t buf[8];

	if (floor <= c->floor)
		return;
	c->floor = floor;
	put_u64(buf, c->floor);
	key_put(t->kv, key_table(KEY_FLOOR), (struct bytes){buf, sizeof(buf)});
	if (c->n_old_tables && revision_purge(t->kv, c->catalog, c->floor))
		reload_catalog(t);
}

void control_set_ceilings(struct control_turn *t, uint64_t born_from)
{
	if (t->c->level < LEVEL_CEILING || t->c->tasks.n == 0)
		return;
	tasks_set_ceilings(&t->c->tasks, t->kv, t->index, born_from);
	t->changed |= CONTROL_CHANGED_TASKS;
}

/* -- revisions ------------------------------------------------------------- */
/* What a node could not reach under another address or name may be in reach
 * now. */
static void forget_reach(struct control_turn *t, const struct catalog *before,
			 const struct catalog *after)
{
	for (uint32_t id = 1; id <= CATALOG_CONNECTIONS; id++) {
		const Synod__Definition__Connection *old =
			catalog_connection(before, id);
		const Synod__Definition__Connection *now =
			catalog_connection(after, id);

		if (old && now && !definition_same(&old->base, &now->base))
			tasks_forget_reach(&t->c->tasks, t->kv, id);
	}
}

/* What a task has brought that is no more nobody will name. */
static void follow_cargo(struct control_turn *t)
{
	uint32_t id = 0;

	while (t->c->depot.n && depot_next_task(t->kv, id, &id))
		if (!tasks_find(&t->c->tasks, id))
			depot_release(&t->c->depot, t->kv, id);
}

void control_take_revision(struct control_turn *t,
			   const Synod__Command__Revision *in)
{
	struct control *c = t->c;
	struct revision r;
	struct err e = {0};

	removal_prepare_revision(t);
	if (revision_take(t->kv, c->catalog, t->index, in, &e)) {
		control_refuse(t, e.code, "%s", e.text);
		return;
	}
	struct catalog *after = catalog_load(t->kv);
	const struct write_gate_revision gates = {c->catalog, after, t->index,
						  in->time_us, c->floor};

	CHECK(revision_read(t->kv, catalog_revision(after), &r));
	revision_expire(t->kv, c->level);
	if (c->level >= LEVEL_COMPLETE_LOG)
		table_versions_follow(t->kv, c->catalog, after, &r);
	loss_note_revision(t, after, in->time_us);
	write_gates_follow(t->kv, &gates);
	forget_reach(t, c->catalog, after);
	tasks_follow(&c->tasks, t->kv, after, t->index);
	control_set_ceilings(t, t->index);
	follow_cargo(t);
	connector_state_follow(t->kv, after, t->index);
	c->has_state_garbage = connector_state_has_garbage(t->kv);
	catalog_free(after);
	reload_catalog(t);
	control_follow_holds(t, in->time_us);
	control_follow_alerts(t);
	snapshot_follow(t, in->time_us);
	key_index_follow(t);
	gap_decision_follow(t);
	backlog_follow(t, in->time_us);
	removal_take_revision(t, in);
	t->changed |= CONTROL_CHANGED_DEFINITION | CONTROL_CHANGED_TASKS;
	struct control_note note = {.type = "revision_applied",
				    .time_us = in->time_us};
	control_say(t, &note, "revision %" PRIu32 "%s%s: %s%s%s", r.number,
		    r.author[0] ? " by " : "", r.author, r.change,
		    r.message[0] ? "; " : "", r.message);
	control_move_floor(t);
}

/* -- tasks ----------------------------------------------------------------- */
/* Only the pin changes: the task keeps its owner and its epoch. */
static void take_pin(struct control_turn *t, const Synod__Command__Assign *in)
{
	const uint64_t node_id = in->unpins ? 0 : in->node_id;
	struct control_note note = {.type = node_id ? "task_pinned"
						    : "task_unpinned",
				    .node_id = node_id,
				    .time_us = in->time_us};
	char name[CONTROL_TASK_NAME_MAX];

	if (!tasks_find(&t->c->tasks, in->task_id)) {
		control_refuse(
			t, ERR_NOTFOUND,
			"the task does not exist; the request was ignored");
		return;
	}
	tasks_pin(&t->c->tasks, t->kv, t->c->catalog, in->task_id, node_id);
	t->changed |= CONTROL_CHANGED_TASKS;
	control_say(t, &note, "%s%s%s",
		    task_name(t->c->catalog, in->task_id, name, sizeof(name)),
		    in->author[0] ? " by " : "", in->author);
}

void control_take_assign(struct control_turn *t,
			 const Synod__Command__Assign *in)
{
	const struct task *task = tasks_find(&t->c->tasks, in->task_id);
	uint64_t from = task ? task->node_id : 0;
	char name[CONTROL_TASK_NAME_MAX], old[LIMIT_NAME_BYTES + 8] = "";
	struct control_member m;

	if (in->unpins || (in->pins && from && from == in->node_id)) {
		take_pin(t, in);
		return;
	}
	if (!tasks_take_assign(&t->c->tasks, t->kv, t->index, in)) {
		control_refuse(t, ERR_CHANGED,
			       "the task was reassigned concurrently; synodctl "
			       "status shows where it runs");
		return;
	}
	if (catalog_uses_adapter(t->c->catalog, task_connection(in->task_id)))
		tasks_take_along(&t->c->tasks, t->kv, t->index, in);
	if (in->pins)
		tasks_pin(&t->c->tasks, t->kv, t->c->catalog, in->task_id,
			  in->node_id);
	t->changed |= CONTROL_CHANGED_TASKS;
	if (from && control_member(t->kv, from, &m))
		snprintf(old, sizeof(old), " from %s", m.name);
	struct control_note note = {.type = "task_assigned",
				    .node_id = in->node_id,
				    .time_us = in->time_us,
				    .detect_us = in->detect_us,
				    .elect_us = in->elect_us};
	task_name(t->c->catalog, in->task_id, name, sizeof(name));
	control_say(t, &note, "%s%s: %s%s%s, epoch %" PRIu64, name, old,
		    in->reason[0] ? in->reason : "?",
		    in->author[0] ? " by " : "", in->author, t->index);
}

void control_take_checkpoint(struct control_turn *t,
			     const Synod__Command__Checkpoint *in)
{
	const struct task *task = tasks_find(&t->c->tasks, in->task_id);
	const bool is_rewound = task && in->applied < task->applied;

	/* Nobody can have looked through what is not there yet. */
	if (in->upto > t->index ||
	    !tasks_take_checkpoint(&t->c->tasks, t->kv, t->index, in)) {
		control_refuse(t, ERR_FENCED,
			       "the checkpoint is not from the current owner "
			       "of the task; it was ignored, which is normal "
			       "after a failover");
		return;
	}
	t->changed |= CONTROL_CHANGED_PROGRESS;
	struct ledger_world world = control_world(t);
	/* A letter stays as long as the target may lose its replay. */
	ledger_checkpoint(&t->c->ledger, &world, in->task_id,
			  in->safe_upto ? in->safe_upto : in->upto);
	key_index_tidy(t);
	control_move_floor(t);
	control_prune_holds(t, in->task_id);
	control_forget(t);
	/* Last, because moving the floor can clear the entry's outcome. */
	backlog_take_checkpoint(t, in, is_rewound);
}

/* From the assignment until its owner began, by two nodes' clocks; no more than
 * a hint where they differ. */
static uint64_t assign_us(const struct task *task,
			  const Synod__Command__TaskReport *in)
{
	if (in->time_us < task->assigned_us)
		return 0;
	uint64_t all = (uint64_t)in->time_us - (uint64_t)task->assigned_us;
	return all < in->first_change_us ? 0 : all - in->first_change_us;
}

void control_take_report(struct control_turn *t,
			 const Synod__Command__TaskReport *in)
{
	const struct task *task = tasks_find(&t->c->tasks, in->task_id);
	bool was_working = task && task->first_change_us;
	const bool had_ceiling = task && task->ceiling;
	char name[CONTROL_TASK_NAME_MAX];

	if (!tasks_take_report(&t->c->tasks, t->kv, in)) {
		control_refuse(
			t, ERR_FENCED,
			"the report is not from the current owner of the task; "
			"it was ignored, which is normal after a failover");
		return;
	}
	t->changed |= CONTROL_CHANGED_PROGRESS;
	/* Wakes the tasks that wait for the entries above the ceiling. */
	if (had_ceiling && !task->ceiling)
		t->changed |= CONTROL_CHANGED_LEDGER;
	if (!in->first_change_us || was_working)
		return;
	struct control_note note = {.type = "task_working",
				    .node_id = task->node_id,
				    .time_us = in->time_us,
				    .detect_us = task->detect_us,
				    .elect_us = task->elect_us,
				    .assign_us = assign_us(task, in),
				    .first_change_us = in->first_change_us};
	task_name(t->c->catalog, in->task_id, name, sizeof(name));
	control_say(t, &note,
		    "%s: first change after %" PRIu64 " ms, epoch %" PRIu64,
		    name, (in->first_change_us + 999) / 1000, in->epoch);
}

void control_take_reach(struct control_turn *t, const Synod__Command__Reach *in)
{
	struct tasks *tasks = &t->c->tasks;
	bool was = tasks_is_reachable(tasks, in->node_id, in->connection_id);

	if (!catalog_connection(t->c->catalog, in->connection_id) ||
	    !tasks_take_reach(tasks, t->kv, in)) {
		control_refuse(t, ERR_NOTFOUND,
			       "the connection does not exist; see synodctl "
			       "connection list");
		return;
	}
	t->changed |= CONTROL_CHANGED_TASKS;
	if (was == (in->is_reachable != 0))
		return;
	struct control_note note = {
		.type = in->is_reachable ? "connection_reachable"
					 : "connection_unreachable",
		.node_id = in->node_id,
		.time_us = in->time_us,
		.about.connection =
			catalog_name(t->c->catalog, in->connection_id, "?")};
	control_say(t, &note, "%s", note.about.connection);
}

void control_take_drain(struct control_turn *t, const Synod__Command__Drain *in)
{
	bool was = tasks_is_drained(&t->c->tasks, in->node_id);

	if (!tasks_take_drain(&t->c->tasks, t->kv, in)) {
		control_refuse(t, ERR_LIMIT,
			       "no more nodes can be drained; undrain one "
			       "first (synodctl node list)");
		return;
	}
	t->changed |= CONTROL_CHANGED_TASKS;
	if (was == (in->is_drained != 0))
		return;
	struct control_note note = {.type = in->is_drained ? "node_drained"
							   : "node_undrained",
				    .node_id = in->node_id,
				    .time_us = in->time_us};
	control_say(t, &note, "%s%s%s%s", in->author[0] ? "by " : "",
		    in->author, in->author[0] ? ": " : "",
		    in->is_drained ? "its tasks are moving to other nodes"
				   : "it can be assigned tasks again");
}

/* -- pauses ---------------------------------------------------------------- */
/* was_blind: as tasks_pause.blind before this entry. */
static void follow_table_pause(struct control_turn *t,
			       const Synod__Command__Pause *in, bool was_paused,
			       bool was_blind)
{
	const struct ledger_world world = control_world(t);
	const bool has_holds = t->c->level >= LEVEL_COMPLETE_LOG;

	if (!in->is_paused) {
		control_retry_holds(t, in->table_id);
		if (was_paused)
			ledger_paused(&t->c->ledger, &world, in->table_id,
				      false);
		/* Changes may have been skipped, as with `load: none`. */
		if (has_holds ? was_blind : was_paused)
			verification_outdate(&world, in->table_id);
		return;
	}
	if (has_holds)
		control_hold_paused(t, in->table_id, in->time_us);
	else if (!was_paused)
		ledger_paused(&t->c->ledger, &world, in->table_id, true);
	if (has_holds ? !was_blind && !in->is_captured : !was_paused)
		precedence_pause(&world, in->table_id, in->connection_id);
}

/* PAUSE_MISSING, while an operator's pause still holds the table's backlog. */
enum { PAUSE_MISSING_HELD = ERR_LOCKED };

/* Once the migrated side has dropped a table, it no longer matters whether the
 * other sides can follow its earlier changes. */
static bool is_moot(const struct control_turn *t,
		    const struct catalog_table *table,
		    const Synod__Command__Pause *in,
		    const struct tasks_pause *old)
{
	const uint32_t migrated_id = table->sync->mirrored_id;

	return t->c->level >= LEVEL_DEPLOYS && in->is_paused &&
	       in->code == ERR_SCHEMA && pause_is_missing(old->code) &&
	       migrated_id && in->connection_id != migrated_id &&
	       (old->blind & catalog_bit(migrated_id));
}

/* A drop must not release changes that wait for an operator, so an earlier
 * pause keeps its cause. */
static bool store_pause(struct control_turn *t, const Synod__Command__Pause *in,
			const struct tasks_pause *old)
{
	const struct catalog_table *table =
		catalog_current(t->c->catalog, in->table_id);
	Synod__Command__Pause pause = *in;

	if (!old || !table || t->c->level < LEVEL_COMPLETE_LOG)
		return tasks_take_pause(&t->c->tasks, t->kv, in);
	const bool is_drop = holds_drain_in_pause(table, in->code);

	if (is_drop && in->code == PAUSE_MISSING && !old->code) {
		pause.code = PAUSE_MISSING_HELD;
	} else if (!in->is_paused && old->code == PAUSE_MISSING_HELD) {
		/* Only delivery resumes. Capture would try to resynchronize the
		 * table, and report a loss although it has read everything. */
		pause.is_paused = true;
		pause.code = PAUSE_MISSING;
		pause.connection_id = old->connection_id;
		pause.reason = command_text(old->reason);
	} else if (is_drop || is_moot(t, table, in, old)) {
		pause.code = old->code;
		pause.reason = command_text(old->reason);
		pause.column = command_text(old->column);
		pause.has_column = old->has_column;
		pause.is_for_rebuild = old->is_for_rebuild;
	}
	return tasks_take_pause(&t->c->tasks, t->kv, &pause);
}

void control_take_pause(struct control_turn *t, const Synod__Command__Pause *in)
{
	const struct tasks_pause *old =
		tasks_pause_of(&t->c->tasks, in->sync_id, in->table_id);
	const bool was =
		in->table_id ? old != NULL
			     : tasks_is_paused(&t->c->tasks, in->sync_id, 0);
	const bool was_blind = old && old->blind;

	if (!in->table_id && !gap_decision_take_pause(t, in))
		return;
	if (!tasks_may_pause(t->c->catalog, in->sync_id, in->table_id) ||
	    !store_pause(t, in, old)) {
		control_refuse(t, ERR_NOTFOUND,
			       "the sync or table does not exist; see synodctl "
			       "sync list");
		return;
	}
	t->changed |= CONTROL_CHANGED_TASKS;
	const struct ledger_world world = control_world(t);

	resync_follow_pause(&world, in, was);
	sync_hold_take_resume(t, in);
	if (in->table_id)
		follow_table_pause(t, in, was, was_blind);
	if (was == (in->is_paused != 0))
		return;
	struct control_note note = {.type = in->is_paused ? "sync_paused"
							  : "sync_resumed",
				    .time_us = in->time_us};
	const struct catalog_table *table =
		in->table_id ? catalog_table(t->c->catalog, in->table_id)
			     : NULL;
	note.about.sync = catalog_sync(t->c->catalog, in->sync_id)->name;
	note.about.table = table ? table->table->name : NULL;
	if (in->connection_id)
		note.about.connection =
			catalog_name(t->c->catalog, in->connection_id, "?");
	control_say(t, &note, "%s%s%s%s%s%s%s%s%s", note.about.sync,
		    table ? ", table " : "", table ? table->table->name : "",
		    in->author[0] ? " by " : "", in->author,
		    in->reason[0] ? ": " : "",
		    SCRUB_TEXT(t->c->catalog, in->code, in->reason),
		    in->merges      ? ": the sides are merged"
		    : in->winner_id ? ": the winner is "
				    : "",
		    catalog_name(t->c->catalog, in->winner_id, ""));
}

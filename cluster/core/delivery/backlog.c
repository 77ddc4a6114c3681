#include "cluster/core/delivery/backlog.h"

#include <inttypes.h>

#include "cluster/core/alerts/loss.h"
#include "cluster/core/control/control_erasure.h"
#include "cluster/core/control/control_internal.h"
#include "cluster/core/delivery/activity.h"
#include "cluster/core/delivery/backlog_side.h"
#include "cluster/core/delivery/delivery_key.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/delivery/key_index.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/tasks/tasks_internal.h"
#include "proto/level.h"

enum {
	ENTRY_HEADER_BYTES = 32,
	PRUNED_OFFSETS = 16, /* for each one that is added */
	MIB_SHIFT = 20,
};

/* -- readers --------------------------------------------------------------- */
bool backlog_may_skip(const Synod__Definition__Sync *sync)
{
	return sync->skips_backlog && !sync_is_shadow(sync);
}

/* The rest is for the store's overhead and for the entries that Raft keeps. */
uint64_t backlog_limit(const Synod__Definition__Sync *sync, uint64_t log_quota)
{
	const uint64_t most = log_quota / 3 * 2;

	return sync->backlog_limit && sync->backlog_limit < most
		       ? sync->backlog_limit
		       : most;
}

uint64_t backlog_bytes_after(const struct kv *kv, uint64_t index)
{
	struct delivery_key at = {DELIVERY_OFFSET, 0, index};
	struct control_summary summary;
	struct bytes v;

	control_summary(kv, &summary);
	return delivery_key_next(kv, &at, &v)
		       ? summary.log_bytes - get_u64(v.data)
		       : 0;
}

enum backlog_state backlog_state_of(const struct kv *kv, uint32_t task_id)
{
	const uint64_t state = delivery_key_get(
		kv, delivery_key(DELIVERY_BACKLOG, task_id, 0));

	CHECK(state < BACKLOG__N);
	return (enum backlog_state)state;
}

uint64_t backlog_skipped_since(const struct kv *kv, uint32_t table_id,
			       uint32_t connection_id)
{
	struct delivery_key at = {DELIVERY_SKIP, table_id, 0};
	uint64_t since = 0;
	struct bytes v;

	while (delivery_key_next(kv, &at, &v) && at.id == table_id)
		if ((!connection_id || at.number == connection_id) &&
		    (!since || get_u64(v.data) < since))
			since = get_u64(v.data);
	return since;
}

/* -- tables ---------------------------------------------------------------- */
/* One way; backlog_side.h has the other tables. */
static bool is_written_by(const struct catalog_table *table, uint32_t task_id)
{
	return !table->is_two_way && table->sync->id == task_sync(task_id) &&
	       (table->targets & catalog_bit(task_connection(task_id)));
}

static struct resync_replica copy_of(const struct catalog_table *table,
				     uint32_t task_id)
{
	return (struct resync_replica){.table_id = table->table->id,
				       .connection_id =
					       task_connection(task_id)};
}

static struct key skip_key(struct resync_replica copy)
{
	return delivery_key(DELIVERY_SKIP, copy.table_id, copy.connection_id);
}

/* An earlier skip that is not made up for yet stays in force. */
static void note_skip(const struct ledger_world *w, struct resync_replica copy,
		      uint64_t since)
{
	const struct key k = skip_key(copy);
	const uint64_t earlier = delivery_key_get(w->kv, k);

	CHECK(since > 0);
	if (!earlier || since < earlier)
		delivery_key_put(w->kv, k, since);
}

/* Nothing resynchronizes a table that is no longer in force, unless it is
 * one-way and has a successor. */
static void forget_removed_tables(const struct ledger_world *w, int64_t time_us)
{
	struct delivery_key at = {.record = DELIVERY_SKIP};
	struct bytes v;

	while (delivery_key_next(w->kv, &at, &v)) {
		const struct catalog_table *table =
			catalog_table(w->catalog, at.id);
		const struct loss loss = {.table_id = at.id,
					  .connection_id = (uint32_t)at.number,
					  .time_us = time_us};
		const bool is_target =
			catalog_side(table, loss.connection_id) &&
			tasks_find(w->tasks, task_apply_id(table->sync->id,
							   loss.connection_id));

		if (is_target && table->is_current)
			continue;
		const uint64_t since = get_u64(v.data);

		delivery_key_del(w->kv, at);
		if (is_target && table->successor_id && !table->is_two_way)
			note_skip(w,
				  (struct resync_replica){table->successor_id,
							  loss.connection_id,
							  0},
				  since);
		else if (is_target)
			(void)loss_raise(
				w, &loss,
				"changes were skipped at the backlog limit, "
				"and the table was removed or redefined before it was resynchronized");
	}
}

/* -- tasks ----------------------------------------------------------------- */
static void set_state(const struct kv *kv, uint32_t task_id,
		      enum backlog_state state)
{
	const struct key k = delivery_key(DELIVERY_BACKLOG, task_id, 0);

	if (state == BACKLOG_OK)
		key_del(kv, k);
	else
		delivery_key_put(kv, k, state);
}

/* The holds of a bidirectional table tell what the side has when it returns. */
static void advance_task(struct control_turn *t, uint32_t task_id)
{
	struct hold *holds;

	tasks_start_after(&t->c->tasks, t->kv, task_id, t->index - 1);
	for (size_t i = holds_of_task(&t->c->tasks, task_id, &holds);
	     i-- > 0;) {
		const struct catalog_table *table =
			catalog_current(t->c->catalog, holds[i].table_id);

		if (!table || !table->is_two_way)
			holds_abandon(&t->c->tasks, t->kv, task_id,
				      holds[i].table_id, t->index - 1);
	}
	t->changed |= CONTROL_CHANGED_PROGRESS;
}

/* A new epoch makes the owner start the task again, at the end of the log. */
static void restart_task(struct control_turn *t, uint32_t task_id,
			 int64_t time_us)
{
	const struct task *task = tasks_find(&t->c->tasks, task_id);
	Synod__Command__Assign assign;

	synod__command__assign__init(&assign);
	assign.task_id = task_id;
	assign.node_id = task->node_id;
	assign.expected_epoch = task->epoch;
	assign.time_us = time_us;
	CHECK(tasks_take_assign(&t->c->tasks, t->kv, t->index, &assign));
	advance_task(t, task_id);
	t->changed |= CONTROL_CHANGED_TASKS;
}

/* Returns false only if the skipped target lacks nothing of the table. */
static bool is_missed(const struct kv *kv, struct resync_replica copy)
{
	return resync_replica_requested(kv, copy) ||
	       activity_is_after(kv, copy.table_id,
				 delivery_key_get(kv, skip_key(copy)));
}

/* A quiet table must be compared too if a missed change would have cascaded to
 * it, or if the repair of its parent can. */
static void spread_cascades(const struct ledger_world *w,
			    const Synod__Command__Checkpoint *in)
{
	for (bool has_more = true; has_more;) {
		has_more = false;
		for (size_t i = 0; i + 1 < in->n_cascades; i += 2) {
			const struct catalog_table *parent =
				catalog_current(w->catalog, in->cascades[i]);
			const struct catalog_table *child = catalog_current(
				w->catalog, in->cascades[i + 1]);

			if (!child || !is_written_by(child, in->task_id) ||
			    is_missed(w->kv, copy_of(child, in->task_id)) ||
			    (parent &&
			     !is_missed(w->kv, copy_of(parent, in->task_id))))
				continue;
			activity_note(w, child->table->id);
			has_more |=
				is_missed(w->kv, copy_of(child, in->task_id));
		}
	}
}

/* With is_selective, the tables that have missed nothing are not compared. */
static void resume_task(struct control_turn *t, uint32_t task_id,
			bool is_selective, int64_t time_us)
{
	const struct ledger_world w = control_world(t);
	const struct catalog_table *table;

	for (size_t i = 0; (table = catalog_at(w.catalog, i)); i++) {
		const struct resync_replica copy = copy_of(table, task_id);

		if (!table->is_current || !is_written_by(table, task_id))
			continue;
		if (is_selective && !is_missed(t->kv, copy))
			key_del(t->kv, skip_key(copy));
		else
			resync_replica_request(&w, copy);
	}
	set_state(t->kv, task_id, BACKLOG_OK);
	restart_task(t, task_id, time_us);
}

static void release_log(struct control_turn *t)
{
	control_move_floor(t);
	key_index_tidy(t);
}

/* Call this before the task's position and holds change. */
static void note_skipped_erasures(struct control_turn *t,
				  const Synod__Command__Backlog *in,
				  uint64_t own)
{
	const struct catalog_table *table;

	for (size_t i = 0; (table = catalog_at(t->c->catalog, i)); i++) {
		const uint64_t since = holds_position(&t->c->tasks, in->task_id,
						      table->table->id, own);

		if (table->sync->id == task_sync(in->task_id) &&
		    since <= in->low_index)
			control_skip_erasures(t, in, table->table->id, since);
	}
}

/* Skips all tables if the task itself is no further than in->low_index, and
 * otherwise its held tables that are not. False: there are none. */
static bool skip_backlog(struct control_turn *t,
			 const Synod__Command__Backlog *in)
{
	const struct ledger_world w = control_world(t);
	const uint64_t own = task_low_index(tasks_find(w.tasks, in->task_id));
	const bool is_whole = own <= in->low_index;
	const struct catalog_table *table;

	if (t->c->has_erasures)
		note_skipped_erasures(t, in, own);
	bool has_any = is_whole || backlog_side_skip_holds(t, in);

	for (size_t i = 0; (table = catalog_at(w.catalog, i)); i++) {
		struct resync_replica copy = copy_of(table, in->task_id);
		const uint64_t since = holds_position(w.tasks, in->task_id,
						      copy.table_id, own);

		if (!is_written_by(table, in->task_id) || since > in->low_index)
			continue;
		has_any = true;
		holds_abandon(&t->c->tasks, t->kv, in->task_id, copy.table_id,
			      t->index - 1);
		if (!table->is_current && since >= table->dropped_at)
			continue;
		if (table->successor_id)
			copy.table_id = table->successor_id;
		note_skip(&w, copy, since ? since : 1);
		if (!catalog_side(catalog_current(w.catalog, copy.table_id),
				  copy.connection_id))
			continue;
		verification_outdate(&w, copy.table_id);
		/* A comparison in progress must not count as this one, but it
		 * remains due. */
		if (resync_replica_requested(t->kv, copy))
			activity_note(&w, copy.table_id);
		if (is_whole)
			resync_replica_cancel(&w, copy);
		else
			resync_replica_request(&w, copy);
	}
	if (!has_any)
		return false;
	forget_removed_tables(&w, in->time_us);
	set_state(t->kv, in->task_id, is_whole ? BACKLOG_SKIPPED : BACKLOG_OK);
	if (is_whole) {
		backlog_side_skip_task(t, in->task_id);
		restart_task(t, in->task_id, in->time_us);
	}
	t->changed |= CONTROL_CHANGED_TASKS;
	return true;
}

/* -- commands -------------------------------------------------------------- */
static void say_backlog(struct control_turn *t,
			const Synod__Command__Backlog *in, const char *type,
			const char *effect)
{
	const struct catalog *c = t->c->catalog;
	const struct control_note note = {
		.type = type,
		.time_us = in->time_us,
		.about = {
			.connection = catalog_name(
				c, task_connection(in->task_id), "?"),
			.sync = catalog_sync(c, task_sync(in->task_id))->name}};

	control_say(t, &note,
		    "%s: the backlog of %s is %" PRIu64 " MiB (limit %" PRIu64
		    " MiB); %s",
		    note.about.sync, note.about.connection,
		    in->bytes >> MIB_SHIFT, in->limit >> MIB_SHIFT, effect);
}

static bool take_step(struct control_turn *t, const Synod__Command__Backlog *in)
{
	const enum backlog_state state = backlog_state_of(t->kv, in->task_id);
	const Synod__Definition__Sync *sync =
		catalog_sync(t->c->catalog, task_sync(in->task_id));
	const bool may_skip =
		backlog_may_skip(sync) &&
		!backlog_side_must_hold(t->kv, t->c->catalog, &t->c->tasks,
					in->task_id);

	switch (in->step) {
	case SYNOD__COMMAND__BACKLOG__STEP__WARN:
		if (state != BACKLOG_OK)
			return false;
		set_state(t->kv, in->task_id, BACKLOG_WARNING);
		say_backlog(
			t, in, "backlog_warning",
			may_skip
				? "at the limit it is skipped only if the target is failing, paused or stuck"
				: "all capture stops if it fills the log");
		return true;
	case SYNOD__COMMAND__BACKLOG__STEP__CLEAR:
		if (state != BACKLOG_WARNING)
			return false;
		set_state(t->kv, in->task_id, BACKLOG_OK);
		say_backlog(t, in, "backlog_cleared", "no action is needed");
		return true;
	default:
		if (state == BACKLOG_SKIPPED || !may_skip ||
		    !skip_backlog(t, in))
			return false;
		say_backlog(
			t, in, "backlog_skipped",
			"it was skipped, and the tables that missed changes are resynchronized when they can be written again");
		release_log(t);
		return true;
	}
}

void backlog_take(struct control_turn *t, const Synod__Command__Backlog *in)
{
	if (t->c->level < LEVEL_COMPLETE_LOG ||
	    task_kind(in->task_id) != TASK_APPLY ||
	    !tasks_find(&t->c->tasks, in->task_id) || !take_step(t, in))
		control_refuse(
			t, ERR_CHANGED,
			"the target's backlog has changed; "
			"the request was ignored, and no action is needed");
}

/* The target may lack changes from before its position in any table. */
static void note_rewind(const struct ledger_world *w, uint32_t task_id)
{
	const struct catalog_table *table;

	for (size_t i = 0; (table = catalog_at(w->catalog, i)); i++)
		if (is_written_by(table, task_id))
			activity_note(w, table->table->id);
}

/* A task announces itself after it has opened its target, and before it writes
 * anything. An ordinary checkpoint can precede that, and show a rewind first.
 */
void backlog_take_checkpoint(struct control_turn *t,
			     const Synod__Command__Checkpoint *in,
			     bool is_rewound)
{
	const struct ledger_world w = control_world(t);
	const bool is_skipped =
		(in->is_begin || is_rewound) &&
		backlog_state_of(t->kv, in->task_id) == BACKLOG_SKIPPED;
	const bool is_selective = w.level >= LEVEL_ACTIVITY && in->has_cascades;

	if (is_skipped && is_rewound)
		note_rewind(&w, in->task_id);
	if (is_skipped && in->is_begin) {
		if (is_selective)
			spread_cascades(&w, in);
		resume_task(t, in->task_id, is_selective, in->time_us);
		backlog_side_resume(t, in);
	}
	backlog_side_continue(t, in->task_id);
}

void backlog_take_resynced(struct control_turn *t,
			   const Synod__Command__Mended *in)
{
	const struct catalog_table *table =
		catalog_table(t->c->catalog, in->table_id);
	const struct key k =
		delivery_key(DELIVERY_SKIP, in->table_id, in->connection_id);

	if (table && !table->is_two_way && delivery_key_get(t->kv, k) &&
	    backlog_state_of(
		    t->kv, task_apply_id(table->sync->id, in->connection_id)) !=
		    BACKLOG_SKIPPED)
		key_del(t->kv, k);
}

static void follow_skipped(struct control_turn *t, uint32_t task_id,
			   int64_t time_us)
{
	const struct ledger_world w = control_world(t);
	const Synod__Definition__Sync *sync =
		catalog_sync(w.catalog, task_sync(task_id));
	const struct catalog_table *table;

	for (size_t i = 0; (table = catalog_at(w.catalog, i)); i++)
		if (table->is_current && is_written_by(table, task_id))
			note_skip(&w, copy_of(table, task_id), t->index);
	backlog_side_skip_task(t, task_id);
	/* Such a task must read every entry from here on. */
	if (sync_is_shadow(sync))
		resume_task(t, task_id, false, time_us);
}

void backlog_follow(struct control_turn *t, int64_t time_us)
{
	const struct ledger_world w = control_world(t);
	struct delivery_key at = {.record = DELIVERY_BACKLOG};
	struct delivery_key patch = {.record = DELIVERY_PATCH};
	struct bytes v;

	forget_removed_tables(&w, time_us);
	while (delivery_key_next(t->kv, &patch, &v))
		if (!catalog_current(w.catalog, patch.id))
			delivery_key_del(t->kv, patch);
	while (delivery_key_next(t->kv, &at, &v))
		if (!tasks_find(w.tasks, at.id))
			delivery_key_del(t->kv, at);
		else if (get_u64(v.data) == BACKLOG_SKIPPED)
			follow_skipped(t, at.id, time_us);
}

/* -- offsets --------------------------------------------------------------- */
static void prune_offsets(const struct control_turn *t)
{
	const uint64_t low = tasks_low_index(&t->c->tasks);
	struct delivery_key at = {.record = DELIVERY_OFFSET};
	struct bytes v;

	for (size_t n = 0;
	     n < PRUNED_OFFSETS && delivery_key_next(t->kv, &at, &v) &&
	     at.number <= low;
	     n++)
		delivery_key_del(t->kv, at);
}

static void advance_skipped_tasks(struct control_turn *t)
{
	struct delivery_key at = {.record = DELIVERY_BACKLOG};
	bool has_any = false;
	struct bytes v;

	while (delivery_key_next(t->kv, &at, &v)) {
		if (get_u64(v.data) != BACKLOG_SKIPPED)
			continue;
		advance_task(t, at.id);
		has_any = true;
	}
	if (has_any)
		release_log(t);
}

void backlog_count(struct control_turn *t, size_t bytes)
{
	const uint64_t offset = t->c->summary.log_bytes;
	const uint64_t end = offset + ENTRY_HEADER_BYTES + bytes;

	if (t->c->level < LEVEL_COMPLETE_LOG || t->c->tasks.n == 0)
		return;
	t->c->summary.log_bytes = end;
	if (offset / BACKLOG_GRAIN_BYTES == end / BACKLOG_GRAIN_BYTES)
		return;
	delivery_key_put(t->kv, delivery_key(DELIVERY_OFFSET, 0, t->index),
			 offset);
	advance_skipped_tasks(t);
	prune_offsets(t);
}

#include "cluster/core/control/control_hold.h"

#include <string.h>

#include "cluster/core/delivery/backlog_side.h"
#include "cluster/core/delivery/dry_run.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/security/scrub.h"
#include "cluster/core/tasks/tasks_internal.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/rebuilt.h"

enum {
	/* Passed steps that are kept for a target that loses its last writes.
	 */
	STEPS_KEPT = 64,
	/* The last release includes at most so many entries that its task has
	 * not measured. */
	UNSEEN_ENTRIES_MAX = 1024,
};

static void save(struct control_turn *t, struct hold *h)
{
	h->version = t->index;
	hold_save(h, t->kv);
	t->changed |= CONTROL_CHANGED_PROGRESS | CONTROL_CHANGED_LEDGER;
}

static bool is_open(const struct hold *h)
{
	return h && h->n_steps && hold_last(h)->is_held;
}

static void clear_cause(struct hold *h)
{
	h->code = 0;
	h->awaited_id = 0;
	task_text_set(h->reason, "");
}

static void open_hold(struct hold *h, uint64_t index, int64_t time_us)
{
	hold_add_step(h, (struct hold_step){
				 .index = index, .to = index, .is_held = true});
	h->since_us = time_us;
	clear_cause(h);
}

/* Nothing is released for a table that was removed, or in shadow mode. Nor for
 * a rebuilt one. Its copy is loaded, or its comparison journals what these
 * changes wrote. */
static void end_if_unwanted(struct control_turn *t, struct hold *h)
{
	const struct catalog *catalog = t->c->catalog;
	const struct catalog_table *table = catalog_table(catalog, h->table_id);
	const Synod__Definition__Sync *sync =
		catalog_sync(catalog, task_sync(h->task_id));
	const Synod__Definition__Table *now =
		lookup_table_named(sync, table->table->name);
	const bool is_removed =
		!table->is_current && !table->successor_id &&
		(!now || rebuilt_from_own_rows(now) ||
		 now->sides[rebuilt_place(sync, now)]->replaces[0]);

	if (!is_open(h) || (!is_removed && !sync_is_shadow(sync)))
		return;
	if (!is_removed)
		dry_run_note_discard(t->kv, h->task_id);
	hold_add_step(h, (struct hold_step){.index = t->index});
	holds_abandon(&t->c->tasks, t->kv, h->task_id, h->table_id, t->index);
}

/* -- the requests of an apply task ----------------------------------------- */
/* A key change moves the pause to a new table ID, so a task that still runs the
 * previous revision does not see it. Only a begun transaction is completed. */
static bool is_step_allowed(const struct control_turn *t,
			    const Synod__Command__Hold *in, uint32_t table_id)
{
	const struct hold *h = holds_find(&t->c->tasks, in->task_id, table_id);

	return is_open(h) &&
	       (in->step == SYNOD__COMMAND__HOLD__STEP__ADVANCE ||
		hold_last(h)->is_part ||
		!holds_is_paused(&t->c->tasks, t->c->catalog, table_id));
}

static bool is_valid(const struct control_turn *t,
		     const Synod__Command__Hold *in)
{
	const struct tasks *tasks = &t->c->tasks;
	const struct task *task = tasks_find(tasks, in->task_id);
	const bool is_begin = in->step == SYNOD__COMMAND__HOLD__STEP__BEGIN;

	if (task_kind(in->task_id) != TASK_APPLY ||
	    !tasks_is_owner(tasks, in->task_id, in->epoch) ||
	    task->begun_index != in->begun_index ||
	    holds_version(tasks, in->task_id) != in->base_version ||
	    in->position >= t->index ||
	    (is_begin && (in->position < task->upto || in->n_table_ids != 1)))
		return false;
	for (size_t i = 0; i < in->n_table_ids; i++) {
		const uint32_t id = in->table_ids[i];
		const struct catalog_table *table =
			catalog_table(t->c->catalog, id);

		if (!table || table->sync->id != task_sync(in->task_id) ||
		    (i > 0 && id <= in->table_ids[i - 1]) ||
		    (!is_begin && !is_step_allowed(t, in, id)))
			return false;
	}
	return true;
}

static void cancel_steps_after(struct hold *h, uint64_t index)
{
	while (h->n_steps && hold_last(h)->index > index)
		h->n_steps--;
	if (h->n_steps)
		hold_last(h)->is_part = false;
	if (h->horizon > index)
		h->horizon = index;
}

static void say_held(struct control_turn *t, const Synod__Command__Hold *in)
{
	const struct catalog *catalog = t->c->catalog;
	const struct catalog_table *table =
		catalog_table(catalog, in->table_ids[0]);
	const struct control_note note = {
		.type = "table_held",
		.time_us = in->time_us,
		.about = {.connection = catalog_name(
				  catalog, task_connection(in->task_id), "?"),
			  .sync = table->sync->name,
			  .table = table->table->name}};

	control_say(t, &note, "%s: table %s is held for %s: %s",
		    note.about.sync, note.about.table, note.about.connection,
		    SCRUB_TEXT(t->c->catalog, in->code, in->reason));
}

/* The unwritten releases of the other held tables are canceled too, so that all
 * of them can catch up together. */
static void take_begin(struct control_turn *t, const Synod__Command__Hold *in)
{
	struct hold *h;

	for (size_t i = holds_of_task(&t->c->tasks, in->task_id, &h);
	     i-- > 0;) {
		const struct hold_step *s = hold_step_at(&h[i], in->position);

		if (!s || !s->is_held || s == hold_last(&h[i]))
			continue;
		cancel_steps_after(&h[i], in->position);
		save(t, &h[i]);
	}
	h = holds_add(&t->c->tasks, in->task_id, in->table_ids[0]);
	cancel_steps_after(h, in->position);
	if (!is_open(h)) {
		open_hold(h, in->position, in->time_us);
	} else if (hold_last(h)->is_release) {
		hold_add_step(h, (struct hold_step){.index = in->position,
						    .to = hold_last(h)->to,
						    .is_held = true});
	}
	if (in->cursor && in->cursor < hold_last(h)->to)
		hold_last(h)->to = in->cursor;
	if (h->code != in->code || h->awaited_id != in->awaited_id)
		say_held(t, in);
	h->code = in->code;
	h->awaited_id = in->awaited_id;
	task_text_set(h->reason, in->reason);
	save(t, h);
	end_if_unwanted(t, h);
}

static void take_release(struct control_turn *t, const Synod__Command__Hold *in,
			 struct hold *h)
{
	const bool is_last =
		in->step == SYNOD__COMMAND__HOLD__STEP__RELEASE_ALL &&
		t->index - in->position <= UNSEEN_ENTRIES_MAX;
	struct hold_step step = {
		.index = t->index,
		.from = hold_last(h)->to,
		.to = in->position,
		.is_release = true,
		.is_part = in->step == SYNOD__COMMAND__HOLD__STEP__RELEASE_PART,
		.is_held =
			!is_last || holds_is_paused(&t->c->tasks, t->c->catalog,
						    h->table_id)};

	if (!step.is_held)
		step.to = t->index;
	if (step.to < step.from)
		return;
	/* The task has written the previous one, or it would not ask. */
	if (h->code && hold_last(h)->is_release && !hold_last(h)->is_part)
		clear_cause(h);
	hold_add_step(h, step);
	save(t, h);
}

void control_take_hold(struct control_turn *t, const Synod__Command__Hold *in)
{
	if (!is_valid(t, in)) {
		control_refuse(
			t, ERR_CHANGED,
			"the request came from a former owner of the task, or its held tables have changed; "
			"it was ignored, and no action is needed");
		return;
	}
	if (in->step != SYNOD__COMMAND__HOLD__STEP__BEGIN &&
	    in->step != SYNOD__COMMAND__HOLD__STEP__ADVANCE &&
	    backlog_side_release(t, in))
		return;
	for (size_t i = 0; i < in->n_table_ids; i++) {
		struct hold *h =
			holds_find(&t->c->tasks, in->task_id, in->table_ids[i]);

		if (in->step == SYNOD__COMMAND__HOLD__STEP__BEGIN) {
			take_begin(t, in);
		} else if (in->step != SYNOD__COMMAND__HOLD__STEP__ADVANCE) {
			take_release(t, in, h);
		} else if (hold_last(h)->to < in->position) {
			hold_last(h)->to = in->position;
			save(t, h);
		}
	}
}

/* -- forgetting ------------------------------------------------------------ */
/* Finds a list of the ledger's rows that wait for the hold (ledger/turn.c). */
static bool find_waiters(const struct kv *kv, const struct hold *h,
			 struct bytes *key)
{
	struct key queue = key_of_u32(KEY_HELD_WAITERS, h->table_id);
	struct bytes value;

	key_u32(&queue, task_connection(h->task_id));
	return kv->seek(kv->ctx, key_bytes(&queue), false, key, &value) &&
	       key->len > queue.len &&
	       memcmp(key->data, queue.data, queue.len) == 0;
}

static void remove_hold(struct control_turn *t, struct hold *h)
{
	struct bytes key;

	while (find_waiters(t->kv, h, &key))
		ledger_delete_found(t->kv, key);
	holds_remove(&t->c->tasks, t->kv, h);
}

/* The oldest checkpoint that the target or its echoes may still be at. */
static uint64_t find_passed(const struct control_turn *t, const struct hold *h)
{
	const struct catalog_table *table =
		catalog_current(t->c->catalog, h->table_id);
	const uint64_t low =
		task_low_index(tasks_find(&t->c->tasks, h->task_id));

	if (!table || !table->is_two_way ||
	    !(table->sources & catalog_bit(task_connection(h->task_id))))
		return low;
	const uint64_t seen = ledger_seen(t->kv, h->task_id);

	return seen < low ? seen : low;
}

static void prune_hold(struct control_turn *t, struct hold *h)
{
	const struct hold_step *passed = hold_step_at(h, find_passed(t, h));
	struct bytes key;

	if (!catalog_table(t->c->catalog, h->table_id) ||
	    (passed && passed == hold_last(h) && !passed->is_held &&
	     passed->index <= t->c->floor && !find_waiters(t->kv, h, &key))) {
		remove_hold(t, h);
	} else if (passed && passed - h->steps > STEPS_KEPT) {
		const struct hold_step *first = passed - STEPS_KEPT;

		h->n_steps -= (size_t)(first - h->steps);
		h->horizon = first->index;
		memmove(h->steps, first, h->n_steps * sizeof *first);
		hold_save(h, t->kv);
	}
}

void control_prune_holds(struct control_turn *t, uint32_t task_id)
{
	struct hold *list;

	for (size_t i = holds_of_task(&t->c->tasks, task_id, &list); i-- > 0;)
		prune_hold(t, &list[i]);
}

/* -- pauses and revisions -------------------------------------------------- */
void control_hold_paused(struct control_turn *t, uint32_t table_id,
			 int64_t time_us)
{
	const struct catalog_table *table =
		catalog_current(t->c->catalog, table_id);

	if (!table || sync_is_shadow(table->sync))
		return;
	for (connection_set rest = table->targets; rest; rest &= rest - 1) {
		struct hold *h = holds_add(
			&t->c->tasks,
			task_apply_id(table->sync->id, connection_first(rest)),
			table->table->id);

		if (!is_open(h))
			open_hold(h, t->index, time_us);
		/* The new version also cancels a release that is in flight. */
		save(t, h);
	}
}

void control_follow_holds(struct control_turn *t, int64_t time_us)
{
	struct tasks *tasks = &t->c->tasks;

	if (t->c->level < LEVEL_COMPLETE_LOG)
		return;
	for (size_t i = tasks->n_holds; i-- > 0;)
		if (catalog_table(t->c->catalog, tasks->holds[i].table_id) &&
		    tasks_find(tasks, tasks->holds[i].task_id))
			end_if_unwanted(t, &tasks->holds[i]);
		else
			remove_hold(t, &tasks->holds[i]);
	for (size_t i = 0; i < tasks->n_pauses; i++)
		control_hold_paused(t, tasks->pauses[i].table_id, time_us);
}

void control_upgrade_pauses(struct control_turn *t, int64_t time_us)
{
	obstacles_upgrade(&t->c->tasks, t->kv, t->c->catalog);
	control_follow_holds(t, time_us);
}

void control_retry_holds(struct control_turn *t, uint32_t table_id)
{
	for (size_t i = 0; i < t->c->tasks.n_holds; i++) {
		struct hold *h = &t->c->tasks.holds[i];

		if (h->table_id != table_id || !is_open(h))
			continue;
		clear_cause(h);
		save(t, h);
	}
}

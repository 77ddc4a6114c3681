#include "cluster/core/delivery/backlog_side.h"

#include "cluster/core/alerts/loss.h"
#include "cluster/core/control/control_internal.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/row/skipped.h"

/* A walk over the task's bidirectional tables, children first. */
struct side_walk {
	struct ledger_world world;
	struct ledger_turn turn;
	uint32_t task_id, connection_id;
	const Synod__Definition__Sync *sync;
	size_t n_left;
	struct hold *hold; /* of turn.table, or NULL */
};

static void begin_walk(struct side_walk *x, struct control_turn *t,
		       uint32_t task_id)
{
	struct ledger *l = &t->c->ledger;

	memory_load(l, t->kv);
	*x = (struct side_walk){
		.world = control_world(t),
		.turn = {.l = l, .m = l->memory, .w = &x->world},
		.task_id = task_id,
		.connection_id = task_connection(task_id),
		.sync = catalog_sync(t->c->catalog, task_sync(task_id))};
	x->n_left = x->sync->n_tables;
}

static bool next_table(struct side_walk *x)
{
	while (x->n_left > 0) {
		const uint32_t id = x->sync->tables[--x->n_left]->id;

		x->turn.table = catalog_table(x->world.catalog, id);
		x->hold = holds_find(x->world.tasks, x->task_id, id);
		if (x->turn.table->is_two_way &&
		    catalog_side(x->turn.table, x->connection_id))
			return true;
	}
	return false;
}

bool backlog_side_must_hold(const struct kv *kv, const struct catalog *catalog,
			    const struct tasks *tasks, uint32_t task_id)
{
	const uint64_t own = task_low_index(tasks_find(tasks, task_id));
	const struct catalog_table *t;

	for (size_t i = 0; (t = catalog_at(catalog, i)); i++) {
		if (!t->is_two_way || t->sync->id != task_sync(task_id))
			continue;
		const uint64_t needed =
			t->is_current
				? skipped_last_patch(kv, t->table->id,
						     task_connection(task_id))
				: t->dropped_at;

		if (holds_position(tasks, task_id, t->table->id, own) < needed)
			return true;
	}
	return false;
}

/* -- skipping -------------------------------------------------------------- */
void backlog_side_skip_task(struct control_turn *t, uint32_t task_id)
{
	struct side_walk x;

	for (begin_walk(&x, t, task_id); next_table(&x);)
		skipped_begin(&x.turn, x.connection_id, SKIPPED_UNKNOWN);
}

/* The earlier steps stay, because echoes may still refer to them. */
static void skip_hold(struct side_walk *x)
{
	struct hold_step *last = hold_last(x->hold);

	skipped_begin(&x->turn, x->connection_id, last->to);
	last->to = x->world.index - 1;
	x->hold->version = x->world.index;
	hold_save(x->hold, x->world.kv);
}

bool backlog_side_skip_holds(struct control_turn *t,
			     const Synod__Command__Backlog *in)
{
	const uint64_t own =
		task_low_index(tasks_find(&t->c->tasks, in->task_id));
	struct side_walk x;
	bool has_any = false;

	for (begin_walk(&x, t, in->task_id); next_table(&x);) {
		const struct hold_step *s = hold_step_at(x.hold, own);

		/* A later release may or may not be written. */
		if (!s || s != hold_last(x.hold) || !s->is_held || s->is_part ||
		    s->to > in->low_index)
			continue;
		skip_hold(&x);
		has_any = true;
	}
	return has_any;
}

/* -- returning ------------------------------------------------------------- */
static void raise_notice(const struct side_walk *x, const char *text)
{
	const struct loss loss = {.table_id = x->turn.table->table->id,
				  .connection_id = x->connection_id,
				  .time_us = x->turn.time_us};

	(void)loss_raise(&x->world, &loss, text);
}

/* A backfill waits for a skipped side, but may have begun at the same time. */
static void end_skip(struct side_walk *x)
{
	if (!skipped_end(&x->turn, x->connection_id))
		raise_notice(
			x,
			"values of an added column may have been skipped at the backlog limit; "
			"verify and repair the table");
}

static void end_turn(struct control_turn *t, const struct side_walk *x)
{
	turn_end(x->turn.l, &x->world);
	t->c->has_outcome = true;
	t->changed |= CONTROL_CHANGED_PROGRESS | CONTROL_CHANGED_LEDGER;
}

void backlog_side_resume(struct control_turn *t,
			 const Synod__Command__Checkpoint *in)
{
	struct side_walk x;

	begin_walk(&x, t, in->task_id);
	x.turn.time_us = in->time_us;
	turn_begin(x.turn.l, &x.world);
	while (next_table(&x)) {
		const struct hold_step step = {
			.index = t->index - 1,
			.to = t->index - 1,
			.is_held = x.hold && hold_last(x.hold)->is_held};

		if (in->applied < memory_seen(x.turn.m, in->task_id))
			raise_notice(
				&x,
				"the side reverted to an older state while its backlog was skipped, "
				"so older rows may return; "
				"check the conflict journal");
		skipped_begin(&x.turn, x.connection_id,
			      hold_position(x.hold, in->applied));
		if (x.hold) {
			hold_add_step(x.hold, step);
			x.hold->version = t->index;
			hold_save(x.hold, t->kv);
		}
		if (!step.is_held)
			end_skip(&x);
	}
	end_turn(t, &x);
}

static bool is_requested(const Synod__Command__Hold *in, uint32_t table_id)
{
	for (size_t i = 0; i < in->n_table_ids; i++)
		if (in->table_ids[i] == table_id)
			return true;
	return false;
}

/* The tables that have waited for a skipped one are re-sent with it, because
 * their changes depend on its rows. */
bool backlog_side_release(struct control_turn *t,
			  const Synod__Command__Hold *in)
{
	const uint32_t id = task_connection(in->task_id);
	struct side_walk x;
	bool has_any = false;

	for (size_t i = 0; i < in->n_table_ids; i++)
		has_any |= skipped_is_away(t->kv, in->table_ids[i], id);
	if (!has_any)
		return false;
	begin_walk(&x, t, in->task_id);
	x.turn.time_us = in->time_us;
	turn_begin(x.turn.l, &x.world);
	while (next_table(&x)) {
		const uint32_t table_id = x.turn.table->table->id;

		if (!is_requested(in, table_id) ||
		    (!skipped_is_away(t->kv, table_id, id) &&
		     (hold_last(x.hold)->is_release ||
		      skipped_last_patch(t->kv, table_id, id) >
			      hold_last(x.hold)->to)))
			continue;
		skip_hold(&x);
		end_skip(&x);
	}
	end_turn(t, &x);
	return true;
}

void backlog_side_continue(struct control_turn *t, uint32_t task_id)
{
	if (!skipped_is_resending(t->kv, task_id))
		return;
	memory_load(&t->c->ledger, t->kv);
	t->c->ledger.memory->is_behind = true;
}

#include "node/task/reconcile/gap/ambiguity.h"

#include "node/task/peer_progress.h"
#include "node/task/reconcile/gap/gap.h"
#include "proto/definition.pb-c.h"

struct decision_query {
	uint32_t sync_id;
	enum gap_decision_state state;
};

static void read_decision_state(const struct kv *kv, void *arg)
{
	struct decision_query *q = arg;

	q->state = gap_decision_of(kv, q->sync_id).state;
}

/* The tasks show a new wait sooner than the state does. */
enum gap_decision_state ambiguity_state(const struct reconcile_context *c,
					uint32_t sync_id)
{
	struct decision_query q = {sync_id, GAP_DECISION_NONE};

	if (peers_await_decision(c->ports, sync_id))
		return GAP_DECISION_WAITING;
	if (c->ports->state)
		c->ports->state(c->ports->ctx, read_decision_state, &q);
	return q.state;
}

void gap_propose_recovery(struct reconcile_context *c,
			  Synod__Command__Recovery *body)
{
	body->task_id = c->spec->id;
	body->epoch = c->spec->epoch;
	body->time_us = c->ports->wall_us(c->ports->ctx);
	(void)context_propose(c, &body->base);
}

void ambiguity_init(struct ambiguity *a, const struct catalog_table *table,
		    connection_set without)
{
	a->table = table;
	a->barrier_index = 0;
	a->ask_us = 0;
	a->is_ruled_out = !table->sync->asks_recovery || !table->is_two_way;
	barrier_init(&a->barrier, table, table->sources & ~without);
}

/* Returns another side that has yet to resynchronize the table, or 0. */
static uint32_t find_other_gap(const struct ambiguity *a,
			       const struct reconcile_context *c)
{
	const Synod__Definition__Table *t = a->table->table;

	for (size_t i = 0; i < t->n_sides; i++)
		if (t->sides[i]->is_source &&
		    t->sides[i]->connection_id != context_connection(c) &&
		    task_owes(c->spec, c->ports, t->id, t->sides[i]))
			return t->sides[i]->connection_id;
	return 0;
}

static void ask_operator(struct ambiguity *a, struct reconcile_context *c,
			 uint32_t other_id)
{
	Synod__Command__Recovery body = SYNOD__COMMAND__RECOVERY__INIT;

	body.step = SYNOD__COMMAND__RECOVERY__STEP__ASK;
	body.sync_id = a->table->sync->id;
	body.other_id = other_id;
	gap_propose_recovery(c, &body);
	a->ask_us = context_now(c) + RECONCILE_CHECK_US;
}

/* A side that is down, or whose capture lags, may have a gap that nobody has
 * noticed. It has none if its capture catches up after the rows were read, so
 * the barrier is checked before the positions. */
bool ambiguity_rule_out(struct ambiguity *a, struct reconcile_context *c)
{
	if (a->is_ruled_out || context_now(c) < a->ask_us)
		return a->is_ruled_out;
	if (!a->barrier_index) {
		const enum gap_decision_state state =
			ambiguity_state(c, a->table->sync->id);

		a->is_ruled_out = state == GAP_DECISION_DECIDED;
		if (state != GAP_DECISION_NONE)
			return a->is_ruled_out;
		a->barrier_index = context_decided(c);
	}
	const bool has_passed =
		barrier_has_passed(&a->barrier, a->barrier_index);
	const uint32_t other_id = find_other_gap(a, c);

	if (other_id) {
		a->barrier_index = 0;
		ask_operator(a, c, other_id);
		return false;
	}
	(void)barrier_step(&a->barrier, c);
	a->is_ruled_out = has_passed &&
			  !gap_turn_may_be_unnoticed(
				  c, a->table->table,
				  (context_now(c) - c->gap->begun_us) / 1000);
	return a->is_ruled_out;
}

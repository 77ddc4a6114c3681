/* Cause: an operator decides the recovery of a sync
 * (cluster/core/delivery/gap_decision.h). While the sync waits, the side with
 * the gap counts the differing rows. Afterward the winner sends all of them,
 * whether or not it has a gap itself. Both compare every table of the sync, and
 * a new owner of the task begins again. */
#include <inttypes.h>
#include <stdlib.h>

#include "cluster/core/delivery/gap_decision.h"
#include "connectors/interface/connector.h"
#include "node/task/peer_progress.h"
#include "node/task/reconcile/gap/gap.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

enum { DECISION_BARRIER_US = 50 * 1000 };

/* An item's tag is the state of the decision, and its index is the ID. */
struct decision_work {
	struct reconcile_item due; /* without a table, nothing is due */
	bool is_finished, is_uncounted;
	uint64_t n_missing, n_extra, n_changed, n_sent;
};

struct decisions {
	struct decision_work *tables; /* one for each table of the capture */
	/* Waits until the rows of this decision have replaced all others. */
	struct barrier barrier;
	uint64_t barrier_id, barrier_index;
	uint32_t barrier_sync_id;
	bool is_announced;
	bool is_reported; /* the task's status is this job's */
};

static const struct catalog_table *table_of(const struct reconcile_job *j,
					    const struct reconcile_item *item)
{
	return catalog_table(j->context->spec->catalog, item->table->table->id);
}

static struct decision_work *work_of(const struct reconcile_job *j,
				     const struct connector_table *t)
{
	const struct decisions *x = j->data;

	return &x->tables[t - j->context->host.tables->list];
}

static bool is_counting(const struct reconcile_item *item)
{
	return item->tag == GAP_DECISION_WAITING;
}

static bool is_own_turn(const struct gap_decision *d, uint32_t connection_id)
{
	if (d->state == GAP_DECISION_WAITING)
		return !d->is_counted &&
		       d->sides[0].connection_id == connection_id;
	return d->state == GAP_DECISION_SENDING &&
	       d->winner_id == connection_id;
}

static void add_due_tables(const struct kv *kv, void *arg)
{
	struct reconcile_job *j = arg;
	const struct reconcile_context *c = j->context;
	struct gap_decision d = {0};
	uint32_t sync_id = 0;

	for (size_t i = 0; i < c->host.tables->n; i++) {
		const struct connector_table *t = &c->host.tables->list[i];
		struct decision_work *w = work_of(j, t);

		if (context_sync_of(c, t) != sync_id) {
			sync_id = context_sync_of(c, t);
			d = gap_decision_of(kv, sync_id);
		}
		if (!is_own_turn(&d, context_connection(c))) {
			*w = (struct decision_work){0};
			continue;
		}
		if (w->due.index != d.id || w->due.tag != d.state)
			*w = (struct decision_work){.due = {.table = t,
							    .tag = d.state,
							    .index = d.id}};
		/* A one-way table has only one possible winner. */
		w->is_finished |= !is_counting(&w->due) && !t->is_two_way;
		if (!w->is_finished)
			reconcile_add(j, w->due);
	}
}

static void list_decisions(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	struct decisions *x = j->data;

	if (!x->tables)
		x->tables = mem_zero(c->host.tables->n + 1, sizeof *x->tables);
	if (c->ports->state && reconcile_can_resync(c))
		c->ports->state(c->ports->ctx, add_due_tables, j);
}

/* -- requests -------------------------------------------------------------- */
static bool is_decision_ready(struct reconcile_job *j,
			      const struct reconcile_item *item)
{
	const struct reconcile_context *c = j->context;
	const struct catalog_table *t = table_of(j, item);
	struct gap_turn turn = {.is_peek = true};

	if (is_counting(item))
		return peers_await_decision(c->ports, t->sync->id);
	(void)gap_takeover_turn(c, t, &turn);
	return !turn.awaits_past && context_is_loaded(c, item->table, 0) &&
	       !c->ports->is_paused(c->ports->ctx, t->sync->id, 0) &&
	       !(t->sources & (peers_holding(c->ports, t->table->id) |
			       peers_skipped(c->ports, t)));
}

static connection_set find_unreadable(const struct reconcile_context *c,
				      const struct catalog_table *t)
{
	connection_set unreadable = 0;

	for (connection_set rest = t->targets; rest; rest &= rest - 1) {
		const uint32_t id = connection_first(rest);
		const struct connector *k =
			task_connector(c->spec, c->ports, id);

		if (!k || !k->read.open)
			unreadable |= catalog_bit(id);
	}
	return unreadable;
}

static bool begin_decision(struct reconcile_job *j)
{
	struct reconcile_request *q = &j->request;
	const struct catalog_table *t = table_of(j, &q->item);
	struct decision_work *w = work_of(j, q->item.table);

	*w = (struct decision_work){.due = w->due, .n_sent = w->n_sent};
	if (is_counting(&q->item)) {
		q->without = find_unreadable(j->context, t);
		q->is_skipped = q->without == t->targets;
		w->is_uncounted = q->without != 0;
		return true;
	}
	q->winner = RECONCILE_THIS;
	q->without = t->targets & ~t->sources;
	q->ignores_rewind = q->awaits_arrival = true;
	/* The other sides may have rows of their own. */
	q->rules.spares_others = catalog_skips_load(t);
	return true;
}

/* The resynchronization of another sync needs its own report to stay. */
static void report_decision(struct reconcile_job *j, const struct err *e,
			    const char *hint)
{
	if (engine_is_repairing(j->context->engine, j->cause) &&
	    (!e || e->code != ERR_GAP))
		return;
	context_report(j->context, e, hint);
	((struct decisions *)j->data)->is_reported = e != NULL;
}

/* With ERR_GAP, idle apply tasks report the progress that the comparison waits
 * for. */
static void decision_started(struct reconcile_job *j)
{
	struct err e = {0};

	work_of(j, j->request.item.table)->is_uncounted |= j->sides.unread != 0;
	if (is_counting(&j->request.item))
		return;
	err_set(&e, ERR_GAP,
		"this side was named as the winner: sending the differing rows of table %s",
		j->request.item.table->side->table);
	report_decision(
		j, &e,
		"synodctl conflict list --all  # has the rows that are replaced");
}

static bool is_decision_valid(struct reconcile_job *j)
{
	const struct reconcile_item *item = &j->request.item;

	return is_counting(item) ==
	       peers_await_decision(j->context->ports,
				    table_of(j, item)->sync->id);
}

/* Nothing is in flight while the sync is paused. */
static bool has_decision_arrived(const struct reconcile_job *j, uint64_t index)
{
	return is_counting(&j->request.item) ||
	       peers_have_table(j->context->ports,
				table_of(j, &j->request.item),
				j->request.without, index);
}

static bool count_differences(struct reconcile_job *j,
			      struct reconcile_batch *batch)
{
	const connection_set self = catalog_bit(context_connection(j->context));
	struct decision_work *w = work_of(j, j->request.item.table);

	for (size_t i = 0; is_counting(&w->due) && i < batch->n; i++) {
		const struct compare_difference *d =
			&compare_differences(j->compare)[i];

		if (!(d->differing & ~j->sides.unread))
			continue;
		if (!(d->present & self))
			w->n_missing++;
		else if (d->present == self)
			w->n_extra++;
		else
			w->n_changed++;
	}
	return true;
}

static void end_decision(struct reconcile_job *j,
			 enum reconcile_outcome outcome)
{
	struct decision_work *w = work_of(j, j->request.item.table);
	struct err e = {0};

	w->n_sent += j->n_repaired;
	w->is_finished = outcome == RECONCILE_FINISHED;
	if (outcome != RECONCILE_FAILED)
		return;
	err_set(&e, j->error.code, "table %s cannot be compared yet: %s",
		j->request.item.table->side->table, j->error.text);
	report_decision(j, &e, task_hint(&j->error));
}

/* -- results --------------------------------------------------------------- */
/* Adds up the tables of a sync. The sum is finished if all of them are. */
static struct decision_work sum_sync(const struct reconcile_job *j,
				     uint32_t sync_id, uint32_t *n_uncounted)
{
	const struct decisions *x = j->data;
	struct decision_work sum = {.is_finished = true};

	for (size_t i = 0; i < j->context->host.tables->n; i++) {
		const struct decision_work *w = &x->tables[i];

		if (!w->due.table || table_of(j, &w->due)->sync->id != sync_id)
			continue;
		/* It names a table that is unfinished, if there is one. */
		if (sum.is_finished)
			sum.due = w->due;
		sum.is_finished &= w->is_finished;
		sum.n_missing += w->n_missing;
		sum.n_extra += w->n_extra;
		sum.n_changed += w->n_changed;
		sum.n_sent += w->n_sent;
		*n_uncounted += w->is_uncounted;
	}
	return sum;
}

/* A row replaces another one only after that side's echo. If the side began its
 * own resynchronization earlier, it would send the losing row. */
static bool have_rows_won(struct reconcile_job *j,
			  const struct decision_work *sum)
{
	struct reconcile_context *c = j->context;
	const struct catalog_table *t = table_of(j, &sum->due);
	struct decisions *x = j->data;

	if (x->barrier_id != sum->due.index ||
	    x->barrier_sync_id != t->sync->id) {
		x->barrier_id = sum->due.index;
		x->barrier_sync_id = t->sync->id;
		x->barrier_index = context_decided(c);
		x->is_announced = false;
		barrier_init(&x->barrier, t, t->sources);
	}
	if (!barrier_has_passed(&x->barrier, x->barrier_index)) {
		(void)barrier_step(&x->barrier, c);
		j->due_us = context_now(c) + DECISION_BARRIER_US;
		return false;
	}
	if (!x->is_announced)
		task_event(c->ports, "winner_sent",
			   &(struct err_subject){.n_rows = sum->n_sent},
			   "%s: sent %" PRIu64
			   " differing %s to the other sides of %s",
			   context_name(c), sum->n_sent,
			   sum->n_sent == 1 ? "row" : "rows", t->sync->name);
	x->is_announced = true;
	return true;
}

static void report_waiting_table(struct reconcile_job *j,
				 const struct reconcile_item *item)
{
	struct err e = {0};

	err_set(&e, ERR_GAP,
		"this side was named as the winner, but table %s is paused, held or loading",
		item->table->side->table);
	report_decision(j, &e,
			"synodctl status  # recovery continues after that");
}

/* A result is repeated in each round until the state has it. The syncs that
 * have been sent take turns with the barrier. */
static void end_decision_round(struct reconcile_job *j)
{
	struct reconcile_context *c = j->context;
	const Synod__Definition__Definition *d =
		catalog_definition(c->spec->catalog);
	bool has_work = false, is_barrier_taken = false;

	for (size_t i = 0; i < d->n_syncs; i++) {
		Synod__Command__Recovery body = SYNOD__COMMAND__RECOVERY__INIT;
		const struct decision_work sum =
			sum_sync(j, d->syncs[i]->id, &body.n_uncounted);
		const bool is_sending = sum.due.table && !is_counting(&sum.due);

		has_work |= sum.due.table != NULL;
		if (is_sending && !sum.is_finished && !j->error.code)
			report_waiting_table(j, &sum.due);
		if (!sum.due.table || !sum.is_finished ||
		    (is_sending && is_barrier_taken))
			continue;
		is_barrier_taken |= is_sending;
		if (is_sending && !have_rows_won(j, &sum))
			continue;
		body.step = is_sending ? SYNOD__COMMAND__RECOVERY__STEP__FINISH
				       : SYNOD__COMMAND__RECOVERY__STEP__COUNT;
		body.sync_id = d->syncs[i]->id;
		body.id = sum.due.index;
		body.n_missing = sum.n_missing;
		body.n_extra = sum.n_extra;
		body.n_changed = sum.n_changed;
		gap_propose_recovery(c, &body);
	}
	if (!has_work && ((struct decisions *)j->data)->is_reported)
		report_decision(j, NULL, NULL);
}

static void clear_decisions(struct reconcile_job *j)
{
	free(((struct decisions *)j->data)->tables);
}

const struct reconcile_cause cause_decision = {
	.data_bytes = sizeof(struct decisions),
	.level = LEVEL_RECOVERY,
	.rest_us = RECONCILE_CHECK_US,
	.uses_foreign_keys = true,
	.needs_foreign_keys = true,
	.list = list_decisions,
	.is_ready = is_decision_ready,
	.begin = begin_decision,
	.started = decision_started,
	.is_valid = is_decision_valid,
	.has_arrived = has_decision_arrived,
	.decide = count_differences,
	.end = end_decision,
	.end_round = end_decision_round,
	.clear = clear_decisions,
};

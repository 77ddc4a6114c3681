/* Cause: the source lost our replication position, was restored, or is a
 * standby that lacks the last transactions (docs/internals/design/gap.md). The
 * position lists the tables to resynchronize, and the connector knows from it
 * who wins. When several sides are affected, turn.c decides in which order they
 * go. */
#include <inttypes.h>
#include <stdio.h>

#include "base/phrase.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/security/scrub.h"
#include "node/task/peer_progress.h"
#include "node/task/reconcile/engine/missed.h"
#include "node/task/reconcile/gap/ambiguity.h"
#include "node/task/reconcile/gap/dead_letter_keys.h"
#include "node/task/reconcile/gap/deferral.h"
#include "node/task/reconcile/gap/gap.h"
#include "node/task/reconcile/gap/swap.h"
#include "node/task/reconcile/gap/tail.h"
#include "proto/keyless.h"
#include "proto/rebuilt.h"

enum {
	GAP_LOOK_US = 100 * 1000,
	GAP_WAIT_REPORT_US = 5 * 1000 * 1000,
};

/* An item's tag is its place in reconcile_gap.list. */
struct resync {
	struct gap_turn turn;            /* of the request in progress */
	uint64_t n_repaired;             /* rows of all tables */
	connection_set unread;           /* targets that may miss deletes */
	char failure[TASK_TEXT_MAX / 2]; /* of the last request; or empty */
	bool is_wait_reported;
	bool is_flushed; /* the source has answered all keys of the request */
	/* What was in flight to any of the tables of that sync has arrived, or
	 * will have when the request in progress ends. */
	bool is_settled, settles_all;
	uint32_t sync_id;
	connection_set deferred; /* of the last request */
	struct deferral deferral;
	struct ambiguity ambiguity;
	bool is_winner_reported; /* the status says that it waits for one */
	struct missed missed;
	struct parked_keys parked;
	uint64_t state_index; /* up to which the state was known */
};

static const struct capture_healing *healing_of(const struct reconcile_job *j)
{
	return &j->context->gap->list[j->request.item.tag];
}

static void list_gap(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	struct resync *x = j->data;

	x->missed.index = c->gap ? c->gap->begun_index : 0;
	x->missed.cause = "after a gap in capture";
	for (uint32_t i = 0; c->gap && i < c->gap->n; i++) {
		const struct reconcile_item item = {
			.table = task_tables_find(c->host.tables,
						  c->gap->list[i].table_id),
			.tag = i};

		if (!c->gap->is_finished[i])
			reconcile_add(j, item);
	}
}

static void report_gap_wait(struct reconcile_job *j,
			    const struct connector_table *t)
{
	struct resync *x = j->data;
	struct err e = {0};

	if (x->is_wait_reported ||
	    context_now(j->context) - j->context->gap->begun_us <
		    GAP_WAIT_REPORT_US)
		return;
	x->is_wait_reported = true;
	err_set(&e, ERR_GAP,
		"the cluster was restored: table %s is waiting until all of its sources have been re-read",
		t->side->table);
	context_report(
		j->context, &e,
		"it continues when every source is reachable and no bidirectional sync that writes to it is paused");
}

/* -- tables without an initial load ---------------------------------------- */
/* Its targets may have rows of their own, which look like missed deletes. */
static bool is_unloaded(const struct reconcile_context *c,
			const struct connector_table *t)
{
	return catalog_skips_load(
		catalog_table(c->spec->catalog, t->table->id));
}

/* True once the state has a notice about this gap. */
static bool raise_notice(struct reconcile_job *j,
			 const struct connector_table *t, const char *text)
{
	return missed_raise_text(j->context,
				 &((struct resync *)j->data)->missed,
				 t->table->id, text);
}

/* A row that the key index lists did come from the source. */
static bool keep_extra_rows(struct reconcile_job *j,
			    struct reconcile_batch *batch)
{
	const struct compare_difference *found =
		compare_differences(j->compare);
	size_t n = 0;

	for (size_t i = 0; i < batch->n; i++)
		if (found[i].present & j->sides.indexed)
			batch->keys[n++] = found[i].key;
	if (n < batch->n &&
	    !raise_notice(
		    j, j->request.item.table,
		    "deletes may have been missed, "
		    "but with `load: none` rows that only a target has are kept; "
		    "list them with synodctl verify run"))
		return false;
	batch->n = n;
	return true;
}

/* A table without a key is resynchronized by replacing all rows. */
static bool is_left_alone(const struct reconcile_context *c,
			  const struct connector_table *t)
{
	return keyless_is(t->table) && is_unloaded(c, t);
}

/* -- failing targets ------------------------------------------------------- */
static const struct catalog_table *
requested_table(const struct reconcile_job *j)
{
	return catalog_table(j->context->spec->catalog,
			     j->request.item.table->table->id);
}

/* True once the state has what these targets need when they return. */
static bool defer_targets(struct reconcile_job *j,
			  const struct connector_table *table,
			  connection_set targets)
{
	const struct catalog_table *t =
		catalog_table(j->context->spec->catalog, table->table->id);
	struct resync *x = j->data;

	for (connection_set rest = targets; rest; rest &= rest - 1)
		if (resync_replica_keeps_own_rows(t, connection_first(rest)) &&
		    !raise_notice(
			    j, table,
			    "changes may be missing on a target that was unavailable, "
			    "because with `load: none` its own rows are kept; "
			    "list them with synodctl verify run"))
			return false;
	return deferral_commit(&x->deferral, j->context, t, targets);
}

/* A skipped target is compared only where the state knows of a reason, and this
 * gap may be older than its position. A closed gate admits no request. */
static connection_set targets_to_defer(const struct catalog_table *t,
				       connection_set skipped,
				       connection_set deferred)
{
	return write_gate_is_closed(t) ? deferred : skipped | deferred;
}

/* A request that waits for a failing target begins again without it. One whose
 * sync waits for an operator begins again after the decision. */
static bool is_gap_valid(struct reconcile_job *j)
{
	struct resync *x = j->data;

	return !peers_await_decision(j->context->ports, x->sync_id) &&
	       !(deferral_due(&x->deferral, j->context, requested_table(j)) &
		 ~j->request.without);
}

static bool has_gap_arrived(const struct reconcile_job *j, uint64_t index)
{
	return peers_have_table(j->context->ports, requested_table(j),
				((const struct resync *)j->data)->deferred,
				index);
}

/* -- requests -------------------------------------------------------------- */
static void read_nothing(const struct kv *kv, void *arg)
{
}

/* The key index must have all rows from before the gap. */
static bool is_state_current(struct reconcile_job *j)
{
	const struct task_ports *p = j->context->ports;
	struct resync *x = j->data;

	if (p->state && x->state_index < x->missed.index)
		x->state_index = p->state(p->ctx, read_nothing, NULL);
	return !p->state || x->state_index >= x->missed.index;
}

/* An operator's decision comes first, and then the rows of its winner. */
static bool awaits_decision(struct reconcile_job *j,
			    const struct catalog_table *t)
{
	const enum gap_decision_state state =
		ambiguity_state(j->context, t->sync->id);
	struct resync *x = j->data;
	struct err e = {0};

	if (state != GAP_DECISION_WAITING && state != GAP_DECISION_SENDING)
		return false;
	x->is_settled &= x->sync_id != t->sync->id;
	if (state == GAP_DECISION_SENDING && !x->is_winner_reported) {
		x->is_winner_reported = true;
		err_set(&e, ERR_GAP,
			"changes were missed: the winner of sync %s is sending its rows",
			t->sync->name);
		context_report(j->context, &e, "synodctl gap list");
	}
	return true;
}

static bool is_gap_ready(struct reconcile_job *j,
			 const struct reconcile_item *item)
{
	const struct reconcile_context *c = j->context;
	const struct catalog_table *t =
		catalog_table(c->spec->catalog, item->table->table->id);
	struct gap_turn turn = {.is_peek = true};
	const connection_set deferred =
		deferral_due(&((struct resync *)j->data)->deferral, c, t);
	const connection_set skipped = peers_skipped(c->ports, t);

	if (awaits_decision(j, t) || !context_is_loaded(c, item->table, 0) ||
	    (peers_holding(c->ports, t->table->id) & ~(skipped | deferred)) ||
	    !defer_targets(j, item->table,
			   targets_to_defer(t, skipped, deferred)) ||
	    (item->table->side->origin && !is_state_current(j)))
		return false;
	if (is_left_alone(c, item->table) &&
	    !raise_notice(
		    j, item->table,
		    "changes were missed, "
		    "and with `load: none` a table without a key is not resynchronized; "
		    "check it with synodctl verify run"))
		return false;
	const bool is_ready = gap_turn_take(c, &c->gap->list[item->tag],
					    c->gap->begun_index, &turn);
	if (turn.awaits_past)
		report_gap_wait(j, item->table);
	return is_ready;
}

static bool are_all_loaded(const struct reconcile_context *c)
{
	for (size_t i = 0; i < c->gap->n; i++)
		if (!c->gap->is_finished[i] &&
		    !context_is_loaded(
			    c,
			    task_tables_find(c->host.tables,
					     c->gap->list[i].table_id),
			    0))
			return false;
	return true;
}

static bool begin_gap(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	const struct capture_healing *table = healing_of(j);
	struct reconcile_request *q = &j->request;
	struct resync *x = j->data;
	const struct catalog_table *t =
		catalog_table(c->spec->catalog, q->item.table->table->id);
	const bool is_two_way = q->item.table->is_two_way;
	const uint32_t sync_id = context_sync_of(c, q->item.table);
	const connection_set deferred = deferral_due(&x->deferral, c, t);
	const connection_set skipped = peers_skipped(c->ports, t);

	/* If either has changed since is_ready, it is listed again. */
	if (!defer_targets(j, q->item.table,
			   targets_to_defer(t, skipped, deferred)) ||
	    !gap_turn_take(c, table, c->gap->begun_index, &x->turn))
		return false;
	x->is_settled &= !x->turn.is_behind && sync_id == x->sync_id &&
			 !(x->deferred & ~deferred);
	x->deferred = deferred;
	x->sync_id = sync_id;
	x->settles_all = x->is_settled || are_all_loaded(c);
	q->winner = is_two_way && table->is_rewound ? RECONCILE_OTHERS
						    : RECONCILE_THIS;
	if (q->winner == RECONCILE_THIS && table->is_incomplete)
		q->winner = RECONCILE_EXISTING;
	q->writer = table->lacks_tail ? tail_writer(c->gap->tail) : 0;
	q->ends_gap = q->uses_key_index = true;
	x->missed.propose_us = 0;
	x->is_flushed = false;
	/* Its targets are compared when they are written again. */
	q->without = skipped | deferred;
	q->is_skipped = write_gate_is_closed(t) || q->without == t->targets;
	q->is_skipped |= is_left_alone(c, q->item.table);
	q->rules = (struct compare_spec){
		.is_settled = x->is_settled,
		/* Otherwise a row in flight would cause a conflict or a
		 * notice. */
		.confirms_few_at_once =
			!is_two_way && !is_unloaded(c, q->item.table),
		.is_parted = is_two_way ? !table->is_rewound
					: is_unloaded(c, q->item.table),
		.inventory = inventory_count(&x->turn.inventory)
				     ? &x->turn.inventory
				     : NULL,
		.leaves_lacking = x->turn.has_followers && !table->is_rewound &&
				  !q->item.table->table->keeps_deleted,
		.contested = &x->turn.contested};
	ambiguity_init(&x->ambiguity, t, q->without);
	parked_clear(&x->parked);
	parked_collect(&x->parked, j);
	return true;
}

static void report_gap(const struct reconcile_job *j, const struct err *e)
{
	const struct resync *x = j->data;
	const char *hint = "synodctl gap list";

	if (x->unread)
		hint = "synodctl gap list  "
		       "# a target that cannot be compared receives all rows again and may miss deletes";
	else if (j->request.winner == RECONCILE_OTHERS)
		hint = "synodctl gap list  # the database was restored or replaced; "
		       "where rows differ, the other sides win";
	else if (healing_of(j)->lacks_tail)
		hint = "synodctl gap list  # a standby took over; "
		       "its missing changes are restored from the other sides";
	context_report(j->context, e, hint);
}

static void gap_started(struct reconcile_job *j)
{
	const struct catalog *catalog = j->context->spec->catalog;
	const struct connector_table *t = j->request.item.table;
	struct resync *x = j->data;
	const connection_set missed = missed_targets(j, &x->missed);
	struct err e = {0};

	for (size_t i = 0; i < t->table->n_sides; i++) {
		const uint32_t id = t->table->sides[i]->connection_id;

		if (missed & ~x->unread & catalog_bit(id))
			task_event(
				j->context->ports, "deletes_missed",
				&(struct err_subject){0},
				"%s: connection '%s' cannot be compared, "
				"so it receives all rows of the resynchronized tables again and may miss deletes; "
				"remove such rows there yourself",
				context_name(j->context),
				catalog_name(catalog, id, ""));
	}
	x->unread |= missed;
	/* The code stays ERR_GAP after a failure, because only then do idle
	 * apply tasks report the progress that the comparison waits for. */
	err_set(&e, ERR_GAP,
		"changes were missed: resynchronizing table %s with the other sides%s%.*s",
		t->side->table, x->failure[0] ? "; retrying after: " : "",
		TASK_TEXT_MAX / 2, x->failure);
	report_gap(j, &e);
}

/* True once the state has the notice, if one is needed. */
static bool report_untracked(struct reconcile_job *j)
{
	const struct connector_table *t = j->request.item.table;

	return !swap_has_untracked(j->context->gap->swaps, t->table->id) ||
	       raise_notice(
		       j, t,
		       "writes that reached the table while its replacement was filled may have been undone; "
		       "see synodctl conflict list");
}

/* If another side has a gap too, nothing shows which of them has changed a row.
 * After a restore, rules or an inventory do, and after a rebuild the migrated
 * side is meant to win. True as for report_untracked. */
static bool report_double_gap(struct reconcile_job *j)
{
	const struct reconcile_context *c = j->context;
	const struct connector_table *t = j->request.item.table;
	const struct gap_turn *turn = &((struct resync *)j->data)->turn;

	return !t->is_two_way || j->request.winner == RECONCILE_OTHERS ||
	       turn->is_takeover || inventory_count(&turn->inventory) ||
	       !gap_turn_is_shared(c, t->table) ||
	       (turn->is_first && !t->side->rebuilt_digest &&
		rebuilt_from_own_rows(t->table)) ||
	       raise_notice(
		       j, t,
		       "several sides had uncaptured writes at the same time, "
		       "so updates and deletes may have been undone; "
		       "see synodctl conflict list --all");
}

/* Returns true once no operator has to be asked. A side that has precedence or
 * an inventory follows the rules of a migration or a takeover instead. */
static bool is_unambiguous(struct reconcile_job *j)
{
	struct resync *x = j->data;

	return j->request.winner == RECONCILE_OTHERS || x->turn.is_first ||
	       inventory_count(&x->turn.inventory) ||
	       ambiguity_rule_out(&x->ambiguity, j->context);
}

/* A row that is missing here may instead be new on a side that also has a gap.
 */
static bool decide_gap(struct reconcile_job *j, struct reconcile_batch *batch)
{
	const struct reconcile_context *c = j->context;
	const struct connector_table *t = j->request.item.table;
	const struct resync *x = j->data;

	if (batch->n && (!is_unambiguous(j) || !report_untracked(j) ||
			 !report_double_gap(j)))
		return false;
	if (batch->are_missing && is_unloaded(c, t))
		return keep_extra_rows(j, batch);
	if (!batch->are_missing || !t->is_two_way ||
	    j->request.winner == RECONCILE_EXISTING)
		return true;
	const enum gap_missing missing =
		gap_turn_missing(c, &x->turn, t->table,
				 (context_now(c) - c->gap->begun_us) / 1000);
	if (missing == MISSING_UNDECIDED)
		batch->n = 0;
	return missing != MISSING_EARLY;
}

static bool may_finish_gap(struct reconcile_job *j)
{
	struct resync *x = j->data;

	/* The last rows must be polled while the gap is still known. */
	if (j->context->gap->swaps && !x->is_flushed &&
	    !(x->is_flushed = reconcile_look_up(j, NULL, 0)))
		return false;
	if (swap_has_undone(j->context->gap->swaps,
			    j->request.item.table->table->id) &&
	    !report_untracked(j))
		return false;
	return parked_look_up(&x->parked, j) && missed_raise(j, &x->missed);
}

static void end_gap(struct reconcile_job *j, enum reconcile_outcome outcome)
{
	struct resync *x = j->data;
	struct err e = {0};

	x->n_repaired += j->n_repaired;
	snprintf(x->failure, sizeof x->failure, "%.*s",
		 (int)sizeof x->failure - 1,
		 outcome == RECONCILE_FAILED
			 ? SCRUB(j->context->spec->catalog, &j->error)
			 : "");
	if (outcome == RECONCILE_FAILED) {
		err_set(&e, j->error.code,
			"changes were missed: table %s is not resynchronized yet: %s",
			j->request.item.table->side->table, j->error.text);
		report_gap(j, &e);
		return;
	}
	if (!j->request.is_skipped && outcome != RECONCILE_CANCELLED)
		x->is_settled = x->settles_all;
	j->context->gap->is_finished[j->request.item.tag] =
		outcome == RECONCILE_FINISHED;
}

/* The event does not claim that the sides are equal: a target may have refused
 * some of the rows. */
static void end_gap_round(struct reconcile_job *j)
{
	struct reconcile_context *c = j->context;
	const struct resync *x = j->data;
	const struct err_subject about = {.n_rows = x->n_repaired};

	if (j->error.code && !x->failure[0])
		context_report(c, &j->error, "synodctl gap list");
	for (size_t i = 0; c->gap && i < c->gap->n; i++)
		if (!c->gap->is_finished[i])
			return;
	if (!c->gap)
		return;
	task_event(c->ports, "gap_healed", &about,
		   "%s: resynchronized the %zu table%s that still needed it%s; "
		   "%" PRIu64 " %s re-sent in %" PRId64 " ms",
		   context_name(c), c->gap->n, phrase_s(c->gap->n),
		   x->unread ? " (a target may have missed deletes)" : "",
		   x->n_repaired, x->n_repaired == 1 ? "row was" : "rows were",
		   (context_now(c) - c->gap->begun_us) / 1000);
	task_count(c->ports, TASK_COUNT_AGREED, c->gap->n);
	context_report(c, NULL, NULL);
	gap_end(c);
}

static void gap_polled(struct reconcile_job *j)
{
	struct reconcile_context *c = j->context;

	if (c->gap && c->gap->tail)
		tail_judge(c->gap->tail, c->host.writer);
	if (c->gap)
		swap_mark_stale(c->gap->swaps, c->host.writer);
}

static void clear_gap(struct reconcile_job *j)
{
	struct resync *x = j->data;

	inventory_clear(&x->turn.inventory);
	inventory_clear(&x->turn.contested);
	parked_clear(&x->parked);
}

const struct reconcile_cause cause_gap = {
	.data_bytes = sizeof(struct resync),
	.rest_us = GAP_LOOK_US,
	.uses_foreign_keys = true,
	.needs_foreign_keys = true,
	.list = list_gap,
	.is_ready = is_gap_ready,
	.begin = begin_gap,
	.started = gap_started,
	.is_valid = is_gap_valid,
	.has_arrived = has_gap_arrived,
	.decide = decide_gap,
	.may_finish = may_finish_gap,
	.end = end_gap,
	.end_round = end_gap_round,
	.polled = gap_polled,
	.clear = clear_gap,
};

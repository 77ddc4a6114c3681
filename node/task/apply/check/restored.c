/* A target that was restored, or replaced by a standby, gets the changes after
 * its checkpoint again before it is compared with the other sides. Writes that
 * applications have made to the standby meanwhile are kept. With `recovery:
 * ask` it gets nothing until an operator has decided which side wins. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/core/delivery/gap_decision.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/check/internal.h"
#include "node/task/apply/target/target.h"
#include "node/task/peer_progress.h"
#include "node/task/reconcile/gap/tail.h"
#include "proto/codec.h"
#include "proto/level.h"

enum { CAPTURE_REPORT_US = 30 * 1000 * 1000 }; /* for the target's capture */
enum { BROKER_FLUSH_US = 2 * 1000 * 1000 };
enum { UNCONFIRMED_US = 1000 * 1000 };

static uint64_t max_of(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

static bool asks_operator(const struct apply *a)
{
	return apply_sync(a) && apply_sync(a)->asks_recovery;
}

/* The node stops the task a moment after the pause, which may be too late. */
static bool awaits_operator(const struct apply *a)
{
	return asks_operator(a) &&
	       peers_await_decision(a->ports, task_sync(a->spec->id));
}

/* Any crash may lose unflushed writes, so that is not reported, unless the
 * target syncs late and its readers may already have seen them. */
static void report_restore(struct apply *a, uint64_t applied)
{
	const struct connector_apply *target = &a->spec->connector->apply;
	const uint64_t had = max_of(
		max_of(a->lost, a->spec->hint_applied),
		target->durability.flush && !target->durability.unsynced_us
			? a->settled
			: a->applied);

	/* The monitor reports a replica that was re-created. */
	if (applied >= had || a->check->restored.reported == had ||
	    !a->ports->event || (applied == 0 && a->check->monitor.is_compared))
		return;
	a->check->restored.reported = had;
	task_event(
		a->ports, "target_older", NULL,
		"%s has reverted to an older state: it had applied the log up to entry %" PRIu64
		" and is now at entry %" PRIu64
		"; the missing changes are being applied again",
		catalog_name(a->spec->catalog, apply_connection(a), ""), had,
		applied);
}

struct apply_setup restored_setup(const struct apply *a)
{
	const struct restored *o = &a->check->restored;

	return (struct apply_setup){.is_behind_gap = o->gap_index != 0,
				    .writer = o->writer};
}

uint64_t restored_gap_index(const struct apply *a)
{
	return a->check->restored.gap_index;
}

void restored_open(struct apply *a, uint64_t applied)
{
	struct restored *o = &a->check->restored;
	const bool is_older = applied < a->lost;

	report_restore(a, applied);
	o->writer = 0; /* It does not apply to the next server. */
	o->until_us = 0;
	o->looked = max_of(a->lost, a->spec->refounded_index);
	o->may_be_winner = is_older && a->ports->state;
	if (is_older && o->gap_index < a->lost && a->ports->batch &&
	    (a->spec->connector->apply.local_changes.learn ||
	     asks_operator(a)) &&
	    a->spec->level >= LEVEL_TAIL)
		o->until_us = apply_now(a) + CAPTURE_REPORT_US;
}

static int reopen_after_gap(struct apply *a, uint64_t gap_index, struct err *e)
{
	a->check->restored.gap_index = gap_index;
	a->check->restored.gap_us = apply_now(a);
	return err_set(
		e, ERR_CLOSED,
		"reconnecting because the target's replication position was lost; "
		"no action is needed");
}

static void take_gap(void *arg, const Synod__Command__Batch *b)
{
	struct apply *a = arg;
	struct tail_place place;

	if (!b->is_behind_gap ||
	    b->task_id != task_capture_id(apply_connection(a)))
		return;
	a->check->restored.until_us = 0;
	if (tail_place_read(codec_bytes(b->tail), &place))
		a->check->restored.writer = place.writer;
}

/* A broker may lose its newest messages in a restart, and an idle task would
 * not notice. A flush fails then, so that the target is reopened. ERR_BUSY only
 * means that the flush needs more time. */
static int flush_broker(struct apply *a, struct err *e)
{
	const struct connector *c = a->spec->connector;
	struct err why = {0};

	if (!c->traits.wants_events ||
	    (!c->traits.stores_checkpoint &&
	     !c->apply.durability.unsynced_us) ||
	    !c->apply.durability.flush || a->large.has_begun ||
	    apply_now(a) < a->check->restored.asked_us + BROKER_FLUSH_US)
		return 0;
	a->check->restored.asked_us = apply_now(a);
	const int rc = durability_flush(a, &why);
	return rc && rc != ERR_BUSY ? err_copy(e, &why) : 0;
}

/* A standby may take over without our last writes. If their echo had not been
 * captured, its stream continues without a gap, and an idle task would not
 * notice. The monitor does this for a one-way target. */
static int check_unconfirmed(struct apply *a, struct err *e)
{
	const Synod__Definition__Sync *sync = apply_sync(a);
	const struct task_ports *p = a->ports;
	struct restored *o = &a->check->restored;

	if (!sync || !sync->is_two_way || !p->seen ||
	    !a->spec->connector->apply.monitor.checkpoint ||
	    a->group.is_prepared || a->large.is_on)
		return 0;
	if (o->unconfirmed != a->applied) {
		o->unconfirmed = a->applied;
		o->check_us = apply_now(a) + UNCONFIRMED_US;
	}
	if (apply_now(a) < o->check_us)
		return 0;
	if (p->seen(p->ctx) >= a->applied) {
		o->check_us = INT64_MAX;
		return 0;
	}
	o->check_us = apply_now(a) + UNCONFIRMED_US;
	return monitor_check_checkpoint(a, e);
}

struct decision_read {
	uint32_t sync_id;
	struct gap_decision decision;
};

static void read_decision(const struct kv *kv, void *arg)
{
	struct decision_read *r = arg;

	r->decision = gap_decision_of(kv, r->sync_id);
}

/* A restored side that was named as the winner is meant to stay as it is, so it
 * does not get the changes again that the restore has undone. Returns 1 while
 * the state lacks the decision. */
static int skip_undone_changes(struct apply *a, struct err *e)
{
	struct decision_read r = {.sync_id = task_sync(a->spec->id)};

	if (!a->check->restored.may_be_winner || a->upto >= a->lost)
		return 0;
	a->ports->state(a->ports->ctx, read_decision, &r);
	if (r.decision.state == GAP_DECISION_WAITING)
		return 1;
	a->check->restored.may_be_winner = false;
	if (r.decision.winner_id != apply_connection(a) ||
	    r.decision.id < a->lost)
		return 0;
	a->upto = a->lost;
	return err_set(
		e, ERR_CLOSED,
		"reconnecting because the restored target was named as the winner; "
		"no action is needed");
}

/* A capture that cannot run has had no chance to report the restore. */
static void extend_deadline(const struct tasks *tasks, void *arg)
{
	struct apply *a = arg;
	const struct task *capture =
		tasks_find(tasks, task_capture_id(apply_connection(a)));

	if (capture &&
	    capture->state != SYNOD__COMMAND__TASK_REPORT__STATE__RUNNING)
		a->check->restored.until_us = apply_now(a) + CAPTURE_REPORT_US;
}

int restored_step(struct apply *a, struct err *e)
{
	const struct task_ports *p = a->ports;
	struct restored *o = &a->check->restored;

	if (awaits_operator(a))
		return 1;
	if (o->until_us && asks_operator(a) && p->tasks)
		p->tasks(p->ctx, extend_deadline, a);
	if (!o->until_us || p->now_us(p->ctx) > o->until_us) {
		int rc = skip_undone_changes(a, e);

		o->until_us = 0;
		rc = rc ? rc : flush_broker(a, e);
		return rc ? rc : check_unconfirmed(a, e);
	}
	while (o->until_us && o->looked < p->decided(p->ctx))
		(void)p->batch(p->ctx, ++o->looked, take_gap, a);
	return o->until_us ? 1 : reopen_after_gap(a, o->looked, e);
}

struct restore_search {
	uint32_t capture_id;
	bool is_found;
};

static void take_restore(void *arg, const Synod__Command__Batch *b)
{
	struct restore_search *l = arg;

	l->is_found = b->task_id == l->capture_id && b->is_behind_gap &&
		      b->n_restoring_ids > 0;
}

/* This is safe only if the other sides win the resynchronization, which then
 * brings everything from before the gap. Rows that they have deleted since
 * remain and return to them, like rows that the log never had.
 *
 * Changes that the target never had are still applied if the log retains them.
 * Their source may be restored too, and then only the log has them. */
bool restored_skip_log(struct apply *a)
{
	const struct task_ports *p = a->ports;
	struct restored *o = &a->check->restored;
	struct restore_search l = {task_capture_id(apply_connection(a)), false};

	if (!p->batch || a->applied >= a->lost)
		return false;
	o->sought = max_of(o->sought, max_of(a->lost, a->upto));
	while (!l.is_found && o->sought < p->decided(p->ctx))
		(void)p->batch(p->ctx, ++o->sought, take_restore, &l);
	if (!l.is_found)
		return false;
	if (a->upto < a->lost && a->spec->level >= LEVEL_RECONCILE) {
		a->upto = a->lost;
		o->sought--; /* found again if that is not far enough */
	} else {
		a->upto = o->sought - 1;
	}
	return true;
}

int restored_check_entry(struct apply *a, const struct task_entry *entry,
			 struct err *e)
{
	if (awaits_operator(a))
		return err_set(
			e, ERR_CLOSED,
			"disconnecting because the sync's recovery needs a decision; "
			"see synodctl status");
	return entry->is_own_gap && entry->index > a->check->restored.gap_index
		       ? reopen_after_gap(a, entry->index, e)
		       : 0;
}

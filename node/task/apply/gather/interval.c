/* Some targets are written only at intervals (apply.pacing.period_us). The
 * group does not end before the interval does, and is then one transaction, a
 * large one if necessary. */
#include "cluster/core/delivery/sync_hold.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/dlq/dlq.h"
#include "node/task/apply/gather/internal.h"

enum {
	/* This many bytes of log end an interval early. */
	INTERVAL_BYTES = 64 << 20,
	/* The longest interval for a load, a resynchronization or a replay. */
	INTERVAL_URGENT_US = 2 * 1000 * 1000,
	/* Each rejection causes the whole interval to be written again. */
	INTERVAL_REJECTIONS = 3
};

void interval_begin(struct apply *a)
{
	const struct connector_apply *k = &a->spec->connector->apply;
	struct write_interval *p = &a->gather->interval;

	*p = (struct write_interval){
		.every_us = k->pacing.period_us ? k->pacing.period_us(a->handle)
						: 0,
		.written_us = p->written_us,
		.off_upto = p->off_upto};
}

void interval_written(struct apply *a)
{
	a->gather->interval.written_us = apply_now(a);
	interval_begin(a);
}

bool interval_continues(const struct apply *a, uint64_t index)
{
	const struct write_interval *p = &a->gather->interval;

	return p->has_rows && (!p->end || index < p->end);
}

int64_t interval_left_us(const struct apply *a)
{
	const struct write_interval *p = &a->gather->interval;

	if (!p->has_rows || p->end)
		return 0;
	const int64_t left_us = p->written_us + p->every_us - apply_now(a);

	return p->written_us && left_us > 0 ? left_us : 0;
}

static void shorten_for_comparison(const struct kv *kv, void *arg)
{
	struct apply *a = arg;

	if (schedule_delays_comparison(a, kv))
		a->gather->interval.every_us = INTERVAL_URGENT_US;
}

/* A source compares nothing until every side has its changes, so a long
 * interval would delay resynchronization and verification for all of them.
 * Likewise, an old job waits for the rows before a cut-over. */
static void shorten_if_awaited(struct apply *a)
{
	struct write_interval *p = &a->gather->interval;

	if (!p->has_rows || p->every_us <= INTERVAL_URGENT_US ||
	    apply_now(a) - p->asked_us < INTERVAL_URGENT_US)
		return;
	p->asked_us = apply_now(a);
	if (apply_is_source_resyncing(a) ||
	    schedule_delays_switch(a, a->upto + 1))
		p->every_us = INTERVAL_URGENT_US;
	else if (a->ports->state && a->spec->connector->read.open)
		a->ports->state(a->ports->ctx, shorten_for_comparison, a);
}

void interval_end_at(struct apply *a, uint64_t index)
{
	struct write_interval *p = &a->gather->interval;

	if (p->has_rows && (!p->end || index < p->end))
		p->end = index;
}

/* While the sync is held, the task gets no later entry. */
static void end_at_sync_hold(const struct tasks *tasks, void *arg)
{
	struct apply *a = arg;
	const uint64_t limit = sync_hold_limit(tasks, task_sync(a->spec->id));

	if (limit != UINT64_MAX)
		interval_end_at(a, limit);
}

void interval_find_end(struct apply *a)
{
	const struct task_ports *ports = a->ports;
	struct write_interval *p = &a->gather->interval;

	shorten_if_awaited(a);
	if (p->has_rows && !p->end &&
	    (interval_left_us(a) == 0 ||
	     (ports->is_log_pinned && ports->is_log_pinned(ports->ctx))))
		p->end = apply_decided(a);
	if (p->has_rows && ports->tasks)
		ports->tasks(ports->ctx, end_at_sync_hold, a);
}

void interval_add_entry(struct apply *a, const struct task_entry *entry,
			enum txn_kind kind)
{
	struct write_interval *p = &a->gather->interval;

	if (!p->every_us || entry->index <= p->off_upto)
		return;
	p->has_rows = true;
	if ((!entry->is_batch || entry->held_index ||
	     (kind != TXN_LOCAL && kind != TXN_SEGMENT)) &&
	    p->every_us > INTERVAL_URGENT_US)
		p->every_us = INTERVAL_URGENT_US;
	p->n_bytes += entry->changes.len;
	if (p->n_bytes > INTERVAL_BYTES)
		interval_end_at(a, entry->index);
}

bool interval_give_up(struct apply *a)
{
	struct write_interval *p = &a->gather->interval;

	if (!p->has_rows || !a->large.is_on ||
	    ++p->n_refused < INTERVAL_REJECTIONS)
		return false;
	p->off_upto = a->large.end;
	interval_begin(a);
	dlq_clear(a);
	large_clear(a);
	return true;
}

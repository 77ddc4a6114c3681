/*
 * Schedule: when a target is written in batches, by choice (`batch_every`) or
 * because it is far behind (`breaker.fallback`). Changes wait in the log and
 * nowhere else.
 *
 *   in order ─a change is to wait─▶ waiting ─due─▶ released ─written─▶ in order
 *
 * A release covers what the log has at that moment. It is written as net
 * batches (net.c) where the target allows, and otherwise in order.
 */
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/resync/resync.h"
#include "connectors/interface/features.h"
#include "node/task/apply/gather/internal.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/refill/refill.h"
#include "node/task/apply/target/target.h"
#include "proto/batching.h"

enum { ASK_US = 500 * 1000 };

enum batch_content {
	CONTENT_NONE,
	CONTENT_CHANGES, /* of the source's users, or an automatic replay */
	CONTENT_URGENT   /* a load, a repair or a replay that somebody awaits */
};

static int64_t wall_us(const struct apply *a)
{
	return a->ports->wall_us(a->ports->ctx);
}

void schedule_close(struct apply *a)
{
	a->gather->schedule.batching = NULL;
	a->gather->schedule.fallback = NULL;
	a->gather->schedule.first = 0;
}

void schedule_begin(struct apply *a)
{
	const Synod__Definition__Sync *sync = apply_sync(a);
	struct schedule *s = &a->gather->schedule;

	if (!sync || sync->is_two_way)
		return;
	s->batching = sync->batching;
	if (!s->batching && sync->breaker &&
	    feature_is_supported(a->spec->connector, FEATURE_NET_BATCHES))
		s->fallback = sync->breaker->fallback;
}

bool schedule_has_fallback(const struct apply *a)
{
	return a->gather->schedule.fallback != NULL;
}

/* An entry that cannot be read is urgent, so that its error is reported. */
static enum batch_content content_of(struct apply *a,
				     const struct task_entry *entry)
{
	enum batch_content content = CONTENT_NONE;
	struct delivery_reader r;
	struct delivery d;
	int rc = group_deliveries(a, entry, &r);

	while (rc == 0 && (rc = holding_next_delivery(a, entry, &r, &d)) > 0) {
		rc = 0;
		if (!task_tables_find(&a->tables, d.change.table_id))
			continue;
		if (!entry->is_automatic &&
		    (!entry->is_batch ||
		     (d.kind != TXN_LOCAL && d.kind != TXN_SEGMENT)))
			return CONTENT_URGENT;
		content = CONTENT_CHANGES;
	}
	return rc || entry->is_release ? CONTENT_URGENT : content;
}

static bool is_far_behind(const struct apply *a, const struct task_entry *entry)
{
	return entry->time_us &&
	       wall_us(a) - entry->time_us >
		       (int64_t)a->gather->schedule.fallback->behind_ms * 1000;
}

bool schedule_stops_at(struct apply *a, const struct task_entry *entry)
{
	struct schedule *s = &a->gather->schedule;

	/* A table that waits for its refill must not time out meanwhile. */
	if ((!s->batching && !s->fallback) || refill_has_open_table(a) ||
	    entry->index <= a->gather->net.ordered_upto)
		return false;
	if (s->fallback && entry->index > s->released &&
	    !is_far_behind(a, entry)) {
		if (entry->is_batch)
			breaker_set_fallback(a, false);
		return false;
	}
	if (content_of(a, entry) != CONTENT_CHANGES)
		return false;
	s->first = s->looked = entry->index;
	s->since_us = entry->time_us && entry->time_us < wall_us(a)
			      ? entry->time_us
			      : wall_us(a);
	return true;
}

/* -- what ends a wait ------------------------------------------------------ */
static int64_t due_us(const struct apply *a)
{
	const struct schedule *s = &a->gather->schedule;

	if (s->batching)
		return batching_due_us(s->batching, s->since_us, wall_us(a));
	if (!breaker_is_fallback(a))
		return wall_us(a);
	return s->due_us + (int64_t)s->fallback->every_ms * 1000;
}

struct awaiting {
	const struct apply *a;
	bool is_awaited;
};

bool schedule_delays_comparison(const struct apply *a, const struct kv *kv)
{
	struct resync_replica copy = {0};
	bool is_awaited =
		ledger_barrier_awaited(kv, task_sync(a->spec->id)) > a->upto;

	while (!is_awaited && resync_replica_next(kv, &copy))
		is_awaited = copy.connection_id == apply_connection(a) &&
			     task_tables_find(&a->tables, copy.table_id);
	return is_awaited;
}

static void read_awaited(const struct kv *kv, void *arg)
{
	struct awaiting *x = arg;

	x->is_awaited = schedule_delays_comparison(x->a, kv);
}

/* A table that replaces another is loaded when that one is written. */
static bool delays_load(const struct apply *a)
{
	for (size_t i = 0; i < a->tables.n; i++) {
		const struct catalog_table *t = catalog_current(
			a->spec->catalog, a->tables.list[i].table->id);

		if (t && t->order_at > a->upto)
			return true;
	}
	return false;
}

/* After a switch of the mode or a flag, another job may write these rows. */
bool schedule_delays_switch(const struct apply *a, uint64_t first)
{
	return write_gate_at(a->spec->catalog, task_sync(a->spec->id), first)
		       .end != UINT64_MAX;
}

/* Would a capture, a comparison or a load have to wait for this batch? */
static bool is_awaited(struct apply *a)
{
	const struct task_ports *p = a->ports;
	struct awaiting x = {a, false};

	if (apply_now(a) - a->gather->schedule.asked_us < ASK_US)
		return false;
	a->gather->schedule.asked_us = apply_now(a);
	if (p->state)
		p->state(p->ctx, read_awaited, &x);
	return x.is_awaited || delays_load(a) ||
	       schedule_delays_switch(a, a->gather->schedule.first) ||
	       apply_is_source_resyncing(a) ||
	       (p->is_log_pinned && p->is_log_pinned(p->ctx));
}

/* Returns 1 if a newer entry ends the wait. */
static int look_ahead(struct apply *a, bool *has_more, struct err *e)
{
	struct schedule *s = &a->gather->schedule;
	struct task_entry entry;
	uint64_t upto;

	for (size_t i = 0; i < APPLY_LOOK_LARGE; i++) {
		const int rc =
			holding_next_entry(a, s->looked, &entry, &upto, e);

		if (rc < 0)
			return rc;
		if (rc == 0) {
			*has_more = upto > s->looked;
			s->looked = *has_more ? upto : s->looked;
			return 0;
		}
		if (entry.is_batch_request ||
		    content_of(a, &entry) == CONTENT_URGENT)
			return 1;
		s->looked = entry.index;
	}
	*has_more = true;
	return 0;
}

/* Returns 1 if it has released the waiting entries. */
static int release(struct apply *a, bool *has_more, struct err *e)
{
	struct schedule *s = &a->gather->schedule;
	const int64_t due = due_us(a), now = wall_us(a);
	const int rc =
		due <= now || is_awaited(a) ? 1 : look_ahead(a, has_more, e);

	if (rc <= 0)
		return rc;
	s->released = apply_decided(a);
	s->due_us = s->batching && due < now ? due : now;
	breaker_set_fallback(a, s->fallback != NULL);
	return 1;
}

int schedule_step(struct apply *a, bool *has_more, struct err *e)
{
	struct schedule *s = &a->gather->schedule;

	if (!s->first)
		return 1;
	const int rc = s->first <= s->released ? 1 : release(a, has_more, e);

	if (rc <= 0)
		return rc;
	if (!net_begin(a, s->first, s->released) &&
	    a->gather->net.ordered_upto < s->first)
		a->gather->net.ordered_upto = s->first;
	s->first = 0;
	return 1;
}

bool schedule_is_due(const struct apply *a)
{
	const struct schedule *s = &a->gather->schedule;

	return s->first <= s->released || due_us(a) <= wall_us(a);
}

int64_t schedule_left_us(const struct apply *a)
{
	const int64_t left_us = due_us(a) - wall_us(a);

	return left_us < 1 ? 1 : left_us < ASK_US ? left_us : ASK_US;
}

int64_t schedule_late_us(const struct apply *a, int64_t stamp_us)
{
	const struct schedule *s = &a->gather->schedule;

	return s->batching && s->due_us > stamp_us ? s->due_us : stamp_us;
}

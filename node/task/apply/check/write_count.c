/* Tells whether anyone else has written to a replica's tables, which decides
 * their continuity (cluster/core/ledger/resync/verify/continuity.h).
 *
 * The target counts all writes, and its connector counts ours, so the
 * difference stays the same until someone else writes. A new session compares
 * that difference with the last total in the ledger. The task counts when it
 * opens the target, and when a barrier asks for it. */
#include <stdlib.h>

#include "base/check.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/check/internal.h"
#include "proto/level.h"

enum {
	COUNT_POLL_US = 20 * 1000,
	/* The longest waits for the target to count our writes, and others'. */
	OWN_WRITES_WAIT_US = 1500 * 1000,
	OTHER_WRITES_WAIT_US = 11 * 1000 * 1000,
	OTHER_WRITES_POLL_US = 250 * 1000,
};

void write_count_free(struct write_count *x)
{
	free(x->tables);
	*x = (struct write_count){0};
}

void write_count_open(struct apply *a)
{
	const Synod__Definition__Sync *sync = apply_sync(a);
	struct write_count *x = &a->check->write_count;

	write_count_free(x);
	x->is_on = a->check->monitor.is_on && a->ports->count_request &&
		   a->spec->level >= LEVEL_CONTINUITY &&
		   a->spec->connector->apply.monitor.count_writes &&
		   sync->n_connection_ids == 2;
}

static bool is_count_requested(const struct apply *a)
{
	return a->ports->count_request(a->ports->ctx) >
	       a->check->write_count.counted_index;
}

/* -- the report ------------------------------------------------------------ */
static void propose_counts(struct apply *a)
{
	struct write_count *x = &a->check->write_count;
	Synod__Command__Continuity body = SYNOD__COMMAND__CONTINUITY__INIT;

	body.task_id = a->spec->id;
	body.epoch = a->spec->epoch;
	body.counted_index = x->counted_index;
	body.count_id = x->count_id;
	body.counts = mem_zero(x->n + 1, sizeof(void *));
	for (size_t i = 0; i < x->n; i++)
		if (x->tables[i].is_new)
			body.counts[body.n_counts++] = &x->tables[i].report;
	task_propose(a->ports, &body.base, ++a->last_ticket);
	free((void *)body.counts);
	x->resend_us = apply_now(a) + MONITOR_RESEND_US;
}

static void read_count_receipt(const struct kv *kv, void *arg)
{
	struct apply *a = arg;
	struct write_count *x = &a->check->write_count;

	if (continuity_report_of(kv, a->spec->id).count_id == x->count_id)
		x->count_id = 0;
}

/* -- counting -------------------------------------------------------------- */
static void read_stored_counts(const struct kv *kv, void *arg)
{
	const struct apply *a = arg;

	for (size_t i = 0; i < a->check->write_count.n; i++) {
		struct table_write_count *t = &a->check->write_count.tables[i];
		const uint32_t id = a->tables.list[i].table->id;
		const struct continuity stored = continuity_of(kv, id);

		synod__command__continuity__count__init(&t->report);
		t->report.table_id = id;
		t->report.stamp = stored.stamp;
		t->report.n_writes = t->n_foreign = stored.n_writes;
	}
}

/* Does the total still lack some of our own writes? */
static bool lacks_own_writes(const struct write_count *x,
			     const struct apply_writes *now)
{
	for (size_t i = 0; x->counted_index && i < x->n; i++)
		if (now[i].stamp && now[i].stamp == x->tables[i].report.stamp &&
		    now[i].n_all < x->tables[i].n_foreign + now[i].n_own)
			return true;
	return false;
}

static void take_count(struct table_write_count *t, struct apply_writes now,
		       bool is_void)
{
	const uint64_t n_foreign = now.n_all - now.n_own;

	t->report.is_edited = is_void || now.stamp != t->report.stamp ||
			      n_foreign != t->n_foreign;
	t->is_new = t->report.is_edited || now.n_all != t->report.n_writes;
	t->report.stamp = now.stamp;
	t->report.n_writes = now.n_all;
	t->n_foreign = n_foreign;
}

/* Returns how long to wait for a better count, or 0 to take this one. */
static int64_t count_delay_us(const struct apply *a,
			      const struct apply_writes *now,
			      bool is_provisional)
{
	const struct write_count *x = &a->check->write_count;
	const int64_t waited_us = apply_now(a) - x->begun_us;

	if (!is_count_requested(a))
		return 0;
	if (waited_us < OWN_WRITES_WAIT_US && lacks_own_writes(x, now))
		return COUNT_POLL_US;
	return is_provisional && waited_us < OTHER_WRITES_WAIT_US
		       ? OTHER_WRITES_POLL_US
		       : 0;
}

static void take_counts(struct apply *a, const struct apply_writes *now,
			uint64_t index, bool is_void)
{
	struct write_count *x = &a->check->write_count;

	for (size_t i = 0; i < x->n; i++)
		take_count(&x->tables[i], now[i], is_void);
	x->begun_us = 0;
	x->counted_index = index;
	x->count_id = (uint64_t)a->ports->wall_us(a->ports->ctx);
	propose_counts(a);
}

/* A target that refuses to count leaves its tables without a count. */
static int count_writes(struct apply *a, struct err *e)
{
	struct write_count *x = &a->check->write_count;
	const uint64_t requested = a->ports->count_request(a->ports->ctx);
	const uint64_t index =
		requested > apply_decided(a) ? requested : apply_decided(a);
	struct apply_writes *now = mem_zero(x->n + 1, sizeof *now);
	struct err why = {0};
	const int rc = a->spec->connector->apply.monitor.count_writes(
		a->handle, now, &why);

	if (!x->begun_us)
		x->begun_us = apply_now(a);
	const int64_t delay_us =
		rc == APPLY_CANNOT_TELL
			? 0
			: count_delay_us(a, now, rc > 0 || rc == ERR_BUSY);

	x->due_us = apply_now(a) + delay_us;
	if (!delay_us && !monitor_is_session_error(rc))
		take_counts(a, now, index, rc == APPLY_CANNOT_TELL);
	free(now);
	return monitor_is_session_error(rc) ? err_copy(e, &why) : 0;
}

int write_count_step(struct apply *a, struct err *e)
{
	struct write_count *x = &a->check->write_count;

	if (!x->is_on || a->group.is_prepared || a->large.is_on ||
	    apply_now(a) < x->due_us)
		return 0;
	if (x->count_id) {
		a->ports->state(a->ports->ctx, read_count_receipt, a);
		x->due_us = x->count_id ? apply_now(a) + COUNT_POLL_US : 0;
	}
	if (x->count_id && apply_now(a) >= x->resend_us)
		propose_counts(a);
	if (x->count_id || (x->counted_index && !is_count_requested(a)))
		return 0;
	if (!x->tables) {
		x->n = a->tables.n;
		x->tables = mem_zero(x->n + 1, sizeof *x->tables);
		a->ports->state(a->ports->ctx, read_stored_counts, a);
	}
	return count_writes(a, e);
}

uint64_t write_count_index(const struct apply *a)
{
	return a->check->write_count.counted_index;
}

void write_count_expect(struct apply *a, const struct apply_writes *writes)
{
	struct write_count *x = &a->check->write_count;

	for (size_t i = 0; i < x->n; i++)
		x->tables[i].n_foreign += writes[i].n_own;
}

int64_t write_count_wait_us(const struct apply *a, int64_t wait_us)
{
	const struct write_count *x = &a->check->write_count;
	const int64_t left_us = x->due_us - apply_now(a);

	if (!x->is_on || a->large.is_on ||
	    (!x->count_id && !is_count_requested(a)) || left_us > wait_us)
		return wait_us;
	return left_us > 0 ? left_us : 1;
}

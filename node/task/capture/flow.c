/* Flow control of a capture (docs/internals/design/flow-control.md). Bulk work
 * reads only as fast as the targets write. When the log or the state runs short
 * of space, the sources that fill it wait, and the others go on. */
#include <stdlib.h>

#include "node/task/capture/inner.h"
#include "node/task/capture/lane.h"
#include "node/task/peer_progress.h"
#include "proto/definition.pb-c.h"

enum {
	/* The record of a bidirectional row takes this, beside its values. */
	ROW_STATE_BYTES = 200,
	/* Shares of a quota: a transaction that counts as large,
	 * the largest window, the backlog of a source that counts as light, and
	 * the smallest window. */
	TRANSACTION_DIVISOR = 4,
	WINDOW_MAX_DIVISOR = 8,
	LIGHT_DIVISOR = 16,
	WINDOW_MIN_DIVISOR = 32,
	/* Rows of a few kilobytes take twice their size in a store. */
	STORE_OVERHEAD = 2,
	UNMEASURED_DIVISOR = 128,
	GRAINS_PER_WINDOW = 16,
	/* The progress of the targets is read this often while it is awaited,
	 * and otherwise if the lane has so many marks. */
	AWAITED_US = 20 * 1000,
	ROUTINE_US = 250 * 1000,
	ROUTINE_MARKS = 32,
	DEADLOCK_US = 2 * 1000 * 1000,
	REPORT_US = 5 * 1000 * 1000,
};

/* A sync's use of one store. */
struct flow_share {
	uint64_t freed;   /* the entries up to this one need no space */
	int64_t moved_us; /* when that last advanced, or nothing followed it */
	uint64_t moved_bytes; /* the use of the store at that time */
	uint64_t held_bytes;  /* the backlog when the source was first held */
};

struct sync_flow {
	uint32_t sync_id;
	bool is_two_way;
	struct lane lane;
	struct sync_progress progress;
	int64_t read_us; /* of that progress */
	struct flow_share log, state;
	/* Earlier owners of the task logged at most so much, up to this entry.
	 */
	uint64_t inherited_bytes, inherited_index;
};

void capture_flow_free(struct capture_flow *f)
{
	for (size_t i = 0; i < f->n; i++)
		lane_free(&f->syncs[i].lane);
	free(f->syncs);
}

/* -- the backlog of one sync ----------------------------------------------- */
static uint64_t least(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static struct window_bounds bounds_of(const struct sync_flow *s,
				      const struct task_stores *stores)
{
	const uint64_t quota =
		s->is_two_way ? least(stores->log.quota, stores->state.quota)
			      : stores->log.quota;

	return (struct window_bounds){
		least(LIMIT_BULK_WINDOW_BYTES_MIN, quota / WINDOW_MIN_DIVISOR),
		least(LIMIT_BULK_WINDOW_BYTES_MAX, quota / WINDOW_MAX_DIVISOR)};
}

static uint64_t backlog_after(const struct sync_flow *s, uint64_t index)
{
	return lane_bytes_after(&s->lane, index) +
	       (index < s->inherited_index ? s->inherited_bytes : 0);
}

static void note_freed(const struct sync_flow *s, struct flow_share *share,
		       uint64_t index, struct store_usage store)
{
	if (index != share->freed || backlog_after(s, index) == 0) {
		share->moved_us = s->read_us;
		share->moved_bytes = store.used;
	}
	share->freed = index;
}

static bool is_standing_still(const struct capture *c,
			      const struct sync_flow *s,
			      const struct flow_share *share)
{
	return !s->progress.has_stopped &&
	       capture_now(c) - share->moved_us >= DEADLOCK_US;
}

/* A backlog overstates the use of the state if the ledger has dropped its rows.
 * No echo follows such rows, so waiting for one could last forever. */
static bool is_backlog_harmless(const struct capture *c,
				const struct sync_flow *s,
				const struct task_stores *stores)
{
	return is_standing_still(c, s, &s->state) &&
	       stores->state.used <
		       s->state.moved_bytes +
			       stores->state.quota / WINDOW_MIN_DIVISOR;
}

static void read_progress(struct capture *c, struct sync_flow *s,
			  const struct task_stores *stores, int64_t age_us)
{
	const struct sync_progress *p = &s->progress;
	const int64_t now_us = capture_now(c);

	if (now_us - s->read_us < age_us)
		return;
	s->read_us = now_us;
	c->ports->progress(c->ports->ctx, s->sync_id, &s->progress);
	if (p->echoed >= p->retained)
		s->inherited_bytes =
			least(s->inherited_bytes, p->retained_bytes);
	note_freed(s, &s->log, p->retained, stores->log);
	note_freed(s, &s->state, p->echoed, stores->state);
	lane_pace(&s->lane, p->paced, bounds_of(s, stores), now_us);
	lane_forget(&s->lane, least(p->retained, p->echoed));
}

static struct sync_flow *flow_of_sync(struct capture *c,
				      const Synod__Definition__Sync *sync,
				      const struct task_stores *stores)
{
	struct capture_flow *f = &c->flow;

	for (size_t i = 0; i < f->n; i++)
		if (f->syncs[i].sync_id == sync->id)
			return &f->syncs[i];
	f->syncs = mem_grow(f->syncs, (f->n + 1) * sizeof *f->syncs);
	struct sync_flow *s = &f->syncs[f->n++];

	*s = (struct sync_flow){.sync_id = sync->id,
				.is_two_way = sync->is_two_way,
				.inherited_index = f->start_index};
	read_progress(c, s, stores, 0);
	s->inherited_bytes = s->progress.retained_bytes;
	return s;
}

/* -- counting -------------------------------------------------------------- */
static void count_table(struct capture *c, uint32_t table_id, uint64_t bytes,
			uint64_t n_rows)
{
	const struct catalog_table *t =
		catalog_table(c->spec->catalog, table_id);

	if (!t)
		return;
	const struct task_stores *stores = &c->flow.stores;
	struct sync_flow *s = flow_of_sync(c, t->sync, stores);

	lane_add(&s->lane, window_at(&c->window, c->window.n - 1)->ticket,
		 bytes + (s->is_two_way ? n_rows * ROW_STATE_BYTES : 0),
		 bounds_of(s, stores).min / GRAINS_PER_WINDOW);
	if (s->lane.n >= ROUTINE_MARKS)
		read_progress(c, s, stores, ROUTINE_US);
}

void capture_flow_sent(struct capture *c)
{
	struct capture_flow *f = &c->flow;
	struct change_reader r;
	struct change_txn txn;
	struct change row;
	uint32_t table_id = 0;
	/* Large values are not looked up by row, and go to the first table. */
	uint64_t bytes = c->cargo.bytes, n_rows = 0;

	if (!c->ports->stores)
		return;
	change_reader_init(&r, value_buf_view(&c->writer.buf));
	while (change_next_txn(&r, &txn) > 0) {
		while (change_next(&r, &row) > 0) {
			if (n_rows && row.table_id != table_id) {
				count_table(c, table_id, bytes, n_rows);
				bytes = n_rows = 0;
			}
			table_id = row.table_id;
			bytes += row.whole.len;
			n_rows++;
			f->open_bytes += row.whole.len + ROW_STATE_BYTES;
		}
		if (txn.kind != TXN_SEGMENT) {
			f->has_ended_transaction = true;
			f->open_bytes = 0;
		}
	}
	if (n_rows)
		count_table(c, table_id, bytes, n_rows);
}

void capture_flow_accepted(struct capture *c, const struct flight *f)
{
	const uint64_t index = f->index ? f->index : capture_decided(c);

	for (size_t i = 0; i < c->flow.n; i++)
		lane_accept(&c->flow.syncs[i].lane, f->ticket, index);
}

void capture_flow_restart(struct capture *c)
{
	/* The end of a transaction may have been in one of those batches. */
	if (c->window.n && c->flow.open_bytes == 0)
		c->flow.open_bytes = 1;
	if (!c->flow.start_index)
		c->flow.start_index = capture_decided(c);
	for (size_t i = 0; i < c->flow.n; i++)
		lane_withdraw(&c->flow.syncs[i].lane);
}

/* -- bulk work ------------------------------------------------------------- */
/* An idle target reports its position rarely, so the inherited bytes count only
 * if the targets have stopped. */
static bool has_open_window(const struct sync_flow *s)
{
	const struct sync_progress *p = &s->progress;

	return (p->are_all_stopped ? backlog_after(s, p->paced)
				   : lane_bytes_after(&s->lane, p->paced)) <
	       s->lane.window;
}

/* Returns the store that has no room for the sync's bulk work, if any. */
static enum store_kind find_short_store(struct capture *c, struct sync_flow *s,
					const struct task_stores *stores)
{
	if (store_reaches(stores->log, LIMIT_BULK_LOG_PERCENT))
		return STORE_LOG;
	if (!s->is_two_way ||
	    !store_reaches(stores->state, LIMIT_BULK_STATE_PERCENT))
		return STORE_NONE;
	read_progress(c, s, stores, AWAITED_US);
	if (backlog_after(s, s->progress.echoed) < bounds_of(s, stores).min ||
	    is_backlog_harmless(c, s, stores))
		return STORE_NONE;
	return STORE_STATE;
}

enum bulk_pace capture_flow_pace(void *capture, uint32_t table_id)
{
	struct capture *c = capture;
	struct capture_flow *f = &c->flow;
	const struct catalog_table *t =
		catalog_table(c->spec->catalog, table_id);

	if (!c->ports->stores || !t)
		return BULK_GO;
	const struct task_stores stores = task_stores(c->ports);
	struct sync_flow *s = flow_of_sync(c, t->sync, &stores);
	const int64_t now_us = capture_now(c);

	f->asked_us = now_us;
	f->short_store = find_short_store(c, s, &stores);
	if (!f->short_store)
		f->roomy_us = now_us;
	read_progress(c, s, &stores,
		      has_open_window(s) ? ROUTINE_US : AWAITED_US);
	if (!f->short_store && has_open_window(s))
		return BULK_GO;
	if (s->progress.are_all_stopped)
		return BULK_STOPPED;
	if (!f->short_store)
		lane_widen(&s->lane, now_us);
	f->waited_us = now_us;
	return BULK_WAIT;
}

bool capture_flow_is_waiting(const struct capture *c)
{
	return c->flow.waited_us &&
	       capture_now(c) - c->flow.waited_us < ROUTINE_US;
}

void capture_flow_step(struct capture *c)
{
	struct capture_flow *f = &c->flow;
	const int code = c->connector_status.own.e.code;
	const int64_t now_us = capture_now(c);
	struct err e = {0};

	if (!f->short_store || now_us - f->asked_us >= REPORT_US)
		f->roomy_us = now_us;
	if (now_us - f->roomy_us < REPORT_US) {
		if (code == ERR_FULL)
			capture_report(c, NULL, NULL);
		return;
	}
	if (code)
		return;
	err_set(&e, ERR_FULL,
		"a load or resynchronization is waiting for space in the %s; "
		"other changes are still captured",
		store_name(f->short_store));
	capture_report(c, &e, capture_full_hint(f->short_store));
}

/* -- all changes ----------------------------------------------------------- */
/* A target writes nothing that follows the beginning of a transaction until it
 * has the end. Only a transaction that is itself large must wait
 * (apply/gather/oversize.c). */
static bool is_in_small_transaction(const struct capture_flow *f,
				    const struct sync_flow *s,
				    struct store_usage store)
{
	/* An earlier owner may have begun one. */
	const uint64_t bytes =
		f->open_bytes +
		(f->has_ended_transaction ? 0 : s->inherited_bytes);

	return bytes && bytes < store.quota / TRANSACTION_DIVISOR;
}

/* Targets that run and do not move may be waiting for what this source has yet
 * to log, so it gets an allowance beyond the backlog at which it was held. */
static bool is_held(const struct capture *c, const struct sync_flow *s,
		    struct flow_share *share, struct store_usage store)
{
	const uint64_t backlog = backlog_after(s, share->freed);

	if (!store_reaches(store, LIMIT_TIGHT_PERCENT) ||
	    backlog <= store.quota / LIGHT_DIVISOR) {
		share->held_bytes = 0;
		return false;
	}
	if (!share->held_bytes)
		share->held_bytes = backlog;
	return !is_standing_still(c, s, share) ||
	       (backlog >=
			share->held_bytes + store.quota / WINDOW_MIN_DIVISOR &&
		!is_in_small_transaction(&c->flow, s, store));
}

/* Two sides that both wait would never reach their echoes, which follow their
 * own changes in the stream. They may then exceed the quota, as far as the
 * node allows (node/loop/retention.c). */
static bool must_reach_echo(const struct capture *c, const struct sync_flow *s,
			    const struct task_stores *stores)
{
	return s->progress.owes_echo && is_standing_still(c, s, &s->state) &&
	       backlog_after(s, s->progress.written) < bounds_of(s, stores).min;
}

/* A capture may be idle in a sync whose echoes it owes. */
static void read_all_syncs(struct capture *c, const struct task_stores *stores)
{
	const Synod__Definition__Sync *last = NULL;

	for (size_t i = 0; i < c->tables.n; i++) {
		const Synod__Definition__Sync *sync =
			catalog_table(c->spec->catalog,
				      c->tables.list[i].table->id)
				->sync;

		if (sync != last)
			read_progress(c, flow_of_sync(c, sync, stores), stores,
				      AWAITED_US);
		last = sync;
	}
}

static bool can_free_state(const struct capture *c, const struct sync_flow *s)
{
	return s->progress.owes_echo ||
	       (s->is_two_way && is_standing_still(c, s, &s->state) &&
		is_in_small_transaction(&c->flow, s, c->flow.stores.state));
}

enum store_kind capture_flow_find_full(struct capture *c)
{
	struct capture_flow *f = &c->flow;
	const struct task_stores *stores = &f->stores;
	bool frees_state = false;
	bool needs_state = c->cargo.n || c->writer.state_edits.len;

	f->stores = task_stores(c->ports);
	if (stores->is_awaited ||
	    (c->writer.n_changes == 0 && c->writer.state_edits.len == 0))
		return STORE_NONE;
	if (store_reaches(stores->log, LIMIT_TIGHT_PERCENT) ||
	    store_reaches(stores->state, LIMIT_TIGHT_PERCENT))
		read_all_syncs(c, stores);
	for (size_t i = 0; i < f->n; i++) {
		struct sync_flow *s = &f->syncs[i];

		if (is_held(c, s, &s->log, stores->log))
			return STORE_LOG;
		if (is_held(c, s, &s->state, stores->state) &&
		    !must_reach_echo(c, s, stores) &&
		    !is_backlog_harmless(c, s, stores))
			return STORE_STATE;
		needs_state |= s->is_two_way;
		frees_state |= can_free_state(c, s);
	}
	return store_reaches(stores->state, LIMIT_LOG_FULL_PERCENT) &&
			       needs_state && !frees_state
		       ? STORE_STATE
		       : STORE_NONE;
}

static bool may_overshoot(const struct sync_flow *s, struct store_usage store)
{
	const uint64_t unmeasured = lane_bytes_after(&s->lane, store.index);

	store.used += STORE_OVERHEAD * unmeasured;
	return unmeasured > store.quota / UNMEASURED_DIVISOR &&
	       store_reaches(store, LIMIT_TIGHT_PERCENT);
}

bool capture_flow_may_overshoot(const struct capture *c)
{
	const struct capture_flow *f = &c->flow;

	for (size_t i = 0; i < f->n; i++) {
		const struct sync_flow *s = &f->syncs[i];

		if (may_overshoot(s, f->stores.log) ||
		    (s->is_two_way && may_overshoot(s, f->stores.state)))
			return true;
	}
	return false;
}

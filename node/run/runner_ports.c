#include <stdio.h>
#include <string.h>

#include "base/advice.h"
#include "base/log.h"
#include "cluster/core/control/command.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/security/scrub.h"
#include "cluster/core/tasks/task_reached.h"
#include "node/run/log_next.h"
#include "node/run/runner_task.h"
#include "node/run/schema/queue.h"
#include "node/task/dlq_retryable.h"
#include "node/task/peer_progress.h"
#include "node/task/viewer/reason.h"
#include "proto/level.h"

/* The state's disk stands still: better a row in the letters than one written
 * out of its order. */
enum { PARKED_WAIT_US = 10 * 1000 * 1000 };

/* -- the ledger ------------------------------------------------------------ */
static uint64_t port_position(void *ctx, uint32_t task_id,
			      struct value_buf *buf)
{
	struct runner_task *t = ctx;
	uint64_t index;
	struct blob *position = decided_position(
		&t->run->ground->machine.decided, task_id, &index);

	if (position)
		value_buf_put(buf, position->data, position->len);
	blob_unref(position);
	return index;
}

struct parking_read {
	const struct ledger_place *place;
	enum ledger_parking parking;
	struct value_buf *changes;
};

static void read_parking(const struct kv *kv, void *ctx)
{
	struct parking_read *r = ctx;

	r->parking = ledger_parking(kv, r->place);
}

static void read_replay(const struct kv *kv, void *ctx)
{
	struct parking_read *r = ctx;

	ledger_replay(kv, r->place, r->changes);
}

uint64_t runner_state(void *ctx, void (*read)(const struct kv *kv, void *arg),
		      void *arg)
{
	struct runner_task *t = ctx;
	uint64_t upto = decided_saved(&t->run->ground->machine.decided);

	state_hurry(t->run->ground->state); /* for the next call */
	pthread_rwlock_rdlock(&t->run->runner.stores);
	state_read(t->run->ground->state, read, arg);
	pthread_rwlock_unlock(&t->run->runner.stores);
	return upto;
}

struct seen_read {
	uint32_t task_id;
	uint64_t index;
};

static void read_seen(const struct kv *kv, void *ctx)
{
	struct seen_read *r = ctx;

	r->index = ledger_seen(kv, r->task_id);
}

static uint64_t port_seen(void *ctx)
{
	struct runner_task *t = ctx;
	struct seen_read r = {.task_id = t->id};

	runner_state(t, read_seen, &r);
	return r.index;
}

static enum ledger_parking port_parking(void *ctx, const struct ledger_place *p)
{
	struct runner_task *t = ctx;
	struct decided *d = &t->run->ground->machine.decided;
	struct parking_read r = {.place = p};

	uint64_t changed_at = atomic_load(&d->letters_index);
	if (atomic_load(&d->n_letters) == 0)
		return PARKING_NONE;
	/* The state shows what is durable: letters of just now are not. */
	if (changed_at && !decided_wait(d, changed_at, PARKED_WAIT_US))
		return PARKING_WAITS;
	runner_state(t, read_parking, &r);
	return r.parking;
}

static uint64_t port_erased_index(void *ctx)
{
	const struct runner_task *t = ctx;
	struct decided *d = &t->run->ground->machine.decided;
	const uint64_t index = atomic_load(&d->erased_index);

	if (index && decided_saved(d) < index)
		(void)decided_wait(d, index, PARKED_WAIT_US);
	return index;
}

/* Every letter in front of the place was seen in the state by now. */
static void port_replay(void *ctx, const struct ledger_place *p,
			struct value_buf *changes)
{
	struct parking_read r = {.place = p, .changes = changes};

	runner_state(ctx, read_replay, &r);
}

/* -- dead letters that wait ------------------------------------------------ */
static struct waiting_scan begin_scan(struct runner_task *t, uint64_t from_id,
				      void *arg)
{
	return (struct waiting_scan){
		.spec = &t->spec,
		.from_id = from_id,
		.wall_us = clock_wall_us(&t->run->ground->clock),
		.arg = arg};
}

static uint64_t
port_waiting(void *ctx, uint64_t from_id,
	     void (*take)(void *arg, const struct task_waiting *w), void *arg)
{
	struct runner_task *t = ctx;
	struct waiting_scan scan = begin_scan(t, from_id, arg);
	struct decided *d = &t->run->ground->machine.decided;
	uint64_t changed_at = atomic_load(&d->letters_index);

	if (atomic_load(&d->n_letters) == 0)
		return 0;
	/* As for parking: letters of just now count, too. */
	if (changed_at)
		(void)decided_wait(d, changed_at, PARKED_WAIT_US);
	scan.take_waiting = take;
	runner_state(t, waiting_read, &scan);
	return scan.from_id;
}

static void
port_stranded(void *ctx, uint64_t from_id,
	      bool (*take)(void *arg, const struct task_stranded *s), void *arg)
{
	struct runner_task *t = ctx;
	struct waiting_scan scan = begin_scan(t, from_id, arg);

	if (atomic_load(&t->run->ground->machine.decided.n_letters) == 0)
		return;
	scan.take_stranded = take;
	runner_state(t, waiting_read_stranded, &scan);
}

struct overtaken_read {
	const struct ledger_place *places;
	size_t n;
	bool *out;
};

static void read_overtaken(const struct kv *kv, void *ctx)
{
	struct overtaken_read *r = ctx;

	ledger_overtaken(kv, r->places, r->n, r->out);
}

static uint64_t port_overtaken(void *ctx, const struct ledger_place *places,
			       size_t n, bool *out)
{
	struct overtaken_read r = {places, n, out};

	return runner_state(ctx, read_overtaken, &r);
}

static struct task_breaker port_breaker(void *ctx)
{
	struct runner_task *t = ctx;
	struct view *view = decided_view(&t->run->ground->machine.decided);
	const struct task *task = view ? tasks_find(&view->tasks, t->id) : NULL;
	const struct task_breaker breaker =
		task ? task->breaker : (struct task_breaker){0};

	view_unref(view);
	return breaker;
}

static bool port_is_paused(void *ctx, uint32_t sync_id, uint32_t table_id)
{
	struct runner_task *t = ctx;
	struct view *view = decided_view(&t->run->ground->machine.decided);
	bool is_paused =
		view && tasks_is_paused(&view->tasks, sync_id, table_id);

	view_unref(view);
	return is_paused;
}

static void port_tasks(void *ctx,
		       void (*read)(const struct tasks *tasks, void *arg),
		       void *arg)
{
	struct runner_task *t = ctx;
	struct view *view = decided_view(&t->run->ground->machine.decided);

	if (view)
		read(&view->tasks, arg);
	view_unref(view);
}

/* Without holds, nothing would keep the changes of a paused one-way table. */
static bool port_is_blind(void *ctx, uint32_t table_id)
{
	struct runner_task *t = ctx;
	const struct catalog_table *table =
		catalog_table(t->spec.catalog, table_id);
	struct view *view = decided_view(&t->run->ground->machine.decided);
	const struct tasks_pause *p =
		view && table ? tasks_pause_of(&view->tasks, table->sync->id,
					       table_id)
			      : NULL;
	bool is_blind =
		p &&
		((!table->is_two_way && t->spec.level < LEVEL_COMPLETE_LOG) ||
		 (p->blind & catalog_bit(task_connection(t->id))));

	view_unref(view);
	return is_blind;
}

/* Is something still on its way here that a site which has joined would lack?
 */
static bool is_under_way(const struct view *view, uint32_t table_id,
			 uint32_t connection_id)
{
	const struct catalog_table *table =
		catalog_table(view->catalog, table_id);
	const struct task *own =
		table ? tasks_find(&view->tasks, task_apply_id(table->sync->id,
							       connection_id))
		      : NULL;

	return own &&
	       holds_position(&view->tasks, own->id, table_id, own->upto) <
		       view_joined_at(view, table, connection_id);
}

static bool port_may_load(void *ctx, uint32_t table_id)
{
	struct runner_task *t = ctx;
	const struct catalog_table *table =
		catalog_table(t->spec.catalog, table_id);
	struct view *view = decided_view(&t->run->ground->machine.decided);
	bool may_load =
		!view ||
		(view_may_load(view, table_id) &&
		 !is_under_way(view, table_id, task_connection(t->id)) &&
		 !tasks_pause_of(&view->tasks, table ? table->sync->id : 0,
				 table_id));

	view_unref(view);
	return may_load;
}

static int port_evolve(void *ctx, uint32_t table_id, const char *column,
		       struct err *e)
{
	struct runner_task *t = ctx;
	const struct catalog_table *table =
		catalog_table(t->spec.catalog, table_id);

	return schema_queue_recompile(t->run, table->table, column, e);
}

static int port_reshape(void *ctx, const struct capture_shape *shape,
			struct err *e)
{
	struct runner_task *t = ctx;
	const struct catalog_table *table =
		catalog_table(t->spec.catalog, shape->table_id);

	return schema_queue_report(
		t->run, catalog_side(table, task_connection(t->id)), shape, e);
}

static bool port_await_schema(void *ctx, uint64_t index, uint64_t *generation)
{
	return schema_queue_await(ctx, index, generation);
}

static const struct connector *find_connector(void *ctx, const char *type)
{
	return connectors_find(type);
}

static const struct connector *port_connector(void *ctx, const char *type)
{
	runner_task_asks(ctx);
	return connectors_find(type);
}

/* Asked for every group of rows, so it must not restart an outdated task. */
static bool port_has_gap(void *ctx, uint32_t table_id, connection_set sources)
{
	struct runner_task *t = ctx;
	struct view *view = decided_view(&t->run->ground->machine.decided);
	const struct task_spec spec = {
		.id = t->id, .catalog = view ? view->catalog : t->spec.catalog};
	const struct task_ports ports = {.ctx = t,
					 .position = port_position,
					 .connector = find_connector};
	const bool has_gap = task_has_gap(&spec, &ports, table_id, sources);

	view_unref(view);
	return has_gap;
}

static uint64_t port_arrived(void *ctx, uint32_t sync_id)
{
	struct runner_task *t = ctx;
	struct view *view = decided_view(&t->run->ground->machine.decided);
	const uint64_t index = view ? peers_arrived(&view->tasks, view->catalog,
						    t->id, sync_id)
				    : UINT64_MAX;

	view_unref(view);
	return index;
}

static uint64_t port_reached(void *ctx, uint32_t task_id)
{
	struct runner_task *t = ctx;
	struct view *view = decided_view(&t->run->ground->machine.decided);
	const uint64_t index = view ? task_reached(&view->tasks, task_id) : 0;

	view_unref(view);
	return index;
}

static bool port_is_hindered(void *ctx, uint32_t sync_id)
{
	struct runner_task *t = ctx;
	struct view *view = decided_view(&t->run->ground->machine.decided);
	const bool is_hindered =
		view &&
		peers_is_hindered(&view->tasks, view->catalog, t->id, sync_id);

	view_unref(view);
	return is_hindered;
}

static connection_set port_heard(void *ctx, uint32_t sync_id)
{
	struct runner_task *t = ctx;
	const Synod__Definition__Sync *sync =
		catalog_sync(t->spec.catalog, sync_id);
	struct view *view = decided_view(&t->run->ground->machine.decided);
	const bool is_known = !runner_task_asks(t) && view && sync;
	const connection_set heard =
		is_known ? peers_heard_from(&view->tasks, sync) : 0;

	view_unref(view);
	return heard;
}

/* -- flow control ---------------------------------------------------------- */
static struct task_stores port_stores(void *ctx)
{
	struct runner_task *t = ctx;
	struct log_bounds log;
	struct state_point point;
	size_t used = 0, quota = 0;

	log_bounds(t->run->ground->log, &log);
	state_point(t->run->ground->state, &point);
	blob_unref(point.conf);
	state_bytes(t->run->ground->state, &used, &quota);
	struct task_stores s = {
		.log = {log.bytes_used, log.bytes_max, log.last_index},
		.state = {used, quota, point.index}};

	s.is_awaited = t->capture &&
		       (store_reaches(s.log, LIMIT_TIGHT_PERCENT) ||
			store_reaches(s.state, LIMIT_TIGHT_PERCENT)) &&
		       runner_is_awaited(t);
	return s;
}

static void port_progress(void *ctx, uint32_t sync_id,
			  struct sync_progress *out)
{
	struct runner_task *t = ctx;
	struct view *view = decided_view(&t->run->ground->machine.decided);
	struct progress_query q = {.tasks = &view->tasks,
				   .catalog = view->catalog,
				   .source_id = task_connection(t->id),
				   .sync_id = sync_id,
				   .out = out};

	runner_state(t, peers_read_progress, &q);
	view_unref(view);
}

/* -- what it says ---------------------------------------------------------- */
static int port_propose(void *ctx, struct blob *command, uint64_t ticket)
{
	struct runner_task *t = ctx;

	/* Apply tasks make room: theirs must get through. */
	if (t->capture && atomic_load(&t->run->runner.is_full) &&
	    !runner_is_awaited(t))
		return ERR_FULL;
	return runner_offer(t, command, ticket);
}

static void port_report(void *ctx, enum task_state state, const struct err *e,
			const char *hint)
{
	struct runner_task *t = ctx;

	/* First: a capture that begins with a load would seem to run without
	 * one, and who writes then writes to tables that are not synced yet. */
	if (t->capture)
		runner_task_note_figures(t);
	pthread_mutex_lock(&t->lock);
	if (state == TASK_RUNNING && t->state != TASK_RUNNING)
		t->running_us = ground_now_us(t->run->ground);
	t->state = state;
	t->code = e ? e->code : 0;
	/* A running capture can have a warning, which has no code. */
	advice_copy(t->text, sizeof(t->text),
		    e && (e->code || (t->capture && state == TASK_RUNNING))
			    ? TASK_REASON(&t->spec, e)
			    : "");
	snprintf(t->hint, sizeof(t->hint), "%s", hint ? hint : "");
	snprintf(t->table, sizeof(t->table), "%s",
		 e && e->code ? e->about.table : "");
	t->is_source_ahead = e && e->code == ERR_GAP && e->about.is_ahead;
	t->is_news = true;
	pthread_mutex_unlock(&t->lock);
	atomic_store(&t->run->runner.has_news, true);
	ground_wake(t->run->ground);
}

static void say_about(const struct runner_task *t,
		      const struct err_subject *about,
		      Synod__Command__Event *event)
{
	const struct catalog *catalog = t->spec.catalog;
	const Synod__Definition__Connection *c =
		catalog_connection(catalog, task_connection(t->id));
	const Synod__Definition__Sync *s =
		catalog_sync(catalog, task_sync(t->id));
	struct control_subject out = {.connection = c ? c->name : NULL,
				      .sync = s ? s->name : NULL};

	if (about) {
		const struct catalog_table *table =
			task_table_called(catalog, t->id, about->table);
		out.sync = table ? table->sync->name : out.sync;
		out.table = table ? table->table->name : about->table;
		out.column = about->column;
		out.key = about->key;
		out.n_rows = about->n_rows;
	}
	control_event_about(event, t->spec.level, &out);
}

static const char *next_after_event(const struct runner_task *t,
				    const char *type,
				    const struct err_subject *about,
				    char buf[LOG_QUOTE_MAX])
{
	if (strcmp(type, "gap_found") == 0)
		return LOG_NEXT_GAP;
	if (strcmp(type, "schema_pending") != 0 || !about)
		return "";
	const struct catalog_table *table =
		catalog_table(t->spec.catalog, about->table_id);

	return table ? log_next_paused(table, buf) : "";
}

static void port_event(void *ctx, const char *type, const char *message,
		       const struct err_subject *about)
{
	struct runner_task *t = ctx;
	const char *summary = scrub_event_summary(type);
	const char *text =
		summary ? message : SCRUB_TEXT(t->spec.catalog, 0, message);
	Synod__Command__Event event = ground_event(t->run->ground, type, text);

	say_about(t, about, &event);
	struct blob *sealed = command_seal_body(&event.base);
	runner_offer(t, sealed, 0);
	blob_unref(sealed);

	if (summary) {
		log_event(LOG_WARN, type, "task=%s table=%s what=%s next=%s",
			  t->name, LOG_Q(event.table), LOG_Q(summary),
			  LOG_Q("synodctl events"));
		return;
	}
	char buf[LOG_QUOTE_MAX];
	const char *next = next_after_event(t, type, about, buf);
	log_event(LOG_WARN, type, "task=%s what=%s%s%s", t->name, LOG_Q(text),
		  next[0] ? " next=" : "", next[0] ? LOG_Q(next) : "");
}

/* How long the running task had to wait until the source committed the change.
 * The caller holds the lock. */
static int64_t idle_us(const struct runner_task *t, const struct task_count *c,
		       int64_t now_us)
{
	const int64_t committed_us = now_us - c->lag_us;

	if (!c->stamp_us || !t->running_us || committed_us < t->running_us)
		return 0;
	return committed_us - t->running_us;
}

static void note_first_change(struct runner_task *t, const struct task_count *c)
{
	bool is_first;

	pthread_mutex_lock(&t->lock);
	is_first = !t->first_change_us;
	if (is_first) {
		const int64_t now_us = ground_now_us(t->run->ground);

		t->first_change_us =
			now_us - t->started_us - idle_us(t, c, now_us);
		if (t->first_change_us < 1)
			t->first_change_us = 1;
		t->is_news = true;
	}
	pthread_mutex_unlock(&t->lock);
	if (!is_first)
		return;
	if (t->is_takeover)
		histogram_add(t->run->ground->stats.failover_first_us,
			      (uint64_t)t->first_change_us);
	atomic_store(&t->run->runner.has_news, true);
	ground_wake(t->run->ground);
}

/* What came before the proposal is known by two clocks, so it may be nothing.
 */
static void count_steps(const struct runner_meters *m,
			const struct task_count *c)
{
	int64_t first_us = c->kind == TASK_COUNT_CAPTURED
				   ? c->lag_us - c->took_us
				   : c->converted_us;
	int64_t second_us = c->took_us - c->converted_us;

	if (c->n == 0)
		return;
	if (c->lag_us > 0 || c->kind == TASK_COUNT_APPLIED)
		histogram_add(m->first_us,
			      first_us > 0 ? (uint64_t)first_us : 0);
	histogram_add(m->second_us, second_us > 0 ? (uint64_t)second_us : 0);
}

static void port_count(void *ctx, const struct task_count *c)
{
	struct runner_task *t = ctx;
	struct runner_meters *m = &t->meters;

	switch (c->kind) {
	case TASK_COUNT_CAPTURED:
	case TASK_COUNT_APPLIED:
		metric_add(m->changes, (int64_t)c->n);
		metric_add(m->bytes, (int64_t)c->bytes);
		count_steps(m, c);
		break;
	case TASK_COUNT_RETRY:
		metric_add(m->retries, 1);
		return;
	case TASK_COUNT_LETTER:
		if (m->letters)
			metric_add(m->letters, (int64_t)c->n);
		return;
	case TASK_COUNT_REPLAYED:
		metric_add(m->replayed, (int64_t)c->n);
		return;
	case TASK_COUNT_REFUSED:
		metric_add(m->refused, (int64_t)c->n);
		return;
	case TASK_COUNT_NETTED:
		metric_add(m->netted, (int64_t)c->n);
		return;
	case TASK_COUNT_SPECULATED:
		metric_add(m->speculated[c->speculation], 1);
		return;
	case TASK_COUNT_GAP:
		metric_add(m->gaps, (int64_t)c->n);
		return;
	case TASK_COUNT_HEALED:
		metric_add(m->healed, (int64_t)c->n);
		return;
	case TASK_COUNT_AGREED:
		metric_set(m->agreed_s,
			   clock_wall_us(&t->run->ground->clock) / 1000000);
		return;
	case TASK_COUNT_LEFT_OUT:
		metric_add(m->left_out, (int64_t)c->n);
		return;
	case TASK_COUNT_FAILED:
		metric_add(meters_rule(m, c->rule), 1);
		return;
	}
	if (c->lag_us > 0) {
		histogram_add(m->lag_us, (uint64_t)c->lag_us);
		t->lags[t->n_lags++ % RUNNER_LAGS] = (uint64_t)c->lag_us;
	}
	if (c->took_us > 0 && m->took_us)
		histogram_add(m->took_us, (uint64_t)c->took_us);
	if (c->n && m->n_rows)
		histogram_add(m->n_rows, c->n);
	if (c->stamp_us > 0 && m->replicated_us)
		metric_set(m->replicated_us, c->stamp_us / 1000000);
	t->n_rows += c->n;
	pthread_mutex_lock(&t->lock);
	t->total += c->n;
	t->has_streamed |= c->has_changes;
	pthread_mutex_unlock(&t->lock);
	if (c->n)
		note_first_change(t, c);
}

static int64_t port_now_us(void *ctx)
{
	struct runner_task *t = ctx;

	return ground_now_us(t->run->ground);
}

static int64_t port_wall_us(void *ctx)
{
	struct runner_task *t = ctx;

	return clock_wall_us(&t->run->ground->clock);
}

static int64_t port_clock_ahead_us(void *ctx)
{
	struct runner_task *t = ctx;

	return atomic_load(&t->run->figures.clock_ahead_us);
}

static uint64_t port_count_request(void *ctx)
{
	return ((const struct runner_task *)ctx)->count_request;
}

static bool port_has_lease(void *ctx)
{
	const struct runner_task *t = ctx;

	return port_now_us(ctx) < atomic_load(&t->run->runner.owned_us);
}

struct task_ports runner_ports(struct runner_task *t)
{
	return (struct task_ports){
		.ctx = t,
		.history = &t->run->runner.history,
		.propose = port_propose,
		.bring = runner_bring,
		.fetch = runner_fetch,
		.decided = runner_decided,
		.next_entry = runner_next_entry,
		.pending_batch = runner_pending_batch,
		.position = port_position,
		.parking = port_parking,
		.is_foreign = runner_is_foreign,
		.seen = port_seen,
		.is_log_pinned = runner_is_log_pinned,
		.stores = port_stores,
		.progress = port_progress,
		.state = runner_state,
		.erased_index = port_erased_index,
		.heard = port_heard,
		.has_gap = port_has_gap,
		.is_captured = runner_is_captured,
		.replay = port_replay,
		.waiting = port_waiting,
		.stranded = port_stranded,
		.overtaken = port_overtaken,
		.told = runner_told,
		.batch = runner_batch,
		.count_request = port_count_request,
		.has_lease = port_has_lease,
		.breaker = port_breaker,
		.tasks = port_tasks,
		.is_paused = port_is_paused,
		.is_blind = port_is_blind,
		.may_load = port_may_load,
		.evolve = port_evolve,
		.reshape = port_reshape,
		.await_schema = port_await_schema,
		.report = port_report,
		.event = port_event,
		.connector = port_connector,
		.arrived = port_arrived,
		.reached = port_reached,
		.beside = runner_beside,
		.is_hindered = port_is_hindered,
		.count = port_count,
		.now_us = port_now_us,
		.wall_us = port_wall_us,
		.clock_ahead_us = port_clock_ahead_us,
	};
}

#include <stdio.h>
#include <string.h>

#include "base/digest.h"
#include "base/log.h"
#include "cluster/core/command.h"
#include "cluster/core/definition.h"
#include "node/run/runner_task.h"
#include "node/task/apply/keyless.h"
#include "proto/keyless.h"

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

/* Every letter in front of the place was seen in the state by now. */
static void port_replay(void *ctx, const struct ledger_place *p,
			struct value_buf *changes)
{
	struct parking_read r = {.place = p, .changes = changes};

	runner_state(ctx, read_replay, &r);
}

enum {
	/* Letters that are looked at in one read of the state. */
	WAITING_SCAN = 2000,
	/* A row that waits for so long does it not for what is on its way. */
	STRANDED_US = 3 * 1000 * 1000,
};

struct waiting_read {
	const struct runner_task *t;
	uint64_t from_id;
	int64_t before_us;
	void (*take)(void *arg, const struct task_waiting *w);
	void *arg;
	struct value_buf changes;
};

/* Behind all letters of its row. */
static struct ledger_place end_of(const struct ledger_letter *l)
{
	return (struct ledger_place){.connection_id = l->connection_id,
				     .table_id = l->table_id,
				     .key = l->key,
				     .index = UINT64_MAX};
}

static bool is_parked(const struct kv *kv, const struct ledger_letter *l)
{
	const struct ledger_place end = end_of(l);

	return ledger_parking(kv, &end) == PARKING_WAITS;
}

/* Is it of what this task writes? */
static bool is_own_letter(const struct runner_task *t,
			  const struct ledger_letter *l)
{
	const struct catalog_table *table =
		catalog_table(t->spec.catalog, l->table_id);

	return l->connection_id == task_connection(t->id) && table &&
	       table->sync->id == task_sync(t->id);
}

/* Of a row that was refused and has been changed since: it may be good now. The
 * letter that its chain begins with takes the place of l. */
static bool is_mended(const struct kv *kv, struct ledger_letter *l)
{
	enum change_op op = change_op_of(l->change);
	uint64_t id = l->behind_id;

	return id && op != CHANGE_PATCH && op != CHANGE_MOVE &&
	       ledger_next_letter(kv, id, l) && l->id == id &&
	       (l->code == ERR_DATA || l->code == ERR_EXISTS ||
		l->code == ERR_UNFIT) &&
	       change_op_of(l->change) != CHANGE_UNREAD;
}

/* A target that wants each change would be sent the refused one again. */
static bool takes_last_state(const struct runner_task *t,
			     const struct ledger_letter *l)
{
	const struct catalog_table *table =
		catalog_table(t->spec.catalog, l->table_id);
	const Synod__Definition__Side *side =
		table ? catalog_side(table, l->connection_id) : NULL;

	return !side || !apply_replays_history(t->spec.connector, side);
}

/* One that is being replayed is on its way. */
static bool does_wait(const struct runner_task *t, const struct kv *kv,
		      struct ledger_letter *l)
{
	bool is_waiting = ((l->code == ERR_NOTFOUND || l->code == ERR_EXISTS ||
			    l->code == ERR_BUSY || l->code == ERR_UNFIT ||
			    l->code == ERR_REFERRED) &&
			   l->behind_id == 0) ||
			  (takes_last_state(t, l) && is_mended(kv, l));

	return is_waiting && is_own_letter(t, l) && is_parked(kv, l);
}

/* The letter itself, or what it waits behind. */
static bool tell_rule(const struct waiting_read *r, const struct kv *kv,
		      const struct ledger_letter *l)
{
	struct ledger_letter first = *l;

	if (!is_own_letter(r->t, l))
		return false;
	if (l->behind_id && (!ledger_next_letter(kv, l->behind_id, &first) ||
			     first.id != l->behind_id))
		return false;
	if (first.code != ERR_RULE)
		return false;
	if (is_parked(kv, l))
		r->take(r->arg, &(struct task_waiting){
					.id = first.id,
					.rule = digest64(first.text,
							 strlen(first.text)),
					.index = l->index});
	return true;
}

/* A delete is over when its row has come back behind it. */
static bool is_referred(const struct ledger_letter *l,
			const struct value_buf *changes)
{
	struct value_reader in = value_reader(value_buf_view(changes));

	if (l->code != ERR_REFERRED || changes->len == 0)
		return false;
	return change_op_of(l->change) != CHANGE_DELETE ||
	       change_op_of(value_read_bytes(&in)) == CHANGE_DELETE;
}

/* Reads the chain of a waiting letter. False: a replay would be refused again,
 * because identical rows of a table without a key are left over. */
static bool read_chain(struct waiting_read *r, const struct kv *kv,
		       const struct ledger_letter *l)
{
	const struct catalog_table *table =
		catalog_table(r->t->spec.catalog, l->table_id);
	struct ledger_place end = end_of(l);

	end.wants_history = keyless_is(table->table);
	r->changes.len = 0;
	ledger_replay(kv, &end, &r->changes);
	return !end.wants_history || l->code != ERR_DATA ||
	       keyless_surplus(value_buf_view(&r->changes)) == 0;
}

static void read_waiting(const struct kv *kv, void *ctx)
{
	struct waiting_read *r = ctx;
	struct ledger_letter l;
	int i = 0;

	while (i++ < WAITING_SCAN && ledger_next_letter(kv, r->from_id, &l)) {
		r->from_id = l.id + 1;
		if (tell_rule(r, kv, &l) || !does_wait(r->t, kv, &l) ||
		    !read_chain(r, kv, &l))
			continue;
		r->take(r->arg,
			&(struct task_waiting){
				.id = l.id,
				.lacks_value = l.code == ERR_EXISTS,
				.is_unfit = l.code == ERR_UNFIT,
				.is_referred = is_referred(&l, &r->changes),
				.is_early = (l.code == ERR_BUSY ||
					     l.code == ERR_UNFIT) &&
					    l.time_us >= r->before_us,
				.changes = value_buf_view(&r->changes)});
	}
	if (i <= WAITING_SCAN)
		r->from_id = 0;
}

static uint64_t
port_waiting(void *ctx, uint64_t from_id,
	     void (*take)(void *arg, const struct task_waiting *w), void *arg)
{
	struct runner_task *t = ctx;
	struct waiting_read r = {.t = t,
				 .from_id = from_id,
				 .before_us =
					 clock_wall_us(&t->run->ground->clock) -
					 STRANDED_US,
				 .take = take,
				 .arg = arg};

	struct decided *d = &t->run->ground->machine.decided;
	uint64_t changed_at = atomic_load(&d->letters_index);

	if (atomic_load(&d->n_letters) == 0)
		return 0;
	/* As for parking: letters of just now count, too. */
	if (changed_at)
		(void)decided_wait(d, changed_at, PARKED_WAIT_US);
	runner_state(t, read_waiting, &r);
	value_buf_free(&r.changes);
	return r.from_id;
}

/* -- and rows that wait for too long --------------------------------------- */
struct stranded_read {
	const struct runner_task *t;
	uint64_t from_id;
	int64_t before_us;
	bool (*take)(void *arg, const struct task_stranded *s);
	void *arg;
};

/* It was refused by a table that had got columns which its own side had not,
 * and that side has them by now. */
static bool is_short(const struct ledger_letter *l,
		     const struct catalog_table *table)
{
	struct change c;

	return (l->code == ERR_DATA || l->code == ERR_UNFIT) &&
	       !change_decode(l->change, &c) && c.op != CHANGE_DELETE &&
	       c.n_values < table->table->n_fields;
}

static bool is_stranded(const struct stranded_read *r, const struct kv *kv,
			const struct ledger_letter *l)
{
	const struct catalog_table *table =
		catalog_table(r->t->spec.catalog, l->table_id);
	uint32_t id = task_connection(r->t->id);

	/* Whether it lacks a parent or a value: it may be gone by now. */
	return table &&
	       (l->code == ERR_NOTFOUND || l->code == ERR_EXISTS ||
		is_short(l, table)) &&
	       l->behind_id == 0 && l->time_us < r->before_us &&
	       l->connection_id != id && (table->sources & catalog_bit(id)) &&
	       is_parked(kv, l);
}

static void read_stranded(const struct kv *kv, void *ctx)
{
	struct stranded_read *r = ctx;
	struct ledger_letter l;
	bool goes_on = true;

	for (int i = 0; goes_on && i < WAITING_SCAN &&
			ledger_next_letter(kv, r->from_id, &l);
	     i++) {
		r->from_id = l.id + 1;
		if (is_stranded(r, kv, &l))
			goes_on = r->take(r->arg,
					  &(struct task_stranded){
						  l.id, l.table_id, l.key});
	}
}

static void
port_stranded(void *ctx, uint64_t from_id,
	      bool (*take)(void *arg, const struct task_stranded *s), void *arg)
{
	struct runner_task *t = ctx;
	struct stranded_read r = {
		.t = t,
		.from_id = from_id,
		.before_us =
			clock_wall_us(&t->run->ground->clock) - STRANDED_US,
		.take = take,
		.arg = arg};

	if (atomic_load(&t->run->ground->machine.decided.n_letters) == 0)
		return;
	runner_state(t, read_stranded, &r);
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

static bool port_is_paused(void *ctx, uint32_t sync_id, uint32_t table_id)
{
	struct runner_task *t = ctx;
	struct view *view = decided_view(&t->run->ground->machine.decided);
	bool is_paused =
		view && tasks_is_paused(&view->tasks, sync_id, table_id);

	view_unref(view);
	return is_paused;
}

/* A one-way table has nobody else to listen to, and no version of its rows is
 * kept. */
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
	bool is_blind = p && (!table->is_two_way ||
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

	return own && own->upto < view_joined_at(view, table, connection_id);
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

	return evolver_ask(t->run,
			   &(struct evolver_question){.was = table->table,
						      .column = column},
			   e);
}

static const struct connector *port_connector(void *ctx, const char *type)
{
	runner_task_asks(ctx);
	return connectors_find(type);
}

/* An apply task of the sync that ours has to do with. */
static bool is_heeded(const struct runner_task *t, const struct view *view,
		      uint32_t sync_id, const struct task *other)
{
	return task_kind(other->id) == TASK_APPLY &&
	       task_sync(other->id) == sync_id &&
	       definition_heeds(view->catalog, sync_id, task_connection(t->id),
				task_connection(other->id));
}

static uint64_t port_arrived(void *ctx, uint32_t sync_id)
{
	struct runner_task *t = ctx;
	struct view *view = decided_view(&t->run->ground->machine.decided);
	uint64_t low = UINT64_MAX;

	for (size_t i = 0; view && i < view->tasks.n; i++) {
		const struct task *task = &view->tasks.list[i];
		if (task->upto < low && is_heeded(t, view, sync_id, task))
			low = task->upto;
	}
	view_unref(view);
	return low;
}

static uint64_t port_reached(void *ctx, uint32_t task_id)
{
	struct runner_task *t = ctx;
	struct view *view = decided_view(&t->run->ground->machine.decided);
	const struct task *task =
		view ? tasks_find(&view->tasks, task_id) : NULL;
	uint64_t upto = 0;

	if (task && task->node_id &&
	    task->state == SYNOD__COMMAND__TASK_REPORT__STATE__RUNNING)
		upto = task->upto ? task->upto : 1;
	view_unref(view);
	return upto;
}

static bool port_is_hindered(void *ctx, uint32_t sync_id)
{
	struct runner_task *t = ctx;
	struct view *view = decided_view(&t->run->ground->machine.decided);
	bool is_hindered = false;

	for (size_t i = 0; view && i < view->tasks.n; i++) {
		const struct task *task = &view->tasks.list[i];
		is_hindered |=
			task->code && is_heeded(t, view, sync_id, task) &&
			task->code != ERR_EXISTS && /* numbers */
			task->state ==
				SYNOD__COMMAND__TASK_REPORT__STATE__RUNNING;
	}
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
	connection_set heard = 0;

	for (size_t i = 0; is_known && i < sync->n_connection_ids; i++)
		if (runner_capture_runs(view, sync->connection_ids[i]))
			heard |= catalog_bit(sync->connection_ids[i]);
	view_unref(view);
	return heard;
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
	t->state = state;
	t->code = e ? e->code : 0;
	snprintf(t->text, sizeof(t->text), "%.*s", TASK_TEXT_MAX - 1,
		 e && e->code ? e->text : "");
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

static void port_event(void *ctx, const char *type, const char *text,
		       const struct err_subject *about)
{
	struct runner_task *t = ctx;
	Synod__Command__Event event = ground_event(t->run->ground, type, text);

	say_about(t, about, &event);
	struct blob *sealed = command_seal_body(&event.base);
	runner_offer(t, sealed, 0);
	blob_unref(sealed);
	log_event(LOG_WARN, type, "task=%s what=%s", t->name, LOG_Q(text));
}

static void note_first_change(struct runner_task *t)
{
	bool is_first;

	pthread_mutex_lock(&t->lock);
	is_first = !t->first_change_us;
	if (is_first) {
		t->first_change_us =
			ground_now_us(t->run->ground) - t->started_us;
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
	pthread_mutex_unlock(&t->lock);
	if (c->n)
		note_first_change(t);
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

static bool port_has_lease(void *ctx)
{
	const struct runner_task *t = ctx;

	return port_now_us(ctx) < atomic_load(&t->run->runner.owned_us);
}

struct task_ports runner_ports(struct runner_task *t)
{
	return (struct task_ports){
		.ctx = t,
		.propose = port_propose,
		.bring = runner_bring,
		.fetch = runner_fetch,
		.decided = runner_decided,
		.next_entry = runner_next_entry,
		.position = port_position,
		.parking = port_parking,
		.is_foreign = runner_is_foreign,
		.seen = port_seen,
		.is_log_pinned = runner_is_log_pinned,
		.state = runner_state,
		.heard = port_heard,
		.is_captured = runner_is_captured,
		.replay = port_replay,
		.waiting = port_waiting,
		.stranded = port_stranded,
		.overtaken = port_overtaken,
		.told = runner_told,
		.batch = runner_batch,
		.has_lease = port_has_lease,
		.is_paused = port_is_paused,
		.is_blind = port_is_blind,
		.may_load = port_may_load,
		.evolve = port_evolve,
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

#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "cluster/core/control/command.h"
#include "cluster/core/delivery/backlog.h"
#include "cluster/core/delivery/sync_hold.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/ledger/row/skipped.h"
#include "cluster/core/security/scrub.h"
#include "cluster/core/storage/purge.h"
#include "connectors/interface/connector.h"
#include "node/run/log_next.h"
#include "node/run/runner_task.h"
#include "node/task/apply/apply.h"

enum {
	/* Between two reports of one task; the first one goes at once. */
	REPORT_US = 500 * 1000,
	/* It fails to get through for so long: another node may do better. */
	FAILING_US = 3000 * 1000,
	REACH_US = 5000 * 1000,
	FIGURES_US = 1000 * 1000,
	/* The cluster believes something else for so long behind a report. */
	AGAIN_US = 2000 * 1000
};

/* -- on the task's thread -------------------------------------------------- */
static int by_size(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

static void take_lags(struct runner_task *t, uint64_t *p50, uint64_t *p99)
{
	size_t n = t->n_lags < RUNNER_LAGS ? t->n_lags : RUNNER_LAGS;

	*p50 = *p99 = 0;
	t->n_lags = 0;
	if (n == 0)
		return;
	qsort(t->lags, n, sizeof(t->lags[0]), by_size);
	*p50 = t->lags[n / 2];
	*p99 = t->lags[n * 99 / 100];
}

static void propose_checkpoint(struct runner_task *t, uint64_t applied,
			       uint64_t upto)
{
	Synod__Command__Checkpoint body;

	synod__command__checkpoint__init(&body);
	body.task_id = t->id;
	body.epoch = t->spec.epoch;
	body.applied = applied;
	body.upto = upto;
	apply_safe(t->apply, &body.safe_applied, &body.safe_upto);
	take_lags(t, &body.lag_p50_us, &body.lag_p99_us);
	body.n_rows = t->n_rows;
	body.time_us = clock_wall_us(&t->run->ground->clock);
	struct blob *sealed = command_seal_body(&body.base);
	if (runner_offer(t, sealed, 0) == 0) {
		t->told_applied = applied;
		t->told_upto = upto;
		t->n_rows = 0;
	}
	blob_unref(sealed);
	pthread_mutex_lock(&t->lock);
	if (body.lag_p99_us) {
		t->lag_p50_us = body.lag_p50_us;
		t->lag_p99_us = body.lag_p99_us;
	}
	pthread_mutex_unlock(&t->lock);
}

/* A checkpoint that only says that checkpoints were written is not worth one:
 * two idle tasks would keep each other busy for ever. */
enum { IDLE_ENTRIES = 1024 };

/* Retention wants to forget and may not: what anybody has looked through
 * counts, or captures would wait for a task that has nothing to do. */
bool runner_is_log_pinned(void *ctx)
{
	const struct runner_task *t = ctx;
	struct log_bounds bounds;

	log_bounds(t->run->ground->log, &bounds);
	return bounds.bytes_used > bounds.bytes_max / 8 * 5;
}

/* Flow control then waits for every target, also for one without work. */
static bool is_space_short(struct runner_task *t)
{
	const struct task_stores s = task_stores(&t->ports);

	return runner_is_log_pinned(t) ||
	       store_reaches(s.state, LIMIT_BULK_STATE_PERCENT);
}

/* A capture compares its tables, and waits until all that was on its way has
 * arrived. */
static bool is_compared(struct runner_task *t)
{
	struct view *view = decided_view(&t->run->ground->machine.decided);
	bool is = false;

	for (size_t i = 0; view && i < view->tasks.n; i++) {
		const struct task *task = &view->tasks.list[i];
		is |= task_kind(task->id) == TASK_CAPTURE &&
		      task->code == ERR_GAP &&
		      task->state ==
			      SYNOD__COMMAND__TASK_REPORT__STATE__RUNNING;
	}
	view_unref(view);
	return is;
}

struct backlog_read {
	uint32_t task_id;
	bool is_awaited;
};

static void read_backlog(const struct kv *kv, void *arg)
{
	struct backlog_read *r = arg;

	r->is_awaited = backlog_state_of(kv, r->task_id) == BACKLOG_WARNING ||
			skipped_is_resending(kv, r->task_id);
}

/* Its held tables can only be skipped once the task is known to be past them,
 * and re-sent rows follow the checkpoints. */
static bool is_backlog_waiting(struct runner_task *t)
{
	struct backlog_read r = {.task_id = t->id};

	state_read(t->run->ground->state, read_backlog, &r);
	return r.is_awaited;
}

struct awaited {
	uint32_t connection_id, sync_id;
	const struct catalog *catalog;
	bool is_due;
};

static void find_due_replica(const struct kv *kv, void *arg)
{
	struct awaited *a = arg;
	struct resync_replica copy = {0};

	while (!a->is_due && resync_replica_next(kv, &copy)) {
		const struct catalog_table *table =
			catalog_table(a->catalog, copy.table_id);

		a->is_due = table && table->sync->id == a->sync_id &&
			    copy.connection_id == a->connection_id;
	}
}

/* The time at which a capture last reported a resynchronization, if that may
 * wait for this task: it is of the task's own connection, or a replica that the
 * task writes is due. Otherwise 0. */
static int64_t find_comparison(struct runner_task *t)
{
	struct view *view = decided_view(&t->run->ground->machine.decided);
	struct awaited a = {task_connection(t->id), task_sync(t->id),
			    t->spec.catalog, false};
	int64_t own_us = 0, any_us = 0;

	for (size_t i = 0; view && i < view->tasks.n; i++) {
		const struct task *task = &view->tasks.list[i];

		if (task_kind(task->id) != TASK_CAPTURE ||
		    task->code != ERR_GAP)
			continue;
		if (task_connection(task->id) == a.connection_id)
			own_us = task->reported_us;
		if (task->reported_us > any_us)
			any_us = task->reported_us;
	}
	view_unref(view);
	if (any_us > own_us)
		runner_state(t, find_due_replica, &a);
	return a.is_due ? any_us : own_us;
}

/* A comparison waits several times for word that all has arrived, which is all
 * the time that a small table takes. So that word comes quickly at first, and
 * more seldom the longer the table takes anyway. */
static int64_t find_interval_us(struct runner_task *t, int64_t now_us)
{
	enum { HASTE_SHARE = 16 };
	const int64_t usual_us = (int64_t)(t->bulk_index > t->told_upto
						   ? LIMIT_CHECKPOINT_BULK_MS
						   : LIMIT_CHECKPOINT_MS) *
				 1000;
	const int64_t stamp_us = find_comparison(t);

	if (stamp_us == 0)
		return usual_us;
	if (stamp_us != t->compared_stamp_us) {
		t->compared_stamp_us = stamp_us;
		t->compared_us = now_us;
	}
	const int64_t us = (int64_t)LIMIT_CHECKPOINT_HASTE_MS * 1000 +
			   (now_us - t->compared_us) / HASTE_SHARE;

	return us < usual_us ? us : usual_us;
}

/* What was told may be lost, and nothing more may ever have to be written:
 * letters that were replayed wait for it, and for what is safe of it. */
static bool is_applied_known(struct runner_task *t, uint64_t applied)
{
	struct view *view = decided_view(&t->run->ground->machine.decided);
	const struct task *task = view ? tasks_find(&view->tasks, t->id) : NULL;
	uint64_t safe_applied, safe_upto;

	apply_safe(t->apply, &safe_applied, &safe_upto);
	const bool is_known = !task || (task->applied >= applied &&
					task->safe_applied == safe_applied &&
					!task->safe_upto == !safe_upto);
	view_unref(view);
	return is_known;
}

struct sync_barrier {
	uint32_t sync_id;
	uint64_t index;
};

static void read_sync_barrier(const struct kv *kv, void *arg)
{
	struct sync_barrier *b = arg;

	b->index = ledger_barrier_awaited(kv, b->sync_id);
}

/* A verification waits for the task to get from `known` to `upto`. */
static bool has_passed_barrier(struct runner_task *t, uint64_t known,
			       uint64_t upto)
{
	struct sync_barrier b = {.sync_id = task_sync(t->id)};

	if (upto > known)
		runner_state(t, read_sync_barrier, &b);
	return known < b.index && b.index <= upto;
}

struct due_purge {
	int64_t now_us;
	uint64_t upto, entry;
};

static void read_due_purge(const struct kv *kv, void *arg)
{
	struct due_purge *p = arg;

	(void)purge_due_entry(kv, p->now_us, p->upto, &p->entry);
}

/* Likewise a purge. */
static bool has_passed_purge(struct runner_task *t, uint64_t known,
			     uint64_t upto)
{
	struct due_purge p = {clock_wall_us(&t->run->ground->clock), upto, 0};

	if (upto > known)
		state_read(t->run->ground->state, read_due_purge, &p);
	return known < p.entry;
}

/* A table that took another one's place is loaded when the cluster knows that
 * we are behind the entry that brought it (view_may_load), and one that a site
 * has joined likewise; and a capture waits for who comes to its spans. An
 * operator waits for us to pass a switch of the write gate, or to reach a hold.
 */
static bool is_waited_for(struct runner_task *t, uint64_t upto)
{
	struct view *view = decided_view(&t->run->ground->machine.decided);
	const struct task *task = view ? tasks_find(&view->tasks, t->id) : NULL;
	const Synod__Definition__Sync *sync =
		task && task->upto < upto
			? catalog_sync(view->catalog, task_sync(t->id))
			: NULL;
	bool is = task && (task->upto < apply_awaited(t->apply) ||
			   has_passed_barrier(t, task->upto, upto) ||
			   has_passed_purge(t, task->upto, upto));

	if (task) {
		const uint64_t switched =
			write_gate_at(view->catalog, task_sync(t->id),
				      UINT64_MAX)
				.from;
		const uint64_t held =
			sync_hold_limit(&view->tasks, task_sync(t->id));

		is |= task->upto < switched && upto >= switched;
		is |= task->upto < held && upto >= held;
	}
	for (size_t i = 0; sync && i < sync->n_tables; i++) {
		const struct catalog_table *table =
			catalog_table(view->catalog, sync->tables[i]->id);
		const uint64_t joined_at =
			view_joined_at(view, table, task_connection(t->id));

		is |= task->upto < table->order_at && upto >= table->order_at;
		is |= task->upto < joined_at && upto >= joined_at;
	}
	view_unref(view);
	return is;
}

static void tell_progress(struct runner_task *t, int64_t now_us,
			  int64_t interval_us)
{
	uint64_t applied, upto;

	apply_progress(t->apply, &applied, &upto);
	pthread_mutex_lock(&t->lock);
	t->applied = applied;
	t->upto = upto;
	pthread_mutex_unlock(&t->lock);
	const uint64_t awaited = atomic_load(&t->awaited_index);
	bool is_awaited =
		apply_awaited(t->apply) > t->told_upto ||
		(t->told_upto < awaited && awaited <= upto) ||
		(t->told_upto < t->barrier_index && t->barrier_index <= upto);
	if (now_us < t->checkpoint_us + interval_us && !is_awaited)
		return;
	t->checkpoint_us = now_us;
	uint64_t worth = t->bulk_index > t->told_upto || is_space_short(t) ||
					 is_compared(t) || is_backlog_waiting(t)
				 ? 1
				 : IDLE_ENTRIES;
	if (!is_awaited && applied == t->told_applied &&
	    upto < t->told_upto + worth && is_applied_known(t, applied) &&
	    !is_waited_for(t, upto))
		return;
	if (apply_settle(t->apply))
		propose_checkpoint(t, applied, upto);
}

int64_t runner_checkpoint(struct runner_task *t)
{
	if (apply_state(t->apply) != TASK_RUNNING ||
	    apply_is_speculating(t->apply) || apply_is_pipelining(t->apply))
		return INT64_MAX;
	const int64_t now_us = ground_now_us(t->run->ground);
	const int64_t interval_us = find_interval_us(t, now_us);

	tell_progress(t, now_us, interval_us);
	return interval_us < (int64_t)LIMIT_CHECKPOINT_MS * 1000
		       ? t->checkpoint_us + interval_us - now_us
		       : INT64_MAX;
}

/* -- on the loop ----------------------------------------------------------- */
static Synod__Command__TaskReport__State state_of(enum task_state state)
{
	switch (state) {
	case TASK_RUNNING:
		return SYNOD__COMMAND__TASK_REPORT__STATE__RUNNING;
	case TASK_RETRYING:
	case TASK_ENDED: /* fenced: if it stays ours, it is started again */
		return SYNOD__COMMAND__TASK_REPORT__STATE__RETRYING;
	case TASK_BLOCKED:
		return SYNOD__COMMAND__TASK_REPORT__STATE__BLOCKED;
	default:
		return SYNOD__COMMAND__TASK_REPORT__STATE__STARTING;
	}
}

struct said {
	enum task_state state;
	int code;
	char text[TASK_TEXT_MAX], hint[TASK_TEXT_MAX], table[ERR_TABLE_MAX];
	int64_t first_change_us;
};

/* True: there is something to say now. */
static bool take_news(struct runner_task *t, int64_t now_us, struct said *out)
{
	pthread_mutex_lock(&t->lock);
	bool is_due = t->is_news && now_us >= t->report_due_us;
	*out = (struct said){.state = t->state,
			     .code = t->code,
			     .first_change_us = t->first_change_us};
	memcpy(out->text, t->text, sizeof(out->text));
	memcpy(out->hint, t->hint, sizeof(out->hint));
	memcpy(out->table, t->table, sizeof(out->table));
	if (is_due)
		t->is_news = false;
	pthread_mutex_unlock(&t->lock);
	return is_due;
}

/* The cluster does not know what it said last. */
static void report_again(struct runner_task *t)
{
	pthread_mutex_lock(&t->lock);
	t->is_news = true;
	pthread_mutex_unlock(&t->lock);
}

static void log_state(const struct runner_task *t, const struct said *said)
{
	const char *next = said->hint;

	if (!next[0] && said->code == ERR_GAP)
		next = LOG_NEXT_GAP;
	log_event(said->state == TASK_BLOCKED ? LOG_ERROR
		  : said->code                ? LOG_WARN
					      : LOG_INFO,
		  "task_state", "task=%s state=%s code=%s why=%s%s%s", t->name,
		  task_state_name(said->state), err_name(said->code),
		  LOG_Q(SCRUB(t->spec.catalog, said)), next[0] ? " next=" : "",
		  next[0] ? LOG_Q(next) : "");
}

static void propose_report(struct running *run, struct runner_task *t,
			   struct said *said)
{
	Synod__Command__TaskReport body;

	synod__command__task_report__init(&body);
	body.task_id = t->id;
	body.epoch = t->spec.epoch;
	body.state = state_of(said->state);
	body.code = said->code;
	body.text = said->text;
	/* What a task says is good for any task; who reads it wants to type
	 * it. */
	task_hint_name(said->hint, t->spec.catalog, t->id, said->table);
	body.hint = said->hint;
	body.time_us = clock_wall_us(&run->ground->clock);
	if (said->first_change_us && !t->is_first_told) {
		/* When it was, not when it is told: the time of the assignment
		 * follows from it. */
		body.first_change_us = (uint64_t)said->first_change_us;
		body.time_us -= ground_now_us(run->ground) -
				(t->started_us + said->first_change_us);
	}
	if (runner_tell(run, &body.base)) {
		report_again(t);
		return;
	}
	t->told_us = ground_now_us(run->ground);
	t->is_first_told |= body.first_change_us != 0;
	if (t->told_state == said->state && t->told_code == said->code)
		return;
	t->told_state = said->state;
	t->told_code = said->code;
	log_state(t, said);
}

/* Nobody tells us that a report got lost with a leader. What the cluster
 * believes does: for so long after we told it something else. */
static void consider_again(struct running *run, struct runner_task *t,
			   const struct said *said, int64_t now_us)
{
	const struct task *known = tasks_find(&run->runner.view->tasks, t->id);

	if (!t->told_us || now_us - t->told_us < AGAIN_US || !known ||
	    known->epoch != t->spec.epoch)
		return;
	bool is_first_lost = t->is_first_told && !known->first_change_us;
	if (known->state == state_of(said->state) &&
	    known->code == said->code && !known->text[0] == !said->text[0] &&
	    !is_first_lost && (!known->ceiling || said->state != TASK_RUNNING))
		return;
	t->is_first_told &= !is_first_lost;
	t->told_us = 0;
	report_again(t);
	atomic_store(&run->runner.has_news, true);
}

/* The task, and the captures that feed it, wait until the cluster has removed
 * its ceiling: that it runs is reported at once. */
static void consider_ceiling(struct running *run, struct runner_task *t)
{
	const struct task *known = tasks_find(&run->runner.view->tasks, t->id);

	if (!known || !known->ceiling || known->ceiling == t->told_ceiling)
		return;
	pthread_mutex_lock(&t->lock);
	if (t->state == TASK_RUNNING) {
		t->is_news = true;
		t->report_due_us = 0;
		t->told_ceiling = known->ceiling;
	}
	pthread_mutex_unlock(&t->lock);
}

static void propose_reach(struct running *run, uint32_t connection_id,
			  bool is_reachable)
{
	Synod__Command__Reach body;

	synod__command__reach__init(&body);
	body.node_id = run->ground->config.id;
	body.connection_id = connection_id;
	body.is_reachable = is_reachable;
	body.time_us = clock_wall_us(&run->ground->clock);
	runner_tell(run, &body.base);
}

void runner_reached(struct running *run, uint32_t connection_id)
{
	if (run->ground->replica &&
	    !tasks_is_reachable(&run->runner.view->tasks,
				run->ground->config.id, connection_id))
		propose_reach(run, connection_id, true);
}

static bool is_out_of_reach(const struct said *said)
{
	return said->state == TASK_RETRYING &&
	       (said->code == ERR_NETWORK || said->code == ERR_TIMEOUT);
}

static void consider_reach(struct running *run, struct runner_task *t,
			   const struct said *said, int64_t now_us)
{
	uint32_t id = task_connection(t->id);
	bool is_known = tasks_is_reachable(&run->runner.view->tasks,
					   run->ground->config.id, id);

	/* It runs without a word to the system: its capture alone can tell. */
	if (task_kind(t->id) == TASK_APPLY &&
	    t->spec.connector->traits.uses_adapter)
		return;
	if (said->state == TASK_RUNNING)
		t->failing_us = 0;
	else if (is_out_of_reach(said) && !t->failing_us)
		t->failing_us = now_us;
	if (now_us < t->reach_due_us)
		return;
	bool is_lost = t->failing_us && now_us - t->failing_us > FAILING_US;
	if ((is_lost && is_known) ||
	    (said->state == TASK_RUNNING && !is_known)) {
		propose_reach(run, id, !is_lost);
		t->reach_due_us = now_us + REACH_US;
	}
}

/* An image brought this node the state and not the log before it: another one
 * may still have what the apply task has to read. Everybody gives it to the
 * next, so each is tried; not at once again, for it may be that nobody has it.
 */
enum { HAND_ON_US = 5 * 1000 * 1000 };

static uint64_t next_node(struct running *run)
{
	const struct members *m = &run->ground->members;

	for (size_t i = 1; i < m->n; i++) {
		const struct cluster_member *next =
			&m->list[(m->self + i) % m->n];
		if (next->is_connected && next->role != MEMBERSHIP_GONE &&
		    !members_is_learning(m, next) &&
		    !members_is_leaving(m, next->facts.id) &&
		    !tasks_is_drained(&run->runner.view->tasks, next->facts.id))
			return next->facts.id;
	}
	return 0;
}

static void consider_hand_on(struct running *run, struct runner_task *t,
			     const struct said *said, int64_t now_us)
{
	int64_t *handed_us = &run->runner.handed_us[t->id % RUNNER_HANDED];
	Synod__Command__Assign body;

	if (task_kind(t->id) != TASK_APPLY || said->state != TASK_BLOCKED ||
	    said->code != ERR_NOTFOUND ||
	    (*handed_us && now_us - *handed_us < HAND_ON_US))
		return;
	synod__command__assign__init(&body);
	body.task_id = t->id;
	body.node_id = next_node(run);
	body.expected_epoch = t->spec.epoch;
	body.reason = command_text("log_too_short");
	body.time_us = clock_wall_us(&run->ground->clock);
	if (!body.node_id || runner_tell(run, &body.base))
		return;
	*handed_us = now_us;
	log_event(LOG_WARN, "task_handed_on", "task=%s to=%s why=%s", t->name,
		  members_name(&run->ground->members, body.node_id),
		  LOG_Q(SCRUB(t->spec.catalog, said)));
}

static void consider_overdue(struct running *run, struct runner_task *t)
{
	const struct task *known = tasks_find(&run->runner.view->tasks, t->id);
	Synod__Command__Circuit body;

	pthread_mutex_lock(&t->lock);
	const bool is_overdue =
		known && t->apply &&
		apply_is_overdue(t->apply, &known->breaker, &body);
	pthread_mutex_unlock(&t->lock);
	if (is_overdue)
		(void)runner_tell(run, &body.base);
}

static void renew_figures(struct runner_task *t, int64_t now_us)
{
	int64_t span_us = now_us - t->seen_us;

	if (span_us < FIGURES_US)
		return;
	pthread_mutex_lock(&t->lock);
	uint64_t total = t->total;
	uint64_t n_loaded = t->figures.n_loaded;
	uint64_t n_compared = t->figures.n_compared;
	uint32_t table_healing = t->figures.table_healing;
	pthread_mutex_unlock(&t->lock);
	rate_take(&t->loading, 0, n_loaded, now_us);
	rate_take(&t->healing, table_healing, n_compared, now_us);
	t->per_second = (double)(total - t->seen_total) * 1e6 / (double)span_us;
	t->seen_total = total;
	t->seen_us = now_us;
}

/* Usually a newer owner has fenced it, and the cluster knows. If the task is
 * still ours, people have to hear what its system said. */
static void report_fenced(struct running *run, struct runner_task *t,
			  int64_t now_us)
{
	struct said said;

	if (tasks_is_owner(&run->runner.view->tasks, t->id, t->spec.epoch) &&
	    take_news(t, now_us, &said) && said.state == TASK_ENDED)
		propose_report(run, t, &said);
}

void runner_report(struct running *run, struct runner_task *t, int64_t now_us)
{
	struct said said;

	if (t->is.state == GOAL_ENDED)
		report_fenced(run, t, now_us);
	if (t->is.state != GOAL_RUNNING)
		return;
	renew_figures(t, now_us);
	consider_ceiling(run, t);
	consider_overdue(run, t);
	bool is_due = take_news(t, now_us, &said);
	consider_reach(run, t, &said, now_us);
	consider_hand_on(run, t, &said, now_us);
	consider_again(run, t, &said, now_us);
	if (!is_due)
		return;
	t->report_due_us = now_us + REPORT_US;
	propose_report(run, t, &said);
}

bool runner_figures(struct running *run, uint32_t task_id,
		    struct runner_figures *out)
{
	for (struct runner_task *t = run->runner.list; t; t = t->next) {
		if (t->id != task_id || t->is_abandoned)
			continue;
		pthread_mutex_lock(&run->runner.lock);
		pthread_mutex_lock(&t->lock);
		*out = (struct runner_figures){
			.epoch = t->spec.epoch,
			.per_second = t->per_second,
			.load_per_second = rate_per_second(&t->loading),
			.heal_per_second = rate_per_second(&t->healing),
			.lag_p50_us = t->lag_p50_us,
			.lag_p99_us = t->lag_p99_us,
			.n_rows = t->total,
			.has_streamed = t->has_streamed,
			.applied = t->applied,
			.upto = runner_progress(t),
			.is_starting = task_kind(t->id) == TASK_CAPTURE &&
				       !t->has_begun,
			.capture = t->figures,
			.stuck = figures_stuck_judge(
				t, ground_now_us(run->ground)),
		};
		pthread_mutex_unlock(&t->lock);
		pthread_mutex_unlock(&run->runner.lock);
		return t->is.state == GOAL_RUNNING || out->stuck.for_us;
	}
	return false;
}

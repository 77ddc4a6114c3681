#include "node/admin/quota_pressure.h"

#include <stdlib.h>

#include "cluster/core/delivery/backlog.h"
#include "cluster/core/delivery/backlog_side.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/delivery/key_index.h"
#include "node/admin/overview/overview.h"
#include "proto/level.h"

enum {
	LOOK_US = 250 * 1000,
	IDLE_LOOK_US = 2 * 1000 * 1000, /* while the log does not grow */
	/* A target at its limit is skipped after so long without progress: one
	 * that reports an error, and one that may just be slow. */
	FAILING_US = 10 * 1000 * 1000,
	STALLED_US = 300 * 1000 * 1000,
	/* A store that has been at LIMIT_TIGHT_PERCENT for so long, which is
	 * enough for retention to act, puts the slowest target at its limit. */
	TIGHT_US = 3 * 1000 * 1000,
	/* The largest key index is dropped when the state is this full. */
	DROP_PERCENT = 70,
	/* Less than this part of the state's quota is not worth freeing. */
	WORTH_DIVISOR = 32,
};

/* A position in the log, and since when it has not advanced. */
struct progress {
	uint64_t index;
	int64_t since_us;
};

struct watched {
	uint32_t task_id;
	struct progress own, held;
};

struct pressure {
	struct watched *list; /* one for each task, in their order */
	size_t n;
	int64_t looked_us;
	uint64_t looked_index;
	int64_t log_roomy_us, state_roomy_us; /* when each was last not tight */
};

struct look {
	struct overview_builder o;
	struct pressure *p;
	const struct kv *kv;
	struct log_bounds log;
	size_t state_used, state_quota;
	int64_t now_us;

	/* At most one of each is proposed, after the state is released. */
	Synod__Command__Backlog backlog;
	Synod__Command__KeyIndex index;
};

/* -- key indexes ----------------------------------------------------------- */
static bool may_rebuild(const struct look *l, const struct key_index *x)
{
	return x->state == KEY_INDEX_DROPPED &&
	       x->node_id == l->o.admin->ground->config.id &&
	       x->quota < l->state_quota && l->state_used < l->state_quota / 2;
}

static void judge_indexes(struct look *l)
{
	struct key_index x = {0}, largest = {0};
	uint64_t bytes = 0;

	if (key_index_has_garbage(l->kv))
		return;
	while (key_index_next(l->kv, &x)) {
		bytes += x.bytes;
		if (x.bytes > largest.bytes)
			largest = x;
		if (!may_rebuild(l, &x))
			continue;
		l->index.step = SYNOD__COMMAND__KEY_INDEX__STEP__REBUILD;
		l->index.table_id = x.table_id;
		l->index.version = x.version;
	}
	if (l->state_used < l->state_quota / 100 * DROP_PERCENT ||
	    bytes < l->state_quota / WORTH_DIVISOR)
		return;
	l->index.step = SYNOD__COMMAND__KEY_INDEX__STEP__DROP;
	l->index.table_id = largest.table_id;
	l->index.node_id = l->o.admin->ground->config.id;
	l->index.quota = l->state_quota;
}

/* -- backlogs -------------------------------------------------------------- */
static void note_progress(struct progress *p, uint64_t index, int64_t now_us)
{
	if (index > p->index || !p->since_us)
		*p = (struct progress){index, now_us};
}

/* The measured size omits the store's overhead, entries from before level 5,
 * and what the entries keep in the state. */
static bool is_at_limit(const struct look *l, uint64_t index, uint64_t limit)
{
	const uint64_t bytes = backlog_bytes_after(l->kv, index);

	if (bytes >= limit || index > l->o.view->low_index)
		return bytes >= limit;
	return (l->now_us - l->p->log_roomy_us >= TIGHT_US &&
		index <= l->log.first_index + LIMIT_RAFT_TRAILING_MIN) ||
	       (l->now_us - l->p->state_roomy_us >= TIGHT_US &&
		bytes >= l->state_quota / WORTH_DIVISOR);
}

static bool is_task_stopped(struct look *l, const struct task *t,
			    const struct progress *p)
{
	const int64_t idle_us = l->now_us - p->since_us;

	if (tasks_is_paused(&l->o.view->tasks, task_sync(t->id), 0))
		return true;
	if (t->state == SYNOD__COMMAND__TASK_REPORT__STATE__RUNNING)
		return idle_us >= STALLED_US &&
		       figures_stuck_us(l->o.admin->run, t->id);
	return idle_us >= (t->code || !t->node_id ? FAILING_US : STALLED_US);
}

/* A table is also stopped if one that it waits for is. Those can form a cycle.
 */
static bool is_hold_stopped(const struct look *l, const struct hold *h,
			    const struct progress *p)
{
	const struct tasks *tasks = &l->o.view->tasks;

	for (size_t n = 0; h && n < tasks->n_holds; n++) {
		if (holds_is_paused(tasks, l->o.view->catalog, h->table_id) ||
		    (h->code && l->now_us - p->since_us >= FAILING_US))
			return true;
		h = holds_find(tasks, h->task_id, h->awaited_id);
	}
	return false;
}

/* The position up to which the task's held tables are skipped, or 0. Those that
 * are close to the limit go along, so that they need not wait in turn. */
static uint64_t find_skipped_holds(const struct look *l, const struct task *t,
				   const struct watched *w, uint64_t limit)
{
	const struct view *view = l->o.view;
	const uint64_t own = task_low_index(t);
	const uint64_t oldest = holds_position(&view->tasks, t->id, 0, own);
	bool is_stopped = l->now_us - w->held.since_us >= STALLED_US;
	uint64_t upto = oldest;
	struct hold *holds;

	if (oldest >= own || !is_at_limit(l, oldest, limit))
		return 0;
	for (size_t i = holds_of_task(&view->tasks, t->id, &holds); i-- > 0;) {
		const uint64_t at = hold_position(&holds[i], own);

		is_stopped |=
			at == oldest && is_hold_stopped(l, &holds[i], &w->held);
		if (at > upto && at < own &&
		    backlog_bytes_after(l->kv, at) >= limit / 8 * 7)
			upto = at;
	}
	return is_stopped ? upto : 0;
}

/* A target that makes progress is never skipped: its resynchronization would
 * only add to the backlog. */
static uint64_t find_skip(struct look *l, const struct task *t,
			  const struct watched *w, uint64_t limit)
{
	const uint64_t own = task_low_index(t);

	return is_task_stopped(l, t, &w->own) && is_at_limit(l, own, limit)
		       ? own
		       : find_skipped_holds(l, t, w, limit);
}

static void judge_task(struct look *l, const struct task *t, struct watched *w)
{
	const struct view *view = l->o.view;
	const Synod__Definition__Sync *sync =
		catalog_sync(view->catalog, task_sync(t->id));
	const enum backlog_state state = backlog_state_of(l->kv, t->id);
	const uint64_t own = overview_task_position(&l->o, t);
	const uint64_t held = holds_position(&view->tasks, t->id, 0, own);
	Synod__Command__Backlog b = SYNOD__COMMAND__BACKLOG__INIT;

	note_progress(&w->own, own, l->now_us);
	note_progress(&w->held, held, l->now_us);
	if (state == BACKLOG_SKIPPED || l->backlog.low_index)
		return;
	b.task_id = t->id;
	b.bytes = backlog_bytes_after(l->kv, held);
	b.limit = backlog_limit(sync, l->log.bytes_max);
	b.low_index = backlog_may_skip(sync) ? find_skip(l, t, w, b.limit) : 0;
	if (b.low_index &&
	    backlog_side_must_hold(l->kv, view->catalog, &view->tasks, t->id))
		b.low_index = 0;
	/* The changes of a healthy target may wait for its next batch. */
	const bool is_expected = sync->batching && !t->code && held == own &&
				 !tasks_is_paused(&view->tasks, sync->id, 0);

	if (b.low_index)
		b.step = SYNOD__COMMAND__BACKLOG__STEP__SKIP;
	else if (state == BACKLOG_WARNING && b.bytes < b.limit / 4)
		b.step = SYNOD__COMMAND__BACKLOG__STEP__CLEAR;
	else if (state == BACKLOG_OK && b.bytes >= b.limit / 2 && !is_expected)
		b.step = SYNOD__COMMAND__BACKLOG__STEP__WARN;
	else
		return;
	/* Nodes with different quotas would warn and clear in turn. */
	if (b.low_index || l->o.admin->ground->view.state == REPLICA_LEADER)
		l->backlog = b;
}

/* -- one look -------------------------------------------------------------- */
static void follow_tasks(struct pressure *p, const struct tasks *tasks)
{
	struct watched *list = mem_zero(tasks->n + 1, sizeof *list);

	for (size_t i = 0, k = 0; i < tasks->n; i++) {
		list[i].task_id = tasks->list[i].id;
		while (k < p->n && p->list[k].task_id < list[i].task_id)
			k++;
		if (k < p->n && p->list[k].task_id == list[i].task_id)
			list[i] = p->list[k];
	}
	free(p->list);
	p->list = list;
	p->n = tasks->n;
}

static void read_pressure(const struct kv *kv, void *ctx)
{
	struct look *l = ctx;
	const struct tasks *tasks = &l->o.view->tasks;

	l->kv = kv;
	judge_indexes(l);
	for (size_t i = 0; i < tasks->n; i++)
		if (task_kind(tasks->list[i].id) == TASK_APPLY)
			judge_task(l, &tasks->list[i], &l->p->list[i]);
}

static void look_at_stores(struct look *l)
{
	struct ground *g = l->o.admin->ground;
	struct pressure *p = l->p;

	log_bounds(g->log, &l->log);
	state_bytes(g->state, &l->state_used, &l->state_quota);
	if (l->log.bytes_used < l->log.bytes_max / 100 * LIMIT_TIGHT_PERCENT)
		p->log_roomy_us = l->now_us;
	if (l->state_used < l->state_quota / 100 * LIMIT_TIGHT_PERCENT)
		p->state_roomy_us = l->now_us;
	follow_tasks(p, &l->o.view->tasks);
	state_read(g->state, read_pressure, l);
	l->index.time_us = l->backlog.time_us = clock_wall_us(&g->clock);
	if (l->index.table_id)
		(void)runner_tell(l->o.admin->run, &l->index.base);
	if (l->backlog.task_id)
		(void)runner_tell(l->o.admin->run, &l->backlog.base);
	/* What this frees must show before another target is blamed. */
	if (l->index.table_id || l->backlog.low_index)
		p->log_roomy_us = p->state_roomy_us = l->now_us;
}

void pressure_turn(struct admin *admin, int64_t now_us)
{
	struct ground *g = admin->ground;

	/* No target can make progress without a leader. */
	if (g->phase != NODE_RUNNING || !g->view.leader_id ||
	    g->members.level < LEVEL_COMPLETE_LOG) {
		pressure_close(admin);
		return;
	}
	if (!admin->pressure) {
		admin->pressure = mem_zero(1, sizeof *admin->pressure);
		admin->pressure->log_roomy_us = now_us;
		admin->pressure->state_roomy_us = now_us;
	}
	const uint64_t index = g->view.applied_index;
	struct look l = {.o.admin = admin,
			 .p = admin->pressure,
			 .now_us = now_us,
			 .backlog = SYNOD__COMMAND__BACKLOG__INIT,
			 .index = SYNOD__COMMAND__KEY_INDEX__INIT};

	if (now_us - l.p->looked_us <
	    (index == l.p->looked_index ? IDLE_LOOK_US : LOOK_US))
		return;
	l.p->looked_us = now_us;
	l.p->looked_index = index;
	l.o.view = decided_view(&g->machine.decided);
	look_at_stores(&l);
	view_unref(l.o.view);
}

void pressure_close(struct admin *admin)
{
	if (admin->pressure)
		free(admin->pressure->list);
	free(admin->pressure);
	admin->pressure = NULL;
}

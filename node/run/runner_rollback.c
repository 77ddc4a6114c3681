/* Notices that the data directories were rolled back while the connected
 * systems went on, and keeps the tasks from doing harm until the cluster is
 * recovered (docs/internals/design/rollback.md).
 *
 * A task with a ceiling is unverified: its system has not accepted it since a
 * node started. If that system then has an epoch or a checkpoint that our log
 * cannot have produced, the task is blocked with ERR_IDENTITY. */
#include <stdio.h>
#include <string.h>

#include "base/advice.h"
#include "base/shell.h"
#include "connectors/interface/connector.h"
#include "node/run/runner_task.h"

enum {
	/* A capture waits this long for the first answer of a one-way target.
	 */
	TARGET_WAIT_US = 5 * 1000 * 1000,
	/* A shorter wait is not reported. */
	QUIET_US = 3 * 1000 * 1000,
	POLL_US = 10 * 1000,
	LOOK_US = 250 * 1000
};

static struct view *newest_view(const struct runner_task *t)
{
	return decided_view(&t->run->ground->machine.decided);
}

/* -- the evidence ---------------------------------------------------------- */
uint64_t runner_ceiling(struct runner_task *t)
{
	struct view *view = newest_view(t);
	const struct task *task = view ? tasks_find(&view->tasks, t->id) : NULL;
	const uint64_t ceiling = task ? task->ceiling : 0;

	view_unref(view);
	return ceiling;
}

/* Between the end of a rolled-back log and the ceiling lie the few entries of
 * the restart. They have no rows, and a transaction ends at an entry that has.
 */
bool runner_is_foreign(void *ctx, uint64_t checkpoint)
{
	struct runner_task *t = ctx;
	const struct connector_traits *traits = &t->spec.connector->traits;
	const uint64_t ceiling = runner_ceiling(t);

	if (!ceiling || t->rollback.has_run)
		return false;
	if (checkpoint > ceiling)
		return true;
	return traits->has_transactions && traits->stores_checkpoint &&
	       checkpoint > t->spec.hint_upto &&
	       checkpoint > t->spec.start_index &&
	       checkpoint >
		       atomic_load(&t->run->ground->machine.decided.floor) &&
	       runner_has_no_rows(t, checkpoint);
}

static bool is_fed_by(const struct catalog_table *table, uint32_t source_id,
		      uint32_t target_id)
{
	return table->is_current && (table->sources & catalog_bit(source_id)) &&
	       (table->targets & catalog_bit(target_id));
}

/* A source that is ahead is resynchronized like any that lost our position, if
 * its targets can tell whether they are ahead, too. One without a checkpoint
 * would get old message ids again, and an API its newest records twice. */
static bool has_silent_target(const struct runner_task *t)
{
	const struct catalog *catalog = t->spec.catalog;
	const struct catalog_table *table;
	connection_set targets = 0;

	for (size_t i = 0; (table = catalog_at(catalog, i)); i++)
		if (table->is_current &&
		    (table->sources & catalog_bit(task_connection(t->id))))
			targets |= table->targets;
	for (; targets; targets &= targets - 1) {
		const struct connector *kind = task_connector(
			&t->spec, &t->ports, connection_first(targets));

		if (kind && (kind->traits.uses_adapter ||
			     !kind->traits.stores_checkpoint))
			return true;
	}
	return false;
}

static void report_rollback(struct runner_task *t, char *evidence)
{
	struct err e = {0};
	char *advice = strstr(evidence, ADVICE_FENCED);

	/* It was no failover that fenced the task. */
	if (advice)
		*advice = '\0';
	err_set(&e, ERR_IDENTITY,
		"the data directory was rolled back, "
		"or a cluster restored from this one has taken over: %.160s",
		evidence);
	t->ports.report(
		t, TASK_BLOCKED, &e,
		"synodctl cluster recover --yes" SHELL_REMARK
		"only if no newer data directory or cluster exists (else put that directory back, "
		"or stop this cluster); "
		"it resynchronizes all tables from one node: see docs/operations/backup.md, Disk snapshots");
}

/* An owner that was replaced may get here, too, before it knows. The cluster
 * refuses its report, because that has the old epoch. */
bool runner_rollback_found(struct runner_task *t, enum task_state state)
{
	struct runner_rollback *r = &t->rollback;
	char evidence[TASK_TEXT_MAX];

	pthread_mutex_lock(&t->lock);
	const bool is_source_ahead = t->is_source_ahead;

	r->has_met_gap |= t->code == ERR_GAP;
	(void)snprintf(evidence, sizeof evidence, "%s", t->text);
	pthread_mutex_unlock(&t->lock);
	r->has_run |= state == TASK_RUNNING;
	r->has_met_gap &= state != TASK_RUNNING;
	if (r->has_run || !runner_ceiling(t) ||
	    !(state == TASK_ENDED || (is_source_ahead && has_silent_target(t))))
		return false;
	r->is_found = true;
	report_rollback(t, evidence);
	return true;
}

/* -- captures wait --------------------------------------------------------- */
static const struct task *find_blocked(const struct view *view)
{
	for (size_t i = 0; i < view->tasks.n; i++) {
		const struct task *task = &view->tasks.list[i];

		if (task->ceiling && task->code == ERR_IDENTITY &&
		    task->state == SYNOD__COMMAND__TASK_REPORT__STATE__BLOCKED)
			return task;
	}
	return NULL;
}

bool runner_is_rolled_back(const struct running *run)
{
	struct view *view = decided_view(&run->ground->machine.decided);
	const bool is = view && find_blocked(view);

	view_unref(view);
	return is;
}

/* How an apply task depends on a source. */
enum rollback_feed { FEED_NONE, FEED_ONE_WAY, FEED_TWO_WAY };

static enum rollback_feed feed_of(const struct view *view,
				  const struct task *task, uint32_t source_id)
{
	const uint32_t target_id = task_connection(task->id);
	const struct catalog_table *table;
	enum rollback_feed feed = FEED_NONE;

	if (task_kind(task->id) != TASK_APPLY ||
	    catalog_uses_adapter(view->catalog, target_id) ||
	    tasks_is_paused(&view->tasks, task_sync(task->id), 0))
		return FEED_NONE;
	for (size_t i = 0; (table = catalog_at(view->catalog, i)); i++) {
		if (table->sync->id != task_sync(task->id) ||
		    !is_fed_by(table, source_id, target_id))
			continue;
		if (table->is_two_way)
			return FEED_TWO_WAY;
		feed = FEED_ONE_WAY;
	}
	return feed;
}

/* The unverified apply task that a capture has to wait for; NULL: none.
 *
 * The stream of a two-way side has the echoes of a lost log, so its own
 * checkpoint is read first. Leaving a gap there gives up the source's record of
 * who wrote which row, so one other side is read first. Any other target gets a
 * moment: one that is down must not stop the source. */
static const struct task *find_awaited(const struct runner_task *t,
				       const struct view *view,
				       int64_t waited_us)
{
	const uint32_t self = task_connection(t->id);
	const struct task *peer = NULL;
	bool is_peer_verified = false;

	for (size_t i = 0; i < view->tasks.n; i++) {
		const struct task *task = &view->tasks.list[i];
		const bool is_own = task_connection(task->id) == self;

		if (task->born_index == task->ceiling ||
		    (!task->ceiling && !t->rollback.has_met_gap))
			continue;
		const enum rollback_feed feed = feed_of(view, task, self);
		const bool is_blocked =
			task->state ==
			SYNOD__COMMAND__TASK_REPORT__STATE__BLOCKED;
		const bool has_failed =
			task->state ==
			SYNOD__COMMAND__TASK_REPORT__STATE__RETRYING;

		if (!task->ceiling)
			is_peer_verified |= feed == FEED_TWO_WAY && !is_own;
		if (!task->ceiling || feed == FEED_NONE || is_blocked)
			continue;
		if ((feed == FEED_TWO_WAY && is_own) ||
		    (!has_failed && waited_us < TARGET_WAIT_US))
			return task;
		if (feed == FEED_TWO_WAY && t->rollback.has_met_gap)
			peer = task;
	}
	return is_peer_verified ? NULL : peer;
}

/* Status lists the task that is waited for with the cause and the remedy. */
static void report_wait(struct runner_task *t, const struct view *view,
			const struct task *awaited, bool is_blocked)
{
	const int code = is_blocked ? ERR_CHANGED : ERR_BUSY;
	char name[sizeof t->name];
	struct err e = {0};

	if (t->rollback.told_code == code)
		return;
	t->rollback.told_code = code;
	task_name(view->catalog, awaited->id, name, sizeof name);
	err_set(&e, code,
		is_blocked
			? "the source is not read, because %s found that the data directory was rolled back"
			: "the source is not read until %s has checked its checkpoint against the change log",
		name);
	t->ports.report(t, is_blocked ? TASK_BLOCKED : TASK_RETRYING, &e,
			is_blocked ? awaited->hint : NULL);
}

static int64_t wait_to_start(struct runner_task *t, const struct view *view,
			     int64_t now_us)
{
	const int64_t waited_us = now_us - t->started_us;
	const struct task *blocked = find_blocked(view);
	/* It decides for itself whether what it found before still holds. */
	const struct task *awaited = blocked && blocked->id != t->id
					     ? blocked
					     : find_awaited(t, view, waited_us);

	if (!awaited) {
		t->rollback.told_code = 0;
		return 0;
	}
	if (awaited != blocked && waited_us < QUIET_US)
		return POLL_US;
	report_wait(t, view, awaited, awaited == blocked);
	return LOOK_US;
}

int64_t runner_rollback_wait(struct runner_task *t, enum task_state state)
{
	struct runner_rollback *r = &t->rollback;
	const int64_t now_us = ground_now_us(t->run->ground);
	int64_t wait_us = 0;

	if (r->is_found)
		return (int64_t)TASK_IDLE_MS * 1000;
	if (!t->capture || (state == TASK_RUNNING && now_us < r->look_us))
		return 0;
	r->look_us = now_us + LOOK_US;
	struct view *view = newest_view(t);

	if (view && state != TASK_RUNNING)
		wait_us = wait_to_start(t, view, now_us);
	else if (view && find_blocked(view))
		wait_us = -1;
	view_unref(view);
	return wait_us;
}

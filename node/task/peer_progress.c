#include "node/task/peer_progress.h"

#include "cluster/core/definitions/definition.h"
#include "cluster/core/delivery/backlog.h"
#include "cluster/core/delivery/gap_decision.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/row/skipped.h"
#include "node/task/task.h"
#include "proto/definition.pb-c.h"

static bool is_running(const struct task *task)
{
	return task->state == SYNOD__COMMAND__TASK_REPORT__STATE__RUNNING;
}

bool peers_is_captured(const struct tasks *tasks, uint32_t connection_id)
{
	const struct task *task =
		tasks_find(tasks, task_capture_id(connection_id));

	return !task || (task->code == 0 && is_running(task));
}

connection_set peers_heard_from(const struct tasks *tasks,
				const Synod__Definition__Sync *sync)
{
	connection_set heard = 0;

	for (size_t i = 0; i < sync->n_connection_ids; i++)
		if (peers_is_captured(tasks, sync->connection_ids[i]))
			heard |= catalog_bit(sync->connection_ids[i]);
	return heard;
}

static bool is_heeded(const struct catalog *catalog, uint32_t self_id,
		      uint32_t sync_id, const struct task *other)
{
	return task_kind(other->id) == TASK_APPLY &&
	       task_sync(other->id) == sync_id &&
	       definition_heeds(catalog, sync_id, task_connection(self_id),
				task_connection(other->id));
}

uint64_t peers_arrived(const struct tasks *tasks, const struct catalog *catalog,
		       uint32_t self_id, uint32_t sync_id)
{
	uint64_t low = UINT64_MAX;

	for (size_t i = 0; i < tasks->n; i++) {
		const struct task *task = &tasks->list[i];

		if (task->upto < low &&
		    is_heeded(catalog, self_id, sync_id, task))
			low = task->upto;
	}
	return low;
}

static bool is_failing(const struct task *task)
{
	return task && task->code && task->code != ERR_FULL &&
	       !is_running(task);
}

static void lower_to(uint64_t *position, uint64_t index)
{
	if (index < *position)
		*position = index;
}

/* An echo names the last entry with rows, so a side that has echoed all of its
 * writes is as far as its task. */
static uint64_t find_echoed(const struct kv *kv, const struct task *task)
{
	const uint64_t seen = ledger_seen(kv, task->id);

	return seen >= task->applied && task->upto > seen ? task->upto : seen;
}

/* Returns the target's position for pacing, or UINT64_MAX if it has stopped. */
static uint64_t add_target(const struct kv *kv, const struct progress_query *q,
			   const struct task *task, bool has_echoes)
{
	const struct task *capture = tasks_find(
		q->tasks, task_capture_id(task_connection(task->id)));
	const bool is_captured = has_echoes && capture;
	const uint64_t at = is_captured ? find_echoed(kv, task) : task->upto;
	const bool is_stopped = is_failing(task) ||
				(is_captured && is_failing(capture)) ||
				tasks_is_paused(q->tasks, q->sync_id, 0);

	lower_to(&q->out->written, task->upto);
	if (is_captured)
		lower_to(&q->out->echoed,
			 holds_position(q->tasks, task->id, 0, at));
	q->out->has_stopped |= is_stopped;
	return is_stopped ? UINT64_MAX : at;
}

void peers_read_progress(const struct kv *kv, void *arg)
{
	const struct progress_query *q = arg;
	const Synod__Definition__Sync *sync =
		catalog_sync(q->catalog, q->sync_id);
	const bool has_echoes =
		sync && sync->is_two_way && !sync_is_shadow(sync);
	struct sync_progress *out = q->out;

	*out = (struct sync_progress){.written = UINT64_MAX,
				      .retained = UINT64_MAX,
				      .echoed = UINT64_MAX,
				      .paced = UINT64_MAX};
	for (size_t i = 0; i < q->tasks->n; i++) {
		const struct task *task = &q->tasks->list[i];

		if (task_kind(task->id) != TASK_APPLY ||
		    task_sync(task->id) != q->sync_id)
			continue;
		if (has_echoes && task_connection(task->id) == q->source_id) {
			out->owes_echo =
				ledger_seen(kv, task->id) < task->applied;
			continue;
		}
		lower_to(&out->retained, holds_position(q->tasks, task->id, 0,
							task_low_index(task)));
		lower_to(&out->paced, add_target(kv, q, task, has_echoes));
	}
	out->are_all_stopped = out->has_stopped && out->paced == UINT64_MAX;
	if (out->are_all_stopped)
		out->paced =
			out->written < out->echoed ? out->written : out->echoed;
	if (out->retained != UINT64_MAX)
		out->retained_bytes = backlog_bytes_after(kv, out->retained);
}

struct holding_query {
	uint32_t table_id;
	connection_set targets;
};

static void read_holding(const struct tasks *tasks, void *arg)
{
	struct holding_query *q = arg;

	q->targets = holds_targets(tasks, q->table_id);
}

static void read_missing(const struct kv *kv, void *arg)
{
	struct holding_query *q = arg;

	q->targets = skipped_sides(kv, q->table_id);
}

connection_set peers_awaiting_rows(const struct task_ports *ports,
				   uint32_t table_id)
{
	struct holding_query q = {.table_id = table_id};

	if (ports->state && ports->tasks)
		ports->state(ports->ctx, read_missing, &q);
	return q.targets;
}

connection_set peers_holding(const struct task_ports *ports, uint32_t table_id)
{
	struct holding_query q = {.table_id = table_id};

	if (ports->tasks)
		ports->tasks(ports->ctx, read_holding, &q);
	return q.targets | peers_awaiting_rows(ports, table_id);
}

struct failing_query {
	const struct catalog_table *table;
	connection_set targets;
};

static void read_failing(const struct tasks *tasks, void *arg)
{
	struct failing_query *q = arg;

	for (connection_set rest = q->table->targets; rest; rest &= rest - 1) {
		const uint32_t id = connection_first(rest);
		const struct task *task = tasks_find(
			tasks, task_apply_id(q->table->sync->id, id));

		if (!task)
			continue;
		const struct hold *h =
			holds_find(tasks, task->id, q->table->table->id);

		if ((task->code && !is_running(task)) ||
		    (h && hold_is_pending(h, task->upto) &&
		     (h->code || h->awaited_id)))
			q->targets |= catalog_bit(id);
	}
}

connection_set peers_failing(const struct task_ports *ports,
			     const struct catalog_table *table)
{
	struct failing_query q = {.table = table};

	if (ports->tasks && !table->sync->is_two_way)
		ports->tasks(ports->ctx, read_failing, &q);
	return q.targets;
}

struct arrival_query {
	const struct catalog_table *table;
	connection_set skipped;
	uint64_t low; /* the lowest checkpoint of the other targets */
};

static void read_skipped(const struct kv *kv, void *arg)
{
	struct arrival_query *q = arg;

	for (connection_set rest = q->table->targets; rest; rest &= rest - 1) {
		const uint32_t id = connection_first(rest);

		if (backlog_state_of(kv, task_apply_id(q->table->sync->id,
						       id)) == BACKLOG_SKIPPED)
			q->skipped |= catalog_bit(id);
	}
}

connection_set peers_skipped(const struct task_ports *ports,
			     const struct catalog_table *table)
{
	struct arrival_query q = {.table = table};

	if (ports->state && ports->tasks && !table->sync->is_two_way)
		ports->state(ports->ctx, read_skipped, &q);
	return q.skipped;
}

static void read_lowest_checkpoint(const struct tasks *tasks, void *arg)
{
	struct arrival_query *q = arg;

	q->low = UINT64_MAX;
	for (connection_set rest = q->table->targets & ~q->skipped; rest;
	     rest &= rest - 1) {
		const struct task *task = tasks_find(
			tasks, task_apply_id(q->table->sync->id,
					     connection_first(rest)));

		if (task && task->upto < q->low)
			q->low = task->upto;
	}
}

bool peers_have_table(const struct task_ports *ports,
		      const struct catalog_table *table, connection_set ignored,
		      uint64_t index)
{
	struct arrival_query q = {.table = table,
				  .skipped = peers_skipped(ports, table) |
					     ignored};

	if (peers_holding(ports, table->table->id) & ~q.skipped)
		return false;
	if (!q.skipped)
		return ports->arrived(ports->ctx, table->sync->id) >= index;
	ports->tasks(ports->ctx, read_lowest_checkpoint, &q);
	return q.low >= index;
}

/* ERR_EXISTS is a warning about sequences, and holds up no row. */
bool peers_is_hindered(const struct tasks *tasks, const struct catalog *catalog,
		       uint32_t self_id, uint32_t sync_id)
{
	for (size_t i = 0; i < tasks->n; i++) {
		const struct task *task = &tasks->list[i];

		if (task->code && task->code != ERR_EXISTS &&
		    is_running(task) &&
		    is_heeded(catalog, self_id, sync_id, task))
			return true;
	}
	return false;
}

struct decision_wait {
	uint32_t sync_id;
	bool is_awaited;
};

static void read_decision_wait(const struct tasks *tasks, void *arg)
{
	struct decision_wait *w = arg;

	w->is_awaited = gap_decision_is_awaited(tasks, w->sync_id);
}

bool peers_await_decision(const struct task_ports *ports, uint32_t sync_id)
{
	struct decision_wait w = {.sync_id = sync_id};

	if (ports->tasks)
		ports->tasks(ports->ctx, read_decision_wait, &w);
	return w.is_awaited;
}

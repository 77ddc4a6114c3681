/* How far a purge has come, and what it waits for. */
#include <stdio.h>

#include "cluster/core/control/control_internal.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/storage/purge.h"
#include "proto/definition.pb-c.h"

_Static_assert((int)PURGE_MEMBERS == (int)CONTROL_MEMBERS, "room for all");

/* A member counts if it has removed the entry and finished that round. */
static void read_members(const struct kv *kv, uint64_t entry, uint64_t round,
			 struct purge_status *out)
{
	struct control_member members[CONTROL_MEMBERS];

	*out = (struct purge_status){
		.n_members = control_members(kv, members, CONTROL_MEMBERS)};
	for (size_t i = 0; i < out->n_members; i++) {
		struct purge_member *m = &out->members[i];
		struct purge_report report;

		m->id = members[i].id;
		m->is_removed = !members[i].incarnation;
		memcpy(m->name, members[i].name, sizeof m->name);
		purge_last_report(kv, m->id, &report);
		if (report.round >= round)
			m->purged_us = purge_time_on_node(kv, m->id, entry);
		if (!m->purged_us)
			memcpy(m->problem, report.problem, sizeof m->problem);
	}
}

static void describe_round(const struct purge_round *round,
			   struct purge_status *out)
{
	const struct purge_member *awaited = NULL;
	int64_t done_us = 0;

	for (size_t i = 0; i < out->n_members; i++) {
		const struct purge_member *m = &out->members[i];

		if (m->purged_us > done_us)
			done_us = m->purged_us;
		if (!m->purged_us && !m->is_removed &&
		    (!awaited || m->problem[0]))
			awaited = m;
	}
	out->due_us = round->time_us;
	out->done_us = awaited ? 0 : done_us;
	out->phase = out->done_us ? PURGE_DONE : PURGE_RUNNING;
	if (awaited)
		snprintf(out->obstacle, sizeof out->obstacle,
			 "waiting for node %s%s%s", awaited->name,
			 awaited->problem[0] ? ": " : "", awaited->problem);
}

static void find_slowest(const struct tasks *tasks, struct purge_status *out)
{
	const uint64_t low = tasks_low_index(tasks);

	for (size_t i = 0; i < tasks->n && !out->task_id; i++) {
		const struct task *task = &tasks->list[i];
		const uint64_t own = task_low_index(task);
		struct hold *holds;

		if (task_kind(task->id) != TASK_APPLY ||
		    task->born_index > low ||
		    holds_position(tasks, task->id, 0, own) > low)
			continue;
		const size_t n = holds_of_task(tasks, task->id, &holds);

		out->task_id = task->id;
		for (size_t j = 0; own > low && j < n; j++)
			if (hold_position(&holds[j], own) <= low)
				out->table_id = holds[j].table_id;
	}
}

static void describe_task(const struct kv *kv, const struct tasks *tasks,
			  struct purge_status *out)
{
	struct catalog *catalog = catalog_load(kv);
	const struct catalog_table *table =
		out->table_id ? catalog_table(catalog, out->table_id) : NULL;
	const bool is_paused =
		tasks_is_paused(tasks, task_sync(out->task_id), 0);
	char name[CONTROL_TASK_NAME_MAX];

	snprintf(out->obstacle, sizeof out->obstacle,
		 "waiting for task %s to deliver %s%s%s",
		 task_name(catalog, out->task_id, name, sizeof name),
		 table ? "the held changes of table " : "older changes",
		 table ? table->table->name : "",
		 is_paused ? "; its sync is paused" : "");
	catalog_free(catalog);
}

static void describe_request(const struct kv *kv, uint64_t entry,
			     int64_t now_us, struct purge_status *out)
{
	struct tasks tasks = {0};
	uint64_t reach;

	if (!purge_due_time(kv, entry, &out->due_us))
		return;
	out->phase = PURGE_SCHEDULED;
	if (out->due_us > now_us)
		return;
	tasks_load(&tasks, kv);
	if (purge_due_entry(kv, now_us, tasks_low_index(&tasks), &reach) &&
	    reach >= entry) {
		out->phase = PURGE_RUNNING;
		snprintf(out->obstacle, sizeof out->obstacle,
			 "waiting for the leader to start it");
	} else {
		out->phase = PURGE_HELD;
		find_slowest(&tasks, out);
		describe_task(kv, &tasks, out);
	}
	tasks_clear(&tasks);
}

void purge_status(const struct kv *kv, uint64_t entry, int64_t now_us,
		  struct purge_status *out)
{
	const struct purge_round round = purge_round(kv);

	read_members(kv, entry, 0, out);
	if (round.index && round.upto >= entry)
		describe_round(&round, out);
	else
		describe_request(kv, entry, now_us, out);
}

void purge_status_overall(const struct kv *kv, int64_t now_us,
			  struct purge_status *out)
{
	const struct purge_round round = purge_round(kv);
	uint64_t entry;

	read_members(kv, round.upto, round.index, out);
	if (purge_due_entry(kv, now_us, UINT64_MAX, &entry))
		describe_request(kv, entry, now_us, out);
	else if (round.index)
		describe_round(&round, out);
}

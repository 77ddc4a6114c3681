/* The chains of `synodctl status`: for each target whose source another sync
 * writes, the slowest path to it, and the sum of the lags on that path. */
#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "node/ctl/overview.h"
#include "node/ctl/work.h"
#include "proto/flow.h"
#include "proto/ids.h"

enum { PATH_BYTES = 1024 };

static const struct column chain_columns[] = {
	{"path", "CHAIN", COLUMN_TEXT, COLUMN_IS_LONG},
	{"flow", "FLOW", COLUMN_TEXT, 0},
	{"lag_s", "LAG-FROM-ORIGIN", COLUMN_SECONDS, 0},
	{"sync", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"target", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
};
SHAPE(chain, chain_columns);

/* An apply task. Once it is done, its figures include the hops before it. */
struct hop {
	const Synod__Admin__TaskInfo *task;
	const Synod__Admin__SyncInfo *sync;
	const struct hop *previous;
	enum flow_state state;
	uint64_t lag_us;
	bool is_lag_known, is_done;
};

static bool is_capture(const Synod__Admin__TaskInfo *t)
{
	return task_kind(t->id) == TASK_CAPTURE;
}

/* The flow of the sync as if it had only this target. */
static struct hop measure_hop(const Synod__Admin__SyncInfo *sync,
			      const Synod__Admin__TaskInfo *task)
{
	Synod__Admin__SyncInfo part = *sync;
	char none[] = "";

	part.tasks = mem_zero(sync->n_tasks + 1, sizeof(void *));
	part.n_tasks = part.lag_p99_us = 0;
	part.per_second = task->per_second;
	if (strcmp(part.state, "degraded") == 0)
		part.state = none;
	for (size_t i = 0; i < sync->n_tasks; i++)
		if (sync->tasks[i]->id == task->id ||
		    is_capture(sync->tasks[i]))
			part.tasks[part.n_tasks++] = sync->tasks[i];
	const struct flow f = flow_of(&part);

	free(part.tasks);
	return (struct hop){.task = task,
			    .sync = sync,
			    .state = f.state,
			    .lag_us = f.lag_us,
			    .is_lag_known = f.is_lag_known};
}

static bool feeds(const struct hop *from, const struct hop *to)
{
	for (size_t i = 0; i < from->task->n_consumer_ids; i++) {
		const uint32_t id = from->task->consumer_ids[i];

		if (task_sync(id) == to->sync->id && id != to->task->id)
			return true;
	}
	return false;
}

static bool is_slower(const struct hop *a, const struct hop *b)
{
	return a->state != b->state ? a->state > b->state
				    : a->lag_us > b->lag_us;
}

/* False: a hop before it is not done, and `must` is not set. */
static bool extend_hop(struct hop *h, const struct hop *hops, size_t n,
		       bool must)
{
	const struct hop *slowest = NULL;

	for (const struct hop *from = hops; from < hops + n; from++) {
		if (!feeds(from, h))
			continue;
		if (!from->is_done && !must)
			return false;
		if (from->is_done && (!slowest || is_slower(from, slowest)))
			slowest = from;
	}
	h->is_done = true;
	h->previous = slowest;
	if (slowest) {
		h->lag_us += slowest->lag_us;
		h->is_lag_known &= slowest->is_lag_known;
		h->state =
			slowest->state > h->state ? slowest->state : h->state;
	}
	return true;
}

/* Syncs can feed each other through different tables. Such a ring is cut. */
static void link_hops(struct hop *hops, size_t n)
{
	bool is_stuck = false;

	for (size_t n_done = 0; n_done < n;) {
		const size_t before = n_done;

		for (size_t i = 0; i < n; i++)
			n_done += !hops[i].is_done &&
				  extend_hop(&hops[i], hops, n,
					     is_stuck && n_done == before);
		is_stuck = n_done == before;
	}
}

static void put_origins(const struct hop *first, char *path)
{
	size_t n = 0;

	for (size_t i = 0; i < first->sync->n_tasks; i++) {
		const Synod__Admin__TaskInfo *t = first->sync->tasks[i];

		if (!is_capture(t) ||
		    t->id == task_capture_id(task_connection(first->task->id)))
			continue;
		if (n++ == 0)
			phrase_add(path, PATH_BYTES, "%s", t->connection);
	}
	if (n > 1)
		phrase_add(path, PATH_BYTES, " and %zu more", n - 1);
}

/* "crm -(customers)-> erp -(events)-> kafka" */
static void put_chain(struct output *o, const struct hop *last)
{
	char path[PATH_BYTES] = "";

	for (const struct hop *done = NULL; done != last;) {
		const struct hop *h = last;

		while (h->previous != done)
			h = h->previous;
		if (!done)
			put_origins(h, path);
		phrase_add(path, sizeof path, " -(%s)-> %s", h->sync->name,
			   h->task->connection);
		done = h;
	}
	const struct cell cells[] = {
		cell_text(path), cell_text(flow_name(last->state)),
		last->is_lag_known ? cell_number(last->lag_us) : cell_none(),
		cell_text(last->sync->name), cell_text(last->task->connection)};

	output_row(o, cells);
}

void work_put_chains(struct output *o, const struct overview *overview)
{
	const size_t n_tasks = overview->all ? overview->all->n_tasks : 0;
	struct hop *hops = mem_zero(n_tasks + 1, sizeof *hops);
	size_t n = 0;

	for (size_t i = 0; i < n_tasks; i++) {
		const Synod__Admin__TaskInfo *t = overview->all->tasks[i];
		const Synod__Admin__SyncInfo *s =
			overview_sync(overview, t->sync);

		if (s && !is_capture(t))
			hops[n++] = measure_hop(s, t);
	}
	link_hops(hops, n);
	output_aside_begin(o, "chains", chain_columns, N_OF(chain_columns));
	for (size_t i = 0; i < n; i++)
		if (hops[i].previous)
			put_chain(o, &hops[i]);
	const bool needs_gap = o->n_rows > 0 && output_is_table(o);

	output_aside_end(o);
	if (needs_gap)
		(void)fputc('\n', o->file);
	free(hops);
}

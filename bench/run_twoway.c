/* synod-bench twoway: both sides write, to rows of their own and to the same
 * ones, until both are at rest. */
#include <inttypes.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/thread.h"
#include "bench/churn.h"
#include "bench/contest.h"
#include "bench/run.h"

enum { TWOWAY_HOT_KEYS = 100, SIDES = 2 };

struct writer {
	struct thread thread;
	struct workload_site site; /* without a workload, only link and side */
	const struct strife *strife;
	uint64_t n_written;
	int error;
	struct err why;
};

struct match {
	struct heat *heat;
	unsigned mark;      /* the next one that is free */
	uint64_t n_written; /* changes of the last round, on all sides */
};

static void *twoway_writer(void *ctx)
{
	struct writer *w = ctx;

	w->n_written = w->strife->n_changes;
	w->error = w->site.workload
			   ? workload_write(&w->site, w->strife->n_changes,
					    &w->n_written, &w->why)
			   : churn_strive(w->site.link, w->strife,
					  (int)w->site.side, &w->why);
	return NULL;
}

/* A row of each side, and when both have arrived another one: what the changes
 * before the first pair brought about stands before the second arrives. */
static int wait_settled(struct match *m, struct err *e)
{
	int rc = 0;

	for (int round = 0; round < 2 && rc == 0; round++) {
		for (unsigned i = 0; i < SIDES && rc == 0; i++)
			rc = heat_mark(m->heat, i, m->mark + i, e);
		for (unsigned i = 0; i < SIDES && rc == 0; i++)
			rc = heat_wait_mark(m->heat, 1 - i, m->mark + i, e);
		m->mark += SIDES;
	}
	return rc;
}

/* Changes a second, of the first n_sides. */
static int strive(struct match *m, const struct strife *s, unsigned n_sides,
		  double *rate, struct err *e)
{
	const struct clock clock = clock_system();
	struct writer writers[SIDES] = {0};
	int64_t begin_us = clock_mono_us(&clock);
	int rc = 0;

	for (unsigned i = 0; i < n_sides && rc == 0; i++) {
		writers[i] = (struct writer){.site = heat_site(m->heat, i),
					     .strife = s};
		rc = thread_start(&writers[i].thread, "writer", twoway_writer,
				  &writers[i], e);
	}
	m->n_written = 0;
	for (unsigned i = 0; i < n_sides; i++) {
		thread_join(&writers[i].thread);
		m->n_written += writers[i].n_written;
		if (rc == 0 && writers[i].error)
			rc = err_set(e, writers[i].error, "%s",
				     writers[i].why.text);
	}
	if (rc == 0)
		rc = wait_settled(m, e);
	int64_t took_us = clock_mono_us(&clock) - begin_us;
	*rate = (double)m->n_written * 1e6 / (double)took_us;
	return rc;
}

/* The others may end with sides that differ, and it is said; ours may not.
 * A workload has no conflicts, so no relay may. */
static int judge_match(struct heat *h, struct reading *out, struct err *e)
{
	const struct workload_site first = heat_site(h, 0);
	uint64_t n;

	if (first.workload)
		return workload_compare(&first, h->relay.links[1], 0, e);
	int rc = churn_differing(h->relay.links[0], h->relay.links[1], &n, e);

	out->v[GAUGE_DIFFERING] = (double)n;
	if (rc == 0 && n && h->relay.fleet)
		rc = err_set(e, ERR_CORRUPT, "%" PRIu64 " rows differ", n);
	return rc;
}

static int twoway(struct heat *h, struct reading *out, struct err *e)
{
	const struct strife *both = h->param;
	struct strife one = *both;
	uint64_t n_before = 0, n_conflicts = 0;
	struct match m = {.heat = h, .mark = 1};
	int rc = heat_load(h, both->n_keys, e);

	/* As many changes, of the same rows, all from one side. */
	one.n_changes *= SIDES;
	if (rc == 0)
		rc = strive(&m, &one, 1, &out->v[GAUGE_ONE_WAY], e);
	if (rc == 0)
		rc = relay_conflicts(&h->relay, &n_before, e);
	if (rc == 0)
		rc = heat_measure(h, e);
	if (rc == 0)
		rc = strive(&m, both, SIDES, &out->v[GAUGE_RATE], e);
	if (rc == 0)
		rc = heat_take(h, out, e);
	if (rc == 0)
		rc = heat_add_traffic(h, m.n_written, out, e);
	if (rc == 0)
		rc = relay_conflicts(&h->relay, &n_conflicts, e);
	if (rc)
		return rc;
	out->v[GAUGE_TO_ONE_WAY] = out->v[GAUGE_RATE] / out->v[GAUGE_ONE_WAY];
	double seconds = (double)m.n_written / out->v[GAUGE_RATE];
	if (h->relay.fleet)
		out->v[GAUGE_CONFLICTS] =
			(double)(n_conflicts - n_before) / seconds;
	return judge_match(h, out, e);
}

int run_twoway(const struct args *a)
{
	const uint64_t n = a->n_changes / SIDES;
	const struct strife cases_of[] = {
		{n, (a->n_changes / 2 + 1) / 2 * 2, false},
		{n, TWOWAY_HOT_KEYS, true}};
	static const char *const keys[] = {"spread", "hot"};
	struct contest contest;
	struct err e = {0};
	int rc = contest_open(&contest, a, &e);

	/* In a workload, the sides never write to the same rows. */
	for (unsigned i = 0; rc == 0 && i < (a->workload ? 1U : 2U); i++) {
		char title[96], n_keys[32] = "";
		if (!a->workload)
			snprintf(n_keys, sizeof(n_keys), " (%" PRIu64 ")",
				 cases_of[i].n_keys);
		snprintf(title, sizeof(title),
			 "twoway: %" PRIu64 " changes, %s keys%s", n * SIDES,
			 keys[i], n_keys);
		const struct contest_case k = {
			.run = twoway,
			.param = &cases_of[i],
			.gauge = GAUGE_RATE,
			.title = title,
			.is_two_way = true,
			.row = json_pack("{s:s, s:s, s:I}", "scenario",
					 "twoway", "keys", keys[i], "changes",
					 (json_int_t)(n * SIDES))};
		rc = contest_run(&contest, &k, &e);
	}
	contest_close(&contest, rc == 0);
	return rc ? run_error(&e) : RUN_OK;
}

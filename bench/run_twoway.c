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
	struct side_link *link;
	const struct strife *strife;
	int side, error;
	struct err why;
};

struct match {
	struct heat *heat;
	unsigned mark; /* the next one that is free */
};

static void *twoway_writer(void *ctx)
{
	struct writer *w = ctx;

	w->error = churn_strive(w->link, w->strife, w->side, &w->why);
	return NULL;
}

/* A row of each side, and when both have arrived another one: what the changes
 * before the first pair brought about stands before the second arrives. */
static int wait_settled(struct match *m, struct err *e)
{
	struct side_link *const *links = m->heat->relay.links;
	int rc = 0;

	for (int round = 0; round < 2 && rc == 0; round++) {
		for (unsigned i = 0; i < SIDES && rc == 0; i++)
			rc = churn_mark(links[i], m->mark + i, e);
		for (unsigned i = 0; i < SIDES && rc == 0; i++)
			rc = churn_wait_mark(links[1 - i], m->mark + i,
					     RELAY_WAIT_MS, e);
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
		writers[i] = (struct writer){.link = m->heat->relay.links[i],
					     .strife = s,
					     .side = (int)i};
		rc = thread_start(&writers[i].thread, "writer", twoway_writer,
				  &writers[i], e);
	}
	for (unsigned i = 0; i < n_sides; i++) {
		thread_join(&writers[i].thread);
		if (rc == 0 && writers[i].error)
			rc = err_set(e, writers[i].error, "%s",
				     writers[i].why.text);
	}
	if (rc == 0)
		rc = wait_settled(m, e);
	int64_t took_us = clock_mono_us(&clock) - begin_us;
	*rate = (double)(s->n_changes * n_sides) * 1e6 / (double)took_us;
	return rc;
}

/* The others may end with sides that differ, and it is said; ours may not. */
static int judge_match(struct heat *h, struct reading *out, struct err *e)
{
	uint64_t n;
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
		rc = relay_conflicts(&h->relay, &n_conflicts, e);
	if (rc)
		return rc;
	out->v[GAUGE_TO_ONE_WAY] = out->v[GAUGE_RATE] / out->v[GAUGE_ONE_WAY];
	double seconds = (double)(both->n_changes * SIDES) / out->v[GAUGE_RATE];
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

	for (unsigned i = 0; rc == 0 && i < 2; i++) {
		char title[96];
		snprintf(title, sizeof(title),
			 "twoway: %" PRIu64 " changes, %s keys (%" PRIu64 ")",
			 n * SIDES, keys[i], cases_of[i].n_keys);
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

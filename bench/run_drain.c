/* synod-bench drain: changes that wait in the source, until the target is
 * equal. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "bench/churn.h"
#include "bench/contest.h"
#include "bench/run.h"

enum { MARK_LAST = 1 };

static void set_sessions(struct side *target, uint64_t n)
{
	char *end = strrchr(target->yaml, '}');

	(void)snprintf(end, sizeof target->yaml - (size_t)(end - target->yaml),
		       ", apply_sessions: %" PRIu64 " }\n", n);
}

/* A constraint is checked for every relay, and unlike a trigger it does not
 * change how Synod writes the table. */
static int add_stalls(struct side_link *target, uint64_t every, struct err *e)
{
	char sql[160];

	(void)snprintf(sql, sizeof sql,
		       "ALTER TABLE item ADD CHECK (hashint8(id) %% %" PRIu64
		       " <> 0 OR pg_sleep(0.001) IS NOT NULL) NOT VALID",
		       every);
	return side_run(target, sql, e);
}

static int drain(struct heat *h, struct reading *out, struct err *e)
{
	const struct clock clock = clock_system();
	const struct args *args = h->contest->args;
	const struct churn *churn = h->param;
	struct side_link *from = h->relay.links[0], *to = h->relay.links[1];
	uint64_t n_rows = churn_rows(churn);

	if (args->n_sessions)
		set_sessions(&h->relay.sides[1], args->n_sessions);
	int rc = heat_load(h, n_rows, e);
	if (rc == 0 && args->stall_every)
		rc = add_stalls(to, args->stall_every, e);
	if (rc == 0)
		rc = relay_hold(&h->relay, e);
	if (rc == 0)
		rc = churn_write(from, churn, n_rows, e);
	if (rc == 0)
		rc = churn_mark(from, MARK_LAST, e);
	if (rc == 0)
		rc = heat_measure(h, e);
	int64_t begin_us = clock_mono_us(&clock);
	relay_go(&h->relay);
	if (rc == 0)
		rc = churn_wait_mark(to, MARK_LAST, RELAY_WAIT_MS, e);
	int64_t took_us = clock_mono_us(&clock) - begin_us;
	if (rc == 0)
		rc = heat_take(h, out, e);
	if (rc)
		return rc;
	out->v[GAUGE_RATE] = (double)churn->n_changes * 1e6 / (double)took_us;
	return churn_compare(from, to, e);
}

int run_drain(const struct args *a)
{
	struct contest contest;
	struct err e = {0};
	int rc = contest_open(&contest, a, &e);

	for (unsigned i = 0; rc == 0 && i < a->n_per_transaction; i++) {
		const struct churn churn = {a->n_changes,
					    a->per_transaction[i]};
		char title[96];
		snprintf(title, sizeof(title),
			 "drain: %" PRIu64 " changes, %" PRIu64
			 " per transaction",
			 churn.n_changes, churn.per_transaction);
		const struct contest_case k = {
			.run = drain,
			.param = &churn,
			.gauge = GAUGE_RATE,
			.title = title,
			.row = json_pack("{s:s, s:I, s:I}", "scenario", "drain",
					 "changes", (json_int_t)churn.n_changes,
					 "per_transaction",
					 (json_int_t)churn.per_transaction)};
		if (a->n_sessions)
			json_object_set_new(
				k.row, "sessions",
				json_integer((json_int_t)a->n_sessions));
		if (a->stall_every)
			json_object_set_new(
				k.row, "stall_every",
				json_integer((json_int_t)a->stall_every));
		rc = contest_run(&contest, &k, &e);
	}
	contest_close(&contest, rc == 0);
	return rc ? run_error(&e) : RUN_OK;
}

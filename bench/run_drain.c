/* synod-bench drain: changes that wait in the source or in the change log,
 * until the target is equal. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "bench/churn.h"
#include "bench/contest.h"
#include "bench/logged_backlog.h"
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

/* Only Synod's own runs have rejected rows, so that --vs synod compares it with
 * itself without them. Other relays would stop at the first one. */
static uint64_t reject_every(const struct heat *h)
{
	return h->is_rival ? 0 : h->contest->args->reject_every;
}

static int prepare_target(struct heat *h, struct err *e)
{
	const struct args *args = h->contest->args;
	const struct workload_site target = heat_site(h, 1);

	if (args->stall_every)
		return add_stalls(target.link, args->stall_every, e);
	return reject_every(h) ? workload_reject(&target, reject_every(h), e)
			       : 0;
}

static int write_backlog(struct heat *h, uint64_t *n_changes, struct err *e)
{
	const struct churn *churn = h->param;
	const struct workload_site source = heat_site(h, 0);

	if (source.workload)
		return workload_write(&source, churn->n_changes, n_changes, e);
	*n_changes = churn->n_changes;
	return churn_write(source.link, churn, churn_rows(churn), e);
}

static int check_target(struct heat *h, struct reading *out, struct err *e)
{
	const struct workload_site source = heat_site(h, 0);
	int64_t n_rejected;

	if (!source.workload)
		return churn_compare(source.link, h->relay.links[1], e);
	int rc = workload_compare(&source, h->relay.links[1], reject_every(h),
				  e);

	if (rc || !reject_every(h))
		return rc;
	rc = workload_count_rejected(&source, reject_every(h), &n_rejected, e);
	if (rc == 0)
		out->v[GAUGE_REJECTED] = (double)n_rejected;
	return rc;
}

static int drain(struct heat *h, struct reading *out, struct err *e)
{
	const struct clock clock = clock_system();
	const struct args *args = h->contest->args;
	uint64_t n_changes = 0;

	if (args->n_sessions)
		set_sessions(&h->relay.sides[1], args->n_sessions);
	int rc = heat_load(h, churn_rows(h->param), e);
	if (rc == 0)
		rc = prepare_target(h, e);
	if (rc == 0)
		rc = args->is_in_log ? logged_backlog_begin(h, e)
				     : relay_hold(&h->relay, e);
	if (rc == 0)
		rc = write_backlog(h, &n_changes, e);
	if (rc == 0)
		rc = args->is_in_log ? logged_backlog_end(h, MARK_LAST, out, e)
				     : heat_mark(h, 0, MARK_LAST, e);
	if (rc == 0)
		rc = heat_measure(h, e);
	int64_t begin_us = clock_mono_us(&clock);
	relay_go(&h->relay);
	if (rc == 0 && args->is_in_log)
		rc = logged_backlog_release(h, e);
	if (rc == 0)
		rc = heat_wait_mark(h, 1, MARK_LAST, e);
	int64_t took_us = clock_mono_us(&clock) - begin_us;
	if (rc == 0)
		rc = heat_take(h, out, e);
	if (rc == 0)
		rc = heat_add_traffic(h, n_changes, out, e);
	if (rc)
		return rc;
	out->v[GAUGE_RATE] = (double)n_changes * 1e6 / (double)took_us;
	return check_target(h, out, e);
}

static void add_option(json_t *row, const char *key, uint64_t value)
{
	if (value)
		json_object_set_new(row, key, json_integer((json_int_t)value));
}

/* per_transaction is 0 for a workload, which has its own transactions. */
static int run_case(struct contest *contest, uint64_t per_transaction,
		    struct err *e)
{
	const struct args *a = contest->args;
	const struct churn churn = {a->n_changes, per_transaction};
	char title[96], detail[48] = "";

	if (per_transaction)
		snprintf(detail, sizeof(detail),
			 ", %" PRIu64 " per transaction", per_transaction);
	if (a->reject_every)
		snprintf(detail, sizeof(detail), ", 1 in %" PRIu64 " rejected",
			 a->reject_every);
	snprintf(title, sizeof(title), "drain: %" PRIu64 " changes%s",
		 a->n_changes, detail);
	const struct contest_case k = {
		.run = drain,
		.param = &churn,
		.gauge = GAUGE_RATE,
		.title = title,
		.row = json_pack("{s:s}", "scenario", "drain")};

	add_option(k.row, "changes", a->n_changes);
	add_option(k.row, "per_transaction", per_transaction);
	add_option(k.row, "sessions", a->n_sessions);
	add_option(k.row, "stall_every", a->stall_every);
	add_option(k.row, "reject_every", a->reject_every);
	add_option(k.row, "in_log", a->is_in_log);
	return contest_run(contest, &k, e);
}

int run_drain(const struct args *a)
{
	struct contest contest;
	struct err e = {0};
	int rc = contest_open(&contest, a, &e);

	if (rc == 0 && a->workload)
		rc = run_case(&contest, 0, &e);
	for (unsigned i = 0;
	     rc == 0 && !a->workload && i < a->n_per_transaction; i++)
		rc = run_case(&contest, a->per_transaction[i], &e);
	contest_close(&contest, rc == 0);
	return rc ? run_error(&e) : RUN_OK;
}

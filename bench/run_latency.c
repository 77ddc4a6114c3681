/* synod-bench latency: from an acknowledged commit at the source to the row
 * that an application sees at the target. */
#include <inttypes.h>
#include <stdio.h>

#include "bench/contest.h"
#include "bench/pace.h"
#include "bench/run.h"

enum { LATENCY_ROWS = 1000, WARM_CHANGES = 2000, MARK_WARM = 1 };

struct tempo {
	uint64_t rate;
	double seconds;
};

/* Rows after those that were there. A workload's row is a mark, which commits
 * with one of its transactions. The result borrows sql. */
static struct pace pace_of(const struct heat *h, char sql[WORKLOAD_SQL_MAX])
{
	const struct tempo *tempo = h->param;
	const struct workload_site source = heat_site(h, 0);
	struct pace p = {.from = h->relay.links[0],
			 .to = h->relay.links[1],
			 .insert = "INSERT INTO item VALUES (",
			 .rest = ", 1, 'live', 1, 'a note', now())",
			 .highest = "SELECT max(id) FROM item",
			 .first_id = LATENCY_ROWS + 1,
			 .n = (uint64_t)((double)tempo->rate * tempo->seconds) +
			      1,
			 .rate = tempo->rate,
			 .look_us = 100};

	if (source.workload) {
		workload_marked_sql(&source, sql, &p.rest);
		p.insert = sql;
		p.highest = "SELECT max(id) FROM " WORKLOAD_MARKS;
	}
	return p;
}

/* How long a look at the source itself lags behind the writer. */
static int floor_of(struct heat *h, struct reading *out, struct err *e)
{
	static struct latency floor;
	char sql[WORKLOAD_SQL_MAX];
	struct pace p = pace_of(h, sql);
	struct side_link *look;
	uint64_t n_written;
	int rc = side_open(&h->relay.sides[0], &look, e);

	if (rc)
		return rc;
	p.to = look;
	p.first_id += p.n;
	p.n = p.n / 4 + 1;
	rc = pace_run(&p, &floor, &n_written, e);
	side_hang_up(look);
	out->v[GAUGE_FLOOR] = latency_ms(&floor, 0.5);
	return rc;
}

/* The first write to each table reads the catalog and prepares statements. */
static int warm_up(struct heat *h, struct err *e)
{
	const struct workload_site source = heat_site(h, 0);
	uint64_t n_written;
	int rc = workload_write(&source, WARM_CHANGES, &n_written, e);

	if (rc == 0)
		rc = heat_mark(h, 0, MARK_WARM, e);
	return rc ? rc : heat_wait_mark(h, 1, MARK_WARM, e);
}

static int take_counts(struct counts *counts, uint64_t n_commits,
		       struct reading *out, struct err *e)
{
	double totals[COUNT__N];
	const int rc = counts_read(counts, totals, e);

	for (int k = 0; k < COUNT__N && rc == 0; k++)
		out->v[GAUGE_COUNTS + k] = totals[k] / (double)n_commits;
	return rc;
}

static int measure_latency(struct heat *h, struct reading *out, struct err *e)
{
	static struct latency l;
	char sql[WORKLOAD_SQL_MAX];
	const struct pace p = pace_of(h, sql);
	const struct workload_site source = heat_site(h, 0);
	struct counts *counts = NULL;
	uint64_t n_written = 0;
	int rc = heat_load(h, LATENCY_ROWS, e);

	if (rc == 0 && source.workload)
		rc = warm_up(h, e);
	if (rc == 0 && h->contest->args->wants_counts && h->relay.fleet)
		rc = counts_start(&counts, h->relay.fleet, e);
	if (rc == 0)
		rc = heat_measure(h, e);
	if (rc == 0)
		rc = pace_run(&p, &l, &n_written, e);
	if (rc == 0 && counts)
		rc = take_counts(counts, n_written, out, e);
	if (rc == 0)
		rc = heat_take(h, out, e);
	counts_free(counts);
	if (rc == 0 && source.workload)
		rc = workload_compare(&source, p.to, 0, e);
	if (rc)
		return rc;
	out->v[GAUGE_P50] = latency_ms(&l, 0.5);
	out->v[GAUGE_P95] = latency_ms(&l, 0.95);
	out->v[GAUGE_P99] = latency_ms(&l, 0.99);
	out->v[GAUGE_MAX] = latency_max_ms(&l);
	return floor_of(h, out, e);
}

int run_latency(const struct args *a)
{
	struct contest contest;
	struct err e = {0};
	int rc = contest_open(&contest, a, &e);

	for (unsigned i = 0; rc == 0 && i < a->n_rates; i++) {
		const struct tempo tempo = {a->rates[i], a->seconds};
		char title[96];
		snprintf(title, sizeof(title),
			 "latency: %" PRIu64 " %s a second", tempo.rate,
			 a->workload ? "transactions" : "commits of one row");
		const struct contest_case k = {
			.run = measure_latency,
			.param = &tempo,
			.gauge = GAUGE_P50,
			.title = title,
			.row = json_pack("{s:s, s:I}", "scenario", "latency",
					 "commits_s", (json_int_t)tempo.rate)};
		rc = contest_run(&contest, &k, &e);
	}
	contest_close(&contest, rc == 0);
	return rc ? run_error(&e) : RUN_OK;
}

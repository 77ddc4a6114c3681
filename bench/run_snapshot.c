/* synod-bench snapshot: the initial load of existing tables, from the start of
 * replication until the target has every row. */
#include <inttypes.h>
#include <stdio.h>

#include "base/clock.h"
#include "bench/churn.h"
#include "bench/contest.h"
#include "bench/run.h"

/* The tables are item and item_1 to item_N, all with the same rows. A workload
 * has its own tables, and its runs have no parameter. */
struct snapshot {
	unsigned n_tables;
	uint64_t n_table_rows;
};

static int create_tables(struct heat *h, struct err *e)
{
	const struct snapshot *s = h->param;
	int rc = churn_fill(h->relay.links[0], s->n_table_rows, e);
	char sql[160];

	for (unsigned i = 1; i < s->n_tables && rc == 0; i++) {
		(void)snprintf(sql, sizeof(sql),
			       "CREATE TABLE item_%u (LIKE item INCLUDING ALL)",
			       i);
		for (int side = 0; side < 2 && rc == 0; side++)
			rc = side_run(h->relay.links[side], sql, e);
		(void)snprintf(sql, sizeof(sql),
			       "INSERT INTO item_%u SELECT * FROM item", i);
		if (rc == 0)
			rc = side_run(h->relay.links[0], sql, e);
	}
	h->relay.n_more_tables = s->n_tables - 1;
	return rc || s->n_tables == 1
		       ? rc
		       : side_run(h->relay.links[0], "VACUUM ANALYZE", e);
}

/* As in heat_arrive, a table is counted only when its last row is there. */
static int wait_for_tables(struct heat *h, struct err *e)
{
	const struct snapshot *s = h->param;
	int rc = heat_arrive(h, s->n_table_rows, e);
	char sql[160];

	for (unsigned i = 1; i < s->n_tables && rc == 0; i++) {
		(void)snprintf(sql, sizeof(sql),
			       "SELECT coalesce((SELECT id - (SELECT count(*) "
			       "FROM item_%u) FROM item_%u WHERE id = %" PRIu64
			       "), 1)",
			       i, i, s->n_table_rows);
		rc = relay_wait_zero(h->relay.links[1], sql, e);
	}
	return rc;
}

static int compare_tables(struct heat *h, struct err *e)
{
	const struct snapshot *s = h->param;
	int rc = churn_compare(h->relay.links[0], h->relay.links[1], e);
	char name[32];

	for (unsigned i = 1; i < s->n_tables && rc == 0; i++) {
		(void)snprintf(name, sizeof(name), "item_%u", i);
		rc = churn_compare_table(h->relay.links[0], h->relay.links[1],
					 name, e);
	}
	return rc;
}

static int64_t count_rows(const struct heat *h)
{
	const struct snapshot *s = h->param;
	int64_t n = 0;

	if (s)
		return (int64_t)(s->n_table_rows * s->n_tables);
	for (size_t i = 0; i < WORKLOAD_TABLES_MAX; i++)
		n += h->n_table_rows[i];
	return n;
}

static int snapshot(struct heat *h, struct reading *out, struct err *e)
{
	const struct clock clock = clock_system();
	const struct workload_site source = heat_site(h, 0);
	int rc = source.workload ? heat_fill_workload(h, e)
				 : create_tables(h, e);

	if (rc == 0)
		rc = heat_measure(h, e);
	int64_t begin_us = clock_mono_us(&clock);
	if (rc == 0)
		rc = source.workload ? heat_arrive_workload(h, e)
				     : wait_for_tables(h, e);
	int64_t took_us = clock_mono_us(&clock) - begin_us;
	if (rc == 0)
		rc = heat_take(h, out, e);
	if (rc)
		return rc;
	out->v[GAUGE_RATE] = (double)count_rows(h) * 1e6 / (double)took_us;
	return source.workload
		       ? workload_compare(&source, h->relay.links[1], 0, e)
		       : compare_tables(h, e);
}

static int run_case(struct contest *contest, unsigned n_tables, struct err *e)
{
	const uint64_t n_asked = contest->args->n_rows;
	const struct snapshot s = {n_tables,
				   (n_asked + n_tables - 1) / n_tables};
	const uint64_t n_rows = s.n_table_rows * n_tables;
	char title[96], tables[32] = "";

	if (n_tables > 1)
		(void)snprintf(tables, sizeof(tables), " in %u tables",
			       n_tables);
	(void)snprintf(title, sizeof(title),
		       "snapshot: %" PRIu64 " rows of 150 B%s", n_rows, tables);
	const struct contest_case k = {
		.run = snapshot,
		.param = &s,
		.gauge = GAUGE_RATE,
		.title = title,
		.row = json_pack("{s:s, s:I}", "scenario", "snapshot", "rows",
				 (json_int_t)n_rows)};

	if (n_tables > 1)
		json_object_set_new(k.row, "tables", json_integer(n_tables));
	return contest_run(contest, &k, e);
}

static int run_workload(struct contest *contest, struct err *e)
{
	char title[96];

	(void)snprintf(title, sizeof(title), "snapshot: about %" PRIu64 " rows",
		       contest->args->n_rows);
	const struct contest_case k = {
		.run = snapshot,
		.gauge = GAUGE_RATE,
		.title = title,
		.row = json_pack("{s:s}", "scenario", "snapshot")};

	return contest_run(contest, &k, e);
}

int run_snapshot(const struct args *a)
{
	struct contest contest;
	struct err e = {0};
	int rc = contest_open(&contest, a, &e);

	if (rc == 0 && a->n_tables == 0)
		rc = a->workload ? run_workload(&contest, &e)
				 : run_case(&contest, 1, &e);
	for (unsigned i = 0; i < a->n_tables && rc == 0; i++)
		rc = run_case(&contest, (unsigned)a->tables[i], &e);
	contest_close(&contest, rc == 0);
	return rc ? run_error(&e) : RUN_OK;
}

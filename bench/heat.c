/* What a scenario can ask of one run, on the table "item" or on a workload. */
#include <inttypes.h>
#include <stdio.h>

#include "bench/churn.h"
#include "bench/contest.h"
#include "bench/kafka_server.h"
#include "bench/my_server.h"

struct workload_site heat_site(const struct heat *h, unsigned side)
{
	const struct args *a = h->contest->args;
	const bool is_two_way = h->relay.spec.is_two_way;

	return (struct workload_site){.workload = a->workload,
				      .link = h->relay.links[side],
				      .n_rows = a->n_rows,
				      .side = is_two_way ? side : 0,
				      .n_sides = is_two_way ? 2 : 1};
}

/* -- marks ----------------------------------------------------------------- */
int heat_mark(struct heat *h, unsigned side, unsigned mark, struct err *e)
{
	char sql[96];

	if (!h->contest->args->workload)
		return churn_mark(h->relay.links[side], mark, e);
	snprintf(sql, sizeof sql, "INSERT INTO " WORKLOAD_MARKS " VALUES (-%u)",
		 mark);
	return side_run(h->relay.links[side], sql, e);
}

int heat_wait_mark(struct heat *h, unsigned side, unsigned mark, struct err *e)
{
	char sql[96];

	if (!h->contest->args->workload)
		return churn_wait_mark(h->relay.links[side], mark,
				       RELAY_WAIT_MS, e);
	snprintf(sql, sizeof sql,
		 "SELECT 1 - count(*) FROM " WORKLOAD_MARKS " WHERE id = -%u",
		 mark);
	return relay_wait_zero(h->relay.links[side], sql, e);
}

/* -- the initial load ------------------------------------------------------ */
int heat_fill_workload(struct heat *h, struct err *e)
{
	const struct workload_site source = heat_site(h, 0);
	const char *const *tables = source.workload->tables;
	int rc = workload_fill(&source, e);

	if (rc == 0)
		rc = heat_mark(h, 0, HEAT_MARK_FILLED, e);
	for (size_t i = 0; tables[i] && rc == 0; i++) {
		char sql[96];

		snprintf(sql, sizeof sql, "SELECT count(*) FROM %s", tables[i]);
		rc = side_number(source.link, sql, &h->n_table_rows[i], e);
	}
	return rc;
}

/* Counting a table while it fills would slow the load, so the counts come last.
 * Tables load in no particular order, and the mark shows only that the load has
 * begun: until then, the relay may report that it has nothing left to load. */
int heat_arrive_workload(struct heat *h, struct err *e)
{
	const char *const *tables = h->contest->args->workload->tables;
	int rc = relay_begin(&h->relay, e);

	if (rc == 0)
		rc = heat_wait_mark(h, 1, HEAT_MARK_FILLED, e);
	if (rc == 0)
		rc = relay_wait_loaded(&h->relay, e);
	for (size_t i = 0; tables[i] && rc == 0; i++) {
		char sql[96];

		snprintf(sql, sizeof sql,
			 "SELECT %" PRId64 " - count(*) FROM %s",
			 h->n_table_rows[i], tables[i]);
		rc = relay_wait_zero(h->relay.links[1], sql, e);
	}
	return rc;
}

/* A mark that is written after the load shows that changes are streaming. */
static int load_workload(struct heat *h, struct err *e)
{
	const struct workload_site target = heat_site(h, 1);
	int rc = heat_fill_workload(h, e);

	if (rc == 0)
		rc = heat_arrive_workload(h, e);
	if (rc == 0)
		rc = workload_analyze(&target, e);
	if (rc == 0)
		rc = heat_mark(h, 0, HEAT_MARK_LOADED, e);
	return rc ? rc : heat_wait_mark(h, 1, HEAT_MARK_LOADED, e);
}

int heat_load(struct heat *h, uint64_t n_rows, struct err *e)
{
	if (h->contest->args->workload)
		return load_workload(h, e);
	int rc = churn_fill(h->relay.links[0], n_rows, e);

	return rc ? rc : heat_arrive(h, n_rows, e);
}

int heat_arrive(struct heat *h, uint64_t n_rows, struct err *e)
{
	char last[96], left[96];
	int rc = relay_begin(&h->relay, e);

	/* To count a table while it fills costs the target more than to fill
	 * it: the row that comes last is looked for first. */
	snprintf(last, sizeof(last),
		 "SELECT 1 - count(*) FROM item WHERE id = %" PRIu64, n_rows);
	if (rc == 0)
		rc = relay_wait_zero(h->relay.links[1], last, e);
	/* A row that is seen says nothing about rows that are still loaded. */
	snprintf(left, sizeof(left), "SELECT %" PRIu64 " - count(*) FROM item",
		 n_rows);
	if (rc == 0)
		rc = relay_wait_zero(h->relay.links[1], left, e);
	return rc ? rc : relay_wait_loaded(&h->relay, e);
}

/* -- measurements ---------------------------------------------------------- */
static void servers_cpu(const struct contest *c, struct reading *out)
{
	if (c->mariadbs[0]) {
		out->v[GAUGE_SOURCE_CPU] = my_server_cpu_s(c->mariadbs[0]);
		out->v[GAUGE_TARGET_CPU] = my_server_cpu_s(c->mariadbs[1]);
		return;
	}
	out->v[GAUGE_SOURCE_CPU] = c->mongodb
					   ? (double)process_family_cpu_us(
						     c->mongodb->process.pid) /
						     1e6
					   : pg_server_cpu_s(c->servers[0]);
	out->v[GAUGE_TARGET_CPU] =
		c->kafka ? (double)process_family_cpu_us(
				   kafka_server_broker(c->kafka)->pid) /
				   1e6
			 : pg_server_cpu_s(c->servers[1]);
}

int heat_measure(struct heat *h, struct err *e)
{
	const int rc = relay_traffic(&h->relay, &h->traffic, e);

	servers_cpu(h->contest, &h->cpu);
	return rc ? rc : relay_measure(&h->relay, e);
}

int heat_take(struct heat *h, struct reading *out, struct err *e)
{
	struct relay_use use;
	int rc = relay_use(&h->relay, &use, e);

	if (rc)
		return rc;
	servers_cpu(h->contest, out);
	out->v[GAUGE_SOURCE_CPU] -= h->cpu.v[GAUGE_SOURCE_CPU];
	out->v[GAUGE_TARGET_CPU] -= h->cpu.v[GAUGE_TARGET_CPU];
	out->v[GAUGE_RELAY_CPU] = use.cpu_s;
	out->v[GAUGE_ALL_CPU] =
		out->v[GAUGE_SOURCE_CPU] + out->v[GAUGE_TARGET_CPU];
	/* The others are processes of the servers. */
	if (h->relay.fleet || h->contest->kafka)
		out->v[GAUGE_ALL_CPU] += use.cpu_s;
	if (use.own_mib > 0) {
		out->v[GAUGE_OWN_MIB] = use.own_mib;
		out->v[GAUGE_PEAK_MIB] = use.peak_mib;
	}
	return 0;
}

int heat_add_traffic(struct heat *h, uint64_t n_changes, struct reading *out,
		     struct err *e)
{
	const double thousands = (double)n_changes / 1000;
	struct traffic_counts now;

	if (!h->relay.fleet || !h->relay.spec.is_counted)
		return 0;
	const int rc = relay_traffic(&h->relay, &now, e);

	if (rc)
		return rc;
	out->v[GAUGE_STATEMENTS] =
		(double)(now.n_statements - h->traffic.n_statements) /
		thousands;
	out->v[GAUGE_ROUND_TRIPS] =
		(double)(now.n_round_trips - h->traffic.n_round_trips) /
		thousands;
	out->v[GAUGE_TARGET_ERRORS] =
		(double)(now.n_errors - h->traffic.n_errors);
	return 0;
}

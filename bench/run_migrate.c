/* synod-bench migrate: how soon an idle mirror has a migration, what it costs
 * the source to be idle, and how long a migration delays another table. */
#include <stdio.h>
#include <time.h>

#include "base/thread.h"
#include "bench/figures.h"
#include "bench/mirror.h"
#include "bench/pace.h"
#include "bench/result.h"
#include "bench/run.h"
#include "bench/spread.h"

enum {
	SECOND_US = 1000 * 1000,
	LOOK_US = 20 * 1000,
	ARRIVAL_MAX_US = 120 * SECOND_US,
	/* The source's load is measured in this last part of an idle time. */
	LOAD_SHARE = 3,
	STALL_RUNS = 3,
	STALL_ROWS_PER_S = 50,
	STALL_ROWS = 10 * STALL_ROWS_PER_S,
	STALL_LOOK_US = 10 * 1000,
	SQL_BYTES = 512,
};

/* Each query returns 1 once the target has all of the migration. */
struct migration {
	const char *key, *label;
	const char *sql;
	const char *postgres_query, *mariadb_query;
};

#define HAS_COLUMN(name)                                         \
	"SELECT count(*) FROM information_schema.columns WHERE " \
	"table_name = 't1' AND column_name = '" name "'"
#define IS_REQUIRED " AND is_nullable = 'NO' AND column_default = '7'"
#define HAS_ROWS "SELECT count(*) FROM fresh WHERE id = 3"

static const struct migration migrations[] = {
	{"column_s", "add a column", "ALTER TABLE t1 ADD plain int",
	 HAS_COLUMN("plain"), HAS_COLUMN("plain")},
	{"required_column_s", "add a NOT NULL column with a default",
	 "ALTER TABLE t1 ADD required int NOT NULL DEFAULT 7",
	 HAS_COLUMN("required") IS_REQUIRED,
	 HAS_COLUMN("required") IS_REQUIRED},
	{"index_s", "create an index", "CREATE INDEX by_n ON t1 (n)",
	 "SELECT count(*) FROM pg_index "
	 "WHERE indexrelid = to_regclass('by_n') AND indisvalid",
	 "SELECT count(*) FROM information_schema.statistics "
	 "WHERE table_name = 't1' AND index_name = 'by_n'"},
	{"constraint_s", "add a constraint",
	 "ALTER TABLE t1 ADD CONSTRAINT positive CHECK (n > 0)",
	 "SELECT count(*) FROM pg_constraint "
	 "WHERE conname = 'positive' AND convalidated",
	 "SELECT count(*) FROM information_schema.table_constraints "
	 "WHERE table_name = 't1' AND constraint_name = 'positive'"},
	{"table_s", "create a table with rows",
	 "CREATE TABLE fresh (id bigint PRIMARY KEY, n bigint); "
	 "INSERT INTO fresh VALUES (1, 1), (2, 2), (3, 3)",
	 HAS_ROWS, HAS_ROWS},
};
enum { MIGRATIONS = sizeof migrations / sizeof *migrations };

struct measurement {
	struct mirror mirror;
	FILE *out; /* for the lines that people read */
	double arrival_s[MIGRATIONS];
	/* Of the source, before each migration. */
	double queries_per_s[MIGRATIONS], cpu_percent[MIGRATIONS];
	double stall_s[STALL_RUNS];
	struct latency latency;
};

static void pause_us(int64_t us)
{
	struct timespec rest = {us / SECOND_US, us % SECOND_US * 1000};

	while (nanosleep(&rest, &rest) != 0)
		;
}

/* The query fails as long as its table is missing. */
static int await_target(struct mirror *m, const char *query, struct err *e)
{
	const int64_t end_us = thread_now_us() + ARRIVAL_MAX_US;
	int64_t n = 0;

	while (side_number(m->links[MIRROR_TARGET], query, &n, NULL) || !n) {
		if (thread_now_us() > end_us)
			return err_set(
				e, ERR_TIMEOUT,
				"a migration did not arrive within %d s: "
				"%s",
				ARRIVAL_MAX_US / SECOND_US, query);
		pause_us(LOOK_US);
	}
	return 0;
}

static int measure_idle(struct measurement *x, size_t i, struct err *e)
{
	const int64_t idle_us = (int64_t)(x->mirror.args->seconds * SECOND_US);
	const double seconds = x->mirror.args->seconds / LOAD_SHARE;
	struct mirror_load before, after;

	pause_us(idle_us - idle_us / LOAD_SHARE);
	if (mirror_read_load(&x->mirror, &before, e))
		return e->code;
	pause_us(idle_us / LOAD_SHARE);
	if (mirror_read_load(&x->mirror, &after, e))
		return e->code;
	x->queries_per_s[i] =
		(double)(after.n_queries - before.n_queries) / seconds;
	x->cpu_percent[i] = 100 * (after.cpu_s - before.cpu_s) / seconds;
	return 0;
}

static int measure_arrival(struct measurement *x, size_t i, struct err *e)
{
	struct mirror *m = &x->mirror;

	if (side_run(m->links[MIRROR_SOURCE], migrations[i].sql, e))
		return e->code;
	const int64_t from_us = thread_now_us();
	const int rc =
		await_target(m,
			     m->args->is_mariadb ? migrations[i].mariadb_query
						 : migrations[i].postgres_query,
			     e);

	x->arrival_s[i] = (double)(thread_now_us() - from_us) / SECOND_US;
	return rc;
}

/* The longest delay of a row of t0, while t1 gets a column, an index on it and
 * a row. Rows flow until the target has those. */
static int measure_stall(struct measurement *x, unsigned run, uint64_t *next_id,
			 struct err *e)
{
	struct mirror *m = &x->mirror;
	struct pace p = {.from = m->links[MIRROR_SOURCE],
			 .to = m->links[MIRROR_TARGET],
			 .insert = "INSERT INTO t0 (id, n) VALUES (",
			 .rest = ", 1)",
			 .highest = "SELECT coalesce(max(id), 0) FROM t0",
			 .n = STALL_ROWS,
			 .rate = STALL_ROWS_PER_S,
			 .look_us = STALL_LOOK_US};
	const int64_t end_us = thread_now_us() + ARRIVAL_MAX_US;
	char sql[SQL_BYTES];
	int64_t n = 0;

	(void)snprintf(sql, sizeof sql,
		       "ALTER TABLE t1 ADD c%u int NOT NULL DEFAULT 1; "
		       "CREATE INDEX by_c%u ON t1 (c%u); "
		       "INSERT INTO t1 (id, n) VALUES (10%u, 1)",
		       run, run, run, run);
	if (side_run(p.from, sql, e))
		return e->code;
	(void)snprintf(sql, sizeof sql,
		       "SELECT count(*) FROM t1 WHERE id = 10%u AND "
		       "EXISTS (SELECT 1 FROM %s = 'by_c%u')",
		       run,
		       m->args->is_mariadb
			       ? "information_schema.statistics "
				 "WHERE table_name = 't1' AND index_name"
			       : "pg_indexes WHERE indexname",
		       run);
	x->stall_s[run] = 0;
	while (!n && thread_now_us() < end_us) {
		uint64_t n_written = 0;

		p.first_id = *next_id;
		if (pace_run(&p, &x->latency, &n_written, e) ||
		    side_number(p.to, sql, &n, e))
			return e->code;
		*next_id += n_written;
		if (latency_max_ms(&x->latency) / 1000 > x->stall_s[run])
			x->stall_s[run] = latency_max_ms(&x->latency) / 1000;
	}
	return n ? 0
		 : err_set(e, ERR_TIMEOUT,
			   "a migration did not arrive while rows flowed");
}

static const char *name_server(const struct mirror *m)
{
	return m->args->is_mariadb ? "mariadb" : "postgresql";
}

static int measure(struct measurement *x, struct err *e)
{
	uint64_t next_id = 1;

	(void)fprintf(x->out, "%s, %u tables, idle for %.0f s\n",
		      name_server(&x->mirror), x->mirror.n_tables,
		      x->mirror.args->seconds);
	for (size_t i = 0; i < MIGRATIONS; i++) {
		if (measure_idle(x, i, e) || measure_arrival(x, i, e))
			return e->code;
		(void)fprintf(x->out, "  %-44s %7.2f s\n", migrations[i].label,
			      x->arrival_s[i]);
		(void)fflush(x->out);
	}
	for (unsigned run = 0; run < STALL_RUNS; run++)
		if (measure_stall(x, run, &next_id, e))
			return e->code;
	return 0;
}

static json_t *report_spread(FILE *out, const char *label, struct spread s)
{
	(void)fprintf(out, "  %-44s %7.2f (%.2f-%.2f)\n", label, s.median,
		      s.min, s.max);
	return spread_json(&s);
}

static json_t *report_case(const struct measurement *x)
{
	const struct mirror *m = &x->mirror;
	FILE *out = x->out;
	json_t *figures = json_object();

	for (size_t i = 0; i < MIGRATIONS; i++)
		json_object_set_new(figures, migrations[i].key,
				    result_value(x->arrival_s[i]));
	json_object_set_new(figures, "stall_s",
			    report_spread(out,
					  "longest delay of another table, s",
					  spread_of(x->stall_s, STALL_RUNS)));
	json_object_set_new(
		figures, "idle_queries_per_s",
		report_spread(out, "idle source: queries per second",
			      spread_of(x->queries_per_s, MIGRATIONS)));
	json_object_set_new(
		figures, "idle_source_cpu_percent",
		report_spread(out, "idle source: percent of a core",
			      spread_of(x->cpu_percent, MIGRATIONS)));
	(void)fflush(out);
	return json_pack("{s:s, s:s, s:i, s:o}", "scenario", "migrate",
			 "server", name_server(m), "tables", (int)m->n_tables,
			 "synod", figures);
}

int run_migrate(const struct args *a)
{
	static struct measurement x;
	json_t *cases = json_array();
	struct err e = {0};
	int rc = 0;

	x.out = a->is_json ? stderr : stdout;
	for (unsigned i = 0; i < a->n_tables && rc == 0; i++) {
		rc = mirror_open(&x.mirror, a, (unsigned)a->tables[i], &e);
		if (rc == 0)
			rc = measure(&x, &e);
		if (rc == 0)
			json_array_append_new(cases, report_case(&x));
		mirror_close(&x.mirror);
	}
	if (rc == 0 && a->is_json)
		json_print_line(result_json(a, 1, "fsync on a quorum", cases));
	json_decref(cases);
	return rc ? run_error(&e) : RUN_OK;
}

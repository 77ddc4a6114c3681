/* synod-bench scale: how the time to plan and start, idle CPU, memory and the
 * cost of a commit grow with the number of syncs, sites and tables. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/clock.h"
#include "bench/database.h"
#include "bench/figures.h"
#include "bench/pace.h"
#include "bench/result.h"
#include "bench/run.h"
#include "bench/scratch.h"
#include "bench/spread.h"
#include "bench/work.h"

enum {
	SCALE_CONNECTIONS = 10,
	SCALE_SYNCS_MAX = LIMIT_SYNCS,
	/* All tasks of the largest case start. */
	SCALE_START_MS = 300000,
	SCALE_SETTLE_MS = 3000,
	SCALE_COMMITS = 100,
	SCALE_COMMITS_PER_S = 200,
	SCALE_MIGRATION_COMMITS = 15 * SCALE_COMMITS_PER_S,
};

/* A session for each task, and a slot for each database that there was. */
#define SCALE_CONF                                        \
	"max_connections = 1000\nmax_wal_senders = 200\n" \
	"max_replication_slots = 200\nfsync = off\n"      \
	"synchronous_commit = off\nautovacuum = off\n"

struct scale {
	const struct args *args;
	struct pg_server *server;
	unsigned n_nodes, n_syncs, round;
	unsigned n_sites, n_tables; /* both 0: a case of syncs */
	struct scratch dir;         /* of the sites' files */
	struct fleet *fleet;
	struct side sides[SCALE_CONNECTIONS];
	double plan_s, apply_s;
	double start_s;   /* from the definition until all tasks run */
	double commit_us; /* CPU of all nodes; 0: not measured */
	bool is_mirrored;
	double stall_ms; /* of a row, during a migration; 0: not measured */
	struct latency latency;
	double cpu[LIMIT_NODES], rss[LIMIT_NODES]; /* percent, MiB */
};

/* The passing of time is what is measured. */
static void pause_ms(int64_t ms)
{
	struct timespec rest = {ms / 1000, ms % 1000 * 1000000};

	while (nanosleep(&rest, &rest) != 0)
		;
}

static unsigned count_connections(const struct scale *s)
{
	if (s->n_sites)
		return s->n_sites + 1;
	return s->n_tables ? 2 : SCALE_CONNECTIONS;
}

static unsigned count_tables(const struct scale *s)
{
	return s->n_tables ? s->n_tables : s->n_syncs;
}

static double now_s(void)
{
	const struct clock clock = clock_system();

	return (double)clock_mono_us(&clock) / 1e6;
}

/* In a case of syncs, sync i has table i and lies between connection i and the
 * next one. In a case of tables, both connections have all tables. */
static int make_tables(struct scale *s, unsigned c, struct err *e)
{
	struct side_link *link = NULL;
	char sql[96];
	int rc = side_open(&s->sides[c], &link, e);

	for (unsigned i = 0; i < count_tables(s) && rc == 0; i++) {
		if (!s->n_tables && i % SCALE_CONNECTIONS != c &&
		    (i + 1) % SCALE_CONNECTIONS != c)
			continue;
		snprintf(sql, sizeof(sql),
			 "CREATE TABLE t%u (id bigint PRIMARY KEY, n bigint)",
			 i);
		rc = side_run(link, sql, e);
	}
	side_hang_up(link);
	return rc;
}

static int make_shop(const struct side *side, struct err *e)
{
	struct side_link *link = NULL;
	int rc = side_open(side, &link, e);

	if (rc == 0)
		rc = side_run(
			link,
			"CREATE TABLE sale (id bigint PRIMARY KEY, n bigint);"
			"CREATE TABLE price (id bigint PRIMARY KEY, n bigint)",
			e);
	side_hang_up(link);
	return rc;
}

static int make_sites(struct scale *s, struct err *e)
{
	char name[32];

	snprintf(name, sizeof(name), "r%u_hub", s->round);
	int rc = database_make(s->server, name, "hub", &s->sides[0], e);
	if (rc == 0)
		rc = make_shop(&s->sides[0], e);
	if (rc == 0)
		rc = scratch_make(&s->dir, e);
	for (unsigned i = 1; i <= s->n_sites && rc == 0; i++) {
		snprintf(name, sizeof(name), "%u", i);
		side_sqlite(&s->sides[1], name, s->dir.path);
		rc = make_shop(&s->sides[1], e);
	}
	return rc;
}

static int make_databases(struct scale *s, struct err *e)
{
	int rc = 0;

	s->round++;
	if (s->n_sites)
		return make_sites(s, e);
	for (unsigned c = 0; c < count_connections(s) && rc == 0; c++) {
		char database[32], name[16];
		snprintf(database, sizeof(database), "r%u_c%u", s->round, c);
		snprintf(name, sizeof(name), "c%u", c);
		rc = database_make(s->server, database, name, &s->sides[c], e);
		if (rc == 0)
			rc = make_tables(s, c, e);
	}
	return rc;
}

static void put_syncs(const struct scale *s, FILE *out)
{
	for (unsigned c = 0; c < SCALE_CONNECTIONS; c++)
		fprintf(out, "%s", s->sides[c].yaml);
	fprintf(out, "syncs:\n");
	for (unsigned i = 0; i < s->n_syncs; i++)
		fprintf(out,
			"  s%u:\n    between: [c%u, c%u]\n    tables: [t%u]\n",
			i, i % SCALE_CONNECTIONS, (i + 1) % SCALE_CONNECTIONS,
			i);
}

static void put_tables(const struct scale *s, FILE *out)
{
	fprintf(out, "%s%ssyncs:\n  s0:\n    between: [c0, c1]\n    tables:\n",
		s->sides[0].yaml, s->sides[1].yaml);
	for (unsigned i = 0; i < s->n_tables; i++)
		fprintf(out, "      - t%u\n", i);
	if (s->is_mirrored)
		fputs("    schema: mirror\n    schema_from: c0\n", out);
}

static void put_sites(const struct scale *s, FILE *out)
{
	fprintf(out,
		"%s  tills: { type: sqlite, path: %s/$site.db, sites: 1..%u }\n"
		"syncs:\n"
		"  sales:\n    between: [hub, tills]\n"
		"    tables: [{ table: sale, holds: { tills: n = $site } }]\n"
		"  prices: { from: hub, to: tills, tables: [price] }\n",
		s->sides[0].yaml, s->dir.path, s->n_sites);
}

static int start_case(struct scale *s, struct err *e)
{
	char *text = NULL;
	size_t len;
	FILE *out = open_memstream(&text, &len);

	if (!out)
		return err_set(e, ERR_NOMEM, "out of memory");
	fprintf(out, "synod: 1\nconnections:\n");
	if (s->n_sites)
		put_sites(s, out);
	else if (s->n_tables)
		put_tables(s, out);
	else
		put_syncs(s, out);
	fclose(out);
	const double plan_from_s = now_s();
	int rc = work_plan(s->fleet, text, e);
	const double apply_from_s = now_s();

	s->plan_s = apply_from_s - plan_from_s;
	if (rc == 0)
		rc = work_define(s->fleet, text, e);
	s->apply_s = now_s() - apply_from_s;
	if (rc == 0)
		rc = work_wait_running_for(s->fleet, SCALE_START_MS, e);
	s->start_s = now_s() - apply_from_s;
	free(text);
	return rc;
}

static int read_use(struct scale *s, struct process_use *out, struct err *e)
{
	int rc = 0;

	for (unsigned i = 0; i < s->n_nodes && rc == 0; i++)
		rc = process_use(fleet_pid(s->fleet, i), &out[i], e);
	return rc;
}

static int measure_rest(struct scale *s, struct err *e)
{
	struct process_use before[LIMIT_NODES], after[LIMIT_NODES];
	double seconds = s->args->seconds;

	pause_ms(SCALE_SETTLE_MS);
	int rc = read_use(s, before, e);
	if (rc)
		return rc;
	pause_ms((int64_t)(seconds * 1000));
	rc = read_use(s, after, e);
	for (unsigned i = 0; i < s->n_nodes && rc == 0; i++) {
		s->cpu[i] = (double)(after[i].cpu_us - before[i].cpu_us) /
			    (seconds * 1e4);
		s->rss[i] = (double)after[i].own_bytes / 1048576;
	}
	return rc;
}

/* Inserts rows into the first table, and waits for them at its other side. */
static int replicate_rows(struct scale *s, uint64_t first_id, uint64_t n,
			  struct err *e)
{
	struct pace p = {.insert = "INSERT INTO t0 VALUES (",
			 .rest = ", 1)",
			 .highest = "SELECT coalesce(max(id), 0) FROM t0",
			 .first_id = first_id,
			 .n = n,
			 .rate = SCALE_COMMITS_PER_S,
			 .look_us = 5000};
	uint64_t n_written;
	int rc = side_open(&s->sides[0], &p.from, e);

	/* The server would otherwise flush, and send, many commits at once. */
	if (rc == 0)
		rc = side_run(p.from, "SET synchronous_commit = on", e);
	if (rc == 0)
		rc = side_open(&s->sides[1], &p.to, e);
	if (rc == 0 && n == SCALE_MIGRATION_COMMITS)
		rc = side_run(p.from,
			      "ALTER TABLE t1 ADD m int NOT NULL DEFAULT 1; "
			      "CREATE INDEX migrated ON t1 (m); INSERT INTO t1 "
			      "VALUES (1, 1, 2)",
			      e);
	if (rc == 0)
		rc = pace_run(&p, &s->latency, &n_written, e);
	side_hang_up(p.from);
	side_hang_up(p.to);
	return rc;
}

/* The first row is not counted, because it prepares the statements. */
static int measure_commits(struct scale *s, struct err *e)
{
	struct process_use before[LIMIT_NODES], after[LIMIT_NODES];

	s->commit_us = 0;
	if (s->n_sites)
		return 0;
	if (replicate_rows(s, 1, 1, e) || read_use(s, before, e) ||
	    replicate_rows(s, 2, SCALE_COMMITS, e) || read_use(s, after, e))
		return e->code;
	for (unsigned i = 0; i < s->n_nodes; i++)
		s->commit_us += (double)(after[i].cpu_us - before[i].cpu_us) /
				SCALE_COMMITS;
	return 0;
}

/* The longest delay of a row of t0, while the other side gets a column and an
 * index of t1. */
static int measure_migration(struct scale *s, struct err *e)
{
	const double plan_s = s->plan_s, apply_s = s->apply_s,
		     start_s = s->start_s;
	struct side_link *link = NULL;
	int64_t n = 0;

	s->is_mirrored = true;
	if (start_case(s, e) || replicate_rows(s, SCALE_COMMITS + 2, 1, e))
		return e->code;
	pause_ms(SCALE_SETTLE_MS);
	if (replicate_rows(s, SCALE_COMMITS + 3, SCALE_MIGRATION_COMMITS, e) ||
	    side_open(&s->sides[1], &link, e))
		return e->code;
	const int rc = side_number(
		link,
		"SELECT count(to_regclass('migrated')) FROM t1 WHERE m = 2", &n,
		e);

	side_hang_up(link);
	s->stall_ms = latency_max_ms(&s->latency);
	s->plan_s = plan_s;
	s->apply_s = apply_s;
	s->start_s = start_s;
	return rc || n ? rc
		       : err_set(e, ERR_TIMEOUT,
				 "the migration did not arrive during the "
				 "measurement");
}

static int run_case(struct scale *s, struct err *e)
{
	const struct fleet_config cfg = {.synodd = s->args->synodd,
					 .n_nodes = s->n_nodes,
					 .keep_files = s->args->keep_files};
	unsigned leader;
	int rc = make_databases(s, e);

	if (rc == 0)
		rc = fleet_open(&s->fleet, &cfg, e);
	if (rc == 0)
		rc = fleet_start_all(s->fleet, e);
	if (rc == 0)
		rc = fleet_wait_ready(s->fleet, FLEET_START_MS, &leader, e);
	if (rc == 0)
		rc = start_case(s, e);
	if (rc == 0)
		rc = measure_rest(s, e);
	if (rc == 0)
		rc = measure_commits(s, e);
	if (rc == 0 && s->n_tables > 1)
		rc = measure_migration(s, e);
	fleet_close(s->fleet);
	s->fleet = NULL;
	scratch_remove(&s->dir);
	return rc;
}

static void report_scale(const struct scale *s, FILE *out, json_t *cases)
{
	struct spread cpu = spread_of(s->cpu, s->n_nodes);
	struct spread rss = spread_of(s->rss, s->n_nodes);

	fprintf(out,
		"%5u %5u %5u %6u %6.2f (%.2f-%.2f) %6.1f (%5.1f-%5.1f) %6.2f "
		"%6.2f %6.2f %6.0f %6.0f\n",
		s->n_nodes, s->n_syncs, s->n_sites, count_tables(s), cpu.median,
		cpu.min, cpu.max, rss.median, rss.min, rss.max, s->plan_s,
		s->apply_s, s->start_s, s->commit_us, s->stall_ms);
	fflush(out);
	json_t *figures = json_pack(
		"{s:o, s:o, s:o, s:o, s:o}", "idle_cpu_percent",
		spread_json(&cpu), "rss_mib", spread_json(&rss), "plan_s",
		result_value(s->plan_s), "apply_s", result_value(s->apply_s),
		"start_s", result_value(s->start_s));

	if (s->commit_us > 0)
		json_object_set_new(figures, "commit_cpu_us",
				    result_value(s->commit_us));
	if (s->stall_ms > 0)
		json_object_set_new(figures, "migration_stall_ms",
				    result_value(s->stall_ms));
	json_array_append_new(
		cases,
		json_pack("{s:s, s:i, s:i, s:i, s:i, s:i, s:o}", "scenario",
			  "scale", "nodes", (int)s->n_nodes, "syncs",
			  (int)s->n_syncs, "sites", (int)s->n_sites, "tables",
			  (int)count_tables(s), "connections",
			  (int)count_connections(s), "synod", figures));
}

static void print_heading(FILE *out)
{
	fprintf(out,
		"SYNCS: bidirectional syncs of one table each, among %d "
		"databases.\n"
		"SITES: SQLite files behind one PostgreSQL, with a "
		"bidirectional "
		"and a one-way sync.\n"
		"TABLES: with --tables, one bidirectional sync between two "
		"databases.\n"
		"IDLE CPU, MIB: percent of a core and RssAnon + RssShmem of a "
		"node: median (range).\n"
		"PLAN, APPLY: seconds for the command. START: seconds from the "
		"start of APPLY until all\ntasks run. COMMIT: microseconds of "
		"CPU on all nodes for one commit, at %d commits/s.\n"
		"STALL: with --tables, the longest delay of a row in ms while "
		"another table is migrated.\n\n"
		"%5s %5s %5s %6s %18s %20s %6s %6s %6s %6s %6s\n",
		SCALE_CONNECTIONS, SCALE_COMMITS_PER_S, "NODES", "SYNCS",
		"SITES", "TABLES", "IDLE CPU %", "MIB", "PLAN", "APPLY",
		"START", "COMMIT", "STALL");
}

/* The cases of --syncs come first, then those of --sites and of --tables. */
static void choose_case(struct scale *s, unsigned i)
{
	const struct args *a = s->args;

	s->n_sites = s->n_tables = 0;
	s->is_mirrored = false;
	s->stall_ms = 0;
	if (i < a->n_syncs) {
		s->n_syncs = (unsigned)a->syncs[i];
	} else if (i < a->n_syncs + a->n_sites) {
		s->n_syncs = 2;
		s->n_sites = (unsigned)a->sites[i - a->n_syncs];
	} else {
		s->n_syncs = 1;
		s->n_tables = (unsigned)a->tables[i - a->n_syncs - a->n_sites];
	}
}

int run_scale(const struct args *a)
{
	static struct scale s;
	static const char durability[] = "fsync on a quorum";
	const unsigned n_cases = a->n_syncs + a->n_sites + a->n_tables;
	struct err e = {0};
	json_t *cases = json_array();
	FILE *out = a->is_json ? stderr : stdout;
	int rc = pg_server_open(&s.server, SCALE_CONF, &e);

	s.args = a;
	print_heading(out);
	for (unsigned n = 0; n < a->n_sizes_of_fleet; n++)
		for (unsigned i = 0; i < n_cases && rc == 0; i++) {
			s.n_nodes = (unsigned)a->sizes_of_fleet[n];
			choose_case(&s, i);
			rc = run_case(&s, &e);
			if (rc == 0)
				report_scale(&s, out, cases);
		}
	pg_server_close(s.server);
	if (rc == 0 && a->is_json)
		json_print_line(result_json(a, 1, durability, cases));
	else if (rc == 0)
		printf("\ndurability: %s\n", durability);
	json_decref(cases);
	return rc ? run_error(&e) : RUN_OK;
}

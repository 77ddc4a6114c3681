/* synod-bench reconcile: verifies two equal tables, side by side with reladiff,
 * then finds and repairs planted differences. Both tools run as commands, and
 * are timed from their start to their end. */
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "bench/figures.h"
#include "bench/pair.h"
#include "bench/result.h"
#include "bench/run.h"
#include "bench/spread.h"
#include "bench/work.h"

enum { NODES = 3, SAMPLE_MS = 20, WORDS_MAX = 32, EXIT_DIFFERENT = 6 };
enum { LOG_BYTES = 4096 };
enum { WALL_S, CPU_S, RSS_MIB, FIGURES };

struct bench {
	const struct args *args;
	struct pair pair;
	struct fleet *fleet;
	char synodctl[PATH_MAX], reladiff[PATH_MAX]; /* "": not installed */
	char out[FLEET_PATH_MAX + 16], log[FLEET_PATH_MAX + 16];
	json_t *cases;
};

/* What one command took. */
struct cost {
	double v[FIGURES];
	int exit_code;
};

/* -- running a command ----------------------------------------------------- */
/* Of the servers, the nodes and the commands that have ended. */
static double cpu_so_far_s(const struct bench *b)
{
	struct rusage use = {0};
	double s = pair_cpu_s(&b->pair);

	for (unsigned i = 0; i < NODES; i++)
		s += (double)process_family_cpu_us(fleet_pid(b->fleet, i)) /
		     1e6;
	(void)getrusage(RUSAGE_CHILDREN, &use);
	return s + (double)(use.ru_utime.tv_sec + use.ru_stime.tv_sec) +
	       (double)(use.ru_utime.tv_usec + use.ru_stime.tv_usec) / 1e6;
}

static void sample_memory(pid_t pid, struct cost *cost)
{
	struct process_use use;

	if (process_use(pid, &use, NULL) == 0 &&
	    (double)use.own_bytes / (1 << 20) > cost->v[RSS_MIB])
		cost->v[RSS_MIB] = (double)use.own_bytes / (1 << 20);
}

/* Its standard output goes to b->out, the rest to b->log. */
static int run_command(struct bench *b, const char *const *words,
		       struct cost *cost, struct err *e)
{
	const char *argv[WORDS_MAX] = {"sh", "-c", "exec \"$@\" >\"$0\"",
				       b->out};
	const struct clock clock = clock_system();
	struct process p = {0};
	int status = 0;

	for (size_t i = 0; words[i]; i++)
		argv[4 + i] = words[i];
	(void)unlink(b->log);
	*cost = (struct cost){.v[CPU_S] = -cpu_so_far_s(b)};
	const int64_t start_us = clock_mono_us(&clock);
	const int rc =
		process_start(&p, &(struct process_spec){argv, b->log}, e);

	if (rc)
		return rc;
	do {
		sample_memory(p.pid, cost);
		for (unsigned i = 0; i < NODES && words[0] == b->synodctl; i++)
			sample_memory(fleet_pid(b->fleet, i), cost);
	} while (process_wait(&p, SAMPLE_MS, &status) == ERR_TIMEOUT);
	cost->v[WALL_S] = (double)(clock_mono_us(&clock) - start_us) / 1e6;
	cost->v[CPU_S] += cpu_so_far_s(b);
	cost->exit_code = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
	return fleet_check_alive(b->fleet, e);
}

static void read_log(const struct bench *b, char text[LOG_BYTES])
{
	FILE *log = fopen(b->log, "re");

	text[log ? fread(text, 1, LOG_BYTES - 1, log) : 0] = '\0';
	if (log)
		(void)fclose(log);
}

static int expect_exit(const struct bench *b, const struct cost *cost,
		       int wanted, struct err *e)
{
	char text[LOG_BYTES];

	if (cost->exit_code == wanted)
		return 0;
	read_log(b, text);
	return err_set(e, ERR_CORRUPT,
		       "the command exited with %d instead of %d: %.300s",
		       cost->exit_code, wanted, text);
}

/* reladiff logs an error, but still exits with 0. */
static int expect_no_error(const struct bench *b, struct err *e)
{
	char text[LOG_BYTES];

	read_log(b, text);
	const char *error = strstr(text, "ERROR");

	return error ? err_set(e, ERR_CORRUPT, "the command failed: %.300s",
			       error)
		     : 0;
}

static int verify(struct bench *b, int wanted, struct cost *cost, struct err *e)
{
	const int rc = run_command(
		b,
		(const char *const[]){b->synodctl, "--endpoint",
				      fleet_url(b->fleet, 0), "reconcile",
				      "run", "pair", "--limit", "5000", "-o",
				      "json", NULL},
		cost, e);

	return rc ? rc : expect_exit(b, cost, wanted, e);
}

/* With one thread for each CPU and server, and its cheapest options. */
static int run_reladiff(struct bench *b, long n_segments, struct cost *cost,
			struct err *e)
{
	char urls[2][128], threads[24], segments[24];

	for (size_t i = 0; i < 2; i++)
		(void)snprintf(urls[i], sizeof urls[i],
			       "postgresql://%s@%s:%u/postgres", PG_SERVER_USER,
			       pg_server_host(b->pair.servers[i]),
			       pg_server_port(b->pair.servers[i]));
	(void)snprintf(threads, sizeof threads, "%ld",
		       sysconf(_SC_NPROCESSORS_ONLN));
	(void)snprintf(segments, sizeof segments, "%ld", n_segments);
	const int rc = run_command(
		b,
		(const char *const[]){b->reladiff, urls[0], "item", urls[1],
				      "item", "-k", "id", "-c", "%", "-j",
				      threads, "--bisection-factor", segments,
				      "--assume-unique-key",
				      "--skip-sort-results", NULL},
		cost, e);

	return rc || expect_exit(b, cost, 0, e) ? e->code
						: expect_no_error(b, e);
}

/* The faster of its default and of the fewest segments that use all CPUs. */
static int run_best_reladiff(struct bench *b, struct cost *cost, struct err *e)
{
	const long n_cpus = sysconf(_SC_NPROCESSORS_ONLN);
	struct cost other;
	int rc = run_reladiff(b, 32, cost, e);

	if (rc == 0)
		rc = run_reladiff(b, n_cpus > 2 ? n_cpus : 2, &other, e);
	if (rc == 0 && other.v[WALL_S] < cost->v[WALL_S])
		*cost = other;
	return rc;
}

/* -- results --------------------------------------------------------------- */
static json_t *costs_json(const struct cost *runs, unsigned n)
{
	static const char *const keys[FIGURES] = {"wall_s", "all_cpu_s",
						  "rss_mib"};
	json_t *o = json_object();

	for (size_t k = 0; k < FIGURES; k++) {
		double values[FIGURES_RUNS_MAX];

		for (unsigned i = 0; i < n; i++)
			values[i] = runs[i].v[k];
		const struct spread s = spread_of(values, n);

		json_object_set_new(o, keys[k], spread_json(&s));
	}
	return o;
}

static json_t *add_case(struct bench *b, const char *step,
			const struct cost *runs, unsigned n)
{
	json_t *o = json_pack("{s:s, s:s, s:I, s:o}", "scenario", "reconcile",
			      "step", step, "rows", (json_int_t)b->pair.n_rows,
			      "synod", costs_json(runs, n));

	json_array_append_new(b->cases, o);
	return o;
}

static void print_cost(const struct bench *b, const char *what,
		       const struct cost *cost)
{
	(void)fprintf(b->args->is_json ? stderr : stdout,
		      "%-32s %8.2f s %8.2f s of CPU %8.1f MiB\n", what,
		      cost->v[WALL_S], cost->v[CPU_S], cost->v[RSS_MIB]);
	(void)fflush(stdout);
}

/* -- the steps ------------------------------------------------------------- */
static int measure_equal(struct bench *b, unsigned n_runs, struct err *e)
{
	struct cost ours[FIGURES_RUNS_MAX] = {0},
		    theirs[FIGURES_RUNS_MAX] = {0},
		    ratios[FIGURES_RUNS_MAX] = {0};

	for (unsigned i = 0; i < n_runs; i++) {
		if (verify(b, 0, &ours[i], e))
			return err_wrap(e, "verify equal tables");
		print_cost(b, "equal tables, synod", &ours[i]);
		if (!b->reladiff[0])
			continue;
		if (run_best_reladiff(b, &theirs[i], e))
			return err_wrap(e, "reladiff");
		print_cost(b, "equal tables, reladiff", &theirs[i]);
		for (size_t k = 0; k < FIGURES; k++)
			ratios[i].v[k] = theirs[i].v[k] > 0
						 ? ours[i].v[k] / theirs[i].v[k]
						 : 0;
	}
	json_t *o = add_case(b, "equal", ours, n_runs);

	if (b->reladiff[0]) {
		json_object_set_new(o, "vs", json_string("reladiff"));
		json_object_set_new(o, "peer", costs_json(theirs, n_runs));
		json_object_set_new(o, "ratio", costs_json(ratios, n_runs));
	}
	return 0;
}

/* Does the report name the planted rows, each once, and no other? */
static int check_report(const struct bench *b, const json_t *rows,
			struct err *e)
{
	bool is_found[PAIR_PLANTED] = {0};

	for (size_t i = 0; i < json_array_size(rows); i++) {
		const char *key = json_string_value(
			json_object_get(json_array_get(rows, i), "key"));
		const char *value = key ? strchr(key, '=') : NULL;
		const int64_t id = value ? strtoll(value + 1, NULL, 10) : 0;
		size_t k = 0;

		while (k < PAIR_PLANTED && b->pair.planted[k] != id)
			k++;
		if (k == PAIR_PLANTED || is_found[k])
			return err_set(
				e, ERR_CORRUPT,
				"row %s was reported twice, or does not differ",
				key ? key : "(no key)");
		is_found[k] = true;
	}
	if (json_array_size(rows) == PAIR_PLANTED)
		return 0;
	return err_set(e, ERR_CORRUPT,
		       "only %zu of %d planted differences were found",
		       json_array_size(rows), PAIR_PLANTED);
}

static int measure_finding(struct bench *b, struct err *e)
{
	struct cost cost;

	if (pair_plant(&b->pair, e) || verify(b, EXIT_DIFFERENT, &cost, e))
		return err_wrap(e, "find planted differences");
	json_t *report = json_load_file(b->out, 0, NULL);
	const int rc = check_report(b, json_object_get(report, "result"), e);

	json_decref(report);
	if (rc)
		return rc;
	print_cost(b, "1000 differences, all found", &cost);
	json_object_set_new(add_case(b, "find", &cost, 1), "found",
			    json_integer(PAIR_PLANTED));
	return 0;
}

static int measure_repair(struct bench *b, struct err *e)
{
	const char *const words[] = {
		b->synodctl, "--endpoint", fleet_url(b->fleet, 0),
		"reconcile", "repair",     "pair",
		"--yes",     NULL};
	struct cost cost;

	if (run_command(b, words, &cost, e) || expect_exit(b, &cost, 0, e) ||
	    pair_check_equal(&b->pair, e))
		return err_wrap(e, "repair");
	print_cost(b, "all repaired and verified again", &cost);
	json_object_set_new(add_case(b, "repair", &cost, 1), "repaired",
			    json_integer(PAIR_PLANTED));
	return 0;
}

/* -- setting up ------------------------------------------------------------ */
static int find_programs(struct bench *b, struct err *e)
{
	process_find_nearby((const char *const[]){".", "../node/ctl", NULL},
			    "synodctl", b->synodctl);
	process_find_nearby((const char *const[]){"../../reladiff/bin", NULL},
			    "reladiff", b->reladiff);
	if (!b->reladiff[0])
		(void)fputs(
			"reladiff is skipped: it was not found in build/reladiff or in PATH\n",
			stderr);
	return b->synodctl[0]
		       ? 0
		       : err_set(e, ERR_NOTFOUND,
				 "synodctl was not found next to this program or in PATH");
}

/* No initial load, and no scheduled verification during the measurement. */
static int start_sync(struct bench *b, struct err *e)
{
	const struct fleet_config cfg = {.synodd = b->args->synodd,
					 .n_nodes = NODES,
					 .keep_files = b->args->keep_files};
	char text[4096];
	unsigned leader;

	(void)snprintf(text, sizeof text,
		       "synod: 1\n"
		       "connections:\n"
		       "%s%ssyncs:\n"
		       "  pair:\n"
		       "    from: a\n"
		       "    to: b\n"
		       "    tables: [public.item]\n"
		       "    initial: { load: none }\n"
		       "    reconcile: off\n",
		       b->pair.sides[0].yaml, b->pair.sides[1].yaml);
	if (fleet_open(&b->fleet, &cfg, e) || fleet_start_all(b->fleet, e) ||
	    fleet_wait_ready(b->fleet, FLEET_START_MS, &leader, e) ||
	    work_define(b->fleet, text, e) || work_wait_running(b->fleet, e))
		return e->code;
	(void)snprintf(b->out, sizeof b->out, "%s/command.out",
		       fleet_dir(b->fleet));
	(void)snprintf(b->log, sizeof b->log, "%s/command.log",
		       fleet_dir(b->fleet));
	return 0;
}

int run_reconcile(const struct args *a)
{
	const unsigned n_runs = a->runs ? a->runs : 1;
	struct bench b = {.args = a, .cases = json_array()};
	struct err e = {0};

	(void)fprintf(stderr,
		      "reconcile: %" PRIu64 " rows in each of two servers\n",
		      a->n_rows);
	const bool has_failed =
		find_programs(&b, &e) || pair_open(&b.pair, a->n_rows, &e) ||
		start_sync(&b, &e) || measure_equal(&b, n_runs, &e) ||
		measure_finding(&b, &e) || measure_repair(&b, &e);

	fleet_close(b.fleet);
	pair_close(&b.pair);
	if (!has_failed && a->is_json)
		json_print_line(result_json(
			a, n_runs, "fsync in both servers and in the nodes",
			b.cases));
	json_decref(b.cases);
	return has_failed ? run_error(&e) : RUN_OK;
}

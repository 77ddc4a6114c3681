/* synod-bench erase: fills the change log, erases keys that are spread over all
 * of it, and measures the longest delay of other changes until every node has
 * purged its files. */
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/clock.h"
#include "base/thread.h"
#include "bench/figures.h"
#include "bench/pair.h"
#include "bench/result.h"
#include "bench/run.h"
#include "bench/work.h"
#include "proto/codec.h"

enum {
	ERASE_NODES = 3,
	ERASE_KEYS = 10000,
	ERASE_FILL_ROWS = 1000, /* in a transaction, with 1 KiB each */
	ERASE_DEADLINE_S = 1800,
	ERASE_BASELINE_MS = 3000
};

struct erase_bench {
	struct pair pair;
	struct fleet *fleet;
	struct side_link *source, *target;
	uint64_t n_rows, n_keys, log_bytes, log_bytes_after;
	double took_s, baseline_ms, longest_ms;

	struct thread prober; /* has the two links while it runs */
	_Atomic bool is_over;
	_Atomic int64_t longest_us;
	int64_t n_probes;
	struct err probe_error;
};

static int64_t erase_clock_us(void)
{
	const struct clock clock = clock_system();

	return clock_mono_us(&clock);
}

static void erase_sleep_ms(long ms)
{
	nanosleep(&(struct timespec){ms / 1000, ms % 1000 * 1000000}, NULL);
}

/* Commits a change, and times its way to the target. */
static int probe_once(struct erase_bench *b, struct err *e)
{
	int64_t seen = 0, took_us = 0;

	if (side_run(b->source, "UPDATE probe SET n = n + 1", e))
		return e->code;
	const int64_t start_us = erase_clock_us();

	for (b->n_probes++; seen < b->n_probes; erase_sleep_ms(1)) {
		if (side_number(b->target, "SELECT n FROM probe", &seen, e))
			return e->code;
		took_us = erase_clock_us() - start_us;
		if (took_us > (int64_t)ERASE_DEADLINE_S * 1000000)
			return err_set(e, ERR_TIMEOUT,
				       "a change did not reach the target");
	}
	if (took_us > b->longest_us)
		b->longest_us = took_us;
	return 0;
}

static void *probe_until_over(void *ctx)
{
	struct erase_bench *b = ctx;

	while (!b->is_over && probe_once(b, &b->probe_error) == 0)
		erase_sleep_ms(2);
	return NULL;
}

static int start_erase_sync(struct erase_bench *b, const struct args *a,
			    struct err *e)
{
	static const char schema[] =
		"CREATE TABLE person (id bigint PRIMARY KEY, profile text); "
		"CREATE TABLE probe (id int PRIMARY KEY, n bigint); "
		"INSERT INTO probe VALUES (1, 0)";
	const struct fleet_config cfg = {.synodd = a->synodd,
					 .n_nodes = ERASE_NODES,
					 .keep_files = a->keep_files};
	char text[4096];
	unsigned leader;

	if (pair_open(&b->pair, 0, e) ||
	    side_open(&b->pair.sides[0], &b->source, e) ||
	    side_open(&b->pair.sides[1], &b->target, e) ||
	    side_run(b->source, schema, e) || side_run(b->target, schema, e))
		return e->code;
	(void)snprintf(text, sizeof text,
		       "synod: 1\nconnections:\n%s%ssyncs:\n"
		       "  people: { from: a, to: b, tables: [person, probe], "
		       "initial: { load: none }, reconcile: off }\n",
		       b->pair.sides[0].yaml, b->pair.sides[1].yaml);
	if (fleet_open(&b->fleet, &cfg, e) || fleet_start_all(b->fleet, e) ||
	    fleet_wait_ready(b->fleet, FLEET_START_MS, &leader, e) ||
	    work_define(b->fleet, text, e))
		return e->code;
	return work_wait_running(b->fleet, e);
}

static int fill_change_log(struct erase_bench *b, struct err *e)
{
	char sql[256];

	for (uint64_t at = 0; at < b->n_rows; at += ERASE_FILL_ROWS) {
		/* clang-format off */
		(void)snprintf(sql, sizeof sql,
			"INSERT INTO person "
			"SELECT n, (SELECT string_agg(md5(n || '.' || k), '') "
			"FROM generate_series(1, 32) k) "
			"FROM generate_series(%" PRIu64 ", least(%" PRIu64 ", %" PRIu64 ") - 1) AS n",
			at, at + ERASE_FILL_ROWS, b->n_rows);
		/* clang-format on */
		if (side_run(b->source, sql, e))
			return e->code;
	}
	return probe_once(b, e) ? e->code
				: work_log_bytes(b->fleet, &b->log_bytes, e);
}

/* The job ends when the target is verified and all nodes have purged. */
static int follow_erasure(struct erase_bench *b, char *keys, struct err *e)
{
	Synod__Admin__Request request = SYNOD__ADMIN__REQUEST__INIT;
	Synod__Admin__EraseRequest erase;
	struct door_client *door = NULL;
	char table[] = "person";
	bool is_done = false;
	int rc = fleet_dial(b->fleet, 0, 1, &door, e);

	synod__admin__erase_request__init(&erase);
	erase.action = SYNOD__ADMIN__ERASE_REQUEST__ACTION__ERASE;
	erase.table = table;
	erase.text = keys;
	erase.wait_ms = (uint64_t)ERASE_DEADLINE_S * 1000;
	codec_wrap(&request.base, &erase.base);
	for (; rc == 0 && !is_done; erase_sleep_ms(20)) {
		Synod__Admin__Response *answer = NULL;

		if ((rc = ask(door, &request, WORK_WAIT_MS, &answer, e)))
			break;
		keys[0] = '\0';
		erase.job = answer->erase->job;
		is_done = answer->erase->is_done;
		if (answer->erase->n_pending)
			rc = err_set(e, ERR_TIMEOUT,
				     "the erasure did not finish");
		answer_free(answer);
	}
	door_hang_up(door);
	return rc;
}

static int measure_erasure(struct erase_bench *b, struct err *e)
{
	enum { KEY_BYTES = 24 };
	size_t len = 0;

	b->longest_us = 0;
	if (thread_start(&b->prober, "probe", probe_until_over, b, e))
		return e->code;
	char *keys = mem_zero(b->n_keys + 1, KEY_BYTES);

	for (uint64_t i = 0; i < b->n_keys; i++)
		len += (size_t)snprintf(keys + len, KEY_BYTES, "%" PRIu64 "\n",
					i * b->n_rows / b->n_keys);
	erase_sleep_ms(ERASE_BASELINE_MS);
	b->baseline_ms = (double)atomic_exchange(&b->longest_us, 0) / 1e3;
	const int64_t start_us = erase_clock_us();
	const int rc = follow_erasure(b, keys, e);

	b->took_s = (double)(erase_clock_us() - start_us) / 1e6;
	b->is_over = true;
	thread_join(&b->prober);
	b->longest_ms = (double)b->longest_us / 1e3;
	free(keys);
	return rc || !b->probe_error.code ? rc : err_copy(e, &b->probe_error);
}

static int check_erasure(struct erase_bench *b, struct err *e)
{
	int64_t n_left = 0;

	if (side_number(b->target, "SELECT count(*) FROM person", &n_left, e))
		return e->code;
	if ((uint64_t)n_left != b->n_rows - b->n_keys)
		return err_set(e, ERR_CORRUPT,
			       "the target has %" PRId64
			       " rows instead of %" PRIu64,
			       n_left, b->n_rows - b->n_keys);
	return work_log_bytes(b->fleet, &b->log_bytes_after, e);
}

static void report_erasure(const struct erase_bench *b, const struct args *a)
{
	const double mib = (double)b->log_bytes / (1 << 20);

	(void)fprintf(a->is_json ? stderr : stdout,
		      "%" PRIu64 " keys erased and purged in %.1f s\n"
		      "change log: %.0f MiB before, %.0f MiB after\n"
		      "longest replication delay: %.0f ms (%.0f ms before)\n",
		      b->n_keys, b->took_s, mib,
		      (double)b->log_bytes_after / (1 << 20), b->longest_ms,
		      b->baseline_ms);
	if (!a->is_json)
		return;
	json_t *cases = json_pack(
		"[{s:s, s:I, s:{s:o, s:o, s:o, s:o}}]", "scenario", "erase",
		"rows", (json_int_t)b->n_rows, "synod", "log_mib",
		result_value(mib), "wall_s", result_value(b->took_s),
		"longest_delay_ms", result_value(b->longest_ms),
		"baseline_delay_ms", result_value(b->baseline_ms));

	json_print_line(result_json(
		a, 1, "fsync in both servers and in the nodes", cases));
	json_decref(cases);
}

int run_erase(const struct args *a)
{
	struct erase_bench b = {.n_rows = a->n_rows,
				.n_keys = a->n_rows < ERASE_KEYS ? a->n_rows
								 : ERASE_KEYS};
	struct err e = {0};

	(void)fprintf(stderr, "erase: replicating %" PRIu64 " rows of 1 KiB\n",
		      b.n_rows);
	const bool has_failed =
		start_erase_sync(&b, a, &e) || fill_change_log(&b, &e) ||
		measure_erasure(&b, &e) || check_erasure(&b, &e);

	side_hang_up(b.source);
	side_hang_up(b.target);
	fleet_close(b.fleet);
	pair_close(&b.pair);
	if (has_failed)
		return run_error(&e);
	report_erasure(&b, a);
	return RUN_OK;
}

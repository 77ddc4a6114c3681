/* synod-bench failover: what an application sees when the node that reads its
 * database dies, freezes, is cut off, or is drained; and while all nodes are
 * replaced by others. */
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "bench/database.h"
#include "bench/figures.h"
#include "bench/flow.h"
#include "bench/result.h"
#include "bench/run.h"
#include "bench/work.h"

enum {
	FAILOVER_NODES = 3,
	FAILOVER_RUNS = 30,
	FAILOVER_WAIT_MS = 30000,
	/* Steady flow before the fault; and while the gap is looked for. */
	FAILOVER_BEFORE_MS = 300,
	FAILOVER_AFTER_MS = 1000,
	/* A fleet has room for so many replacements: all nodes, twice. */
	FAILOVER_REPLACEMENTS = FLEET_NODES_MAX - FAILOVER_NODES,
	FAILOVER_LOOK_MS = 100,
	FAILOVER_SIGNAL_US = 5000,
};

#define FAILOVER_TASK "a/capture"

/* Of one kind: nodes and databases are made anew for each. */
struct failover {
	enum fail_kind kind;
	struct fleet *fleet;
	struct side sides[2];
	struct flow *flow;
	struct clock clock;
	unsigned victim;
	struct latency time;
	struct flow_count count;
};

static const struct {
	const char *line;
	bool is_leader; /* the owner leads, else it follows */
} kinds[FAIL__N] = {
	[FAIL_OWNER_KILL] = {"kill -9 of the owner", false},
	[FAIL_LEADER_KILL] = {"kill -9 of owner = leader", true},
	[FAIL_OWNER_STOP] = {"SIGSTOP of the owner", false},
	[FAIL_LEADER_STOP] = {"SIGSTOP of owner = leader", true},
	[FAIL_OWNER_CUT] = {"owner cut off", false},
	[FAIL_LEADER_CUT] = {"owner = leader cut off", true},
	[FAIL_DRAIN] = {"drain of the owner", false},
	[FAIL_REPLACE] = {"each node replaced", false},
};

static bool is_cut(enum fail_kind kind)
{
	return kind == FAIL_OWNER_CUT || kind == FAIL_LEADER_CUT;
}

static int place_owner(struct failover *f, struct err *e)
{
	unsigned leader, owner;
	int rc = fleet_wait_ready(f->fleet, FLEET_START_MS, &leader, e);

	if (rc == 0)
		rc = work_wait_running(f->fleet, e);
	if (rc == 0)
		rc = work_owner(f->fleet, FAILOVER_TASK, &owner, e);
	if (rc)
		return rc;
	bool wants_leader = kinds[f->kind].is_leader;
	f->victim = owner;
	if ((owner == leader) == wants_leader)
		return 0;
	f->victim = wants_leader ? leader : (leader + 1) % FAILOVER_NODES;
	return work_move(f->fleet, FAILOVER_TASK, f->victim, e);
}

static int inject_fault(struct failover *f, struct err *e)
{
	if (f->kind == FAIL_DRAIN)
		return work_drain(f->fleet, f->victim, true, e);
	if (is_cut(f->kind))
		fleet_cut(f->fleet, f->victim, true);
	else if (f->kind == FAIL_OWNER_STOP || f->kind == FAIL_LEADER_STOP)
		fleet_freeze(f->fleet, f->victim);
	else
		fleet_kill(f->fleet, f->victim);
	return 0;
}

static int undo_fault(struct failover *f, struct err *e)
{
	unsigned leader;
	int rc = 0;

	if (f->kind == FAIL_DRAIN)
		rc = work_drain(f->fleet, f->victim, false, e);
	else if (is_cut(f->kind))
		fleet_cut(f->fleet, f->victim, false);
	else if (fleet_pid(f->fleet, f->victim))
		fleet_thaw(f->fleet, f->victim);
	else
		rc = fleet_start(f->fleet, f->victim, e);
	return rc ? rc : fleet_wait_ready(f->fleet, FLEET_START_MS, &leader, e);
}

static int measure_failover(struct failover *f, struct err *e)
{
	int64_t at_us, begin_us = clock_mono_us(&f->clock);
	int rc = flow_wait(f->flow, begin_us + FAILOVER_BEFORE_MS * 1000LL,
			   FAILOVER_WAIT_MS, &at_us, e);

	if (rc)
		return rc;
	int64_t fault_us = clock_mono_us(&f->clock);
	rc = inject_fault(f, e);
	if (rc)
		return rc;
	/* A signal takes a moment, and rows may still get through until then.
	 */
	const int64_t failed_us = clock_mono_us(&f->clock) + FAILOVER_SIGNAL_US;

	/* A drain is no outage: the longest pause is the figure. Else the time
	 * to the first row that was confirmed after the fault. */
	if (f->kind == FAIL_DRAIN)
		rc = flow_longest_gap(f->flow, fault_us,
				      fault_us + FAILOVER_AFTER_MS * 1000LL,
				      &at_us, e);
	else
		rc = flow_wait(f->flow, failed_us, FAILOVER_WAIT_MS, &at_us, e);
	if (rc)
		return rc;
	int64_t took_us = f->kind == FAIL_DRAIN ? at_us : at_us - fault_us;
	latency_add(&f->time, (uint64_t)took_us * 1000);
	return 0;
}

/* From the wish until a while after the old node is out. */
static int watch_replacement(struct failover *f, uint64_t index,
			     int64_t from_us, struct err *e)
{
	int64_t end_us = from_us + FAILOVER_WAIT_MS * 1000LL, longest_us = 0;
	struct work_change change = {0};

	for (int64_t now_us = from_us; now_us < end_us;) {
		int64_t gap_us;
		int rc = flow_longest_gap(f->flow, from_us,
					  now_us + FAILOVER_LOOK_MS * 1000LL,
					  &gap_us, e);
		if (rc)
			return rc;
		longest_us = gap_us > longest_us ? gap_us : longest_us;
		now_us = clock_mono_us(&f->clock);
		if (change.has_ended)
			continue;
		rc = work_change(f->fleet, index, &change, e);
		if (rc)
			return rc;
		if (change.has_ended)
			end_us = now_us + FAILOVER_AFTER_MS * 1000LL;
	}
	if (!change.has_ended)
		return err_set(e, ERR_TIMEOUT,
			       "the membership change is stuck at: %s",
			       change.step);
	latency_add(&f->time, (uint64_t)longest_us * 1000);
	return 0;
}

static int measure_replacement(struct failover *f, unsigned old, struct err *e)
{
	int64_t from_us;
	uint64_t index;
	unsigned new, leader;

	if (fleet_grow(f->fleet, &new, e) || fleet_start(f->fleet, new, e) ||
	    flow_wait(f->flow, clock_mono_us(&f->clock), FAILOVER_WAIT_MS,
		      &from_us, e) ||
	    work_replace(f->fleet, old, new, &index, e) ||
	    watch_replacement(f, index, from_us, e))
		return e->code;
	fleet_kill(f->fleet, old); /* it has ended, or is about to */
	return fleet_wait_ready(f->fleet, FLEET_START_MS, &leader, e);
}

/* -- the stage ------------------------------------------------------------- */
static int make_side(struct failover *f, int i, struct pg_server *server,
		     struct err *e)
{
	const char *name = i ? "b" : "a";
	char database[32];

	if (!server) {
		side_sqlite(&f->sides[i], name, fleet_dir(f->fleet));
		return 0;
	}
	snprintf(database, sizeof(database), "%s%d", name, (int)f->kind);
	return database_make(server, database, name, &f->sides[i], e);
}

static int set_stage(struct failover *f, const struct args *a,
		     struct pg_server *server, struct err *e)
{
	const struct fleet_config cfg = {.synodd = a->synodd,
					 .n_nodes = FAILOVER_NODES,
					 .keep_files = a->keep_files,
					 .has_links = is_cut(f->kind)};
	char text[4096];
	int rc = fleet_open(&f->fleet, &cfg, e);

	for (int i = 0; i < 2 && rc == 0; i++)
		rc = make_side(f, i, server, e);
	if (rc == 0)
		rc = flow_prepare(&f->sides[0], &f->sides[1], e);
	if (rc == 0)
		rc = fleet_start_all(f->fleet, e);
	if (rc)
		return rc;
	snprintf(text, sizeof(text),
		 "synod: 1\nconnections:\n%s%ssyncs:\n  pair:\n"
		 "    between: [a, b]\n    tables: [flow]\n",
		 f->sides[0].yaml, f->sides[1].yaml);
	rc = work_define(f->fleet, text, e);
	if (rc == 0)
		rc = work_wait_running(f->fleet, e);
	return rc ? rc : flow_start(&f->flow, &f->sides[0], &f->sides[1], e);
}

static int run_kind(struct failover *f, const struct args *a,
		    struct pg_server *server, struct err *e)
{
	unsigned runs = a->runs ? a->runs : FAILOVER_RUNS;
	int rc = set_stage(f, a, server, e);

	if (f->kind == FAIL_REPLACE && runs > FAILOVER_REPLACEMENTS)
		runs = FAILOVER_REPLACEMENTS;
	for (unsigned i = 0; i < runs && rc == 0; i++) {
		if (f->kind == FAIL_REPLACE) {
			rc = measure_replacement(f, i, e);
			continue;
		}
		rc = place_owner(f, e);
		if (rc == 0)
			rc = measure_failover(f, e);
		if (rc == 0)
			rc = undo_fault(f, e);
	}
	if (rc == 0)
		rc = flow_finish(f->flow, &f->count, e);
	if (rc == 0 && f->count.n_arrived != f->count.n_confirmed)
		rc = err_set(e, ERR_CORRUPT, "%llu rows written, %llu arrived",
			     (unsigned long long)f->count.n_confirmed,
			     (unsigned long long)f->count.n_arrived);
	flow_free(f->flow);
	fleet_close(f->fleet);
	return rc ? err_wrap(e, fail_kind_name(f->kind)) : 0;
}

/* -- results --------------------------------------------------------------- */
static void report_failover(const struct failover *f, FILE *out, json_t *cases)
{
	const struct latency *l = &f->time;

	json_array_append_new(
		cases, json_pack("{s:s, s:s, s:I, s:{s:o}, s:I, s:I}",
				 "scenario", "failover", "kind",
				 fail_kind_name(f->kind), "n", (json_int_t)l->n,
				 "synod", "pause_ms", result_times(l),
				 "written", (json_int_t)f->count.n_confirmed,
				 "arrived", (json_int_t)f->count.n_arrived));
	fprintf(out, "%-26s %3llu %8.1f %8.1f %8.1f %8.1f %8llu\n",
		kinds[f->kind].line, (unsigned long long)l->n,
		latency_ms(l, 0.5), latency_ms(l, 0.95), latency_ms(l, 0.99),
		latency_max_ms(l), (unsigned long long)f->count.n_arrived);
	fflush(out);
}

static int run_kinds(const struct args *a, struct pg_server *server,
		     json_t *cases, struct err *e)
{
	static struct failover f;
	FILE *out = a->is_json ? stderr : stdout;

	fprintf(out,
		"One row is written every %d ms to one %s. Times are from the "
		"fault until the first\n"
		"row committed after it reaches the other side (drain, "
		"replace: the longest pause).\n"
		"ROWS were written, and all arrived.\n\n"
		"%-26s %3s %8s %8s %8s %8s %8s\n",
		FLOW_STEP_US / 1000, server ? "PostgreSQL" : "SQLite", "FAULT",
		"N", "P50 ms", "P95", "P99", "MAX", "ROWS");
	for (unsigned k = 0; k < FAIL__N; k++) {
		if (!(a->fails & 1U << k))
			continue;
		f = (struct failover){.kind = (enum fail_kind)k,
				      .clock = clock_system()};
		int rc = run_kind(&f, a, server, e);
		if (rc)
			return rc;
		report_failover(&f, out, cases);
	}
	return 0;
}

int run_failover(const struct args *a)
{
	static const char durability[] = "fsync on 2 of 3 nodes";
	struct pg_server *server = NULL;
	struct err e = {0};
	json_t *cases = json_array();
	int rc = a->is_sqlite ? 0 : pg_server_open(&server, NULL, &e);

	if (rc == 0)
		rc = run_kinds(a, server, cases, &e);
	pg_server_close(server);
	if (rc == 0 && a->is_json)
		json_print_line(result_json(a,
					    a->runs ? a->runs : FAILOVER_RUNS,
					    durability, cases));
	else if (rc == 0)
		printf("\ndurability: %s\n", durability);
	json_decref(cases);
	return rc ? run_error(&e) : RUN_OK;
}

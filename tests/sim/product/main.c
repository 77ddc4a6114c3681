/* synod-sim-product: the whole product under simulated faults. See --help. */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "base/log.h"
#include "node/task/reconcile/rules.h"
#include "tests/sim/product/migration/migration.h"
#include "tests/sim/product/reconcile/scenario.h"

static const char help[] =
	"usage: synod-sim-product [--seeds K] [--from S] [--without RULE]...\n"
	"                         [--until-bad] [--covered] [--api] [--veil]\n"
	"       synod-sim-product --seed S [--without RULE]... [--trace] "
	"[--api]\n"
	"       synod-sim-product --reconcile [--fault NAME] ...\n"
	"       synod-sim-product --promise NAME ...\n"
	"       synod-sim-product --migrate LIST ...\n"
	"       synod-sim-product --rules | --excuses\n"
	"\n"
	"Runs control state, ledger, placement and tasks of three nodes over "
	"a\n"
	"simulated log and three simulated databases; one seed is one run.\n"
	"--api: the third side is an API, behind the adapter.\n"
	"--breaker: the syncs have a circuit breaker with a webhook.\n"
	"--speculate: apply tasks write before their entry is committed.\n"
	"--graph: random syncs chain up to five databases.\n"
	"--skip: bidirectional sides are skipped at the backlog limit.\n"
	"--quota: the log and the state are tiny.\n"
	"--veil: on the way, the state begins to hide the keys of rows.\n"
	"--reconcile: faults make the sides differ, and they are repaired.\n"
	"--ask: with --reconcile, an operator decides ambiguous recoveries.\n"
	"--fault: only those of the seeds that have this fault: none,\n"
	"  position, restore, standby, unseen, truncate, swap, cluster, "
	"mixed.\n"
	"--promise: a directed scenario of --reconcile: lagging, refilled,\n"
	"  alternating, planned, flags, switched, snapshot.\n"
	"--migrate: tables are altered and paused under writers. LIST has the\n"
	"  ingredients that a seed may use, as in all,-crashes: one-way,\n"
	"  two-way, three, second-sync, events, partial, keys, races,\n"
	"  segments, letters, crashes, pauses, rejects, add, drop, rename,\n"
	"  readd, overlap, evolve, gaps, parked-moves. With mirror, which is "
	"not\n"
	"  part of all, only the first site is altered, and Synod alters the "
	"others.\n"
	"  With constraints, that mirror gets late steps; with joins, a table.\n"
	"--covered: fail also when a kind of event never happened.\n"
	"--ceilings PERCENT: scale the ceilings of all excuses.\n"
	"exit code: 0 passed, 1 violations or an exceeded ceiling, 64 usage\n";

struct args {
	uint64_t from, seeds, ceiling_percent;
	struct rules_off off;
	bool is_traced, is_until_bad, is_covered, has_api, has_key_hasher;
	bool reconciles, has_fault, asks;
	bool has_breaker, speculates, skips, is_graph, has_quotas;
	uint32_t ingredients; /* of --migrate */
	enum fault fault;
	enum promise promise;
};

struct sum {
	uint64_t violations, first_bad;
	struct counts counts;
	struct excuse_tally excuses[EXCUSE__N];
};

static bool rule_off(struct rules_off *off, const char *name)
{
#define RULE(field, text)            \
	if (strcmp(name, text) == 0) \
		return off->field = true;
	WORLD_RULES(RULE)
#undef RULE
#define RULE(rule, text)             \
	if (strcmp(name, text) == 0) \
		return (off->reconcile |= 1U << (rule)) != 0;
	RECONCILE_RULES(RULE)
#undef RULE
	return false;
}

static void add_counts(struct counts *to, const struct counts *from)
{
	uint64_t most = to->drain_ms_max > from->drain_ms_max
				? to->drain_ms_max
				: from->drain_ms_max;

#define COUNT(name) to->name += from->name;
	WORLD_COUNTS(COUNT)
	WORLD_API_COUNTS(COUNT)
	WORLD_BREAKER_COUNTS(COUNT)
	WORLD_SPECULATION_COUNTS(COUNT)
	WORLD_ASK_COUNTS(COUNT)
	WORLD_RECONCILE_COUNTS(COUNT)
	WORLD_PROMISE_COUNTS(COUNT)
	WORLD_FLAG_COUNTS(COUNT)
	WORLD_MODE_COUNTS(COUNT)
	WORLD_MIGRATION_COUNTS(COUNT)
	WORLD_MIRROR_COUNTS(COUNT)
	WORLD_QUOTA_COUNTS(COUNT)
	WORLD_RARE_COUNTS(COUNT)
	COUNT(resynchronizations)
	COUNT(skips)
	COUNT(forwarded)
#undef COUNT
	to->drain_ms_max = most;
}

static void run_seed(const struct args *a, uint64_t seed, struct sum *sum)
{
	struct world *w = mem_zero(1, sizeof *w);

	w->seed = seed;
	w->off = a->off;
	w->is_traced = a->is_traced;
	w->has_api = a->has_api;
	w->has_key_hasher = a->has_key_hasher;
	w->has_breaker = a->has_breaker && !a->reconciles && !a->ingredients;
	w->speculates = a->speculates;
	w->skips = a->skips;
	w->asks = a->asks;
	w->has_quotas = a->has_quotas;
	w->scratch = getenv("TMPDIR") ? getenv("TMPDIR") : "/tmp";
	if (a->ingredients)
		migration_run(w, a->ingredients);
	else if (a->reconciles)
		scenario_run(w, a->promise);
	else if (a->is_graph)
		graph_run(w);
	else
		world_run(w);
	excuse_add_run(sum->excuses, w);
	if (w->is_bad) {
		fprintf(stderr, "violation seed=%llu %s%s%s\n",
			(unsigned long long)seed,
			w->scenario ? fault_name(w->scenario->fault) : "",
			w->scenario ? " " : "", w->why);
		if (sum->violations++ == 0)
			sum->first_bad = seed;
	}
	add_counts(&sum->counts, &w->counts);
	world_free(w);
	free(w);
}

/* Returns false if an excuse has exceeded its ceiling. */
static bool report_sum(const struct args *a, const struct sum *sum)
{
	printf("{\"seeds\":%llu,\"violations\":%llu,\"first_bad\":%llu",
	       (unsigned long long)a->seeds,
	       (unsigned long long)sum->violations,
	       (unsigned long long)sum->first_bad);
#define COUNT(name) \
	printf(",\"" #name "\":%llu", (unsigned long long)sum->counts.name);
	WORLD_COUNTS(COUNT)
	if (a->has_api) {
		WORLD_API_COUNTS(COUNT)
	}
	if (a->has_breaker) {
		WORLD_BREAKER_COUNTS(COUNT)
	}
	if (a->speculates) {
		WORLD_SPECULATION_COUNTS(COUNT)
	}
	if (a->has_quotas) {
		WORLD_QUOTA_COUNTS(COUNT)
	}
	if (a->skips) {
		COUNT(skips)
	}
	if (a->asks) {
		WORLD_ASK_COUNTS(COUNT)
	}
	if (a->reconciles) {
		WORLD_RECONCILE_COUNTS(COUNT)
		WORLD_RARE_COUNTS(COUNT)
	}
	if (a->ingredients) {
		WORLD_MIGRATION_COUNTS(COUNT)
		WORLD_MIRROR_COUNTS(COUNT)
		COUNT(resynchronizations)
	}
	if (a->promise == PROMISE_FLAGS) {
		WORLD_FLAG_COUNTS(COUNT)
	}
	if (a->promise) {
		WORLD_PROMISE_COUNTS(COUNT)
	}
	if (a->promise == PROMISE_SWITCHED) {
		WORLD_MODE_COUNTS(COUNT)
	}
#undef COUNT
	printf(",");
	const bool is_within = excuse_report(sum->excuses, a->ceiling_percent);

	printf("}\n");
	return is_within;
}

/* A campaign in which nothing of a kind happened has proved nothing of it. */
static bool is_covered(const struct counts *c, const struct args *a)
{
	bool is_good = true;

#define COVERED(name)                                           \
	if (c->name == 0) {                                     \
		fprintf(stderr, "never happened: " #name "\n"); \
		is_good = false;                                \
	}
	if (a->promise == PROMISE_SWITCHED) {
		WORLD_MODE_COUNTS(COVERED)
		COVERED(crashes)
		COVERED(lost_positions)
	}
	if (a->promise == PROMISE_FLAGS) {
		WORLD_FLAG_COUNTS(COVERED)
	}
	if (a->skips) {
		COVERED(skips)
	} else if (a->asks) {
		WORLD_ASK_COUNTS(COVERED)
	} else if (a->has_quotas) {
		WORLD_QUOTA_COUNTS(COVERED)
	} else if (a->is_graph) {
		COVERED(forwarded)
		COVERED(parts)
		COVERED(crashes)
	} else if (a->speculates) {
		WORLD_SPECULATION_COUNTS(COVERED)
	} else if (a->ingredients) {
		WORLD_MIGRATION_COUNTS(COVERED)
		if (a->ingredients >> WITH_CONSTRAINTS & 1)
			COVERED(constraints_built)
		if (a->ingredients >> WITH_JOINS & 1)
			COVERED(tables_joined)
		COVERED(table_pauses)
		COVERED(letters)
		COVERED(conflicts)
		COVERED(crashes)
	} else if (a->promise) {
		WORLD_PROMISE_COUNTS(COVERED)
	} else if (a->reconciles) {
		WORLD_RECONCILE_COUNTS(COVERED)
		COVERED(letters)
		COVERED(conflicts)
		COVERED(crashes)
	} else if (a->has_breaker) {
		WORLD_BREAKER_COUNTS(COVERED)
		COVERED(crashes)
		COVERED(freezes)
	} else if (a->has_api) {
		WORLD_API_COUNTS(COVERED)
		COVERED(crashes)
		COVERED(freezes)
	} else {
		WORLD_COUNTS(COVERED)
	}
#undef COVERED
	return is_good;
}

static bool parse_number(const char *text, uint64_t *out)
{
	char *end;

	*out = strtoull(text, &end, 10);
	return *text >= '0' && *text <= '9' && *end == 0;
}

static bool parse_fault(const char *name, struct args *a)
{
	for (a->fault = 0; a->fault < FAULT__N; a->fault++)
		if (strcmp(name, fault_name(a->fault)) == 0)
			return a->has_fault = true;
	return false;
}

static bool parse_promise(const char *name, struct args *a)
{
	for (a->promise = PROMISE_NONE + 1; a->promise < PROMISE__N;
	     a->promise++)
		if (strcmp(name, promise_name(a->promise)) == 0)
			return a->reconciles = true;
	return false;
}

static int list_rules(void)
{
#define RULE(field, text) puts(text);
	WORLD_RULES(RULE)
	RECONCILE_RULES(RULE)
#undef RULE
	return 0;
}

static bool parse(int option, struct args *a)
{
	switch (option) {
	case 's':
		return parse_number(optarg, &a->seeds);
	case 'f':
		return parse_number(optarg, &a->from);
	case 'o':
		a->seeds = 1;
		return parse_number(optarg, &a->from);
	case 'C':
		return parse_number(optarg, &a->ceiling_percent);
	case 'w':
		return rule_off(&a->off, optarg);
	case 't':
		return a->is_traced = true;
	case 'u':
		return a->is_until_bad = true;
	case 'c':
		return a->is_covered = true;
	case 'B':
		return a->has_breaker = true;
	case 'S':
		return a->speculates = true;
	case 'g':
		return a->is_graph = true;
	case 'k':
		return a->skips = true;
	case 'A':
		return a->asks = true;
	case 'q':
		return a->has_quotas = true;
	case 'v':
		return a->has_key_hasher = true;
	case 'R':
		return a->reconciles = true;
	case 'F':
		return parse_fault(optarg, a);
	case 'P':
		return parse_promise(optarg, a);
	case 'M':
		return ingredient_parse(optarg, &a->ingredients);
	case 'a':
		return a->has_api = true;
	default:
		return false;
	}
}

int main(int argc, char **argv)
{
	static const struct option options[] = {
		{"seeds", required_argument, NULL, 's'},
		{"from", required_argument, NULL, 'f'},
		{"seed", required_argument, NULL, 'o'},
		{"without", required_argument, NULL, 'w'},
		{"trace", no_argument, NULL, 't'},
		{"until-bad", no_argument, NULL, 'u'},
		{"covered", no_argument, NULL, 'c'},
		{"api", no_argument, NULL, 'a'},
		{"breaker", no_argument, NULL, 'B'},
		{"speculate", no_argument, NULL, 'S'},
		{"graph", no_argument, NULL, 'g'},
		{"skip", no_argument, NULL, 'k'},
		{"ask", no_argument, NULL, 'A'},
		{"quota", no_argument, NULL, 'q'},
		{"veil", no_argument, NULL, 'v'},
		{"reconcile", no_argument, NULL, 'R'},
		{"fault", required_argument, NULL, 'F'},
		{"promise", required_argument, NULL, 'P'},
		{"migrate", required_argument, NULL, 'M'},
		{"rules", no_argument, NULL, 'r'},
		{"excuses", no_argument, NULL, 'e'},
		{"ceilings", required_argument, NULL, 'C'},
		{0},
	};
	struct args a = {.from = 1, .seeds = 100, .ceiling_percent = 100};
	struct sum sum = {0};
	int option;

	log_set_level(LOG_ERROR);
	while ((option = getopt_long(argc, argv, "", options, NULL)) != -1) {
		if (option == 'r')
			return list_rules();
		if (option == 'e') {
			excuse_list();
			return 0;
		}
		if (!parse(option, &a)) {
			fputs(help, stderr);
			return 64;
		}
	}
	for (uint64_t i = 0; i < a.seeds; i++) {
		if (a.has_fault && (a.from + i) % FAULT__N != a.fault)
			continue;
		run_seed(&a, a.from + i, &sum);
		if (sum.violations && a.is_until_bad)
			break;
	}
	const bool is_within = report_sum(&a, &sum);

	if (a.is_covered && !is_covered(&sum.counts, &a))
		return 1;
	return sum.violations || !is_within ? 1 : 0;
}

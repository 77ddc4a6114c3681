/* A contest: the same run with Synod and with something else, in turn, each on
 * fresh databases of the same two servers; what came out, and how the two
 * compare. One thread, the main one. */
#ifndef BENCH_CONTEST_H
#define BENCH_CONTEST_H

#include <jansson.h>

#include "bench/args.h"
#include "bench/counts.h"
#include "bench/registry_server.h"
#include "bench/relay.h"
#include "bench/workload.h"

/* What a run can measure; NAN where it did not. */
enum gauge {
	GAUGE_RATE,       /* changes or rows a second */
	GAUGE_ONE_WAY,    /* the same when only one side writes */
	GAUGE_TO_ONE_WAY, /* the one by the other */
	GAUGE_CONFLICTS,  /* a second, of the journal */
	GAUGE_DIFFERING,  /* rows that the sides do not both have at the end */
	GAUGE_P50,        /* milliseconds */
	GAUGE_P95,
	GAUGE_P99,
	GAUGE_MAX,
	GAUGE_FLOOR,      /* what the method itself finds without a relay */
	GAUGE_RELAY_CPU,  /* seconds: the nodes, or sender and applier */
	GAUGE_SOURCE_CPU, /* seconds: all processes of the server */
	GAUGE_TARGET_CPU,
	GAUGE_ALL_CPU, /* what the relay costs beside a server, and both servers
			*/
	GAUGE_OWN_MIB, /* of the largest node */
	GAUGE_PEAK_MIB,    /* likewise, with mapped files */
	GAUGE_STATEMENTS,  /* in the targets, per 1,000 changes */
	GAUGE_ROUND_TRIPS, /* likewise */
	GAUGE_TARGET_ERRORS,
	GAUGE_REJECTED, /* rows that the target lacks, as expected */
	GAUGE_LOG_MIB,  /* of a node, with the whole backlog */
	GAUGE_COUNTS,   /* per commit; one for each enum count_kind */
	GAUGE__N = GAUGE_COUNTS + COUNT__N
};

struct reading {
	double v[GAUGE__N];
};

struct contest;

/* One run of one relay. The databases exist and have the tables. */
struct heat {
	const struct contest *contest;
	struct relay relay;
	const void *param;             /* of the scenario */
	struct reading cpu;            /* of the servers at heat_measure */
	struct traffic_counts traffic; /* likewise */
	bool is_rival;
	int64_t n_table_rows[WORKLOAD_TABLES_MAX]; /* after a workload's fill */
};

/* Scenarios number their marks from 1 and stay below these. */
enum { HEAT_MARK_FILLED = 1000, HEAT_MARK_LOADED };

struct contest_case {
	int (*run)(struct heat *h, struct reading *out, struct err *e);
	const void *param;
	/* The figure that is compared, and whether more of it is better. */
	enum gauge gauge;
	json_t *row; /* its parameters; gets the figures */
	const char *title;
	bool is_two_way;
	const char *delivery; /* to Kafka */
};

struct contest {
	const struct args *args;
	struct pg_server *servers[2];
	struct my_server *mariadbs[2]; /* in their place, for some workloads */
	struct kafka_server *kafka; /* of events, in place of the second one */
	struct registry_server registry; /* only for RELAY_AVRO */
	/* In place of the first one; the scenario starts and sets it. */
	const struct service *mongodb;
	unsigned n_databases;
	json_t *cases; /* the rows of those that have run */
};

/* It has to be closed, also when this fails. */
int contest_open(struct contest *c, const struct args *a, struct err *e);
/* All runs of one case; prints them, and takes its row. */
int contest_run(struct contest *c, const struct contest_case *k, struct err *e);
/* is_done: prints the last line of a scenario first. */
void contest_close(struct contest *c, bool is_done);

/* For the runs: the source has n_rows, the relay has begun, and all of them
 * have arrived. A workload takes its size from the arguments. */
int heat_load(struct heat *h, uint64_t n_rows, struct err *e);
/* The second half of it: they are in the source. */
int heat_arrive(struct heat *h, uint64_t n_rows, struct err *e);
/* The same two halves for a workload. */
int heat_fill_workload(struct heat *h, struct err *e);
int heat_arrive_workload(struct heat *h, struct err *e);
struct workload_site heat_site(const struct heat *h, unsigned side);
/* Commits a numbered row on one side; waits until a side has that row. */
int heat_mark(struct heat *h, unsigned side, unsigned mark, struct err *e);
int heat_wait_mark(struct heat *h, unsigned side, unsigned mark, struct err *e);
/* What the machine is used for between these two. */
int heat_measure(struct heat *h, struct err *e);
int heat_take(struct heat *h, struct reading *out, struct err *e);
/* With --counts, adds Synod's traffic to its targets since heat_measure. */
int heat_add_traffic(struct heat *h, uint64_t n_changes, struct reading *out,
		     struct err *e);

#endif

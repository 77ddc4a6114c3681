#include "bench/contest.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <unistd.h>

#include "bench/churn.h"
#include "bench/figures.h"
#include "bench/kafka_server.h"
#include "bench/my_server.h"
#include "bench/result.h"
#include "bench/spread.h"

/* A server as people run it, save that no checkpoint falls into a run, that a
 * subscription which is enabled begins at once (by default up to five seconds
 * would be counted against PostgreSQL), and that what is committed without
 * waiting for the disk is there soon: nobody reads it before. */
#define CONTEST_CONF                                          \
	"shared_buffers = 256MB\nmax_wal_size = 16GB\n"       \
	"checkpoint_timeout = 1h\nautovacuum = off\n"         \
	"max_worker_processes = 20\nwal_sender_timeout = 0\n" \
	"wal_retrieve_retry_interval = 10ms\n"                \
	"wal_writer_delay = 10ms\n"

/* A subscriber stays connected however long it takes to write a backlog. */
#define WORKLOAD_CONF "wal_receiver_timeout = 0\n"
/* Both targets write a binary log and sync it at each commit. */
#define MARIADB_CONF                                                \
	"innodb-buffer-pool-size=256M\ninnodb-log-file-size=256M\n" \
	"log-slave-updates\nslave-parallel-threads=4\n"             \
	"slave-net-timeout=3600\nnet-write-timeout=3600\n"

static const char *const gauge_names[GAUGE__N] = {
	[GAUGE_RATE] = "rate_s",
	[GAUGE_ONE_WAY] = "one_way_rate_s",
	[GAUGE_TO_ONE_WAY] = "to_one_way",
	[GAUGE_CONFLICTS] = "conflicts_s",
	[GAUGE_DIFFERING] = "differing_rows",
	[GAUGE_P50] = "p50_ms",
	[GAUGE_P95] = "p95_ms",
	[GAUGE_P99] = "p99_ms",
	[GAUGE_MAX] = "max_ms",
	[GAUGE_FLOOR] = "floor_ms",
	[GAUGE_RELAY_CPU] = "relay_cpu_s",
	[GAUGE_SOURCE_CPU] = "source_cpu_s",
	[GAUGE_TARGET_CPU] = "target_cpu_s",
	[GAUGE_ALL_CPU] = "all_cpu_s",
	[GAUGE_OWN_MIB] = "rss_mib",
	[GAUGE_PEAK_MIB] = "vm_hwm_mib",
	[GAUGE_STATEMENTS] = "statements_per_1000",
	[GAUGE_ROUND_TRIPS] = "round_trips_per_1000",
	[GAUGE_TARGET_ERRORS] = "target_errors",
	[GAUGE_REJECTED] = "rejected_rows",
	[GAUGE_LOG_MIB] = "log_mib",
	[GAUGE_COUNTS + COUNT_SYSCALLS] = "syscalls_per_commit",
	[GAUGE_COUNTS + COUNT_WAKEUPS] = "wakeups_per_commit",
	[GAUGE_COUNTS + COUNT_SWITCHES] = "switches_per_commit",
	[GAUGE_COUNTS + COUNT_MESSAGES] = "messages_per_commit",
	[GAUGE_COUNTS + COUNT_FSYNCS] = "fsyncs_per_commit",
};

static int count_servers(const struct contest *c)
{
	return c->args->is_from_mongodb ? 0 : c->kafka ? 1 : 2;
}

static int open_mariadb(struct contest *c, int side, struct err *e)
{
	char conf[512];

	if (my_server_is_mysql())
		return err_set(e, ERR_INVALID,
			       "--workload %s requires MariaDB; "
			       "unset " MY_SERVER_MYSQLD,
			       c->args->workload->name);
	snprintf(conf, sizeof conf, MARIADB_CONF "server-id=%d\n", side + 1);
	const int rc = my_server_open(&c->mariadbs[side], conf, e);

	return rc ? rc
		  : my_server_run(c->mariadbs[side], NULL,
				  "CREATE USER " RELAY_MARIADB_USER
				  "@'127.0.0.1'; "
				  "GRANT ALL ON *.* TO " RELAY_MARIADB_USER
				  "@'127.0.0.1'",
				  e);
}

int contest_open(struct contest *c, const struct args *a, struct err *e)
{
	char conf[1024];
	int rc = 0;

	*c = (struct contest){.args = a, .cases = json_array()};
	snprintf(conf, sizeof(conf), CONTEST_CONF "%s%s",
		 a->workload ? WORKLOAD_CONF : "",
		 a->has_rival ? relay_conf(a->rival) : "");
	if (a->scenario == SCENARIO_EVENTS)
		rc = kafka_server_open(
			&c->kafka,
			&(struct kafka_server_spec){.is_measured = true}, e);
	if (rc == 0 && a->has_rival && a->rival == RELAY_AVRO)
		rc = registry_server_open(&c->registry, e);
	for (int i = 0; i < count_servers(c) && rc == 0; i++)
		rc = a->workload && a->workload->kind == SIDE_MARIADB
			     ? open_mariadb(c, i, e)
			     : pg_server_open(&c->servers[i], conf, e);
	return rc;
}

/* -- runs ------------------------------------------------------------------ */
static int run_on_both(const struct contest *c, const char *verb,
		       const char *name, struct err *e)
{
	char sql[128];
	int rc = 0;

	snprintf(sql, sizeof(sql), "%s DATABASE %s", verb, name);
	for (int i = 0; i < count_servers(c) && rc == 0; i++)
		rc = c->mariadbs[i]
			     ? my_server_run(c->mariadbs[i], NULL, sql, e)
			     : pg_server_run(c->servers[i], "postgres", sql, e);
	return rc;
}

static int create_tables(struct relay *r, int side, void *ctx, struct err *e)
{
	const struct heat *h = ctx;
	const struct workload_site site = heat_site(h, (unsigned)side);

	return site.workload ? workload_create(&site, e)
			     : side_run(r->links[side], churn_schema, e);
}

static int heat_run(struct contest *c, const struct contest_case *k,
		    bool is_rival, struct reading *out, struct err *e)
{
	const struct args *a = c->args;
	const enum relay_kind kind = is_rival ? a->rival : RELAY_SYNOD;
	char name[32];
	struct heat h = {.contest = c, .param = k->param, .is_rival = is_rival};

	snprintf(name, sizeof(name), "run%u", ++c->n_databases);
	for (int g = 0; g < GAUGE__N; g++)
		out->v[g] = NAN;
	int rc = run_on_both(c, "CREATE", name, e);
	if (rc)
		return rc;
	/* What the last one wrote is not for this one to pay. (A single run is
	 * a try, and on a busy machine this takes long.) */
	if (c->args->runs > 1)
		sync();
	const struct relay_spec spec = {
		.kind = kind,
		.servers = {c->servers[0], c->servers[1]},
		.mariadbs = {c->mariadbs[0], c->mariadbs[1]},
		.mongodb_port = c->mongodb ? c->mongodb->port : 0,
		.kafka = c->kafka,
		.delivery = k->delivery,
		.registry = c->registry.url,
		.database = name,
		.synodd = is_rival && a->rival_synodd ? a->rival_synodd
						      : a->synodd,
		.keep_files = c->args->keep_files,
		.is_two_way = k->is_two_way,
		.is_replica_mode = a->is_replica_mode && !is_rival,
		.tables = a->workload ? a->workload->tables : NULL,
		.create_tables = create_tables,
		.ctx = &h,
		.rtt_ms = (unsigned)a->rtt_ms,
		.is_counted =
			a->wants_counts && a->scenario != SCENARIO_LATENCY,
		.will_hold = a->scenario == SCENARIO_DRAIN ||
			     a->scenario == SCENARIO_EVENTS};
	rc = relay_open(&h.relay, &spec, e);
	if (rc == 0)
		rc = k->run(&h, out, e);
	relay_close(&h.relay);
	if (rc)
		return err_wrap(e, relay_name(kind));
	/* Workers of pglogical 2.4 never answer what a DROP asks of every
	 * process of the server, and it would wait for ever. */
	if (c->args->has_rival && c->args->rival == RELAY_PGLOGICAL)
		return 0;
	return run_on_both(c, "DROP", name, e);
}

/* -- figures --------------------------------------------------------------- */
static struct spread gauge_spread(const struct reading *runs, unsigned n,
				  int gauge)
{
	double values[FIGURES_RUNS_MAX];

	for (unsigned i = 0; i < n; i++)
		values[i] = runs[i].v[gauge];
	return spread_of(values, n);
}

static json_t *readings_json(const struct reading *runs, unsigned n)
{
	json_t *o = json_object();

	for (int g = 0; g < GAUGE__N; g++) {
		struct spread s = gauge_spread(runs, n, g);
		if (!isnan(s.median))
			json_object_set_new(o, gauge_names[g], spread_json(&s));
	}
	return o;
}

/* Of the runs that stood side by side, ours to theirs. */
static struct spread ratio_of(const struct reading *ours,
			      const struct reading *theirs, unsigned n,
			      int gauge)
{
	double values[FIGURES_RUNS_MAX];

	for (unsigned i = 0; i < n; i++)
		values[i] = ours[i].v[gauge] / theirs[i].v[gauge];
	return spread_of(values, n);
}

static void print_readings(FILE *out, const char *name,
			   const struct reading *runs, unsigned n)
{
	fprintf(out, "  %-10s", name);
	for (int g = 0; g < GAUGE__N; g++) {
		struct spread s = gauge_spread(runs, n, g);
		if (isnan(s.median))
			continue;
		int digits = s.median >= 1000 ? 0 : 2;
		fprintf(out, " %s %.*f (%.*f-%.*f)", gauge_names[g], digits,
			s.median, digits, s.min, digits, s.max);
	}
	fputc('\n', out);
}

struct outcome {
	struct reading ours[FIGURES_RUNS_MAX], theirs[FIGURES_RUNS_MAX];
};

/* Prints the title, and adds the options that all scenarios share. */
static void report_setting(const struct args *a, const struct contest_case *k,
			   FILE *out)
{
	fputs(k->title, out);
	if (a->workload) {
		fprintf(out, ", workload %s", a->workload->name);
		json_object_set_new(k->row, "workload",
				    json_string(a->workload->name));
		json_object_set_new(k->row, "rows",
				    json_integer((json_int_t)a->n_rows));
	}
	if (a->is_replica_mode) {
		(void)fputs(", replica mode", out);
		json_object_set_new(k->row, "replica_mode", json_true());
	}
	if (a->rtt_ms) {
		fprintf(out, ", round trip %" PRIu64 " ms", a->rtt_ms);
		json_object_set_new(k->row, "rtt_ms",
				    json_integer((json_int_t)a->rtt_ms));
	}
	fputc('\n', out);
}

static void report_case(const struct contest *c, const struct contest_case *k,
			const struct outcome *o, unsigned runs)
{
	const struct args *a = c->args;
	FILE *out = a->is_json ? stderr : stdout;

	report_setting(a, k, out);
	print_readings(out, relay_name(RELAY_SYNOD), o->ours, runs);
	json_object_set_new(k->row, "synod", readings_json(o->ours, runs));
	if (a->has_rival) {
		const char *name = relay_name(a->rival);
		struct spread s =
			ratio_of(o->ours, o->theirs, runs, (int)k->gauge);
		print_readings(out, name, o->theirs, runs);
		fprintf(out, "  ratio of %s %.2f (%.2f-%.2f)\n",
			gauge_names[k->gauge], s.median, s.min, s.max);
		json_object_set_new(k->row, "peer",
				    readings_json(o->theirs, runs));
		json_object_set_new(k->row, "ratio", spread_json(&s));
	}
	fflush(out);
}

int contest_run(struct contest *c, const struct contest_case *k, struct err *e)
{
	static struct outcome o;
	const struct args *a = c->args;
	unsigned runs = a->runs ? a->runs : 1;
	int rc = 0;

	for (unsigned i = 0; i < runs && rc == 0; i++) {
		rc = heat_run(c, k, false, &o.ours[i], e);
		if (rc == 0 && a->has_rival)
			rc = heat_run(c, k, true, &o.theirs[i], e);
	}
	if (rc == 0) {
		report_case(c, k, &o, runs);
		json_array_append(c->cases, k->row);
	}
	json_decref(k->row);
	return rc;
}

static const char *rival_durability(const struct contest *c)
{
	if (c->mariadbs[0] && c->args->rival == RELAY_NATIVE)
		return "flushed by the target at each commit";
	return relay_durability(c->args->rival);
}

static void print_result(const struct contest *c)
{
	const struct args *a = c->args;

	if (!a->is_json) {
		printf("\ndurability: synod: %s\n",
		       relay_durability(RELAY_SYNOD));
		if (a->has_rival)
			printf("            %s: %s\n", relay_name(a->rival),
			       rival_durability(c));
		return;
	}
	json_t *line = result_json(a, a->runs ? a->runs : 1,
				   relay_durability(RELAY_SYNOD), c->cases);
	if (a->has_rival) {
		json_object_set_new(line, "vs",
				    json_string(relay_name(a->rival)));
		json_object_set_new(line, "peer_durability",
				    json_string(rival_durability(c)));
	}
	json_print_line(line);
}

void contest_close(struct contest *c, bool is_done)
{
	if (is_done)
		print_result(c);
	for (int i = 0; i < 2; i++) {
		pg_server_close(c->servers[i]);
		my_server_close(c->mariadbs[i]);
	}
	kafka_server_close(c->kafka);
	registry_server_close(&c->registry);
	json_decref(c->cases);
}

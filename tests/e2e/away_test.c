/* A broker that is away, frozen and then dead, for SYNOD_AWAY_S in all, costs
 * its own syncs only. Beside the ordeal's table, "bulk" goes to it with much
 * data, and "other" from the same source to a SQLite. */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench/kafka_reader.h"
#include "bench/kafka_server.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/ordeal.h"
#include "tests/e2e/peer.h"

#include <jansson.h>

enum {
	AWAY_S = 4,
	/* Each round writes a MiB. */
	ROUND_ROWS = 128,
	ROW_BYTES = 8192,
	ROUNDS_A_S = 4,
	ROUNDS_MAX = 400,
	/* By so much a node may grow, however much waits. */
	GROWTH_MIB = 96,
	/* A frozen broker is noticed when a call to it runs out of time. */
	NAMED_MS = 20000,
	NAMED_FROZEN_MS = 30000,
	TEXT_BYTES = 4096,
};

struct broker {
	char connection[TEXT_BYTES / 4], address[32];
	struct process *process;
	void (*restart)(void);
	int64_t (*count_bulk)(void);
};

struct absence {
	struct rig *rig;
	const struct broker *broker;
	struct side other;
	int64_t n_rounds;
	uint64_t most_bytes;
};

static uint64_t largest_node(const struct absence *a)
{
	uint64_t most = 0;

	for (unsigned i = 0; i < STAGE_NODES; i++) {
		struct process_use use;

		assert_int_equal(process_use(fleet_pid(a->rig->stage.fleet, i),
					     &use, NULL),
				 0);
		most = use.own_bytes > most ? use.own_bytes : most;
	}
	return most;
}

static void write_round(struct absence *a)
{
	link_oncef(&a->rig->a,
		   "INSERT INTO public.bulk SELECT %" PRId64
		   " + i, repeat('x', %d) "
		   "FROM generate_series(1, %d) i;"
		   "INSERT INTO other VALUES (%" PRId64 ")",
		   a->n_rounds * ROUND_ROWS, ROW_BYTES, ROUND_ROWS,
		   a->n_rounds);
	acts_wait_number(&a->rig->stage, &a->other,
			 "SELECT count(*) FROM other", ++a->n_rounds);
	const uint64_t bytes = largest_node(a);
	a->most_bytes = bytes > a->most_bytes ? bytes : a->most_bytes;
}

static void add_syncs(struct absence *a)
{
	static const char other[] =
		"CREATE TABLE other (id bigint PRIMARY KEY)";

	side_sqlite(&a->other, "c", a->rig->dir);
	link_once(&a->other, other);
	link_once(&a->rig->a, other);
	link_once(&a->rig->a,
		  "CREATE TABLE public.bulk (id bigint PRIMARY KEY, body text);"
		  "ALTER TABLE public.bulk ALTER body SET STORAGE EXTERNAL");
	stage_definef(&a->rig->stage,
		      "synod: 1\nconnections:\n%s%s%ssyncs:\n"
		      "  bulk: { from: a, to: b, tables: [public.bulk] }\n"
		      "  other: { from: a, to: c, tables: [other] }\n",
		      a->rig->a.yaml, a->broker->connection, a->other.yaml);
	stage_wait_running(&a->rig->stage);
	write_round(a);
}

static bool is_named(const struct absence *a)
{
	Synod__Admin__Response *answer = acts_overview(&a->rig->stage, "pair");
	const char *problem = answer->overview->syncs[0]->problem;
	const bool is = strstr(problem, a->broker->address);

	if (is)
		print_message("%s\n", problem);
	answer_free(answer);
	return is;
}

/* named_ms: by then the status has to name the broker; 0: it need not. */
static void write_for(struct absence *a, int64_t ms, int64_t named_ms)
{
	const int64_t begin_ms = stage_now_ms(), first = a->n_rounds;
	int64_t n = ms * ROUNDS_A_S / 1000;

	n = n < ROUNDS_MAX / 2 ? n : ROUNDS_MAX / 2;
	for (int64_t at = 0; at < ms || named_ms; stage_nap_ms(20)) {
		at = stage_now_ms() - begin_ms;
		if (a->n_rounds - first < n &&
		    (a->n_rounds - first) * ms <= at * n)
			write_round(a);
		if (named_ms && is_named(a)) {
			print_message("named after %" PRId64 " ms\n", at);
			named_ms = 0;
		}
		if (named_ms && at > named_ms)
			acts_wait_view(&a->rig->stage,
				       &(struct acts_view){"pair", "",
							   a->broker->address,
							   ""});
		assert_true(!named_ms || at <= named_ms);
	}
}

/* The server moves a slot's oldest WAL at records that checkpoints write. */
static void wait_wal_is_free(struct absence *a)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	const int64_t end = link_number_once(
		&a->rig->a, "SELECT pg_current_wal_lsn() - '0/0'");

	while (link_number_once(&a->rig->a,
				"SELECT min(restart_lsn - '0/0') "
				"FROM pg_replication_slots") < end) {
		rig_run_as_admin(a->rig, 0, "CHECKPOINT");
		stage_nap_until(&a->rig->stage, until_ms,
				"the source keeps its WAL");
	}
}

static void stay_away(void *ctx, struct ordeal *o)
{
	struct absence a = {.rig = ordeal_rig(o), .broker = ctx};
	const int64_t half_ms = stage_setting("SYNOD_AWAY_S", AWAY_S) * 500;

	add_syncs(&a);
	const uint64_t before = a.most_bytes;
	process_signal(a.broker->process, SIGSTOP);
	write_for(&a, half_ms, half_ms < NAMED_FROZEN_MS ? 0 : NAMED_FROZEN_MS);
	process_kill(a.broker->process);
	write_for(&a, half_ms, NAMED_MS);
	wait_wal_is_free(&a);
	print_message("%" PRId64 " MiB wait; the largest node had %" PRIu64
		      " MiB, and %" PRIu64 " at most\n",
		      a.n_rounds, before >> 20, a.most_bytes >> 20);
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
	assert_in_range((a.most_bytes - before) >> 20, 0, GROWTH_MIB);
#endif

	a.broker->restart();
	const int64_t until_ms = stage_now_ms() + 5LL * STAGE_WAIT_MS;
	while (a.broker->count_bulk() < a.n_rounds * ROUND_ROWS)
		stage_nap_until(&a.rig->stage, until_ms, "the bulk is missing");
	ordeal_wait_progress(o);
	assert_int_equal(a.broker->count_bulk(), a.n_rounds * ROUND_ROWS);
}

static void run_absence(struct broker *b,
			void (*read)(void *ctx, struct ordeal *o))
{
	/* No other thread runs yet.
	 * NOLINTNEXTLINE(concurrency-mt-unsafe) */
	setenv("SYNOD_KILLS", "0", 1);
	/* NOLINTNEXTLINE(concurrency-mt-unsafe) */
	setenv("SYNOD_ZOMBIES", "0", 1);
	ordeal_run(&(struct ordeal_spec){.connection = b->connection,
					 .node_lines = "raft: { election: 1s }",
					 .promise = ORDEAL_ONCE,
					 .read = read,
					 .disturb = stay_away,
					 .ctx = b});
}

/* -- Redis ----------------------------------------------------------------- */
static struct peer redis;

/* While it reads its file it answers with an error. */
static char *ask_redis(const char *command)
{
	char path[TEXT_BYTES];

	peer_run(&redis, "redis-cli -p %u %s >answer; true", redis.port,
		 command);
	snprintf(path, sizeof path, "%s/answer", redis.dir.path);
	return acts_read_file(path);
}

static void restart_redis(void)
{
	peer_restart(&redis);
}

static int64_t count_in_redis(void)
{
	char *text = ask_redis("XLEN b.public.bulk");
	const int64_t n = strtoll(text, NULL, 10);

	free(text);
	return n;
}

/* Lines: of each entry its id, its key and its value. */
static void read_redis(void *ctx, struct ordeal *o)
{
	char *text = ask_redis("XRANGE b.public.item - +"), *rest = NULL;
	const char *id = "";

	for (char *line = strtok_r(text, "\n", &rest); line;
	     line = strtok_r(NULL, "\n", &rest))
		if (line[0] != '{')
			id = line;
		else if (strstr(line, "\"op\":"))
			ordeal_message(o, id, line, strlen(line));
	free(text);
}

static void test_redis_that_is_away_costs_its_own_syncs(void **state)
{
	struct broker b = {.process = &redis.process,
			   .restart = restart_redis,
			   .count_bulk = count_in_redis};

	peer_open(&redis, "redis-server");
	peer_start(&redis, "%u --appendonly yes --appendfsync always",
		   redis.port);
	snprintf(b.address, sizeof b.address, "127.0.0.1:%u", redis.port);
	snprintf(b.connection, sizeof b.connection,
		 "  b: { type: redis, host: 127.0.0.1, port: %u, tls: disable "
		 "}\n",
		 redis.port);
	run_absence(&b, read_redis);
	peer_close(&redis);
}

/* -- Kafka ----------------------------------------------------------------- */
static struct kafka_server *kafka;
static struct kafka_reader *reader;
static json_t *items; /* id and value of each that was read, in turn */
static int64_t n_bulk;

static json_t *text_of(struct bytes b)
{
	return json_stringn(b.data ? (const char *)b.data : "", b.len);
}

static int64_t count_in_kafka(void)
{
	struct kafka_record r;

	while (kafka_reader_next(reader, 0, &r, NULL) > 0) {
		if (strstr(r.topic, "bulk")) {
			n_bulk++;
			continue;
		}
		json_array_append_new(
			items, text_of(kafka_reader_header(&r, "synod-id")));
		json_array_append_new(items, text_of(r.value));
	}
	return n_bulk;
}

static void read_kafka(void *ctx, struct ordeal *o)
{
	count_in_kafka();
	for (size_t i = 0; i < json_array_size(items); i += 2) {
		const json_t *value = json_array_get(items, i + 1);

		ordeal_message(o, json_string_value(json_array_get(items, i)),
			       json_string_value(value),
			       json_string_length(value));
	}
}

static void restart_kafka(void)
{
	struct err e = {0};

	if (kafka_server_start(kafka, &e))
		fail_msg("%s", e.text);
}

static void test_kafka_that_is_away_costs_its_own_syncs(void **state)
{
	static const char *const topics[] = {"b.public.item", "b.public.bulk"};
	struct broker b = {.restart = restart_kafka,
			   .count_bulk = count_in_kafka};
	struct err e = {0};

	if (kafka_server_open(&kafka, NULL, &e) == ERR_NOTFOUND) {
		print_message("%s\n", e.text);
		skip();
	}
	assert_string_equal(e.text, "");
	b.process = kafka_server_broker(kafka);
	snprintf(b.address, sizeof b.address, "%s",
		 kafka_server_brokers(kafka));
	snprintf(b.connection, sizeof b.connection,
		 "  b: { type: kafka, brokers: '%s', tls: disable }\n",
		 b.address);
	reader = kafka_reader_open(b.address);
	items = json_array();
	for (size_t i = 0; i < 2; i++)
		if (kafka_reader_make_topic(reader, topics[i], 2, &e) ||
		    kafka_reader_add(reader, topics[i], STAGE_WAIT_MS, &e))
			fail_msg("%s", e.text);
	run_absence(&b, read_kafka);
	json_decref(items);
	kafka_reader_close(reader);
	kafka_server_close(kafka);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_redis_that_is_away_costs_its_own_syncs),
		cmocka_unit_test(test_kafka_that_is_away_costs_its_own_syncs),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}

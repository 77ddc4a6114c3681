/* A sync goes on where another reader of its source has stopped
 * (docs/guides/replace-debezium.md): a plain slot, a place of the binlog, and
 * Debezium itself.
 */
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench/kafka_reader.h"
#include "bench/kafka_server.h"
#include "bench/my_server.h"
#include "bench/pg_server.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

#include <jansson.h>

enum { TEXT_BYTES = 4096, OPTIONS_BYTES = 512 };

#define ITEM "CREATE TABLE item (id bigint PRIMARY KEY, n bigint)"
#define CALM "raft: { election: 1s }"

static struct rig rig;

static void open_rig(enum side_kind kind)
{
	rig_open_with(&rig, kind, SIDE_SQLITE, CALM);
	rig_run_both(&rig, ITEM);
}

/* From "a" with more options, to the connection "b" of this text. */
static int define(const char *options, const char *target, struct err *e)
{
	char text[TEXT_BYTES];

	snprintf(text, sizeof text,
		 "synod: 1\nconnections:\n%.*s%s }\n%ssyncs:\n  pair:\n    "
		 "from: a\n"
		 "    to: b\n    tables: [item]\n    initial: { load: none }\n",
		 (int)(strrchr(rig.a.yaml, '}') - rig.a.yaml), rig.a.yaml,
		 options, target);
	return work_define(rig.stage.fleet, text, e);
}

static void must_define(const char *options, const char *target)
{
	struct err e = {0};

	if (define(options, target, &e))
		stage_fail(&rig.stage, "%s", e.text);
}

static void must_refuse(const char *options, const char *why)
{
	struct err e = {0};

	if (!define(options, rig.b.yaml, &e) || !strstr(e.text, why))
		stage_fail(&rig.stage, "not refused with '%s': %s", why,
			   e.text);
}

/* Rows with keys below zero were the other reader's. */
static void wait_for_the_rest(void)
{
	acts_wait_number(
		&rig.stage, &rig.b, "SELECT count(*) FROM item",
		link_number_once(&rig.a,
				 "SELECT count(*) FROM item WHERE id > 0"));
	stage_wait_equal(
		&rig.stage, &rig.a, &rig.b,
		"SELECT count(*), sum(id), sum(n) FROM item WHERE id > 0");
}

/* -- PostgreSQL ------------------------------------------------------------ */
#define THEIR_LSN                                                       \
	"SELECT confirmed_flush_lsn - '0/0' FROM pg_replication_slots " \
	"WHERE slot_name = 'theirs'"

static void refuse_slots(void)
{
	must_refuse(", after_slot: other", "slot other does not exist");
	must_refuse(", after_slot: theirs, after_publication: part",
		    "publication part does not publish all changes");
	must_refuse(", after_slot: theirs, after_lsn: 999999999999",
		    "beyond the end");
	must_refuse(", after_slot: theirs, slot: theirs",
		    "slot and after_slot must differ");

	/* A slot is active as long as the session that made it for a time. */
	struct side_link *l = link_dial(&rig.a);
	link_must(l, "SELECT pg_create_logical_replication_slot('busy', "
		     "'pgoutput', true)");
	must_refuse(", after_slot: busy", "stop its connector first");
	side_hang_up(l);
}

static void test_postgres_goes_on_behind_a_slot(void **state)
{
	char options[OPTIONS_BYTES];

	open_rig(SIDE_POSTGRES);
	link_once(&rig.a, "CREATE TABLE noise (id bigint PRIMARY KEY);"
			  "CREATE PUBLICATION part FOR TABLE noise");
	rig_run_as_admin(&rig, 0,
			 "CREATE PUBLICATION dbz_publication FOR ALL TABLES");
	link_once(&rig.a, "SELECT pg_create_logical_replication_slot('theirs', "
			  "'pgoutput')");
	struct side_link *slow = link_dial(&rig.a);
	link_must(slow, "BEGIN; INSERT INTO item VALUES (1, 1)");
	link_once(&rig.a, "INSERT INTO item VALUES (-1, 1)");
	snprintf(options, sizeof options,
		 ", after_slot: theirs, after_lsn: %" PRId64,
		 link_number_once(&rig.a,
				  "SELECT pg_current_wal_lsn() - '0/0'"));
	link_must(slow, "COMMIT");
	side_hang_up(slow);
	link_once(&rig.a,
		  "INSERT INTO noise SELECT generate_series(1, 100);"
		  "INSERT INTO item SELECT generate_series(2, 30000), 1");
	link_once(&rig.a, "INSERT INTO noise VALUES (0)");
	const int64_t their_lsn = link_number_once(&rig.a, THEIR_LSN);
	refuse_slots();

	must_define(options, rig.b.yaml);
	acts_wait_number(&rig.stage, &rig.b, "SELECT count(*) > 0 FROM item",
			 1);
	stage_restart_owner(&rig.stage, "a/capture");
	link_once(&rig.a, "UPDATE item SET n = 2 WHERE id BETWEEN 1 AND 10");
	wait_for_the_rest();
	assert_int_equal(link_number_once(&rig.a, THEIR_LSN), their_lsn);

	/* Nothing of the other reader is needed any more. */
	rig_run_as_admin(&rig, 0,
			 "SELECT pg_drop_replication_slot('theirs');"
			 "DROP PUBLICATION dbz_publication");
	link_once(&rig.a, "INSERT INTO item VALUES (40000, 1)");
	wait_for_the_rest();
	must_define(options, rig.b.yaml);
	must_define("", rig.b.yaml);
	stage_restart_owner(&rig.stage, "a/capture");
	link_once(&rig.a, "INSERT INTO item VALUES (40001, 1)");
	wait_for_the_rest();
	for (unsigned i = 0; i < STAGE_NODES; i++)
		assert_false(stage_log_says(&rig.stage, i, "gap_found"));
	rig_finish(&rig);
}

/* -- MariaDB and MySQL ----------------------------------------------------- */
static void say_place(char options[OPTIONS_BYTES], const char *file,
		      int64_t pos)
{
	snprintf(options, OPTIONS_BYTES,
		 ", after_file: %s, after_pos: %" PRId64, file, pos);
}

/* The newest file, and its size. */
static int64_t read_place(char file[OPTIONS_BYTES / 2])
{
	struct side_link *l = link_dial(&rig.a);
	struct side_rows rows;

	assert_int_equal(side_query(l, "SHOW BINARY LOGS", &rows, NULL), 0);
	const char *last = rows.rows[rows.n - 1];
	const size_t len = strcspn(last, "|");
	snprintf(file, OPTIONS_BYTES / 2, "%.*s", (int)len, last);
	const int64_t pos = strtoll(last + len + 1, NULL, 10);
	side_rows_free(&rows);
	side_hang_up(l);
	return pos;
}

static void test_mariadb_goes_on_behind_a_place(void **state)
{
	char file[OPTIONS_BYTES / 2], options[OPTIONS_BYTES];

	open_rig(SIDE_MARIADB);
	link_once(&rig.a, "INSERT INTO item VALUES (-1, 1)");
	const int64_t pos = read_place(file);
	link_once(&rig.a, "INSERT INTO item VALUES (1, 1), (2, 1)");
	rig_run_as_admin(&rig, 0, "FLUSH BINARY LOGS");
	link_once(&rig.a, "UPDATE item SET n = 2 WHERE id = 1");
	say_place(options, "gone.000001", pos);
	must_refuse(options, "it was purged");
	say_place(options, file, pos + 1);
	must_refuse(options, "no transaction starts");

	say_place(options, file, pos);
	must_define(options, rig.b.yaml);
	wait_for_the_rest();

	/* The place counts at the first start only. */
	say_place(options, "gone.000001", pos);
	must_define(options, rig.b.yaml);
	stage_restart_owner(&rig.stage, "a/capture");
	link_once(&rig.a, "INSERT INTO item VALUES (3, 1)");
	wait_for_the_rest();
	rig_finish(&rig);
}

/* -- Debezium itself ------------------------------------------------------- */
enum { KEYS = 60, TXN_ROWS = 3, PARTITIONS = 4, ENOUGH = 300 };

static struct kafka_server *kafka;

/* Each transaction counts some rows up by one. */
static struct {
	pthread_t thread;
	struct side_link *link;
	atomic_bool is_stopped;
	int64_t n_changes; /* the thread's, until it is joined */
	struct err failure;
} writer;

static void *keep_writing(void *ctx)
{
	char sql[OPTIONS_BYTES];

	for (; !writer.is_stopped; stage_nap_ms(10)) {
		const int64_t first = writer.n_changes % KEYS;

		snprintf(sql, sizeof sql,
			 "UPDATE item SET n = n + 1 WHERE id BETWEEN %" PRId64
			 " AND %" PRId64,
			 first, first + TXN_ROWS - 1);
		if (side_run(writer.link, sql, &writer.failure))
			break;
		writer.n_changes += TXN_ROWS;
	}
	return NULL;
}

/* One that was written for Debezium, and reads on throughout. */
struct consumer {
	struct kafka_reader *reader;
	struct {
		int64_t n;
		int32_t partition;
		char key[OPTIONS_BYTES]; /* "": the row has not come yet */
	} rows[KEYS];
	int64_t n_loaded, n_changes, n_repeated, n_ours;
};

static void consume(struct consumer *c, const struct kafka_record *r)
{
	json_t *value =
		json_loadb((const char *)r->value.data, r->value.len, 0, NULL);
	json_int_t id = -1, n = -1;
	const char *op = "";

	assert_int_equal(json_unpack(value, "{s:s, s:{s:I, s:I}}", "op", &op,
				     "after", "id", &id, "n", &n),
			 0);
	assert_in_range(id, 0, KEYS - 1);
	if (!c->rows[id].key[0]) {
		assert_string_equal(op, "r");
		snprintf(c->rows[id].key, OPTIONS_BYTES, "%.*s",
			 (int)r->key.len, (const char *)r->key.data);
		c->rows[id].partition = r->partition;
		c->n_loaded++;
	} else {
		assert_string_equal(op, "u");
		assert_in_range(n, c->rows[id].n, c->rows[id].n + 1);
		*(n == c->rows[id].n ? &c->n_repeated : &c->n_changes) += 1;
	}
	assert_int_equal(bytes_compare(r->key, bytes_of_text(c->rows[id].key)),
			 0);
	assert_int_equal(r->partition, c->rows[id].partition);
	c->rows[id].n = n;
	c->n_ours += kafka_reader_header(r, "synod-id").data != NULL;
	json_decref(value);
}

static void consume_until(struct consumer *c, const int64_t *count,
			  int64_t wanted)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	struct kafka_record record;

	while (*count < wanted)
		if (kafka_reader_next(c->reader, 100, &record, NULL) > 0)
			consume(c, &record);
		else
			stage_nap_until(&rig.stage, until_ms,
					"%" PRId64 " of %" PRId64 " came",
					*count, wanted);
}

static void start_debezium(void)
{
	char own[OPTIONS_BYTES], text[TEXT_BYTES];
	struct err e = {0};

	if (rig.a.kind == SIDE_POSTGRES)
		snprintf(
			own, sizeof own,
			"connector.class=io.debezium.connector.postgresql."
			"PostgresConnector\n"
			"database.hostname=%s\ndatabase.port=%u\ndatabase.user="
			"postgres\ndatabase.dbname=app\nplugin.name=pgoutput\n",
			pg_server_host(rig.servers[0]),
			pg_server_port(rig.servers[0]));
	else
		snprintf(own, sizeof own,
			 "connector.class=io.debezium.connector.%s\n"
			 "database.hostname=%s\ndatabase.port=%u\ndatabase."
			 "user=synod\ndatabase.server.id=99\n"
			 "table.include.list=app.item\nsnapshot.locking.mode="
			 "none\n"
			 "schema.history.internal.kafka.topic=history\n"
			 "schema.history.internal.kafka.bootstrap.servers=%s\n",
			 rig.a.is_mysql ? "mysql.MySqlConnector"
					: "mariadb.MariaDbConnector",
			 my_server_host(rig.my_servers[0]),
			 my_server_port(rig.my_servers[0]),
			 kafka_server_brokers(kafka));
	snprintf(text, sizeof text,
		 "name=shop\ntopic.prefix=shop\ndatabase.password=\n%s", own);
	if (kafka_server_connect_start(kafka, text, NULL, &e))
		stage_fail(&rig.stage, "%s", e.text);
}

/* As the manual says: stop it, and copy from its offsets. */
static void stop_debezium(char options[OPTIONS_BYTES])
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	char answer[TEXT_BYTES];
	const char *file = "";
	json_int_t n = 0;

	kafka_server_connect_ask(kafka, "PUT /connectors/shop/stop", answer,
				 sizeof answer);
	while (!strstr(kafka_server_connect_ask(kafka,
						"GET /connectors/shop/status",
						answer, sizeof answer),
		       "\"tasks\":[]") ||
	       !strstr(answer, "STOPPED"))
		stage_nap_until(&rig.stage, until_ms, "it says %s", answer);
	const char *body = kafka_server_connect_ask(
		kafka, "GET /connectors/shop/offsets", answer, sizeof answer);
	json_t *all = json_loads(body, 0, NULL);
	json_t *offset = json_object_get(
		json_array_get(json_object_get(all, "offsets"), 0), "offset");

	print_message("%s\n", body);
	if (json_unpack(offset, "{s:s, s:I}", "file", &file, "pos", &n) == 0)
		say_place(options, file, n);
	else if (json_unpack(offset, "{s:I}", "lsn_commit", &n) == 0)
		snprintf(options, OPTIONS_BYTES,
			 ", after_slot: debezium, after_lsn: %lld", n);
	else
		stage_fail(&rig.stage, "no offsets");
	json_decref(all);
}

static void switch_under_load(enum side_kind kind, const char *topic)
{
	char options[OPTIONS_BYTES], target[OPTIONS_BYTES];
	static struct consumer c;
	struct err e = {0};

	int rc = kafka_server_open(&kafka, NULL, &e);
	if (rc == ERR_NOTFOUND) {
		print_message("%s\n", e.text);
		skip();
	}
	assert_string_equal(e.text, "");
	open_rig(kind);
	writer.link = link_dial(&rig.a);
	writer.n_changes = 0;
	writer.is_stopped = false;
	for (int i = 0; i < KEYS; i++)
		link_mustf(writer.link, "INSERT INTO item VALUES (%d, 0)", i);
	c = (struct consumer){
		.reader = kafka_reader_open(kafka_server_brokers(kafka))};
	assert_int_equal(
		kafka_reader_make_topic(c.reader, topic, PARTITIONS, NULL), 0);
	assert_int_equal(kafka_reader_add(c.reader, topic, STAGE_WAIT_MS, NULL),
			 0);
	start_debezium();
	consume_until(&c, &c.n_loaded, KEYS);
	assert_int_equal(
		pthread_create(&writer.thread, NULL, keep_writing, NULL), 0);
	consume_until(&c, &c.n_changes, ENOUGH);
	if (kind == SIDE_POSTGRES)
		must_refuse(", after_slot: debezium", "is still active");

	stop_debezium(options);
	kafka_server_connect_stop(kafka);
	snprintf(target, sizeof target,
		 "  b: { type: kafka, brokers: '%s', tls: disable, prefix: "
		 "shop }\n",
		 kafka_server_brokers(kafka));
	must_define(options, target);
	consume_until(&c, &c.n_ours, ENOUGH);
	stage_restart_owner(&rig.stage, "a/capture");
	consume_until(&c, &c.n_ours, c.n_ours + ENOUGH);
	writer.is_stopped = true;
	pthread_join(writer.thread, NULL);

	assert_string_equal(writer.failure.text, "");
	consume_until(&c, &c.n_changes, writer.n_changes);
	print_message("%" PRId64 " changes, %" PRId64 " of ours, %" PRId64
		      " repeated\n",
		      c.n_changes, c.n_ours, c.n_repeated);
	assert_in_range(c.n_repeated, 0, TXN_ROWS);
	side_hang_up(writer.link);
	kafka_reader_close(c.reader);
	rig_finish(&rig);
}

static void test_debezium_is_replaced_at_postgres(void **state)
{
	switch_under_load(SIDE_POSTGRES, "shop.public.item");
}

static void test_debezium_is_replaced_at_mariadb(void **state)
{
	switch_under_load(SIDE_MARIADB, "shop.app.item");
}

static int end_kafka(void **state)
{
	kafka_server_close(kafka);
	kafka = NULL;
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_postgres_goes_on_behind_a_slot),
		cmocka_unit_test(test_mariadb_goes_on_behind_a_place),
		cmocka_unit_test_teardown(test_debezium_is_replaced_at_postgres,
					  end_kafka),
		cmocka_unit_test_teardown(test_debezium_is_replaced_at_mariadb,
					  end_kafka),
	};

	if (getenv("SYNOD_TEST"))
		cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}

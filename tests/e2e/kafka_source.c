#include "tests/e2e/kafka_source.h"

#include <stdio.h>

#include "connectors/kafka/client.h"
#include "connectors/kafka/position.h"
#include "connectors/kafka/topic.h"
#include "proto/level.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/kafka_peer.h"
#include "tests/e2e/kafka_rig.h"
#include "tests/e2e/rig.h"
#include "tests/unit/unit.h"

#define TOPIC "erp.prices"

enum { TEXT_BYTES = 256, N_ROUND = 300, N_KILLS = 2 };

static struct stage stage;
static struct side crm;
static rd_kafka_t *writer;
static int n_rows;

static void define(const char *lost)
{
	stage_definef(&stage,
		      "synod: 1\nconnections:\n%s"
		      "  bus: { type: kafka, brokers: '%s', format: row, "
		      "start: earliest, lost: %s }\n"
		      "syncs:\n  prices:\n    from: bus\n    to: crm\n"
		      "    tables:\n      - bus: " TOPIC
		      "\n        crm: price\n"
		      "        key: { bus: sku, crm: sku }\n"
		      "        fields: [sku, { bus: netto, crm: price }]\n",
		      crm.yaml, kafka_peer_brokers(), lost);
}

/* Rows of their own, in one transaction. Those of one that is aborted have
 * negative keys. */
static void write_round(int first_partition, int n_partitions, bool is_aborted)
{
	char value[TEXT_BYTES];

	assert_null(rd_kafka_begin_transaction(writer));
	for (int i = 1; i <= N_ROUND; i++) {
		int sku = is_aborted ? -i : ++n_rows;

		snprintf(value, sizeof value, "{\"sku\":%d,\"netto\":%d}", sku,
			 2 * sku);
		kafka_peer_put(writer, TOPIC,
			       first_partition + i % n_partitions, NULL, value);
	}
	assert_ok(rd_kafka_flush(writer, STAGE_WAIT_MS));
	assert_null(is_aborted ? rd_kafka_abort_transaction(writer, -1)
			       : rd_kafka_commit_transaction(writer, -1));
}

/* A trigger counts each write, so that a repetition shows. */
static void wait_rows(int n)
{
	acts_wait_number(&stage, &crm,
			 "SELECT count(*) FROM price WHERE price = 2 * sku", n);
	acts_wait_number(&stage, &crm, "SELECT count(*) FROM written", n);
}

static void add_partition(void)
{
	rd_kafka_queue_t *queue = rd_kafka_queue_new(writer);
	rd_kafka_NewPartitions_t *wish =
		rd_kafka_NewPartitions_new(TOPIC, 4, NULL, 0);
	int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS, low, high;

	rd_kafka_CreatePartitions(writer, &wish, 1, NULL, queue);
	kafka_peer_await(queue);
	rd_kafka_NewPartitions_destroy(wish);
	rd_kafka_destroy(writer);
	writer = kafka_peer_client("transactional.id", "erp");
	while (rd_kafka_query_watermark_offsets(writer, TOPIC, 3, &low, &high,
						1000))
		stage_nap_until(&stage, until_ms, "no new partition");
	assert_null(rd_kafka_init_transactions(writer, STAGE_WAIT_MS));
}

static void expire_first_partition(void)
{
	rd_kafka_queue_t *queue = rd_kafka_queue_new(writer);
	rd_kafka_topic_partition_list_t *list =
		rd_kafka_topic_partition_list_new(1);

	rd_kafka_topic_partition_list_add(list, TOPIC, 0)->offset =
		RD_KAFKA_OFFSET_END;
	rd_kafka_DeleteRecords_t *wish = rd_kafka_DeleteRecords_new(list);
	rd_kafka_DeleteRecords(writer, &wish, 1, NULL, queue);
	kafka_peer_await(queue);
	rd_kafka_DeleteRecords_destroy(wish);
	rd_kafka_topic_partition_list_destroy(list);
}

static void lose_a_round(void)
{
	stage_kill_all(&stage);
	write_round(0, 1, false);
	expire_first_partition();
	write_round(0, 4, false);
	stage_start_all(&stage);
	stage_wait_ready(&stage);

	acts_wait_view(&stage,
		       &(struct acts_view){"prices", "", "set lost: skip", ""});
	wait_rows(n_rows - 2 * N_ROUND);
	define("skip");

	wait_rows(n_rows - N_ROUND);
	acts_wait_event(&stage, "gap_left");
}

void test_topic_becomes_rows_through_kills_and_a_gap(void **state)
{
	kafka_peer_make_topic(TOPIC);
	writer = kafka_peer_client("transactional.id", "erp");
	assert_null(rd_kafka_init_transactions(writer, STAGE_WAIT_MS));
	stage_open(&stage);
	side_sqlite(&crm, "crm", fleet_dir(stage.fleet));
	link_once(&crm,
		  "CREATE TABLE price (sku INTEGER PRIMARY KEY, price INTEGER);"
		  "CREATE TABLE written (sku INTEGER);"
		  "CREATE TRIGGER w BEFORE INSERT ON price BEGIN "
		  "INSERT INTO written VALUES (new.sku); END");
	write_round(0, 3, false);
	define("stop");

	for (int i = 0; i < N_KILLS; i++) {
		write_round(0, 3, true);
		write_round(0, 3, false);
		wait_rows(n_rows);
		write_round(0, 3, false);
		stage_restart_owner(&stage, "bus/capture");
	}
	wait_rows(n_rows);
	add_partition();
	write_round(3, 1, false);
	wait_rows(n_rows);
	lose_a_round();

	assert_null(rd_kafka_begin_transaction(writer));
	kafka_peer_put(writer, TOPIC, 1, NULL, "no JSON");
	assert_null(rd_kafka_commit_transaction(writer, -1));
	write_round(0, 4, false);
	acts_wait_letters(&stage, 1);
	wait_rows(n_rows - N_ROUND);
	acts_wait_metric_from(
		&stage, "synod_capture_messages_total{side=\"bus\"}", N_ROUND);
	acts_wait_metric(&stage, "synod_capture_waiting_messages{side=\"bus\"}",
			 0);
	rd_kafka_destroy(writer);
	stage_close(&stage);
}

/* -- a topic that is made anew ----------------------------------------------
 */
static struct {
	char topic[TEXT_BYTES];
	struct kafka_rig rig;
	Synod__Definition__Side side;
	struct connector_table table;
	struct capture_handle *h;
	struct value_buf position;
	int n_losses; /* that were told as events */
	int n_notices;
} the;

/* n records, and the marker of their transaction. A time of 0 is now. */
static void end_records(int n, int64_t time_ms,
			rd_kafka_error_t *(*end)(rd_kafka_t *, int))
{
	static char value[] = "{\"id\":1,\"note\":\"a\"}";
	rd_kafka_t *rk = kafka_peer_client("transactional.id", "anew");

	assert_null(rd_kafka_init_transactions(rk, STAGE_WAIT_MS));
	assert_null(rd_kafka_begin_transaction(rk));
	for (int i = 0; i < n; i++)
		assert_ok(rd_kafka_producev(rk, RD_KAFKA_VTYPE_TOPIC, the.topic,
					    RD_KAFKA_VTYPE_PARTITION, 0,
					    RD_KAFKA_VTYPE_TIMESTAMP, time_ms,
					    RD_KAFKA_VTYPE_KEY, "1", (size_t)1,
					    RD_KAFKA_VTYPE_VALUE, value,
					    strlen(value), RD_KAFKA_VTYPE_END));
	assert_ok(rd_kafka_flush(rk, STAGE_WAIT_MS));
	assert_null(end(rk, -1));
	rd_kafka_destroy(rk);
}

static void write_records(int n, int64_t time_ms)
{
	end_records(n, time_ms, rd_kafka_commit_transaction);
}

static void make_anew(void)
{
	kafka_peer_delete_topic(the.topic);
	kafka_peer_make_topic(the.topic);
}

static void note_event(void *ctx, const char *type, const struct err *what)
{
	the.n_losses += strcmp(type, "messages_lost") == 0;
}

static void note_notice(void *ctx, uint32_t table_id, const char *text)
{
	the.n_notices += strstr(text, "deleted rows may remain") != NULL;
}

static void choose_topic(const char *topic)
{
	memset(&the, 0, sizeof the);
	snprintf(the.topic, sizeof the.topic, "%s", topic);
	kafka_rig_init(&the.rig, kafka_peer_brokers(), the.topic);
	the.side = *the.rig.setup.tables->side;
	the.side.table = the.topic;
	the.table = (struct connector_table){the.rig.setup.tables->table,
					     &the.side, .wants_load = true};
}

static int start_reading(const char *lost)
{
	const struct capture_setup setup = {.target = the.rig.setup.target,
					    .tables = &the.table,
					    .n_tables = 1,
					    .level = LEVEL_NOW,
					    .callbacks.event = note_event,
					    .callbacks.report_loss =
						    note_notice};

	kafka_capture_close(the.h);
	kafka_rig_set(&the.rig, "lost", lost);
	assert_ok(kafka_capture_open(&setup, &the.h, NULL));
	return kafka_capture_start(the.h, value_buf_view(&the.position),
				   &the.rig.e);
}

static bool has_landmark(void)
{
	struct kafka_position p = {0};

	assert_ok(kafka_position_read(&p, value_buf_view(&the.position), NULL));
	bool has = p.n && p.marks[0].partitions[0].landmark > 0;
	kafka_position_clear(&p);
	return has;
}

/* As a task would, until n rows have come and the position has a landmark.
 * Gives how many came, or the error. */
static int read_rows(uint32_t n)
{
	int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	struct value_buf to = {0};
	struct change_writer w;
	int rc = 0;

	change_writer_init(&w);
	while (rc == 0 && (w.n_changes < n || !has_landmark())) {
		assert_true(stage_now_ms() < until_ms);
		to.len = 0;
		rc = kafka_capture_poll(the.h, SIZE_MAX, KAFKA_STEP_MS, &w, &to,
					&the.rig.e);
		if (rc == 0)
			value_buf_set(&the.position, value_buf_view(&to));
		while (rc == ERR_BUSY && stage_now_ms() < until_ms)
			rc = kafka_capture_start(the.h,
						 value_buf_view(&the.position),
						 &the.rig.e);
	}
	rc = rc ? rc : (int)w.n_changes;
	change_writer_free(&w);
	value_buf_free(&to);
	return rc;
}

void test_topic_that_was_made_anew_is_noticed(void **state)
{
	choose_topic("anew");
	kafka_peer_make_topic(the.topic);
	write_records(3, 0);
	assert_ok(start_reading("stop"));
	assert_int_equal(read_rows(3), 3);
	write_records(1, 0);
	assert_ok(start_reading("stop"));
	assert_int_equal(read_rows(1), 1);

	/* A marker stands where the last record stood. */
	make_anew();
	write_records(4, 0);
	write_records(5, 0);
	assert_int_equal(start_reading("stop"), ERR_NOTFOUND);
	assert_contains(the.rig.e.text,
			"partition 0 no longer has the records");
	assert_ok(start_reading("skip"));
	assert_int_equal(read_rows(9), 9);

	/* Its records are older than those that were read. */
	make_anew();
	write_records(20, connector_wall_us() / 1000 - 3600000);
	assert_ok(start_reading("stop"));
	assert_int_equal(read_rows(1), ERR_NOTFOUND);
	assert_ok(start_reading("skip"));
	assert_int_equal(read_rows(20), 20);

	/* Under a reader that runs. */
	assert_ok(start_reading("stop"));
	write_records(1, 0);
	assert_int_equal(read_rows(1), 1);
	make_anew();
	write_records(40, 0);
	assert_int_equal(read_rows(UINT32_MAX), ERR_NOTFOUND);
	kafka_capture_close(the.h);
	value_buf_free(&the.position);
}

static void choose_compacted_topic(const char *topic, const char *retention_ms)
{
	const struct kafka_setting settings[] = {
		{"cleanup.policy", "compact"},
		{"delete.retention.ms", retention_ms},
		{NULL, NULL}};

	choose_topic(topic);
	const struct option_source o = kafka_options(&the.rig.setup.target);
	struct kafka_client c = {.options = &o};
	assert_ok(kafka_client_open(&c, NULL, NULL));
	assert_ok(kafka_topic_provide(&c, &(struct kafka_topic){.name = topic},
				      settings, NULL));
	kafka_client_close(&c);
}

/* Of a reader that is away while a compacted topic gets a hole. A marker makes
 * that at once, where the cleaner would take a minute. */
static int losses_of(const char *topic, const char *retention_ms)
{
	choose_compacted_topic(topic, retention_ms);
	write_records(1, 0);
	write_records(1, 0);
	assert_ok(start_reading("stop"));
	assert_int_equal(read_rows(2), 2);
	assert_int_equal(the.n_losses, 0);

	for (int i = 0; i < 3; i++)
		write_records(1, 0);
	assert_ok(start_reading("stop"));
	assert_int_equal(read_rows(3), 3);
	kafka_capture_close(the.h);
	value_buf_free(&the.position);
	assert_int_equal(the.n_notices, the.n_losses);
	return the.n_losses;
}

void test_tombstones_that_may_have_gone_are_told(void **state)
{
	assert_int_equal(losses_of("brief", "1"), 1);
	assert_int_equal(losses_of("lasting", "86400000"), 0);
}

/* The last record is older than a tombstone can be, but the reader was away
 * only for a moment. */
void test_restart_on_an_idle_topic_loses_no_tombstones(void **state)
{
	enum { TWO_DAYS_MS = 2 * 24 * 3600 * 1000 };

	choose_compacted_topic("idle", "86400000");
	write_records(1, connector_wall_us() / 1000 - TWO_DAYS_MS);
	assert_ok(start_reading("stop"));
	assert_int_equal(read_rows(1), 1);

	end_records(1, 0, rd_kafka_abort_transaction);
	write_records(1, 0);
	assert_ok(start_reading("stop"));
	assert_int_equal(read_rows(1), 1);

	assert_int_equal(the.n_notices, 0);
	kafka_capture_close(the.h);
	value_buf_free(&the.position);
}

/* -- a copy through Kafka -------------------------------------------------- */
#define COPY_TOPIC "copy.public.doc"

static void define_copy(struct rig *r, const char *more)
{
	stage_definef(
		&r->stage,
		"synod: 1\nconnections:\n%s%s"
		"  out: { type: kafka, brokers: '%s', prefix: copy, "
		"truncates: true, schemas: true }\n"
		"  in: { type: kafka, brokers: '%s' }\n"
		"syncs:\n  there: { from: a, to: out, tables: [public.doc] }\n"
		"  back: { from: in, to: b, tables: [{ in: " COPY_TOPIC
		", b: public.doc }] }\n%s",
		r->a.yaml, r->b.yaml, kafka_peer_brokers(),
		kafka_peer_brokers(), more);
	stage_wait_running(&r->stage);
}

static void grow_copy_topic(void)
{
	rd_kafka_t *rk = kafka_peer_client("client.id", "admin");
	rd_kafka_queue_t *queue = rd_kafka_queue_new(rk);
	rd_kafka_NewPartitions_t *wish =
		rd_kafka_NewPartitions_new(COPY_TOPIC, 5, NULL, 0);

	rd_kafka_CreatePartitions(rk, &wish, 1, NULL, queue);
	kafka_peer_await(queue);
	rd_kafka_NewPartitions_destroy(wish);
	rd_kafka_destroy(rk);
}

void test_table_copied_through_topics_ends_equal(void **state)
{
	static const char rows[] =
		"SELECT id, md5(doc::text) FROM doc ORDER BY id";
	struct rig r;

	kafka_peer_make_topic(COPY_TOPIC);
	rig_open(&r, SIDE_POSTGRES, SIDE_POSTGRES);
	rig_run_both(&r, "CREATE TABLE doc (id int PRIMARY KEY, n int, "
			 "whole bigint[], reals float8[])");
	link_once(&r.a, "INSERT INTO doc SELECT generate_series(1, 50), 0");
	define_copy(&r, "");
	rig_wait_equal(&r, rows);

	link_once(&r.a, "UPDATE doc SET n = 1; TRUNCATE doc;"
			"INSERT INTO doc SELECT generate_series(26, 75), 2;"
			"INSERT INTO doc SELECT id, 2, array_agg(hashint4(g)), "
			"array_agg(hashint4(g)) FROM generate_series(1, 4) id, "
			"generate_series(1, 3000) g GROUP BY id");
	link_once(&r.a, "UPDATE doc SET n = 3 WHERE id < 5;"
			"UPDATE doc SET id = id + 100, n = 4 WHERE id < 5;"
			"INSERT INTO doc VALUES (1, 5), (2, 5)");
	rig_wait_equal(&r, rows);

	/* Keys move to other partitions, and a new reader gets all history. */
	grow_copy_topic();
	stage_restart_owner(&r.stage, "there/out/apply");
	link_once(&r.a, "UPDATE doc SET n = 6");
	rig_wait_equal(&r, rows);
	link_once(&r.b, "CREATE TABLE public.late (LIKE doc INCLUDING ALL)");
	define_copy(&r, "  late: { from: in, to: b, tables: [{ in: " COPY_TOPIC
			", b: public.late }] }\n");

	acts_wait_number(&r.stage, &r.b,
			 "SELECT count(*) FROM late JOIN doc USING (id) "
			 "WHERE late::text = doc::text",
			 56);
	assert_int_equal(link_number_once(&r.b, "SELECT count(*) FROM late"),
			 56);
	acts_wait_letters(&r.stage, 0);
	rig_close(&r);
}

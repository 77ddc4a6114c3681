#include "tests/e2e/kafka_source.h"

#include <stdio.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/kafka_peer.h"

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
	rd_kafka_destroy(writer);
	stage_close(&stage);
}

/* Kafka as a target and as a source: with Apache's broker, one for all cases,
 * and with librdkafka's mock for errors that a broker does not make on demand.
 */
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include <librdkafka/rdkafka.h>
#include <librdkafka/rdkafka_mock.h>

#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "tests/e2e/kafka_operator.h"
#include "tests/e2e/kafka_peer.h"
#include "tests/e2e/kafka_rig.h"
#include "tests/e2e/kafka_source.h"
#include "tests/e2e/ordeal.h"
#include "tests/unit/unit.h"

#define ROWS(...) ((struct kafka_rows){__VA_ARGS__})

enum { TEXT_BYTES = 1024, API_PRODUCE = 0, API_INIT = 22, API_END = 26 };

static const char *const deliveries[] = {"transactions", "quick"};

/* -- the target by itself -------------------------------------------------- */
static void test_older_owner_writes_nothing(void **state)
{
	struct kafka_rig old, new;

	kafka_rig_init(&old, kafka_peer_brokers(), "fenced");
	kafka_rig_init(&new, kafka_peer_brokers(), "fenced");
	assert_ok(kafka_rig_open(&old, 1));
	assert_ok(kafka_rig_write(&old, ROWS(.first = 1, .last = 10)));

	assert_ok(kafka_rig_open(&new, 2));
	assert_int_equal(new.applied, 1);
	assert_int_equal(kafka_rig_write(&old, ROWS(.first = 11, .last = 20)),
			 ERR_NETWORK);
	assert_int_equal(kafka_rig_open(&old, 1), ERR_FENCED);
	/* That attempt took the ids from the right owner, who opens anew. */
	assert_int_equal(kafka_rig_write(&new, ROWS(.first = 11, .last = 20)),
			 ERR_NETWORK);
	assert_ok(kafka_rig_open(&new, 2));
	assert_ok(kafka_rig_write(&new, ROWS(.first = 11, .last = 20)));

	kafka_rig_expect(&new, 20, 0);
	kafka_rig_close(&new);
	assert_ok(connector_kafka.forget(&new.setup.target, new.setup.task_id,
					 &new.e));
	assert_ok(kafka_rig_open(&new, 1));
	assert_int_equal(new.applied, 0);
	assert_ok(kafka_rig_write(&new, ROWS(.first = 1, .last = 1)));
	assert_ok(kafka_rig_open(&new, 1));
	assert_int_equal(new.applied, 1);
	kafka_rig_close(&new);
}

static void *abort_soon(void *rk)
{
	stage_nap_ms(1000);
	return rd_kafka_abort_transaction(rk, -1);
}

static void test_checkpoint_is_read_behind_an_open_transaction(void **state)
{
	rd_kafka_t *other = kafka_peer_client("transactional.id", "other");
	struct kafka_rig r;
	pthread_t thread;

	kafka_rig_init(&r, kafka_peer_brokers(), "hidden");
	assert_ok(kafka_rig_open(&r, 1));
	assert_null(rd_kafka_init_transactions(other, STAGE_WAIT_MS));
	assert_null(rd_kafka_begin_transaction(other));
	kafka_peer_put(other, "_synod_checkpoint", 0, "other", "task");
	assert_ok(rd_kafka_flush(other, STAGE_WAIT_MS));
	assert_ok(kafka_rig_write(&r, ROWS(.first = 1, .last = 1)));

	assert_ok(pthread_create(&thread, NULL, abort_soon, other));
	assert_ok(kafka_rig_open(&r, 2));

	assert_int_equal(r.applied, 1);
	pthread_join(thread, NULL);
	rd_kafka_destroy(other);
	kafka_rig_close(&r);
}

/* Each pair of deliveries: that of the old owner, and that of the new one. */
static void test_half_a_group_is_not_written_twice(void **state)
{
	static const char *const topics[] = {"half0", "half1", "half2",
					     "half3"};

	for (size_t i = 0; i < 4; i++) {
		struct kafka_rig old, new;

		kafka_rig_init(&old, kafka_peer_brokers(), topics[i]);
		kafka_rig_init(&new, kafka_peer_brokers(), topics[i]);
		kafka_rig_set(&old, "delivery", deliveries[i / 2]);
		kafka_rig_set(&new, "delivery", deliveries[i % 2]);
		kafka_rig_set(&new, "compression", i % 2 ? "zstd" : "lz4");
		assert_ok(kafka_rig_open(&old, 1));
		assert_ok(kafka_rig_write(
			&old, ROWS(.first = 1, .last = 9, .goes_on = true)));
		assert_ok(kafka_rig_write(
			&old, ROWS(.first = 10, .last = 500, .goes_on = true)));

		assert_ok(kafka_rig_open(&new, 2));
		assert_int_equal(new.applied, 0);
		assert_ok(kafka_rig_write(&new, ROWS(.first = 1, .last = 900)));

		kafka_rig_expect(&new, 900, 0);
		kafka_rig_close(&old);
		kafka_rig_close(&new);
	}
}

static void lower_limit(const char *topic)
{
	rd_kafka_t *rk = kafka_peer_client("client.id", "admin");
	rd_kafka_queue_t *queue = rd_kafka_queue_new(rk);
	rd_kafka_ConfigResource_t *wish =
		rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC, topic);

	rd_kafka_ConfigResource_set_config(wish, "max.message.bytes", "20000");
	rd_kafka_AlterConfigs(rk, &wish, 1, NULL, queue);
	kafka_peer_await(queue);
	rd_kafka_ConfigResource_destroy(wish);
	rd_kafka_destroy(rk);
}

static void test_too_large_a_message_costs_its_row(void **state)
{
	static const char *const topics[] = {"large0", "large1"};

	for (size_t i = 0; i < 2; i++) {
		struct kafka_rows rows = {.first = 1,
					  .last = 200,
					  .large = 50,
					  .large_bytes = 30000};
		struct kafka_rig r;

		kafka_rig_init(&r, kafka_peer_brokers(), topics[i]);
		kafka_rig_set(&r, "delivery", deliveries[i]);
		assert_ok(kafka_rig_open(&r, 1));
		lower_limit(topics[i]);
		/* It gives the broker the time to take the setting. */
		assert_string_equal(kafka_rig_check(&r, true), "");

		assert_int_equal(kafka_rig_write(&r, rows), ERR_DATA);
		assert_int_equal(r.rejects.n, 1);
		assert_int_equal(r.rejects.list[0].row, 49);
		assert_contains(r.rejects.list[0].text, "max.message.bytes");
		rows.left_out = 50;
		assert_ok(kafka_rig_write(&r, rows));

		kafka_rig_expect(&r, 200, 50);
		kafka_rig_close(&r);
	}
}

static void test_plan_refuses_what_would_split_a_key(void **state)
{
	static const struct {
		const char *topic, *key, *partitioner, *refusal;
	} writers[] = {{"java", "{\"id\":%d}", "murmur2_random", ""},
		       {"blank", "{\"id\": %d}", "murmur2_random",
			"it has `{\"id\": "},
		       {"text", "{\"id\":\"%d\"}", "murmur2_random",
			"keys in a different format"},
		       {"crc", "{\"id\":%d}", "consistent_random",
			"is not partitioned like"}};
	struct kafka_rig r;

	for (size_t i = 0; i < sizeof writers / sizeof writers[0]; i++) {
		rd_kafka_t *rk = kafka_peer_client("partitioner",
						   writers[i].partitioner);
		const char *form = writers[i].key, *hole = strchr(form, '%');
		char key[TEXT_BYTES];

		kafka_peer_make_topic(writers[i].topic);
		for (int id = 100; id < 125; id++) {
			snprintf(key, sizeof key, "%.*s%d%s",
				 (int)(hole - form), form, id, hole + 2);
			kafka_peer_put(rk, writers[i].topic,
				       RD_KAFKA_PARTITION_UA, key, "{}");
		}
		assert_ok(rd_kafka_flush(rk, STAGE_WAIT_MS));
		rd_kafka_destroy(rk);
		kafka_rig_init(&r, kafka_peer_brokers(), writers[i].topic);

		assert_contains(kafka_rig_check(&r, true), writers[i].refusal);
		assert_int_equal(r.text[0] != 0, i != 0);
	}
	kafka_rig_set(&r, "keys", "ignore");
	assert_string_equal(kafka_rig_check(&r, true), "");
	kafka_rig_set(&r, "delivery", "quick");
	assert_contains(kafka_rig_check(&r, false),
			"quick can duplicate a message");
	kafka_rig_set(&r, "checkpoints", "java");
	assert_contains(kafka_rig_check(&r, true), "cleanup.policy");
	kafka_rig_set(&r, "topic", "missing");
	kafka_rig_set(&r, "replicas", "3");
	assert_contains(kafka_rig_check(&r, true), "option replicas");
}

static int try_connection(struct kafka_rig *r)
{
	return connector_kafka.test(&r->setup.target, r->text, sizeof r->text,
				    &r->e);
}

static void test_login_is_verified_both_ways(void **state)
{
	char ca[TEXT_BYTES];
	struct kafka_rig r;

	kafka_rig_init(&r, kafka_peer_brokers(), "secure");
	snprintf(ca, sizeof ca, "%s/ca.pem", kafka_peer_files()->dir.path);
	kafka_rig_set(&r, "brokers", kafka_server_secure(kafka_peer_server()));
	kafka_rig_set(&r, "user", "synod");
	kafka_rig_set(&r, "password", "barley");

	assert_int_equal(try_connection(&r), ERR_TLS);
	assert_contains(r.e.text, "set `ca` to its CA");
	kafka_rig_set(&r, "ca", ca);
	assert_int_equal(try_connection(&r), ERR_PERMISSION);
	assert_lacks(r.e.text, "barley");
	kafka_rig_set(&r, "password", "sesame");
	assert_ok(try_connection(&r));
	assert_ok(kafka_rig_open(&r, 1));
	assert_ok(kafka_rig_write(&r, ROWS(.first = 1, .last = 3)));
	kafka_rig_close(&r);

	kafka_rig_set(&r, "brokers", kafka_peer_brokers());
	assert_int_equal(try_connection(&r), ERR_TLS);
	assert_contains(r.e.text, "its TLS port");

	snprintf(ca, sizeof ca, "127.0.0.1:%u", kafka_peer_files()->port);
	kafka_rig_init(&r, ca, "nobody");
	assert_int_equal(try_connection(&r), ERR_NETWORK);
	assert_contains(r.e.text, "refused");
}

static void test_write_to_a_frozen_broker_can_be_interrupted(void **state)
{
	struct kafka_rig r;

	kafka_rig_init(&r, kafka_peer_brokers(), "frozen");
	assert_ok(kafka_rig_open(&r, 1));
	process_signal(kafka_server_broker(kafka_peer_server()), SIGSTOP);

	/* More than the queue holds. */
	connector_kafka.apply.interrupt(r.handle);
	int rc = kafka_rig_write(&r, ROWS(.first = 1, .last = 150000));
	kafka_rig_close(&r);
	process_signal(kafka_server_broker(kafka_peer_server()), SIGCONT);

	assert_int_equal(rc, ERR_CLOSED);
	assert_ok(kafka_rig_open(&r, 1));
	kafka_rig_expect(&r, 0, 0);
	kafka_rig_close(&r);
}

static void test_errors_of_a_broker_have_their_classes(void **state)
{
#define CODE(name) RD_KAFKA_RESP_ERR_##name
	static const struct {
		int16_t api;
		rd_kafka_resp_err_t code;
		size_t n;
		int class;
	} faults[] = {{API_PRODUCE, CODE(NOT_ENOUGH_REPLICAS), 2, 0},
		      {API_PRODUCE, CODE(TOPIC_AUTHORIZATION_FAILED), 1,
		       ERR_PERMISSION},
		      {API_PRODUCE, CODE(INVALID_RECORD), 1, 0},
		      {API_END, CODE(CONCURRENT_TRANSACTIONS), 2, 0},
		      {API_END, CODE(PRODUCER_FENCED), 1, ERR_NETWORK},
		      {API_END, CODE(UNKNOWN), 1, ERR_BUSY},
		      {API_INIT, CODE(TRANSACTIONAL_ID_AUTHORIZATION_FAILED), 1,
		       ERR_PERMISSION}};
	rd_kafka_t *rk = kafka_peer_client("test.mock.num.brokers", "1");
	rd_kafka_mock_cluster_t *mock = rd_kafka_handle_mock_cluster(rk);
	struct kafka_rig r;

	rd_kafka_mock_topic_create(mock, "mock", 1, 1);
	rd_kafka_mock_topic_create(mock, "_synod_checkpoint", 1, 1);
	kafka_rig_init(&r, rd_kafka_mock_cluster_bootstraps(mock), "mock");
	for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++) {
		const rd_kafka_resp_err_t codes[] = {faults[i].code,
						     faults[i].code};

		if (!r.handle || faults[i - 1].class)
			assert_ok(kafka_rig_open(&r, 1));
		rd_kafka_mock_push_request_errors_array(mock, faults[i].api,
							faults[i].n, codes);
		assert_int_equal(faults[i].api == API_INIT
					 ? kafka_rig_open(&r, 1)
					 : kafka_rig_write(&r, ROWS(.first = 1,
								    .last = 2)),
				 faults[i].class);
	}
	kafka_rig_close(&r);
	rd_kafka_destroy(rk);
}

/* -- with nodes ------------------------------------------------------------ */
/* One consumer reads on, and all that it has read is told each time. */
struct consumer {
	const char *topic;
	struct kafka_reader *reader;
	struct value_buf heard; /* ids and values in turn */
};

static void read_topic(void *ctx, struct ordeal *o)
{
	enum { READ_MS = 50 };
	struct consumer *c = ctx;
	struct kafka_record record;
	char id[TEXT_BYTES];

	if (!c->reader) {
		c->reader = kafka_reader_open(kafka_peer_brokers());
		assert_ok(kafka_reader_add(c->reader, c->topic, STAGE_WAIT_MS,
					   NULL));
	}
	for (int64_t until_ms = stage_now_ms() + READ_MS;
	     stage_now_ms() < until_ms &&
	     kafka_reader_next(c->reader, READ_MS, &record, NULL) > 0;) {
		value_buf_bytes(&c->heard,
				kafka_reader_header(&record, "synod-id"));
		value_buf_bytes(&c->heard, record.value);
	}
	for (struct value_reader r = value_reader(value_buf_view(&c->heard));
	     r.at < r.end;) {
		struct bytes header = value_read_bytes(&r);
		struct bytes value = value_read_bytes(&r);

		snprintf(id, sizeof id, "%.*s", (int)header.len, header.data);
		ordeal_message(o, id, value.data, value.len);
	}
}

static void restart_broker(void *ctx, struct ordeal *o)
{
	process_kill(kafka_server_broker(kafka_peer_server()));
	assert_ok(kafka_server_start(kafka_peer_server(), NULL));
}

static void run_ordeal(const char *delivery, enum ordeal_promise promise)
{
	char connection[TEXT_BYTES];
	struct consumer c = {.topic = delivery};

	snprintf(connection, sizeof connection,
		 "  b: {type: kafka, brokers: '%s', delivery: %s, topic: %s, "
		 "partitions: 3}\n",
		 kafka_peer_brokers(), delivery, delivery);
	ordeal_run(&(struct ordeal_spec){
		.connection = connection,
		.promise = promise,
		.read = read_topic,
		.disturb = getenv("SYNOD_KILLS") ? restart_broker : NULL,
		.ctx = &c});
	kafka_reader_close(c.reader);
	value_buf_free(&c.heard);
}

static void test_ordeal_with_transactions(void **state)
{
	run_ordeal("transactions", ORDEAL_ONCE);
}

static void test_ordeal_of_quick(void **state)
{
	run_ordeal("quick", ORDEAL_MAY_REPEAT);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_errors_of_a_broker_have_their_classes),
		cmocka_unit_test(test_older_owner_writes_nothing),
		cmocka_unit_test(
			test_checkpoint_is_read_behind_an_open_transaction),
		cmocka_unit_test(test_half_a_group_is_not_written_twice),
		cmocka_unit_test(test_too_large_a_message_costs_its_row),
		cmocka_unit_test(test_plan_refuses_what_would_split_a_key),
		cmocka_unit_test(test_login_is_verified_both_ways),
		cmocka_unit_test(
			test_write_to_a_frozen_broker_can_be_interrupted),
		cmocka_unit_test(
			test_topic_becomes_rows_through_kills_and_a_gap),
		cmocka_unit_test(test_table_copied_through_topics_ends_equal),
		cmocka_unit_test(test_ordeal_with_transactions),
		cmocka_unit_test(test_ordeal_of_quick),
	};

	const struct CMUnitTest nightly[] = {
		cmocka_unit_test(test_plan_names_each_right_that_is_missing),
		cmocka_unit_test(test_deleted_topic_is_not_made_anew_unasked),
		cmocka_unit_test(test_deleted_checkpoint_repeats_nothing),
		cmocka_unit_test(test_topic_that_was_made_anew_is_noticed),
		cmocka_unit_test(test_tombstones_that_may_have_gone_are_told),
		cmocka_unit_test(
			test_restart_on_an_idle_topic_loses_no_tombstones),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	if (getenv("SYNOD_OPERATOR"))
		return cmocka_run_group_tests(nightly, NULL, kafka_peer_end);
	return cmocka_run_group_tests(tests, NULL, kafka_peer_end);
}

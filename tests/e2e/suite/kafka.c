/* The adapter of Kafka: one real broker. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "bench/kafka_reader.h"
#include "bench/kafka_server.h"
#include "tests/e2e/suite/suite.h"

#include <librdkafka/rdkafka.h>

#define TOPIC "shop.item"

enum { N_PARTITIONS = 3, QUIET_MS = 300 };

static struct kafka_server *server;
static struct kafka_reader *reader;
/* What the reader has given so far: it goes on, and each read tells all. */
static struct blob **values;
static size_t n_values, cap_values;

static void prepare_broker(struct suite *s)
{
	const struct kafka_server_spec spec = {
		.conf = s->is_tight ? "message.max.bytes=8192\n"
				      "fetch.max.bytes=4096\n"
				      "connections.max.idle.ms=2000"
				    : NULL};
	struct err e = {0};
	const int rc = kafka_server_open(&server, &spec, &e);

	if (rc)
		print_message("%s\n", e.text);
	if (rc == ERR_NOTFOUND)
		skip();
	assert_int_equal(rc, 0);
}

static void open_topic(struct suite *s)
{
	struct err e = {0};

	reader = kafka_reader_open(kafka_server_brokers(server));
	if (kafka_reader_make_topic(reader, TOPIC, N_PARTITIONS, &e) ||
	    (!s->is_source &&
	     kafka_reader_add(reader, TOPIC, STAGE_WAIT_MS, &e)))
		stage_fail(&s->rig.stage, "%s", e.text);
	suite_connect(s, "{ type: kafka, brokers: '%s', %s }",
		      kafka_server_brokers(server),
		      s->is_source ? "start: earliest"
				   : "topic: 'shop.{table}'");
	if (s->is_source)
		s->table = "{ system: " TOPIC ", local: item }";
}

static void release_broker(struct suite *s)
{
	kafka_reader_close(reader);
	kafka_server_close(server);
	while (n_values)
		blob_unref(values[--n_values]);
	free(values);
	reader = NULL;
	server = NULL;
	values = NULL;
	cap_values = 0;
}

static void on_delivery(rd_kafka_t *rk, const rd_kafka_message_t *m, void *ctx)
{
	*(int *)ctx += m->err == RD_KAFKA_RESP_ERR_NO_ERROR;
}

static void produce_records(struct suite *s, int first, int last)
{
	rd_kafka_conf_t *conf = rd_kafka_conf_new();
	char text[SUITE_TEXT_BYTES];
	int n_delivered = 0;

	rd_kafka_conf_set(conf, "bootstrap.servers",
			  kafka_server_brokers(server), NULL, 0);
	rd_kafka_conf_set(conf, "batch.size", "4096", NULL, 0);
	rd_kafka_conf_set_log_cb(conf, NULL);
	rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
	rd_kafka_conf_set_opaque(conf, &n_delivered);
	rd_kafka_t *rk = rd_kafka_new(RD_KAFKA_PRODUCER, conf, NULL, 0);
	rd_kafka_topic_t *topic = rd_kafka_topic_new(rk, TOPIC, NULL);

	for (int ref = first; ref <= last; ref++) {
		const int len = snprintf(text, sizeof text, SUITE_RECORD, ref,
					 SUITE_FACTOR * ref);

		rd_kafka_produce(topic, ref % N_PARTITIONS, RD_KAFKA_MSG_F_COPY,
				 text, (size_t)len, NULL, 0, NULL);
	}
	rd_kafka_flush(rk, STAGE_WAIT_MS);
	rd_kafka_topic_destroy(topic);
	rd_kafka_destroy(rk);
	assert_int_equal(n_delivered, last - first + 1);
}

static void read_topic(struct suite *s)
{
	struct kafka_record r;

	while (kafka_reader_next(reader, QUIET_MS, &r, NULL) > 0) {
		values =
			mem_room(values, n_values, &cap_values, sizeof(void *));
		values[n_values++] = blob_copy(r.value.data, r.value.len);
	}
	for (size_t i = 0; i < n_values; i++)
		suite_see_json(s, blob_bytes(values[i]));
}

static void set_broker_down(struct suite *s, bool is_down)
{
	struct err e = {0};

	if (is_down)
		process_kill(kafka_server_broker(server));
	else if (kafka_server_start(server, &e))
		stage_fail(&s->rig.stage, "%s", e.text);
}

static bool set_broker_frozen(struct suite *s, bool is_frozen)
{
	process_signal(kafka_server_broker(server),
		       is_frozen ? SIGSTOP : SIGCONT);
	return true;
}

const struct suite_adapter suite_kafka = {
	.name = "kafka",
	.type = "kafka",
	.prepare = prepare_broker,
	.open = open_topic,
	.release = release_broker,
	.put = produce_records,
	.read = read_topic,
	.set_down = set_broker_down,
	.set_frozen = set_broker_frozen,
};

#include "bench/kafka_reader.h"

#include <poll.h>
#include <stdlib.h>

#include <librdkafka/rdkafka.h>

#include "base/check.h"
#include "base/clock.h"

enum { CALL_MS = 30000, STEP_MS = 50 };

struct followed {
	rd_kafka_topic_t *topic;
	int n_partitions;
};

struct kafka_reader {
	rd_kafka_t *client;
	rd_kafka_queue_t *queue;
	rd_kafka_message_t *lent;
	struct followed *topics;
	size_t n_topics, topics_cap;
};

struct kafka_reader *kafka_reader_open(const char *brokers)
{
	const char *const settings[][2] = {
		{"bootstrap.servers", brokers},
		{"isolation.level", "read_committed"},
		{"socket.nagle.disable", "true"},
		{"fetch.wait.max.ms", "100"},
		{"fetch.error.backoff.ms", "20"},
		{"reconnect.backoff.max.ms", "500"},
		/* With a full queue the library rests for a second. */
		{"queued.min.messages", "10000000"},
		{"queued.max.messages.kbytes", "1048576"},
		{"log_level", "0"},
	};
	struct kafka_reader *r = mem_zero(1, sizeof *r);
	rd_kafka_conf_t *conf = rd_kafka_conf_new();
	char why[ERR_TEXT_MAX];

	for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++)
		CHECK(rd_kafka_conf_set(conf, settings[i][0], settings[i][1],
					why, sizeof why) == RD_KAFKA_CONF_OK);
	r->client = rd_kafka_new(RD_KAFKA_CONSUMER, conf, why, sizeof why);
	CHECK(r->client);
	r->queue = rd_kafka_queue_new(r->client);
	return r;
}

void kafka_reader_close(struct kafka_reader *r)
{
	if (!r)
		return;
	if (r->lent)
		rd_kafka_message_destroy(r->lent);
	for (size_t i = 0; i < r->n_topics; i++) {
		for (int p = 0; p < r->topics[i].n_partitions; p++)
			rd_kafka_consume_stop(r->topics[i].topic, p);
		rd_kafka_topic_destroy(r->topics[i].topic);
	}
	rd_kafka_queue_destroy(r->queue);
	rd_kafka_destroy(r->client);
	free(r->topics);
	free(r);
}

int kafka_reader_make_topic(struct kafka_reader *r, const char *topic,
			    int n_partitions, struct err *e)
{
	rd_kafka_queue_t *answers = rd_kafka_queue_new(r->client);
	rd_kafka_NewTopic_t *wish =
		rd_kafka_NewTopic_new(topic, n_partitions, 1, NULL, 0);
	rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR__TIMED_OUT;
	size_t n = 0;

	CHECK(wish);
	rd_kafka_CreateTopics(r->client, &wish, 1, NULL, answers);
	rd_kafka_event_t *answer = rd_kafka_queue_poll(answers, CALL_MS);
	if (answer)
		code = rd_kafka_event_error(answer);
	if (!code)
		code = rd_kafka_topic_result_error(
			rd_kafka_CreateTopics_result_topics(answer, &n)[0]);
	rd_kafka_event_destroy(answer);
	rd_kafka_NewTopic_destroy(wish);
	rd_kafka_queue_destroy(answers);
	if (!code)
		return 0;
	return err_set(e,
		       code == RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS
			       ? ERR_EXISTS
			       : ERR_NETWORK,
		       "topic %s: %s", topic, rd_kafka_err2str(code));
}

static int count_partitions(struct kafka_reader *r, const char *topic)
{
	const struct rd_kafka_metadata *all = NULL;
	int n = 0;

	if (rd_kafka_metadata(r->client, 1, NULL, &all, CALL_MS))
		return 0;
	for (int i = 0; i < all->topic_cnt; i++)
		if (strcmp(all->topics[i].topic, topic) == 0)
			n = all->topics[i].partition_cnt;
	rd_kafka_metadata_destroy(all);
	return n;
}

int kafka_reader_add(struct kafka_reader *r, const char *topic, int wait_ms,
		     struct err *e)
{
	struct clock clock = clock_system();
	int64_t until_us = clock_mono_us(&clock) + (int64_t)wait_ms * 1000;
	struct followed f = {0};

	while (!(f.n_partitions = count_partitions(r, topic))) {
		if (clock_mono_us(&clock) >= until_us)
			return err_set(e, ERR_NOTFOUND, "no topic %s", topic);
		poll(NULL, 0, STEP_MS);
	}
	f.topic = rd_kafka_topic_new(r->client, topic, NULL);
	CHECK(f.topic);
	for (int p = 0; p < f.n_partitions; p++)
		CHECK(rd_kafka_consume_start_queue(f.topic, p,
						   RD_KAFKA_OFFSET_BEGINNING,
						   r->queue) == 0);
	r->topics = mem_room(r->topics, r->n_topics, &r->topics_cap, sizeof f);
	r->topics[r->n_topics++] = f;
	return 0;
}

int kafka_reader_next(struct kafka_reader *r, int wait_ms,
		      struct kafka_record *out, struct err *e)
{
	rd_kafka_headers_t *headers = NULL;

	if (r->lent)
		rd_kafka_message_destroy(r->lent);
	r->lent = rd_kafka_consume_queue(r->queue, wait_ms);
	const rd_kafka_message_t *m = r->lent;
	if (!m)
		return 0;
	if (m->err)
		return err_set(e, ERR_NETWORK, "%s",
			       rd_kafka_message_errstr(m));
	*out = (struct kafka_record){.topic = rd_kafka_topic_name(m->rkt),
				     .partition = m->partition,
				     .offset = m->offset,
				     .key = {m->key, m->key_len},
				     .value = {m->payload, m->len}};
	if (rd_kafka_message_headers(m, &headers))
		return 1;
	for (size_t i = 0; i < KAFKA_READER_HEADERS_MAX; i++) {
		const void *value = NULL;

		if (rd_kafka_header_get_all(headers, i, &out->headers[i].name,
					    &value, &out->headers[i].value.len))
			break;
		out->headers[out->n_headers++].value.data = value;
	}
	return 1;
}

struct bytes kafka_reader_header(const struct kafka_record *record,
				 const char *name)
{
	for (size_t i = 0; i < record->n_headers; i++)
		if (strcmp(record->headers[i].name, name) == 0)
			return record->headers[i].value;
	return (struct bytes){0};
}

#include "connectors/kafka/rights.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "connectors/kafka/producer.h"
#include "connectors/session/wait.h"

enum { ID_BYTES = 64 };

struct round {
	struct kafka_client client; /* the first member */
	struct kafka_trial *trials;
	size_t n, n_open;
};

static void note_answer(struct round *r, const rd_kafka_message_t *m)
{
	for (size_t i = 0; m->rkt && i < r->n; i++) {
		struct kafka_trial *t = &r->trials[i];

		if (t->is_answered ||
		    strcmp(t->topic, rd_kafka_topic_name(m->rkt)) != 0)
			continue;
		t->is_answered = true;
		t->answer = m->err;
		r->n_open--;
	}
}

static void note_delivery(rd_kafka_t *rk, const rd_kafka_message_t *m,
			  void *opaque)
{
	note_answer(opaque, m);
}

static int open_round(struct round *r, const struct kafka_setting *settings,
		      struct err *e)
{
	for (size_t i = 0; i < r->n; i++)
		r->trials[i] =
			(struct kafka_trial){.topic = r->trials[i].topic};
	return kafka_client_open(&r->client, settings, e);
}

/* queue: NULL for a producer. */
static int await_answers(struct round *r, rd_kafka_queue_t *queue,
			 struct err *e)
{
	int64_t since_ms = wait_now_ms();
	int rc = 0;

	while (rc == 0 && r->n_open) {
		rd_kafka_message_t *m =
			queue ? rd_kafka_consume_queue(queue, KAFKA_STEP_MS)
			      : NULL;

		if (m) {
			note_answer(r, m);
			rd_kafka_message_destroy(m);
		} else if (!queue) {
			rd_kafka_poll(r->client.rk, KAFKA_STEP_MS);
		}
		rc = kafka_client_may_wait(&r->client, since_ms,
					   "our rights cannot be tried", e);
	}
	return rc;
}

static int offer(struct round *r, size_t from, size_t to, struct err *e)
{
	static char key[] = "synod-trial";

	for (size_t i = from; i < to; i++)
		r->n_open += !rd_kafka_producev(
			r->client.rk, RD_KAFKA_VTYPE_TOPIC, r->trials[i].topic,
			RD_KAFKA_VTYPE_PARTITION, (int32_t)0,
			RD_KAFKA_VTYPE_KEY, key, sizeof key - 1,
			RD_KAFKA_VTYPE_END);
	return await_answers(r, NULL, e);
}

/* The protocol has no acks=2, and a broker looks at rights before it says so.
 * Other makers' brokers might store the message all the same, so nobody's topic
 * is offered one until ours has refused it. */
int kafka_rights_write(const struct option_source *options,
		       struct kafka_trial *trials, size_t n, struct err *e)
{
	static const struct kafka_setting settings[] = {
		{"acks", "2"}, {"retries", "0"}, {NULL, NULL}};
	struct round r = {
		.client = {.options = options, .delivered = note_delivery},
		.trials = trials,
		.n = n};
	int rc = open_round(&r, settings, e);

	rc = rc ? rc : offer(&r, 0, 1, e);
	if (rc == 0 &&
	    trials[0].answer == RD_KAFKA_RESP_ERR_INVALID_REQUIRED_ACKS)
		rc = offer(&r, 1, n, e);
	kafka_client_close(&r.client);
	return rc;
}

static int read_at_ends(struct round *r, struct err *e)
{
	rd_kafka_topic_t **topics = mem_zero(r->n, sizeof(rd_kafka_topic_t *));
	rd_kafka_queue_t *queue = rd_kafka_queue_new(r->client.rk);

	for (size_t i = 0; i < r->n; i++) {
		topics[i] = rd_kafka_topic_new(r->client.rk, r->trials[i].topic,
					       NULL);
		CHECK(topics[i]);
		r->n_open += !rd_kafka_consume_start_queue(
			topics[i], 0, RD_KAFKA_OFFSET_END, queue);
	}
	int rc = await_answers(r, queue, e);
	for (size_t i = 0; i < r->n; i++) {
		rd_kafka_consume_stop(topics[i], 0);
		rd_kafka_topic_destroy(topics[i]);
	}
	rd_kafka_queue_destroy(queue);
	free(topics);
	return rc;
}

int kafka_rights_read(const struct option_source *options,
		      struct kafka_trial *trials, size_t n, struct err *e)
{
	static const struct kafka_setting settings[] = {
		{"enable.partition.eof", "true"},
		{"fetch.wait.max.ms", "10"},
		{"fetch.max.bytes", "1048576"},
		{"queued.max.messages.kbytes", "1024"},
		{NULL, NULL}};
	struct round r = {
		.client = {.options = options}, .trials = trials, .n = n};
	int rc = open_round(&r, settings, e);

	rc = rc ? rc : read_at_ends(&r, e);
	kafka_client_close(&r.client);
	return rc;
}

int kafka_rights_transact(const struct option_source *options,
			  const char *cluster, struct err *e)
{
	char id[ID_BYTES];
	const struct kafka_producer_spec spec = {.options = options, .id = id};
	struct kafka_producer p;

	snprintf(id, sizeof id, "synod-%s-plan", cluster);
	int rc = kafka_producer_open(&p, &spec, e);
	kafka_producer_close(&p);
	return rc;
}

#include "connectors/kafka/producer.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "connectors/session/wait.h"

enum {
	QUEUE_BYTES = 16 << 20,
	BATCH_BYTES = 1000000,
	/* The library takes no smaller limit. */
	MESSAGE_BYTES_MIN = 1000,
	/* Heads of a batch and a record; the two lengths of a header. */
	HEADS_BYTES = 61 + 36,
	HEADER_BYTES = 10,
	/* What does not compress grows: by less than this part. */
	GROWTH_PART = 16,
	NUMBER_BYTES = 24,
};

size_t kafka_message_bytes(const struct event_message *m)
{
	size_t n = HEADS_BYTES + m->key.len + m->value.len;

	for (size_t i = 0; i < m->n_headers; i++)
		n += HEADER_BYTES + strlen(m->headers[i].name) +
		     m->headers[i].value.len;
	return n;
}

/* Messages that are purged because another one failed may be reported before
 * that one. */
static bool has_cause(const struct kafka_producer *p)
{
	return p->failure && p->failure != RD_KAFKA_RESP_ERR__PURGE_QUEUE &&
	       p->failure != RD_KAFKA_RESP_ERR__PURGE_INFLIGHT;
}

static void note_delivery(rd_kafka_t *rk, const rd_kafka_message_t *m,
			  void *opaque)
{
	struct kafka_producer *p = opaque;

	p->heard_ms = 0;
	if (!m->err || has_cause(p))
		return;
	p->failure = m->err;
	snprintf(p->failed_topic, sizeof p->failed_topic, "%s",
		 rd_kafka_topic_name(m->rkt));
}

void kafka_sizes_add(struct kafka_sizes *s, size_t bytes_max)
{
	if (bytes_max && (!s->least || bytes_max < s->least))
		s->least = bytes_max;
	if (bytes_max > s->most)
		s->most = bytes_max;
}

/* A batch that a topic refuses is not split, so none may be larger than the
 * strictest allows. */
static size_t batch_bytes(const struct kafka_sizes *s)
{
	return s->least && s->least < BATCH_BYTES ? s->least : BATCH_BYTES;
}

bool kafka_producer_fits(const struct kafka_producer *p,
			 const struct kafka_sizes *sizes)
{
	return batch_bytes(&p->sizes) <= batch_bytes(sizes) &&
	       p->sizes.most >= sizes->most;
}

static int open_client(struct kafka_producer *p, const char *id, struct err *e)
{
	char batch[NUMBER_BYTES], message[NUMBER_BYTES], queue[NUMBER_BYTES];
	const size_t least = batch_bytes(&p->sizes);
	const size_t most = p->sizes.most > MESSAGE_BYTES_MIN
				    ? p->sizes.most
				    : MESSAGE_BYTES_MIN;

	snprintf(batch, sizeof batch, "%zu", least - least / GROWTH_PART);
	snprintf(message, sizeof message, "%zu", most);
	snprintf(queue, sizeof queue, "%zu",
		 (most > QUEUE_BYTES ? most : QUEUE_BYTES) / 1024 + 1);
	const struct kafka_setting settings[] = {
		{"transactional.id", id},
		{"transaction.timeout.ms", id ? "30000" : NULL},
		/* As long as the library waits anyway, before it tells the
		 * coordinator of a transaction's partitions. */
		{"linger.ms", id ? "1" : NULL},
		{"enable.idempotence", "true"},
		/* Without transactions the end of a partition says what is
		 * there, so nothing may pass a message that fails. A broker
		 * that does not know us yet would let a second request do so.
		 */
		{"enable.gapless.guarantee", id ? NULL : "true"},
		{"max.in.flight", id ? NULL : "1"},
		{"compression.codec",
		 option_find(p->client.options, "compression")},
		{"batch.size", batch},
		{"message.max.bytes", message},
		{"queue.buffering.max.kbytes", queue},
		{NULL, NULL}};
	return kafka_client_open(&p->client, settings, e);
}

static int fail_with(struct kafka_producer *p, rd_kafka_error_t *error,
		     const char *what, struct err *e)
{
	rd_kafka_resp_err_t code = rd_kafka_error_code(error);
	bool may_abort = rd_kafka_error_txn_requires_abort(error);

	rd_kafka_error_destroy(error);
	int rc = kafka_client_fail(&p->client, code, what, e);
	return rc == ERR_NETWORK && may_abort
		       ? err_reword(e, ERR_BUSY, "%s: %s", what,
				    rd_kafka_err2str(code))
		       : rc;
}

/* A call of these that runs out of time goes on when it is made again. */
static int call(struct kafka_producer *p,
		rd_kafka_error_t *(*fn)(rd_kafka_t *rk, int wait_ms),
		const char *what, struct err *e)
{
	int64_t since_ms = wait_now_ms();

	for (rd_kafka_error_t *error;
	     (error = fn(p->client.rk, KAFKA_REQUEST_MS));) {
		if (!rd_kafka_error_is_retriable(error))
			return fail_with(p, error, what, e);
		rd_kafka_error_destroy(error);
		int rc = kafka_client_may_wait(&p->client, since_ms, what, e);
		if (rc)
			return rc;
	}
	return 0;
}

int kafka_producer_open(struct kafka_producer *p,
			const struct kafka_producer_spec *spec, struct err *e)
{
	*p = (struct kafka_producer){
		.client = {.options = spec->options,
			   .is_interrupted = spec->is_interrupted,
			   .delivered = note_delivery},
		.sizes = spec->sizes,
		.has_transactions = spec->id != NULL};
	int rc = open_client(p, spec->id, e);

	if (rc)
		return rc;
	return spec->id ? call(p, rd_kafka_init_transactions,
			       "could not initialize transactions", e)
			: 0;
}

void kafka_producer_close(struct kafka_producer *p)
{
	if (p->client.rk) {
		rd_kafka_purge(p->client.rk, RD_KAFKA_PURGE_F_QUEUE |
						     RD_KAFKA_PURGE_F_INFLIGHT);
		rd_kafka_poll(p->client.rk, 0);
	}
	for (size_t i = 0; i < p->n_handles; i++)
		if (p->handles[i])
			rd_kafka_topic_destroy(p->handles[i]);
	free(p->handles);
	kafka_client_close(&p->client);
	*p = (struct kafka_producer){0};
}

static int fail_delivery(struct kafka_producer *p, struct err *e)
{
	char what[sizeof p->failed_topic + NUMBER_BYTES];

	snprintf(what, sizeof what, "topic %s", p->failed_topic);
	/* Without transactions a refusal is fatal, and that would be told. */
	if (kafka_error_class(p->failure) == ERR_DATA)
		return err_set(e, ERR_DATA, "%s: %s", what,
			       rd_kafka_err2str(p->failure));
	return kafka_client_fail(&p->client, p->failure, what, e);
}

/* One step of a wait for reports. 1: there is none to come. */
static int hear(struct kafka_producer *p, bool wants_all, struct err *e)
{
	/* A flush keeps a core busy for as long as the coordinator has not
	 * answered. */
	if (wants_all && !p->has_transactions)
		rd_kafka_flush(p->client.rk, KAFKA_STEP_MS);
	else if (rd_kafka_outq_len(p->client.rk))
		rd_kafka_poll(p->client.rk, KAFKA_STEP_MS);
	bool is_empty = wants_all && !rd_kafka_outq_len(p->client.rk);

	if (!p->heard_ms)
		p->heard_ms = wait_now_ms();
	int rc = is_empty ? 1
			  : kafka_client_may_wait(&p->client, p->heard_ms,
						  "could not produce messages",
						  e);
	return has_cause(p) || (p->failure && rc) ? fail_delivery(p, e) : rc;
}

int kafka_producer_drain(struct kafka_producer *p, struct err *e)
{
	int rc = 0;

	p->heard_ms = 0;
	while (rc == 0)
		rc = hear(p, true, e);
	if (rc > 0)
		p->client.trouble = 0;
	return rc < 0 ? rc : 0;
}

static rd_kafka_topic_t *handle_of(struct kafka_producer *p, size_t topic,
				   const char *name)
{
	if (topic >= p->n_handles) {
		p->handles = mem_grow(p->handles,
				      (topic + 1) * sizeof(rd_kafka_topic_t *));
		while (p->n_handles <= topic)
			p->handles[p->n_handles++] = NULL;
	}
	if (!p->handles[topic])
		p->handles[topic] =
			rd_kafka_topic_new(p->client.rk, name, NULL);
	CHECK(p->handles[topic]);
	return p->handles[topic];
}

static rd_kafka_resp_err_t enqueue(struct kafka_producer *p, size_t topic,
				   int partition, const struct event_message *m)
{
	rd_kafka_headers_t *headers = rd_kafka_headers_new(m->n_headers);

	for (size_t i = 0; i < m->n_headers; i++)
		rd_kafka_header_add(headers, m->headers[i].name, -1,
				    m->headers[i].value.data,
				    (ssize_t)m->headers[i].value.len);
	rd_kafka_resp_err_t code = rd_kafka_producev(
		p->client.rk, RD_KAFKA_VTYPE_RKT, handle_of(p, topic, m->topic),
		RD_KAFKA_VTYPE_TIMESTAMP, m->time_ms, RD_KAFKA_VTYPE_PARTITION,
		(int32_t)partition, RD_KAFKA_VTYPE_MSGFLAGS,
		RD_KAFKA_MSG_F_COPY, RD_KAFKA_VTYPE_KEY, m->key.data,
		m->key.len, RD_KAFKA_VTYPE_VALUE, m->value.data, m->value.len,
		RD_KAFKA_VTYPE_HEADERS, headers, RD_KAFKA_VTYPE_END);
	if (code)
		rd_kafka_headers_destroy(headers);
	return code;
}

int kafka_producer_send(struct kafka_producer *p, size_t topic, int partition,
			const struct event_message *m, struct err *e)
{
	rd_kafka_resp_err_t code;

	if (p->has_transactions && !p->has_begun) {
		rd_kafka_error_t *error =
			rd_kafka_begin_transaction(p->client.rk);

		if (error)
			return fail_with(p, error,
					 "could not begin a transaction", e);
		p->has_begun = true;
	}
	p->heard_ms = 0;
	while ((code = enqueue(p, topic, partition, m)) ==
	       RD_KAFKA_RESP_ERR__QUEUE_FULL) {
		int rc = hear(p, false, e);

		if (rc)
			return rc;
	}
	if (!code)
		return 0;
	/* An earlier message may be why. */
	int rc = kafka_producer_drain(p, e);
	return rc ? rc : kafka_client_fail(&p->client, code, m->topic, e);
}

int kafka_producer_commit(struct kafka_producer *p, struct err *e)
{
	int rc = kafka_producer_drain(p, e);

	if (rc || !p->has_begun)
		return rc;
	p->has_begun = false;
	return call(p, rd_kafka_commit_transaction,
		    "could not commit a transaction", e);
}

#include "connectors/kafka/tail.h"

#include <stdlib.h>

#include "base/check.h"
#include "connectors/common/session/wait.h"

/* Offsets in the newest piece; each older one has so many times more. */
enum { PIECE_FIRST = 32, PIECE_GROWTH = 8 };

struct piece {
	int64_t from, to;
	bool is_read, is_enough;
};

struct tail_scan {
	struct kafka_client *client;
	const struct kafka_search *search;
	rd_kafka_topic_t *topic;
	int64_t *firsts;
	struct piece *pieces; /* one a partition */
	int n_unread;
};

int kafka_tail_open(struct kafka_tail *t, const struct option_source *options,
		    atomic_bool *is_interrupted, struct err *e)
{
	static const struct kafka_setting asker[] = {
		{"isolation.level", "read_uncommitted"}, {NULL, NULL}};

	t->asker = (struct kafka_client){.options = options,
					 .is_interrupted = is_interrupted};
	t->reader = t->asker;
	return kafka_client_open(&t->asker, asker, e);
}

void kafka_tail_close(struct kafka_tail *t)
{
	kafka_client_close(&t->asker);
	kafka_client_close(&t->reader);
}

static rd_kafka_resp_err_t ask_offsets(struct kafka_client *c,
				       const struct kafka_topic *topic,
				       int64_t which, int64_t *out)
{
	rd_kafka_topic_partition_list_t *list =
		rd_kafka_topic_partition_list_new(topic->n_partitions);

	for (int p = 0; p < topic->n_partitions; p++)
		rd_kafka_topic_partition_list_add(list, topic->name, p)
			->offset = which;
	rd_kafka_resp_err_t code =
		rd_kafka_offsets_for_times(c->rk, list, KAFKA_REQUEST_MS);
	for (int i = 0; !code && i < list->cnt; i++) {
		const rd_kafka_topic_partition_t *p = &list->elems[i];

		code = p->err || p->offset >= 0
			       ? p->err
			       : RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE;
		out[p->partition] = p->offset;
	}
	rd_kafka_topic_partition_list_destroy(list);
	return code;
}

/* The library's call for watermarks does not keep to its timeout. */
int kafka_offsets(struct kafka_client *c, const struct kafka_topic *topic,
		  int64_t which, int64_t *out, struct err *e)
{
	int64_t since_ms = wait_now_ms();
	rd_kafka_resp_err_t code;

	while ((code = ask_offsets(c, topic, which, out))) {
		if (kafka_error_class(code) == ERR_PERMISSION)
			return kafka_client_fail(c, code, topic->name, e);
		int rc = kafka_client_may_wait(c, since_ms, topic->name, e);
		if (rc)
			return rc;
		rd_kafka_poll(c->rk, KAFKA_STEP_MS);
	}
	return 0;
}

static int take_message(struct tail_scan *s, const rd_kafka_message_t *m,
			struct err *e)
{
	bool is_end = m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF;

	if (m->err == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED)
		return kafka_topic_denied(s->search->topic, "Read", e);
	if (m->err && !is_end)
		return kafka_client_fail(s->client, m->err, s->search->topic,
					 e);
	CHECK(m->partition >= 0 && m->partition < s->search->n_partitions);
	struct piece *p = &s->pieces[m->partition];
	if (p->is_read)
		return 0;
	if (!is_end && m->offset < p->to)
		p->is_enough |= s->search->take(s->search->ctx, m);
	/* An end in front of ours is where a transaction is open. */
	p->is_read = m->offset + !is_end >= p->to;
	if (p->is_read) {
		rd_kafka_consume_stop(s->topic, m->partition);
		s->n_unread--;
	}
	return 0;
}

static int read_pieces(struct tail_scan *s, rd_kafka_queue_t *queue,
		       struct err *e)
{
	int64_t since_ms = wait_now_ms();
	int rc = 0;

	while (rc == 0 && s->n_unread) {
		rd_kafka_message_t *m =
			rd_kafka_consume_queue(queue, KAFKA_STEP_MS);

		if (m) {
			rc = take_message(s, m, e);
			rd_kafka_message_destroy(m);
			since_ms = wait_now_ms();
		}
		rc = rc ? rc
			: kafka_client_may_wait(s->client, since_ms,
						s->search->topic, e);
	}
	if (rc == ERR_TIMEOUT)
		return err_set(
			e, ERR_BUSY,
			"could not read topic %s to its end: it has an open transaction, "
			"or its broker is not responding; "
			"if this persists, check the topic's producers and brokers",
			s->search->topic);
	return rc;
}

/* 1: there was a piece to read. */
static int step_back(struct tail_scan *s, int64_t size, struct err *e)
{
	rd_kafka_queue_t *queue = rd_kafka_queue_new(s->client->rk);

	for (int i = 0; i < s->search->n_partitions; i++) {
		struct piece *p = &s->pieces[i];

		p->to = p->from;
		p->from = p->to - s->firsts[i] > size ? p->to - size
						      : s->firsts[i];
		p->is_read = p->is_enough || p->from >= p->to;
		if (p->is_read)
			continue;
		s->n_unread++;
		CHECK(!rd_kafka_consume_start_queue(s->topic, i, p->from,
						    queue));
	}
	int rc = s->n_unread ? read_pieces(s, queue, e) : 1;
	for (int i = 0; i < s->search->n_partitions; i++)
		if (!s->pieces[i].is_read)
			rd_kafka_consume_stop(s->topic, i);
	rd_kafka_queue_destroy(queue);
	return rc < 0 ? rc : !rc;
}

static int read_backward(struct tail_scan *s, struct err *e)
{
	static const struct kafka_setting reader[] = {
		{"isolation.level", "read_committed"},
		{"enable.partition.eof", "true"},
		{"auto.offset.reset", "earliest"},
		{"fetch.wait.max.ms", "10"},
		{"fetch.error.backoff.ms", "50"},
		{"fetch.max.bytes", "4194304"},
		{"queued.max.messages.kbytes", "16384"},
		{NULL, NULL}};
	int rc = s->client->rk ? 0 : kafka_client_open(s->client, reader, e);

	if (rc)
		return rc;
	s->topic = rd_kafka_topic_new(s->client->rk, s->search->topic, NULL);
	CHECK(s->topic);
	for (int64_t size = PIECE_FIRST; (rc = step_back(s, size, e)) > 0;)
		size *= size < INT32_MAX ? PIECE_GROWTH : 1;
	rd_kafka_topic_destroy(s->topic);
	return rc;
}

int kafka_tail_search(struct kafka_tail *t, const struct kafka_search *s,
		      struct err *e)
{
	const struct kafka_topic topic = {.name = s->topic,
					  .n_partitions = s->n_partitions};
	size_t n = (size_t)s->n_partitions;
	int64_t *ends = mem_zero(n, sizeof *ends);
	struct tail_scan scan = {.client = &t->reader,
				 .search = s,
				 .firsts = mem_zero(n, sizeof *scan.firsts),
				 .pieces = mem_zero(n, sizeof *scan.pieces)};
	bool has_records = false;
	int rc = kafka_offsets(&t->asker, &topic, RD_KAFKA_OFFSET_END, ends, e);

	if (rc == 0)
		rc = kafka_offsets(&t->asker, &topic, RD_KAFKA_OFFSET_BEGINNING,
				   scan.firsts, e);
	for (size_t i = 0; i < n; i++) {
		scan.pieces[i].from = ends[i];
		has_records |= scan.firsts[i] < ends[i];
	}
	if (rc == 0 && has_records)
		rc = read_backward(&scan, e);
	free(ends);
	free(scan.firsts);
	free(scan.pieces);
	return rc;
}

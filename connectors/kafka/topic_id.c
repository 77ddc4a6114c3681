/* Version 10 of Metadata is the first with IDs. Unlike our other requests, it
 * has tagged fields, and its lengths are varints that count from 1. */
#include "connectors/kafka/topic_id.h"

#include "base/digest.h"

enum { UUID_BYTES = 16, REQUEST_TOPICS_MAX = 100, NO_TAGS = 0 };

static const uint8_t no_id[UUID_BYTES];

static size_t get_compact_count(struct value_reader *r)
{
	const uint64_t n = value_read_varint(r);

	r->is_bad |= n > (uint64_t)(r->end - r->at) + 1;
	return r->is_bad || n == 0 ? 0 : (size_t)n - 1;
}

static struct bytes get_compact_string(struct value_reader *r)
{
	return kafka_get_raw(r, (int64_t)get_compact_count(r));
}

static void skip_tags(struct value_reader *r)
{
	for (uint64_t n = value_read_varint(r); n && !r->is_bad; n--) {
		(void)value_read_varint(r);
		(void)value_read_bytes(r);
	}
}

static void skip_brokers(struct value_reader *r)
{
	for (size_t n = get_compact_count(r); n; n--) {
		kafka_get_int(r, KAFKA_INT32); /* ID */
		get_compact_string(r);         /* host */
		kafka_get_int(r, KAFKA_INT32); /* port */
		get_compact_string(r);         /* rack */
		skip_tags(r);
	}
}

static void skip_partitions(struct value_reader *r)
{
	for (size_t n = get_compact_count(r); n; n--) {
		/* The error code, the number, the leader and its epoch. */
		kafka_get_raw(r, KAFKA_INT16 + 3 * KAFKA_INT32);
		/* The replicas: all, those in sync, and those offline. */
		for (int i = 0; i < 3; i++)
			kafka_get_raw(r, (int64_t)get_compact_count(r) *
						 KAFKA_INT32);
		skip_tags(r);
	}
}

static void read_topic(struct value_reader *r, struct kafka_topic_id *topics,
		       size_t n)
{
	const int64_t code = kafka_get_int(r, KAFKA_INT16);
	const struct bytes name = get_compact_string(r);
	const struct bytes id = kafka_get_raw(r, UUID_BYTES);

	kafka_get_int(r, KAFKA_INT8); /* whether it is internal */
	skip_partitions(r);
	kafka_get_int(r, KAFKA_INT32); /* authorized operations */
	skip_tags(r);
	if (r->is_bad || code || memcmp(id.data, no_id, UUID_BYTES) == 0)
		return;
	for (size_t i = 0; i < n; i++)
		if (bytes_compare(bytes_of_text(topics[i].name), name) == 0)
			topics[i].id = digest64(id.data, id.len) | 1;
}

bool kafka_topic_ids_parse(struct value_reader *r,
			   struct kafka_topic_id *topics, size_t n)
{
	skip_tags(r);                  /* of the header */
	kafka_get_int(r, KAFKA_INT32); /* throttle time */
	skip_brokers(r);
	get_compact_string(r);         /* cluster ID */
	kafka_get_int(r, KAFKA_INT32); /* controller */
	for (size_t left = get_compact_count(r); left; left--)
		read_topic(r, topics, n);
	return !r->is_bad;
}

static int ask_for_ids(struct kafka_broker *b, struct kafka_topic_id *topics,
		       size_t n, struct err *e)
{
	struct value_buf *body = kafka_broker_begin(b, KAFKA_METADATA);
	struct value_reader r = {0};

	value_buf_varint(body, NO_TAGS); /* of the header */
	value_buf_varint(body, n + 1);
	for (size_t i = 0; i < n; i++) {
		const size_t len = strlen(topics[i].name);

		value_buf_put(body, no_id, UUID_BYTES);
		value_buf_varint(body, len + 1);
		value_buf_put(body, topics[i].name, len);
		value_buf_varint(body, NO_TAGS);
	}
	kafka_put_int(body, KAFKA_INT8, false); /* create missing topics */
	kafka_put_int(body, KAFKA_INT8, false); /* list the cluster's ACLs */
	kafka_put_int(body, KAFKA_INT8, false); /* list those of the topics */
	value_buf_varint(body, NO_TAGS);
	const int rc = kafka_broker_call(b, &r, e);

	return rc || kafka_topic_ids_parse(&r, topics, n)
		       ? rc
		       : kafka_broker_malformed(b, e);
}

int kafka_topic_ids_ask(void *request, struct err *e)
{
	const struct kafka_id_request *q = request;
	struct kafka_broker *b = q->broker;

	kafka_broker_close_if_idle(b);
	int rc = b->socket ? 0 : kafka_cluster_connect(q->cluster, NULL, b, e);

	if (rc || b->versions[KAFKA_METADATA] < 0)
		return rc;
	/* A frozen broker must not hold up the writes to the others. */
	b->timeout_ms = KAFKA_REQUEST_MS;
	for (size_t at = 0; rc == 0 && at < q->n; at += REQUEST_TOPICS_MAX) {
		const size_t left = q->n - at;

		rc = ask_for_ids(b, q->topics + at,
				 left < REQUEST_TOPICS_MAX ? left
							   : REQUEST_TOPICS_MAX,
				 e);
	}
	if (rc)
		kafka_broker_close(b);
	return kafka_cluster_transport(rc);
}

/* A message goes into the open batch of its partition. When enough has come
 * together, or on a drain, all open batches are finished and get their sequence
 * numbers. They are sent in the order of the list, one for each partition in a
 * request, and leave the list only when a broker has acknowledged them.
 *
 * After any failure all connections are closed, and the whole list is sent
 * again. The brokers recognize the batches that they already have. */
#include "connectors/kafka/producer.h"

#include <stdlib.h>

#include "base/check.h"

enum {
	OPEN_BYTES_MAX = 512 << 10,
	/* A request has more only if it is a single batch. */
	REQUEST_BYTES_MAX = 1000000,
	/* This bounds the responses that wait while we are still sending. */
	REQUEST_BATCHES_MAX = 128,
	/* For each broker. It remembers five batches of a partition. */
	IN_FLIGHT_MAX = 5,
	ACKS_ALL = -1,
	VERSION_LOG_START = 5,
	/* Earlier versions delay the response instead of the next request. */
	VERSION_THROTTLED_AFTER = 6,
	/* Kafka averages a client's rate over this time by default. */
	QUOTA_WINDOW_MS = 11000,
	OVERDUE_MS = 2000,
};

struct kafka_pending {
	struct kafka_pending *next;
	struct kafka_destination *to;
	struct kafka_batch batch;
	bool is_finished;
	/* While it is in flight: where to, and in which request. */
	struct kafka_broker *broker;
	uint32_t request;
};

static void remove_pending(struct kafka_producer *p, struct kafka_pending **at)
{
	struct kafka_pending *gone = *at;

	*at = gone->next;
	if (!*at)
		p->end = at;
	value_buf_free(&gone->batch.data);
	free(gone);
}

/* -- requests -------------------------------------------------------------- */
static void put_records(struct value_buf *body, struct kafka_destination *d)
{
	kafka_put_bytes(body, value_buf_view(&d->sending->batch.data));
	d->sending = NULL;
}

/* A broker that enforces a quota is silent, but has not failed. */
static int wait_for_quota(struct kafka_producer *p,
			  const struct kafka_broker *broker, struct err *e)
{
	const int64_t left_ms = broker->throttled_ms - wait_now_ms();
	struct pollfd nothing = {.fd = -1};

	if (left_ms <= 0 || p->cluster.is_closing)
		return 0;
	p->cluster.progress_ms = broker->throttled_ms;
	return wait_for_socket(&nothing, p->cluster.bell, left_ms, e);
}

/* Sends this batch, and those after it that can share its request. */
static int send_request(struct kafka_producer *p, struct kafka_pending *first,
			struct kafka_broker *broker, struct err *e)
{
	struct kafka_destination *list[REQUEST_BATCHES_MAX];
	size_t n = 0, n_bytes = 0;
	const int rc = wait_for_quota(p, broker, e);

	if (rc)
		return rc;
	for (struct kafka_pending *b = first; b && n < REQUEST_BATCHES_MAX;
	     b = b->next) {
		if (b->broker || b->to->sending || b->to->is_blocked ||
		    b->to->leader != first->to->leader)
			continue;
		n_bytes += b->batch.data.len;
		if (n && n_bytes > REQUEST_BYTES_MAX)
			break;
		b->broker = broker;
		b->request = broker->n_sent;
		b->to->sending = b;
		b->to->is_blocked = !b->to->is_acknowledged;
		list[n++] = b->to;
	}
	struct value_buf *body = kafka_broker_begin(broker, KAFKA_PRODUCE);

	kafka_put_string(body, p->coordinator.transactional_id);
	kafka_put_int(body, KAFKA_INT16, ACKS_ALL);
	kafka_put_int(body, KAFKA_INT32, CONNECTOR_CALL_MS);
	kafka_cluster_put_partitions(body, list, n, put_records);
	return kafka_cluster_transport(kafka_broker_send(broker, e));
}

/* One partition's result in a response. */
struct result {
	struct kafka_broker *broker;
	uint32_t request;
	struct bytes topic;
	int64_t partition, code;
};

static bool is_in_request(const struct kafka_pending *b, const struct result *r)
{
	return b->broker == r->broker && b->request == r->request;
}

static int take_result(struct kafka_producer *p, const struct result *r,
		       struct err *e)
{
	struct kafka_pending **at = &p->first;

	while (*at &&
	       !(is_in_request(*at, r) &&
		 (*at)->to->partition == r->partition &&
		 !bytes_compare(bytes_of_text((*at)->to->topic), r->topic)))
		at = &(*at)->next;
	if (!*at)
		return kafka_broker_malformed(r->broker, e);
	if (r->code && r->code != RD_KAFKA_RESP_ERR_DUPLICATE_SEQUENCE_NUMBER)
		return kafka_cluster_refusal(&p->cluster, r->code,
					     (*at)->to->topic, true, e);
	(*at)->to->is_acknowledged = true;
	(*at)->to->is_blocked = false;
	remove_pending(p, at);
	p->cluster.progress_ms = wait_now_ms();
	return 0;
}

static int receive_response(struct kafka_producer *p,
			    struct kafka_broker *broker, struct err *e)
{
	struct result result = {broker, broker->n_answered, {0}, 0, 0};
	struct value_reader r = {0};
	int rc = wait_for_quota(p, broker, e);

	if (rc == 0)
		rc = kafka_cluster_transport(
			kafka_broker_receive(broker, &r, e));
	for (size_t n_topics = rc ? 0 : kafka_get_count(&r); n_topics && !rc;
	     n_topics--) {
		result.topic = kafka_get_string(&r);
		for (size_t n = kafka_get_count(&r); n && !rc; n--) {
			result.partition = kafka_get_int(&r, KAFKA_INT32);
			result.code = kafka_get_int(&r, KAFKA_INT16);
			kafka_get_int(&r, KAFKA_INT64); /* offset */
			kafka_get_int(&r, KAFKA_INT64); /* append time */
			if (broker->versions[KAFKA_PRODUCE] >=
			    VERSION_LOG_START)
				kafka_get_int(&r, KAFKA_INT64);
			rc = r.is_bad ? kafka_broker_malformed(broker, e)
				      : take_result(p, &result, e);
		}
	}
	const int64_t throttle_ms = rc ? 0 : kafka_get_int(&r, KAFKA_INT32);

	if (throttle_ms > 0 &&
	    broker->versions[KAFKA_PRODUCE] >= VERSION_THROTTLED_AFTER)
		broker->throttled_ms = wait_now_ms() + throttle_ms;
	for (const struct kafka_pending *b = p->first; b && !rc; b = b->next)
		if (is_in_request(b, &result))
			rc = kafka_broker_malformed(broker, e);
	return rc;
}

static struct kafka_pending *first_unsent(const struct kafka_producer *p)
{
	struct kafka_pending *b = p->first;

	while (b && b->broker)
		b = b->next;
	return b;
}

static bool is_throttled(const struct kafka_broker *broker)
{
	return broker->throttled_ms &&
	       wait_now_ms() - broker->throttled_ms < QUOTA_WINDOW_MS;
}

/* A partition that has no batch of ours accepts a second one after a failed
 * first one, as is likely in a new topic. That costs a transaction. Without one
 * it would lose messages, so there only one request is ever in flight. */
static bool may_send(const struct kafka_producer *p,
		     const struct kafka_destination *to,
		     const struct kafka_broker *broker)
{
	const uint32_t in_flight = broker->n_sent - broker->n_answered;
	struct pollfd response = {socket_fd(broker->socket), POLLIN, 0};

	if (in_flight == 0)
		return true;
	/* A response that has arrived may announce a quota. */
	return p->coordinator.transactional_id && in_flight < IN_FLIGHT_MAX &&
	       !to->is_blocked && !is_throttled(broker) &&
	       poll(&response, 1, 0) == 0;
}

static int transmit(struct kafka_producer *p, struct err *e)
{
	struct kafka_broker *broker = NULL;
	int rc = 0;

	for (struct kafka_pending *b = p->first; b && !rc; b = b->next)
		rc = kafka_cluster_leader(&p->cluster, b->to, &broker, e);
	for (struct kafka_pending *b; rc == 0 && (b = first_unsent(p));) {
		rc = kafka_cluster_leader(&p->cluster, b->to, &broker, e);
		if (rc == 0)
			rc = may_send(p, b->to, broker)
				     ? send_request(p, b, broker, e)
				     : receive_response(p, broker, e);
	}
	while (rc == 0 && p->is_draining && p->first)
		rc = receive_response(p, p->first->broker, e);
	return rc;
}

/* -- attempts, for kafka_cluster_retry ------------------------------------- */
static int try_init(void *ctx, struct err *e)
{
	return kafka_coordinator_init(ctx, e);
}

static int try_commit(void *ctx, struct err *e)
{
	return kafka_coordinator_commit(ctx, e);
}

static int try_add_partitions(void *ctx, struct err *e)
{
	struct kafka_producer *p = ctx;
	size_t n = 0;

	for (const struct kafka_pending *b = p->first; b; b = b->next)
		n++;
	struct kafka_destination **list =
		(struct kafka_destination **)mem_zero(n + 1, sizeof(void *));

	n = 0;
	for (struct kafka_pending *b = p->first; b; b = b->next)
		if (b->to->transaction != p->transaction) {
			b->to->transaction = p->transaction;
			list[n++] = b->to;
		}
	const int rc =
		n ? kafka_coordinator_add(&p->coordinator, list, n, e) : 0;

	for (size_t i = 0; rc && i < n; i++)
		list[i]->transaction = 0;
	free((void *)list);
	if (n && !p->has_begun)
		p->begun_ms = wait_now_ms();
	p->has_begun |= n > 0;
	return rc;
}

static int try_transmit(void *ctx, struct err *e)
{
	struct kafka_producer *p = ctx;
	const int rc = transmit(p, e);

	if (rc == 0)
		return 0;
	kafka_cluster_reset(&p->cluster);
	for (struct kafka_pending *b = p->first; b; b = b->next) {
		b->broker = NULL;
		b->to->is_blocked = false;
	}
	return rc;
}

/* -- the interface --------------------------------------------------------- */
static void finish_batches(struct kafka_producer *p)
{
	for (struct kafka_pending *b = p->first; b; b = b->next) {
		struct kafka_destination *d = b->to;

		if (b->is_finished)
			continue;
		kafka_batch_finish(&b->batch, &p->coordinator.identity,
				   d->sequence, p->codec);
		b->is_finished = true;
		d->open = NULL;
		d->sequence =
			(int32_t)(((int64_t)d->sequence + b->batch.n_records) &
				  INT32_MAX);
	}
	p->open_bytes = 0;
}

static int flush(struct kafka_producer *p, bool is_draining, struct err *e)
{
	struct kafka_cluster *c = &p->cluster;
	int rc = kafka_client_may_wait(&c->client, wait_now_ms(),
				       "could not produce messages", e);

	finish_batches(p);
	p->is_draining = is_draining;
	if (rc == 0 && p->coordinator.transactional_id)
		rc = kafka_cluster_retry(c, try_add_partitions, p, e);
	return rc ? rc : kafka_cluster_retry(c, try_transmit, p, e);
}

int kafka_producer_send(struct kafka_producer *p, const struct event_message *m,
			int partition, size_t bytes_max, struct err *e)
{
	struct kafka_destination *d =
		kafka_cluster_destination(&p->cluster, m->topic, partition);
	const size_t n_bytes = kafka_message_bytes(m);

	if (!bytes_max || bytes_max > REQUEST_BYTES_MAX)
		bytes_max = REQUEST_BYTES_MAX;
	if (!d->open || d->open->batch.data.len + n_bytes > bytes_max) {
		d->open = mem_zero(1, sizeof *d->open);
		d->open->to = d;
		*p->end = d->open;
		p->end = &d->open->next;
	}
	kafka_batch_add(&d->open->batch, m,
			m->time_ms ? m->time_ms : connector_wall_us() / 1000);
	p->open_bytes += n_bytes;
	return p->open_bytes < OPEN_BYTES_MAX ? 0 : flush(p, false, e);
}

int kafka_producer_drain(struct kafka_producer *p, struct err *e)
{
	return p->first ? flush(p, true, e) : 0;
}

int kafka_producer_commit(struct kafka_producer *p, struct err *e)
{
	const int rc = kafka_producer_drain(p, e);

	if (rc || !p->has_begun)
		return rc;
	p->has_begun = false;
	p->transaction++;
	return kafka_cluster_retry(&p->cluster, try_commit, &p->coordinator, e);
}

bool kafka_producer_is_overdue(const struct kafka_producer *p)
{
	return p->has_begun && wait_now_ms() - p->begun_ms >= OVERDUE_MS;
}

void kafka_producer_finish(struct kafka_producer *p)
{
	struct pollfd nothing = {.fd = -1};

	CHECK(!p->coordinator.transactional_id);
	p->cluster.is_closing = true;
	p->cluster.client.is_interrupted = NULL;
	(void)wait_for_socket(&nothing, p->cluster.bell, 0, NULL);
	(void)kafka_producer_drain(p, NULL);
}

static enum kafka_codec codec_of(const struct option_source *options)
{
	static const char *const names[KAFKA_CODEC__N] = {
		"none", "gzip", "snappy", "lz4", "zstd"};

	for (unsigned i = 0; i < KAFKA_CODEC__N; i++)
		if (kafka_option_is(options, "compression", names[i]))
			return (enum kafka_codec)i;
	return KAFKA_UNCOMPRESSED;
}

int kafka_producer_open(struct kafka_producer *p,
			const struct kafka_producer_spec *spec, struct err *e)
{
	*p = (struct kafka_producer){
		.cluster = {.client = {.options = spec->options,
				       .is_interrupted = spec->is_interrupted},
			    .bell = spec->bell},
		.coordinator = {.cluster = &p->cluster,
				.transactional_id =
					spec->id ? mem_strdup(spec->id) : NULL},
		.codec = codec_of(spec->options),
		.end = &p->first,
		.transaction = 1};
	const int rc = kafka_cluster_open(&p->cluster, e);

	return rc ? rc
		  : kafka_cluster_retry(&p->cluster, try_init, &p->coordinator,
					e);
}

void kafka_producer_close(struct kafka_producer *p)
{
	while (p->first)
		remove_pending(p, &p->first);
	kafka_broker_close(&p->coordinator.broker);
	free(p->coordinator.transactional_id);
	kafka_cluster_close(&p->cluster);
	*p = (struct kafka_producer){0};
}

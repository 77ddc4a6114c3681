#include "connectors/kafka/cluster.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"

#define CODE(name) RD_KAFKA_RESP_ERR_##name

enum {
	PAUSE_MS_MAX = 200,
	CLOSING_MS = 200,
	/* How long a new topic may take to reach all brokers. */
	PROPAGATION_MS = 3000,
};

struct kafka_node {
	struct kafka_node *next;
	int32_t id;
	struct kafka_address address;
	struct kafka_broker broker;
};

struct kafka_layout {
	char *name;
	struct kafka_destination **partitions;
	int32_t n_partitions;
};

int kafka_cluster_open(struct kafka_cluster *c, struct err *e)
{
	c->topics = map_new();
	c->generation = 1;
	return kafka_client_open(&c->client, NULL, e);
}

static struct kafka_layout *layout_in(struct bytes value)
{
	void *pointer;

	memcpy((void *)&pointer, value.data, sizeof pointer);
	return pointer;
}

void kafka_cluster_close(struct kafka_cluster *c)
{
	struct bytes name = {0}, value;

	for (struct kafka_node *n; (n = c->nodes); free(n)) {
		c->nodes = n->next;
		kafka_broker_close(&n->broker);
	}
	while (c->topics && map_seek(c->topics, name, true, &name, &value)) {
		struct kafka_layout *t = layout_in(value);

		for (int32_t i = 0; i < t->n_partitions; i++)
			free(t->partitions[i]);
		free((void *)t->partitions);
		free(t->name);
		free(t);
	}
	if (c->topics)
		map_free(c->topics);
	kafka_client_close(&c->client);
	*c = (struct kafka_cluster){0};
}

static struct kafka_layout *find_topic(struct kafka_cluster *c,
				       const char *name)
{
	struct bytes value;

	if (map_get(c->topics, bytes_of_text(name), &value))
		return layout_in(value);
	struct kafka_layout *t = mem_zero(1, sizeof *t);
	const void *pointer = t;

	t->name = mem_strdup(name);
	map_put(c->topics, bytes_of_text(name),
		(struct bytes){(const uint8_t *)&pointer, sizeof pointer});
	return t;
}

struct kafka_destination *kafka_cluster_destination(struct kafka_cluster *c,
						    const char *topic,
						    int32_t partition)
{
	if (!c->last_topic || strcmp(c->last_topic->name, topic) != 0)
		c->last_topic = find_topic(c, topic);
	struct kafka_layout *t = c->last_topic;

	if (partition >= t->n_partitions)
		t->partitions = (struct kafka_destination **)mem_grow(
			(void *)t->partitions,
			((size_t)partition + 1) * sizeof(void *));
	for (; t->n_partitions <= partition; t->n_partitions++) {
		struct kafka_destination *d = mem_zero(1, sizeof *d);

		d->topic = t->name;
		d->partition = t->n_partitions;
		t->partitions[d->partition] = d;
	}
	return t->partitions[partition];
}

static int compare_topics(const void *a, const void *b)
{
	const struct kafka_destination *const *x = a, *const *y = b;

	return strcmp((*x)->topic, (*y)->topic);
}

void kafka_cluster_put_partitions(
	struct value_buf *body, struct kafka_destination **list, size_t n,
	void (*put_fields)(struct value_buf *, struct kafka_destination *))
{
	int64_t n_topics = 0;

	qsort((void *)list, n, sizeof(void *), compare_topics);
	for (size_t i = 0; i < n; i++)
		n_topics += i == 0 || list[i]->topic != list[i - 1]->topic;
	kafka_put_int(body, KAFKA_INT32, n_topics);
	for (size_t i = 0, end = 0; i < n; i++) {
		if (i == end) {
			while (end < n && list[end]->topic == list[i]->topic)
				end++;
			kafka_put_string(body, list[i]->topic);
			kafka_put_int(body, KAFKA_INT32, (int64_t)(end - i));
		}
		kafka_put_int(body, KAFKA_INT32, list[i]->partition);
		if (put_fields)
			put_fields(body, list[i]);
	}
}

/* -- errors ---------------------------------------------------------------- */
/* TLS has worked when the cluster was opened. It fails later when a proxy
 * accepts the connection for a broker that is restarting. */
int kafka_cluster_transport(int rc)
{
	return rc == ERR_NETWORK || rc == ERR_TIMEOUT || rc == ERR_TLS
		       ? KAFKA_RETRY
		       : rc;
}

bool kafka_is_retriable(int64_t code)
{
	switch (code) {
	case CODE(UNKNOWN_TOPIC_OR_PART):
	case CODE(LEADER_NOT_AVAILABLE):
	case CODE(NOT_LEADER_FOR_PARTITION):
	case CODE(REQUEST_TIMED_OUT):
	case CODE(REPLICA_NOT_AVAILABLE):
	case CODE(NETWORK_EXCEPTION):
	case CODE(COORDINATOR_LOAD_IN_PROGRESS):
	case CODE(COORDINATOR_NOT_AVAILABLE):
	case CODE(NOT_COORDINATOR):
	case CODE(NOT_ENOUGH_REPLICAS):
	case CODE(NOT_ENOUGH_REPLICAS_AFTER_APPEND):
	case CODE(CONCURRENT_TRANSACTIONS):
	case CODE(KAFKA_STORAGE_ERROR):
	case CODE(THROTTLING_QUOTA_EXCEEDED):
		return true;
	default:
		return false;
	}
}

int kafka_cluster_refusal(struct kafka_cluster *c, int64_t code,
			  const char *what, bool is_topic, struct err *e)
{
	char subject[sizeof c->failed_topic + sizeof "topic "];

	if (code == CODE(NO_ERROR))
		return 0;
	(void)snprintf(c->failed_topic, sizeof c->failed_topic, "%s",
		       is_topic ? what : "");
	(void)snprintf(subject, sizeof subject, "topic %s", c->failed_topic);
	c->is_topic_missing = code == CODE(UNKNOWN_TOPIC_OR_PART);
	const int rc = kafka_client_fail(&c->client, (rd_kafka_resp_err_t)code,
					 is_topic ? subject : what, e);

	return kafka_is_retriable(code) ? KAFKA_RETRY : rc;
}

int kafka_cluster_retry(struct kafka_cluster *c,
			int (*attempt)(void *ctx, struct err *e), void *ctx,
			struct err *e)
{
	c->progress_ms = wait_now_ms();
	for (int pause_ms = 1;; pause_ms += pause_ms / 2 + 1) {
		struct pollfd nothing = {.fd = -1};
		struct err why = {0};

		c->failed_topic[0] = 0;
		c->is_topic_missing = false;
		int rc = attempt(ctx, &why);

		if (rc == 0)
			return 0;
		if (rc != KAFKA_RETRY || c->is_closing ||
		    wait_now_ms() - c->progress_ms >=
			    (c->is_topic_missing ? PROPAGATION_MS
						 : CONNECTOR_CALL_MS))
			return err_copy(e, &why);
		if (pause_ms > PAUSE_MS_MAX)
			pause_ms = PAUSE_MS_MAX;
		rc = wait_for_socket(&nothing, c->bell, pause_ms, e);
		if (rc < 0)
			return rc;
	}
}

/* -- leaders --------------------------------------------------------------- */
static struct kafka_address address_of(const struct rd_kafka_metadata_broker *b)
{
	struct kafka_address at;

	(void)snprintf(at.host, sizeof at.host, "%s", b->host);
	(void)snprintf(at.port, sizeof at.port, "%d", b->port);
	return at;
}

/* NULL: the metadata has no such broker. */
static struct kafka_node *find_node(struct kafka_cluster *c,
				    const struct rd_kafka_metadata *m,
				    int32_t id)
{
	struct kafka_node *n = c->nodes;
	int i = 0;

	while (i < m->broker_cnt && m->brokers[i].id != id)
		i++;
	if (i == m->broker_cnt)
		return NULL;
	while (n && n->id != id)
		n = n->next;
	if (!n) {
		n = mem_zero(1, sizeof *n);
		n->id = id;
		n->next = c->nodes;
		c->nodes = n;
	}
	n->address = address_of(&m->brokers[i]);
	return n;
}

/* A partition whose leader is known keeps it. Otherwise its next batch could
 * overtake one that the former leader is about to reject. */
static int find_leaders(struct kafka_cluster *c, const char *name,
			struct err *e)
{
	rd_kafka_topic_t *topic = rd_kafka_topic_new(c->client.rk, name, NULL);
	const struct rd_kafka_metadata *m = NULL;

	CHECK(topic);
	const int rc = kafka_client_metadata(&c->client, topic, &m, e);

	rd_kafka_topic_destroy(topic);
	if (rc)
		return rc;
	const int64_t code =
		m->topic_cnt ? m->topics[0].err : CODE(UNKNOWN_TOPIC_OR_PART);

	for (int i = 0; !code && i < m->topics[0].partition_cnt; i++) {
		const struct rd_kafka_metadata_partition *p =
			&m->topics[0].partitions[i];

		if (p->id < 0 || p->id >= m->topics[0].partition_cnt)
			continue;
		struct kafka_destination *d =
			kafka_cluster_destination(c, name, p->id);

		if (d->generation != c->generation &&
		    (d->leader = find_node(c, m, p->leader)))
			d->generation = c->generation;
	}
	rd_kafka_metadata_destroy(m);
	return kafka_cluster_refusal(c, code, name, true, e);
}

int kafka_cluster_leader(struct kafka_cluster *c, struct kafka_destination *d,
			 struct kafka_broker **out, struct err *e)
{
	const bool is_known = d->generation == c->generation;

	if (c->is_closing && !(is_known && d->leader->broker.socket))
		return err_set(e, ERR_CLOSED, "the producer is closing");
	const int rc = is_known ? 0 : find_leaders(c, d->topic, e);

	if (rc)
		return rc;
	if (d->generation != c->generation)
		return kafka_cluster_refusal(c, CODE(LEADER_NOT_AVAILABLE),
					     d->topic, true, e);
	struct kafka_node *n = d->leader;

	*out = &n->broker;
	if (c->is_closing)
		n->broker.timeout_ms = CLOSING_MS;
	else
		kafka_broker_close_if_idle(&n->broker);
	return n->broker.socket
		       ? 0
		       : kafka_cluster_connect(c, &n->address, &n->broker, e);
}

/* The list can still have a dead broker, so we prefer the one that sent it. */
bool kafka_choose_broker(const struct rd_kafka_metadata *m, unsigned turn,
			 struct kafka_address *out)
{
	if (m->broker_cnt == 0)
		return false;
	int chosen = (int)(turn % (unsigned)m->broker_cnt);

	for (int i = 0; i < m->broker_cnt; i++)
		if (m->brokers[i].id == m->orig_broker_id)
			chosen = i;
	*out = address_of(&m->brokers[chosen]);
	return true;
}

static int choose_broker(struct kafka_cluster *c, struct kafka_address *out,
			 struct err *e)
{
	const struct rd_kafka_metadata *m = NULL;
	const int rc = kafka_client_brokers(&c->client, &m, e);

	if (rc)
		return rc;
	const bool has_broker = kafka_choose_broker(m, c->n_lookups++, out);

	rd_kafka_metadata_destroy(m);
	return kafka_cluster_refusal(
		c, has_broker ? 0 : CODE(COORDINATOR_NOT_AVAILABLE),
		"the cluster has no broker", false, e);
}

int kafka_cluster_connect(struct kafka_cluster *c,
			  const struct kafka_address *at,
			  struct kafka_broker *out, struct err *e)
{
	struct kafka_address any;
	const int rc = at ? 0 : choose_broker(c, &any, e);

	return rc ? rc
		  : kafka_cluster_transport(kafka_broker_open(
			    out, at ? at : &any, &c->client.login, c->bell, e));
}

void kafka_cluster_reset(struct kafka_cluster *c)
{
	c->generation++;
	for (struct kafka_node *n = c->nodes; n; n = n->next)
		kafka_broker_close(&n->broker);
}

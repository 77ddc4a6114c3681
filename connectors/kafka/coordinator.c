#include "connectors/kafka/coordinator.h"

#define CODE(name) RD_KAFKA_RESP_ERR_##name

enum { TRANSACTION_TIMEOUT_MS = 30000 };

/* Returns the response after its throttle time. */
static int call(struct kafka_coordinator *c, struct value_reader *out,
		struct err *e)
{
	const int rc = kafka_broker_call(&c->broker, out, e);

	if (rc)
		kafka_broker_close(&c->broker);
	else
		kafka_get_int(out, KAFKA_INT32);
	return kafka_cluster_transport(rc);
}

static int malformed(struct kafka_coordinator *c, struct err *e)
{
	const int rc = kafka_broker_malformed(&c->broker, e);

	kafka_broker_close(&c->broker);
	return rc;
}

/* After most errors the coordinator may be another broker. */
static int refusal(struct kafka_coordinator *c, int64_t code, const char *what,
		   struct err *e)
{
	if (code && code != CODE(CONCURRENT_TRANSACTIONS))
		kafka_broker_close(&c->broker);
	return kafka_cluster_refusal(c->cluster, code, what, false, e);
}

static int connect_coordinator(struct kafka_coordinator *c, struct err *e)
{
	struct kafka_lookup lookup = {.key = c->transactional_id,
				      .is_transactional = true};

	kafka_broker_close_if_idle(&c->broker);
	if (c->broker.socket)
		return 0;
	int rc = kafka_cluster_connect(c->cluster, NULL, &c->broker, e);

	if (rc || !c->transactional_id)
		return rc;
	rc = kafka_cluster_transport(
		kafka_broker_find_coordinator(&c->broker, &lookup, e));
	kafka_broker_close(&c->broker);
	rc = rc ? rc
		: refusal(c, lookup.code,
			  "could not find the transaction coordinator", e);
	return rc ? rc
		  : kafka_cluster_connect(c->cluster, &lookup.address,
					  &c->broker, e);
}

int kafka_coordinator_init(struct kafka_coordinator *c, struct err *e)
{
	struct value_reader r = {0};
	int rc = connect_coordinator(c, e);

	if (rc)
		return rc;
	struct value_buf *body =
		kafka_broker_begin(&c->broker, KAFKA_INIT_PRODUCER_ID);

	kafka_put_string(body, c->transactional_id);
	kafka_put_int(body, KAFKA_INT32, TRANSACTION_TIMEOUT_MS);
	rc = call(c, &r, e);
	if (rc)
		return rc;
	const int64_t code = kafka_get_int(&r, KAFKA_INT16);

	c->identity.producer_id = kafka_get_int(&r, KAFKA_INT64);
	c->identity.epoch = (int16_t)kafka_get_int(&r, KAFKA_INT16);
	c->identity.is_transactional = c->transactional_id != NULL;
	if (r.is_bad)
		return malformed(c, e);
	if (!c->transactional_id)
		kafka_broker_close(&c->broker);
	return refusal(c, code,
		       c->transactional_id ? "could not initialize transactions"
					   : "could not get a producer ID",
		       e);
}

static struct value_buf *begin(struct kafka_coordinator *c, enum kafka_api api)
{
	struct value_buf *body = kafka_broker_begin(&c->broker, api);

	kafka_put_string(body, c->transactional_id);
	kafka_put_int(body, KAFKA_INT64, c->identity.producer_id);
	kafka_put_int(body, KAFKA_INT16, c->identity.epoch);
	return body;
}

/* If one partition is refused, the others report that they were not tried. */
static int read_added(struct kafka_coordinator *c, struct value_reader *r,
		      size_t n_expected, struct err *e)
{
	char topic[KAFKA_TOPIC_NAME_MAX + 1] = "";
	int64_t code = 0;
	size_t n_results = 0;

	for (size_t n_topics = kafka_get_count(r); n_topics; n_topics--) {
		const struct bytes name = kafka_get_string(r);

		for (size_t n = kafka_get_count(r); n; n--, n_results++) {
			kafka_get_int(r, KAFKA_INT32);
			const int64_t own = kafka_get_int(r, KAFKA_INT16);

			if (own &&
			    (!code || code == CODE(OPERATION_NOT_ATTEMPTED))) {
				code = own;
				kafka_printable(name, topic, sizeof topic);
			}
		}
	}
	if (r->is_bad || n_results != n_expected)
		return malformed(c, e);
	if (code == CODE(TOPIC_AUTHORIZATION_FAILED) ||
	    code == CODE(UNKNOWN_TOPIC_OR_PART))
		return kafka_cluster_refusal(c->cluster, code, topic, true, e);
	return refusal(c, code, "could not begin a transaction", e);
}

int kafka_coordinator_add(struct kafka_coordinator *c,
			  struct kafka_destination **list, size_t n,
			  struct err *e)
{
	struct value_reader r = {0};
	int rc = connect_coordinator(c, e);

	if (rc)
		return rc;
	kafka_cluster_put_partitions(begin(c, KAFKA_ADD_PARTITIONS), list, n,
				     NULL);
	rc = call(c, &r, e);
	return rc ? rc : read_added(c, &r, n, e);
}

int kafka_coordinator_commit(struct kafka_coordinator *c, struct err *e)
{
	struct value_reader r = {0};
	int rc = connect_coordinator(c, e);

	if (rc)
		return rc;
	kafka_put_int(begin(c, KAFKA_END_TRANSACTION), KAFKA_INT8, true);
	rc = call(c, &r, e);
	if (rc)
		return rc;
	const int64_t code = kafka_get_int(&r, KAFKA_INT16);

	return r.is_bad ? malformed(c, e)
			: refusal(c, code, "could not commit a transaction", e);
}

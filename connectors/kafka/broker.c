#include "connectors/kafka/broker.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/base64.h"
#include "base/check.h"
#include "base/rng.h"

#include <librdkafka/rdkafka.h>

enum {
	RESPONSE_BYTES_MAX = 16 << 20,
	/* Azure drops idle connections after 240 s, and AWS after 350 s. */
	IDLE_MS = 180000,
	NONCE_BYTES = 24,
	QUOTE_BYTES = 200,
};

/* The versions that we speak. All are in Kafka 2.1 to 4, except for that of
 * Metadata, which is optional. */
static const struct {
	const char *name;
	int16_t key, min, max;
} apis[KAFKA_API__N] = {
	[KAFKA_API_VERSIONS] = {"ApiVersions", 18, 0, 0},
	[KAFKA_SASL_HANDSHAKE] = {"SaslHandshake", 17, 1, 1},
	[KAFKA_SASL_AUTHENTICATE] = {"SaslAuthenticate", 36, 0, 1},
	[KAFKA_FIND_COORDINATOR] = {"FindCoordinator", 10, 1, 2},
	[KAFKA_INIT_PRODUCER_ID] = {"InitProducerId", 22, 0, 1},
	[KAFKA_ADD_PARTITIONS] = {"AddPartitionsToTxn", 24, 0, 2},
	[KAFKA_END_TRANSACTION] = {"EndTxn", 26, 0, 2},
	[KAFKA_PRODUCE] = {"Produce", 0, 3, 7},
	[KAFKA_OFFSET_COMMIT] = {"OffsetCommit", 8, 3, 4},
	[KAFKA_METADATA] = {"Metadata", 3, 10, 10},
};

/* -- requests -------------------------------------------------------------- */
struct value_buf *kafka_broker_begin(struct kafka_broker *b, enum kafka_api api)
{
	struct value_buf *buf = &b->request;

	b->api = api;
	buf->len = 0;
	kafka_put_int(buf, KAFKA_INT32, 0); /* the length, once it is known */
	kafka_put_int(buf, KAFKA_INT16, apis[api].key);
	kafka_put_int(buf, KAFKA_INT16, b->versions[api]);
	kafka_put_int(buf, KAFKA_INT32, b->n_sent);
	kafka_put_string(buf, "synod");
	return buf;
}

int kafka_broker_send(struct kafka_broker *b, struct err *e)
{
	if (b->versions[b->api] < 0)
		return err_set(
			e, ERR_INVALID,
			"%s does not support versions %d to %d of the request %s; "
			"if it lacks only transactions, set delivery: quick",
			socket_name(b->socket), apis[b->api].min,
			apis[b->api].max, apis[b->api].name);
	kafka_set_int(b->request.data, KAFKA_INT32,
		      (int64_t)b->request.len - KAFKA_INT32);
	b->n_sent++;
	b->sent_ms = wait_now_ms();
	return socket_send(b->socket, value_buf_view(&b->request), e);
}

int kafka_broker_malformed(const struct kafka_broker *b, struct err *e)
{
	return err_set(e, ERR_NETWORK,
		       "%s did not respond in Kafka's protocol; "
		       "check the options brokers and tls",
		       socket_name(b->socket));
}

static int receive_bytes(struct kafka_broker *b, size_t len, struct err *e)
{
	while (b->received.len < len) {
		const int rc = socket_receive(b->socket, b->timeout_ms,
					      &b->received, e);

		if (rc == 0)
			return err_set(e, ERR_TIMEOUT,
				       "%s has not responded for %d s; "
				       "check that the broker is healthy",
				       socket_name(b->socket),
				       b->timeout_ms / 1000);
		if (rc < 0)
			return rc;
	}
	return 0;
}

int kafka_broker_receive(struct kafka_broker *b, struct value_reader *out,
			 struct err *e)
{
	struct value_buf *in = &b->received;

	CHECK(b->n_answered != b->n_sent);
	in->len -= b->consumed;
	if (in->len)
		memmove(in->data, in->data + b->consumed, in->len);
	int rc = receive_bytes(b, KAFKA_INT32, e);

	if (rc)
		return rc;
	struct value_reader r = value_reader(value_buf_view(in));
	const int64_t len = kafka_get_int(&r, KAFKA_INT32);

	if (len < KAFKA_INT32 || len > RESPONSE_BYTES_MAX)
		return kafka_broker_malformed(b, e);
	b->consumed = KAFKA_INT32 + (size_t)len;
	rc = receive_bytes(b, b->consumed, e);
	if (rc)
		return rc;
	r = value_reader((struct bytes){in->data + KAFKA_INT32, (size_t)len});
	if ((uint32_t)kafka_get_int(&r, KAFKA_INT32) != b->n_answered++)
		return kafka_broker_malformed(b, e);
	*out = r;
	return 0;
}

int kafka_broker_call(struct kafka_broker *b, struct value_reader *out,
		      struct err *e)
{
	const int rc = kafka_broker_send(b, e);

	return rc ? rc : kafka_broker_receive(b, out, e);
}

int kafka_broker_find_coordinator(struct kafka_broker *b,
				  struct kafka_lookup *lookup, struct err *e)
{
	struct value_buf *body = kafka_broker_begin(b, KAFKA_FIND_COORDINATOR);
	struct kafka_address *at = &lookup->address;
	struct value_reader r = {0};

	kafka_put_string(body, lookup->key);
	kafka_put_int(body, KAFKA_INT8, lookup->is_transactional);
	const int rc = kafka_broker_call(b, &r, e);

	if (rc)
		return rc;
	kafka_get_int(&r, KAFKA_INT32); /* throttle time */
	lookup->code = kafka_get_int(&r, KAFKA_INT16);
	kafka_get_string(&r);           /* error message */
	kafka_get_int(&r, KAFKA_INT32); /* broker ID */
	kafka_printable(kafka_get_string(&r), at->host, sizeof at->host);
	(void)snprintf(at->port, sizeof at->port, "%" PRId32,
		       (int32_t)kafka_get_int(&r, KAFKA_INT32));
	return r.is_bad ? kafka_broker_malformed(b, e) : 0;
}

/* -- connecting ------------------------------------------------------------ */
static int negotiate_versions(struct kafka_broker *b, struct err *e)
{
	struct value_reader r = {0};

	kafka_broker_begin(b, KAFKA_API_VERSIONS);
	const int rc = kafka_broker_call(b, &r, e);

	if (rc)
		return rc;
	const int64_t code = kafka_get_int(&r, KAFKA_INT16);

	for (size_t i = 0; i < KAFKA_API__N; i++)
		b->versions[i] = -1;
	for (size_t n = kafka_get_count(&r); n; n--) {
		const int64_t key = kafka_get_int(&r, KAFKA_INT16);
		const int64_t min = kafka_get_int(&r, KAFKA_INT16);
		const int64_t max = kafka_get_int(&r, KAFKA_INT16);

		for (size_t i = 0; i < KAFKA_API__N; i++)
			if (key == apis[i].key && min <= apis[i].max &&
			    max >= apis[i].min)
				b->versions[i] =
					(int16_t)(max < apis[i].max
							  ? max
							  : apis[i].max);
	}
	return code || r.is_bad ? kafka_broker_malformed(b, e) : 0;
}

static int choose_mechanism(struct kafka_broker *b, const char *name,
			    struct err *e)
{
	char offered[QUOTE_BYTES] = "";
	struct value_reader r = {0};

	kafka_put_string(kafka_broker_begin(b, KAFKA_SASL_HANDSHAKE), name);
	const int rc = kafka_broker_call(b, &r, e);

	if (rc)
		return rc;
	const int64_t code = kafka_get_int(&r, KAFKA_INT16);

	if (code == RD_KAFKA_RESP_ERR_NO_ERROR)
		return 0;
	if (code != RD_KAFKA_RESP_ERR_UNSUPPORTED_SASL_MECHANISM)
		return err_set(
			e, ERR_PERMISSION,
			"%s does not use SASL; "
			"use the brokers' SASL port, or remove the credentials",
			socket_name(b->socket));
	for (size_t n = kafka_get_count(&r), len = 0;
	     n && len + 2 < sizeof offered; n--, len = strlen(offered)) {
		offered[len++] = ' ';
		kafka_printable(kafka_get_string(&r), offered + len,
				sizeof offered - len);
	}
	return err_set(e, ERR_PERMISSION,
		       "%s does not offer the SASL mechanism %s, only%s; "
		       "correct the option sasl",
		       socket_name(b->socket), name, offered);
}

static int exchange(struct kafka_broker *b, struct kafka_sasl *sasl,
		    struct err *e)
{
	struct bytes challenge = bytes_of_text("");
	char text[QUOTE_BYTES];
	int rc;

	while ((rc = kafka_sasl_step(sasl, challenge, e)) > 0) {
		struct value_reader r = {0};

		kafka_put_bytes(kafka_broker_begin(b, KAFKA_SASL_AUTHENTICATE),
				value_buf_view(&sasl->message));
		rc = kafka_broker_call(b, &r, e);
		explicit_bzero(b->request.data, b->request.len);
		if (rc)
			return rc;
		const int64_t code = kafka_get_int(&r, KAFKA_INT16);
		const struct bytes reason = kafka_get_string(&r);

		challenge = kafka_get_bytes(&r);
		if (code)
			return err_set(
				e, ERR_PERMISSION, "%s",
				kafka_printable(reason, text, sizeof text));
		if (r.is_bad)
			return kafka_broker_malformed(b, e);
	}
	return rc;
}

static int authenticate(struct kafka_broker *b, struct kafka_login *login,
			const char *secret, struct err *e)
{
	char nonce[2 * NONCE_BYTES] = "";
	uint8_t random[NONCE_BYTES];
	struct kafka_sasl sasl = {
		.mechanism = login->mechanism,
		.user = option_find(login->options, "user"),
		.secret = secret,
		.nonce = nonce,
		.extensions = option_find(login->options, "sasl_extensions")};
	struct err why = {0};
	int rc = choose_mechanism(b, kafka_sasl_name(sasl.mechanism), e);

	if (rc)
		return rc;
	rng_entropy(random, sizeof random);
	base64_write((struct bytes){random, sizeof random}, nonce);
	rc = exchange(b, &sasl, &why);
	kafka_sasl_clear(&sasl);
	if (rc != ERR_PERMISSION)
		return rc ? err_copy(e, &why) : 0;
	return err_set(e, rc, "could not authenticate to %s: %s; %s",
		       socket_name(b->socket), why.text,
		       kafka_login_reject(login));
}

int kafka_broker_open(struct kafka_broker *b, const struct kafka_address *at,
		      struct kafka_login *login, const struct wait_bell *bell,
		      struct err *e)
{
	const struct socket_address address = {at->host, at->port, login->tls};
	char *secret = NULL;
	int rc = login->has_sasl ? kafka_login_secret(login, &secret, e) : 0;

	*b = (struct kafka_broker){.timeout_ms = CONNECTOR_CALL_MS};
	rc = rc ? rc
		: socket_connect(&address, login->options, bell, &b->socket, e);
	rc = rc ? rc : negotiate_versions(b, e);
	if (rc == 0 && secret)
		rc = authenticate(b, login, secret, e);
	option_wipe(secret);
	if (rc)
		kafka_broker_close(b);
	return rc;
}

void kafka_broker_close(struct kafka_broker *b)
{
	if (b->socket && b->n_answered != b->n_sent)
		socket_drop_unsent(b->socket);
	socket_close(b->socket);
	value_buf_free(&b->request);
	value_buf_free(&b->received);
	*b = (struct kafka_broker){0};
}

void kafka_broker_close_if_idle(struct kafka_broker *b)
{
	if (b->socket && b->n_answered == b->n_sent &&
	    wait_now_ms() - b->sent_ms >= IDLE_MS)
		kafka_broker_close(b);
}

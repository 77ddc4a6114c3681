#include "connectors/kafka/client.h"

#include <limits.h>
#include <stdio.h>

#include "base/backoff.h"
#include "connectors/common/session/wait.h"

#define CODE(name) RD_KAFKA_RESP_ERR_##name

static const struct meaning {
	rd_kafka_resp_err_t code;
	int class;
	const char *way;
} meanings[] = {
	{CODE(_TIMED_OUT), ERR_TIMEOUT,
	 "check that the brokers are healthy and that each partition has a leader and at least min.insync.replicas in-sync replicas"},
	{CODE(_TIMED_OUT_QUEUE), ERR_TIMEOUT, NULL},
	{CODE(_MSG_TIMED_OUT), ERR_TIMEOUT, NULL},
	{CODE(REQUEST_TIMED_OUT), ERR_TIMEOUT, NULL},
	{CODE(_TRANSPORT), ERR_NETWORK,
	 "check the options brokers and tls, and the brokers' advertised addresses"},
	{CODE(_SSL), ERR_TLS,
	 "option ca must contain the CA that signed the brokers' certificates, "
	 "and these must match the advertised host names"},
	{CODE(_AUTHENTICATION), ERR_PERMISSION,
	 "check the options user, password and sasl"},
	{CODE(UNKNOWN), ERR_BUSY, "see the broker's log"},
	{CODE(TOPIC_AUTHORIZATION_FAILED), ERR_PERMISSION,
	 "grant the user Describe on the topic, plus Read, Write or Create as needed"},
	{CODE(CLUSTER_AUTHORIZATION_FAILED), ERR_PERMISSION,
	 "grant the user IdempotentWrite on the cluster"},
	{CODE(TRANSACTIONAL_ID_AUTHORIZATION_FAILED), ERR_PERMISSION,
	 "grant the user Write and Describe on transactional IDs with the prefix synod-"},
	{CODE(MSG_SIZE_TOO_LARGE), ERR_DATA,
	 "raise the topic's max.message.bytes"},
	{CODE(RECORD_LIST_TOO_LARGE), ERR_DATA,
	 "raise the topic's segment.bytes"},
	{CODE(INVALID_RECORD), ERR_DATA, NULL},
	{CODE(INVALID_MSG), ERR_BUSY, NULL},
	{CODE(INVALID_TIMESTAMP), ERR_BUSY,
	 "correct the clock of the node that runs the task"},
	{CODE(UNKNOWN_TOPIC_OR_PART), ERR_BUSY, NULL},
	{CODE(_UNKNOWN_TOPIC), ERR_BUSY, NULL},
	{CODE(_UNKNOWN_PARTITION), ERR_BUSY, NULL},
	{CODE(LEADER_NOT_AVAILABLE), ERR_BUSY, NULL},
	{CODE(NOT_ENOUGH_REPLICAS), ERR_BUSY,
	 "the topic has too few in-sync replicas, so check that its brokers are running"},
	{CODE(NOT_ENOUGH_REPLICAS_AFTER_APPEND), ERR_BUSY,
	 "the topic has too few in-sync replicas, so check that its brokers are running"},
	{CODE(CONCURRENT_TRANSACTIONS), ERR_BUSY, NULL},
	{CODE(COORDINATOR_NOT_AVAILABLE), ERR_NETWORK,
	 "check that all brokers are running; "
	 "with fewer than their transaction.state.log.replication.factor or min.isr, "
	 "a target needs delivery: quick"},
	{CODE(TOPIC_EXCEPTION), ERR_INVALID,
	 "a topic name must have at most 249 characters from A-Z, a-z, 0-9 and ._-"},
	{CODE(INVALID_REPLICATION_FACTOR), ERR_INVALID,
	 "check the option replicas"},
	{CODE(INVALID_PARTITIONS), ERR_INVALID, "check the option partitions"},
	{CODE(POLICY_VIOLATION), ERR_INVALID, "create the topic manually"},
	{CODE(INVALID_TRANSACTION_TIMEOUT), ERR_INVALID,
	 "the brokers' transaction.max.timeout.ms must be at least 30000"},
	{CODE(_UNSUPPORTED_FEATURE), ERR_INVALID,
	 "the brokers are too old or are not Kafka; "
	 "if they do not support transactions, set delivery: quick"},
	{CODE(UNSUPPORTED_COMPRESSION_TYPE), ERR_INVALID,
	 "the brokers do not support this codec; "
	 "change the option compression"},
	{CODE(UNSUPPORTED_FOR_MESSAGE_FORMAT), ERR_INVALID,
	 "the topic's message.format.version must be at least 0.11, "
	 "and the brokers must support the codec of the option compression"},
	{CODE(OFFSET_OUT_OF_RANGE), ERR_GAP, NULL},
	{CODE(_AUTO_OFFSET_RESET), ERR_GAP, NULL},
};

/* That a producer was fenced is among the rest, and no ERR_FENCED: in Kafka the
 * last one to come wins, and that may be an older owner. Who opens anew reads
 * the epoch. */
static struct meaning meaning_of(rd_kafka_resp_err_t code)
{
	for (size_t i = 0; i < sizeof meanings / sizeof meanings[0]; i++)
		if (meanings[i].code == code)
			return meanings[i];
	return (struct meaning){code, ERR_NETWORK, NULL};
}

int kafka_error_class(rd_kafka_resp_err_t code)
{
	return meaning_of(code).class;
}

/* With TLS 1.3 this alert arrives after the handshake, as a failed read. */
static bool is_certificate_rejected(const char *why)
{
	const char *alert = strstr(why, " alert ");

	return alert &&
	       (strstr(alert, "certificate") || strstr(alert, "unknown ca"));
}

int kafka_client_fail(struct kafka_client *c, rd_kafka_resp_err_t code,
		      const char *what, struct err *e)
{
	char fatal[ERR_TEXT_MAX / 2];
	const char *why = rd_kafka_err2str(code);
	rd_kafka_resp_err_t cause =
		rd_kafka_fatal_error(c->rk, fatal, sizeof fatal);
	const bool is_vague =
		code == CODE(_TIMED_OUT) || code == CODE(_TRANSPORT);
	struct err tunnel = {0};

	if (is_vague && c->tunnel && kafka_tunnel_error(c->tunnel, &tunnel)) {
		why = tunnel.text;
	} else if (cause) {
		code = cause;
		why = fatal;
	} else if (c->trouble && is_vague) {
		code = c->trouble;
		why = c->trouble_text;
	}
	struct meaning m = tunnel.code ? (struct meaning){.class = tunnel.code}
				       : meaning_of(code);

	if (is_certificate_rejected(why))
		m = (struct meaning){
			code, ERR_TLS,
			"set the option cert to a client certificate that the brokers trust"};
	else if (code == CODE(_SSL) && !strstr(why, "certificate"))
		m.way = "use the brokers' TLS port, or set tls: disable if they have none";
	return err_set(e, m.class, "%s: %s%s%s", what, why, m.way ? "; " : "",
		       m.way ? m.way : "");
}

static bool is_for_a_person(rd_kafka_resp_err_t code)
{
	return code == CODE(_AUTHENTICATION) || code == CODE(_SSL);
}

static void note_trouble(rd_kafka_t *rk, int code, const char *text,
			 void *opaque)
{
	struct kafka_client *c = opaque;

	if (code == CODE(_ALL_BROKERS_DOWN)) {
		c->are_all_down = true;
	} else if (!is_for_a_person(c->trouble)) {
		c->trouble = code;
		snprintf(c->trouble_text, sizeof c->trouble_text, "%s", text);
	}
}

int kafka_client_may_wait(struct kafka_client *c, int64_t since_ms,
			  const char *what, struct err *e)
{
	rd_kafka_poll(c->rk, 0);
	if (c->is_interrupted && atomic_exchange(c->is_interrupted, false))
		return err_set(e, ERR_CLOSED, "%s: interrupted", what);
	if (rd_kafka_fatal_error(c->rk, NULL, 0) ||
	    wait_now_ms() - since_ms >= CONNECTOR_CALL_MS)
		return kafka_client_fail(c, CODE(_TIMED_OUT), what, e);
	return 0;
}

static int fetch_metadata(struct kafka_client *c, bool has_all_topics,
			  rd_kafka_topic_t *topic,
			  const struct rd_kafka_metadata **out, struct err *e)
{
	const char *what = "could not fetch topic metadata";
	int64_t since_ms = wait_now_ms();

	while (rd_kafka_metadata(c->rk, has_all_topics, topic, out,
				 KAFKA_REQUEST_MS)) {
		int rc = kafka_client_may_wait(c, since_ms, what, e);

		if (rc)
			return rc;
		rd_kafka_poll(c->rk, KAFKA_STEP_MS);
	}
	rd_kafka_poll(c->rk, 0);
	c->trouble = 0;
	return 0;
}

int kafka_client_metadata(struct kafka_client *c, rd_kafka_topic_t *topic,
			  const struct rd_kafka_metadata **out, struct err *e)
{
	return fetch_metadata(c, !topic, topic, out, e);
}

int kafka_client_brokers(struct kafka_client *c,
			 const struct rd_kafka_metadata **out, struct err *e)
{
	return fetch_metadata(c, false, NULL, out, e);
}

/* The library's own text is left out: it may repeat the value. */
static int set(rd_kafka_conf_t *conf, const char *name, const char *value,
	       struct err *e)
{
	char why[ERR_TEXT_MAX];

	if (rd_kafka_conf_set(conf, name, value, why, sizeof why))
		return err_set(
			e, ERR_INVALID,
			"librdkafka %s rejected the value of %s; "
			"check the connection's options, or upgrade librdkafka",
			rd_kafka_version_str(), name);
	return 0;
}

static int set_all(rd_kafka_conf_t *conf, const struct kafka_setting *s,
		   struct err *e)
{
	int rc = 0;

	for (; rc == 0 && s && s->name; s++)
		if (s->value && s->value[0])
			rc = set(conf, s->name, s->value, e);
	return rc;
}

static int set_tls(rd_kafka_conf_t *conf, const struct kafka_login *login,
		   struct err *e)
{
	char ca[PATH_MAX], cert[PATH_MAX];
	bool is_checked = strcmp(login->tls, "require") != 0;
	const struct kafka_setting settings[] = {
		{"security.protocol", "ssl"},
		{"ssl.ca.location", ca},
		{"ssl.certificate.location", cert},
		{"ssl.key.location", cert},
		{"enable.ssl.certificate.verification",
		 is_checked ? "true" : "false"},
		{"ssl.endpoint.identification.algorithm",
		 is_checked ? "https" : "none"},
		{NULL, NULL}};
	int rc = option_path(ca, sizeof ca, login->options, "ca", e);

	rc = rc ? rc
		: option_path(cert, sizeof cert, login->options, "cert", e);
	return rc ? rc : set_all(conf, settings, e);
}

static int connect_tunnel(int fd, const struct sockaddr *address, int len,
			  const char *broker, void *opaque)
{
	const struct kafka_client *c = opaque;

	return kafka_tunnel_connect(c->tunnel, fd, broker);
}

static int set_connection(rd_kafka_conf_t *conf, struct kafka_client *c,
			  struct err *e)
{
	const struct kafka_setting settings[] = {
		{"bootstrap.servers", option_find(c->options, "brokers")},
		{"client.id", "synod"},
		{"socket.nagle.disable", "true"},
		{"socket.keepalive.enable", "true"},
		{"reconnect.backoff.max.ms", "1000"},
		{"retry.backoff.ms", "20"},
		{"topic.metadata.refresh.fast.interval.ms", "50"},
		{"allow.auto.create.topics", "false"},
		{"log_level", "0"},
		{NULL, NULL}};
	int rc = kafka_login_open(&c->login, c->options, e);

	rc = rc ? rc : set_all(conf, settings, e);
	if (rc == 0 && c->login.has_sasl) {
		c->tunnel = kafka_tunnel_open(&c->login);
		rd_kafka_conf_set_connect_cb(conf, connect_tunnel);
	} else if (rc == 0 && strcmp(c->login.tls, "disable") != 0) {
		rc = set_tls(conf, &c->login, e);
	}
	return rc;
}

/* No topic is asked for: a large cluster has very many. */
static int greet(struct kafka_client *c, struct err *e)
{
	enum { WAIT_MS_MIN = 2 * KAFKA_STEP_MS, WAIT_MS_MAX = 3200 };
	const char *what = "could not connect to any broker";
	const struct rd_kafka_metadata *m = NULL;
	int64_t since_ms = wait_now_ms();

	for (int wait_ms = WAIT_MS_MIN;
	     rd_kafka_metadata(c->rk, 0, NULL, &m, wait_ms);
	     wait_ms = (int)backoff_next(WAIT_MS_MIN, WAIT_MS_MAX, wait_ms)) {
		int rc = kafka_client_may_wait(c, since_ms, what, e);

		if (rc)
			return rc;
		if (c->are_all_down &&
		    (c->tunnel ? kafka_tunnel_error(c->tunnel, NULL)
			       : c->trouble))
			return kafka_client_fail(c, CODE(_TRANSPORT), what, e);
	}
	rd_kafka_metadata_destroy(m);
	rd_kafka_poll(c->rk, 0);
	c->trouble = 0;
	return 0;
}

int kafka_client_open(struct kafka_client *c,
		      const struct kafka_setting *settings, struct err *e)
{
	rd_kafka_conf_t *conf = rd_kafka_conf_new();
	char why[ERR_TEXT_MAX / 2];
	int rc = set_connection(conf, c, e);

	rc = rc ? rc : set_all(conf, settings, e);
	rd_kafka_conf_set_opaque(conf, c);
	rd_kafka_conf_set_log_cb(conf, NULL);
	rd_kafka_conf_set_error_cb(conf, note_trouble);
	c->trouble = 0;
	c->are_all_down = false;
	c->rk = rc ? NULL
		   : rd_kafka_new(RD_KAFKA_CONSUMER, conf, why, sizeof why);
	if (c->rk)
		return greet(c, e);
	rd_kafka_conf_destroy(conf);
	if (rc || !strstr(why, "ssl"))
		return rc ? rc : err_set(e, ERR_INVALID, "%s", why);
	return err_set(
		e, ERR_TLS,
		"%s; ca must be a readable PEM file, "
		"and cert one with the certificate and its unencrypted private key",
		why);
}

void kafka_client_close(struct kafka_client *c)
{
	if (c->rk)
		rd_kafka_destroy(c->rk);
	kafka_tunnel_close(c->tunnel);
	kafka_login_close(&c->login);
	c->rk = NULL;
	c->tunnel = NULL;
}

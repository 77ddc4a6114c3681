#include "connectors/mqtt/session.h"

#include <string.h>

#include "connectors/interface/connector.h"

static const struct {
	uint8_t reason;
	int code;
	const char *text;
} failures[] = {
	{0x84, ERR_INVALID,
	 "it does not support MQTT 5, which Synod requires; "
	 "upgrade the broker"},
	{0x85, ERR_INVALID, "it rejected the client ID; set another `client`"},
	{0x86, ERR_PERMISSION, "`user` or `password` is wrong"},
	{0x87, ERR_PERMISSION,
	 "not authorized; "
	 "check `user` and `password`, and that the broker's ACL allows these topics"},
	{0x88, ERR_BUSY, "it is not available"},
	{0x89, ERR_BUSY, "it is busy"},
	{0x8a, ERR_PERMISSION,
	 "this client is banned; lift the ban on the broker"},
	{0x8b, ERR_NETWORK, "it is shutting down"},
	{0x8d, ERR_NETWORK, "the keep-alive timed out"},
	{0x8e, ERR_NETWORK,
	 "another client connected with the same client ID; "
	 "`client` must be unique"},
	{0x8f, ERR_INVALID,
	 "the topic filter is invalid; correct the tables' topics"},
	{0x90, ERR_INVALID, "it rejected the topic name; change `topic`"},
	{0x95, ERR_LIMIT,
	 "a message exceeds its size limit; lower `message_kib`"},
	{0x96, ERR_BUSY, "its message rate limit was exceeded"},
	{0x97, ERR_BUSY,
	 "a quota was exceeded; check the broker's log and limits"},
	{0x9f, ERR_BUSY, "its connection rate limit was exceeded"},
	{0xa2, ERR_INVALID,
	 "it does not support wildcard subscriptions; "
	 "enable them, or name exact topics"},
};

static int judge_packet(const struct mqtt_visit *v, const struct packet *p,
			struct err *e)
{
	if (p->reason < PACKET_FAILED && p->type != PACKET_DISCONNECT)
		return 1;
	for (size_t i = 0; i < sizeof failures / sizeof *failures; i++)
		if (failures[i].reason == p->reason)
			return err_set(e, failures[i].code, "broker %s: %s",
				       socket_name(v->socket),
				       failures[i].text);
	return err_set(
		e, ERR_NETWORK,
		"broker %s rejected the request with MQTT 5 reason code 0x%02x; "
		"check the broker's log",
		socket_name(v->socket), p->reason);
}

static int not_mqtt(const struct mqtt_visit *v, struct err *e)
{
	return err_set(e, ERR_NETWORK,
		       "%s did not respond with MQTT; check `port` and `tls`",
		       socket_name(v->socket));
}

int visit_next(struct mqtt_visit *v, int64_t wait_ms, struct packet *out,
	       struct err *e)
{
	for (;;) {
		const size_t n_left = v->in.len - v->n_read;
		const uint8_t *at = n_left ? v->in.data + v->n_read : NULL;
		int rc = packet_read((struct bytes){at, n_left}, out);

		if (rc < 0)
			return not_mqtt(v, e);
		v->n_read += (size_t)rc;
		if (rc)
			return judge_packet(v, out, e);
		if (at && v->n_read)
			memmove(v->in.data, at, n_left);
		v->in.len = n_left;
		v->n_read = 0;
		rc = socket_receive(v->socket, wait_ms, &v->in, e);
		if (rc <= 0)
			return rc;
	}
}

int visit_await(struct mqtt_visit *v, struct packet *out, struct err *e)
{
	const int rc = visit_next(v, CONNECTOR_CALL_MS, out, e);

	if (rc == 0)
		return err_set(
			e, ERR_TIMEOUT, "broker %s has not responded for %d s",
			socket_name(v->socket), CONNECTOR_CALL_MS / 1000);
	return rc < 0 ? rc : 0;
}

int visit_send(struct mqtt_visit *v, struct err *e)
{
	const int rc = socket_send(v->socket, value_buf_view(&v->out), e);

	v->out.len = 0;
	return rc;
}

static int log_in(struct mqtt_visit *v, const struct option_source *options,
		  struct packet_login *login, struct err *e)
{
	char *password = NULL;
	int rc = option_secret(options, "password", &password, e);

	if (rc)
		return rc;
	login->user = option_find(options, "user");
	login->password = password;
	packet_connect(&v->out, login);
	option_wipe(password);
	const size_t len = v->out.len;

	rc = len > PACKET_TEXT_MAX
		     ? err_set(e, ERR_INVALID,
			       "option client, user or password is too long; "
			       "together they must fit in %d bytes",
			       PACKET_TEXT_MAX)
		     : visit_send(v, e);
	explicit_bzero(v->out.data, len);
	if (rc || (rc = visit_await(v, &v->welcome, e)))
		return rc;
	if (v->welcome.type != PACKET_CONNACK)
		return not_mqtt(v, e);
	if (v->welcome.lacks_qos)
		return err_set(
			e, ERR_INVALID,
			"broker %s does not support QoS 1, which Synod requires; "
			"enable it",
			socket_name(v->socket));
	return 0;
}

int visit_open(struct mqtt_visit *v, const struct connector_target *t,
	       struct packet_login login, const struct wait_bell *bell,
	       struct err *e)
{
	const struct option_source options = {t, connector_mqtt.options};

	*v = (struct mqtt_visit){0};
	int rc = socket_open(&options, bell, &v->socket, e);

	if (rc || (rc = log_in(v, &options, &login, e)))
		visit_close(v);
	return rc;
}

void visit_close(struct mqtt_visit *v)
{
	socket_close(v->socket);
	value_buf_free(&v->in);
	value_buf_free(&v->out);
	*v = (struct mqtt_visit){0};
}

#include "connectors/mqtt/retained.h"

enum {
	/* MQTT does not mark the last retained message. mosquitto sends all
	 * before it answers our ping; for other brokers a pause is the end. */
	QUIET_MS = 500,
	/* A broker may also drop what a client reads too slowly, so the first
	 * rush is received into memory, up to these limits. */
	RUSH_BYTES = 128 << 20,
	RUSH_MS = 2000,
	RUSH_PAUSE_MS = 50,
};

static bool is_asked_before(const struct subscriptions *s, size_t table)
{
	for (size_t i = 0; i < table; i++)
		if (s->list[i].needs_load &&
		    strcmp(s->list[i].filter, s->list[table].filter) == 0)
			return true;
	return false;
}

static int receive_rush(struct mqtt_visit *v, struct err *e)
{
	const int64_t until_ms = wait_now_ms() + RUSH_MS;
	int rc = 1;

	while (rc > 0 && v->in.len < RUSH_BYTES && wait_now_ms() < until_ms)
		rc = socket_receive(v->socket, RUSH_PAUSE_MS, &v->in, e);
	return rc < 0 ? rc : 0;
}

int retained_open(struct retained *r, const struct subscriptions *s,
		  const struct wait_bell *bell, struct err *e)
{
	struct mqtt_visit *v = &r->visit;
	uint16_t id = 0;

	*r = (struct retained){0};
	int rc = visit_open(v, &s->setup->target,
			    (struct packet_login){.client = ""}, bell, e);

	if (rc)
		return rc;
	for (size_t i = 0; i < s->setup->n_tables; i++) {
		const struct subscription *own = &s->list[i];
		const struct packet_filter filter = {
			.text = subscriptions_unshared(own->filter),
			.id = v->welcome.lacks_identifiers ? 0 : own->id,
			.wants_retained = true,
			.is_qos_0 = true};

		if (own->needs_load && !is_asked_before(s, i))
			packet_subscribe(&v->out, ++id, &filter);
	}
	packet_empty(&v->out, PACKET_PINGREQ);
	rc = visit_send(v, e);
	return rc ? rc : receive_rush(v, e);
}

int retained_next(struct retained *r, int wait_ms, struct packet *out,
		  struct err *e)
{
	const int64_t from_ms = wait_now_ms();
	int rc;

	/* New messages come here, too, but are taken from the session. */
	while ((rc = visit_next(&r->visit, wait_ms, out, e)) > 0) {
		r->has_pong |= out->type == PACKET_PINGRESP;
		if (out->type == PACKET_PUBLISH && out->is_retained) {
			r->quiet_ms = 0;
			return RETAINED_MESSAGE;
		}
		if (wait_now_ms() - from_ms > wait_ms)
			break;
	}
	if (rc < 0)
		return rc;
	r->quiet_ms += wait_now_ms() - from_ms;
	if (r->has_pong)
		return r->quiet_ms >= QUIET_MS ? RETAINED_END
					       : RETAINED_NONE_YET;
	if (r->quiet_ms < CONNECTOR_CALL_MS)
		return RETAINED_NONE_YET;
	return err_set(
		e, ERR_TIMEOUT,
		"broker %s has not finished sending its retained messages, "
		"and may have dropped some; "
		"raise its queue limit (mosquitto: max_queued_messages)",
		socket_name(r->visit.socket));
}

void retained_close(struct retained *r)
{
	visit_close(&r->visit);
}

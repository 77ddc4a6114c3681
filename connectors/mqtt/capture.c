/* The broker as a source. It keeps what we have not acknowledged, and we
 * acknowledge what the log has. The position only counts the messages that were
 * told: it names nothing at the broker. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/inflow/inflow.h"
#include "connectors/mqtt/mqtt.h"

enum {
	UNANSWERED_MAX = 4096,
	KEEP_ALIVE_S = 60,
	PING_MS = 2000,
	PLACE_BYTES = 32
};

struct capture_handle {
	struct capture_setup setup;
	struct wait_bell bell;
	struct visit visit;
	struct inflow *inflow;
	struct value_buf topic;
	int64_t sent_ms, asked_ms; /* of a ping that has no answer yet; or 0 */
	int64_t newest_us;

	uint64_t n_told;
	/* A ring of those that wait for the log. */
	struct {
		uint64_t number;
		uint16_t id;
	} unanswered[UNANSWERED_MAX];
	size_t first, n_unanswered;
};

static struct option_source options_of(const struct capture_handle *h)
{
	return (struct option_source){&h->setup.target, connector_mqtt.options};
}

int mqtt_capture_open(const struct capture_setup *setup,
		      struct capture_handle **out, struct err *e)
{
	struct capture_handle *h = mem_zero(1, sizeof *h);
	const struct option_source options = options_of(h);

	h->setup = *setup;
	if (wait_bell_open(&h->bell, e) ||
	    inflow_open(&h->setup, &options, '/', &h->inflow, e)) {
		mqtt_capture_close(h);
		return e->code;
	}
	*out = h;
	return 0;
}

static uint64_t number_of(struct bytes position)
{
	struct value_reader in = value_reader(position);

	return position.len ? value_read_varint(&in) : 0;
}

static void subscribe(struct capture_handle *h)
{
	const struct option_source options = options_of(h);
	const char *filter = option_find(&options, "topics");

	for (size_t i = 0; i < h->setup.n_tables && !(filter && i); i++)
		packet_subscribe(&h->visit.out, (uint16_t)(i + 1),
				 filter ? filter
					: inflow_topic(h->inflow, i, "+"),
				 h->setup.tables[i].wants_load);
}

/* What is gone cannot be had again, and what comes now should not wait for a
 * person. So it is told, and we go on. */
static void tell_loss(const struct capture_handle *h)
{
	struct err lost = {0};

	err_set(&lost, ERR_GAP,
		"broker %s has forgotten our session: what was published "
		"meanwhile is lost, save what is retained; let it keep "
		"sessions on disk (mosquitto: persistence true)",
		socket_name(h->visit.socket));
	h->setup.desk.event(h->setup.desk.ctx, "messages_lost", &lost);
}

/* A new connection, on which all comes again that was not acknowledged. */
int mqtt_capture_start(struct capture_handle *h, struct bytes position,
		       struct err *e)
{
	char client[MQTT_CLIENT_BYTES];
	const struct packet_login login = {.client = client,
					   .keep_alive_s = KEEP_ALIVE_S,
					   .n_unanswered_max = UNANSWERED_MAX,
					   .keeps_session = true};

	visit_close(&h->visit);
	if (h->setup.n_paused)
		return err_set(e, ERR_BUSY,
			       "a table is paused, and all messages wait at "
			       "the broker, as many as it keeps");
	mqtt_client(&h->setup.target, h->setup.task_id, client);
	if (visit_open(&h->visit, &h->setup.target, login, &h->bell, e))
		return e->code;
	if (position.len && !h->visit.welcome.has_session)
		tell_loss(h);
	h->n_told = number_of(position);
	h->n_unanswered = 0;
	h->asked_ms = 0;
	h->sent_ms = wait_now_ms();
	subscribe(h);
	return visit_send(&h->visit, e);
}

static void take_message(struct capture_handle *h, const struct packet *p,
			 struct change_writer *w)
{
	char place[PLACE_BYTES];

	/* Each has a place of its own, and so a letter of its own. */
	snprintf(place, sizeof place, "message %" PRIu64, ++h->n_told);
	if (p->id) {
		const size_t at = (h->first + h->n_unanswered) % UNANSWERED_MAX;

		h->unanswered[at].number = h->n_told;
		h->unanswered[at].id = p->id;
		h->n_unanswered++;
	}
	value_buf_set(&h->topic, p->topic);
	value_buf_put(&h->topic, "", 1);
	h->newest_us = connector_wall_us();
	const struct inflow_message m = {
		.topic = (const char *)h->topic.data,
		.value = p->payload.len ? p->payload : (struct bytes){0},
		.time_us = h->newest_us,
		.place = p->is_retained ? "its retained message" : place,
		.is_load = p->is_retained};

	inflow_take(h->inflow, &m, w);
}

static int keep_alive(struct capture_handle *h, struct err *e)
{
	const int64_t now_ms = wait_now_ms();

	if (h->asked_ms && now_ms - h->asked_ms > CONNECTOR_CALL_MS)
		return err_set(e, ERR_TIMEOUT, "broker %s is silent for %d s",
			       socket_name(h->visit.socket),
			       CONNECTOR_CALL_MS / 1000);
	if (now_ms - h->sent_ms < PING_MS)
		return 0;
	h->sent_ms = now_ms;
	h->asked_ms = h->asked_ms ? h->asked_ms : now_ms;
	packet_empty(&h->visit.out, PACKET_PINGREQ);
	return visit_send(&h->visit, e);
}

int mqtt_capture_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
		      struct change_writer *w, struct value_buf *position,
		      struct err *e)
{
	const uint64_t n_before = h->n_told;
	int rc = 1;

	if (h->n_unanswered == UNANSWERED_MAX)
		rc = wait_for_socket(&(struct pollfd){.fd = -1}, &h->bell,
				     wait_ms, e);
	while (rc > 0 && h->n_unanswered < UNANSWERED_MAX &&
	       h->n_told - n_before < UNANSWERED_MAX &&
	       change_writer_bytes(w) < bytes_max) {
		struct packet p;

		rc = visit_next(&h->visit, h->n_told == n_before ? wait_ms : 0,
				&p, e);
		if (rc > 0)
			h->asked_ms = 0;
		if (rc > 0 && p.type == PACKET_PUBLISH)
			take_message(h, &p, w);
	}
	if (w->is_open)
		change_end(w);
	value_buf_varint(position, h->n_told);
	return rc < 0 ? rc : keep_alive(h, e);
}

int mqtt_capture_confirm(struct capture_handle *h, struct bytes position,
			 struct err *e)
{
	const uint64_t number = number_of(position);

	while (h->n_unanswered && h->unanswered[h->first].number <= number) {
		packet_acknowledge(&h->visit.out, h->unanswered[h->first].id);
		h->first = (h->first + 1) % UNANSWERED_MAX;
		h->n_unanswered--;
	}
	return h->visit.socket ? visit_send(&h->visit, e) : 0;
}

void mqtt_capture_figures(struct capture_handle *h, struct capture_figures *out)
{
	*out = (struct capture_figures){
		.is_connected = h->visit.socket != NULL,
		.silent_ms = h->asked_ms ? wait_now_ms() - h->asked_ms : 0,
		.position_us = h->newest_us};
}

void mqtt_capture_interrupt(struct capture_handle *h)
{
	wait_bell_ring(&h->bell);
}

void mqtt_capture_close(struct capture_handle *h)
{
	if (!h)
		return;
	visit_close(&h->visit);
	inflow_close(h->inflow);
	wait_bell_close(&h->bell);
	value_buf_free(&h->topic);
	free(h);
}

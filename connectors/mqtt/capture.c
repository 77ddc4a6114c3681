/* The broker as a source. It keeps what we have not acknowledged, and we
 * acknowledge what the log has. The position counts the messages that were
 * read, and lists our subscriptions (subscriptions.h).
 *
 * The session subscribes first; then the retained messages are loaded, while
 * new ones wait in the session. So the newest value of a topic comes last. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "base/check.h"
#include "connectors/common/ingest/ingest.h"
#include "connectors/mqtt/mqtt.h"
#include "connectors/mqtt/retained.h"
#include "proto/level.h"

enum {
	/* From this cluster level on the position lists the subscriptions. */
	SUBSCRIPTIONS_LEVEL = 4,
	/* As many as MQTT allows: what a broker cannot send, it may drop. */
	UNANSWERED_MAX = UINT16_MAX,
	POLL_MESSAGES = 4096,
	KEEP_ALIVE_S = 60,
	PING_MS = 2000,
	/* The longest poll without a session, as messages are lost meanwhile.
	 */
	NOTICE_MS = 1,
	PLACE_BYTES = 32
};

struct capture_handle {
	struct capture_setup setup;
	struct wait_bell bell;
	struct mqtt_visit visit;
	struct ingest *ingest;
	const char **filters; /* one a table */
	struct subscriptions subscriptions;
	size_t n_requests; /* to subscribe or unsubscribe, without an answer */
	struct retained retained;
	struct value_buf topic;
	int64_t sent_ms, asked_ms; /* of a ping that has no answer yet; or 0 */
	int64_t newest_us;

	/* The session is lost. No new one is opened until the log has the
	 * notice of that. */
	bool is_session_lost, is_notice_logged;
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
	    ingest_open(&h->setup, &options, '/', &h->ingest, e)) {
		mqtt_capture_close(h);
		return e->code;
	}
	const char *filter = option_find(&options, "topics");

	h->filters = mem_zero(setup->n_tables + 1, sizeof *h->filters);
	for (size_t i = 0; i < setup->n_tables; i++)
		h->filters[i] =
			filter ? filter : ingest_topic(h->ingest, i, "+");
	*out = h;
	return 0;
}

static uint64_t number_of(struct bytes position)
{
	struct value_reader in = value_reader(position);

	return position.len ? value_read_varint(&in) : 0;
}

/* is_older: the position cannot say what is loaded. Then the session brings the
 * retained messages of the filters that are new to it. */
static void subscribe(struct capture_handle *h, bool is_older)
{
	struct subscriptions *s = &h->subscriptions;
	struct value_buf *out = &h->visit.out;

	h->n_requests = 0;
	for (size_t i = 0; i < h->setup.n_tables; i++) {
		struct subscription *own = &s->list[i];
		const struct packet_filter filter = {
			.text = own->filter,
			.id = h->visit.welcome.lacks_identifiers ? 0 : own->id,
			.wants_retained = is_older && own->needs_load};

		own->needs_load &= !is_older;
		if (own->is_first)
			packet_subscribe(out, (uint16_t)++h->n_requests,
					 &filter);
	}
	for (size_t i = 0; i < s->n_former; i++)
		if (subscriptions_is_stale(s, i))
			packet_unsubscribe(out, (uint16_t)++h->n_requests,
					   s->former[i]);
}

/* The only evidence of a lost session is that the broker has none, and
 * connecting has just created one. So that is deleted again until the log has
 * the next position, which the task sends only after the notice. */
static int await_notice(struct capture_handle *h, struct err *e)
{
	packet_end_session(&h->visit.out);
	const int rc = visit_send(&h->visit, e);

	visit_close(&h->visit);
	h->is_session_lost = true;
	h->is_notice_logged = false;
	h->n_told++;
	return rc;
}

static int resume(struct capture_handle *h, struct bytes position,
		  struct err *e)
{
	const bool has_session = h->visit.welcome.has_session;
	struct bytes stored = {0};

	if (position.len) {
		struct value_reader in = value_reader(position);

		(void)value_read_varint(&in);
		stored = (struct bytes){in.at, (size_t)(in.end - in.at)};
	}
	subscriptions_clear(&h->subscriptions);
	if (!subscriptions_init(&h->subscriptions, &h->setup, h->filters,
				stored, has_session))
		return err_set(
			e, ERR_FORMAT,
			"the stored MQTT position cannot be read, probably because a newer Synod release wrote it; "
			"upgrade Synod on the node that runs this task (synodctl node list -o wide shows the versions)");
	if (position.len && !has_session &&
	    h->setup.level >= LEVEL_COMPLETE_LOG)
		return await_notice(h, e);
	subscribe(h, h->setup.level < SUBSCRIPTIONS_LEVEL ||
			     (position.len && !stored.len && has_session));
	return visit_send(&h->visit, e);
}

/* What is gone cannot be had again, and what comes now should not wait for a
 * person. So it is told, and we go on. */
static void tell_loss(const struct capture_handle *h)
{
	struct err lost = {0};

	err_set(&lost, ERR_GAP,
		"broker %s lost Synod's session, "
		"so messages published in the meantime are lost unless they were retained; "
		"make it persist sessions (mosquitto: persistence true)",
		socket_name(h->visit.socket));
	h->setup.callbacks.event(h->setup.callbacks.ctx, "messages_lost",
				 &lost);
	capture_report_loss(
		&h->setup, 0,
		"messages may be missing, because the broker lost Synod's session; "
		"publish them again if you need them, and make the broker persist sessions");
}

static int open_session(struct capture_handle *h, struct err *e)
{
	char client[MQTT_CLIENT_BYTES];
	const struct packet_login login = {.client = client,
					   .keep_alive_s = KEEP_ALIVE_S,
					   .n_unanswered_max = UNANSWERED_MAX,
					   .keeps_session = true};

	mqtt_client(&h->setup.target, h->setup.task_id, client);
	if (visit_open(&h->visit, &h->setup.target, login, &h->bell, e))
		return e->code;
	h->is_session_lost = false;
	h->n_unanswered = 0;
	h->asked_ms = 0;
	h->sent_ms = wait_now_ms();
	return 0;
}

/* A new connection, on which all comes again that was not acknowledged. */
int mqtt_capture_start(struct capture_handle *h, struct bytes position,
		       struct err *e)
{
	visit_close(&h->visit);
	retained_close(&h->retained);
	if (h->setup.n_paused)
		return err_set(
			e, ERR_BUSY,
			"a table is paused, so all messages queue at the broker, up to its queue limit; "
			"resume it (synodctl sync resume) before that limit is reached");
	if (open_session(h, e))
		return e->code;
	if (position.len && !h->visit.welcome.has_session)
		tell_loss(h);
	h->n_told = number_of(position);
	return resume(h, position, e);
}

static void take_message(struct capture_handle *h, const struct packet *p,
			 struct change_writer *w)
{
	char place[PLACE_BYTES];

	/* Each has a place of its own, and so a letter of its own. */
	snprintf(place, sizeof place, "message %" PRIu64, ++h->n_told);
	const bool is_loading = h->retained.visit.socket != NULL;

	if (p->id && !is_loading) {
		const size_t at = (h->first + h->n_unanswered) % UNANSWERED_MAX;

		h->unanswered[at].number = h->n_told;
		h->unanswered[at].id = p->id;
		h->n_unanswered++;
	}
	value_buf_set(&h->topic, p->topic);
	value_buf_put(&h->topic, "", 1);
	h->newest_us = connector_wall_us();
	const struct ingest_message m = {
		.topic = (const char *)h->topic.data,
		.value = p->payload.len ? p->payload : (struct bytes){0},
		.time_us = h->newest_us,
		.place = p->is_retained ? "retained message" : place,
		.is_load = p->is_retained,
		.tables = subscriptions_takers(&h->subscriptions, p,
					       (const char *)h->topic.data,
					       is_loading)};

	ingest_take(h->ingest, &m, w);
}

static int keep_alive(struct capture_handle *h, struct err *e)
{
	const int64_t now_ms = wait_now_ms();

	if (h->asked_ms && now_ms - h->asked_ms > CONNECTOR_CALL_MS)
		return err_set(
			e, ERR_TIMEOUT,
			"broker %s has not responded for %d s" ADVICE_RETRY,
			socket_name(h->visit.socket), CONNECTOR_CALL_MS / 1000);
	if (now_ms - h->sent_ms < PING_MS)
		return 0;
	h->sent_ms = now_ms;
	h->asked_ms = h->asked_ms ? h->asked_ms : now_ms;
	packet_empty(&h->visit.out, PACKET_PINGREQ);
	return visit_send(&h->visit, e);
}

static bool is_load_due(const struct capture_handle *h)
{
	for (size_t i = 0; !h->n_requests && i < h->setup.n_tables; i++)
		if (h->subscriptions.list[i].needs_load)
			return true;
	return false;
}

static int read_retained(struct capture_handle *h, size_t bytes_max,
			 int wait_ms, struct change_writer *w, struct err *e)
{
	int rc = h->retained.visit.socket
			 ? 0
			 : retained_open(&h->retained, &h->subscriptions,
					 &h->bell, e);

	/* The answers to the session's pings wait among its messages. */
	h->asked_ms = 0;
	for (int n = 0;
	     rc >= 0 && n < POLL_MESSAGES && change_writer_bytes(w) < bytes_max;
	     n++) {
		struct packet p;

		rc = retained_next(&h->retained,
				   n ? 0 : (wait_ms > 0 ? wait_ms : 1), &p, e);
		if (rc != RETAINED_MESSAGE)
			break;
		take_message(h, &p, w);
	}
	for (size_t i = 0; rc == RETAINED_END && i < h->setup.n_tables; i++)
		h->subscriptions.list[i].needs_load = false;
	if (rc < 0 || rc == RETAINED_END)
		retained_close(&h->retained);
	return rc;
}

static int read_session(struct capture_handle *h, size_t bytes_max, int wait_ms,
			struct change_writer *w, struct err *e)
{
	const uint64_t n_before = h->n_told;
	int rc = 1;

	if (h->n_unanswered == UNANSWERED_MAX)
		rc = wait_for_socket(&(struct pollfd){.fd = -1}, &h->bell,
				     wait_ms, e);
	while (rc > 0 && h->n_unanswered < UNANSWERED_MAX &&
	       h->n_told - n_before < POLL_MESSAGES &&
	       change_writer_bytes(w) < bytes_max) {
		struct packet p;

		rc = visit_next(&h->visit, h->n_told == n_before ? wait_ms : 0,
				&p, e);
		if (rc <= 0)
			break;
		h->asked_ms = 0;
		if (p.type == PACKET_PUBLISH)
			take_message(h, &p, w);
		if ((p.type == PACKET_SUBACK || p.type == PACKET_UNSUBACK) &&
		    h->n_requests && --h->n_requests == 0) {
			h->subscriptions.has_stale = false;
			break;
		}
	}
	return rc;
}

static int replace_session(struct capture_handle *h, int wait_ms, struct err *e)
{
	if (!h->is_notice_logged)
		return wait_for_socket(
			&(struct pollfd){.fd = -1}, &h->bell,
			wait_ms < NOTICE_MS ? wait_ms : NOTICE_MS, e);
	if (open_session(h, e))
		return e->code;
	subscribe(h, false);
	return visit_send(&h->visit, e);
}

static int read_messages(struct capture_handle *h, size_t bytes_max,
			 int wait_ms, struct change_writer *w, struct err *e)
{
	if (h->is_session_lost)
		return replace_session(h, wait_ms, e);
	const int rc = is_load_due(h)
			       ? read_retained(h, bytes_max, wait_ms, w, e)
			       : read_session(h, bytes_max, wait_ms, w, e);

	return rc < 0 ? rc : keep_alive(h, e);
}

int mqtt_capture_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
		      struct change_writer *w, struct value_buf *position,
		      struct err *e)
{
	const int rc = read_messages(h, bytes_max, wait_ms, w, e);

	if (w->is_open)
		change_end(w);
	value_buf_varint(position, h->n_told);
	if (h->setup.level >= SUBSCRIPTIONS_LEVEL)
		subscriptions_write(&h->subscriptions, position);
	return rc < 0 ? rc : 0;
}

int mqtt_capture_confirm(struct capture_handle *h, struct bytes position,
			 struct err *e)
{
	const uint64_t number = number_of(position);

	h->is_notice_logged = number >= h->n_told;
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
	retained_close(&h->retained);
	subscriptions_clear(&h->subscriptions);
	free((void *)h->filters);
	ingest_close(h->ingest);
	wait_bell_close(&h->bell);
	value_buf_free(&h->topic);
	free(h);
}

/* The broker as a target: one topic a row, whose retained message is the row's
 * last change. Nothing is sent again within a connection, so the order holds
 * however many messages are under way. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "base/check.h"
#include "connectors/common/event/parcel.h"
#include "connectors/common/value/text.h"
#include "connectors/mqtt/checkpoint.h"
#include "connectors/mqtt/mqtt.h"
#include "proto/keyless.h"

enum { UNANSWERED_MAX = 1024, SEND_BYTES = 256 << 10, ABOUT_BYTES = 80 };

struct apply_handle {
	struct apply_setup setup;
	struct wait_bell bell;
	struct mqtt_visit visit;
	int64_t used_ms;
	struct event_maker *maker;
	bool retains;
	size_t bytes_max;    /* message_kib */
	bool is_limit_fresh; /* the broker was asked within this write */
	char checkpoint[CHECKPOINT_TOPIC_BYTES]; /* its topic; "": none is kept
						  */
	int64_t sync_s;
};

/* Between two groups nobody could ping, so we ask for no keep-alive. */
static int connect_broker(struct apply_handle *h, struct err *e)
{
	char client[MQTT_CLIENT_BYTES];

	mqtt_client(&h->setup.target, h->setup.task_id, client);
	visit_close(&h->visit);
	h->used_ms = wait_now_ms();
	return visit_open(&h->visit, &h->setup.target,
			  (struct packet_login){.client = client}, &h->bell, e);
}

int mqtt_apply_open(const struct apply_setup *setup, struct apply_handle **out,
		    uint64_t *applied_index, struct err *e)
{
	struct apply_handle *h = mem_zero(1, sizeof *h);
	const struct option_source options = {&h->setup.target,
					      connector_mqtt.options};

	h->setup = *setup;
	h->retains = strcmp(option_find(&options, "retain"), "true") == 0;
	h->bytes_max = strtoul(option_find(&options, "message_kib"), NULL, 10)
		       << 10;
	h->sync_s = strtol(option_find(&options, "sync_s"), NULL, 10);
	mqtt_checkpoint_topic(&setup->target, setup->task_id, h->checkpoint);
	if (wait_bell_open(&h->bell, e) ||
	    event_open(&h->setup, &options, &mqtt_manner, &h->maker, e) ||
	    connect_broker(h, e))
		goto fail;
	if ((h->retains || h->checkpoint[0]) && h->visit.welcome.lacks_retain) {
		err_set(e, ERR_INVALID,
			"the broker does not support retained messages; "
			"set retain: false and remove checkpoint");
		goto fail;
	}
	/* Behind our own connection, which a restart from now on breaks. */
	*applied_index = setup->known_index;
	if (h->checkpoint[0] &&
	    mqtt_checkpoint_read(&h->setup.target, h->checkpoint, &h->bell,
				 applied_index, e))
		goto fail;
	*out = h;
	return 0;
fail:
	mqtt_apply_close(h);
	return e->code;
}

void mqtt_apply_interrupt(struct apply_handle *h)
{
	wait_bell_ring(&h->bell);
}

void mqtt_apply_close(struct apply_handle *h)
{
	if (!h)
		return;
	visit_close(&h->visit);
	event_close(h->maker);
	wait_bell_close(&h->bell);
	free(h);
}

/* What is no printable ASCII, or means something in a topic, is written as in a
 * URL: a broker hangs up on some characters of Unicode. */
static void put_level(struct value_buf *topic, struct bytes text)
{
	value_buf_put(topic, "/", 1);
	for (size_t i = 0; i < text.len; i++) {
		const uint8_t c = text.data[i];
		char escape[4];

		if (c >= ' ' && c <= '~' && !strchr("/+#%", c))
			value_buf_put(topic, &c, 1);
		else if (snprintf(escape, sizeof escape, "%%%02X", c) > 0)
			value_buf_put(topic, escape, 3);
	}
}

/* The table's, and a level for each value of the key. */
static const char *row_topic(const char *table, struct bytes key,
			     struct arena *arena)
{
	struct value_reader in = value_reader(key);
	struct value_buf topic = {0}, text = {0};

	value_buf_put(&topic, table, strlen(table));
	for (struct value v; in.at != in.end && value_read(&in, &v);) {
		text.len = 0;
		if (v.state != VALUE_NULL)
			(void)value_to_text(&v, &text, NULL);
		put_level(&topic, value_buf_view(&text));
	}
	value_buf_free(&text);
	value_buf_put(&topic, "", 1);
	return (const char *)value_buf_end(&topic, arena).data;
}

/* A broker tells its limit only to who connects, and it may have been raised
 * since. ERR_BUSY: it was, and the next handle has it. */
static int check_limit(struct apply_handle *h, struct err *e)
{
	struct mqtt_visit v;

	if (h->is_limit_fresh)
		return 0;
	if (visit_open(&v, &h->setup.target,
		       (struct packet_login){.client = ""}, &h->bell, e))
		return e->code;
	h->is_limit_fresh = v.welcome.bytes_max <= h->visit.welcome.bytes_max;
	visit_close(&v);
	return h->is_limit_fresh
		       ? 0
		       : err_set(e, ERR_BUSY,
				 "the broker's message size limit was raised; "
				 "Synod reconnects to use it, and " ADVICE_NO_ACTION);
}

static int weigh_message(struct apply_handle *h, const struct event_message *m,
			 struct err *e)
{
	const size_t len =
		strlen(m->topic) + m->value.len + PACKET_PUBLISH_EXTRA;

	if (strlen(m->topic) > PACKET_TEXT_MAX)
		return err_set(
			e, ERR_DATA,
			"the key is too long for a topic name, which can have at most %d bytes; "
			"use a shorter key",
			PACKET_TEXT_MAX);
	if (len > h->bytes_max)
		return err_set(
			e, ERR_DATA,
			"the message is %zu bytes, but message_kib allows %zu; "
			"raise that option, then replay the dead letter",
			len, h->bytes_max);
	if (len <= h->visit.welcome.bytes_max)
		return 0;
	if (check_limit(h, e))
		return e->code;
	return err_set(
		e, ERR_DATA,
		"the message is %zu bytes, but the broker accepts at most %zu; "
		"raise its limit (mosquitto: max_packet_size), then replay the dead letter",
		len, (size_t)h->visit.welcome.bytes_max);
}

static int fit_messages(void *ctx, const struct apply_row *row,
			struct event_messages *messages, struct arena *arena,
			struct err *e)
{
	struct apply_handle *h = ctx;
	const struct change *c = &row->change;
	const char *table =
		event_topic(h->maker, (size_t)(row->table - h->setup.tables));

	const struct bytes key =
		keyless_is(row->table->table) ? (struct bytes){0} : c->key;

	for (size_t i = 0; i < messages->n; i++) {
		struct event_message *m = &messages->list[i];

		m->topic = row_topic(table, key, arena);
		if (weigh_message(h, m, e))
			return e->code;
	}
	if (!h->retains || (c->op != CHANGE_DELETE && c->op != CHANGE_ABSENT))
		return 0;
	/* An empty message takes the retained one away. */
	CHECK(messages->n < EVENT_MESSAGES_MAX);
	messages->list[messages->n++] =
		(struct event_message){.topic = row_topic(table, key, arena)};
	return 0;
}

static uint16_t id_of(size_t place)
{
	return (uint16_t)(place % UINT16_MAX + 1);
}

/* A broker answers in the order of the messages. */
static int take_answer(struct mqtt_visit *v, const struct parcel *p, size_t at,
		       struct err *e)
{
	struct packet answer = {0};
	char about[ABOUT_BYTES];

	if (visit_await(v, &answer, e)) {
		snprintf(about, sizeof about, "topic %s", p->list[at].topic);
		return answer.type == PACKET_PUBACK ? err_wrap(e, about)
						    : e->code;
	}
	if (answer.type != PACKET_PUBACK || answer.id != id_of(at))
		return err_set(
			e, ERR_NETWORK,
			"the broker sent an unexpected response instead of acknowledging a message" ADVICE_RETRY);
	return 0;
}

static int send_messages(void *ctx, struct parcel *p, struct err *e)
{
	const struct event_message *list = p->list;
	const size_t n = p->n;
	struct apply_handle *h = ctx;
	struct mqtt_visit *v = &h->visit;
	size_t window = v->welcome.n_unanswered_max, n_sent = 0;

	window = window < UNANSWERED_MAX ? window : UNANSWERED_MAX;
	for (size_t n_answered = 0; n_answered < n; n_answered++) {
		/* Half a window at a time, and not a message a call. */
		if (n_sent - n_answered <= window / 2)
			for (; n_sent < n && n_sent - n_answered < window &&
			       v->out.len < SEND_BYTES;
			     n_sent++)
				packet_publish(
					&v->out,
					&(struct packet){
						.id = id_of(n_sent),
						.is_retained = h->retains,
						.topic = bytes_of_text(
							list[n_sent].topic),
						.payload = list[n_sent].value});
		if (visit_send(v, e) || take_answer(v, p, n_answered, e))
			return e->code;
	}
	if (n)
		h->used_ms = wait_now_ms();
	return p->ends_group && h->checkpoint[0]
		       ? mqtt_checkpoint_store(v, h->checkpoint,
					       p->group->to_index, e)
		       : 0;
}

int mqtt_apply_write(struct apply_handle *h, const struct apply_group *g,
		     struct apply_rejects *rejects, struct err *e)
{
	const struct parcel_sink sink = {
		.ctx = h, .fit = fit_messages, .send = send_messages};
	const int64_t alive_ms = (int64_t)h->visit.welcome.keep_alive_s * 1000;

	/* A broker that insists on a keep-alive has hung up meanwhile. With a
	 * checkpoint flushes keep it alive, and a new connection would hide a
	 * restart. */
	if (alive_ms && !h->checkpoint[0] &&
	    wait_now_ms() - h->used_ms > alive_ms && connect_broker(h, e))
		return e->code;
	h->is_limit_fresh = false;
	return parcel_write(h->maker, &sink, g, rejects, e);
}

/* A broker that still has our connection has lost nothing. */
int mqtt_apply_flush(struct apply_handle *h, struct err *e)
{
	struct packet answer;

	if (!h->checkpoint[0])
		return 0;
	packet_empty(&h->visit.out, PACKET_PINGREQ);
	const int rc = visit_send(&h->visit, e);

	return rc ? rc : visit_await(&h->visit, &answer, e);
}

int64_t mqtt_apply_unsynced_us(const struct apply_handle *h)
{
	return h->checkpoint[0] ? 2 * h->sync_s * 1000 * 1000 : 0;
}

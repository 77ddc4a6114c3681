#include "connectors/mqtt/mqtt.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "connectors/common/event/kind.h"
#include "connectors/common/ingest/ingest.h"
#include "connectors/mqtt/checkpoint.h"
#include "proto/definition.pb-c.h"

enum { SYNC_S_MAX = 86400 };

/* A subscriber that speaks MQTT 3 would see no headers. */
const struct event_manner mqtt_manner = {.lacks_headers = true,
					 .lacks_keys = true};

static const struct connector_option options[] = {
	SOCKET_OPTIONS,
	{.name = "port",
	 .doc = "TCP port of the broker; usually 8883 with TLS.",
	 .preset = "1883",
	 .is_number = true,
	 .max = UINT16_MAX},
	{.name = "user", .doc = "User name for the broker."},
	{.name = "password",
	 .doc = "Password of the user, as secret://NAME.",
	 .is_secret = true},
	{.name = "client",
	 .doc = "Source only: MQTT client ID of the persistent session. "
		"By default, Synod generates one."},
	{.name = "topics",
	 .doc = "Source only: a single topic filter to subscribe to. "
		"By default, Synod subscribes to one filter per table."},
	{.name = "retain",
	 .doc = "Target only: whether the broker retains the last message of each row.",
	 .preset = "true",
	 .words = event_words_switch},
	{.name = "message_kib",
	 .doc = "Target only: maximum message size in KiB. "
		"A larger message becomes a dead letter.",
	 .preset = "16384",
	 .is_number = true,
	 .max = PACKET_BYTES_MAX >> 10},
	{.name = "checkpoint",
	 .doc = "Target only: topic prefix under which Synod stores its checkpoint as a retained message. "
		"With it, Synod re-sends the messages that a crashed broker had not saved."},
	{.name = "sync_s",
	 .doc = "With checkpoint: the interval at which the broker saves to disk, in seconds. "
		"The change log retains each change for twice this time.",
	 .preset = "1800",
	 .is_number = true,
	 .max = SYNC_S_MAX},
	EVENT_OPTIONS,
	INGEST_OPTIONS,
	{.name = NULL},
};

void mqtt_client(const struct connector_target *t, uint32_t task_id,
		 char out[MQTT_CLIENT_BYTES])
{
	const char *given =
		option_find(&(struct option_source){t, options}, "client");

	if (given && task_kind(task_id) == TASK_CAPTURE)
		snprintf(out, MQTT_CLIENT_BYTES, "%s", given);
	else
		snprintf(out, MQTT_CLIENT_BYTES, "synod%.8s%" PRIu32,
			 t->cluster, task_id);
}

/* With a clean session, which ends the one that this client had. */
static int visit_once(const struct connector_target *t, const char *client,
		      struct err *e)
{
	struct mqtt_visit v;

	if (visit_open(&v, t, (struct packet_login){.client = client}, NULL, e))
		return e->code;
	packet_empty(&v.out, PACKET_DISCONNECT);
	const int rc = visit_send(&v, e);

	visit_close(&v);
	return rc;
}

static int mqtt_test(const struct connector_target *t, char *text, size_t cap,
		     struct err *e)
{
	snprintf(text, cap, "MQTT 5 broker");
	return visit_once(t, "", e);
}

static void check_topic(const struct event_maker *maker,
			const struct apply_setup *setup, size_t at,
			struct connector_findings *out)
{
	const struct option_source source = {&setup->target, options};
	const char *topic = event_topic(maker, at);
	const char *table = setup->tables[at].side->table;
	size_t first = 0;

	while (strcmp(event_topic(maker, first), topic) != 0)
		first++;
	if (strpbrk(topic, "+#"))
		connector_find(
			out, true, table, NULL,
			"cannot publish to '%s'; a topic must not contain + or #",
			topic);
	else if (first < at &&
		 strcmp(option_find(&source, "retain"), "true") == 0)
		connector_find(
			out, false, table, NULL,
			"the table shares topic %s with table %s, "
			"so rows with equal keys overwrite or delete each other's retained message; "
			"add {table} to `topic`",
			topic, setup->tables[first].side->table);
}

static void check_topics(const struct connector_target *t,
			 const struct connector_table *tables, size_t n,
			 struct connector_findings *out)
{
	struct connector_table *written =
		arena_zero(out->arena, n + 1, sizeof *written);
	struct apply_setup setup = {.target = *t, .tables = written};
	struct event_maker *maker = NULL;

	for (size_t i = 0; i < n; i++)
		if (tables[i].side->is_target)
			written[setup.n_tables++] = tables[i];
	/* What is wrong with the options is told by event_check. */
	if (event_open(&setup, &(struct option_source){t, options},
		       &mqtt_manner, &maker, &(struct err){0}))
		return;
	for (size_t i = 0; i < setup.n_tables; i++)
		check_topic(maker, &setup, i, out);
	event_close(maker);
}

static int mqtt_check(const struct connector_target *t,
		      const struct connector_table *tables, size_t n,
		      struct connector_findings *out, struct err *e)
{
	const struct option_source source = {t, options};
	bool is_read = false, is_written = false;

	for (size_t i = 0; i < n; i++) {
		is_read |= tables[i].side->is_source;
		is_written |= tables[i].side->is_target;
	}
	ingest_check(&source, '/', tables, n, out);
	if (is_read)
		connector_find(
			out, false, NULL, NULL,
			"each message is received at least once if it was published with QoS 1 and the broker queues it while Synod is disconnected (mosquitto: "
			"persistence true, "
			"and max_queued_messages, which is 1000 by default)");
	if (!is_written)
		return 0;
	event_check(&source, &mqtt_manner, tables, n, out);
	check_topics(t, tables, n, out);
	connector_find(
		out, false, NULL, NULL,
		"each change is published at least once; "
		"after a failure, the most recent changes are re-sent with the same IDs");
	const char *head = option_find(&source, "checkpoint");

	if (!head)
		connector_find(
			out, false, NULL, NULL,
			"a broker that crashes silently loses the messages it has not saved (mosquitto: "
			"up to 30 minutes); "
			"set checkpoint: synod to have them re-sent");
	else if (!head[0] || head[0] == '$' || strpbrk(head, "+#") ||
		 strlen(head) > CHECKPOINT_HEAD_MAX)
		connector_find(
			out, true, NULL, NULL,
			"option checkpoint must be a topic of at most %d bytes that has no + or # and does not start with $",
			CHECKPOINT_HEAD_MAX);
	return 0;
}

static int forget_checkpoint(const struct connector_target *t, uint32_t task_id,
			     struct err *e)
{
	char topic[CHECKPOINT_TOPIC_BYTES];
	struct mqtt_visit v;

	mqtt_checkpoint_topic(t, task_id, topic);
	if (!topic[0])
		return 0;
	if (visit_open(&v, t, (struct packet_login){.client = ""}, NULL, e))
		return e->code;
	const int rc = mqtt_checkpoint_store(&v, topic, 0, e);

	visit_close(&v);
	return rc;
}

static int mqtt_forget(const struct connector_target *t, uint32_t task_id,
		       struct err *e)
{
	char client[MQTT_CLIENT_BYTES];

	mqtt_client(t, task_id, client);
	return task_kind(task_id) == TASK_CAPTURE
		       ? visit_once(t, client, e)
		       : forget_checkpoint(t, task_id, e);
}

static enum connector_addressing
mqtt_addressing(const struct connector_target *t,
		const struct connector_table *table)
{
	const struct option_source o = {t, connector_mqtt.options};

	return event_addressing(&o, &mqtt_manner, table);
}

const struct connector connector_mqtt = {
	.type = "mqtt",
	.options = options,
	EVENT_KIND,
	.traits = {EVENT_BROKER_TRAITS, .gives_what_fits = true},
	.meters = {EVENT_METERS, [METER_READ] = true, [METER_UNMATCHED] = true},
	.test = mqtt_test,
	.addressing = mqtt_addressing,
	.check = mqtt_check,
	.forget = mqtt_forget,
	.capture = {.open = mqtt_capture_open,
		    .start = mqtt_capture_start,
		    .poll = mqtt_capture_poll,
		    .confirm = mqtt_capture_confirm,
		    .figures = mqtt_capture_figures,
		    .interrupt = mqtt_capture_interrupt,
		    .close = mqtt_capture_close},
	.apply = {.open = mqtt_apply_open,
		  .submit = mqtt_apply_write,
		  .durability.flush = mqtt_apply_flush,
		  .durability.unsynced_us = mqtt_apply_unsynced_us,
		  .interrupt = mqtt_apply_interrupt,
		  .close = mqtt_apply_close},
};

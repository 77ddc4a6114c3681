#include "connectors/mqtt/checkpoint.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "connectors/mqtt/mqtt.h"

enum { NUMBER_BYTES = 24, PACKETS_MAX = 16 };

void mqtt_checkpoint_topic(const struct connector_target *t, uint32_t task_id,
			   char out[CHECKPOINT_TOPIC_BYTES])
{
	const char *head =
		option_find(&(struct option_source){t, connector_mqtt.options},
			    "checkpoint");

	out[0] = 0;
	if (head)
		snprintf(out, CHECKPOINT_TOPIC_BYTES, "%.*s/%.8s-%" PRIu32,
			 CHECKPOINT_HEAD_MAX, head, t->cluster, task_id);
}

static int send_text(struct mqtt_visit *v, const char *topic, const char *text,
		     bool is_retained, struct err *e)
{
	packet_publish(&v->out,
		       &(struct packet){.id = 1,
					.is_retained = is_retained,
					.topic = bytes_of_text(topic),
					.payload = bytes_of_text(text)});
	return visit_send(v, e);
}

static uint64_t index_in(const struct packet *p)
{
	char text[NUMBER_BYTES] = "";

	if (p->is_retained && p->payload.len && p->payload.len < sizeof text)
		memcpy(text, p->payload.data, p->payload.len);
	return strtoull(text, NULL, 10);
}

/* No broker says that it retains nothing, and mosquitto not even that we may
 * not read. So we send a message ourselves: what is retained comes before it.
 */
static int ask(struct mqtt_visit *v, const char *topic, uint64_t *index,
	       struct err *e)
{
	struct packet p;
	int rc;

	packet_subscribe(
		&v->out, 2,
		&(struct packet_filter){topic, .wants_retained = true});
	if ((rc = visit_send(v, e)))
		return rc;
	for (int i = 0; i < PACKETS_MAX; i++) {
		if ((rc = visit_next(v, CONNECTOR_CALL_MS, &p, e)) < 0)
			return rc;
		if (rc == 0)
			break;
		if (p.type == PACKET_PUBLISH) {
			*index = index_in(&p);
			return 0;
		}
		if (p.type == PACKET_SUBACK &&
		    (rc = send_text(v, topic, "?", false, e)))
			return rc;
	}
	return err_set(
		e, ERR_TIMEOUT,
		"could not read back the checkpoint message; "
		"check that the broker's ACL lets this user read its topic");
}

int mqtt_checkpoint_read(const struct connector_target *t, const char *topic,
			 const struct wait_bell *bell, uint64_t *index,
			 struct err *e)
{
	struct mqtt_visit v;
	int rc =
		visit_open(&v, t, (struct packet_login){.client = ""}, bell, e);

	if (rc)
		return rc;
	rc = ask(&v, topic, index, e);
	visit_close(&v);
	return rc ? err_wrap(e, topic) : 0;
}

int mqtt_checkpoint_store(struct mqtt_visit *v, const char *topic,
			  uint64_t index, struct err *e)
{
	char text[NUMBER_BYTES] = "";
	struct packet answer;

	if (index)
		snprintf(text, sizeof text, "%" PRIu64, index);
	if (send_text(v, topic, text, true, e) || visit_await(v, &answer, e))
		return err_wrap(e, topic);
	return 0;
}

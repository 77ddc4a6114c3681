/* The checkpoint of a task, as a retained message. A broker saves it
 * with all others, so it tells how far one has gone back that was killed. It
 * fences nobody. On the thread of the visit. */
#ifndef CONNECTORS_MQTT_CHECKPOINT_H
#define CONNECTORS_MQTT_CHECKPOINT_H

#include "connectors/mqtt/session.h"

enum {
	CHECKPOINT_HEAD_MAX = 200, /* bytes of the option `checkpoint` */
	CHECKPOINT_TOPIC_BYTES = 256
};

/* "": the option `checkpoint` is not set. */
void mqtt_checkpoint_topic(const struct connector_target *t, uint32_t task_id,
			   char out[CHECKPOINT_TOPIC_BYTES]);
/* In a visit of its own. 0: the broker has none. */
int mqtt_checkpoint_read(const struct connector_target *t, const char *topic,
			 const struct wait_bell *bell, uint64_t *index,
			 struct err *e);
/* While no other message waits for its answer. Index 0 takes it away. */
int mqtt_checkpoint_store(struct mqtt_visit *v, const char *topic,
			  uint64_t index, struct err *e);

#endif

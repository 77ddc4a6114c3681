/* Retained: one reading of a broker's retained messages, on a connection of its
 * own. It subscribes with QoS 0, because a broker queues only so many messages
 * that await an acknowledgement, and drops the rest in silence. A reading that
 * is interrupted is repeated as a whole. One thread. */
#ifndef CONNECTORS_MQTT_RETAINED_H
#define CONNECTORS_MQTT_RETAINED_H

#include "connectors/mqtt/session.h"
#include "connectors/mqtt/subscriptions.h"

struct retained {
	struct mqtt_visit visit; /* its socket is NULL while nothing is read */
	bool has_pong;           /* the broker has handled all subscriptions */
	int64_t quiet_ms; /* so long we have waited since the last message */
};

enum { RETAINED_NONE_YET, RETAINED_MESSAGE, RETAINED_END };

/* For the tables that need a load. Close it, whatever this returns. */
int retained_open(struct retained *r, const struct subscriptions *s,
		  const struct wait_bell *bell, struct err *e);
/* One of the above, or an error. The message is lent until the next call. */
int retained_next(struct retained *r, int wait_ms, struct packet *out,
		  struct err *e);
void retained_close(struct retained *r); /* accepts a zeroed one */

#endif

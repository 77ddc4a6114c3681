/* One connection to an MQTT broker, from the log-in on. We speak the
 * protocol ourselves, because libmosquitto acknowledges a message before it
 * hands it over.
 *
 * One thread. Behind an error it can only be closed. */
#ifndef CONNECTORS_MQTT_SESSION_H
#define CONNECTORS_MQTT_SESSION_H

#include "connectors/common/socket/socket.h"
#include "connectors/mqtt/packet.h"

struct mqtt_visit {
	struct socket *socket; /* NULL: closed */
	struct packet welcome; /* the CONNACK */
	struct value_buf out;  /* packets for visit_send */
	struct value_buf in;
	size_t n_read; /* bytes of it */
};

/* User and password of the login are those of the target. */
int visit_open(struct mqtt_visit *v, const struct connector_target *t,
	       struct packet_login login, const struct wait_bell *bell,
	       struct err *e);
void visit_close(struct mqtt_visit *v); /* accepts a zeroed one */

int visit_send(struct mqtt_visit *v, struct err *e);
/* 1: the next packet, lent until the next call; 0: none within wait_ms. A
 * packet that tells of a failure is an error. */
int visit_next(struct mqtt_visit *v, int64_t wait_ms, struct packet *out,
	       struct err *e);
/* Likewise of one that has to come: 0, or an error. */
int visit_await(struct mqtt_visit *v, struct packet *out, struct err *e);

#endif

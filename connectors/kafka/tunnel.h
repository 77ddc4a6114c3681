/* Gives librdkafka connections that are already authenticated. Its own SCRAM
 * client fails against Kafka 4 before version 2.6.1, and the producer needs
 * SASL anyway. So the library speaks plaintext into a socket pair, and a thread
 * for each connection forwards that through broker.h.
 *
 * The owner opens and closes the tunnel; the library's threads connect. */
#ifndef CONNECTORS_KAFKA_TUNNEL_H
#define CONNECTORS_KAFKA_TUNNEL_H

#include "connectors/kafka/login.h"

struct kafka_tunnel;

/* Borrows the login. */
struct kafka_tunnel *kafka_tunnel_open(struct kafka_login *login);
/* After the library's instance is destroyed. NULL is allowed. */
void kafka_tunnel_close(struct kafka_tunnel *t);

/* Replaces the socket with a connection to the broker at HOST:PORT, without
 * waiting. Returns 0 or an errno value. If the broker cannot be reached, or
 * rejects the login, the caller sees the connection close. */
int kafka_tunnel_connect(struct kafka_tunnel *t, int fd, const char *broker);
/* Why a connection failed, or 0 if one has succeeded since. */
int kafka_tunnel_error(struct kafka_tunnel *t, struct err *e);

#endif

/* A throw-away Apache Kafka for the bench and the tests: one broker on a free
 * port of loopback, in a temporary directory; and beside it Kafka Connect with
 * one connector of Debezium. Both run from the jars of tests/kafka/pom.xml.
 *
 * They die with the thread that started them; ended by their pids, never by
 * name. One thread, the main one: see bench/process.h. */
#ifndef BENCH_KAFKA_SERVER_H
#define BENCH_KAFKA_SERVER_H

#include "bench/process.h"

struct kafka_server;

/* Set in the environment, it names the folder of the jars. Else that is
 * kafka/jars in one of the folders above this program. */
#define KAFKA_SERVER_JARS "SYNOD_KAFKA_JARS"

struct kafka_server_spec {
	const char *conf; /* more lines of its properties (they win), or NULL */
	/* Broker and Connect get the heaps of their makers' scripts, and Java's
	 * whole compiler. Else they are small and start quickly. */
	bool is_measured;
	/* "SASL_SSL": it has a second listener, SECURE, of this protocol, whose
	 * settings stand in conf. NULL: none. */
	const char *secure;
};

/* Start one and wait until it answers; spec may be NULL. ERR_NOTFOUND when Java
 * or the jars are missing; ERR_TIMEOUT and ERR_CLOSED with the end of its log.
 */
int kafka_server_open(struct kafka_server **out,
		      const struct kafka_server_spec *spec, struct err *e);
/* End both at once and delete all. NULL is allowed. */
void kafka_server_close(struct kafka_server *s);

const char *kafka_server_brokers(const struct kafka_server *s); /* HOST:PORT */
const char *kafka_server_secure(const struct kafka_server *s);  /* likewise */

/* To be frozen, killed or measured. */
struct process *kafka_server_broker(struct kafka_server *s);
/* Start one that has ended, on the same port, and wait until it answers. */
int kafka_server_start(struct kafka_server *s, struct err *e);

/* Start Connect, and wait until the connector's task runs. connector: the lines
 * of its properties, `name` among them; worker: more lines of Connect's own
 * (they win; without them it writes JSON without schemas), or NULL. It goes on
 * from the offsets that an earlier one left. */
int kafka_server_connect_start(struct kafka_server *s, const char *connector,
			       const char *worker, struct err *e);
/* Politely, so that it stores its offsets. None runs: nothing to do. */
void kafka_server_connect_stop(struct kafka_server *s);
struct process *kafka_server_connect(struct kafka_server *s);
/* Of Connect's REST API, on 127.0.0.1. */
uint16_t kafka_server_connect_port(const struct kafka_server *s);
/* Asks it: "GET /connectors". Gives the body, within answer; "" without one. */
const char *kafka_server_connect_ask(struct kafka_server *s,
				     const char *request, char *answer,
				     size_t cap);

#endif

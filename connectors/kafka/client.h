/* Client: one instance of librdkafka, set up as a connection's options say, and
 * what its errors mean to us.
 *
 * It belongs to one thread, and stays where it was opened. The library has
 * threads of its own, which call nothing but the tunnel. */
#ifndef CONNECTORS_KAFKA_CLIENT_H
#define CONNECTORS_KAFKA_CLIENT_H

#include <librdkafka/rdkafka.h>

#include "connectors/kafka/kafka.h"
#include "connectors/kafka/tunnel.h"

enum {
	/* The library cannot be woken, so it is asked to wait no longer than
	 * this at a time: for a request, and for what comes by itself. */
	KAFKA_REQUEST_MS = 2000,
	KAFKA_STEP_MS = 50,
};

struct kafka_setting {
	const char *name, *value; /* a NULL name ends a list */
};

struct kafka_client {
	/* -- set before it is opened; all but the first may be NULL -- */
	const struct option_source *options;
	atomic_bool *is_interrupted;

	rd_kafka_t *rk;
	struct kafka_login login;
	struct kafka_tunnel *tunnel; /* only with SASL */
	/* The last thing that went wrong with a connection: a call that fails
	 * says no more than that its time is up. */
	rd_kafka_resp_err_t trouble;
	char trouble_text[ERR_TEXT_MAX / 2];
	bool are_all_down;
};

/* Returns when a broker has answered. settings may be NULL. */
int kafka_client_open(struct kafka_client *c,
		      const struct kafka_setting *settings, struct err *e);
void kafka_client_close(struct kafka_client *c); /* accepts any state */

/* Between two steps of a wait that began at since_ms, or last got on then.
 * 0: go on; ERR_CLOSED: it was interrupted; else it is in vain. */
int kafka_client_may_wait(struct kafka_client *c, int64_t since_ms,
			  const char *what, struct err *e);
/* Of one topic, or of all if that is NULL; for rd_kafka_metadata_destroy. */
int kafka_client_metadata(struct kafka_client *c, rd_kafka_topic_t *topic,
			  const struct rd_kafka_metadata **out, struct err *e);
/* Likewise, but only the list of brokers. */
int kafka_client_brokers(struct kafka_client *c,
			 const struct rd_kafka_metadata **out, struct err *e);

/* The class, an ERR_ code, of one of the library's. */
int kafka_error_class(rd_kafka_resp_err_t code);
/* Says what failed, why, and the way out; returns the class. */
int kafka_client_fail(struct kafka_client *c, rd_kafka_resp_err_t code,
		      const char *what, struct err *e);

#endif

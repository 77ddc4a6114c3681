/* One connection to a broker: TLS, version negotiation, SASL, and the framing
 * of requests. Responses arrive in the order of the requests.
 *
 * It belongs to one thread. After an error it can only be closed. */
#ifndef CONNECTORS_KAFKA_BROKER_H
#define CONNECTORS_KAFKA_BROKER_H

#include "connectors/common/socket/socket.h"
#include "connectors/kafka/login.h"
#include "connectors/kafka/protocol.h"

enum kafka_api {
	KAFKA_API_VERSIONS,
	KAFKA_SASL_HANDSHAKE,
	KAFKA_SASL_AUTHENTICATE,
	KAFKA_FIND_COORDINATOR,
	KAFKA_INIT_PRODUCER_ID,
	KAFKA_ADD_PARTITIONS,
	KAFKA_END_TRANSACTION,
	KAFKA_PRODUCE,
	KAFKA_OFFSET_COMMIT,
	KAFKA_METADATA,
	KAFKA_API__N
};

struct kafka_address {
	char host[256];
	char port[12];
};

struct kafka_broker {
	struct socket *socket;          /* NULL: not connected */
	int16_t versions[KAFKA_API__N]; /* -1: we have none in common */
	enum kafka_api api;             /* of the request being written */
	struct value_buf request, received;
	size_t consumed; /* bytes of `received` that the last response took */
	uint32_t n_sent, n_answered; /* also the correlation IDs */
	int64_t sent_ms;             /* of the last request */
	/* For the producer: the broker reads nothing before then. 0: it has
	 * never enforced a quota on this connection. */
	int64_t throttled_ms;
	int timeout_ms; /* for a response; the owner may lower it */
};

/* Connects and authenticates. Borrows the bell. After a failure the connection
 * is closed. ERR_NETWORK, ERR_TIMEOUT, ERR_TLS, ERR_PERMISSION, ERR_CLOSED. */
int kafka_broker_open(struct kafka_broker *b, const struct kafka_address *at,
		      struct kafka_login *login, const struct wait_bell *bell,
		      struct err *e);
/* Discards what the network has not taken yet. Accepts a zeroed one. */
void kafka_broker_close(struct kafka_broker *b);
/* Closes a connection that a load balancer may have dropped without notice. */
void kafka_broker_close_if_idle(struct kafka_broker *b);

/* Starts a request, and returns the buffer to which its body is appended. The
 * body is the same in all versions that are negotiated. */
struct value_buf *kafka_broker_begin(struct kafka_broker *b,
				     enum kafka_api api);
/* ERR_INVALID: the broker does not support the request. */
int kafka_broker_send(struct kafka_broker *b, struct err *e);
/* Waits for the oldest response, which stays valid until the next one. */
int kafka_broker_receive(struct kafka_broker *b, struct value_reader *out,
			 struct err *e);
/* Sends and receives. */
int kafka_broker_call(struct kafka_broker *b, struct value_reader *out,
		      struct err *e);
/* The error for a response that could not be decoded: ERR_NETWORK. */
int kafka_broker_malformed(const struct kafka_broker *b, struct err *e);

struct kafka_lookup {
	const char *key; /* a consumer group, or a transactional ID */
	bool is_transactional;
	/* -- the response -- */
	int64_t code;
	struct kafka_address address;
};
int kafka_broker_find_coordinator(struct kafka_broker *b,
				  struct kafka_lookup *lookup, struct err *e);

#endif

/* Packet: the bytes of MQTT 5, as far as a client needs them that sends and
 * gets with QoS 1. Never trusts a length.
 *
 * Pure; any thread; lends from what it reads. */
#ifndef CONNECTORS_MQTT_PACKET_H
#define CONNECTORS_MQTT_PACKET_H

#include "proto/value.h"

enum packet_type {
	PACKET_CONNECT = 1,
	PACKET_CONNACK,
	PACKET_PUBLISH,
	PACKET_PUBACK,
	PACKET_SUBSCRIBE = 8,
	PACKET_SUBACK,
	PACKET_UNSUBSCRIBE,
	PACKET_UNSUBACK,
	PACKET_PINGREQ,
	PACKET_PINGRESP,
	PACKET_DISCONNECT
};

enum {
	PACKET_TEXT_MAX = UINT16_MAX,
	PACKET_BYTES_MAX = (1 << 28) - 1,
	/* What a PUBLISH has beside its topic and payload, at most. */
	PACKET_PUBLISH_EXTRA = 10,
	/* Subscription identifiers of a message; of more, none is kept. */
	PACKET_SUBSCRIPTIONS_MAX = 16,
	/* Reasons from here on are failures. */
	PACKET_FAILED = 0x80
};

/* What a broker has sent. */
struct packet {
	enum packet_type type;
	uint16_t id;    /* of a PUBLISH with QoS 0: 0 */
	uint8_t reason; /* of a SUBACK or UNSUBACK: of its one filter */

	/* -- CONNACK -- */
	bool has_session, lacks_retain, lacks_qos, lacks_identifiers;
	uint16_t n_unanswered_max;
	uint16_t keep_alive_s; /* 0: as we asked */
	uint32_t bytes_max;

	/* -- PUBLISH -- */
	bool is_retained;
	struct bytes topic, payload;
	uint32_t subscriptions[PACKET_SUBSCRIPTIONS_MAX];
	size_t n_subscriptions;
};

/* The length of the first packet; 0: it is not whole yet; ERR_CORRUPT. */
int packet_read(struct bytes in, struct packet *out);

struct packet_login {
	const char *client, *user, *password; /* the last two may be NULL */
	uint16_t keep_alive_s, n_unanswered_max;
	/* The broker keeps subscriptions and messages while we are away. */
	bool keeps_session;
};

struct packet_filter {
	const char *text;
	uint32_t id; /* the subscription identifier; 0: none */
	/* They come only if the session did not have this filter. */
	bool wants_retained;
	bool is_qos_0;
};

/* Each appends one. Texts have at most PACKET_TEXT_MAX bytes. */
void packet_connect(struct value_buf *out, const struct packet_login *login);
void packet_publish(struct value_buf *out, const struct packet *p);
void packet_acknowledge(struct value_buf *out, uint16_t id);
void packet_subscribe(struct value_buf *out, uint16_t id,
		      const struct packet_filter *filter);
void packet_unsubscribe(struct value_buf *out, uint16_t id, const char *filter);
/* A DISCONNECT after which the broker deletes the session. */
void packet_end_session(struct value_buf *out);
void packet_empty(struct value_buf *out, enum packet_type type);

#endif

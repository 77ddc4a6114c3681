#include "connectors/mqtt/packet.h"

#include <string.h>

enum {
	PAYLOAD_FORMAT = 0x01,
	MESSAGE_EXPIRY = 0x02,
	SUBSCRIPTION_ID = 0x0b,
	SESSION_EXPIRY = 0x11,
	KEEP_ALIVE = 0x13,
	RECEIVE_MAXIMUM = 0x21,
	TOPIC_ALIAS_MAXIMUM = 0x22,
	TOPIC_ALIAS = 0x23,
	MAXIMUM_QOS = 0x24,
	RETAIN_AVAILABLE = 0x25,
	USER_PROPERTY = 0x26,
	MAXIMUM_PACKET_SIZE = 0x27,
	SUBSCRIPTION_IDS_AVAILABLE = 0x29,
	/* What a broker of MQTT 3 answers to our version. */
	OLD_VERSION_REFUSED = 1,
	VERSION_REFUSED = 0x84
};

/* -- reading --------------------------------------------------------------- */
struct reader {
	struct bytes rest;
	bool is_bad;
};

static struct bytes take_bytes(struct reader *r, size_t len)
{
	const struct bytes taken = {r->rest.data, len};

	if (len > r->rest.len) {
		*r = (struct reader){{r->rest.data, 0}, true};
		return r->rest;
	}
	r->rest = (struct bytes){r->rest.data + len, r->rest.len - len};
	return taken;
}

static uint32_t take_number(struct reader *r, size_t len)
{
	const struct bytes b = take_bytes(r, len);
	uint32_t n = 0;

	for (size_t i = 0; i < b.len; i++)
		n = n << 8 | b.data[i];
	return n;
}

/* Beyond PACKET_BYTES_MAX where it does not end. */
static uint32_t take_length(struct reader *r)
{
	uint32_t n = 0;

	for (unsigned shift = 0; shift < 28; shift += 7) {
		const uint32_t byte = take_number(r, 1);

		n |= (byte & 0x7f) << shift;
		if (byte < 0x80)
			return n;
	}
	return UINT32_MAX;
}

/* Of the properties of a CONNACK or a PUBLISH; 0: a text, or bytes. */
static size_t property_bytes(uint32_t id)
{
	if (id == SESSION_EXPIRY || id == MAXIMUM_PACKET_SIZE ||
	    id == MESSAGE_EXPIRY)
		return 4;
	if (id == KEEP_ALIVE || id == RECEIVE_MAXIMUM ||
	    id == TOPIC_ALIAS_MAXIMUM || id == TOPIC_ALIAS)
		return 2;
	return id == PAYLOAD_FORMAT || id == MAXIMUM_QOS ||
	       id == RETAIN_AVAILABLE || id >= 0x28;
}

static void read_property(struct reader *r, struct packet *p)
{
	const uint32_t id = take_number(r, 1);

	if (id == SUBSCRIPTION_ID) {
		p->subscriptions[p->n_subscriptions++ %
				 PACKET_SUBSCRIPTIONS_MAX] = take_length(r);
		return;
	}
	const size_t len = property_bytes(id);
	const uint32_t n = take_number(r, len ? len : 2);

	if (!len)
		take_bytes(r, n);
	if (id == USER_PROPERTY)
		take_bytes(r, take_number(r, 2));
	else if (id == KEEP_ALIVE)
		p->keep_alive_s = (uint16_t)n;
	else if (id == RECEIVE_MAXIMUM && n)
		p->n_unanswered_max = (uint16_t)n;
	else if (id == MAXIMUM_QOS)
		p->lacks_qos = n == 0;
	else if (id == RETAIN_AVAILABLE)
		p->lacks_retain = n == 0;
	else if (id == SUBSCRIPTION_IDS_AVAILABLE)
		p->lacks_identifiers = n == 0;
	else if (id == MAXIMUM_PACKET_SIZE && n < p->bytes_max)
		p->bytes_max = n;
}

/* False: the list is malformed. */
static bool read_properties(struct reader *r, struct packet *p)
{
	struct reader list = {.rest = take_bytes(r, take_length(r))};

	while (list.rest.len)
		read_property(&list, p);
	if (list.is_bad || p->n_subscriptions > PACKET_SUBSCRIPTIONS_MAX)
		p->n_subscriptions = 0;
	return !list.is_bad;
}

static void read_connack(struct reader *r, struct packet *p)
{
	p->has_session = take_number(r, 1) & 1;
	p->reason = (uint8_t)take_number(r, 1);
	p->n_unanswered_max = UINT16_MAX;
	p->bytes_max = PACKET_BYTES_MAX;
	if (p->reason == OLD_VERSION_REFUSED)
		p->reason = VERSION_REFUSED;
	if (!p->reason && !read_properties(r, p))
		r->is_bad = true;
}

static void read_publish(struct reader *r, uint32_t flags, struct packet *p)
{
	const uint32_t qos = flags >> 1 & 3;

	p->is_retained = flags & 1;
	p->topic = take_bytes(r, take_number(r, 2));
	p->id = qos ? (uint16_t)take_number(r, 2) : 0;
	/* A property that we do not know must not block its message. */
	(void)read_properties(r, p);
	p->payload = r->rest;
	r->is_bad |= qos > 1 || (qos && !p->id);
}

int packet_read(struct bytes in, struct packet *out)
{
	if (in.len == 0)
		return 0;
	struct reader head = {.rest = in};
	const uint32_t first = take_number(&head, 1);
	const uint32_t len = take_length(&head);

	if (len > PACKET_BYTES_MAX)
		return ERR_CORRUPT;
	struct reader r = {.rest = take_bytes(&head, len)};
	struct packet p = {.type = (enum packet_type)(first >> 4)};

	if (head.is_bad)
		return 0;
	const bool is_suback =
		p.type == PACKET_SUBACK || p.type == PACKET_UNSUBACK;

	if (p.type == PACKET_PUBACK || is_suback)
		p.id = (uint16_t)take_number(&r, 2);
	if (p.type == PACKET_CONNACK) {
		read_connack(&r, &p);
	} else if (p.type == PACKET_PUBLISH) {
		read_publish(&r, first, &p);
	} else if (is_suback) {
		take_bytes(&r, take_length(&r));
		p.reason = (uint8_t)take_number(&r, 1);
	} else if (p.type == PACKET_PUBACK || p.type == PACKET_DISCONNECT) {
		p.reason = r.rest.len ? r.rest.data[0] : 0;
	} else if (p.type != PACKET_PINGRESP) {
		r.is_bad = true;
	}
	if (r.is_bad)
		return ERR_CORRUPT;
	*out = p;
	return (int)(in.len - head.rest.len);
}

/* -- writing --------------------------------------------------------------- */
static void put_number(struct value_buf *out, size_t n, unsigned len)
{
	while (len--)
		value_buf_put(out, &(uint8_t){(uint8_t)(n >> 8 * len)}, 1);
}

static void put_text(struct value_buf *out, struct bytes text)
{
	put_number(out, text.len, 2);
	value_buf_put(out, text.data, text.len);
}

/* MQTT's lengths are varints as ours. */
static void put_head(struct value_buf *out, enum packet_type type,
		     unsigned flags, size_t len)
{
	put_number(out, (unsigned)type << 4 | flags, 1);
	value_buf_varint(out, len);
}

void packet_connect(struct value_buf *out, const struct packet_login *login)
{
	enum { CLEAN = 2, PASSWORD = 0x40, USER = 0x80, PROPERTY_BYTES = 8 };
	const char *texts[] = {login->client, login->user, login->password};
	size_t len = 11 + PROPERTY_BYTES;

	for (size_t i = 0; i < 3; i++)
		len += texts[i] ? 2 + strlen(texts[i]) : 0;
	put_head(out, PACKET_CONNECT, 0, len);
	put_text(out, bytes_of_text("MQTT"));
	put_number(out, 5, 1);
	put_number(out,
		   (login->keeps_session ? 0U : CLEAN) |
			   (login->user ? USER : 0U) |
			   (login->password ? PASSWORD : 0U),
		   1);
	put_number(out, login->keep_alive_s, 2);
	put_number(out, PROPERTY_BYTES, 1);
	put_number(out, SESSION_EXPIRY, 1);
	put_number(out, login->keeps_session ? UINT32_MAX : 0, 4);
	put_number(out, RECEIVE_MAXIMUM, 1);
	put_number(out, login->n_unanswered_max ? login->n_unanswered_max : 1,
		   2);
	for (size_t i = 0; i < 3; i++)
		if (texts[i])
			put_text(out, bytes_of_text(texts[i]));
}

void packet_publish(struct value_buf *out, const struct packet *p)
{
	put_head(out, PACKET_PUBLISH, 2U | p->is_retained,
		 2 + p->topic.len + 3 + p->payload.len);
	put_text(out, p->topic);
	put_number(out, p->id, 2);
	put_number(out, 0, 1);
	value_buf_put(out, p->payload.data, p->payload.len);
}

void packet_acknowledge(struct value_buf *out, uint16_t id)
{
	put_head(out, PACKET_PUBACK, 0, 2);
	put_number(out, id, 2);
}

void packet_subscribe(struct value_buf *out, uint16_t id,
		      const struct packet_filter *filter)
{
	/* NO_LOCAL is left out: a shared subscription may not have it. */
	enum { QOS_1 = 1, RETAINED_IF_NEW = 0x10, RETAINED_NEVER = 0x20 };
	struct value_buf properties = {0};

	if (filter->id) {
		put_number(&properties, SUBSCRIPTION_ID, 1);
		value_buf_varint(&properties, filter->id);
	}
	put_head(out, PACKET_SUBSCRIBE, 2,
		 3 + properties.len + 2 + strlen(filter->text) + 1);
	put_number(out, id, 2);
	put_number(out, properties.len, 1);
	if (properties.len)
		value_buf_put(out, properties.data, properties.len);
	put_text(out, bytes_of_text(filter->text));
	put_number(out,
		   (filter->is_qos_0 ? 0U : QOS_1) |
			   (filter->wants_retained ? RETAINED_IF_NEW
						   : RETAINED_NEVER),
		   1);
	value_buf_free(&properties);
}

void packet_unsubscribe(struct value_buf *out, uint16_t id, const char *filter)
{
	put_head(out, PACKET_UNSUBSCRIBE, 2, 3 + 2 + strlen(filter));
	put_number(out, id, 2);
	put_number(out, 0, 1);
	put_text(out, bytes_of_text(filter));
}

void packet_end_session(struct value_buf *out)
{
	enum { NORMAL = 0, PROPERTY_BYTES = 5 };

	put_head(out, PACKET_DISCONNECT, 0, 2 + PROPERTY_BYTES);
	put_number(out, NORMAL, 1);
	put_number(out, PROPERTY_BYTES, 1);
	put_number(out, SESSION_EXPIRY, 1);
	put_number(out, 0, 4);
}

void packet_empty(struct value_buf *out, enum packet_type type)
{
	put_head(out, type, 0, 0);
}

/* What an MQTT broker sends: each packet lies within its bytes, and no part of
 * one passes for a whole one. */
#include "replay.h"

#include "base/check.h"
#include "connectors/mqtt/packet.h"

static bool is_within(struct bytes part, struct bytes whole)
{
	return part.len == 0 ||
	       (part.data >= whole.data &&
		part.data + part.len <= whole.data + whole.len);
}

static void write_and_read(const struct packet *p)
{
	struct value_buf buf = {0};
	struct packet again;

	packet_publish(&buf, p);
	CHECK(packet_read(value_buf_view(&buf), &again) == (int)buf.len);
	CHECK(again.id == p->id && again.is_retained == p->is_retained);
	CHECK(bytes_compare(again.topic, p->topic) == 0);
	CHECK(bytes_compare(again.payload, p->payload) == 0);
	value_buf_free(&buf);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct bytes rest = {data, len};
	struct packet p, other;

	for (int n; (n = packet_read(rest, &p)) > 0;) {
		const struct bytes whole = {rest.data, (size_t)n};

		CHECK(whole.len <= rest.len);
		CHECK(is_within(p.topic, whole) && is_within(p.payload, whole));
		CHECK(p.n_subscriptions <= PACKET_SUBSCRIPTIONS_MAX);
		CHECK(packet_read((struct bytes){whole.data, whole.len - 1},
				  &other) == 0);
		if (p.type == PACKET_PUBLISH && p.id)
			write_and_read(&p);
		rest = (struct bytes){rest.data + n, rest.len - whole.len};
	}
	return 0;
}

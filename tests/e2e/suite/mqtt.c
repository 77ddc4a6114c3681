/* The adapter of MQTT: mosquitto, with one retained message for each record. */
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/e2e/suite/suite.h"

enum { PACKET_BYTES = 128, ANSWER_BYTES = 4 };

static void prepare_broker(struct suite *s)
{
	peer_open(&s->peer, "mosquitto");
}

/* A source has the queue that mosquitto has by default. That of a target has no
 * limit, for the suite's reader takes all retained messages at once. */
static void open_broker(struct suite *s)
{
	const int n_queued = !s->is_source ? 0 : s->is_tight ? 20 : 1000;

	peer_start(&s->peer,
		   "%u 'persistence true' 'set_tcp_nodelay true' "
		   "'max_queued_messages %d' %s",
		   s->peer.port, n_queued,
		   s->is_tight
			   ? "'max_inflight_messages 2' 'max_packet_size 2048'"
			   : "");
	suite_connect(s, "{ type: mqtt, host: 127.0.0.1, port: %u%s }",
		      s->peer.port,
		      s->is_source ? "" : ", topic: 'shop/{table}'");
	if (s->is_source)
		s->table = "{ system: 'shop/item/{ref}', local: item }";
}

/* CONNACK and PUBACK both have four bytes. */
static void exchange(int fd, const uint8_t *packet, size_t len)
{
	uint8_t answer[ANSWER_BYTES];

	assert_int_equal(send(fd, packet, len, MSG_NOSIGNAL), len);
	assert_int_equal(recv(fd, answer, sizeof answer, MSG_WAITALL),
			 sizeof answer);
}

/* MQTT 3.1.1 by hand, as mosquitto_pub takes one topic for each process. */
static void publish_records(struct suite *s, int first, int last)
{
	enum { PUBLISH_RETAINED_QOS1 = 0x33 };
	static const uint8_t hello[] = {0x10, 12, 0, 4, 'M', 'Q', 'T',
					'T',  4,  2, 0, 0,   0,   0};
	const struct sockaddr_in at = {
		.sin_family = AF_INET,
		.sin_port = htons((uint16_t)s->peer.port),
		.sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	assert_int_equal(connect(fd, (const struct sockaddr *)&at, sizeof at),
			 0);
	exchange(fd, hello, sizeof hello);
	for (int ref = first; ref <= last; ref++) {
		uint8_t p[PACKET_BYTES] = {PUBLISH_RETAINED_QOS1};
		size_t len = 4;

		p[3] = (uint8_t)snprintf((char *)p + len, sizeof p - len,
					 "shop/item/%d", ref);
		len += p[3] + 2U;
		p[len - 1] = 1; /* the id of the packet */
		len += (size_t)snprintf((char *)p + len, sizeof p - len,
					SUITE_RECORD, ref, SUITE_FACTOR * ref);
		p[1] = (uint8_t)(len - 2);
		exchange(fd, p, len);
	}
	close(fd);
}

static void read_retained(struct suite *s)
{
	peer_run(&s->peer,
		 "mosquitto_sub -h 127.0.0.1 -p %u -t 'shop/#' --retained-only "
		 "-C %d -W 2 >seen 2>/dev/null || true",
		 s->peer.port, s->n_put);
	suite_see_file(s, "seen");
}

const struct suite_adapter suite_mqtt = {
	.name = "mqtt",
	.type = "mqtt",
	.prepare = prepare_broker,
	.open = open_broker,
	.put = publish_records,
	.read = read_retained,
	.set_down = suite_set_peer_down,
	.set_frozen = suite_set_peer_frozen,
};

/* TLS connections: with Mbed TLS at the other end, as in earlier releases, and
 * the limit on handshakes in one loop iteration. */
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/endian.h"
#include "cluster/wire/wire_address.h"
#include "cluster/wire/wire_conn.h"
#include "cluster/wire/wire_hello.h"
#include "cluster/wire/wire_tcp.h"
#include "cluster/wire/wire_tls.h"
#include "cluster/wire/wire_trust.h"
#include "tests/unit/unit.h"
#include "tests/unit/wire/certs.h"
#include "tests/unit/wire/rig.h"

enum { HEAD_BYTES = 8, PUSH = 0x50, PULL = 0x51 };

static struct certs certs;

static int make_certs(void **state)
{
	certs_make(&certs);
	certs_issue(&certs, "n1", "n1.demo.synod", "ca", 30);
	certs_issue(&certs, "n2", "n2.demo.synod", "ca", 30);
	return 0;
}

static int free_certs(void **state)
{
	certs_free(&certs);
	return 0;
}

/* -- n2 is played with nng and Mbed TLS ------------------------------------ */
struct old_node {
	struct rig_node nodes[2]; /* only the first is open */
	nng_tls_config *tls;
	nng_stream *stream;
	nng_aio *aio;
	atomic_bool is_done;
};

static void on_done(void *ctx)
{
	struct old_node *o = ctx;

	atomic_store(&o->is_done, true);
}

static void finish_operation(struct old_node *o)
{
	while (!atomic_exchange(&o->is_done, false))
		rig_step(1);
	nng_aio_wait(o->aio);
	assert_int_equal(nng_aio_result(o->aio), 0);
}

static void transfer(struct old_node *o, void (*start)(nng_stream *, nng_aio *),
		     uint8_t *buf, size_t len)
{
	for (size_t at = 0; at < len; at += nng_aio_count(o->aio)) {
		nng_iov iov = {buf + at, len - at};

		assert_int_equal(nng_aio_set_iov(o->aio, 1, &iov), 0);
		start(o->stream, o->aio);
		finish_operation(o);
	}
}

static void open_old(struct old_node *o, nng_tls_mode mode)
{
	const struct wire_tls files = certs_tls(&certs, "ca", "n2");
	struct wire_pem pem;

	rig_make(o->nodes, 2);
	o->nodes[0].cfg.tls = certs_tls(&certs, "ca", "n1");
	rig_open(&o->nodes[0]);
	assert_int_equal(wire_pem_load(&pem, &files, NULL, NULL), 0);
	assert_int_equal(nng_tls_config_alloc(&o->tls, mode), 0);
	assert_int_equal(nng_tls_config_ca_chain(o->tls, pem.ca, NULL), 0);
	assert_int_equal(
		nng_tls_config_auth_mode(o->tls, NNG_TLS_AUTH_MODE_REQUIRED),
		0);
	assert_int_equal(
		nng_tls_config_own_cert(o->tls, pem.cert, pem.key, NULL), 0);
	wire_pem_clear(&pem);
	assert_int_equal(nng_aio_alloc(&o->aio, on_done, o), 0);
	nng_aio_set_timeout(o->aio, RIG_WAIT_MS);
}

static void close_old(struct old_node *o)
{
	nng_stream_close(o->stream);
	nng_stream_free(o->stream);
	nng_aio_free(o->aio);
	nng_tls_config_free(o->tls);
	rig_free_all(o->nodes, 2);
}

static void greet(struct old_node *o, uint8_t role, uint8_t other_role)
{
	uint8_t head[HEAD_BYTES] = {0, 'S', 'P', 0, 0, role};

	finish_operation(o);
	o->stream = nng_aio_get_output(o->aio, 0);
	transfer(o, nng_stream_send, head, sizeof head);
	transfer(o, nng_stream_recv, head, sizeof head);
	assert_int_equal(head[5], other_role);
}

static void url_of(const struct rig_node *n, char url[WIRE_URL_MAX])
{
	assert_int_equal(wire_url(url, true, n->self.host, n->self.port, NULL),
			 0);
}

static void test_mbedtls_listener_gets_our_hello(void **state)
{
	static struct old_node o;
	uint8_t buf[WIRE_HELLO_BYTES_MAX];
	nng_stream_listener *listener;
	struct wire_greeting g;
	char url[WIRE_URL_MAX];

	open_old(&o, NNG_TLS_MODE_SERVER);
	url_of(&o.nodes[1], url);
	assert_int_equal(nng_stream_listener_alloc(&listener, url), 0);
	assert_int_equal(nng_stream_listener_set_ptr(listener,
						     NNG_OPT_TLS_CONFIG, o.tls),
			 0);
	assert_int_equal(nng_stream_listener_listen(listener), 0);

	nng_stream_listener_accept(listener, o.aio);
	greet(&o, PULL, PUSH);

	transfer(&o, nng_stream_recv, buf, HEAD_BYTES);
	const size_t len = (size_t)get_u64_be(buf);
	assert_in_range(len, 1, sizeof buf);
	transfer(&o, nng_stream_recv, buf, len);
	assert_int_equal(wire_greeting_read((struct bytes){buf, len}, &g, NULL),
			 0);
	assert_string_equal(g.name, "n1");
	assert_true(g.has_token);
	close_old(&o);
	nng_stream_listener_close(listener);
	nng_stream_listener_free(listener);
}

static void test_hello_of_an_mbedtls_dialer_is_read(void **state)
{
	static struct old_node o;
	const struct wire_greeting g = {.protocol = 99, .name = "n2"};
	struct blob *hello = wire_greeting_pack(&g);
	nng_stream_dialer *dialer;
	uint8_t head[HEAD_BYTES];
	char url[WIRE_URL_MAX];

	open_old(&o, NNG_TLS_MODE_CLIENT);
	url_of(&o.nodes[0], url);
	assert_int_equal(nng_tls_config_server_name(o.tls, "n1.demo.synod"), 0);
	assert_int_equal(nng_stream_dialer_alloc(&dialer, url), 0);
	assert_int_equal(
		nng_stream_dialer_set_ptr(dialer, NNG_OPT_TLS_CONFIG, o.tls),
		0);

	nng_stream_dialer_dial(dialer, o.aio);
	greet(&o, PUSH, PULL);
	put_u64_be(head, hello->len);
	transfer(&o, nng_stream_send, head, sizeof head);
	transfer(&o, nng_stream_send, hello->data, hello->len);

	struct wire_note *n =
		rig_wait(&o.nodes[0], NOTE_WIRE_REFUSED, 0, WIRE_RAFT);
	assert_contains(n->text, "n2 uses protocol version 99");
	wire_note_free(n);
	blob_unref(hello);
	close_old(&o);
	nng_stream_dialer_close(dialer);
	nng_stream_dialer_free(dialer);
}

/* -- the limit on handshakes ----------------------------------------------- */
static void test_handshake_waits_while_the_time_is_used_up(void **state)
{
	static const struct wire_conn_events no_events;
	const struct wire_tls files = certs_tls(&certs, "ca", "n1");
	const uint16_t port = rig_free_ports();
	const int listener = rig_tcp_listen(port);
	int64_t handshake_us = INT32_MAX;
	const struct wire_conn_config cfg = {.loop = rig_loop(),
					     .events = &no_events,
					     .is_dialer = true,
					     .handshake_us = &handshake_us};
	struct wire_trust trust = {0};
	struct err e = {0};

	assert_int_equal(wire_trust_load(&trust, &files, "n1", "demo", &e), 0);
	struct wire_conn *c =
		wire_conn_open(wire_tcp_connect("127.0.0.1", port),
			       wire_trust_client(&trust, "n2"), &cfg);
	struct pollfd p = {accept4(listener, NULL, NULL, SOCK_CLOEXEC), POLLIN,
			   0};

	for (int i = 0; i < 10; i++)
		rig_step(1);
	assert_int_equal(poll(&p, 1, 0), 0);
	handshake_us = 0;
	rig_step(1);

	assert_int_equal(poll(&p, 1, RIG_WAIT_MS), 1);
	assert_true(handshake_us > 0);
	wire_conn_close(c);
	rig_step(0);
	wire_trust_clear(&trust);
	close(p.fd);
	close(listener);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_mbedtls_listener_gets_our_hello),
		cmocka_unit_test(test_hello_of_an_mbedtls_dialer_is_read),
		cmocka_unit_test(
			test_handshake_waits_while_the_time_is_used_up),
	};

	return cmocka_run_group_tests(tests, make_certs, free_certs);
}

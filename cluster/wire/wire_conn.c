#include "cluster/wire/wire_conn.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/endian.h"
#include "base/thread.h"
#include "cluster/wire/wire_tcp.h"
#include "proto/limits.h"

enum {
	/* The size of the greeting, and of a frame's length. */
	HEAD_BYTES = 8,
	/* Many small frames arrive in one read. The rest of a large one is read
	 * directly into its blob. */
	BUFFER_BYTES = 16 << 10,
	/* Further handshakes wait for the next loop iteration. */
	HANDSHAKE_US_MAX = 1000,
	US_PER_MS = 1000,
};

static const uint8_t push_greeting[HEAD_BYTES] = {0, 'S', 'P', 0, 0, 0x50};
static const uint8_t pull_greeting[HEAD_BYTES] = {0, 'S', 'P', 0, 0, 0x51};

enum conn_state {
	CONN_CONNECTING,
	CONN_HANDSHAKE,
	CONN_GREETING,
	CONN_OPEN,
	CONN_CLOSED
};

struct wire_conn {
	uv_poll_t poll;
	int interest; /* the events that poll waits for */
	struct wire_socket socket;
	struct wire_conn_config cfg;
	enum conn_state state;
	/* Since it was opened or connected. When open: since the socket last
	 * took bytes of an unfinished frame. */
	int64_t since_us;

	uint8_t tx_head[HEAD_BYTES];
	struct blob *tx_frame; /* NULL: tx_head is the greeting */
	size_t tx_at, tx_len;  /* in head and frame together */
	int tx_error;

	struct blob *rx_frame; /* incomplete */
	size_t rx_at;
	size_t from, to; /* the unprocessed part of buf */
	uint8_t buf[BUFFER_BYTES];
};

static void on_poll(uv_poll_t *poll, int status, int events);

/* A change costs two calls of epoll_ctl, so it happens only for a full socket.
 */
static void update_interest(struct wire_conn *c)
{
	const int interest =
		UV_READABLE | (c->socket.is_full ? UV_WRITABLE : 0);

	if (c->state == CONN_CLOSED || interest == c->interest)
		return;
	c->interest = interest;
	CHECK(uv_poll_start(&c->poll, interest, on_poll) == 0);
}

static void fail_conn(struct wire_conn *c, int error)
{
	if (c->state == CONN_CLOSED)
		return;
	if (error == WIRE_SOCKET_ETLS && c->state == CONN_OPEN)
		error = EPROTO;
	c->cfg.events->broken(c->cfg.ctx, error);
	CHECK(c->state == CONN_CLOSED);
}

/* -- sending --------------------------------------------------------------- */
static bool begin_frame(struct wire_conn *c)
{
	c->tx_frame =
		c->state == CONN_OPEN ? c->cfg.events->next(c->cfg.ctx) : NULL;
	if (!c->tx_frame)
		return false;
	put_u64_be(c->tx_head, c->tx_frame->len);
	c->tx_at = 0;
	c->tx_len = HEAD_BYTES + c->tx_frame->len;
	c->since_us = thread_now_us();
	return true;
}

static void end_frame(struct wire_conn *c)
{
	blob_unref(c->tx_frame);
	c->tx_frame = NULL;
	c->cfg.events->sent(c->cfg.ctx);
}

static ssize_t write_part(struct wire_conn *c)
{
	const size_t at = c->tx_at < HEAD_BYTES ? c->tx_at : HEAD_BYTES;
	const struct bytes head = {c->tx_head + at, HEAD_BYTES - at};
	struct bytes body = {0};

	if (c->tx_frame)
		body = (struct bytes){c->tx_frame->data + (c->tx_at - at),
				      c->tx_len - c->tx_at - head.len};
	if (body.len > c->cfg.limits.round_bytes)
		body.len = c->cfg.limits.round_bytes;
	return wire_socket_write(&c->socket, head, body);
}

/* After an error or at the limit, the connection waits like one whose socket is
 * full, so that the next poll reports it. */
void wire_conn_flush(struct wire_conn *c)
{
	size_t written = 0;

	while ((c->state == CONN_GREETING || c->state == CONN_OPEN) &&
	       !c->socket.is_full && !c->tx_error &&
	       (c->tx_at < c->tx_len || begin_frame(c))) {
		const ssize_t n =
			written < c->cfg.limits.round_bytes ? write_part(c) : 0;

		if (n <= 0) {
			c->tx_error = (int)-n;
			c->socket.is_full = true;
			break;
		}
		written += (size_t)n;
		c->tx_at += (size_t)n;
		if (c->tx_frame && c->tx_at == c->tx_len)
			end_frame(c);
		else if (c->tx_frame)
			c->since_us = thread_now_us();
	}
	update_interest(c);
}

/* -- receiving ------------------------------------------------------------- */
static int take_greeting(struct wire_conn *c, const uint8_t *head)
{
	if (memcmp(head, c->cfg.is_dialer ? pull_greeting : push_greeting,
		   HEAD_BYTES) != 0)
		return -EPROTO;
	c->state = CONN_OPEN;
	c->cfg.events->ready(c->cfg.ctx);
	return 1;
}

/* The length is not trusted: it is checked before memory is allocated. */
static int take_length(struct wire_conn *c, const uint8_t *head)
{
	const uint64_t len = get_u64_be(head);
	const size_t buffered = c->to - c->from;

	if (len == 0 || len > c->cfg.limits.frame_bytes)
		return -EMSGSIZE;
	c->rx_frame = blob_new((size_t)len);
	c->rx_at = buffered < len ? buffered : (size_t)len;
	memcpy(c->rx_frame->data, c->buf + c->from, c->rx_at);
	c->from += c->rx_at;
	return 1;
}

static ssize_t read_part(struct wire_conn *c)
{
	struct blob *frame = c->rx_frame;
	ssize_t n;

	if (frame) {
		n = wire_socket_read(&c->socket, frame->data + c->rx_at,
				     frame->len - c->rx_at);
		c->rx_at += n > 0 ? (size_t)n : 0;
		return n;
	}
	memmove(c->buf, c->buf + c->from, c->to - c->from);
	c->to -= c->from;
	c->from = 0;
	n = wire_socket_read(&c->socket, c->buf + c->to, BUFFER_BYTES - c->to);
	c->to += n > 0 ? (size_t)n : 0;
	return n;
}

/* Positive: there may be more. 0: it waits. Otherwise minus errno. */
static ssize_t receive_step(struct wire_conn *c)
{
	struct blob *frame = c->rx_frame;
	const uint8_t *head = c->buf + c->from;

	if (frame && c->rx_at == frame->len) {
		c->rx_frame = NULL;
		c->cfg.events->received(c->cfg.ctx, frame);
		return 1;
	}
	if (frame || c->to - c->from < HEAD_BYTES)
		return read_part(c);
	c->from += HEAD_BYTES;
	return c->state == CONN_GREETING ? take_greeting(c, head)
					 : take_length(c, head);
}

void wire_conn_read(struct wire_conn *c)
{
	ssize_t n = 1;

	c->socket.read_budget = c->cfg.limits.round_bytes;
	while (n > 0 && (c->state == CONN_GREETING || c->state == CONN_OPEN))
		n = receive_step(c);
	if (n < 0)
		fail_conn(c, (int)-n);
	update_interest(c);
}

/* -- establishing ---------------------------------------------------------- */
static void begin_greeting(struct wire_conn *c)
{
	c->state = CONN_GREETING;
	memcpy(c->tx_head, c->cfg.is_dialer ? push_greeting : pull_greeting,
	       HEAD_BYTES);
	c->tx_len = HEAD_BYTES;
	wire_conn_flush(c);
}

static void begin_protocol(struct wire_conn *c)
{
	c->since_us = thread_now_us();
	if (c->socket.ssl)
		c->state = CONN_HANDSHAKE;
	else
		begin_greeting(c);
}

static void finish_connecting(struct wire_conn *c)
{
	const int error = wire_tcp_error(c->socket.fd);

	if (error)
		fail_conn(c, error);
	else
		begin_protocol(c);
}

/* False: it was postponed, and the next poll reports the socket again. */
static bool continue_handshake(struct wire_conn *c)
{
	const int64_t begin_us = thread_now_us();

	if (*c->cfg.handshake_us >= HANDSHAKE_US_MAX)
		return false;
	c->socket.read_budget = BUFFER_BYTES;
	const int rc = wire_socket_handshake(&c->socket);
	*c->cfg.handshake_us += thread_now_us() - begin_us;
	if (rc < 0) {
		fail_conn(c, -rc);
	} else if (rc > 0) {
		begin_greeting(c);
		/* OpenSSL may have read beyond the handshake. */
		wire_conn_read(c);
	}
	return true;
}

/* After a failure, what has arrived is still read: it may give the reason. */
static void on_poll(uv_poll_t *poll, int status, int events)
{
	struct wire_conn *c = poll->data;
	const bool was_full = c->socket.is_full;

	if (events & UV_WRITABLE)
		c->socket.is_full = false;
	if (c->state == CONN_CONNECTING)
		finish_connecting(c);
	if (c->state != CONN_HANDSHAKE) {
		if (status < 0 || (events & UV_READABLE) || c->tx_error)
			wire_conn_read(c);
	} else if (!continue_handshake(c)) {
		c->socket.is_full = was_full;
	}
	if (status < 0 || c->tx_error)
		fail_conn(c, c->tx_error ? c->tx_error : ECONNRESET);
	if (events & UV_WRITABLE)
		wire_conn_flush(c);
	update_interest(c);
}

/* -- life ------------------------------------------------------------------ */
struct wire_conn *wire_conn_open(int fd, SSL *ssl,
				 const struct wire_conn_config *cfg)
{
	struct wire_conn *c = mem_zero(1, sizeof *c);

	c->cfg = *cfg;
	c->since_us = thread_now_us();
	wire_socket_open(&c->socket, fd, ssl);
	CHECK(uv_poll_init(cfg->loop, &c->poll, fd) == 0);
	c->poll.data = c;
	c->socket.is_full = cfg->is_dialer;
	if (!cfg->is_dialer)
		begin_protocol(c);
	update_interest(c);
	return c;
}

static void free_conn(uv_handle_t *handle)
{
	free(handle->data);
}

void wire_conn_close(struct wire_conn *c)
{
	CHECK(c->state != CONN_CLOSED);
	c->state = CONN_CLOSED;
	uv_close((uv_handle_t *)&c->poll, free_conn);
	wire_socket_close(&c->socket);
	blob_unref(c->tx_frame);
	blob_unref(c->rx_frame);
	c->tx_frame = c->rx_frame = NULL;
}

void wire_conn_set_limits(struct wire_conn *c, struct wire_conn_limits limits)
{
	c->cfg.limits = limits;
}

bool wire_conn_is_late(const struct wire_conn *c, int64_t now_us)
{
	const int64_t waited_ms = (now_us - c->since_us) / US_PER_MS;

	if (c->state == CONN_CONNECTING)
		return waited_ms >= LIMIT_DIAL_MS;
	if (c->state != CONN_OPEN)
		return waited_ms >= LIMIT_HELLO_MS;
	return c->tx_at < c->tx_len && waited_ms >= LIMIT_SEND_MS;
}

void wire_conn_restart_deadline(struct wire_conn *c, int64_t now_us)
{
	c->since_us = now_us;
}

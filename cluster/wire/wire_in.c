/* Incoming connections. Each has a place in wire.ins from its accept to its
 * end; between the two it is a stranger until its hello was accepted, and a
 * stranger may send no more than a hello is long. */
#include <unistd.h>

#include "cluster/wire/wire_inner.h"
#include "cluster/wire/wire_tcp.h"

void wire_in_lose(struct wire_in *in, bool is_silent)
{
	struct wire *w = in->wire;

	if (in->is_accepted && !is_silent)
		wire_post(w, NOTE_WIRE_DOWN, in->link->peer.id, in->channel,
			  NULL);
	wire_conn_close(in->conn);
	blob_unref(in->refusal);
	in->conn = NULL;
	in->refusal = NULL;
	in->link = NULL;
	in->is_accepted = in->awaits_proof = false;
	in->is_ready = in->is_refused = false;
}

/* -- frames ---------------------------------------------------------------- */

static void refuse_frame(struct wire_in *in)
{
	struct wire *w = in->wire;
	struct wire_verdict v;

	w->stats.frames_bad++;
	wire_verdict_set(
		&v, WIRE_REFUSED_FORMAT,
		"the first frame of the connection is not a handshake; "
		"check which program connects to this port");
	wire_report_refused(w, in->link, 0, in->channel, &v);
	wire_in_lose(in, true);
}

/* Takes frame. */
static void post_frame(struct wire *w, uint64_t peer, enum wire_channel channel,
		       struct blob *frame)
{
	struct wire_note *n = mem_zero(1, sizeof *n);

	n->note.kind = NOTE_WIRE_FRAME;
	n->note.size_bytes = sizeof *n + frame->len;
	n->peer = peer;
	n->channel = channel;
	n->frame = frame;
	w->stats.frames_received++;
	w->stats.bytes_received += frame->len;
	if (!mailbox_post(w->owner, &n->note)) {
		w->stats.frames_dropped++;
		wire_note_free(n);
	}
}

static bool is_hello(const struct blob *frame)
{
	return frame->len >= CODEC_HEADER_BYTES &&
	       frame->data[1] == CODEC_HELLO;
}

static void on_received(void *ctx, struct blob *frame)
{
	struct wire_in *in = ctx;

	if (in->is_accepted && !is_hello(frame)) {
		in->heard_us = in->link->known.heard_us = thread_now_us();
		post_frame(in->wire, in->link->peer.id, in->channel, frame);
		return;
	}
	if (in->is_refused) {
		/* It ends as soon as the reason has been sent. */
	} else if (is_hello(frame)) {
		wire_accept(in, blob_bytes(frame));
	} else if (in->awaits_proof) {
		/* The peer is right to send: it has shown the token it knows.
		 * The one we gave it is under way. Raft repeats. */
		in->wire->stats.frames_dropped++;
	} else {
		refuse_frame(in);
	}
	blob_unref(frame);
}

static void on_broken(void *ctx, int error)
{
	struct wire_in *in = ctx;

	if (error == WIRE_SOCKET_ETLS)
		in->wire->stats.auth_failures++;
	if (in->is_accepted)
		wire_out_hurry(&in->link->out[in->channel]);
	wire_in_lose(in, false);
}

static void on_ready(void *ctx)
{
	struct wire_in *in = ctx;

	in->is_ready = true;
}

/* Nothing but a refusal is ever sent. */
static struct blob *take_refusal(void *ctx)
{
	struct wire_in *in = ctx;
	struct blob *frame = in->refusal;

	in->refusal = NULL;
	return frame;
}

static void on_sent(void *ctx)
{
	wire_in_lose(ctx, true);
}

static const struct wire_conn_events events = {
	.ready = on_ready,
	.received = on_received,
	.next = take_refusal,
	.sent = on_sent,
	.broken = on_broken,
};

/* -- accepting ------------------------------------------------------------- */

static struct wire_in *free_place(struct wire *w)
{
	for (size_t i = 0; i < LIMIT_WIRE_CONNECTIONS; i++)
		if (!w->ins[i].conn)
			return &w->ins[i];
	return NULL;
}

/* All places taken: the stranger that waits longest makes room, so that nobody
 * keeps a peer out by opening connections and saying nothing. */
static void evict_stranger(struct wire *w, enum wire_channel channel)
{
	struct wire_in *oldest = NULL;
	struct wire_verdict v;

	for (size_t i = 0; i < LIMIT_WIRE_CONNECTIONS; i++) {
		struct wire_in *in = &w->ins[i];

		if (in->conn && !in->is_accepted &&
		    (!oldest || in->added_us < oldest->added_us))
			oldest = in;
	}
	if (!oldest)
		return;
	wire_verdict_set(&v, WIRE_REFUSED_CROWDED,
			 "more than %d connections are open; "
			 "closed the oldest one that sent no handshake",
			 LIMIT_WIRE_CONNECTIONS);
	wire_report_refused(w, NULL, 0, channel, &v);
	wire_in_lose(oldest, true);
}

static void on_accepted(void *ctx, int fd)
{
	struct wire_port *p = ctx;
	struct wire *w = p->wire;

	if (!free_place(w))
		evict_stranger(w, p->channel);
	struct wire_in *in = free_place(w);
	if (!in) {
		close(fd);
		return;
	}
	const struct wire_conn_config cfg = {
		.loop = w->loop,
		.events = &events,
		.ctx = in,
		.limits = {WIRE_HELLO_BYTES_MAX, WIRE_HELLO_BYTES_MAX},
		.handshake_us = &w->handshake_us,
	};
	in->channel = p->channel;
	in->added_us = in->heard_us = thread_now_us();
	in->conn = wire_conn_open(fd, wire_trust_server(&w->trust), &cfg);
}

int wire_port_open(struct wire_port *p, struct err *e)
{
	struct wire *w = p->wire;
	const unsigned port = w->self.port + p->channel;
	char url[WIRE_URL_MAX];

	if (wire_url(url, w->is_tls, w->address, port, e))
		return e->code;
	const int fd = wire_tcp_listen(w->address, port);
	if (fd < 0)
		return wire_tcp_listen_failed(url, -fd, "`listen`", e);
	p->listener = wire_listener_open(w->loop, fd, on_accepted, p);
	return 0;
}

/* One outgoing connection.
 *
 *                 dialed           greetings            hello sent
 *   waiting ────▶ dialing ────▶ greeting ────▶ introducing ────▶ up
 *      ▲             │              │               │            │
 *      └─────────────┴──────────────┴───────────────┴────────────┘
 *                        broken: wait, longer each time
 *
 * The hello goes before anything that is queued; a connection that breaks takes
 * its queue with it. */
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/check.h"
#include "base/rng.h"
#include "cluster/wire/wire_inner.h"
#include "cluster/wire/wire_tcp.h"

/* A connection that lived shorter than this was no good (refused, wrong
 * certificate): the wait grows as if it had never been. */
enum { SHORT_LIFE_US = 1000 * WIRE_US_PER_MS };
/* So often a dial looks whether its name has been looked up. */
enum { LOOK_AGAIN_US = 2 * WIRE_US_PER_MS };
/* A live peer sends at least a hello in this time. */
enum { QUIET_US = 3 * LIMIT_PROBE_MS * WIRE_US_PER_MS / 2 };
/* The port of a dying process can close a moment after its connections. */
enum { QUICK_DIALS = 3, QUICK_PAUSE_US = WIRE_US_PER_MS };

static struct blob *pop_frame(struct wire_out *o)
{
	struct wire_queued *q = o->head;
	struct blob *frame = q->frame;

	o->head = q->next;
	if (!o->head)
		o->tail = &o->head;
	CHECK(o->queued_bytes >= frame->len);
	o->queued_bytes -= frame->len;
	free(q);
	return frame;
}

static void drop_queue(struct wire_out *o)
{
	while (o->head) {
		blob_unref(pop_frame(o));
		o->wire->stats.frames_dropped++;
	}
	CHECK(o->queued_bytes == 0);
}

/* -- events of the connection ---------------------------------------------- */

/* The hello first; the queue only once the hello has gone. */
static struct blob *take_next(void *ctx)
{
	struct wire_out *o = ctx;
	struct blob *frame = o->hello;

	o->is_hello_sent = frame != NULL;
	if (frame) {
		o->hello = NULL;
		o->is_proven = o->hello_is_proven;
	} else if (o->is_up && o->head) {
		frame = pop_frame(o);
	}
	o->sending_bytes = frame ? frame->len : 0;
	return frame;
}

static void on_ready(void *ctx)
{
	struct wire_out *o = ctx;

	o->is_ready = true;
	o->is_port_closed = false;
	o->n_quick_dials = 0;
	wire_out_say_hello(o);
}

static void on_sent(void *ctx)
{
	struct wire_out *o = ctx;
	struct wire *w = o->wire;

	o->sent_us = thread_now_us();
	w->stats.frames_sent++;
	w->stats.bytes_sent += o->sending_bytes;
	o->sending_bytes = 0;
	if (!o->is_hello_sent || o->is_up || (w->is_tls && !o->is_proven))
		return;
	o->is_up = true;
	wire_post(w, NOTE_WIRE_UP, o->peer, o->channel, &o->link->known.hello);
}

/* The next attempt is due after a random part of the wait, so that two nodes
 * that lost each other, or many that lost one, do not all dial at once. */
static int64_t wait_us(struct wire_out *o)
{
	uint64_t us = (uint64_t)o->backoff_ms * WIRE_US_PER_MS, part;

	rng_entropy(&part, sizeof part);
	o->backoff_ms = (int)backoff_next(
		LIMIT_RECONNECT_MS_MIN, LIMIT_RECONNECT_MS_MAX, o->backoff_ms);
	return (int64_t)(us / 2 + part % (us / 2));
}

/* error is the errno that ended the dial or the connection, or 0. */
static void plan_dial(struct wire_out *o, int error)
{
	const bool was_closed = o->is_port_closed;

	o->is_port_closed = error == ECONNREFUSED;
	if (o->is_port_closed) {
		o->n_quick_dials = 0;
		if (!was_closed && o->ready_us && o->channel == WIRE_RAFT)
			wire_post(o->wire, NOTE_WIRE_DOWN, o->peer, o->channel,
				  NULL);
	}
	o->redial_us = thread_now_us() +
		       (o->n_quick_dials ? QUICK_PAUSE_US : wait_us(o));
	wire_watch_wake(o->wire);
}

static void lose_conn(struct wire_out *o, int error)
{
	struct wire *w = o->wire;
	const int64_t now_us = thread_now_us();

	if (o->is_up)
		wire_post(w, NOTE_WIRE_DOWN, o->peer, o->channel, NULL);
	if (o->sending_bytes)
		w->stats.frames_dropped++;
	wire_conn_close(o->conn);
	o->conn = NULL;
	if (o->is_ready) {
		o->ready_us = now_us;
		if (now_us - o->added_us >= SHORT_LIFE_US)
			o->backoff_ms = LIMIT_RECONNECT_MS_MIN;
	}
	o->is_ready = o->is_up = false;
	o->sending_bytes = 0;
	blob_unref(o->hello);
	o->hello = NULL;
	drop_queue(o);
	plan_dial(o, error);
}

/* Nothing comes this way but the reason why the connection is refused. */
static void on_received(void *ctx, struct blob *frame)
{
	wire_refusal_take(ctx, blob_bytes(frame));
	blob_unref(frame);
	lose_conn(ctx, 0);
}

static void on_broken(void *ctx, int error)
{
	struct wire_out *o = ctx;
	const bool was_up = o->is_up;

	/* TLS ends a connection before any frame could say why. */
	if (error == WIRE_SOCKET_ETLS)
		wire_refusal_note(
			o, "certificate",
			"TLS handshake failed: "
			"each node's tls.cert must be currently valid, name that node and this cluster, "
			"and be signed by a CA in the other node's tls.ca");
	if (!o->is_ready)
		wire_name_skip(o->link->name, o->address);
	/* On an established connection, ECONNREFUSED comes from an ICMP message
	 * and says nothing about the port. */
	lose_conn(o, o->is_ready ? 0 : error);
	if (was_up)
		wire_out_hurry(o);
}

static const struct wire_conn_events events = {
	.ready = on_ready,
	.received = on_received,
	.next = take_next,
	.sent = on_sent,
	.broken = on_broken,
};

/* -- dialing --------------------------------------------------------------- */

int64_t wire_out_dial_us(const struct wire_out *o)
{
	return o->peer && !o->conn ? o->redial_us : INT64_MAX;
}

void wire_out_hurry(struct wire_out *o)
{
	const int64_t now_us = thread_now_us();

	if (o->channel != WIRE_RAFT || o->conn ||
	    (o->hurried_us && now_us - o->hurried_us < SHORT_LIFE_US))
		return;
	o->hurried_us = o->redial_us = now_us;
	o->n_quick_dials = QUICK_DIALS;
	wire_watch_wake(o->wire);
}

/* A host may have moved, so its name is asked for before each dial. */
static bool awaits_name(struct wire_out *o, int64_t now_us)
{
	struct wire_name *name = o->link->name;

	if (!o->asked_us) {
		o->asked_us = now_us;
		wire_name_ask(name);
	}
	if (wire_name_is_asking(name) &&
	    now_us - o->asked_us < (int64_t)LIMIT_LOOK_UP_MS * WIRE_US_PER_MS)
		return true;
	o->asked_us = 0;
	return false;
}

static void connect_to(struct wire_out *o, const char *address)
{
	struct wire *w = o->wire;
	const struct wire_peer *peer = &o->link->peer;
	const struct wire_conn_config cfg = {
		.loop = w->loop,
		.events = &events,
		.ctx = o,
		.is_dialer = true,
		.limits = {WIRE_HELLO_BYTES_MAX, wire_round_bytes(o->channel)},
		.handshake_us = &w->handshake_us,
	};
	const int fd = wire_tcp_connect(address, peer->port + o->channel);

	memcpy(o->address, address, sizeof o->address);
	if (fd < 0) {
		wire_name_skip(o->link->name, address);
		plan_dial(o, -fd);
		return;
	}
	o->added_us = o->sent_us = thread_now_us();
	o->conn = wire_conn_open(fd, wire_trust_client(&w->trust, peer->name),
				 &cfg);
}

void wire_out_dial(struct wire_out *o)
{
	const int64_t now_us = thread_now_us();
	char address[WIRE_ADDRESS_MAX];

	if (o->n_quick_dials) {
		o->n_quick_dials--;
	} else if (awaits_name(o, now_us)) {
		o->redial_us = now_us + LOOK_AGAIN_US;
		return;
	}
	if (wire_name_address(o->link->name, address))
		connect_to(o, address);
	else
		plan_dial(o, 0);
}

/* -- the rest of the wire -------------------------------------------------- */

void wire_out_say_hello(struct wire_out *o)
{
	struct wire *w = o->wire;
	const struct wire_link *link = o->link;
	struct wire_greeting g = {.protocol = PROTO_VERSION, .hello = w->hello};

	if (!o->is_ready)
		return;
	g.hello.recorded = link->known.recorded;
	g.hello.standing = link->known.standing;
	memcpy(g.name, w->self.name, sizeof g.name);
	memcpy(g.cluster, w->cluster_name, sizeof g.cluster);
	memcpy(g.host, w->advertised.host, sizeof g.host);
	g.port = w->advertised.port;
	g.to_node_id = o->peer;
	if (w->is_tls) {
		memcpy(g.token, link->known.token, sizeof g.token);
		memcpy(g.echo, link->known.echo, sizeof g.echo);
		g.has_token = true;
		g.has_echo = link->known.has_echo;
	}
	blob_unref(o->hello);
	o->hello = wire_greeting_pack(&g);
	o->hello_is_proven = g.has_echo;
	wire_conn_flush(o->conn);
}

/* The former address of a peer often drops packets, so no error ends the
 * connection. While the peer does not answer, its name is looked up again. */
static bool has_moved(struct wire_out *o, int64_t now_us)
{
	struct wire_link *link = o->link;
	char address[WIRE_ADDRESS_MAX];

	if (o->is_ready && now_us - link->known.heard_us < QUIET_US)
		return false;
	wire_name_ask(link->name);
	return wire_name_address(link->name, address) &&
	       strcmp(address, o->address) != 0;
}

/* Without the deadline of a dial, the kernel would try for two minutes with
 * growing pauses, long after the network has healed. */
void wire_out_check(struct wire_out *o, int64_t now_us)
{
	if (!o->conn)
		return;
	if (wire_conn_is_late(o->conn, now_us)) {
		if (!o->is_ready)
			wire_name_skip(o->link->name, o->address);
		lose_conn(o, ETIMEDOUT);
	} else if (has_moved(o, now_us)) {
		lose_conn(o, 0);
	} else if (!o->sending_bytes && !o->head &&
		   now_us - o->sent_us >=
			   (int64_t)LIMIT_PROBE_MS * WIRE_US_PER_MS) {
		wire_out_say_hello(o);
	}
}

void wire_out_break(struct wire_out *o, int64_t before_us)
{
	if (o->conn && o->added_us < before_us)
		lose_conn(o, 0);
}

bool wire_out_send(struct wire_out *o, struct blob *frame)
{
	size_t waiting = o->queued_bytes + o->sending_bytes;
	bool fits = waiting <= LIMIT_PEER_QUEUE_BYTES &&
		    frame->len <= LIMIT_PEER_QUEUE_BYTES - waiting;
	if (!o->is_up || !fits) {
		o->wire->stats.frames_dropped++;
		blob_unref(frame);
		return false;
	}
	struct wire_queued *q = mem_alloc(sizeof *q);
	*q = (struct wire_queued){.frame = frame};
	*o->tail = q;
	o->tail = &q->next;
	o->queued_bytes += frame->len;
	wire_conn_flush(o->conn);
	return true;
}

bool wire_out_was_answered(const struct wire_out *o, int64_t since_us)
{
	return o->is_ready || (o->ready_us && o->ready_us > since_us);
}

void wire_out_aim(struct wire_out *o, uint64_t peer)
{
	if (o->conn)
		lose_conn(o, 0);
	o->peer = peer;
	o->asked_us = o->redial_us = o->ready_us = o->hurried_us = 0;
	o->n_quick_dials = 0;
	o->is_port_closed = false;
	o->backoff_ms = LIMIT_RECONNECT_MS_MIN;
	wire_watch_wake(o->wire);
}

/* The watch: a timer that dials, and that looks at all connections a few times
 * a second and closes those that nothing else would: a stranger that never said
 * hello, a peer that fell silent (its machine lost power, or the network drops
 * packets: nobody closes such a connection). A peer repeats its hello when it
 * has nothing else to say, so silence means something. */
#include "base/check.h"
#include "cluster/wire/wire_inner.h"

enum {
	WATCH_US = 250 * WIRE_US_PER_MS,
	/* So late: this loop was stalled, not the peers. */
	OVERSLEPT_US = 4 * WATCH_US,
	/* Who is refused has dialed again within this time. */
	ANSWERED_US = 2 * LIMIT_RECONNECT_MS_MAX * WIRE_US_PER_MS,
	/* Longer, so that a peer which has just ended is not taken for one. */
	SHUNS_US = 2 * ANSWERED_US,
};

static bool is_older_than(int64_t since_us, int64_t now_us, int64_t limit_ms)
{
	return now_us - since_us > limit_ms * WIRE_US_PER_MS;
}

static void refuse_stranger(struct wire *w, struct wire_in *in)
{
	struct wire_verdict v;

	if (in->awaits_proof)
		wire_verdict_set(&v, WIRE_REFUSED_PROOF,
				 "%s did not return the token that this node "
				 "sent to it; check that it runs at its "
				 "configured address %.100s:%u",
				 in->link->peer.name, in->link->peer.host,
				 in->link->peer.port);
	else
		wire_verdict_set(
			&v, WIRE_REFUSED_SILENT,
			"a connection sent no handshake within %d ms and was "
			"closed; check which program connects to this port",
			LIMIT_HELLO_MS);
	wire_report_refused(w, in->link, 0, in->channel, &v);
	if (in->awaits_proof)
		wire_refusal_send(in, &v);
	else
		wire_in_lose(in, false);
}

static void look_at_in(struct wire *w, struct wire_in *in, int64_t now_us)
{
	if (!in->is_accepted) {
		if (!is_older_than(in->added_us, now_us, LIMIT_HELLO_MS))
			return;
		if (in->is_refused || !in->is_ready)
			wire_in_lose(in, true);
		else
			refuse_stranger(w, in);
		return;
	}
	if (!is_older_than(in->heard_us, now_us, LIMIT_SILENCE_MS))
		return;
	/* What we send does not arrive either, most likely: dial anew. */
	wire_out_break(&in->link->out[in->channel], now_us);
	wire_in_lose(in, false);
}

static bool peer_speaks(const struct wire *w, const struct wire_link *link)
{
	for (size_t i = 0; i < LIMIT_WIRE_CONNECTIONS; i++)
		if (w->ins[i].is_accepted && w->ins[i].link == link)
			return true;
	return false;
}

static void look_at_link(struct wire *w, struct wire_link *link, int64_t now_us)
{
	if (peer_speaks(w, link) ||
	    !wire_out_was_answered(&link->out[WIRE_RAFT], now_us - ANSWERED_US))
		link->known.mute_us = 0;
	else if (!link->known.mute_us)
		link->known.mute_us = now_us;
	for (int c = 0; c < WIRE__CHANNELS; c++)
		wire_out_check(&link->out[c], now_us);
}

bool wire_is_mute(struct wire *w, uint64_t peer)
{
	const struct wire_link *link = wire_link_find(w, peer);

	return link && link->known.mute_us;
}

bool wire_is_shunned(struct wire *w, uint64_t peer)
{
	const struct wire_link *link = wire_link_find(w, peer);

	return link && link->known.mute_us &&
	       thread_now_us() - link->known.mute_us > SHUNS_US;
}

static void look_at_ins(struct wire *w, int64_t now_us)
{
	for (size_t i = 0; i < LIMIT_WIRE_CONNECTIONS; i++)
		if (w->ins[i].conn)
			look_at_in(w, &w->ins[i], now_us);
	for (size_t i = 0; i < LIMIT_PEERS; i++)
		look_at_link(w, &w->links[i], now_us);
}

/* Frames that came while we were stopped are still unread. */
static void forgive_silence(struct wire *w, int64_t now_us)
{
	for (size_t i = 0; i < LIMIT_WIRE_CONNECTIONS; i++)
		if (w->ins[i].conn)
			w->ins[i].heard_us = w->ins[i].added_us = now_us;
	for (size_t i = 0; i < LIMIT_PEERS; i++)
		for (int c = 0; c < WIRE__CHANNELS; c++)
			if (w->links[i].out[c].conn)
				wire_conn_restart_deadline(
					w->links[i].out[c].conn, now_us);
}

/* Dial what is due; when is the next one? */
static int64_t dial_due(struct wire *w, int64_t now_us)
{
	int64_t next_us = INT64_MAX;

	for (size_t i = 0; i < LIMIT_PEERS; i++)
		for (int c = 0; c < WIRE__CHANNELS; c++) {
			struct wire_out *o = &w->links[i].out[c];

			if (wire_out_dial_us(o) <= now_us)
				wire_out_dial(o);
			int64_t at_us = wire_out_dial_us(o);
			if (at_us < next_us)
				next_us = at_us;
		}
	return next_us;
}

static void on_timer(uv_timer_t *timer)
{
	struct wire *w = timer->data;
	const int64_t now_us = thread_now_us();

	if (now_us - w->looked_us > OVERSLEPT_US)
		forgive_silence(w, now_us);
	if (now_us - w->looked_us >= WATCH_US) {
		look_at_ins(w, now_us);
		w->looked_us = now_us;
	}
	int64_t next_us = dial_due(w, now_us);
	if (next_us > w->looked_us + WATCH_US)
		next_us = w->looked_us + WATCH_US;
	/* Never 0: before 1.45, libuv would run it again without polling. */
	const int64_t wait_ms =
		next_us > now_us ? (next_us - now_us) / WIRE_US_PER_MS + 1 : 1;
	uv_update_time(w->loop);
	CHECK(uv_timer_start(timer, on_timer, (uint64_t)wait_ms, 0) == 0);
}

void wire_watch_wake(struct wire *w)
{
	CHECK(uv_timer_start(&w->watch, on_timer, 0, 0) == 0);
}

/* Refusals: a listener tells the dialer why it closes the connection, in the
 * only frame that ever goes that way. The dialer shows it to people and acts on
 * nothing in it. */
#include <stdio.h>
#include <string.h>

#include "cluster/wire/wire_inner.h"
#include "proto/peer.pb-c.h"

enum {
	/* A node that is refused dials again well within this time. */
	REFUSAL_OLD_US = 2 * LIMIT_HELLO_MS * WIRE_US_PER_MS,
	/* A newcomer is refused until the other node has noted it. */
	REFUSAL_LASTS_US = 1500 * WIRE_US_PER_MS,
	/* A connection that has stood so long was not refused. */
	REFUSAL_OVER_US = 1000 * WIRE_US_PER_MS,
};

void wire_refusal_send(struct wire_in *in, const struct wire_verdict *v)
{
	struct wire_refusal words;
	Synod__Peer__Hello m;

	/* Otherwise its next connection is told. */
	if (in->is_accepted || !in->is_ready) {
		wire_in_lose(in, false);
		return;
	}
	(void)snprintf(words.reason, sizeof words.reason, "%s",
		       wire_refused_name(v->reason));
	(void)snprintf(words.text, sizeof words.text, "%s", v->text);
	synod__peer__hello__init(&m);
	m.refusal_reason = words.reason;
	m.refusal_text = words.text;
	in->is_refused = true;
	in->refusal = codec_seal(CODEC_HELLO, &m.base);
	wire_conn_flush(in->conn);
}

/* It goes into log lines and onto terminals. */
static void copy_printable(char *dst, size_t cap, const char *src)
{
	(void)snprintf(dst, cap, "%s", src);
	for (char *at = dst; *at; at++)
		if (*at < ' ' || *at > '~')
			*at = '?';
}

void wire_refusal_note(struct wire_out *o, const char *reason, const char *text)
{
	struct wire_known *k = &o->link->known;
	const int64_t now_us = thread_now_us();

	if (!k->refusal_last_us || now_us - k->refusal_last_us > REFUSAL_OLD_US)
		k->refusal_first_us = now_us;
	k->refusal_last_us = now_us;
	copy_printable(k->refusal.reason, sizeof k->refusal.reason, reason);
	copy_printable(k->refusal.text, sizeof k->refusal.text, text);
}

void wire_refusal_take(struct wire_out *o, struct bytes frame)
{
	struct bytes payload;
	struct err e = {0};

	if (codec_open(CODEC_HELLO, frame, WIRE_HELLO_BYTES_MAX, &payload, &e))
		return;
	Synod__Peer__Hello *m = (Synod__Peer__Hello *)codec_unpack(
		&synod__peer__hello__descriptor, payload, &e);

	if (m && m->refusal_reason[0])
		wire_refusal_note(o, m->refusal_reason, m->refusal_text);
	synod__peer__hello__free_unpacked(m, NULL);
}

static bool is_welcome(const struct wire_out *o, int64_t now_us)
{
	return o->is_up && now_us - o->added_us > REFUSAL_OVER_US;
}

bool wire_refusal_of(struct wire *w, uint64_t peer, struct wire_refusal *out)
{
	struct wire_link *link = wire_link_find(w, peer);
	const int64_t now_us = thread_now_us();

	if (!link)
		return false;
	struct wire_known *k = &link->known;
	if (is_welcome(&link->out[WIRE_RAFT], now_us))
		k->refusal_last_us = 0;
	const bool is_refused =
		k->refusal_last_us &&
		now_us - k->refusal_last_us <= REFUSAL_OLD_US &&
		k->refusal_last_us - k->refusal_first_us >= REFUSAL_LASTS_US;
	if (is_refused)
		*out = k->refusal;
	return is_refused;
}

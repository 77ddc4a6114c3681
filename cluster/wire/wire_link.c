/* Links: the places for peers. All of them are made when the wire opens and
 * stay until it closes; a peer that comes is given a free one. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/rng.h"
#include "cluster/wire/wire_inner.h"

struct wire_link *wire_link_find(struct wire *w, uint64_t id)
{
	for (size_t i = 0; id && i < LIMIT_PEERS; i++)
		if (w->links[i].peer.id == id)
			return &w->links[i];
	return NULL;
}

static struct wire_link *find_free_link(struct wire *w)
{
	for (size_t i = 0; i < LIMIT_PEERS; i++)
		if (!w->links[i].peer.id)
			return &w->links[i];
	return NULL;
}

void wire_links_open(struct wire *w)
{
	for (size_t i = 0; i < LIMIT_PEERS; i++)
		for (int c = 0; c < WIRE__CHANNELS; c++) {
			struct wire_out *o = &w->links[i].out[c];

			o->wire = w;
			o->link = &w->links[i];
			o->channel = (enum wire_channel)c;
			o->tail = &o->head;
		}
}

void wire_links_close(struct wire *w)
{
	for (size_t i = 0; i < LIMIT_PEERS; i++) {
		for (int c = 0; c < WIRE__CHANNELS; c++)
			wire_out_aim(&w->links[i].out[c], 0);
		wire_name_close(w->links[i].name);
	}
}

/* -- peers that come and go ------------------------------------------------ */

int wire_check_address(const struct wire *w, const struct wire_peer *p,
		       struct err *e)
{
	char url[WIRE_URL_MAX];

	if (p->port == 0 || p->port == UINT16_MAX)
		return err_set(
			e, ERR_INVALID,
			"invalid port %u for %s: a node uses its port and the next one, "
			"so it must be between 1 and %d; "
			"correct the member's address",
			p->port, p->name, UINT16_MAX - 1);
	if (!w->is_tls && !w->is_insecure && !wire_is_loopback(p->host))
		return err_set(
			e, ERR_INVALID,
			"%s at %s is on another host but TLS is not configured; "
			"set `tls` in the node file, or `insecure: true` to send everything unencrypted",
			p->name, p->host);
	return wire_url(url, w->is_tls, p->host, p->port, e);
}

static void lose_incoming(struct wire *w, const struct wire_link *link)
{
	for (size_t i = 0; i < LIMIT_WIRE_CONNECTIONS; i++)
		if (w->ins[i].conn && w->ins[i].link == link)
			wire_in_lose(&w->ins[i], false);
}

/* Where the link leads from now on; takes name. What is known of a peer that
 * only moves stays. */
static void aim_link(struct wire *w, struct wire_link *link,
		     const struct wire_peer *peer, struct wire_name *name)
{
	struct wire_name *former = link->name;

	if (link->peer.id != peer->id) {
		lose_incoming(w, link);
		link->known = (struct wire_known){0};
		rng_entropy(link->known.token, sizeof link->known.token);
	}
	link->peer = *peer;
	link->name = name;
	for (int c = 0; c < WIRE__CHANNELS; c++)
		wire_out_aim(&link->out[c], peer->id);
	wire_name_close(former);
}

static bool is_same_peer(const struct wire_peer *a, const struct wire_peer *b)
{
	return a->id == b->id && a->port == b->port &&
	       strcmp(a->host, b->host) == 0 && strcmp(a->name, b->name) == 0;
}

int wire_add_peer(struct wire *w, const struct wire_peer *peer, struct err *e)
{
	struct wire_link *link = wire_link_find(w, peer->id);
	struct wire_name *name;

	CHECK(peer->id);
	if (link && is_same_peer(&link->peer, peer))
		return 0;
	if (peer->id == w->self.id)
		return err_set(
			e, ERR_INVALID,
			"%s and %s have the same ID, which is derived from the node name; "
			"add the newer node under another name (synodctl node replace)",
			peer->name, w->self.name);
	link = link ? link : find_free_link(w);
	if (!link)
		return err_set(
			e, ERR_LIMIT,
			"could not add peer %s: a node supports at most %d peers; "
			"remove unused members (synodctl node list, synodctl node remove NAME)",
			peer->name, LIMIT_PEERS);
	int rc = wire_check_address(w, peer, e);
	if (rc == 0)
		rc = wire_name_open(&name, peer->host, e);
	if (rc == 0)
		aim_link(w, link, peer, name);
	return rc;
}

void wire_remove_peer(struct wire *w, uint64_t peer)
{
	static const struct wire_peer nobody;
	struct wire_link *link = wire_link_find(w, peer);

	if (link)
		aim_link(w, link, &nobody, NULL);
}

void wire_drop_peer(struct wire *w, uint64_t peer)
{
	struct wire_link *link = wire_link_find(w, peer);

	if (!link)
		return;
	lose_incoming(w, link);
	for (int c = 0; c < WIRE__CHANNELS; c++)
		wire_out_break(&link->out[c], INT64_MAX);
}

/* -- what one peer is told ------------------------------------------------- */

void wire_link_say_hello(struct wire_link *link)
{
	for (int c = 0; c < WIRE__CHANNELS; c++)
		wire_out_say_hello(&link->out[c]);
}

void wire_set_recorded(struct wire *w, uint64_t peer, uint64_t incarnation)
{
	struct wire_link *link = wire_link_find(w, peer);

	if (!link || link->known.recorded == incarnation)
		return;
	link->known.recorded = incarnation;
	wire_link_say_hello(link);
}

void wire_set_standing(struct wire *w, uint64_t peer,
		       enum wire_standing standing)
{
	struct wire_link *link = wire_link_find(w, peer);

	if (!link || link->known.standing == standing)
		return;
	link->known.standing = standing;
	wire_link_say_hello(link);
}

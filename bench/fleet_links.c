/* A link from each node of a fleet to each other one, so that one can be cut
 * off, or all are far apart. */
#include <stdlib.h>

#include "base/bytes.h"
#include "base/check.h"
#include "bench/fleet_internal.h"
#include "bench/proxy.h"

enum { NODE_PORTS = 2 };

struct fleet_links {
	struct link *links[FLEET_NODES_MAX][FLEET_NODES_MAX]; /* who, to whom */
	struct proxy *delays[FLEET_NODES_MAX][FLEET_NODES_MAX][NODE_PORTS];
	uint16_t ports[FLEET_NODES_MAX][FLEET_NODES_MAX];
};

static int open_link(struct fleet *f, unsigned from, unsigned to, struct err *e)
{
	struct fleet_links *l = f->links;
	int rc = ports_give(&f->ports, NODE_PORTS, &l->ports[from][to], e);

	if (rc == 0 && !f->cfg.rtt_ms)
		return link_open(&l->links[from][to], l->ports[from][to],
				 f->nodes[to].port, e);
	for (unsigned i = 0; i < NODE_PORTS && rc == 0; i++) {
		const struct proxy_spec spec = {
			.server_port = (uint16_t)(f->nodes[to].port + i),
			.port = (uint16_t)(l->ports[from][to] + i),
			.is_opaque = true,
			.rtt_us = (int64_t)f->cfg.rtt_ms * 1000};

		rc = proxy_open(&l->delays[from][to][i], &spec, e);
	}
	return rc;
}

int fleet_links_open(struct fleet *f, struct err *e)
{
	int rc = 0;

	f->links = mem_zero(1, sizeof *f->links);
	for (unsigned i = 0; i < f->cfg.n_nodes; i++)
		for (unsigned k = 0; k < f->cfg.n_nodes && rc == 0; k++)
			rc = k == i ? 0 : open_link(f, i, k, e);
	return rc;
}

void fleet_links_close(struct fleet *f)
{
	if (!f->links)
		return;
	for (unsigned i = 0; i < FLEET_NODES_MAX; i++) {
		for (unsigned k = 0; k < FLEET_NODES_MAX; k++) {
			link_close(f->links->links[i][k]);
			for (unsigned port = 0; port < NODE_PORTS; port++)
				proxy_close(f->links->delays[i][k][port]);
		}
	}
	free(f->links);
	f->links = NULL;
}

uint16_t fleet_links_port(const struct fleet *f, unsigned from, unsigned to)
{
	return f->links && from != to ? f->links->ports[from][to]
				      : f->nodes[to].port;
}

void fleet_cut(struct fleet *f, unsigned i, bool is_cut)
{
	CHECK(f->links && !f->cfg.rtt_ms);
	for (unsigned k = 0; k < f->cfg.n_nodes; k++) {
		if (k == i)
			continue;
		link_cut(f->links->links[i][k], is_cut);
		link_cut(f->links->links[k][i], is_cut);
	}
}

/* A TCP proxy for a server on loopback. It delays the bytes in
 * each direction by half of a round trip time without limiting the bandwidth,
 * counts the traffic, and can hold back replication streams. It has a thread of
 * its own, which sleeps until there is something to do. One thread calls it. */
#ifndef BENCH_PROXY_H
#define BENCH_PROXY_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "bench/traffic.h"

struct proxy;

struct proxy_spec {
	uint16_t server_port; /* on 127.0.0.1 */
	uint16_t port;        /* to listen on; 0: any free one */
	bool is_opaque; /* the protocol is another, and nothing is counted */
	enum traffic_protocol protocol;
	int64_t rtt_us; /* may be 0 */
};

/* Listens on 127.0.0.1. */
int proxy_open(struct proxy **out, const struct proxy_spec *spec,
	       struct err *e);
/* Drops all connections. NULL is allowed. */
void proxy_close(struct proxy *p);

uint16_t proxy_port(const struct proxy *p);
/* The totals of all connections since it was opened. */
struct traffic_counts proxy_counts(struct proxy *p);
/* The number of connections that carry a replication stream. */
unsigned proxy_count_streams(struct proxy *p);
/* Holds back what the server sends on those connections; others are not
 * affected. A held stream still gets 96 KiB every 3 s, because Synod reconnects
 * after 10 s of silence, and the server gives up on a write after 60 s. */
void proxy_hold(struct proxy *p, bool is_held);

#endif

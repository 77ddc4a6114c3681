/* Peer: a server on loopback that answers from a script, and notes what it was
 * asked. One thread for each connection. */
#ifndef TESTS_UNIT_HTTP_PEER_H
#define TESTS_UNIT_HTTP_PEER_H

#include <stdbool.h>

#include "base/bytes.h"

/* Answers, beside "STATUS\r\nHEADERS\r\n\r\nBODY" without a version and a
 * length, and a bare "STATUS". */
#define PEER_CLOSE "close"   /* the connection, without a word */
#define PEER_SILENT "silent" /* until the client goes */

struct peer_setup {
	/* One a request, up to a NULL; the last one stands for all others. */
	const char *script[12];
	struct bytes body; /* if there is one: of every answer */
	/* With TLS: its certificate, for 127.0.0.1, is written to this file. */
	const char *cert_path;
	int64_t greets_us; /* by client_now_us: no handshake before */
};

struct peer;

struct peer *peer_start(const struct peer_setup *setup);
void peer_stop(struct peer *p);
const char *peer_url(const struct peer *p); /* without a path */
size_t peer_count(struct peer *p);
/* Head and body of a request that has come. */
const char *peer_request(struct peer *p, size_t i);

#endif

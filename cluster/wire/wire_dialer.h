/* nng's dialer for the admin client.
 *
 * nng 1.5.2 says that a dial has timed out before it has ended its own part of
 * it, and aborts the process when the same dialer dials in between. So a dialer
 * that timed out never dials again: a new one takes its place.
 *
 * Under its owner's lock, except where it says otherwise. */
#ifndef CLUSTER_WIRE_WIRE_DIALER_H
#define CLUSTER_WIRE_WIRE_DIALER_H

#include <nng/nng.h>
#include <nng/supplemental/tls/tls.h>
#include <stdbool.h>

#include "cluster/wire/wire_address.h"

struct wire_dialer {
	nng_tls_config *tls; /* borrowed; NULL: none */
	/* What the current one is for; empty: it must not dial. */
	char url[WIRE_URL_MAX];
	nng_stream_dialer *current, *worn; /* of the thread that dials */
};

void wire_dialer_init(struct wire_dialer *d, nng_tls_config *tls);

/* Get ready for this url, as a dial does by itself. 0, or a code of nng. */
int wire_dialer_aim(struct wire_dialer *d, const char *url);
/* One at a time, and a sweep between two. False: aio has not begun. */
bool wire_dialer_dial(struct wire_dialer *d, const char *url, nng_aio *aio);
/* The dial has ended with this code of nng. */
void wire_dialer_failed(struct wire_dialer *d, int rv);
/* Free the one that was replaced. The thread that dials, with no lock held: it
 * waits for nng's threads. */
void wire_dialer_sweep(struct wire_dialer *d);

/* When nobody dials any more, with no lock held: end the dial that is under
 * way, then free. A zeroed one is allowed. */
void wire_dialer_stop(struct wire_dialer *d);
void wire_dialer_clear(struct wire_dialer *d);

#endif

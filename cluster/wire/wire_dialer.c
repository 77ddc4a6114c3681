#include "cluster/wire/wire_dialer.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"

void wire_dialer_init(struct wire_dialer *d, nng_tls_config *tls)
{
	*d = (struct wire_dialer){.tls = tls};
}

static int set_options(nng_stream_dialer *sd, nng_tls_config *tls)
{
	int rv = nng_stream_dialer_set_bool(sd, NNG_OPT_TCP_NODELAY, true);

	if (rv == 0)
		rv = nng_stream_dialer_set_bool(sd, NNG_OPT_TCP_KEEPALIVE,
						true);
	if (rv == 0 && tls)
		rv = nng_stream_dialer_set_ptr(sd, NNG_OPT_TLS_CONFIG, tls);
	return rv;
}

int wire_dialer_aim(struct wire_dialer *d, const char *url)
{
	nng_stream_dialer *fresh;

	CHECK(url[0]);
	if (strcmp(d->url, url) == 0)
		return 0;
	CHECK(!d->worn);
	int rv = nng_stream_dialer_alloc(&fresh, url);
	if (rv)
		return rv;
	if (strncmp(url, "ipc:", 4) != 0 && (rv = set_options(fresh, d->tls))) {
		d->worn = fresh;
		return rv;
	}
	d->worn = d->current;
	d->current = fresh;
	snprintf(d->url, sizeof d->url, "%s", url);
	return 0;
}

bool wire_dialer_dial(struct wire_dialer *d, const char *url, nng_aio *aio)
{
	if (wire_dialer_aim(d, url))
		return false;
	nng_stream_dialer_dial(d->current, aio);
	return true;
}

void wire_dialer_failed(struct wire_dialer *d, int rv)
{
	if (rv == NNG_ETIMEDOUT)
		d->url[0] = '\0';
}

void wire_dialer_sweep(struct wire_dialer *d)
{
	if (!d->worn)
		return;
	nng_stream_dialer_close(d->worn);
	nng_stream_dialer_free(d->worn);
	d->worn = NULL;
}

void wire_dialer_stop(struct wire_dialer *d)
{
	if (d->current)
		nng_stream_dialer_close(d->current);
}

void wire_dialer_clear(struct wire_dialer *d)
{
	wire_dialer_sweep(d);
	if (d->current)
		nng_stream_dialer_free(d->current);
	*d = (struct wire_dialer){0};
}

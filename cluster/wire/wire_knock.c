/* A knock: one connection that says nothing, to learn whether a node runs. */
#include <nng/nng.h>

#include "cluster/wire/wire.h"
#include "cluster/wire/wire_address.h"
#include "cluster/wire/wire_name.h"
#include "proto/limits.h"

static bool is_answered(nng_stream_dialer *dialer)
{
	nng_aio *aio;

	if (nng_aio_alloc(&aio, NULL, NULL))
		return false;
	nng_aio_set_timeout(aio, LIMIT_DIAL_MS);
	nng_stream_dialer_dial(dialer, aio);
	nng_aio_wait(aio);
	const bool is_taken = nng_aio_result(aio) == 0;
	if (is_taken) {
		nng_stream *stream = nng_aio_get_output(aio, 0);

		nng_stream_close(stream);
		nng_stream_free(stream);
	}
	nng_aio_free(aio);
	return is_taken;
}

bool wire_is_listening(const char *host, uint16_t port)
{
	char address[WIRE_ADDRESS_MAX], url[WIRE_URL_MAX];
	nng_stream_dialer *dialer;

	if (wire_name_look_up(host, address, NULL) ||
	    wire_url(url, false, address, port, NULL) ||
	    nng_stream_dialer_alloc(&dialer, url))
		return false;
	const bool is_taken = is_answered(dialer);
	nng_stream_dialer_close(dialer);
	nng_stream_dialer_free(dialer);
	return is_taken;
}

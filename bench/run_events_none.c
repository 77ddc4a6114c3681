/* synod-bench events, where the build lacks a client library. */
#include "bench/run.h"

int run_events(const struct args *a)
{
	struct err e = {0};

	err_set(&e, ERR_NOTFOUND,
		"built without librdkafka or libmongoc; "
		"install librdkafka-dev and libmongoc-dev, and build again");
	return run_error(&e);
}

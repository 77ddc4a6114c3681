/* synod-bench events, where the build has no client of Kafka. */
#include "bench/run.h"

int run_events(const struct args *a)
{
	struct err e = {0};

	err_set(&e, ERR_NOTFOUND,
		"built without librdkafka; install librdkafka-dev, and build "
		"again");
	return run_error(&e);
}

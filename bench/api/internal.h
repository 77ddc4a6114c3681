/* What the files of the mock share, and what a dialect works with. One lock
 * guards all of it but the config and the port, which never change. */
#ifndef BENCH_API_INTERNAL_H
#define BENCH_API_INTERNAL_H

#include "base/rng.h"
#include "base/thread.h"
#include "bench/api/exchange.h"
#include "bench/api/hooks.h"
#include "bench/api/store.h"

struct mock {
	struct mock_config cfg;
	uint16_t port;
	struct MHD_Daemon *daemon;

	pthread_mutex_t lock;
	pthread_cond_t changed; /* the switches, the hooks, is_closing */
	bool is_closing;
	struct faults faults;
	struct rng rng;
	mock_arrival_fn on_arrival;
	void *arrival_ctx;
	struct store store;
	struct hooks hooks;
	json_t *tokens; /* when each ends */
	json_t *received;
	struct mock_truth truth;
	int64_t *arrivals_us; /* truth.n_requests of them, in order */
};

/* GET /mock/truth, /mock/overwritten and /mock/received. GET /mock/switches;
 * PATCH sets those that its object names, PUT turns the others off. POST
 * /mock/end-tokens, and /mock/hooks with {port, path, secret}. */
void control_answer(struct mock *m, struct exchange *x);
/* POST /oauth/token. */
void login_give_token(struct mock *m, struct exchange *x);
/* False: it is answered with 401. */
bool login_check(struct mock *m, struct exchange *x);
/* A receiver of Standard Webhooks. */
void receiver_answer(struct mock *m, struct exchange *x);

enum { MOCK_DATE_MAX = 40 };
/* As HTTP writes a time. */
void mock_format_date(int64_t wall_ms, char out[MOCK_DATE_MAX]);

#endif

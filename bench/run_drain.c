/* synod-bench drain: changes that wait in the source, until the target is
 * equal. */
#include <inttypes.h>
#include <stdio.h>

#include "base/clock.h"
#include "bench/churn.h"
#include "bench/contest.h"
#include "bench/run.h"

enum { MARK_LAST = 1 };

static int drain(struct heat *h, struct reading *out, struct err *e)
{
	const struct clock clock = clock_system();
	const struct churn *churn = h->param;
	struct side_link *from = h->relay.links[0], *to = h->relay.links[1];
	uint64_t n_rows = churn_rows(churn);

	int rc = heat_load(h, n_rows, e);
	if (rc == 0)
		rc = relay_hold(&h->relay, e);
	if (rc == 0)
		rc = churn_write(from, churn, n_rows, e);
	if (rc == 0)
		rc = churn_mark(from, MARK_LAST, e);
	if (rc == 0)
		rc = heat_measure(h, e);
	int64_t begin_us = clock_mono_us(&clock);
	relay_go(&h->relay);
	if (rc == 0)
		rc = churn_wait_mark(to, MARK_LAST, RELAY_WAIT_MS, e);
	int64_t took_us = clock_mono_us(&clock) - begin_us;
	if (rc == 0)
		rc = heat_take(h, out, e);
	if (rc)
		return rc;
	out->v[GAUGE_RATE] = (double)churn->n_changes * 1e6 / (double)took_us;
	return churn_compare(from, to, e);
}

int run_drain(const struct args *a)
{
	struct contest contest;
	struct err e = {0};
	int rc = contest_open(&contest, a, &e);

	for (unsigned i = 0; rc == 0 && i < a->n_per_transaction; i++) {
		const struct churn churn = {a->n_changes,
					    a->per_transaction[i]};
		char title[96];
		snprintf(title, sizeof(title),
			 "drain: %" PRIu64 " changes, %" PRIu64
			 " per transaction",
			 churn.n_changes, churn.per_transaction);
		const struct contest_case k = {
			.run = drain,
			.param = &churn,
			.gauge = GAUGE_RATE,
			.title = title,
			.row = json_pack("{s:s, s:I, s:I}", "scenario", "drain",
					 "changes", (json_int_t)churn.n_changes,
					 "per_transaction",
					 (json_int_t)churn.per_transaction)};
		rc = contest_run(&contest, &k, &e);
	}
	contest_close(&contest, rc == 0);
	return rc ? run_error(&e) : RUN_OK;
}

/* synod-bench snapshot: a table that is there before, until the target has it.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/clock.h"
#include "bench/churn.h"
#include "bench/contest.h"
#include "bench/run.h"

static int snapshot(struct heat *h, struct reading *out, struct err *e)
{
	const struct clock clock = clock_system();
	const uint64_t *n_rows = h->param;
	int rc = churn_fill(h->relay.links[0], *n_rows, e);

	if (rc == 0)
		rc = heat_measure(h, e);
	int64_t begin_us = clock_mono_us(&clock);
	if (rc == 0)
		rc = heat_arrive(h, *n_rows, e);
	int64_t took_us = clock_mono_us(&clock) - begin_us;
	if (rc == 0)
		rc = heat_take(h, out, e);
	if (rc)
		return rc;
	out->v[GAUGE_RATE] = (double)*n_rows * 1e6 / (double)took_us;
	return churn_compare(h->relay.links[0], h->relay.links[1], e);
}

int run_snapshot(const struct args *a)
{
	struct contest contest;
	struct err e = {0};
	char title[96];
	int rc = contest_open(&contest, a, &e);

	snprintf(title, sizeof(title), "snapshot: %" PRIu64 " rows of 150 B",
		 a->n_rows);
	if (rc == 0) {
		const struct contest_case k = {
			.run = snapshot,
			.param = &a->n_rows,
			.gauge = GAUGE_RATE,
			.title = title,
			.row = json_pack("{s:s, s:I}", "scenario", "snapshot",
					 "rows", (json_int_t)a->n_rows)};
		rc = contest_run(&contest, &k, &e);
	}
	contest_close(&contest, rc == 0);
	return rc ? run_error(&e) : RUN_OK;
}

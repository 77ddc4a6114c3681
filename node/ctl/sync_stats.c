/* synodctl sync stats: the lag and throughput of a sync over time. */
#include "node/ctl/command.h"

enum { SINCE_DEFAULT_MS = 15 * 60 * 1000 };

static const struct column columns[] = {
	{"time", "TIME", COLUMN_TIME, 0},
	{"lag_s", "LAG", COLUMN_SECONDS, 0},
	{"changes_per_s", "CHANGES/S", COLUMN_RATE, 0},
};
SHAPE(sync_interval, columns);

static int run_sync_stats(struct ctl *c)
{
	const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_SYNC_STATS,
		.otherwise = "not the history of a sync"};
	Synod__Admin__SyncStatsRequest body;

	synod__admin__sync_stats_request__init(&body);
	body.sync = c->args[0];
	body.span_ms = c->options.since_ms ? (uint64_t)c->options.since_ms
					   : SINCE_DEFAULT_MS;
	const int rc = ctl_ask(c, &body.base, &due);

	if (rc)
		return rc;
	const Synod__Admin__SyncStatsResponse *r = c->response->sync_stats;

	output_begin(&c->output, columns, N_OF(columns));
	output_summary(&c->output, "node", output_string(r->node));
	output_summary_number(&c->output, "step_s", r->step_us / 1000000);
	for (size_t i = 0; i < r->n_intervals; i++) {
		const Synod__Admin__SyncInterval *x = r->intervals[i];
		const struct cell cells[] = {
			cell_time(x->start_us),
			x->is_lag_known ? cell_number(x->lag_us) : cell_none(),
			cell_rate(x->per_second),
		};

		output_row(&c->output, cells);
	}
	return 0;
}

static const struct ctl_flag flags[] = {
	OPTION_AGE("since", 0, "AGO", since_ms,
		   "the period to show, up to 24h (default 15m)"),
	{0},
};

static const struct result_member sync_stats_summary[] = {
	{.name = "node", .kind = COLUMN_TEXT},
	{.name = "step_s", .kind = COLUMN_NUMBER},
	{0},
};

const struct ctl_command command_sync_stats = {
	.noun = "sync",
	.verb = "stats",
	.args = "NAME",
	.summary = "show the lag and throughput of a sync over time",
	.detail =
		"Prints the highest lag and the mean rate of applied changes for each interval: "
		"2 seconds for a period of up to 15 minutes, 10 seconds for up to an hour, "
		"and otherwise 2 minutes. "
		"Each node that has a `page` section keeps this history in memory, from its own start.",
	.flags = flags,
	.examples = {"synodctl sync stats stock",
		     "synodctl sync stats stock --since 24h -o csv"},
	.risk = RISK_READ,
	.args_max = 1,
	.without_args = "missing argument NAME; see synodctl sync list",
	.role = ROLE_VIEWER,
	.route = {.method = "GET",
		  .path = "/syncs/{name}/stats",
		  .args = "name"},
	.result = {.rows = {&shape_sync_interval},
		   .summary = sync_stats_summary},
	.group = GROUP_SYNC,
	.order = 80,
	.run = run_sync_stats,
};

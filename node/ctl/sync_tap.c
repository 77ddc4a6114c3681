/* synodctl sync tap: a sync's changes as they happen. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "node/ctl/command.h"
#include "node/ctl/history.h"
#include "node/ctl/stop.h"

enum { TAP_POLL_MS = 100, TAP_RESULT_WIDTH = 24 };

enum { TAP_COLUMN_RESULTS = 5 };
static const struct column columns[] = {
	{"time", "TIME", COLUMN_TIME, COLUMN_IS_FINE},
	{"connection", "FROM", COLUMN_TEXT, 0},
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"event", "CHANGE", COLUMN_TEXT, 0},
	{"key", "KEY", COLUMN_TEXT, 0},
	{"results", "RESULT", COLUMN_LIST, 0},
	{"changes", "VALUES", COLUMN_LIST, COLUMN_IS_LONG},
	{"note", "NOTE", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"index", "INDEX", COLUMN_NUMBER, COLUMN_IS_WIDE},
	{"conflict", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
	{"rule", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
};
SHAPE(tapped_change, columns);

/* "paris: dead letter 12", one side a line. The caller frees it. */
static char *results_of_line(const Synod__Admin__HistoryLine *l)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	CHECK(out);
	for (size_t i = 0; i < l->n_sides; i++) {
		const Synod__Admin__HistorySide *side = l->sides[i];

		(void)fprintf(out, "%s%s: %s", i ? "\n" : "", side->connection,
			      side->result);
		if (side->id)
			(void)fprintf(out, " %" PRIu64, side->id);
	}
	(void)fclose(out);
	return text;
}

static void put_tap_line(struct output *o, const Synod__Admin__HistoryLine *l)
{
	char *results = results_of_line(l), *changes = history_changes(l);
	const struct cell cells[] = {
		cell_time(l->time_us), cell_filled(l->connection),
		cell_text(l->table),   cell_text(l->event),
		cell_filled(l->key),   cell_text(results),
		cell_text(changes),    cell_filled(l->note),
		cell_number(l->index), cell_some(l->conflict_id),
		cell_filled(l->rule),
	};

	_Static_assert(N_OF(cells) == N_OF(columns), "one cell a column");
	output_row(o, cells);
	free(results);
	free(changes);
}

static int follow_tap(struct ctl *c, struct stop *stop)
{
	Synod__Admin__HistoryRequest request;
	uint64_t n_left = c->options.count ? c->options.count : UINT64_MAX;
	int64_t wait_ms = 0;

	synod__admin__history_request__init(&request);
	request.action = SYNOD__ADMIN__HISTORY_REQUEST__ACTION__TAP;
	request.sync = c->args[0];
	request.table = ctl_text(c->options.table);
	request.key = ctl_text(c->options.row);
	output_begin(&c->output, columns, N_OF(columns));
	output_reserve(&c->output, TAP_COLUMN_RESULTS, TAP_RESULT_WIDTH);
	while (n_left && !ferror(c->world->out) && !stop_wait(stop, wait_ms)) {
		const int rc = history_ask(c, &request);

		if (rc)
			return rc;
		const Synod__Admin__HistoryResponse *r = c->response->history;

		if (!request.from_index)
			ctl_note(c, "showing the changes of %s from now on",
				 request.sync);
		for (size_t i = 0; i < r->n_notes; i++)
			ctl_note(c, "%s", r->notes[i]);
		for (size_t i = 0; i < r->n_lines && n_left; i++, n_left--)
			put_tap_line(&c->output, r->lines[i]);
		output_flush(&c->output);
		wait_ms = r->n_lines == LIMIT_TAIL_ENTRIES ? 0 : TAP_POLL_MS;
		request.from_index = r->next_index;
		request.from_event = r->next_event;
	}
	return 0;
}

static int run_sync_tap(struct ctl *c)
{
	struct err e = {0};
	struct stop stop;

	if (c->n_args == 0)
		return ctl_usage(c, "missing argument NAME: the sync to watch");
	if (c->output.format == OUTPUT_JSON && !c->options.count)
		return ctl_usage(
			c,
			"-o json needs --limit: use -o jsonl to watch until Ctrl-C");
	if (stop_begin(&stop, &e))
		return ctl_fail(c, &e, NULL);
	const int rc = follow_tap(c, &stop);

	stop_end(&stop);
	return rc;
}

static const struct ctl_flag flags[] = {
	OPTION_TEXT("table", 0, "TABLE", table, "show only this table"),
	OPTION_TEXT("key", 0, "KEY", row,
		    "show only this row: 7, '7 EU' or 'id=7 region=EU'"),
	OPTION_COUNT("exit after this many changes (default: at Ctrl-C)"),
	OPTION_REVEAL,
	{0},
};

const struct ctl_command command_sync_tap = {
	.noun = "sync",
	.verb = "tap",
	.args = "NAME",
	.summary = "show changes live, with the result on each side",
	.detail =
		"Prints each change once, when its targets have dealt with it or after two seconds. "
		"A result is applied, pending, dead letter ID, lost conflict ID, "
		"filtered (by `holds` or `deletes: keep`), "
		"removed (the row left the side's `holds`), shadow, flag off, paused, "
		"or not sent (the side has the row already). "
		"Rows that `where` excludes are not captured, and are not shown. "
		"Values of masked columns are withheld. "
		"Here --key is the row's key; "
		"give a client certificate's --key before the command.",
	.flags = flags,
	.examples = {"synodctl sync tap shop",
		     "synodctl sync tap shop --table item --key 7 -o jsonl"},
	.risk = RISK_READ,
	.args_max = 1,
	.role = ROLE_OPERATOR,
	.route = {.method = "GET",
		  .path = "/syncs/{name}/tap",
		  .args = "name",
		  .traits = API_WAITS | API_STREAMS | API_ENDLESS},
	.result = {.rows = {&shape_tapped_change}},
	.group = GROUP_SYNC,
	.order = 90,
	.run = run_sync_tap,
};

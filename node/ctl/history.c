/* synodctl history: the life of one row. */
#include "node/ctl/history.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/ctl/command.h"
#include "node/ctl/stop.h"

/* A step is short, but may wait for those of other clients. */
enum { STEP_TIMEOUT_MS = 60000 };

static const struct column columns[] = {
	{"time", "TIME", COLUMN_TIME, COLUMN_IS_FINE},
	{"index", "INDEX", COLUMN_NUMBER, 0},
	{"connection", "ON", COLUMN_TEXT, 0},
	{"event", "EVENT", COLUMN_TEXT, 0},
	{"changes", "CHANGES", COLUMN_LIST, COLUMN_IS_LONG},
	{"note", "NOTE", COLUMN_TEXT, COLUMN_IS_SPARSE | COLUMN_IS_LONG},
	{"key", "KEY", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"conflict", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
	{"rule", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"dead_letter", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
	{"repair", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
};
SHAPE(row_event, columns);

int history_ask(struct ctl *c, const Synod__Admin__HistoryRequest *request)
{
	const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_HISTORY,
		.otherwise = "not a part of the change log",
		.timeout_min_ms = STEP_TIMEOUT_MS,
	};

	return ctl_ask(c, &request->base, &due);
}

static int advance_scan(struct ctl *c, Synod__Admin__HistoryRequest *request,
			struct stop *stop)
{
	const bool shows = c->world->is_in_tty && !c->options.is_quiet;
	int rc = history_ask(c, request);
	bool has_shown = false;

	while (rc == 0 && !request->is_over && !c->response->history->is_done) {
		const Synod__Admin__HistoryResponse *r = c->response->history;

		has_shown = shows;
		if (shows)
			(void)fprintf(
				c->world->err,
				"\r\033[Kreading the change log: %" PRIu64 "%%",
				r->n_total ? 100 * r->n_read / r->n_total : 0);
		request->id = r->id;
		request->is_over = stop_wait(stop, 0);
		rc = history_ask(c, request);
	}
	if (has_shown)
		(void)fputs("\r\033[K", c->world->err);
	if (rc || !request->is_over)
		return rc;
	return ctl_error(c, ERR_UNKNOWN_FATE, "run the command again",
			 "interrupted before the change log was read");
}

int history_follow(struct ctl *c, Synod__Admin__HistoryRequest *request)
{
	struct err e = {0};
	struct stop stop;

	if (stop_begin(&stop, &e))
		return ctl_fail(c, &e, NULL);
	const int rc = advance_scan(c, request, &stop);

	stop_end(&stop);
	return rc;
}

char *history_changes(const Synod__Admin__HistoryLine *line)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	CHECK(out);
	for (size_t i = 0; i < line->n_fields; i++) {
		const Synod__Admin__HistoryField *f = line->fields[i];

		(void)fputs(i ? "\n" : "", out);
		if (f->before[0] && f->after[0])
			(void)fprintf(out, "%s: %s -> %s", f->name, f->before,
				      f->after);
		else if (f->after[0])
			(void)fprintf(out, "%s: %s", f->name, f->after);
		else
			(void)fprintf(out, "%s: was %s", f->name, f->before);
	}
	(void)fclose(out);
	return text;
}

void history_put_notes(struct ctl *c, const Synod__Admin__HistoryResponse *r)
{
	json_t *notes = json_array();

	for (size_t i = 0; i < r->n_notes; i++) {
		ctl_note(c, "%s", r->notes[i]);
		json_array_append_new(notes, output_string(r->notes[i]));
	}
	output_summary(&c->output, "notes", notes);
}

static void put_life_line(struct output *o, const Synod__Admin__HistoryLine *l)
{
	char *changes = history_changes(l);
	const struct cell cells[] = {
		cell_time(l->time_us),      cell_some(l->index),
		cell_filled(l->connection), cell_text(l->event),
		cell_text(changes),         cell_filled(l->note),
		cell_text(l->key),          cell_some(l->conflict_id),
		cell_filled(l->rule),       cell_some(l->letter_id),
		cell_some(l->repair_id),
	};

	_Static_assert(N_OF(cells) == N_OF(columns), "one cell a column");
	output_row(o, cells);
	free(changes);
}

static void show_life(struct ctl *c, const Synod__Admin__HistoryResponse *r)
{
	struct output *o = &c->output;
	char first[CLOCK_TEXT_MAX];

	output_begin(o, columns, N_OF(columns));
	for (size_t i = 0; i < r->n_lines; i++)
		put_life_line(o, r->lines[i]);
	output_flush(o);
	clock_format(r->first_us, first);
	output_summary(o, "sync", output_string(r->sync));
	output_summary(o, "table", output_string(r->table));
	output_summary(o, "earliest",
		       r->first_us ? json_string(first) : json_null());
	output_summary_number(o, "first_index", r->first_index);
	output_summary_number(o, "omitted", r->n_omitted);
	if (r->n_lines == 0)
		ctl_note(c,
			 "the change log has no event of a row with this key; "
			 "write a key as 7, as '7 EU' or as 'id=7 region=EU'");
	if (r->n_omitted)
		ctl_note(c, "%" PRIu64 " older event%s not shown; see --limit",
			 r->n_omitted, r->n_omitted == 1 ? " is" : "s are");
	if (r->first_us)
		ctl_note(c, "the history of %s reaches back to %s", r->table,
			 first);
	history_put_notes(c, r);
}

static int run_history(struct ctl *c)
{
	Synod__Admin__HistoryRequest request;

	synod__admin__history_request__init(&request);
	if (!c->options.table || !c->options.row)
		return ctl_usage(
			c,
			"missing --%s: history needs a table and the key of a row",
			c->options.table ? "key" : "table");
	request.sync = ctl_text(c->options.sync);
	request.table = ctl_text(c->options.table);
	request.key = ctl_text(c->options.row);
	request.count = c->options.count < LIMIT_TAIL_ENTRIES
				? (uint32_t)c->options.count
				: LIMIT_TAIL_ENTRIES;
	const int rc = history_follow(c, &request);

	if (rc == 0)
		show_life(c, c->response->history);
	return rc;
}

static const struct ctl_flag flags[] = {
	OPTION_TEXT("table", 0, "TABLE", table, "the row's table"),
	OPTION_TEXT("key", 0, "KEY", row,
		    "the row's key: 7, '7 EU' or 'id=7 region=EU'"),
	OPTION_TEXT("sync", 0, "SYNC", sync,
		    "the table's sync, if several have such a table"),
	OPTION_COUNT(
		"number of events to show, the newest (default 100, at most 1000)"),
	OPTION_REVEAL,
	{0},
};

static const struct result_member history_summary[] = {
	{.name = "sync", .kind = COLUMN_TEXT},
	{.name = "table", .kind = COLUMN_TEXT},
	{.name = "earliest", .kind = COLUMN_TIME},
	{.name = "first_index", .kind = COLUMN_NUMBER},
	{.name = "omitted", .kind = COLUMN_NUMBER},
	{.name = "notes", .kind = COLUMN_LIST},
	{0},
};

const struct ctl_command command_history = {
	.noun = "history",
	.args = "",
	.summary = "show what happened to one row",
	.detail =
		"Reads the retained change log and lists the row's changes with their source, "
		"commit time and old and new values, "
		"and its conflicts, dead letters, repairs and restores. "
		"It also says how far back the log reaches, and where it may lack changes. "
		"Values of masked columns are withheld. "
		"Here --key is the row's key; "
		"give a client certificate's --key before the command.",
	.flags = flags,
	.examples =
		{"synodctl history --table customer --key 7",
		 "synodctl history --table item --key '7 EU' --sync shop -o json"},
	.risk = RISK_READ,
	.role = ROLE_OPERATOR,
	.route = {.method = "GET", .path = "/history", .traits = API_WAITS},
	.result = {.rows = {&shape_row_event}, .summary = history_summary},
	.group = GROUP_SYNC,
	.order = 320,
	.run = run_history,
};

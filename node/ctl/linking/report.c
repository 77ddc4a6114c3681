/* synodctl link report, and the polling that all link commands share. */
#include <inttypes.h>

#include "base/phrase.h"
#include "node/ctl/command.h"
#include "node/ctl/config_file.h"
#include "node/ctl/config_plan.h"
#include "node/ctl/linking/linking.h"
#include "node/ctl/stop.h"

enum { LINK_POLL_FIRST_MS = 5, LINK_POLL_MAX_MS = 100, LINK_WAIT_MS = 120000 };

static const struct column line_columns[] = {
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"status", "STATUS", COLUMN_TEXT, 0},
	{"side", "SIDE", COLUMN_TEXT, 0},
	{"id", "ID", COLUMN_TEXT, 0},
	{"other_side", "OTHER-SIDE", COLUMN_TEXT, 0},
	{"other_id", "OTHER-ID", COLUMN_TEXT, 0},
	{"match", "MATCH", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"field", "FIELD", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"value", "VALUE", COLUMN_TEXT, COLUMN_IS_SPARSE | COLUMN_IS_LONG},
	{"other_value", "OTHER-VALUE", COLUMN_TEXT,
	 COLUMN_IS_SPARSE | COLUMN_IS_LONG},
	{"note", "NOTE", COLUMN_TEXT, COLUMN_IS_SPARSE | COLUMN_IS_LONG},
	{"sync", "SYNC", COLUMN_TEXT, COLUMN_IS_WIDE},
};
SHAPE(link_line, line_columns);

static const struct column count_columns[] = {
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"side", "SIDE", COLUMN_TEXT, 0},
	{"other_side", "OTHER-SIDE", COLUMN_TEXT, 0},
	{"match", "MATCH", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"matched", "MATCHED", COLUMN_NUMBER, 0},
	{"linked", "LINKED", COLUMN_NUMBER, 0},
	{"differing", "DIFFERING", COLUMN_NUMBER, 0},
	{"ambiguous", "AMBIGUOUS", COLUMN_NUMBER, 0},
	{"inactive", "INACTIVE", COLUMN_NUMBER, 0},
	{"removed", "REMOVED", COLUMN_NUMBER, 0},
	{"only_side", "ONLY-SIDE", COLUMN_NUMBER, 0},
	{"only_other_side", "ONLY-OTHER", COLUMN_NUMBER, 0},
	{"sync", "SYNC", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"reason", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"can_link", NULL, COLUMN_BOOL, COLUMN_IS_HIDDEN},
};
SHAPE(link_counts, count_columns);

static void put_link_line(struct output *o, const Synod__Admin__LinkLine *l)
{
	const struct cell cells[] = {
		cell_text(l->table),      cell_text(l->status),
		cell_text(l->side),       cell_filled(l->id),
		cell_text(l->other_side), cell_filled(l->other_id),
		cell_filled(l->match),    cell_filled(l->field),
		cell_filled(l->value),    cell_filled(l->other_value),
		cell_filled(l->note),     cell_text(l->sync)};

	_Static_assert(N_OF(cells) == N_OF(line_columns), "one cell a column");
	output_row(o, cells);
}

static void put_link_counts(struct output *o, const Synod__Admin__LinkCounts *t)
{
	const struct cell cells[] = {
		cell_text(t->table),         cell_text(t->side),
		cell_text(t->other_side),    cell_filled(t->match),
		cell_number(t->n_matched),   cell_number(t->n_linked),
		cell_number(t->n_differing), cell_number(t->n_ambiguous),
		cell_number(t->n_inactive),  cell_number(t->n_removed),
		cell_number(t->n_only_side), cell_number(t->n_only_other),
		cell_text(t->sync),          cell_filled(t->failure),
		cell_bool(t->can_link)};

	_Static_assert(N_OF(cells) == N_OF(count_columns), "one cell a column");
	output_row(o, cells);
}

/* -- polling --------------------------------------------------------------- */
static void show_link_progress(struct ctl *c, const char *text)
{
	if (!c->world->is_in_tty || c->options.is_quiet)
		return;
	(void)fprintf(c->world->err, "\r\033[K%s", text);
	(void)fflush(c->world->err);
}

/* Only the first request may go to any node. */
static int ask_link_job(struct ctl *c, const Synod__Admin__LinkRequest *r,
			struct link_answer *a)
{
	const int timeout_ms = (int)c->options.timeout_ms;

	link_answer_clear(a);
	return r->id ? link_call(&c->link, c->link.current, &r->base,
				 timeout_ms, a)
		     : link_call_any(&c->link, &r->base, timeout_ms, a);
}

static int follow_link_job(struct ctl *c,
			   const Synod__Admin__LinkRequest *request,
			   struct stop *stop, struct link_answer *a)
{
	const bool is_change =
		request->action >= SYNOD__ADMIN__LINK_REQUEST__ACTION__SET;
	const int64_t stall_ms =
		c->options.wait_ms ? c->options.wait_ms : LINK_WAIT_MS;
	Synod__Admin__LinkRequest poll;
	int64_t idle_ms = 0;
	uint64_t n_steps = 0;

	synod__admin__link_request__init(&poll);
	poll.action = request->action;
	while (!poll.is_over) {
		if (ask_link_job(c, poll.id ? &poll : request, a))
			return ctl_fail(c, &a->e, a->hint);
		if (request->text[0] &&
		    a->response->body_case ==
			    SYNOD__ADMIN__RESPONSE__BODY_DEFINE)
			return 0;
		if (a->response->body_case != SYNOD__ADMIN__RESPONSE__BODY_LINK)
			return ctl_fail_answer(c, "not about links");
		const Synod__Admin__LinkResponse *r = a->response->link;

		show_link_progress(c, r->n_lines ? "" : r->progress);
		for (size_t i = 0; i < r->n_lines; i++)
			put_link_line(&c->output, r->lines[i]);
		if (r->is_done)
			return 0;
		if (r->n_lines || r->n_steps != n_steps)
			idle_ms = 0;
		const int64_t wait_ms =
			idle_ms < LINK_POLL_MAX_MS
				? LINK_POLL_FIRST_MS + idle_ms / 2
				: LINK_POLL_MAX_MS;

		n_steps = r->n_steps;
		poll.id = r->id;
		poll.is_over = (is_change && idle_ms > stall_ms) ||
			       stop_wait(stop, wait_ms);
		idle_ms += wait_ms;
	}
	(void)ask_link_job(c, &poll, a);
	if (!is_change)
		return ctl_error(
			c, ERR_UNKNOWN_FATE, NULL,
			"interrupted: the report is incomplete; run the command again");
	return ctl_pending(
		c, "synodctl status",
		"not all links have changed yet; "
		"make sure that the sync is running, and run the command again");
}

int linking_run(struct ctl *c, const Synod__Admin__LinkRequest *request,
		struct link_answer *last)
{
	struct err e = {0};
	struct stop stop;

	if (stop_begin(&stop, &e))
		return ctl_fail(c, &e, NULL);
	const int rc = follow_link_job(c, request, &stop, last);

	show_link_progress(c, "");
	stop_end(&stop);
	return rc;
}

/* -- the report ------------------------------------------------------------ */
static int conclude_link_report(struct ctl *c,
				const Synod__Admin__LinkResponse *r)
{
	struct output *o = &c->output;
	uint64_t n_undecided = 0;
	size_t n_failed = 0;

	output_flush(o);
	if (output_is_table(o) && o->n_rows)
		(void)fputc('\n', o->file);
	output_aside_begin(o, "tables", count_columns, N_OF(count_columns));
	for (size_t i = 0; i < r->n_counts; i++)
		put_link_counts(o, r->counts[i]);
	output_aside_end(o);
	for (size_t i = 0; i < r->n_counts; i++) {
		const Synod__Admin__LinkCounts *t = r->counts[i];

		n_undecided += t->n_ambiguous + t->n_inactive;
		n_failed += t->failure[0] != '\0';
		if (t->failure[0])
			ctl_note(c, "table %s was not read: %s", t->table,
				 t->failure);
	}
	output_summary_number(o, "undecided", n_undecided);
	if (n_undecided)
		ctl_note(
			c,
			"%" PRIu64
			" ambiguous or inactive record%s will not be linked automatically; "
			"correct the data before the sync starts, or use synodctl link set or link import",
			n_undecided, phrase_s(n_undecided));
	if (n_failed)
		return ctl_error(
			c, ERR_SCHEMA, NULL,
			"%zu table%s could not be read; "
			"fix the errors shown above, or choose a table with --table",
			n_failed, phrase_s(n_failed));
	return EXIT_DONE;
}

static int run_link_report(struct ctl *c)
{
	Synod__Admin__LinkRequest request;
	struct config_wanted wanted = {0};
	struct link_answer last = {0};
	struct arena arena;
	int rc = c->options.file
			 ? config_file_open(c, c->options.file, &wanted.file)
			 : 0;

	arena_init(&arena, 4096);
	synod__admin__link_request__init(&request);
	request.sync = ctl_text(c->n_args ? c->args[0] : NULL);
	request.table = ctl_text(c->options.table);
	request.limit = c->options.limit;
	if (rc == 0 && c->options.file) {
		request.action = SYNOD__ADMIN__LINK_REQUEST__ACTION__PREVIEW;
		request.text =
			arena_text(&arena, wanted.file.text, wanted.file.len);
		request.file = ctl_text(wanted.file.name);
	}
	if (rc == 0) {
		output_begin(&c->output, line_columns, N_OF(line_columns));
		rc = linking_run(c, &request, &last);
	}
	if (rc == 0 && last.response)
		rc = last.response->body_case ==
				     SYNOD__ADMIN__RESPONSE__BODY_DEFINE
			     ? config_plan_refused(c, &wanted,
						   last.response->define)
			     : conclude_link_report(c, last.response->link);
	link_answer_clear(&last);
	config_file_clear(&wanted.file);
	arena_free(&arena);
	return rc;
}

static const struct ctl_flag link_report_flags[] = {
	OPTION_TEXT("file", 'f', "FILE", file,
		    "a definition that is not applied; - is standard input"),
	OPTION_TEXT("table", 0, "T", table, "only this table"),
	OPTION_LIMIT("show at most N records per status (default: all)"),
	OPTION_REVEAL,
	{0},
};

static const struct result_member link_report_summary[] = {
	{.name = "tables", .rows = {&shape_link_counts}},
	{.name = "undecided", .kind = COLUMN_NUMBER},
	{.name = "problems", .rows = {&shape_definition_problem}},
	{0},
};

const struct ctl_command command_link_report = {
	.noun = "link",
	.verb = "report",
	.args = "[SYNC]",
	.summary = "show which existing records belong together",
	.detail =
		"Reads each side in full and writes nothing. "
		"Records are paired by key, and then by `match`. "
		"The status is matched (the sync will link them), linked, "
		"unmatched (only one side has the record), ambiguous, inactive or removed. "
		"The last three are never linked automatically. "
		"A pair has one line for each differing field. "
		"--file needs the admin role.",
	.flags = link_report_flags,
	.examples = {"synodctl link report -f crm-erp.yaml",
		     "synodctl link report customers --table Account -o csv"},
	.risk = RISK_READ,
	.args_max = 1,
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/link-report",
		  .args = "sync?",
		  .input = "definition?",
		  .traits = API_WAITS | API_STREAMS},
	.result = {.rows = {&shape_link_line}, .summary = link_report_summary},
	.group = GROUP_TAKEOVER,
	.order = 370,
	.run = run_link_report,
};

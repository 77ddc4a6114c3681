/* synodctl shadow report: what a sync would have written, and where the target
 * differs from the source as of the old job's run. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "node/ctl/command.h"
#include "node/ctl/reconcile/diff_poller.h"
#include "node/ctl/reconcile/reconcile.h"
#include "node/ctl/time_parse.h"

enum {
	AS_OF_TEXT_MAX = 128,
	/* The time is by the source's clock, which may be ahead of ours. */
	AS_OF_SKEW_US = 60 * 1000 * 1000
};

/* -- tables ---------------------------------------------------------------- */
static const struct column shadow_table_columns[] = {
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"target", "TARGET", COLUMN_TEXT, 0},
	{"state", "STATE", COLUMN_TEXT, COLUMN_IS_STATE},
	{"as_of_from", "FROM-UTC", COLUMN_TIME, COLUMN_IS_WIDE},
	{"as_of", "AS-OF-UTC", COLUMN_TIME, 0},
	{"inferred", NULL, COLUMN_BOOL, COLUMN_IS_HIDDEN},
	{"rows", "ROWS", COLUMN_NUMBER, 0},
	{"differing", "DIFFERING", COLUMN_NUMBER, 0},
	{"missing", "MISSING", COLUMN_NUMBER, COLUMN_IS_WIDE},
	{"extra", "EXTRA", COLUMN_NUMBER, COLUMN_IS_WIDE},
	{"changed", "CHANGED", COLUMN_NUMBER, COLUMN_IS_WIDE},
	{"unknown", "UNKNOWN", COLUMN_NUMBER, 0},
	{"changed_later", "CHANGED-LATER", COLUMN_NUMBER, COLUMN_IS_WIDE},
	{"would_write", "WOULD-WRITE", COLUMN_NUMBER, 0},
	{"would_refuse", "WOULD-REFUSE", COLUMN_NUMBER, 0},
	{"reason", "REASON", COLUMN_TEXT, COLUMN_IS_SPARSE | COLUMN_IS_LONG},
	{"columns_not_compared", NULL, COLUMN_LIST, COLUMN_IS_HIDDEN},
};
SHAPE(shadow_table, shadow_table_columns);

static void put_shadow_table(struct output *o, const Synod__Admin__DiffTable *t)
{
	const Synod__Admin__TableVerification *v = t->state;
	const Synod__Admin__ShadowTable *s = t->shadow;
	const enum parity_state state = parity_result_of(v);
	char *skipped = phrase_join(t->skipped, t->n_skipped, "\n");
	const struct cell cells[] = {
		cell_text(v->table),
		cell_text(s->target),
		cell_text(parity_name(state == PARITY_EQUAL && s->n_unknown
					      ? PARITY_PARTIAL
					      : state)),
		cell_time(s->from_us),
		cell_time(s->to_us),
		cell_bool(s->is_inferred),
		diff_poller_count(v, v->n_rows),
		diff_poller_count(v, parity_differing(v)),
		diff_poller_count(v, v->n_missing),
		diff_poller_count(v, v->n_extra),
		diff_poller_count(v, v->n_changed),
		diff_poller_count(v, s->n_unknown),
		diff_poller_count(v, s->n_later),
		cell_number(s->n_would_write),
		cell_number(s->n_would_refuse),
		cell_filled(v->failure),
		cell_text(skipped),
	};

	_Static_assert(N_OF(cells) == N_OF(shadow_table_columns),
		       "one cell a column");
	output_row(o, cells);
	free(skipped);
}

static const struct column refusal_columns[] = {
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"target", "TARGET", COLUMN_TEXT, 0},
	{"key", "KEY", COLUMN_TEXT, 0},
	{"time", "TIME", COLUMN_TIME, COLUMN_IS_SPARSE},
	{"reason", "WOULD-REFUSE-BECAUSE", COLUMN_TEXT, COLUMN_IS_LONG},
};
SHAPE(shadow_refusal, refusal_columns);

static void put_refusals(struct output *o, const Synod__Admin__DiffTable *t)
{
	for (size_t i = 0; i < t->shadow->n_refusals; i++) {
		const Synod__Admin__ShadowRefusal *r = t->shadow->refusals[i];
		const struct cell cells[] = {
			cell_text(t->state->table),
			cell_text(t->shadow->target), cell_filled(r->key),
			cell_time(r->time_us), cell_text(r->reason)};

		_Static_assert(N_OF(cells) == N_OF(refusal_columns),
			       "one cell a column");
		output_row(o, cells);
	}
}

static void note_inferred(struct ctl *c, const Synod__Admin__DiffTable *t)
{
	char time[OUTPUT_TEXT_MAX];

	if (!t->shadow->is_inferred || !t->shadow->to_us)
		return;
	output_put_raw(COLUMN_TIME, (uint64_t)t->shadow->to_us, time);
	ctl_note(
		c,
		"table %s: assumed that the job read it at %s, when the source matched %s best; "
		"--as-of overrides this",
		t->state->table, time, t->shadow->target);
}

static int conclude_shadow_report(struct diff_poller *p)
{
	const Synod__Admin__DiffResponse *r = p->page;
	struct output *o = &p->c->output;
	uint64_t n_unknown = 0, n_write = 0, n_refuse = 0;

	for (size_t i = 0; i < r->n_tables; i++) {
		if (!r->tables[i]->shadow || !r->tables[i]->state)
			return ctl_fail_answer(p->c, "not a shadow report");
		n_unknown += r->tables[i]->shadow->n_unknown;
		n_write += r->tables[i]->shadow->n_would_write;
		n_refuse += r->tables[i]->shadow->n_would_refuse;
	}
	output_aside_begin(o, "tables", shadow_table_columns,
			   N_OF(shadow_table_columns));
	for (size_t i = 0; i < r->n_tables; i++)
		put_shadow_table(o, r->tables[i]);
	output_aside_end(o);
	if (output_is_table(o) && n_refuse)
		(void)fputc('\n', o->file);
	output_aside_begin(o, "refusals", refusal_columns,
			   N_OF(refusal_columns));
	for (size_t i = 0; i < r->n_tables; i++)
		put_refusals(o, r->tables[i]);
	output_aside_end(o);
	output_summary_number(o, "unknown", n_unknown);
	output_summary_number(o, "would_write", n_write);
	output_summary_number(o, "would_refuse", n_refuse);
	diff_poller_end_rows(p);
	for (size_t i = 0; i < r->n_tables; i++)
		note_inferred(p->c, r->tables[i]);
	if (n_refuse)
		ctl_note(p->c, "%" PRIu64 " change%s would have been refused",
			 n_refuse, phrase_s(n_refuse));
	return diff_poller_conclude(
		p, "the target equals the source as of the job's run");
}

/* -- the command ----------------------------------------------------------- */
/* A time of day that is still to come today is yesterday's. The run then ends
 * yesterday too, unless it passed midnight. */
static int parse_run(const char *from, const char *to, int64_t now_us,
		     Synod__Admin__ShadowReportRequest *r, struct err *e)
{
	const int64_t latest_us = now_us + AS_OF_SKEW_US;

	if (moment_parse(from, now_us, &r->from_us, e) ||
	    moment_parse(to, now_us, &r->to_us, e))
		return e->code;
	if (r->from_us <= latest_us)
		return 0;
	if (moment_parse_yesterday(from, now_us, &r->from_us, e))
		return e->code;
	return r->to_us > latest_us
		       ? moment_parse_yesterday(to, now_us, &r->to_us, e)
		       : 0;
}

/* TIME or FROM..TO. Returns 0 or the exit code. */
static int read_as_of(struct ctl *c, Synod__Admin__ShadowReportRequest *r)
{
	const char *text = c->options.at, *dots = strstr(text, "..");
	const size_t len = dots ? (size_t)(dots - text) : strlen(text);
	const int64_t now_us = ctl_now_us(c);
	char from[AS_OF_TEXT_MAX] = "";
	struct err e = {0};

	phrase_add(from, sizeof from, "%.*s", (int)len, text);
	if (parse_run(from, dots ? dots + 2 : from, now_us, r, &e))
		return ctl_usage(c, "--as-of: %s", e.text);
	if (r->from_us <= 0)
		return ctl_usage(c, "--as-of: '%s' is not after 1970", from);
	if (r->from_us > r->to_us)
		return ctl_usage(c, "--as-of: the range ends before it begins; "
				    "write START..END");
	if (r->from_us > now_us + AS_OF_SKEW_US)
		return ctl_usage(c,
				 "--as-of: '%s' is in the future; "
				 "give the date and time of the job's last run",
				 from);
	return 0;
}

static int run_shadow_report(struct ctl *c)
{
	Synod__Admin__ShadowReportRequest request;
	struct diff_poller p = {.c = c,
				.request = &request.base,
				.id = &request.id,
				.is_over = &request.is_over};
	struct stop stop;

	synod__admin__shadow_report_request__init(&request);
	int rc = c->options.at ? read_as_of(c, &request) : 0;

	if (rc)
		return rc;
	if (stop_begin(&stop, &p.answer.e))
		return ctl_fail(c, &p.answer.e, NULL);
	request.sync = ctl_text(c->args[0]);
	request.table = ctl_text(c->options.table);
	request.limit = c->options.limit;
	reconcile_begin_shadow_rows(&c->output);
	rc = diff_poller_follow(&p, &stop, diff_poller_next(&p));
	if (rc == 0)
		rc = conclude_shadow_report(&p);
	stop_end(&stop);
	link_answer_clear(&p.answer);
	return rc;
}

static const struct ctl_flag shadow_report_flags[] = {
	OPTION_TEXT("as-of", 0, "TIME", at,
		    "when the job read the source, or START..END (default: "
		    "inferred)"),
	OPTION_TEXT("table", 0, "T", table, "only this table"),
	OPTION_LIMIT("show at most N rows (default: all)"),
	OPTION_REVEAL,
	{0},
};

static const struct result_member shadow_summary[] = {
	{.name = "differing", .kind = COLUMN_NUMBER},
	{.name = "shown", .kind = COLUMN_NUMBER},
	{.name = "tables", .rows = {&shape_shadow_table}},
	{.name = "refusals", .rows = {&shape_shadow_refusal}},
	{.name = "unknown", .kind = COLUMN_NUMBER},
	{.name = "would_write", .kind = COLUMN_NUMBER},
	{.name = "would_refuse", .kind = COLUMN_NUMBER},
	{0},
};

const struct ctl_command command_shadow_report = {
	.noun = "shadow",
	.verb = "report",
	.args = "SYNC",
	.summary = "compare the old job's result with the source",
	.when = "Use this command to check an existing job that still writes the target. "
		"To verify what Synod writes, use `verify run`.",
	.detail =
		"Covers what the sync does not write because of `mode: shadow` or `flags`. "
		"Counts the changes that would have been written or refused, "
		"and lists the rows in which the target differs from the source as it was when the job ran. "
		"Later changes are not differences. "
		"If the job does not read one snapshot, give its start and end: "
		"a row that equals any version in between is correct. "
		"TIME is RFC 3339, local time or '2h ago'. "
		"Exits with 0 if no row differs, 6 if rows differ, 1 if a table could not be compared, "
		"and 7 if the change log cannot answer for some rows.",
	.flags = shadow_report_flags,
	.examples = {"synodctl shadow report nightly",
		     "synodctl shadow report nightly --as-of '3h ago' -o csv",
		     "synodctl shadow report nightly --as-of 02:00..02:40"},
	.risk = RISK_READ,
	.args_max = 1,
	.without_args = "missing argument SYNC; see synodctl sync list",
	.role = ROLE_OPERATOR,
	.route = {.method = "GET",
		  .path = "/syncs/{sync}/shadow-report",
		  .args = "sync",
		  .traits = API_WAITS | API_STREAMS},
	.result = {.rows = {&shape_shadow_difference},
		   .summary = shadow_summary},
	.group = GROUP_TAKEOVER,
	.order = 360,
	.api_order = 401,
	.run = run_shadow_report,
};

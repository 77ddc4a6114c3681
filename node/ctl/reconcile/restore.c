/* synodctl restore: has the cluster plan a point-in-time restore, shows the
 * plan, and has it confirmed. It then runs like a repair (repair.c).
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "base/shell.h"
#include "node/config/value.h"
#include "node/ctl/act.h"
#include "node/ctl/command.h"
#include "node/ctl/reconcile/repair.h"
#include "node/ctl/time_parse.h"

enum {
	RESTORE_SAMPLE_ROWS = 10,
	RESTORE_LISTED_ROWS = 100, /* that were not restored */
	RESTORE_COMMAND_MAX = 800, /* a longer one would be cut off */
};

/* -- the end --------------------------------------------------------------- */
/* An older node also flags the dead letter of an undo that its replay would
 * cancel, but does not promise to write it. */
static bool is_row_coming(const Synod__Admin__RepairRowInfo *row)
{
	return row->is_waiting &&
	       (!strstr(row->undo, "rejected: dead letter") ||
		strstr(row->undo, "as soon as possible"));
}

/* Rows arrive in another order than they were written, so some wait for others
 * as dead letters for a moment. */
static int await_restored_letters(struct repair *r)
{
	Synod__Admin__RepairRequest body = r->body;
	int64_t since_ms = 0;
	char first[CTL_LINE_MAX] = "";

	body.action = SYNOD__ADMIN__REPAIR_REQUEST__ACTION__JOURNAL;
	body.limit = RESTORE_LISTED_ROWS;
	do {
		const int rc = repair_ask(r->c, &body);
		char waiting[CTL_LINE_MAX] = "";

		if (rc)
			return rc;
		const Synod__Admin__RepairResponse *a = r->c->response->repair;

		for (size_t i = 0; i < a->n_rows && !waiting[0]; i++)
			if (is_row_coming(a->rows[i]))
				phrase_add(waiting, sizeof waiting, "%s %s",
					   a->rows[i]->table, a->rows[i]->key);
		if (!waiting[0])
			return 0;
		if (strcmp(waiting, first) != 0)
			since_ms = reconcile_steady_ms();
		memcpy(first, waiting, sizeof first);
	} while (reconcile_steady_ms() - since_ms < LETTERS_PATIENCE_MS &&
		 !stop_wait(&r->stop, LETTERS_POLL_MS));
	return 0;
}

/* The commands of `reconcile` take the sync from the first argument. */
static int await_verification(struct repair *r, uint64_t request)
{
	struct ctl *c = r->c;
	char **args = c->args;
	const int n_args = c->n_args;

	c->args = &r->plan->repair->repairs[0]->sync;
	c->n_args = 1;
	const int rc = reconcile_verify(c, &r->stop, &r->scope, request);

	c->args = args;
	c->n_args = n_args;
	return rc;
}

static bool is_restored_table(const struct repair *r, const char *table)
{
	const Synod__Admin__RepairResponse *plan = r->plan->repair;

	for (size_t i = 0; i < plan->n_lines; i++)
		if (plan->lines[i]->connection[0] &&
		    strcmp(plan->lines[i]->table, table) == 0)
			return true;
	return false;
}

static uint64_t count_unequal(const struct repair *r)
{
	const struct reconcile_tables *t = &r->scope.tables;
	uint64_t n = 0;

	for (size_t i = 0; i < t->n; i++)
		if (is_restored_table(r, t->list[i].state->table))
			n += parity_differing(t->list[i].state);
	return n;
}

/* The first verification may have counted dead letters that are gone by now. */
static int settle_restore(struct repair *r)
{
	const uint64_t n_altered = repair_progress(r)->n_altered;

	if (n_altered)
		ctl_note(r->c,
			 "the source stored %" PRIu64
			 " row%s with other values, "
			 "for example because of a trigger; see %s",
			 n_altered, phrase_s(n_altered), r->hint);
	int rc = await_verification(
		r, r->progress.response->repair->applied_index);

	if (rc == 0)
		rc = await_restored_letters(r);
	return rc == 0 && count_unequal(r) ? await_verification(r, 0) : rc;
}

/* The tables may have been verified while rows waited, and the next repair
 * would plan without those. If a request fails, the cluster verifies later. */
static int settle_undo(struct repair *r)
{
	const Synod__Admin__RepairResponse *plan = r->plan->repair;
	const int rc = await_restored_letters(r);
	Synod__Admin__ReconcileRequest body;
	bool has_failed = rc != 0;

	synod__admin__reconcile_request__init(&body);
	body.action = SYNOD__ADMIN__RECONCILE_REQUEST__ACTION__RUN;
	body.sync = plan->repairs[0]->sync;
	for (size_t i = 0; i < plan->n_lines && !has_failed; i++) {
		struct link_answer answer = {0};

		if (strcmp(body.table, plan->lines[i]->table) == 0)
			continue;
		body.table = plan->lines[i]->table;
		has_failed = reconcile_ask(r->c, &r->stop, &body, &answer) != 0;
		link_answer_clear(&answer);
	}
	return rc;
}

/* The cluster counts a row when it sends it, even if a side then rejects it. */
static void uncount_row(Synod__Admin__RepairInfo *info,
			const Synod__Admin__RepairRowInfo *row)
{
	const bool is_undo = info->undo_id != 0;
	uint64_t *n = &info->n_updated;

	if (!row->is_waiting &&
	    !strstr(is_undo ? row->undo : row->result, "rejected: dead letter"))
		return;
	if (strcmp(row->action, "update") != 0)
		n = (strcmp(row->action, "insert") == 0) != is_undo
			    ? &info->n_inserted
			    : &info->n_deleted;
	*n -= *n > 0;
}

static int uncount_unwritten(struct repair *r, uint64_t *n_waiting)
{
	Synod__Admin__RepairRequest body = r->body;

	body.action = SYNOD__ADMIN__REPAIR_REQUEST__ACTION__JOURNAL;
	body.limit = UINT32_MAX;
	do {
		const int rc = repair_ask(r->c, &body);

		if (rc)
			return rc;
		const Synod__Admin__RepairResponse *a = r->c->response->repair;

		for (size_t i = 0; i < a->n_rows; i++) {
			uncount_row(r->progress.response->repair->repairs[0],
				    a->rows[i]);
			*n_waiting += is_row_coming(a->rows[i]);
		}
		body.cursor = a->cursor;
	} while (body.cursor);
	return 0;
}

int restore_conclude(struct repair *r)
{
	uint64_t n = 0;
	int rc = 0;

	if (!repair_progress(r)->problem[0])
		rc = r->is_restore ? settle_restore(r) : settle_undo(r);
	if (rc == 0)
		rc = uncount_unwritten(r, &n);
	if (rc) {
		ctl_note(r->c, "%s %" PRIu64 " has sent its rows; see %s",
			 r->kind, r->id, r->hint);
		return rc;
	}
	rc = repair_report_outcome(r);
	if (n)
		ctl_note(
			r->c,
			"warning: %" PRIu64
			" row%s in the dead-letter queue and will be written as soon as the sides accept %s; "
			"to prevent that, run `synodctl dlq list %s`, "
			"then `synodctl dlq discard ID...` with the IDs of all sides",
			n, n == 1 ? " waits" : "s wait", n == 1 ? "it" : "them",
			SHELL_Q(r->plan->repair->repairs[0]->sync));
	return rc;
}

static bool is_write_only(const Synod__Admin__TableVerification *v)
{
	return v->obstacle ==
	       SYNOD__ADMIN__TABLE_VERIFICATION__OBSTACLE__WRITE_ONLY;
}

int restore_judge(struct repair *r)
{
	const struct reconcile_tables *t = &r->scope.tables;
	const uint64_t n = count_unequal(r);
	bool is_compared = false;

	output_summary_number(&r->c->output, "remaining", n);
	if (n) {
		ctl_note(r->c,
			 "%" PRIu64 " row%s between the sides after the %s; "
			 "see synodctl verify report %s",
			 n, n == 1 ? " differs" : "s differ", r->kind,
			 SHELL_Q(r->plan->repair->repairs[0]->sync));
		return EXIT_DIFFERENT;
	}
	for (size_t i = 0; i < t->n; i++) {
		const Synod__Admin__TableVerification *v = t->list[i].state;

		if (!is_restored_table(r, v->table) || is_write_only(v))
			continue;
		if (repair_is_unverified(v))
			return repair_fail_unverified(r->c, v);
		is_compared = true;
	}
	ctl_note(
		r->c,
		is_compared
			? "verified: no row differs between the sides"
			: "the targets get the rows as changes, and cannot be verified");
	return EXIT_DONE;
}

/* -- the plan -------------------------------------------------------------- */
static int ask_for_plan(struct repair *r)
{
	struct ctl *c = r->c;
	const struct ctl_options *o = &c->options;
	Synod__Admin__RepairRequest body;
	char *tables[CTL_TEXTS_MAX], *wheres[CTL_TEXTS_MAX];
	struct err e = {0};

	synod__admin__repair_request__init(&body);
	if (!o->tables.n || !o->at)
		return ctl_usage(c, "missing %s",
				 o->at ? "--table T" : "--at TIME");
	if (moment_parse(o->at, ctl_now_us(c), &body.at_us, &e))
		return ctl_usage(c, "--at: %s", e.text);
	for (size_t i = 0; i < o->tables.n; i++)
		tables[body.n_tables++] = ctl_text(o->tables.list[i]);
	for (size_t i = 0; i < o->wheres.n; i++)
		wheres[body.n_where++] = ctl_text(o->wheres.list[i]);
	body.action = SYNOD__ADMIN__REPAIR_REQUEST__ACTION__RESTORE_PLAN;
	body.sync = ctl_text(o->sync);
	body.tables = tables;
	body.where = wheres;
	const int rc = act_ask(c, &body.base);

	if (rc == 0)
		r->body.id = c->response->done->index;
	return rc;
}

static int name_earlier_plan(struct repair *r)
{
	struct ctl *c = r->c;
	const struct ctl_options *o = &c->options;

	if (o->tables.n || o->at || o->wheres.n || o->sync)
		return ctl_usage(c, "--plan cannot be combined with --table, "
				    "--at, --where or --sync");
	if (act_number(c, o->plan, &r->body.id))
		return EXIT_USAGE;
	r->body.action = SYNOD__ADMIN__REPAIR_REQUEST__ACTION__JOURNAL;
	const int rc = repair_ask(c, &r->body);

	if (rc)
		return rc;
	const Synod__Admin__RepairInfo *info = c->response->repair->repairs[0];

	if (info->at_us && !info->undo_id)
		return 0;
	return ctl_error(c, ERR_INVALID, "synodctl repair journal",
			 "%" PRIu64 " is not a restore", info->id);
}

static int await_plan(struct repair *r)
{
	struct ctl *c = r->c;
	Synod__Admin__RepairRequest body = r->body;

	repair_take_id(r, r->body.id);
	r->kind = c->options.plan ? "restore" : "restore plan";
	int rc = repair_await(r);

	r->kind = "restore";
	if (rc)
		return rc;
	const Synod__Admin__RepairInfo *info = repair_progress(r);

	if (info->is_plan && info->problem[0])
		return ctl_error(c, ERR_REFUSED, NULL,
				 "nothing was restored: %s", info->problem);
	body.action = SYNOD__ADMIN__REPAIR_REQUEST__ACTION__JOURNAL;
	body.wants_plan = true;
	rc = repair_ask(c, &body);
	if (rc == 0)
		r->plan = ctl_take_response(c);
	return rc;
}

static void note_restore_times(struct ctl *c,
			       const Synod__Admin__RepairInfo *info)
{
	char at[OUTPUT_TEXT_MAX], earliest[OUTPUT_TEXT_MAX];

	output_put_raw(COLUMN_TIME, (uint64_t)info->at_us, at);
	output_put_raw(COLUMN_TIME, (uint64_t)info->earliest_us, earliest);
	output_summary(&c->output, "at", output_string(at));
	output_summary(&c->output, "earliest",
		       info->earliest_us ? output_string(earliest) : NULL);
	ctl_note(c, "restoring to %s%s%s", at,
		 info->earliest_us ? "; the change log reaches back to " : "",
		 info->earliest_us ? earliest : "");
}

/* With --where, each added table needs a condition of its own. */
static void add_restored_table(char *command, size_t cap, const char *table,
			       const char *where)
{
	phrase_add(command, cap, " --table %s%s%s", SHELL_Q(table),
		   where ? " --where " : "", where ? SHELL_Q(where) : "");
}

/* The lines without a connection are tables that the plan leaves out. */
static void warn_of_omitted(struct ctl *c,
			    const Synod__Admin__RepairResponse *plan)
{
	const struct ctl_texts *tables = &c->options.tables;
	const struct ctl_texts *wheres = &c->options.wheres;
	const size_t cap = (tables->n + plan->n_lines) * 3 * SHELL_WORD_MAX;
	char *command = mem_zero(cap, 1), at[OUTPUT_TEXT_MAX];
	bool has_omitted = false;

	for (size_t i = 0; i < tables->n; i++)
		add_restored_table(command, cap, tables->list[i],
				   wheres->n ? wheres->list[i % wheres->n]
					     : NULL);
	for (size_t i = 0; i < plan->n_lines; i++) {
		if (plan->lines[i]->connection[0])
			continue;
		has_omitted = true;
		ctl_note(
			c,
			"warning: table %s is related by foreign keys and has also changed since that time; "
			"without it, rows may be rejected or stay missing",
			plan->lines[i]->table);
		add_restored_table(command, cap, plan->lines[i]->table,
				   wheres->n ? "CONDITION" : NULL);
	}
	output_put_raw(COLUMN_TIME, (uint64_t)plan->repairs[0]->at_us, at);
	if (has_omitted && tables->n && strlen(command) < RESTORE_COMMAND_MAX)
		ctl_note(
			c,
			"to restore them together: synodctl restore --at %s --sync %s%s",
			at, SHELL_Q(plan->repairs[0]->sync), command);
	free(command);
}

/* Without --dry-run, the rows of the output are those that are not restored. */
static int show_restore_plan(struct repair *r, uint64_t limit)
{
	struct ctl *c = r->c;
	struct output *o = &c->output;
	const Synod__Admin__RepairResponse *plan = r->plan->repair;
	uint64_t n = 0;

	repair_begin_rows(o);
	repair_take_id(r, r->id);
	note_restore_times(c, plan->repairs[0]);
	repair_put_plan(r, plan);
	if (plan->n_lines == 0 || !plan->repairs[0]->is_plan)
		return 0;
	warn_of_omitted(c, plan);
	if (output_is_table(o))
		(void)fputc('\n', o->file);
	if (r->total.n_skipped && !c->options.skips_unknown)
		return 0;
	if (!c->options.is_dry_run)
		repair_begin_rows_aside(o, "sample");
	const int rc = repair_put_rows(c, r->body, limit, &n);

	if (!c->options.is_dry_run)
		output_aside_end(o);
	(void)fflush(o->file);
	if (rc == 0 && n < repair_planned_rows(r) + r->total.n_skipped)
		ctl_note(c, "%" PRIu64 " row%s shown; for all rows: %s", n,
			 n == 1 ? " is" : "s are", r->hint);
	return rc;
}

static int refuse_unknown_rows(struct repair *r)
{
	const uint64_t n_unknown = r->total.n_skipped;
	uint64_t n = 0;

	r->body.only_unrestored = true;
	const int rc = repair_put_rows(r->c, r->body, RESTORE_SAMPLE_ROWS, &n);

	if (rc)
		return rc;
	return ctl_error(
		r->c, ERR_REFUSED, NULL,
		"nothing was written, because the change log cannot tell what %" PRIu64
		" row%s at that time; "
		"exclude such rows with --where, or add --skip-unknown to restore the others",
		n_unknown, n_unknown == 1 ? " was" : "s were");
}

/* -- writing --------------------------------------------------------------- */
static int name_unrestored(struct repair *r)
{
	struct ctl *c = r->c;
	const Synod__Admin__RepairInfo *written = repair_progress(r);
	uint64_t n = 0;
	const int rc = repair_put_rows(c, r->body, RESTORE_LISTED_ROWS, &n);

	if (rc || n == 0)
		return rc;
	const Synod__Admin__RepairInfo *info = c->response->repair->repairs[0];

	r->hint[0] = '\0';
	/* Rows that were sent are not sent again. */
	if (info->n_inserted + info->n_updated + info->n_deleted >
	    written->n_inserted + written->n_updated + written->n_deleted)
		phrase_add(r->hint, sizeof r->hint, "synodctl dlq list %s",
			   SHELL_Q(info->sync));
	else
		phrase_add(r->hint, sizeof r->hint,
			   "synodctl restore --plan %" PRIu64
			   "  # tries them again; "
			   "a row that has changed needs a new plan",
			   r->id);
	return ctl_error(c, ERR_CHANGED, r->hint,
			 "%s%" PRIu64 " row%s not restored, as listed above",
			 n == RESTORE_LISTED_ROWS ? "at least " : "", n,
			 n == 1 ? " was" : "s were");
}

static int carry_out_restore(struct repair *r)
{
	int rc = repair_confirm_and_start(
		r, SYNOD__ADMIN__REPAIR_REQUEST__ACTION__RESTORE);

	r->body.only_unrestored = true;
	if (rc == 0)
		rc = repair_await(r);
	if (rc == 0 && repair_progress(r)->problem[0]) {
		r->hint[0] = '\0';
		phrase_add(r->hint, sizeof r->hint,
			   "synodctl restore --plan %" PRIu64
			   "  # continues where it stopped",
			   r->id);
	}
	if (rc == 0)
		rc = restore_conclude(r);
	if (rc == 0)
		rc = name_unrestored(r);
	return rc ? rc : restore_judge(r);
}

static int restore_tables(struct repair *r)
{
	struct ctl *c = r->c;
	char effect[CTL_LINE_MAX];
	int64_t limit = RESTORE_SAMPLE_ROWS;

	if (c->options.row &&
	    (!config_value_integer(c->options.row, &limit) || limit < 0))
		return ctl_usage(c, "--limit: '%.64s' is not a whole number",
				 c->options.row);
	r->is_restore = true;
	r->body.skips_unknown = c->options.skips_unknown;
	int rc = c->options.plan ? name_earlier_plan(r) : ask_for_plan(r);

	if (rc == 0)
		rc = await_plan(r);
	if (rc == 0)
		rc = show_restore_plan(r, (uint64_t)limit);
	if (rc)
		return rc;
	const bool is_plan = r->plan->repair->repairs[0]->is_plan;

	if (is_plan && r->total.n_skipped && !c->options.skips_unknown)
		return refuse_unknown_rows(r);
	if (repair_planned_rows(r) == 0) {
		ctl_note(c, is_plan ? "no row has to be restored"
				    : "nothing is left to restore");
		return EXIT_DONE;
	}
	if (!c->options.is_dry_run)
		return carry_out_restore(r);
	repair_describe_plan(r, effect, sizeof effect);
	ctl_note(c,
		 "%s Nothing was written; "
		 "to apply this plan: synodctl restore --plan %" PRIu64 "%s",
		 effect, r->id, r->total.n_skipped ? " --skip-unknown" : "");
	return EXIT_DONE;
}

static int run_restore(struct ctl *c)
{
	return repair_run(c, "restore", restore_tables);
}

static const struct ctl_flag restore_flags[] = {
	OPTION_TEXTS("table", 0, "T", tables,
		     "table to restore; repeat it for more tables of one sync"),
	OPTION_TEXT(
		"at", 0, "TIME", at,
		"2026-12-29T14:05:00Z, '2026-12-29 14:05' (local time) or '2h ago'"),
	OPTION_TEXTS("where", 0, "CONDITION", wheres,
		     "only rows whose past or current version matches; "
		     "once for all tables, or once for each"),
	OPTION_TEXT("sync", 0, "SYNC", sync,
		    "the sync, if several have a table of that name"),
	OPTION_SWITCH("skip-unknown", 0, skips_unknown,
		      "leave out rows whose past the change log lacks"),
	OPTION_SWITCH("dry-run", 0, is_dry_run,
		      "show the plan without writing to any side"),
	/* A text, because a number cannot tell 0 from a missing flag. */
	OPTION_TEXT("limit", 'n', "N", row,
		    "show N rows of the plan (default 10)"),
	OPTION_TEXT(
		"plan", 0, "ID", plan,
		"apply the plan that --dry-run showed, or continue a restore, without asking"),
	OPTION_REVEAL,
	{0},
};

static const struct result_member restore_summary[] = {
	{.name = "id", .kind = COLUMN_NUMBER},
	{.name = "remaining", .kind = COLUMN_NUMBER},
	{.name = "plan", .rows = {&shape_repair_plan}},
	{.name = "at", .kind = COLUMN_TIME},
	{.name = "earliest", .kind = COLUMN_TIME},
	{.name = "sample", .rows = {&shape_repaired_row}},
	{.name = "restore", .rows = {&shape_repair}},
	{0},
};

const struct ctl_command command_restore = {
	.noun = "restore",
	.args = "",
	.summary = "restore rows to an earlier time, on all sides",
	.when = "Use this command to undo what an application or a person wrote, such as a mistaken DELETE. "
		"To undo a repair or a load, use `repair undo`.",
	.detail =
		"Finds in the change log what each row was at that time, shows the inserts, "
		"updates and deletes that lead there, "
		"and asks for confirmation. "
		"Deleted rows come back, inserted rows are deleted, "
		"and changed rows get their old values, in the order of the foreign keys. "
		"In a one-way sync it writes the source, whose account needs that privilege. "
		"A row that has changed since the plan is left alone. "
		"`repair undo` reverses a restore. "
		"Exits with 1 if the change log cannot answer, 4 if some rows were not restored, "
		"and 6 if the sides differ afterwards. "
		"To restore a cluster from a backup, see `synodd --restore`.",
	.flags = restore_flags,
	.examples =
		{"synodctl restore --table orders --at '2h ago' --dry-run",
		 ("synodctl restore --table orders --table order_lines --at 2026-12-29T14:05:00Z"),
		 ("synodctl restore --table customer --at 09:30 --where \"country = 'DE'\" --yes")},
	.risk = RISK_DISRUPTIVE,
	.role = ROLE_OPERATOR,
	.route = {.method = "POST", .path = "/restore", .traits = API_WAITS},
	.result = {.rows = {&shape_repaired_row}, .summary = restore_summary},
	.group = GROUP_VERIFY,
	.order = 310,
	.run = run_restore,
};

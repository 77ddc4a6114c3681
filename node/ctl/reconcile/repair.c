/* synodctl repair run and undo: show a plan, have it confirmed, start it
 * and wait. The work is in the replicated state, so any node can be asked how
 * far it is. */
#include "node/ctl/reconcile/repair.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/phrase.h"
#include "base/shell.h"
#include "node/ctl/act.h"
#include "node/ctl/command.h"
#include "node/ctl/reconcile/reconcile.h"

enum {
	SAMPLE_ROWS = 10,
	SKIPPED_ROWS = 100,
	POLL_MS = 100,
	/* Without progress for so long, the next endpoint is asked. */
	DOUBT_MS = 2000,
	/* How long no node may answer, or the repair make no progress. */
	SILENCE_MS = 60 * 1000,
	STALL_MS = 10 * 60 * 1000
};

/* -- the plan -------------------------------------------------------------- */
static const struct column plan_columns[] = {
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"side", "SIDE", COLUMN_TEXT, 0},
	{"inserts", "INSERTS", COLUMN_NUMBER, 0},
	{"updates", "UPDATES", COLUMN_NUMBER, 0},
	{"deletes", "DELETES", COLUMN_NUMBER, 0},
	{"skipped", "SKIPPED", COLUMN_NUMBER, COLUMN_IS_SPARSE},
	{"reload", NULL, COLUMN_BOOL, COLUMN_IS_HIDDEN},
	{"note", "NOTE", COLUMN_TEXT, COLUMN_IS_SPARSE},
};
SHAPE(repair_plan, plan_columns);

static const char *note_of_line(const struct repair *r,
				const Synod__Admin__RepairPlanLine *l)
{
	if (r->is_restore)
		return l->n_skipped
			       ? "the change log lacks the skipped rows' past"
			       : l->note;
	if (r->body.id && l->note[0])
		return l->note;
	if (l->is_reload)
		return r->body.id
			       ? "was reloaded; a resync entry has its old rows"
			       : "no key: the reload cannot be undone, but the rows that it deletes are journaled";
	if (!l->connection[0])
		return "counted but not listed; "
		       "the repair finds them by comparing again";
	if (!l->n_skipped)
		return "";
	return r->body.id ? "a mapping cannot restore the skipped rows"
			  : "skipped rows are dead letters";
}

static void put_plan_line(struct repair *r,
			  const Synod__Admin__RepairPlanLine *l)
{
	struct output *o = &r->c->output;
	const char *note = note_of_line(r, l);
	const struct cell cells[] = {
		cell_text(l->table),       cell_filled(l->connection),
		cell_number(l->n_inserts), cell_number(l->n_updates),
		cell_number(l->n_deletes), cell_some(l->n_skipped),
		cell_bool(l->is_reload),   cell_filled(note),
	};

	_Static_assert(N_OF(cells) == N_OF(plan_columns), "one a column");
	output_row(o, cells);
	/* The other formats have no lists aside. */
	if (!output_is_table(o) && !output_is_json(o))
		ctl_note(r->c,
			 "plan: table %s%s%s: %" PRIu64 " to insert, %" PRIu64
			 " to update, %" PRIu64 " to delete%s%s",
			 l->table, l->connection[0] ? " on " : "",
			 l->connection, l->n_inserts, l->n_updates,
			 l->n_deletes, note[0] ? "; " : "", note);
	r->total.n_inserts += l->n_inserts;
	r->total.n_updates += l->n_updates;
	r->total.n_deletes += l->n_deletes;
	r->total.n_skipped += l->n_skipped;
	r->total.is_reload |= l->is_reload && !r->body.id;
}

void repair_put_plan(struct repair *r, const Synod__Admin__RepairResponse *plan)
{
	struct output *o = &r->c->output;

	output_aside_begin(o, "plan", plan_columns, N_OF(plan_columns));
	for (size_t i = 0; i < plan->n_lines; i++)
		put_plan_line(r, plan->lines[i]);
	output_aside_end(o);
	(void)fflush(o->file);
}

uint64_t repair_planned_rows(const struct repair *r)
{
	return r->total.n_inserts + r->total.n_updates + r->total.n_deletes;
}

void repair_describe_plan(const struct repair *r, char *buf, size_t cap)
{
	buf[0] = '\0';
	phrase_add(buf, cap,
		   "%" PRIu64 " to insert, %" PRIu64 " to update, %" PRIu64
		   " to delete.%s",
		   r->total.n_inserts, r->total.n_updates, r->total.n_deletes,
		   r->total.is_reload ? " Tables without a key are reloaded."
				      : "");
}

/* -- starting and waiting -------------------------------------------------- */
void repair_take_id(struct repair *r, uint64_t id)
{
	r->id = id;
	output_summary_number(&r->c->output, "id", id);
	r->hint[0] = '\0';
	phrase_add(r->hint, sizeof r->hint, "synodctl repair journal %" PRIu64,
		   id);
}

static int confirm_plan(struct repair *r)
{
	struct ctl *c = r->c;
	char effect[CTL_LINE_MAX];
	struct err e = {0};

	repair_describe_plan(r, effect, sizeof effect);
	stop_end(&r->stop);
	int rc = c->options.plan ? 0 : ctl_confirm(c, effect);

	if (stop_begin(&r->stop, &e) && rc == 0)
		rc = ctl_fail(c, &e, NULL);
	return rc;
}

int repair_confirm_and_start(struct repair *r,
			     Synod__Admin__RepairRequest__Action action)
{
	struct ctl *c = r->c;
	int rc = confirm_plan(r);

	r->body.action = action;
	if (rc == 0)
		rc = act_ask(c, &r->body.base);
	if (rc)
		return rc;
	r->seen_index = c->response->done->index;
	repair_take_id(r,
		       action == SYNOD__ADMIN__REPAIR_REQUEST__ACTION__RESTORE
			       ? r->id
			       : r->seen_index);
	return 0;
}

const Synod__Admin__RepairInfo *repair_progress(const struct repair *r)
{
	const Synod__Admin__Response *response = r->progress.response;

	if (r->progress.e.code || !response ||
	    response->body_case != SYNOD__ADMIN__RESPONSE__BODY_REPAIR ||
	    response->repair->n_repairs != 1 ||
	    response->repair->applied_index < r->seen_index)
		return NULL;
	return response->repair->repairs[0];
}

static uint64_t rows_written(const Synod__Admin__RepairInfo *info)
{
	return info->n_inserted + info->n_updated + info->n_deleted;
}

static void show_repair_progress(const struct repair *r,
				 const Synod__Admin__RepairInfo *info)
{
	const struct ctl *c = r->c;

	if (!c->world->is_in_tty || c->options.is_quiet)
		return;
	(void)fputs("\r\033[K", c->world->err);
	if (info && info->n_pending && !info->is_plan)
		(void)fprintf(c->world->err,
			      "%" PRIu64 " of %" PRIu64 " rows written",
			      rows_written(info), repair_planned_rows(r));
	(void)fflush(c->world->err);
}

/* A node that lags behind does not
 * know the id yet, and one that is cut off from the others never sees the end;
 * like one that is gone, they are passed over. */
int repair_await(struct repair *r)
{
	Synod__Admin__RepairRequest body;
	struct link *link = &r->c->link;
	int64_t now_ms = reconcile_steady_ms();
	int64_t progress_ms = now_ms, answer_ms = now_ms, seen = INT64_MIN;

	synod__admin__repair_request__init(&body);
	body.id = r->id;
	while (now_ms - progress_ms < STALL_MS &&
	       now_ms - answer_ms < SILENCE_MS &&
	       !stop_wait(&r->stop, POLL_MS)) {
		link_answer_clear(&r->progress);
		link_call_any(link, &body.base, (int)r->c->options.timeout_ms,
			      &r->progress);
		const Synod__Admin__RepairInfo *info = repair_progress(r);

		show_repair_progress(r, info);
		if (info && info->n_pending == 0)
			return 0;
		const int64_t done =
			info ? (int64_t)rows_written(info) - info->n_pending
			     : seen;

		now_ms = reconcile_steady_ms();
		answer_ms = info ? now_ms : answer_ms;
		if (done > seen) {
			seen = done;
			progress_ms = now_ms;
		}
		if (info && now_ms - progress_ms < DOUBT_MS)
			continue;
		link_forgive(link);
		link->current = (link->current + 1) % link->n_ends;
	}
	show_repair_progress(r, NULL);
	return ctl_pending(r->c, r->hint,
			   "%s %" PRIu64
			   " has not finished and continues in the cluster",
			   r->kind, r->id);
}

int repair_report_outcome(struct repair *r)
{
	const Synod__Admin__RepairInfo *info = repair_progress(r);
	const char *kind = r->kind;
	struct ctl *c = r->c;

	if (!info)
		return ctl_fail_answer(c, "a repair");
	if (!output_is_table(&c->output))
		repair_put_info(&c->output, kind, info);
	ctl_note(c,
		 "%s %" PRIu64 ": %" PRIu64 " inserted, %" PRIu64
		 " updated, %" PRIu64 " deleted%s",
		 kind, r->id, info->n_inserted, info->n_updated,
		 info->n_deleted,
		 info->n_reloaded ? "; tables without a key reloaded" : "");
	if (!info->undo_id && rows_written(info))
		ctl_note(c, "to undo it: synodctl repair undo %" PRIu64, r->id);
	if (!info->problem[0])
		return 0;
	return ctl_error(c, ERR_REFUSED, r->hint, "%s %" PRIu64 " stopped: %s",
			 kind, r->id, info->problem);
}

int repair_run(struct ctl *c, const char *kind, int (*run)(struct repair *r))
{
	struct repair r = {.c = c, .kind = kind};
	struct err e = {0};

	c->output.has_whole_lines = true;
	synod__admin__repair_request__init(&r.body);
	r.body.action = SYNOD__ADMIN__REPAIR_REQUEST__ACTION__PLAN;
	if (stop_begin(&r.stop, &e))
		return ctl_fail(c, &e, NULL);
	const int rc = run(&r);

	stop_end(&r.stop);
	link_answer_clear(&r.progress);
	reconcile_scope_clear(&r.scope);
	if (r.plan)
		synod__admin__response__free_unpacked(r.plan, NULL);
	return rc;
}

/* -- repair ---------------------------------------------------------------- */
static uint64_t count_differing(const struct reconcile_tables *t)
{
	uint64_t n = 0;

	for (size_t i = 0; i < t->n; i++)
		n += parity_differing(t->list[i].state);
	return n;
}

/* `reconcile: off` says nothing about the verifications that were requested. */
static enum parity_state
state_for_repair(const Synod__Admin__TableVerification *v)
{
	const enum parity_state state = parity_state_of(v);

	return state == PARITY_OFF ? parity_result_of(v) : state;
}

/* An old result without differences says nothing about now. */
static bool needs_verification(const struct reconcile_tables *t)
{
	for (size_t i = 0; i < t->n; i++)
		if (t->list[i].state->is_requested ||
		    state_for_repair(t->list[i].state) == PARITY_PENDING)
			return true;
	return count_differing(t) == 0;
}

static int show_repair_plan(struct repair *r, struct reconcile_scope *s)
{
	struct ctl *c = r->c;
	struct reconcile_report samples = {.limit = SAMPLE_ROWS};

	if (c->options.table)
		r->body.table = s->tables.list[0].state->table;
	/* A refusal should not come after a long verification. */
	int rc = repair_ask(c, &r->body);

	if (rc == 0 && !r->body.plan && needs_verification(&s->tables)) {
		ctl_note(c, "verifying first");
		rc = reconcile_verify(c, &r->stop, s, 0);
		if (rc == 0 && c->options.table)
			r->body.table = s->tables.list[0].state->table;
		if (rc == 0)
			rc = repair_ask(c, &r->body);
	}
	if (rc)
		return rc;
	reconcile_report(c, &r->stop, &s->tables, &samples);
	if (output_is_table(&c->output) && c->response->repair->n_lines)
		(void)fputc('\n', c->output.file);
	repair_put_plan(r, c->response->repair);
	r->body.plan = c->response->repair->plan;
	output_summary_number(&c->output, "plan_id", r->body.plan);
	reconcile_note_unverified(c, &s->tables, 0);
	return r->stop.is_asked ? ctl_fail(c, &samples.e, NULL) : 0;
}

bool repair_is_unverified(const Synod__Admin__TableVerification *v)
{
	const enum parity_state state = state_for_repair(v);

	/* A pending table may have a result, which is merely due again. */
	if (state == PARITY_PENDING &&
	    v->result != SYNOD__ADMIN__TABLE_VERIFICATION__RESULT__COMPLETE)
		return true;
	return state == PARITY_UNVERIFIABLE || state == PARITY_PAUSED ||
	       (v->n_unread && !v->is_unread_write_only);
}

int repair_fail_unverified(struct ctl *c,
			   const Synod__Admin__TableVerification *v)
{
	char reason[PARITY_REASON_MAX];

	return ctl_error(c, ERR_SCHEMA, "synodctl verify status",
			 "table %s could not be verified: %s", v->table,
			 parity_reason(v, reason));
}

static int judge_repair(struct repair *r, const struct reconcile_scope *s)
{
	const uint64_t n = count_differing(&s->tables);

	output_summary_number(&r->c->output, "remaining", n);
	if (n) {
		ctl_note(
			r->c,
			"%" PRIu64
			" row%s after the repair; see synodctl verify report %s",
			n, n == 1 ? " differs" : "s differ",
			SHELL_Q(r->body.sync));
		return EXIT_DIFFERENT;
	}
	/* With --plan nothing was verified first. */
	if (!r->id && r->c->options.plan)
		return ctl_error(r->c, ERR_CHANGED, "synodctl verify status",
				 "plan %s has no rows left to repair",
				 r->c->options.plan);
	uint64_t n_moving = 0;

	for (size_t i = 0; i < s->tables.n; i++) {
		if (repair_is_unverified(s->tables.list[i].state))
			return repair_fail_unverified(r->c,
						      s->tables.list[i].state);
		n_moving += s->tables.list[i].state->n_moving;
	}
	if (n_moving)
		ctl_note(r->c,
			 "no difference was found, but %" PRIu64
			 " row%s changed too often to compare",
			 n_moving, phrase_s(n_moving));
	else
		ctl_note(r->c, r->id ? "verified: no row differs"
				     : "no row differs: nothing to repair");
	return EXIT_DONE;
}

static int carry_out_repair(struct repair *r, struct reconcile_scope *s)
{
	struct ctl *c = r->c;
	char effect[CTL_LINE_MAX];

	if (repair_planned_rows(r) == 0 && !r->total.is_reload)
		return judge_repair(r, s);
	if (c->options.is_dry_run) {
		repair_describe_plan(r, effect, sizeof effect);
		ctl_note(
			c,
			"%s Nothing was written; "
			"to apply this plan, replace --dry-run with --plan %" PRIu64,
			effect, r->body.plan);
		return EXIT_DONE;
	}
	int rc = repair_confirm_and_start(
		r, SYNOD__ADMIN__REPAIR_REQUEST__ACTION__START);

	if (rc == 0)
		rc = repair_await(r);
	if (rc == 0)
		rc = repair_report_outcome(r);
	if (rc == 0)
		rc = reconcile_verify(
			c, &r->stop, s,
			r->progress.response->repair->applied_index);
	if (rc == 0 && count_differing(&s->tables))
		rc = repair_settle(r, s);
	return rc ? rc : judge_repair(r, s);
}

static int repair_sync(struct repair *r)
{
	struct ctl *c = r->c;
	struct reconcile_scope s;

	if (c->options.plan && act_number(c, c->options.plan, &r->body.plan))
		return EXIT_USAGE;
	r->body.sync = c->args[0];
	r->body.winner = ctl_text(c->options.source);
	int rc = reconcile_scope_read(c, &s);

	if (rc == 0)
		rc = show_repair_plan(r, &s);
	if (rc == 0)
		rc = carry_out_repair(r, &s);
	reconcile_scope_clear(&s);
	return rc;
}

static int run_repair(struct ctl *c)
{
	return repair_run(c, "repair", repair_sync);
}

#define OPTION_DRY_RUN                          \
	OPTION_SWITCH("dry-run", 0, is_dry_run, \
		      "show the plan without writing anything")

static const struct ctl_flag repair_flags[] = {
	OPTION_TEXT("table", 0, "T", table, "only this table"),
	OPTION_TEXT(
		"from", 0, "CONNECTION", source,
		"in a bidirectional sync, make this side win; "
		"rows that it does not have are deleted on the other sides"),
	OPTION_DRY_RUN,
	OPTION_TEXT("plan", 0, "ID", plan,
		    "apply the plan that --dry-run showed, without asking"),
	OPTION_REVEAL,
	{0},
};

static const struct result_member repair_summary[] = {
	{.name = "differing", .kind = COLUMN_NUMBER},
	{.name = "shown", .kind = COLUMN_NUMBER},
	{.name = "tables", .rows = {&shape_table_verification}},
	{.name = "id", .kind = COLUMN_NUMBER},
	{.name = "remaining", .kind = COLUMN_NUMBER},
	{.name = "plan", .rows = {&shape_repair_plan}},
	{.name = "plan_id", .kind = COLUMN_NUMBER},
	{.name = "repair", .rows = {&shape_repair}},
	{0},
};

const struct ctl_command command_repair_run = {
	.noun = "repair",
	.verb = "run",
	.former = {"reconcile", "repair"},
	.args = "SYNC",
	.summary = "repair the rows that differ between the sides",
	.when = "This is the recommended way to correct a target. "
		"Brokers and files cannot be read back, so send rows to them again with `sync snapshot`.",
	.detail =
		"Shows sample rows and the number of inserts, "
		"updates and deletes on each side, then asks for confirmation. "
		"It verifies first unless differences are already recorded. "
		"In a one-way sync, the source wins. "
		"In a bidirectional sync, an existing row wins over a missing one; "
		"if values differ, the sync's authority wins, "
		"or its first side if it has no authority. "
		"Rows that have changed since the plan are left alone. "
		"Every replaced row is journaled for `repair undo`. "
		"Exits with 0 if no row differs afterwards, 6 if some do, "
		"and 1 if a table is paused or a side could not be verified.",
	.flags = repair_flags,
	.examples = {"synodctl repair run stock",
		     "synodctl repair run stock --dry-run",
		     "synodctl repair run stock --from paris --yes"},
	.risk = RISK_DISRUPTIVE,
	.args_max = 1,
	.without_args = "missing argument SYNC; see synodctl sync list",
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/syncs/{sync}/repair",
		  .args = "sync",
		  .traits = API_WAITS},
	.result = {.rows = {&shape_difference}, .summary = repair_summary},
	.group = GROUP_VERIFY,
	.task = "Repair the rows that differ",
	.order = 270,
	.run = run_repair,
};

/* -- undo ------------------------------------------------------------------ */
static const char *advise_on_skipped(const struct repair *r,
				     const struct repair_listed *rows)
{
	if (!r->plan || !r->plan->repair->repairs[0]->is_direct)
		return "review the rows listed above and correct them manually if needed, "
		       "and discard any that wait as dead letters";
	if (rows->has_later_change && !r->body.is_forced)
		return "review the rows listed above, "
		       "and add --force to overwrite those that an application or a trigger has changed, "
		       "after making such triggers skip replicated rows (docs/guides/triggers.md)";
	if (rows->has_trigger_change)
		return "make the triggers of these tables skip replicated rows (docs/guides/triggers.md), "
		       "then run the undo again";
	return "remove the causes listed above and run the undo again, or correct the rows manually";
}

static int name_skipped(struct repair *r, bool is_truncated)
{
	struct ctl *c = r->c;
	struct repair_listed rows = {0};

	r->body.only_skipped = true;
	const int rc = repair_list_rows(c, r->body, SKIPPED_ROWS, &rows);
	const uint64_t n = rows.n;

	if (rc || (n == 0 && !is_truncated))
		return rc;
	r->hint[0] = '\0';
	phrase_add(r->hint, sizeof r->hint, "synodctl repair journal %" PRIu64,
		   r->body.id);
	if (n == 0)
		return ctl_error(
			c, ERR_CHANGED, r->hint,
			"some rows were not restored because they did not fit into the journal or were evicted; "
			"restore them from a database backup if you need them");
	return ctl_error(
		c, ERR_CHANGED, r->hint, "%s%" PRIu64 " row%s not restored; %s",
		n == SKIPPED_ROWS ? "at least " : "", n,
		n == 1 ? " was" : "s were", advise_on_skipped(r, &rows));
}

/* One pass over the entry. The node writes a page of rows for each request. */
static int put_back_pages(struct repair *r)
{
	const struct ctl_due due = {.body_case =
					    SYNOD__ADMIN__RESPONSE__BODY_REPAIR,
				    .otherwise = "not the result of an undo",
				    .timeout_min_ms = SILENCE_MS};
	struct ctl *c = r->c;

	r->body.action = SYNOD__ADMIN__REPAIR_REQUEST__ACTION__UNDO;
	do {
		const int rc = ctl_ask(c, &r->body.base, &due);

		if (rc)
			return rc;
		const Synod__Admin__RepairResponse *page = c->response->repair;

		if (page->n_repairs != 1)
			return ctl_fail_answer(c, "an undo");
		if (page->applied_index)
			r->seen_index = page->applied_index;
		r->body.undo_id = page->repairs[0]->id;
		r->body.cursor = page->cursor;
	} while (r->body.cursor && !stop_wait(&r->stop, 0));
	if (r->body.cursor || !r->body.undo_id)
		return ctl_error(
			c, ERR_CLOSED, NULL,
			"the undo was interrupted; run it again to continue");
	if (!r->id)
		repair_take_id(r, r->body.undo_id);
	return repair_await(r);
}

/* A row may need a parent or a unique value that a later row provides, so the
 * passes are repeated for as long as they write anything. */
static int put_back(struct repair *r)
{
	uint64_t n_before = UINT64_MAX, n = 0;
	int rc = confirm_plan(r);

	while (rc == 0 && n != n_before && n < repair_planned_rows(r)) {
		n_before = n;
		rc = put_back_pages(r);
		if (rc == 0 && repair_progress(r))
			n = rows_written(repair_progress(r));
	}
	return rc;
}

static int carry_out_undo(struct repair *r)
{
	if (r->plan->repair->repairs[0]->is_direct)
		return put_back(r);
	const int rc = repair_confirm_and_start(
		r, SYNOD__ADMIN__REPAIR_REQUEST__ACTION__UNDO);

	return rc ? rc : repair_await(r);
}

static int undo_repair(struct repair *r)
{
	struct ctl *c = r->c;
	uint64_t n = 0;
	int rc = act_ids(c, 'r', &r->body.id);

	r->body.winner = ctl_text(c->options.to);
	if (rc == 0)
		rc = repair_ask(c, &r->body);
	if (rc)
		return rc;
	const bool is_truncated = c->response->repair->repairs[0]->is_truncated;

	r->body.is_forced = c->options.is_force;
	if ((r->body.is_forced || c->options.to) &&
	    !c->response->repair->repairs[0]->is_direct)
		return ctl_error(
			c, ERR_INVALID, NULL,
			"%s applies only to a load or a resynchronization of an SQL database; "
			"run the undo without it",
			c->options.to ? "--to" : "--force");
	r->is_restore = c->response->repair->repairs[0]->at_us != 0;
	repair_begin_rows(&c->output);
	repair_put_plan(r, c->response->repair);
	if (output_is_table(&c->output) && c->response->repair->n_lines)
		(void)fputc('\n', c->output.file);
	if (c->options.is_dry_run)
		return repair_put_rows(c, r->body, SAMPLE_ROWS, &n);
	if (repair_planned_rows(r) == 0) {
		ctl_note(c, "nothing is left to undo");
		return name_skipped(r, is_truncated);
	}
	r->plan = ctl_take_response(c);
	rc = carry_out_undo(r);
	r->body.only_skipped = true;
	if (rc == 0)
		rc = r->plan->repair->repairs[0]->is_direct
			     ? repair_report_outcome(r)
			     : restore_conclude(r);
	if (rc == 0)
		rc = name_skipped(r, is_truncated);
	return rc || !r->is_restore ? rc : restore_judge(r);
}

static int run_repair_undo(struct ctl *c)
{
	return repair_run(c, "undo", undo_repair);
}

static const struct ctl_flag undo_flags[] = {
	OPTION_DRY_RUN,
	OPTION_SWITCH(
		"force", 0, is_force,
		"for a load or a resynchronization, also overwrite rows that have changed since"),
	OPTION_TEXT(
		"to", 0, "CONNECTION", to,
		"for a load or a resynchronization, "
		"write to the current address of its connection because the database has moved"),
	OPTION_REVEAL,
	{0},
};

static const struct result_member undo_summary[] = {
	{.name = "id", .kind = COLUMN_NUMBER},
	{.name = "remaining", .kind = COLUMN_NUMBER},
	{.name = "plan", .rows = {&shape_repair_plan}},
	{.name = "undo", .rows = {&shape_repair}},
	{0},
};

const struct ctl_command command_repair_undo = {
	.noun = "repair",
	.verb = "undo",
	.former = {"reconcile", "undo"},
	.args = "ID",
	.summary = "write back the rows of an entry in the repair journal",
	.when = "Use this command to undo what a repair, a restore or a load wrote. "
		"To undo what an application wrote, use `restore`.",
	.detail =
		"Writes the journaled rows back to the sides that the repair changed, "
		"so the sides differ again; "
		"the undo of a `restore` writes all sides. "
		"The undo of a load or a resynchronization of an SQL database also works after the sync was paused, "
		"removed or reversed. "
		"Rows that have been written since, "
		"or that a side rejects, are listed and not restored; "
		"the command then exits with 4. "
		"The undo is journaled too, "
		"and `repair: auto` does not repair these tables while the rows differ.",
	.flags = undo_flags,
	.examples = {"synodctl repair undo 4711",
		     "synodctl repair undo 4711 --yes"},
	.risk = RISK_DISRUPTIVE,
	.args_max = 1,
	.without_args = "missing argument ID; see synodctl repair journal",
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/repairs/{id}/undo",
		  .args = "id",
		  .traits = API_WAITS},
	.result = {.rows = {&shape_repaired_row}, .summary = undo_summary},
	.group = GROUP_VERIFY,
	.order = 290,
	.run = run_repair_undo,
};

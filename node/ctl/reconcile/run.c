/* synodctl verify run: verify now. The request and its result are in the
 * replicated state, so any node can be asked how far it is. */
#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "base/phrase.h"
#include "base/shell.h"
#include "node/ctl/command.h"
#include "node/ctl/reconcile/reconcile.h"
#include "proto/flow.h"

enum {
	LIMIT_DEFAULT = 20,
	POLL_FIRST_MS = 40,
	POLL_MAX_MS = 500,
	/* Without --wait: how long no node may answer, or the sync may be held
	 * up while the verification makes no progress. */
	PATIENCE_MS = 60 * 1000
};

struct run {
	struct ctl *c;
	struct stop stop;
	struct reconcile_scope scope;
	uint64_t request; /* its index in the log */
	int64_t began_ms, progress_ms;
	uint64_t progress; /* changes when there is any */
	bool is_shown;     /* a progress line is on the terminal */
	char hint[LINK_HINT_MAX];
};

int64_t reconcile_steady_ms(void)
{
	const struct clock clock = clock_system();

	return clock_mono_us(&clock) / 1000;
}

static const char *hint_for(struct run *r, const char *command)
{
	r->hint[0] = '\0';
	phrase_add(r->hint, sizeof r->hint, "synodctl %s %s", command,
		   SHELL_Q(r->c->args[0]));
	return r->hint;
}

static bool is_left_out(const Synod__Admin__TableVerification *v)
{
	return v->obstacle ==
		       SYNOD__ADMIN__TABLE_VERIFICATION__OBSTACLE__LEFT_OUT ||
	       v->obstacle == SYNOD__ADMIN__TABLE_VERIFICATION__OBSTACLE__LOCAL;
}

static int file_request(struct run *r)
{
	Synod__Admin__ReconcileRequest body;
	struct link_answer answer = {0};
	int rc = 0;

	synod__admin__reconcile_request__init(&body);
	body.action = SYNOD__ADMIN__RECONCILE_REQUEST__ACTION__RUN;
	body.sync = r->c->args[0];
	if (r->c->options.table) {
		if (is_left_out(r->scope.tables.list[0].state))
			return 0;
		body.table = r->scope.tables.list[0].state->table;
	}
	if (reconcile_ask(r->c, &r->stop, &body, &answer))
		rc = ctl_fail(r->c, &answer.e, answer.hint);
	else if (answer.response->body_case !=
		 SYNOD__ADMIN__RESPONSE__BODY_DONE)
		rc = ctl_fail_answer(r->c, "a confirmation");
	else
		r->request = answer.response->done->index;
	link_answer_clear(&answer);
	return rc;
}

/* -- waiting --------------------------------------------------------------- */

static bool is_awaited(const struct run *r,
		       const Synod__Admin__TableVerification *v)
{
	return v->answered_index < r->request && v->is_requested &&
	       v->obstacle !=
		       SYNOD__ADMIN__TABLE_VERIFICATION__OBSTACLE__PAUSED;
}

static void show_run_progress(struct run *r, size_t n_awaited,
			      const Synod__Admin__TableVerification *v)
{
	const struct ctl *c = r->c;
	char line[CTL_LINE_MAX] = "";

	if (!c->world->is_in_tty || c->options.is_quiet)
		return;
	phrase_add(line, sizeof line,
		   "%zu of %zu tables; %s: ", r->scope.tables.n - n_awaited,
		   r->scope.tables.n, v->table);
	if (!v->is_running)
		phrase_add(line, sizeof line, "%s",
			   v->obstacle_text[0] ? v->obstacle_text : "waiting");
	else
		phrase_add(line, sizeof line, "%" PRIu64 " rows read",
			   v->n_read);
	if (v->is_running && v->n_estimate > v->n_read)
		phrase_add(line, sizeof line, " of about %" PRIu64,
			   v->n_estimate);
	(void)fprintf(c->world->err, "\r\033[K%.*s",
		      c->world->width ? (int)c->world->width - 1 : CTL_LINE_MAX,
		      line);
	(void)fflush(c->world->err);
	r->is_shown = true;
}

/* True: no table is left to wait for. */
static bool take_progress(struct run *r)
{
	const struct reconcile_tables *t = &r->scope.tables;
	const Synod__Admin__TableVerification *current = NULL;
	uint64_t progress = 0;
	size_t n_awaited = 0;

	for (size_t i = 0; i < t->n; i++) {
		const Synod__Admin__TableVerification *v = t->list[i].state;

		progress += v->n_read + v->answered_index;
		if (!is_awaited(r, v))
			continue;
		n_awaited++;
		current = !current || v->is_running ? v : current;
	}
	if (!current)
		return true;
	if (progress != r->progress ||
	    flow_of(t->list[0].sync).state != FLOW_HELD)
		r->progress_ms = reconcile_steady_ms();
	r->progress = progress;
	show_run_progress(r, n_awaited, current);
	return false;
}

static int give_up(struct run *r)
{
	const struct overview *o = &r->scope.overview;
	struct flow flow = {0};

	if (!o->all)
		return ctl_error(r->c, o->answers[0].e.code,
				 hint_for(r, "verify status"),
				 "%s; the request remains in the cluster",
				 o->answers[0].e.text);
	if (r->scope.tables.n)
		flow = flow_of(r->scope.tables.list[0].sync);
	return ctl_pending(
		r->c, hint_for(r, "verify status"),
		"the verification has not finished and continues in the cluster%s%s",
		flow.state == FLOW_HELD ? "; " : "",
		flow.state == FLOW_HELD ? flow.trouble : "");
}

/* A node that lags behind still has the previous result. */
static bool has_seen_request(const struct run *r)
{
	const struct overview *o = &r->scope.overview;
	const Synod__Admin__SyncInfo *sync = overview_sync(o, r->c->args[0]);

	if (!sync || !sync->verification)
		return o->all->decided_index >= r->request;
	return sync->verification->state_index >= r->request;
}

/* 0: the scope has the result; otherwise the exit code. */
static int wait_for_result(struct run *r)
{
	struct ctl *c = r->c;
	struct overview *o = &r->scope.overview;

	r->began_ms = r->progress_ms = reconcile_steady_ms();
	for (int64_t ms = POLL_FIRST_MS;; ms += ms < POLL_MAX_MS ? ms / 4 : 0) {
		reconcile_scope_clear(&r->scope);
		overview_try(c, NULL, OVERVIEW_EVERYONE, o);
		if (o->all && has_seen_request(r)) {
			const int rc = reconcile_scope_select(c, &r->scope);

			if (rc || take_progress(r))
				return rc;
		}
		const bool is_late =
			c->options.wait_ms
				? reconcile_steady_ms() - r->began_ms >
					  c->options.wait_ms
				: reconcile_steady_ms() - r->progress_ms >
					  PATIENCE_MS;

		if (is_late || stop_wait(&r->stop, ms))
			return give_up(r);
	}
}

int reconcile_verify(struct ctl *c, struct stop *stop,
		     struct reconcile_scope *s, uint64_t request)
{
	struct run r = {.c = c, .stop = *stop, .scope = *s, .request = request};
	int rc = request ? 0 : file_request(&r);

	if (rc == 0)
		rc = wait_for_result(&r);
	if (r.is_shown)
		(void)fputs("\r\033[K", c->world->err);
	*stop = r.stop;
	*s = r.scope;
	return rc;
}

/* -- the verdict ----------------------------------------------------------- */

/* As for `verify paused`, brokers, files and the tables that each side keeps to
 * itself are named but do not fail the run. */
static bool has_failed(const struct run *r,
		       const Synod__Admin__TableVerification *v)
{
	const enum parity_state state = reconcile_state(v, r->request);

	if (v->obstacle == SYNOD__ADMIN__TABLE_VERIFICATION__OBSTACLE__LOCAL)
		return r->c->options.table != NULL;
	if (state == PARITY_PARTIAL)
		return v->lacking[0] ||
		       (v->n_unread && !v->is_unread_write_only);
	return state != PARITY_EQUAL;
}

static int fail_table(struct run *r, const Synod__Admin__TableVerification *v)
{
	char reason[PARITY_REASON_MAX];

	parity_reason(v, reason);
	const char *hint = hint_for(r, "sync show");
	const bool is_lasting =
		is_left_out(v) ||
		v->obstacle ==
			SYNOD__ADMIN__TABLE_VERIFICATION__OBSTACLE__WRITE_ONLY;

	if (is_left_out(v))
		hint = "synodctl config export | synodctl config plan -f -";
	else if (v->obstacle ==
		 SYNOD__ADMIN__TABLE_VERIFICATION__OBSTACLE__PAUSED)
		hint = hint_for(r, "verify paused");
	else if (v->lacking[0])
		hint = "synodctl status  # shows the schema changes in progress and those that failed";
	else if (!is_lasting)
		phrase_add(r->hint, sizeof r->hint,
			   "  # the cause may be temporary; "
			   "you can run `verify run` again");
	return ctl_error(r->c, is_lasting ? ERR_REFUSED : ERR_BUSY, hint,
			 "table %s was not verified: %s", v->table,
			 reason[0] ? reason : "it was changed during the run");
}

static int judge_run(struct run *r, const struct reconcile_report *report)
{
	const struct reconcile_tables *t = &r->scope.tables;
	const size_t n_noted = reconcile_note_unverified(r->c, t, r->request);
	uint64_t n_moving = 0, n_rows = 0;

	if (report->n_differing) {
		if (report->e.code)
			ctl_note(r->c, "%s", report->e.text);
		ctl_note(r->c, "%" PRIu64 " row%s; see %s", report->n_differing,
			 report->n_differing == 1 ? " differs" : "s differ",
			 hint_for(r, "verify report"));
		return EXIT_DIFFERENT;
	}
	for (size_t i = 0; i < t->n; i++) {
		if (t->list[i].state->violation[0])
			return reconcile_fail_violation(
				r->c, t->list[i].state->table,
				t->list[i].state->violation);
		if (has_failed(r, t->list[i].state))
			return fail_table(r, t->list[i].state);
		n_moving += t->list[i].state->n_moving;
		n_rows += t->list[i].state->n_rows;
	}
	if (n_moving)
		return ctl_pending(r->c, hint_for(r, "sync lag"),
				   "no difference was found, but %" PRIu64
				   " row%s changed too often to compare",
				   n_moving, phrase_s(n_moving));
	ctl_note(r->c, "%" PRIu64 " row%s verified; %s", n_rows,
		 phrase_s(n_rows),
		 n_noted ? "everything else is equal" : "all sides are equal");
	return EXIT_DONE;
}

static int run_verify_run(struct ctl *c)
{
	struct run r = {.c = c};
	struct reconcile_report report = {
		.limit = c->options.limit ? c->options.limit : LIMIT_DEFAULT};

	/* The tables are not rows: jsonl must carry them too. */
	c->output.has_whole_lines = true;
	if (stop_begin(&r.stop, &report.e))
		return ctl_fail(c, &report.e, NULL);
	int rc = reconcile_scope_read(c, &r.scope);

	if (rc == 0)
		rc = file_request(&r);
	if (rc == 0)
		rc = wait_for_result(&r);
	if (r.is_shown)
		(void)fputs("\r\033[K", c->world->err);
	if (rc == 0) {
		report.request = r.request;
		reconcile_report(c, &r.stop, &r.scope.tables, &report);
		rc = judge_run(&r, &report);
	}
	stop_end(&r.stop);
	reconcile_scope_clear(&r.scope);
	return rc;
}

static const struct ctl_flag flags[] = {
	OPTION_TEXT("table", 0, "T", table, "only this table"),
	OPTION_LIMIT("show at most N differing rows (default 20)"),
	OPTION_DURATION(
		"wait", 0, "TIME", wait_ms,
		"wait at most TIME for the result (default: "
		"until it finishes or the sync has been stalled for a minute)"),
	OPTION_REVEAL,
	{0},
};

const struct ctl_command command_verify_run = {
	.noun = "verify",
	.verb = "run",
	.former = {"reconcile", "run"},
	.args = "SYNC",
	.summary = "verify now that all sides are equal",
	.when = "This is the recommended way to verify a sync. "
		"For a paused sync, use `verify paused`, and for tables that Synod does not replicate, use `verify diff`.",
	.detail =
		"Verifies the sync while applications keep writing, and waits for the result. "
		"The verification runs in the cluster, "
		"so it survives a failover and continues after Ctrl-C. "
		"Exits with 0 if the sides are equal, 6 if rows differ, "
		"1 if a table could not be verified or is not replicated, "
		"and 7 if the wait timed out or rows changed too often to compare.",
	.flags = flags,
	.examples = {"synodctl verify run stock",
		     "synodctl verify run stock --table items -o json"},
	.risk = RISK_SAFE,
	.args_max = 1,
	.without_args = "missing argument SYNC; see synodctl sync list",
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/syncs/{sync}/verify",
		  .args = "sync"},
	.result = {.rows = {&shape_difference},
		   .summary = reconcile_report_summary},
	.group = GROUP_VERIFY,
	.task = "Verify that the sides are equal",
	.order = 240,
	.run = run_verify_run,
};

/* synodctl verify status, and the same rows for other commands. */
#include <stdlib.h>

#include "base/phrase.h"
#include "node/ctl/command.h"
#include "node/ctl/reconcile/reconcile.h"
#include "node/ctl/watch.h"
#include "node/ctl/work.h"

/* Tables that `status` shows on a terminal. */
enum { SUMMARY_ROWS = 8 };

static const struct column columns[] = {
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"sync", "SYNC", COLUMN_TEXT, 0},
	{"state", "STATE", COLUMN_TEXT, COLUMN_IS_STATE},
	{"verified", "VERIFIED", COLUMN_TIME, 0},
	{"next", "NEXT", COLUMN_TIME, COLUMN_IS_SPARSE},
	{"rows", "ROWS", COLUMN_NUMBER, 0},
	{"differing", "DIFFERING", COLUMN_NUMBER, 0},
	{"missing", "MISSING", COLUMN_NUMBER, COLUMN_IS_SPARSE},
	{"extra", "EXTRA", COLUMN_NUMBER, COLUMN_IS_SPARSE},
	{"changed", "CHANGED", COLUMN_NUMBER, COLUMN_IS_SPARSE},
	{"progress", "PROGRESS", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"reason", "REASON", COLUMN_TEXT, COLUMN_IS_SPARSE | COLUMN_IS_LONG},
	{"every_s", "EVERY", COLUMN_SECONDS, COLUMN_IS_WIDE},
	{"repair", "REPAIR", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"share_percent", "SHARE%", COLUMN_NUMBER, COLUMN_IS_WIDE},
	{"moving", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
	{"running", NULL, COLUMN_BOOL, COLUMN_IS_HIDDEN},
	{"rows_done", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
	{"rows_estimated", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
	{"sides_not_compared", NULL, COLUMN_LIST, COLUMN_IS_HIDDEN},
};
SHAPE(table_verification, columns);

static const struct column summary_columns[] = {
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"sync", "SYNC", COLUMN_TEXT, 0},
	{"state", "VERIFICATION", COLUMN_TEXT, COLUMN_IS_STATE},
	{"verified", "VERIFIED", COLUMN_TIME, 0},
	{"missing", "MISSING", COLUMN_NUMBER, COLUMN_IS_SPARSE},
	{"extra", "EXTRA", COLUMN_NUMBER, COLUMN_IS_SPARSE},
	{"changed", "CHANGED", COLUMN_NUMBER, COLUMN_IS_SPARSE},
	{"reason", "REASON", COLUMN_TEXT, COLUMN_IS_SPARSE | COLUMN_IS_LONG},
	{"differing", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
	{"running", NULL, COLUMN_BOOL, COLUMN_IS_HIDDEN},
};
SHAPE(sync_verification, summary_columns);

/* A table that was never verified has no count: 0 would read as equal. */
static struct cell count_cell(const Synod__Admin__TableVerification *v,
			      uint64_t n)
{
	return v->verified_us || parity_differing(v) ? cell_number(n)
						     : cell_none();
}

static struct cell kind_cell(const struct output *o,
			     const Synod__Admin__TableVerification *v,
			     uint64_t n)
{
	return output_is_table(o) && !parity_differing(v) ? cell_none()
							  : count_cell(v, n);
}

static const char *progress_text(const Synod__Admin__TableVerification *v,
				 char buf[WORK_PROGRESS_MAX])
{
	Synod__Admin__TableProgress p;

	synod__admin__table_progress__init(&p);
	if (!v->is_running)
		return v->is_requested ? "requested" : NULL;
	if (v->n_read == 0)
		return "running";
	p.state = ctl_text("loading"); /* leaves the differences out */
	p.n_done = v->n_read;
	p.n_estimate = v->n_estimate;
	work_put_progress(&p, buf);
	return buf;
}

static void put_table_state(struct output *o, const struct reconcile_table *t,
			    uint64_t request)
{
	const Synod__Admin__TableVerification *v = t->state;
	const Synod__Admin__SyncVerification *settings = t->sync->verification;
	char reason[PARITY_REASON_MAX], progress[WORK_PROGRESS_MAX];
	char *unread = phrase_join(v->unread, v->n_unread, "\n");
	const struct cell cells[] = {
		cell_text(v->table),
		cell_text(t->sync->name),
		cell_text(parity_name(reconcile_state(v, request))),
		cell_time(v->verified_us),
		cell_time(v->next_us),
		v->verified_us ? cell_number(v->n_rows) : cell_none(),
		count_cell(v, parity_differing(v)),
		kind_cell(o, v, v->n_missing),
		kind_cell(o, v, v->n_extra),
		kind_cell(o, v, v->n_changed),
		cell_text(progress_text(v, progress)),
		cell_filled(parity_reason(v, reason)),
		cell_some(settings->every_us),
		cell_text(settings->repair),
		cell_number(settings->share_percent),
		count_cell(v, v->n_moving),
		cell_bool(v->is_running),
		v->is_running ? cell_number(v->n_read) : cell_none(),
		v->is_running ? cell_some(v->n_estimate) : cell_none(),
		cell_text(unread),
	};

	_Static_assert(N_OF(cells) == N_OF(columns), "one cell a column");
	output_row(o, cells);
	free(unread);
}

enum parity_state reconcile_state(const Synod__Admin__TableVerification *v,
				  uint64_t request)
{
	const enum parity_state state = parity_state_of(v);

	if (request && v->answered_index >= request && state != PARITY_PAUSED)
		return parity_result_of(v);
	if (request && (state == PARITY_EQUAL || state == PARITY_PARTIAL))
		return PARITY_PENDING;
	return state;
}

void reconcile_put_tables(struct output *o, const char *key,
			  const struct reconcile_tables *t, uint64_t request)
{
	output_aside_begin(o, key, columns, N_OF(columns));
	for (size_t i = 0; i < t->n; i++)
		put_table_state(o, &t->list[i], request);
	output_aside_end(o);
}

/* -- for `status` ---------------------------------------------------------- */

static void put_summary_row(struct output *o, const struct reconcile_table *t)
{
	const Synod__Admin__TableVerification *v = t->state;
	char reason[PARITY_REASON_MAX];
	const struct cell cells[] = {
		cell_text(v->table),
		cell_text(t->sync->name),
		cell_text(parity_name(parity_state_of(v))),
		cell_time(v->verified_us),
		kind_cell(o, v, v->n_missing),
		kind_cell(o, v, v->n_extra),
		kind_cell(o, v, v->n_changed),
		cell_filled(parity_reason(v, reason)),
		count_cell(v, parity_differing(v)),
		cell_bool(v->is_running),
	};

	_Static_assert(N_OF(cells) == N_OF(summary_columns),
		       "one cell a column");
	output_row(o, cells);
}

void reconcile_put_summary(struct output *o,
			   const Synod__Admin__OverviewResponse *all)
{
	struct reconcile_tables t = {0};

	for (size_t i = 0; all && i < all->n_syncs; i++)
		reconcile_add_tables(&t, all->syncs[i]);
	const bool is_table = output_is_table(o);
	const size_t n = is_table && t.n > SUMMARY_ROWS ? SUMMARY_ROWS : t.n;
	char others[HEALTH_TEXT_MAX] = "";

	reconcile_sort(&t);
	output_aside_begin(o, "verification", summary_columns,
			   N_OF(summary_columns));
	for (size_t i = 0; i < n; i++)
		put_summary_row(o, &t.list[i]);
	output_aside_end(o);
	if (n < t.n) {
		reconcile_count_states(t.list + n, t.n - n, others,
				       sizeof others);
		(void)fprintf(o->file,
			      "and %zu more (%s): synodctl verify status\n",
			      t.n - n, others);
	}
	if (is_table && n > 0)
		(void)fputc('\n', o->file);
	free(t.list);
}

/* -- the command ----------------------------------------------------------- */

static void put_schedule(FILE *out, const Synod__Admin__SyncInfo *sync)
{
	const Synod__Admin__SyncVerification *v = sync->verification;
	char every[OUTPUT_TEXT_MAX];

	output_put_duration(v->every_us, every);
	(void)fprintf(
		out,
		"sync     %s   %s%s%s   repair: %s   at most %u%% of a database's time%s%s%s\n",
		sync->name, v->every_us ? "every " : "reconcile: off",
		v->every_us ? every : "",
		v->every_us && v->is_adaptive ? " or longer" : "", v->repair,
		v->share_percent, v->window[0] ? ", " : "", v->window,
		v->window[0] ? " UTC" : "");
}

static void show_status(struct output *o, const struct reconcile_tables *t)
{
	output_begin(o, columns, N_OF(columns));
	for (size_t i = 0; output_is_table(o) && i < t->n; i++) {
		if (i == 0 || t->list[i].sync != t->list[i - 1].sync)
			put_schedule(o->file, t->list[i].sync);
		if (i + 1 == t->n)
			(void)fputc('\n', o->file);
	}
	for (size_t i = 0; i < t->n; i++)
		put_table_state(o, &t->list[i], 0);
	output_flush(o);
}

static int draw_reconcile_status(struct ctl *c)
{
	struct reconcile_scope s;
	const int rc = reconcile_scope_read(c, &s);

	if (rc == 0)
		show_status(&c->output, &s.tables);
	if (rc == 0 && s.tables.n == 0)
		ctl_note(c, "there are no tables to verify");
	reconcile_scope_clear(&s);
	return rc;
}

static int run_verify_status(struct ctl *c)
{
	return watch_run(c, draw_reconcile_status);
}

static const struct ctl_flag flags[] = {
	OPTION_TEXT("table", 0, "T", table, "only this table"),
	OPTION_WATCH,
	{0},
};

const struct ctl_command command_verify_status = {
	.noun = "verify",
	.verb = "status",
	.former = {"reconcile", "status"},
	.args = "[SYNC]",
	.summary = "show the last verification of each table",
	.when = "This command shows recorded results and reads no database. "
		"To verify now, use `verify run`.",
	.detail =
		"STATE is equal, differs, partial (no differences, "
		"but rows or sides were skipped, or a mirror lacks a column or unique constraint), "
		"pending (not verified yet), unverifiable, paused, "
		"off or not_synced; "
		"REASON explains it. "
		"MISSING counts rows that are on the first side but not on another, "
		"EXTRA rows that are not on the first side, "
		"and CHANGED rows with different values. "
		"This command does not query the databases.",
	.flags = flags,
	.examples = {"synodctl verify status",
		     "synodctl verify status stock --watch"},
	.risk = RISK_READ,
	.args_max = 1,
	.role = ROLE_VIEWER,
	.route = {.method = "GET", .path = "/verifications", .args = "sync?"},
	.result = {.rows = {&shape_table_verification}},
	.group = GROUP_VERIFY,
	.order = 250,
	.run = run_verify_status,
};

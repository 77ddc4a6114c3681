/* synodctl sync list, show and lag: what is kept in step, and how well. */
#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "node/config/value.h"
#include "node/ctl/alerts.h"
#include "node/ctl/command.h"
#include "node/ctl/delivery.h"
#include "node/ctl/flag.h"
#include "node/ctl/health.h"
#include "node/ctl/overview.h"
#include "node/ctl/reconcile/reconcile.h"
#include "node/ctl/sync_mode.h"
#include "node/ctl/watch.h"
#include "node/ctl/work.h"

static const struct ctl_flag watch_flags[] = {
	OPTION_WATCH,
	{0},
};

/* -- list ------------------------------------------------------------------ */

static int draw_list(struct ctl *c)
{
	struct overview o;
	int rc = overview_ask(c, OVERVIEW_EVERYONE, &o);
	if (rc == 0) {
		output_begin(&c->output, work_sync_columns,
			     work_n_sync_columns);
		for (size_t i = 0; i < o.all->n_syncs; i++)
			work_sync_row(&c->output, o.all->syncs[i]);
		output_flush(&c->output);
		if (o.all->n_syncs == 0)
			ctl_note(c, "no syncs are defined; create a definition "
				    "with synodctl config new");
	}
	overview_clear(&o);
	return rc;
}

static int run_sync_list(struct ctl *c)
{
	return watch_run(c, draw_list);
}

const struct ctl_command command_sync_list = {
	.noun = "sync",
	.verb = "list",
	.args = "",
	.summary = "list the syncs with their state and lag",
	.detail = "LAG is the time from the commit in the source to the commit "
		  "in the target. NODES are the nodes that run its tasks, "
		  "CONFLICTS is the number of open conflicts that need a "
		  "manual decision, and DLQ the number of dead letters. STATE "
		  "is loading during the initial load, resynchronizing "
		  "(`" WORK_STATE_HEALING "` in JSON and tsv) "
		  "after a lost replication position, "
		  "gap until that resynchronization can proceed, and shadow "
		  "while "
		  "changes are only checked and not written.",
	.flags = watch_flags,
	.examples = {"synodctl sync list",
		     "synodctl sync list -o wide --watch"},
	.risk = RISK_READ,
	.role = ROLE_VIEWER,
	.route = {.method = "GET", .path = "/syncs"},
	.result = {.rows = {&shape_sync}},
	.group = GROUP_SYNC,
	.order = 50,
	.run = run_sync_list,
};

/* -- show ------------------------------------------------------------------ */

static void put_progress(FILE *out, const Synod__Admin__SyncInfo *s)
{
	char text[WORK_PROGRESS_MAX];
	Synod__Admin__TableProgress p;
	for (size_t i = 0; i < s->n_tasks; i++) {
		const Synod__Admin__TaskInfo *t = s->tasks[i];
		if (work_loading(t, &p)) {
			work_put_progress(&p, text);
			fprintf(out, "loading  %s: %s\n", t->name, text);
		}
		if (work_healing(t, &p)) {
			work_put_progress(&p, text);
			fprintf(out, "resync   %s: table %s: %s\n", t->name,
				t->table_healing, text);
		}
	}
}

static void put_waiting(FILE *out, const Synod__Admin__TableInfo *t)
{
	struct health_problem p;

	for (size_t i = 0; i < t->n_waiting; i++) {
		health_tell_column(t, t->waiting[i], &p);
		(void)fprintf(out, "waiting  %s\n", p.text);
	}
}

static void put_task_notes(FILE *out, const Synod__Admin__SyncInfo *s)
{
	for (size_t i = 0; i < s->n_tasks; i++) {
		const Synod__Admin__TaskInfo *t = s->tasks[i];

		if (t->stuck_us)
			fprintf(out, "stuck    %s for %llu s in phase %s: %s\n",
				t->name,
				(unsigned long long)(t->stuck_us / 1000000),
				t->phase, t->phase_doing);
		if (t->pinned_node[0])
			fprintf(out, "pinned   %s to %s\n", t->name,
				t->pinned_node);
		else if (t->placement[0] &&
			 (t->zone[0] || strcmp(t->placement, "balance") != 0))
			(void)fprintf(out, "placed   %s on %s: %s\n", t->name,
				      t->node, t->placement_text);
	}
}

static void put_batches(FILE *out, const Synod__Admin__BatchInfo *b)
{
	char every[CONFIG_VALUE_TEXT_MAX], next[OUTPUT_TEXT_MAX];

	if (!b)
		return;
	config_value_put_duration(b->every_ms, every);
	output_put_raw(COLUMN_TIME, (uint64_t)b->next_us, next);
	(void)fprintf(out, "batches  every %s%s%s%s; the next is due at %s\n",
		      every, b->window[0] ? ", " : "", b->window,
		      b->window[0] ? " UTC" : "", next);
}

static const struct column batch_columns[] = {
	{"every_s", NULL, COLUMN_SECONDS, 0},
	{"window", NULL, COLUMN_TEXT, 0},
	{"next", NULL, COLUMN_TIME, 0},
};
SHAPE(batch_schedule, batch_columns);

static void put_batches_aside(struct output *o,
			      const Synod__Admin__BatchInfo *b)
{
	if (!b || output_is_table(o))
		return;
	const struct cell cells[] = {cell_number(b->every_ms * UINT64_C(1000)),
				     cell_filled(b->window),
				     cell_time(b->next_us)};

	output_aside_begin(o, "batches", batch_columns, N_OF(batch_columns));
	output_row(o, cells);
	output_aside_end(o);
}

static void put_sync_head(FILE *out, const Synod__Admin__SyncInfo *s)
{
	fprintf(out, "sync     %s   %s   %s\n", s->name, s->sides,
		output_state_word(sync_mode_state(s)));
	sync_mode_put_head(out, s);
	if (s->is_two_way)
		fprintf(out,
			"policy   %s   %llu conflict%s, %llu open   %llu dead "
			"letter%s\n",
			s->policy, (unsigned long long)s->conflicts,
			phrase_s(s->conflicts),
			(unsigned long long)s->conflicts_open,
			(unsigned long long)s->letters, phrase_s(s->letters));
	else
		fprintf(out, "dlq      %llu\n", (unsigned long long)s->letters);
	put_batches(out, s->batches);
	if (s->held_for[0])
		(void)fprintf(out, "held     for a job of %s\n", s->held_for);
	put_progress(out, s);
	put_task_notes(out, s);
	for (size_t i = 0; i < s->n_tables; i++)
		put_waiting(out, s->tables[i]);
	if (s->problem[0])
		fprintf(out, "problem  %s\n", s->problem);
	if (s->hint[0])
		fprintf(out, "next     %s\n", s->hint);
	fputc('\n', out);
}

static void put_tables(struct output *o, const Synod__Admin__SyncInfo *s)
{
	output_aside_begin(o, "tables", work_table_columns,
			   work_n_table_columns);
	for (size_t i = 0; i < s->n_tables; i++)
		work_table_row(o, s->tables[i]);
	output_aside_end(o);
}

static void put_verification(struct output *o, const Synod__Admin__SyncInfo *s)
{
	struct reconcile_tables t = {0};

	reconcile_add_tables(&t, s);
	if (output_is_table(o) && t.n)
		fputc('\n', o->file);
	reconcile_put_tables(o, "verification", &t, 0);
	free(t.list);
}

static void show_sync(struct output *o, const Synod__Admin__SyncInfo *s)
{
	output_begin(o, work_task_columns, work_n_task_columns);
	if (output_is_table(o))
		put_sync_head(o->file, s);
	output_aside_begin(o, "sync", work_sync_columns, work_n_sync_columns);
	if (!output_is_table(o))
		work_sync_row(o, s);
	output_aside_end(o);
	for (size_t i = 0; i < s->n_tasks; i++)
		work_task_row(o, s->tasks[i]);
	output_flush(o);
	if (output_is_table(o))
		fputc('\n', o->file);
	put_tables(o, s);
	flag_put_aside(o, s);
	sync_mode_put_aside(o, s);
	sync_mode_put_dry_run(o, s);
	put_verification(o, s);
	alerts_put_tables(o, s);
	delivery_put_tables(o, s);
	put_batches_aside(o, s->batches);
}

static int draw_show(struct ctl *c)
{
	struct overview o;
	int rc = overview_ask(c, OVERVIEW_EVERYONE, &o);
	if (rc == 0) {
		const Synod__Admin__SyncInfo *s = overview_sync(&o, c->args[0]);
		if (s)
			show_sync(&c->output, s);
		else
			rc = overview_no_sync(c, &o, c->args[0]);
	}
	overview_clear(&o);
	return rc;
}

static int run_sync_show(struct ctl *c)
{
	/* Its tables are no rows: jsonl must carry them too. */
	c->output.has_whole_lines = true;
	return watch_run(c, draw_show);
}

static const struct result_member sync_show_summary[] = {
	{.name = "sync", .rows = {&shape_sync}},
	{.name = "tables", .rows = {&shape_table}},
	{.name = "verification", .rows = {&shape_table_verification}},
	{.name = "batches", .rows = {&shape_batch_schedule}},
	{.name = "flags", .rows = {&shape_flag}},
	{.name = "mode", .rows = {&shape_sync_mode}},
	{.name = "dry_run", .rows = {&shape_dry_run}},
	{.name = "breakers", .rows = {&shape_breaker}},
	{.name = "alerts", .rows = {&shape_alert}},
	{.name = "webhooks", .rows = {&shape_webhook}},
	{.name = "backlogs", .rows = {&shape_backlog}},
	{.name = "key_indexes", .rows = {&shape_key_index}},
	{.name = "notices", .rows = {&shape_notice}},
	{.name = "schema_notes", .rows = {&shape_schema_note}},
	{.name = "schema_states", .rows = {&shape_schema_state}},
	{0},
};

const struct ctl_command command_sync_show = {
	.noun = "sync",
	.verb = "show",
	.args = "NAME",
	.summary = "show the tasks, tables and fields of a sync",
	.detail =
		"A capture task reads from a connection and an apply task "
		"writes to one. EPOCH is the log index at which the task was "
		"assigned to its node, and BEHIND is the number of log entries "
		"that it has not processed yet. A table's STATE is `followed` "
		"during normal replication (Synod follows its changes); during "
		"an initial load or a "
		"resynchronization, PROGRESS shows how far it is. A task that "
		"makes no progress for 5 seconds is stalled and gets an extra "
		"line with its phase. A table whose schema change is "
		"unfinished is listed with its SCHEMA STATE and what it waits "
		"for (`schema_states` in JSON). The tsv output has one line "
		"per task.",
	.flags = watch_flags,
	.examples = {"synodctl sync show stock",
		     "synodctl sync show stock -o tsv --no-headers"},
	.risk = RISK_READ,
	.args_max = 1,
	.without_args = "missing argument NAME; see synodctl sync list",
	.role = ROLE_VIEWER,
	.route = {.method = "GET", .path = "/syncs/{name}", .args = "name"},
	.result = {.rows = {&shape_task}, .summary = sync_show_summary},
	.group = GROUP_SYNC,
	.task = "See the tables and tasks of one sync",
	.order = 60,
	.run = run_sync_show,
};

/* -- lag ------------------------------------------------------------------- */

static const struct column lag_columns[] = {
	{"name", "TASK", COLUMN_TEXT, 0},
	{"sync", "SYNC", COLUMN_TEXT, 0},
	{"connection", "TARGET", COLUMN_TEXT, 0},
	{"state", "STATE", COLUMN_TEXT, COLUMN_IS_STATE},
	{"behind", "BEHIND", COLUMN_NUMBER, 0},
	{"lag_p50_s", "LAG-P50", COLUMN_SECONDS, 0},
	{"lag_p99_s", "P99", COLUMN_SECONDS, 0},
	{"changes_per_s", "CHANGES/S", COLUMN_RATE, 0},
};
SHAPE(lag, lag_columns);

static void put_lag(struct output *o, const Synod__Admin__TaskInfo *t)
{
	struct cell cells[] = {
		cell_text(t->name),       cell_text(t->sync),
		cell_text(t->connection), cell_text(t->state),
		cell_number(t->behind),   cell_some(t->lag_p50_us),
		cell_some(t->lag_p99_us), cell_rate(t->per_second),
	};
	output_row(o, cells);
}

static int draw_lag(struct ctl *c)
{
	struct overview o;
	const char *only = c->n_args > 0 ? c->args[0] : NULL;
	int rc = overview_ask(c, OVERVIEW_EVERYONE, &o);
	if (rc == 0 && only && !overview_sync(&o, only))
		rc = overview_no_sync(c, &o, only);
	if (rc == 0) {
		output_begin(&c->output, lag_columns, N_OF(lag_columns));
		for (size_t i = 0; i < o.all->n_tasks; i++) {
			const Synod__Admin__TaskInfo *t = o.all->tasks[i];
			if (strcmp(t->kind, "apply") == 0 &&
			    (!only || strcmp(t->sync, only) == 0))
				put_lag(&c->output, t);
		}
		output_flush(&c->output);
	}
	overview_clear(&o);
	return rc;
}

static int run_lag(struct ctl *c)
{
	return watch_run(c, draw_lag);
}

const struct ctl_command command_sync_lag = {
	.noun = "sync",
	.verb = "lag",
	.args = "[NAME]",
	.summary = "show the replication lag of each target",
	.flags = watch_flags,
	.examples = {"synodctl sync lag", "synodctl sync lag stock --watch"},
	.risk = RISK_READ,
	.args_max = 1,
	.role = ROLE_VIEWER,
	.route = {.method = "GET", .path = "/lag", .args = "name?"},
	.result = {.rows = {&shape_lag}},
	.group = GROUP_SYNC,
	.order = 70,
	.run = run_lag,
};

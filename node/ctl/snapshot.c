/* synodctl sync snapshot, and snapshot list, wait and cancel. A snapshot is in
 * the replicated state, so any node can be asked how far it is. */
#include <inttypes.h>
#include <string.h>

#include "base/phrase.h"
#include "node/ctl/act.h"
#include "node/ctl/command.h"
#include "node/ctl/reconcile/reconcile.h"

#define WITHOUT_ID "missing argument ID; see synodctl snapshot list"

enum {
	POLL_FIRST_MS = 20,
	POLL_MAX_MS = 500,
	FIND_TRIES = 4,
	/* For so long no node may answer, or know the snapshot. */
	PATIENCE_MS = 60 * 1000,
};

/* -- rows ------------------------------------------------------------------ */
static const struct column snapshot_columns[] = {
	{"id", "ID", COLUMN_NUMBER, 0},
	{"sync", "SYNC", COLUMN_TEXT, 0},
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"to", "TO", COLUMN_TEXT, 0},
	{"state", "STATE", COLUMN_TEXT, COLUMN_IS_STATE},
	{"rows", "ROWS", COLUMN_NUMBER, 0},
	{"percent", "PERCENT", COLUMN_NUMBER, COLUMN_IS_SPARSE},
	{"by", "BY", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"started", "STARTED", COLUMN_TIME, 0},
	{"ended", "ENDED", COLUMN_TIME, COLUMN_IS_WIDE},
	{"where", "WHERE", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"problem", "PROBLEM", COLUMN_TEXT, COLUMN_IS_SPARSE | COLUMN_IS_LONG},
};
SHAPE(snapshot, snapshot_columns);

static bool is_state(const Synod__Admin__SnapshotInfo *s, const char *state)
{
	return strcmp(s->state, state) == 0;
}

static bool is_reading(const Synod__Admin__SnapshotInfo *s)
{
	return is_state(s, "waiting") || is_state(s, "running");
}

/* Of the table that was scanned; 0: unknown. The estimate may be too low. */
static uint64_t percent_of(const Synod__Admin__SnapshotInfo *s)
{
	if (!is_reading(s) || s->n_estimate == 0)
		return 0;
	return s->n_scanned < s->n_estimate ? s->n_scanned * 100 / s->n_estimate
					    : 99;
}

static void put_snapshots(struct ctl *c,
			  const Synod__Admin__SnapshotResponse *r)
{
	output_begin(&c->output, snapshot_columns, N_OF(snapshot_columns));
	for (size_t i = 0; i < r->n_snapshots; i++) {
		const Synod__Admin__SnapshotInfo *s = r->snapshots[i];
		const struct cell cells[] = {
			cell_number(s->id),       cell_filled(s->sync),
			cell_filled(s->table),    cell_filled(s->target),
			cell_text(s->state),      cell_number(s->n_rows),
			cell_some(percent_of(s)), cell_filled(s->author),
			cell_time(s->started_us), cell_time(s->ended_us),
			cell_filled(s->where),    cell_filled(s->problem),
		};

		_Static_assert(N_OF(cells) == N_OF(snapshot_columns),
			       "one a column");
		output_row(&c->output, cells);
	}
}

/* -- waiting --------------------------------------------------------------- */
struct waiter {
	struct ctl *c;
	struct stop stop;
	uint64_t id;
	int64_t wait_ms; /* 0: only until a node knows the snapshot */
	struct link_answer answer;
	Synod__Admin__Response *known; /* the last answer that had it */
	bool is_shown;                 /* a progress line is on the terminal */
	char problem[CTL_LINE_MAX];    /* the last one that was noted */
	char hint[LINK_HINT_MAX];
};

/* The first table that is not done yet; NULL: all are. */
static const Synod__Admin__SnapshotInfo *find_pending(const struct waiter *w)
{
	const Synod__Admin__SnapshotResponse *r = w->known->snapshot;

	for (size_t i = 0; i < r->n_snapshots; i++)
		if (is_reading(r->snapshots[i]))
			return r->snapshots[i];
	for (size_t i = 0; i < r->n_snapshots; i++)
		if (is_state(r->snapshots[i], "delivering"))
			return r->snapshots[i];
	return NULL;
}

static void show_progress(struct waiter *w, const Synod__Admin__SnapshotInfo *s)
{
	const struct ctl_world *world = w->c->world;
	char line[CTL_LINE_MAX] = "";

	if (!world->is_in_tty || w->c->options.is_quiet) {
		phrase_add(line, sizeof line, "%s", s->problem);
		if (line[0] && strcmp(line, w->problem) != 0)
			ctl_note(w->c, "%s: %s", s->table, line);
		memcpy(w->problem, line, sizeof line);
		return;
	}
	phrase_add(line, sizeof line,
		   "snapshot %" PRIu64 ", %s: %s, %" PRIu64 " rows", s->id,
		   s->table, s->state, s->n_rows);
	if (percent_of(s))
		phrase_add(line, sizeof line, " (%" PRIu64 "%%)",
			   percent_of(s));
	if (s->problem[0])
		phrase_add(line, sizeof line, "; %s", s->problem);
	(void)fprintf(world->err, "\r\033[K%.*s",
		      world->width ? (int)world->width - 1 : CTL_LINE_MAX,
		      line);
	(void)fflush(world->err);
	w->is_shown = true;
}

/* 1: w->known is new; 0: ask again; or the negative exit code. */
static int ask_progress(struct waiter *w)
{
	struct ctl *c = w->c;
	Synod__Admin__SnapshotRequest body;

	synod__admin__snapshot_request__init(&body);
	body.id = w->id;
	link_answer_clear(&w->answer);
	if (link_call_any(&c->link, &body.base, (int)c->options.timeout_ms,
			  &w->answer)) {
		if (!w->answer.is_local && !w->answer.is_declined)
			return -ctl_fail(c, &w->answer.e, w->answer.hint);
		link_forgive(&c->link);
		c->link.current = (c->link.current + 1) % c->link.n_ends;
		return 0;
	}
	if (w->answer.response->body_case !=
	    SYNOD__ADMIN__RESPONSE__BODY_SNAPSHOT)
		return -ctl_fail_answer(c, "a list of snapshots");
	if (w->answer.response->snapshot->n_snapshots == 0)
		return 0;
	synod__admin__response__free_unpacked(w->known, NULL);
	w->known = w->answer.response;
	w->answer.response = NULL;
	return 1;
}

/* 0: there is no more to wait for, or no more time. */
static int poll_snapshot(struct waiter *w)
{
	const int64_t began_ms = reconcile_steady_ms();
	int64_t heard_ms = began_ms;

	for (int64_t ms = POLL_FIRST_MS;; ms += ms < POLL_MAX_MS ? ms / 4 : 0) {
		const int rc = ask_progress(w);
		const int64_t now_ms = reconcile_steady_ms();

		if (rc < 0)
			return -rc;
		if (rc > 0 && (!w->wait_ms || !find_pending(w)))
			return 0;
		if (rc > 0) {
			heard_ms = now_ms;
			show_progress(w, find_pending(w));
		}
		if (now_ms - heard_ms > PATIENCE_MS ||
		    (w->wait_ms && now_ms - began_ms > w->wait_ms) ||
		    stop_wait(&w->stop, ms))
			return 0;
	}
}

static int judge_snapshot(struct waiter *w)
{
	if (w->known)
		put_snapshots(w->c, w->known->snapshot);
	if (!w->known || (w->wait_ms && find_pending(w)))
		return ctl_pending(
			w->c, w->hint,
			"snapshot %" PRIu64
			" has not finished and continues in the cluster",
			w->id);
	for (size_t i = 0; i < w->known->snapshot->n_snapshots; i++) {
		const Synod__Admin__SnapshotInfo *s =
			w->known->snapshot->snapshots[i];

		if (is_state(s, "failed") || is_state(s, "cancelled"))
			return ctl_error(
				w->c, ERR_REFUSED, "synodctl snapshot list",
				"the snapshot of table %s %s%s", s->table,
				s->problem[0] ? "failed: " : "was cancelled",
				s->problem);
	}
	if (!w->wait_ms && find_pending(w))
		ctl_note(w->c,
			 "the snapshot runs in the cluster; to follow it: %s",
			 w->hint);
	return EXIT_DONE;
}

/* first sets the ID, or fails with an exit code. */
static int follow_snapshot(struct ctl *c, int64_t wait_ms,
			   int (*first)(struct waiter *w))
{
	struct waiter w = {.c = c, .wait_ms = wait_ms};
	struct err e = {0};

	if (stop_begin(&w.stop, &e))
		return ctl_fail(c, &e, NULL);
	int rc = first(&w);

	phrase_add(w.hint, sizeof w.hint, "synodctl snapshot wait %" PRIu64,
		   w.id);
	if (rc == 0)
		rc = poll_snapshot(&w);
	if (w.is_shown)
		(void)fputs("\r\033[K", c->world->err);
	if (rc == 0)
		rc = judge_snapshot(&w);
	link_answer_clear(&w.answer);
	synod__admin__response__free_unpacked(w.known, NULL);
	stop_end(&w.stop);
	return rc;
}

/* -- sync snapshot --------------------------------------------------------- */
static int request_snapshot(struct waiter *w)
{
	struct ctl *c = w->c;
	Synod__Admin__SnapshotRequest body;
	const struct ctl_options *o = &c->options;
	char *tables[CTL_TEXTS_MAX], *wheres[CTL_TEXTS_MAX];

	synod__admin__snapshot_request__init(&body);
	for (; body.n_tables < o->tables.n; body.n_tables++)
		tables[body.n_tables] = ctl_text(o->tables.list[body.n_tables]);
	for (; body.n_where < o->wheres.n; body.n_where++)
		wheres[body.n_where] = ctl_text(o->wheres.list[body.n_where]);
	body.action = SYNOD__ADMIN__SNAPSHOT_REQUEST__ACTION__START;
	body.sync = c->args[0];
	body.tables = tables;
	body.where = wheres;
	body.target = ctl_text(o->to);
	const int rc = act_ask(c, &body.base);

	if (rc == 0)
		w->id = c->response->done->index;
	return rc;
}

static int run_sync_snapshot(struct ctl *c)
{
	if (c->options.tables.n == 0)
		return ctl_usage(c, "specify the table with --table T");
	return follow_snapshot(c, c->options.wait_ms, request_snapshot);
}

static const struct ctl_flag start_flags[] = {
	OPTION_TEXTS("table", 0, "T", tables,
		     "table to read; "
		     "repeat it for more, which are read in that order"),
	OPTION_TEXTS(
		"where", 0, "CONDITION", wheres,
		"only rows that match; once for all tables, or once for each"),
	OPTION_TEXT("to", 0, "TARGET", to,
		    "the target that gets the rows, if the sync has several"),
	{.name = "wait",
	 .kind = FLAG_AGE,
	 .value = "TIME",
	 .preset = "24h",
	 .doc = "wait until the target has the rows, for at most TIME (default 24h)",
	 .offset = OPTION_AT(wait_ms)},
	{0},
};

const struct ctl_command command_sync_snapshot = {
	.noun = "sync",
	.verb = "snapshot",
	.args = "NAME",
	.summary = "send the current rows of tables to a target again",
	.when = "Use this command to send rows again to a broker or to files. "
		"To correct a database, use `repair run`, which writes only the rows that differ.",
	.detail =
		"Starts an incremental snapshot of one-way tables that have a key, "
		"and prints its ID. "
		"Changes keep flowing, and a row never replaces a newer change. "
		"The snapshot deletes nothing. "
		"It runs in the cluster, so it survives a failover and continues after Ctrl-C. "
		"With --wait, the exit codes are those of `snapshot wait`.",
	.flags = start_flags,
	.examples =
		{"synodctl sync snapshot shop --table orders --wait",
		 ("synodctl sync snapshot shop --table orders --where \"id < 5000\"")},
	.risk = RISK_SAFE,
	.args_max = 1,
	.without_args = "missing argument NAME; see synodctl sync list",
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/syncs/{name}/snapshot",
		  .args = "name"},
	.result = {.rows = {&shape_snapshot}},
	.group = GROUP_SYNC,
	.order = 170,
	.run = run_sync_snapshot,
};

/* -- snapshot list, wait and cancel ---------------------------------------- */
static int ask_snapshots(struct ctl *c, const char *sync, uint64_t id)
{
	Synod__Admin__SnapshotRequest body;
	const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_SNAPSHOT,
		.otherwise = "not a list of snapshots"};

	synod__admin__snapshot_request__init(&body);
	body.sync = ctl_text(sync);
	body.id = id;
	return ctl_ask(c, &body.base, &due);
}

static int run_snapshot_list(struct ctl *c)
{
	const int rc = ask_snapshots(c, c->n_args ? c->args[0] : NULL, 0);

	if (rc == 0)
		put_snapshots(c, c->response->snapshot);
	return rc;
}

const struct ctl_command command_snapshot_list = {
	.noun = "snapshot",
	.verb = "list",
	.args = "[SYNC]",
	.summary = "list incremental snapshots and their progress",
	.detail =
		"Shows one line for each table of a `sync snapshot`, oldest first. "
		"The last 200 that have ended are kept.",
	.examples = {"synodctl snapshot list", "synodctl snapshot list shop"},
	.risk = RISK_READ,
	.args_max = 1,
	.role = ROLE_OPERATOR,
	.route = {.method = "GET", .path = "/snapshots", .args = "sync?"},
	.result = {.rows = {&shape_snapshot}},
	.group = GROUP_SYNC,
	.order = 180,
	.run = run_snapshot_list,
};

/* The node's state may be a moment older than the request. */
static int find_snapshot(struct waiter *w)
{
	struct ctl *c = w->c;
	int rc = act_number(c, c->args[0], &w->id);

	for (int i = 0; rc == 0 && i < FIND_TRIES; i++) {
		rc = ask_snapshots(c, NULL, w->id);
		if (rc || c->response->snapshot->n_snapshots)
			return rc;
		if (c->response->snapshot->applied_index >= w->id ||
		    stop_wait(&w->stop, POLL_MAX_MS))
			break;
	}
	return rc ? rc
		  : ctl_error(c, ERR_NOTFOUND, "synodctl snapshot list",
			      "snapshot %" PRIu64 " does not exist", w->id);
}

static int run_snapshot_wait(struct ctl *c)
{
	return follow_snapshot(
		c, c->options.wait_ms ? c->options.wait_ms : INT64_MAX,
		find_snapshot);
}

static const struct ctl_flag wait_flags[] = {
	OPTION_AGE("wait", 0, "TIME", wait_ms,
		   "wait at most TIME (default: until it ends)"),
	{0},
};

const struct ctl_command command_snapshot_wait = {
	.noun = "snapshot",
	.verb = "wait",
	.args = "ID",
	.summary = "wait until the target has all rows of a snapshot",
	.detail =
		"Exits with 0 when it has, 1 if the snapshot failed or was cancelled, "
		"and 7 if the wait timed out or was interrupted.",
	.flags = wait_flags,
	.examples = {"synodctl snapshot wait 4711"},
	.risk = RISK_READ,
	.args_max = 1,
	.without_args = WITHOUT_ID,
	.role = ROLE_OPERATOR,
	.route = {.method = "GET",
		  .path = "/snapshots/{id}/result",
		  .args = "id"},
	.result = {.rows = {&shape_snapshot}},
	.group = GROUP_SYNC,
	.order = 190,
	.run = run_snapshot_wait,
};

static int run_snapshot_cancel(struct ctl *c)
{
	Synod__Admin__SnapshotRequest body;

	synod__admin__snapshot_request__init(&body);
	const int rc = act_number(c, c->args[0], &body.id);

	body.action = SYNOD__ADMIN__SNAPSHOT_REQUEST__ACTION__CANCEL;
	return rc ? rc : act_run(c, &body.base, c->args[0], "cancelled");
}

const struct ctl_command command_snapshot_cancel = {
	.noun = "snapshot",
	.verb = "cancel",
	.args = "ID",
	.summary = "stop an incremental snapshot",
	.detail = "The target still gets the rows that were already read.",
	.examples = {"synodctl snapshot cancel 4711"},
	.risk = RISK_SAFE,
	.args_max = 1,
	.without_args = WITHOUT_ID,
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/snapshots/{id}/cancel",
		  .args = "id"},
	.result = {.rows = {&shape_action}},
	.group = GROUP_SYNC,
	.order = 200,
	.run = run_snapshot_cancel,
};

/* synodctl sync pause, resume, batch and move. */
#include <stdio.h>

#include "node/ctl/act.h"
#include "node/ctl/command.h"
#include "node/ctl/moves.h"

/* -- pause and resume ------------------------------------------------------ */

static int set_pause(struct ctl *c, bool is_paused)
{
	Synod__Admin__PauseRequest body;
	char name[2 * LIMIT_ADDRESS_BYTES];
	const char *table = c->options.table;
	synod__admin__pause_request__init(&body);
	body.sync = c->args[0];
	body.table = ctl_text(table);
	body.is_paused = is_paused;
	body.reason = ctl_text(c->options.reason);
	body.winner = ctl_text(c->options.winner);
	body.merges = c->options.is_merge;
	snprintf(name, sizeof name, "%.64s%s%.255s", c->args[0],
		 table ? "/" : "", table ? table : "");
	return act_run(c, &body.base, name, is_paused ? "paused" : "resumed");
}

/* Before somebody is asked whether he is sure. */
static int check_sync_exists(struct ctl *c, const char *name)
{
	struct overview o = {0};
	int rc = overview_ask(c, OVERVIEW_ANYONE, &o);
	if (rc == 0 && !overview_sync(&o, name))
		rc = overview_no_sync(c, &o, name);
	overview_clear(&o);
	return rc;
}

static int run_pause(struct ctl *c)
{
	char effect[512];
	const char *name = c->args[0];
	int rc = check_sync_exists(c, name);
	if (rc)
		return rc;
	if (c->options.table)
		snprintf(effect, sizeof effect,
			 "Table %.80s of %.64s will not be replicated until "
			 "you resume it. Its changes are still captured and "
			 "queued in the change log.",
			 c->options.table, name);
	else
		snprintf(effect, sizeof effect,
			 "Nothing will be written to any side of %.64s until "
			 "you resume it. Changes are still captured and queued "
			 "in the change log.",
			 name);
	rc = ctl_confirm(c, effect);
	return rc ? rc : set_pause(c, true);
}

static int run_resume(struct ctl *c)
{
	if (c->options.winner && c->options.is_merge)
		return ctl_usage(
			c, "specify either --winner or --merge, not both");
	if (c->options.table)
		act_preview_resume(c, c->args[0], c->options.table);
	return set_pause(c, false);
}

#define OPTION_TABLE OPTION_TEXT("table", 0, "T", table, "only this table")

static const struct ctl_flag pause_flags[] = {
	OPTION_TABLE,
	OPTION_TEXT("reason", 0, "TEXT", reason,
		    "reason to show in the status output"),
	{0},
};

static const struct ctl_flag resume_flags[] = {
	OPTION_TABLE,
	OPTION_TEXT("winner", 0, "CONNECTION", winner,
		    "decide a recovery: make all sides equal to this one"),
	OPTION_SWITCH(
		"merge", 0, is_merge,
		"decide a bidirectional recovery: keep the rows of all sides, as `recovery: auto` does"),
	{0},
};

const struct ctl_command command_sync_pause = {
	.noun = "sync",
	.verb = "pause",
	.args = "NAME",
	.summary = "pause replication of a sync or a table",
	.when = "This is the recommended way to stop writing for a while, because no change is skipped. "
		"To leave a table or a field to another job, use `flag set`.",
	.detail = "While a sync is paused, capture continues and the changes "
		  "accumulate in the change log, so the sources are not "
		  "affected. The same applies to a single table, while the "
		  "other tables continue. After you resume it, its changes are "
		  "written in order.",
	.flags = pause_flags,
	.examples = {"synodctl sync pause stock --reason \"Paris is being "
		     "repaired\"",
		     "synodctl sync pause stock --table items --yes"},
	.risk = RISK_DISRUPTIVE,
	.args_max = 1,
	.without_args = "missing argument NAME; see synodctl sync list",
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/syncs/{name}/pause",
		  .args = "name"},
	.result = {.rows = {&shape_action}},
	.group = GROUP_SYNC,
	.task = "Stop writing for a while",
	.order = 110,
	.run = run_pause,
};

const struct ctl_command command_sync_resume = {
	.noun = "sync",
	.verb = "resume",
	.args = "NAME",
	.summary = "resume a paused sync or table",
	.detail =
		"A sync with `recovery: ask` pauses when a source has gone back in time, "
		"or when two sides have lost their positions. "
		"It then needs --winner or --merge. "
		"Resuming a sync also ends the hold of a `sync wait --hold`, whose job then fails.",
	.flags = resume_flags,
	.examples = {"synodctl sync resume stock",
		     "synodctl sync resume stock --winner paris",
		     "synodctl sync resume stock --table items"},
	.risk = RISK_SAFE,
	.args_max = 1,
	.without_args = "missing argument NAME; see synodctl sync list",
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/syncs/{name}/resume",
		  .args = "name"},
	.result = {.rows = {&shape_action}},
	.group = GROUP_SYNC,
	.task = "Continue after a pause",
	.order = 120,
	.run = run_resume,
};

/* -- batch ----------------------------------------------------------------- */

static int run_batch(struct ctl *c)
{
	Synod__Admin__BatchRequest body;

	synod__admin__batch_request__init(&body);
	body.sync = c->args[0];
	return act_run(c, &body.base, c->args[0], "requested");
}

const struct ctl_command command_sync_batch = {
	.noun = "sync",
	.verb = "batch",
	.args = "NAME",
	.summary = "write the changes that wait for a sync's next batch now",
	.detail = "The batch starts at once, even outside `batch_window`, and "
		  "has the changes that were captured so far. The command does "
		  "not wait for it, and the schedule does not change.",
	.examples = {"synodctl sync batch warehouse"},
	.risk = RISK_SAFE,
	.args_max = 1,
	.without_args = "missing argument NAME; see synodctl sync list",
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/syncs/{name}/batch",
		  .args = "name"},
	.result = {.rows = {&shape_action}},
	.group = GROUP_SYNC,
	.order = 150,
	.run = run_batch,
};

/* -- move ------------------------------------------------------------------ */

static int move_task(struct ctl *c, struct moves *m)
{
	Synod__Admin__MoveRequest body;

	synod__admin__move_request__init(&body);
	body.task = c->args[0];
	body.node = ctl_text(c->options.to);
	if (strcmp(m->list[0].from, c->options.to) == 0)
		return act_run(c, &body.base, c->args[0], "pinned");
	int rc = act_ask(c, &body.base);
	if (rc)
		return rc;
	moves_output(c, m);
	output_summary_number(&c->output, "index", c->response->done->index);
	if (m->has_stop)
		return moves_wait(c, m);
	moves_put_expected(c, m);
	return 0;
}

static int unpin_task(struct ctl *c)
{
	Synod__Admin__MoveRequest body;

	if (c->options.to)
		return ctl_usage(c, "specify either --to or --unpin, not both");
	synod__admin__move_request__init(&body);
	body.task = c->args[0];
	body.unpins = true;
	return act_run(c, &body.base, c->args[0], "unpinned");
}

static int run_move(struct ctl *c)
{
	struct moves m;
	struct overview o = {0};
	char effect[512];
	if (c->options.is_unpin)
		return unpin_task(c);
	if (!c->options.to)
		return ctl_usage(c, "specify the destination with --to NODE, "
				    "or use --unpin");
	int rc = moves_begin(c, &m);
	if (rc == 0)
		rc = overview_ask(c, OVERVIEW_ANYONE, &o);
	const Synod__Admin__TaskInfo *t =
		rc == 0 ? overview_task(&o, c->args[0]) : NULL;
	if (rc == 0 && !t)
		rc = overview_no_task(c, &o, c->args[0]);
	if (rc == 0 && t) {
		m.to = c->options.to;
		moves_take_task(&m, t);
		if (strcmp(t->node, c->options.to) == 0)
			snprintf(effect, sizeof effect,
				 "%.160s already runs on %.64s and will be "
				 "pinned there without interruption.",
				 t->name, t->node);
		else
			snprintf(effect, sizeof effect,
				 "%.160s will move from %.64s to %.64s and "
				 "pause briefly; no data is lost.",
				 t->name, t->node[0] ? t->node : "(unassigned)",
				 c->options.to);
		rc = ctl_confirm(c, effect);
	}
	if (rc == 0)
		rc = move_task(c, &m);
	overview_clear(&o);
	moves_end(&m);
	return rc;
}

static const struct ctl_flag move_flags[] = {
	OPTION_TEXT("to", 0, "NODE", to, "node to move the task to"),
	OPTION_SWITCH("unpin", 0, is_unpin,
		      "leave the task where it is, and allow the balancer to "
		      "move it again"),
	{.name = "wait",
	 .kind = FLAG_DURATION,
	 .value = "TIME",
	 .preset = "60s",
	 .doc = "wait until the task runs there, for at most TIME (default "
		"60s)",
	 .offset = OPTION_AT(wait_ms)},
	{0},
};

const struct ctl_command command_sync_move = {
	.noun = "sync",
	.verb = "move",
	.args = "TASK",
	.summary = "move a task to another node and pin it there",
	.detail = "The task stays pinned until you use --unpin, move it again "
		  "or remove the node. While that node is down, drained, full "
		  "or unable to reach the connection, the task runs elsewhere, "
		  "and it returns afterwards. `synodctl sync show NAME` lists "
		  "the tasks and their pins.",
	.flags = move_flags,
	.examples = {"synodctl sync move stock/paris/apply --to n2",
		     "synodctl sync move berlin/capture --to n3 --wait --yes",
		     "synodctl sync move berlin/capture --unpin"},
	.risk = RISK_DISRUPTIVE,
	.args_max = 1,
	.without_args = "missing argument TASK; see synodctl sync show SYNC",
	.role = ROLE_OPERATOR,
	.route = {.method = "POST", .path = "/tasks/move", .args = "task"},
	.result = {.rows = {&shape_action, &shape_task_move},
		   .summary = moves_summary},
	.group = GROUP_SYNC,
	.order = 160,
	.run = run_move,
};

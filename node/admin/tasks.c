#include <stdio.h>
#include <string.h>

#include "base/phrase.h"
#include "base/shell.h"
#include "cluster/core/control/command.h"
#include "node/admin/admin.h"
#include "node/evolution/evolution.h"
#include "proto/batching.h"
#include "proto/level.h"

/* A table that was paused by itself stays so when its sync goes on. */
static const char *find_paused_table(struct admin *admin,
				     const Synod__Definition__Sync *sync)
{
	const struct tasks *tasks = &admin->run->runner.view->tasks;

	for (size_t i = 0; i < sync->n_tables; i++)
		if (tasks_pause_of(tasks, sync->id, sync->tables[i]->id))
			return sync->tables[i]->name;
	return NULL;
}

static bool is_captured(struct admin *admin,
			const Synod__Definition__Sync *sync,
			const Synod__Definition__Table *table)
{
	const struct tasks_pause *p = tasks_pause_of(
		&admin->run->runner.view->tasks, sync->id, table->id);

	return admin->ground->members.level >= LEVEL_COMPLETE_LOG &&
	       !(p && p->blind);
}

/* The waiting values may be those of another column. */
static bool refuse_resume(struct door_request *request,
			  const Synod__Definition__Table *table)
{
	const Synod__Definition__Column *c = reshaping_find_assumed(table);
	char text[256], hint[64];

	if (!c)
		return false;
	(void)snprintf(text, sizeof text,
		       "column %.64s of %.100s is new or was renamed; "
		       "decide that first",
		       c->name, table->name);
	(void)snprintf(hint, sizeof hint, "synodctl schema show %u", table->id);
	admin_refuse(request, ERR_REFUSED, text, hint);
	return true;
}

/* Adds an operator's decision on a recovery, which the state machine checks.
 * Returns false after a refusal. */
static bool add_decision(struct admin *admin, struct door_request *request,
			 const Synod__Admin__PauseRequest *in,
			 Synod__Command__Pause *body)
{
	if (!in->winner[0] && !in->merges)
		return true;
	if (in->is_paused || in->table[0] ||
	    admin->ground->members.level < LEVEL_RECOVERY) {
		admin_refuse(
			request, ERR_INVALID,
			"--winner and --merge only resume a whole sync that waits for a decision on its recovery",
			"synodctl status");
		return false;
	}
	const Synod__Definition__Connection *winner =
		in->winner[0]
			? admin_find_connection(admin, request, in->winner)
			: NULL;

	body->winner_id = winner ? winner->id : 0;
	body->merges = in->merges;
	return winner || !in->winner[0];
}

static void describe_decision(const Synod__Definition__Sync *sync,
			      const Synod__Admin__PauseRequest *in, char *text,
			      size_t cap)
{
	if (in->merges)
		phrase_add(
			text, cap,
			"; its sides are being merged, and the conflict journal keeps the rows that are replaced");
	else if (in->winner[0])
		phrase_add(text, cap,
			   "; %s wins, so the %s are being made equal to it, "
			   "and the %s journal keeps the rows that they lose",
			   in->winner,
			   sync->is_two_way ? "other sides" : "targets",
			   sync->is_two_way ? "conflict" : "repair");
}

static void admin_pause(struct admin *admin, struct door_request *request,
			const Synod__Admin__Request *asked)
{
	const Synod__Admin__PauseRequest *in = asked->pause;
	const Synod__Definition__Sync *sync =
		admin_find_sync(admin, request, in->sync);
	const Synod__Definition__Table *table = NULL;
	Synod__Command__Pause body;
	char text[512];

	synod__command__pause__init(&body);
	if (!sync)
		return;
	if (in->table[0] &&
	    !(table = admin_find_table(sync, request, in->table)))
		return;
	if (table && !in->is_paused && refuse_resume(request, table))
		return;
	if (!add_decision(admin, request, in, &body))
		return;
	body.sync_id = sync->id;
	body.table_id = table ? table->id : 0;
	body.is_paused = in->is_paused;
	body.is_captured = table && is_captured(admin, sync, table);
	body.reason = in->reason;
	body.author = admin_author(admin, request);
	body.time_us = clock_wall_us(&admin->ground->clock);
	const char *left =
		table || in->is_paused ? NULL : find_paused_table(admin, sync);
	snprintf(text, sizeof(text), "%s%s%s is %s", in->sync,
		 table ? " table " : "", table ? in->table : "",
		 in->is_paused ? "paused" : "no longer paused");
	describe_decision(sync, in, text, sizeof text);
	if (left)
		phrase_add(
			text, sizeof text,
			"; a table is still paused: resume it with --table %s",
			SHELL_Q(left));
	admin_do(admin, request, &body.base, text, "synodctl sync list");
}

const struct request_type request_pause = {
	.body = SYNOD__ADMIN__REQUEST__BODY_PAUSE,
	.handle = admin_pause,
	.rules = {{.when = "is_paused",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE,
		   .fields = "sync table reason"},
		  {.role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE,
		   .fields = "sync table winner merges",
		   .name = "resume"}},
};

/* -- batch ----------------------------------------------------------------- */
static bool refuse_batch(struct admin *admin, struct door_request *request,
			 const Synod__Definition__Sync *sync)
{
	const bool has_fallback = sync->breaker && sync->breaker->fallback;
	char text[256], hint[256];

	if (!sync->batching && !has_fallback) {
		(void)snprintf(
			text, sizeof text,
			"sync %.64s has no batch_every, batch_window or breaker.fallback, "
			"so no change waits for a batch",
			sync->name);
		(void)snprintf(hint, sizeof hint, "synodctl sync lag %.160s",
			       SHELL_Q(sync->name));
	} else if (tasks_is_paused(&admin->run->runner.view->tasks, sync->id,
				   0)) {
		(void)snprintf(text, sizeof text, "sync %.64s is paused",
			       sync->name);
		(void)snprintf(hint, sizeof hint, "synodctl sync resume %.160s",
			       SHELL_Q(sync->name));
	} else {
		return false;
	}
	admin_refuse(request, ERR_REFUSED, text, hint);
	return true;
}

/* The request needs no state: a task that has not written what precedes it has
 * yet to read it. */
static void admin_batch(struct admin *admin, struct door_request *request,
			const Synod__Admin__Request *asked)
{
	const Synod__Definition__Sync *sync =
		admin_find_sync(admin, request, asked->batch->sync);
	Synod__Command__Event event;
	char what[256], text[256];

	if (!sync || refuse_batch(admin, request, sync))
		return;
	(void)snprintf(what, sizeof what, "%.100s requested a batch of %.64s",
		       admin_author(admin, request), sync->name);
	(void)snprintf(
		text, sizeof text,
		"requested a batch of %.64s; "
		"each target writes its waiting changes as soon as it is available",
		sync->name);
	synod__command__event__init(&event);
	event.type = command_text(BATCHING_REQUEST);
	event.sync = sync->name;
	event.text = what;
	event.time_us = clock_wall_us(&admin->ground->clock);
	admin_do(admin, request, &event.base, text, "synodctl sync list");
}

const struct request_type request_batch = {
	.body = SYNOD__ADMIN__REQUEST__BODY_BATCH,
	.handle = admin_batch,
	.rules = {{.role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE,
		   .fields = "sync"}},
};

/* -- move ------------------------------------------------------------------ */
static const struct task *task_named(struct admin *admin, const char *name)
{
	const struct tasks *tasks = &admin->run->runner.view->tasks;
	char buf[3 * LIMIT_NAME_BYTES + 8];

	for (size_t i = 0; i < tasks->n; i++) {
		task_name(runner_catalog(admin->run), tasks->list[i].id, buf,
			  sizeof(buf));
		if (strcmp(buf, name) == 0)
			return &tasks->list[i];
	}
	return NULL;
}

static const char *refuse_move(struct admin *admin, const struct task *task,
			       const struct cluster_member *to)
{
	struct placement_node nodes[LIMIT_NODES];
	struct placement_input in;

	if (!admin->ground->replica)
		return "this node waits for the others to join the cluster";
	in = assign_input(admin->run, nodes);
	return placement_refuse_move(&in, task->id, to->facts.id);
}

static void unpin_task(struct admin *admin, struct door_request *request,
		       const struct task *task, const char *name)
{
	Synod__Command__Assign body;
	char text[256];

	if (!task->pinned_id) {
		admin_refuse(request, ERR_REFUSED, "the task is not pinned",
			     "synodctl sync list");
		return;
	}
	synod__command__assign__init(&body);
	body.task_id = task->id;
	body.unpins = true;
	body.author = admin_author(admin, request);
	body.time_us = clock_wall_us(&admin->ground->clock);
	snprintf(text, sizeof(text),
		 "%.200s is unpinned and can be rebalanced again", name);
	admin_do(admin, request, &body.base, text, "synodctl status");
}

static void admin_move(struct admin *admin, struct door_request *request,
		       const Synod__Admin__Request *asked)
{
	const Synod__Admin__MoveRequest *in = asked->move;
	const struct task *task = task_named(admin, in->task);
	struct cluster_member *to = admin_member_named(admin, in->node);
	Synod__Command__Assign body;
	char text[256];

	if (task && in->unpins) {
		unpin_task(admin, request, task, in->task);
		return;
	}
	synod__command__assign__init(&body);
	if (!task || !to) {
		admin_refuse_unknown(request, task ? "member" : "task",
				     task ? in->node : in->task,
				     task ? "synodctl node list"
					  : "synodctl status");
		return;
	}
	body.pins = admin->ground->members.level >= LEVEL_PINS;
	const bool only_pins = body.pins && task->node_id == to->facts.id;
	const char *why = only_pins ? NULL : refuse_move(admin, task, to);
	if (why) {
		admin_refuse(request, ERR_REFUSED, why, "synodctl node list");
		return;
	}
	body.task_id = task->id;
	body.node_id = to->facts.id;
	body.expected_epoch = task->epoch;
	body.reason = command_text("move");
	body.author = admin_author(admin, request);
	body.time_us = clock_wall_us(&admin->ground->clock);
	snprintf(text, sizeof(text), "%s runs on %s %s%s", in->task, in->node,
		 only_pins ? "and is pinned there" : "now",
		 catalog_uses_adapter(runner_catalog(admin->run),
				      task_connection(task->id))
			 ? ", with the other tasks of its connection"
			 : "");
	admin_do(admin, request, &body.base, text, "synodctl status");
}

const struct request_type request_move = {
	.body = SYNOD__ADMIN__REQUEST__BODY_MOVE,
	.handle = admin_move,
	.rules = {{.role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE,
		   .fields = "task node"}},
};

/* -- drain ----------------------------------------------------------------- */
static void admin_drain(struct admin *admin, struct door_request *request,
			const Synod__Admin__Request *asked)
{
	const Synod__Admin__DrainRequest *in = asked->drain;
	struct cluster_member *member = admin_member_named(admin, in->node);
	Synod__Command__Drain body;
	char text[256];

	synod__command__drain__init(&body);
	if (!member) {
		admin_refuse_unknown(request, "member", in->node,
				     "synodctl node list");
		return;
	}
	body.node_id = member->facts.id;
	body.is_drained = in->is_drained;
	body.author = admin_author(admin, request);
	body.time_us = clock_wall_us(&admin->ground->clock);
	snprintf(
		text, sizeof(text),
		in->is_drained
			? "%s is handing over its tasks and will not be assigned new ones"
			: "%s can be assigned tasks again",
		in->node);
	admin_do(admin, request, &body.base, text, "synodctl node list");
}

const struct request_type request_drain = {
	.body = SYNOD__ADMIN__REQUEST__BODY_DRAIN,
	.handle = admin_drain,
	.rules = {{.when = "is_drained",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE,
		   .fields = "node"},
		  {.role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE,
		   .fields = "node",
		   .name = "undrain"}},
};

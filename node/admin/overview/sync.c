#include <string.h>

#include "base/phrase.h"
#include "base/shell.h"
#include "cluster/core/control/command.h"
#include "cluster/core/delivery/gap_decision.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/delivery/sync_hold.h"
#include "cluster/core/ledger/conflict/policy.h"
#include "node/admin/overview/hold.h"
#include "node/admin/overview/overview.h"
#include "node/define/define.h"
#include "node/run/definition_pruner.h"
#include "proto/batching.h"
#include "proto/flow.h"
#include "proto/held.h"
#include "proto/lookup.h"

/* -- syncs ----------------------------------------------------------------- */
static bool is_source(const Synod__Definition__Sync *sync, uint32_t id)
{
	for (size_t i = 0; i < sync->n_tables; i++) {
		const Synod__Definition__Table *t = sync->tables[i];
		for (size_t j = 0; j < t->n_sides; j++) {
			if (t->sides[j]->connection_id == id &&
			    t->sides[j]->is_source)
				return true;
		}
	}
	return false;
}

/* How many sites of one list stand together, from that place on. */
static size_t count_sites(const struct catalog *catalog,
			  const Synod__Definition__Sync *sync, size_t at)
{
	const char *list = NULL;
	size_t n = 0;

	for (; at + n < sync->n_connection_ids; n++) {
		const Synod__Definition__Connection *c = catalog_connection(
			catalog, sync->connection_ids[at + n]);
		if (!c || !c->list[0] || (list && strcmp(list, c->list) != 0) ||
		    (at + n == 0 && !sync->is_two_way))
			break;
		list = c->list;
	}
	return n;
}

static char *sides_text(struct overview_builder *o,
			const Synod__Definition__Sync *sync)
{
	char buf[1024] = "";

	for (size_t i = 0; i < sync->n_connection_ids; i++) {
		const Synod__Definition__Connection *c = catalog_connection(
			o->view->catalog, sync->connection_ids[i]);
		const char *arrow = sync->is_two_way ? " <-> "
				    : i == 1         ? " -> "
						     : ", ";
		size_t n_sites = count_sites(o->view->catalog, sync, i);
		if (c && n_sites > 1)
			phrase_add(buf, sizeof(buf), "%s%s (%zu %s)",
				   i ? arrow : "", c->list, n_sites, c->type);
		else
			phrase_add(buf, sizeof(buf), "%s%s (%s)",
				   i ? arrow : "", c ? c->name : "?",
				   c ? c->type : "?");
		i += n_sites > 1 ? n_sites - 1 : 0;
	}
	return arena_strdup(o->arena, buf);
}

/* The capture of a connection with connector state does the writing, too. */
static bool is_task_of(const struct catalog *catalog,
		       const Synod__Definition__Sync *sync, uint32_t task_id)
{
	if (task_kind(task_id) == TASK_APPLY)
		return task_sync(task_id) == sync->id;
	if (catalog_uses_adapter(catalog, task_connection(task_id)))
		return lookup_takes_part(sync, task_connection(task_id));
	return is_source(sync, task_connection(task_id));
}

static void add_owner(struct overview_builder *o, Synod__Admin__SyncInfo *out,
		      const char *node)
{
	if (!node[0] || strstr(out->owner, node))
		return;
	out->owner = out->owner[0]
			     ? overview_text(o, "%s, %s", out->owner, node)
			     : command_text(node);
}

/* A source lost our place, and all goes on meanwhile. */
static bool take_gap(struct overview_builder *o, Synod__Admin__SyncInfo *out,
		     const Synod__Admin__TaskInfo *t)
{
	bool is_stuck = strcmp(t->state, "gap") == 0;

	if (!is_stuck && strcmp(t->state, "healing") != 0)
		return false;
	if (strcmp(out->state, "running") == 0 ||
	    (is_stuck && strcmp(out->state, "healing") == 0))
		out->state = command_text(is_stuck ? "gap" : "healing");
	if (!out->problem[0]) {
		out->problem = overview_text(o, "%s: %s", t->name, t->problem);
		out->hint = t->hint;
	}
	return true;
}

/* The worst that its tasks say decides. */
static void judge_sync_state(struct overview_builder *o,
			     Synod__Admin__SyncInfo *out)
{
	bool is_loading = false;

	out->state = command_text("running");
	for (size_t i = 0; i < out->n_tasks; i++) {
		const Synod__Admin__TaskInfo *t = out->tasks[i];
		is_loading |= t->n_tables_loading > 0;
		if (!out->hint[0] && strcmp(t->state, "running") == 0)
			out->hint = t->hint; /* what takes it so long */
		if (strcmp(t->state, "running") == 0 ||
		    strcmp(t->state, "paused") == 0)
			continue;
		if (take_gap(o, out, t))
			continue;
		bool is_bad = strcmp(t->state, "blocked") == 0 ||
			      strcmp(t->state, "unassigned") == 0;
		if (strcmp(out->state, "stopped") != 0)
			out->state =
				command_text(is_bad ? "stopped" : "degraded");
		if (!out->problem[0] && t->problem[0]) {
			out->problem =
				overview_text(o, "%s: %s", t->name, t->problem);
			out->hint = t->hint;
		} else if (!out->problem[0]) {
			out->problem =
				overview_text(o, "%s is %s", t->name, t->state);
		}
	}
	if (is_loading && strcmp(out->state, "running") == 0)
		out->state = command_text("loading");
}

static const struct task *slowest_apply(const struct tasks *tasks)
{
	uint64_t low = tasks_low_index(tasks);

	for (size_t i = 0; i < tasks->n; i++) {
		const struct task *t = &tasks->list[i];
		if (task_kind(t->id) == TASK_APPLY &&
		    holds_position(tasks, t->id, 0, task_low_index(t)) == low)
			return t;
	}
	return NULL;
}

/* Until the log refuses everything, the syncs of other sources still run. */
static bool waits_for_log(const struct overview_builder *o,
			  const Synod__Admin__SyncInfo *sync)
{
	struct running *run = o->admin->run;

	return run->ground->is_log_full &&
	       (atomic_load(&run->runner.is_full) ||
		strcmp(sync->state, "running") != 0);
}

/* Captures wait, and one target is to blame, maybe of another sync. */
static void add_full(struct overview_builder *o, Synod__Admin__SyncInfo *out)
{
	const struct task *t = slowest_apply(&o->view->tasks);

	if (strcmp(out->state, "running") == 0)
		out->state = command_text("degraded");
	if (!t) {
		out->problem = command_text("the change log is full");
		out->hint = command_text(
			"synodctl limit list  # then synodctl limit set log SIZE");
		return;
	}
	const Synod__Admin__TaskInfo *info = overview_task_info(o, t);
	if (tasks_low_index(&o->view->tasks) < task_low_index(t)) {
		out->problem = overview_text(
			o,
			"the change log is full; "
			"capture is waiting for the held tables of %s",
			info->name);
		out->hint = overview_text(
			o,
			"synodctl sync show %s  # or synodctl limit set log SIZE",
			SHELL_Q(info->sync));
		return;
	}
	if (t->safe_upto && !info->problem[0] && t->safe_upto < t->upto &&
	    info->behind < t->upto - t->safe_upto) {
		out->problem = overview_text(
			o,
			"the change log is full of changes that the server of %s may not have flushed to disk yet; "
			"capture is waiting",
			info->name);
		out->hint = command_text(
			"synodctl limit list  # then synodctl limit set log SIZE; "
			"or make that server flush sooner and lower the option sync_s");
		return;
	}
	out->problem = overview_text(
		o,
		"the change log is full; "
		"capture is waiting for %s (%s, %llu entries behind)%s%s",
		info->name, info->state, (unsigned long long)info->behind,
		info->problem[0] ? ": " : "", info->problem);
	out->hint =
		info->hint[0]
			? info->hint
			: overview_text(
				  o,
				  "synodctl sync lag %s  # or synodctl limit set log SIZE",
				  SHELL_Q(info->sync));
}

static void add_letters(struct overview_builder *o, Synod__Admin__SyncInfo *out)
{
	unsigned long long n = out->letters, n_unread = out->unread;
	const char *one = n == 1 ? "" : "s";
	unsigned long long n_held = 0;

	for (size_t i = HELD_DELETES; i < out->n_held; i++)
		n_held += out->held[i];
	out->hint =
		overview_text(o, "synodctl dlq list %s", SHELL_Q(out->name));
	if (n == n_unread)
		out->problem = overview_text(
			o,
			"%llu row%s could not be read at the source; "
			"other rows are replicating",
			n, one);
	else if (n_held)
		out->problem = overview_text(
			o,
			"%llu of %llu change%s in the dead-letter queue %s held for approval",
			n_held, n, one, n_held == 1 ? "is" : "are");
	else if (n == out->bad_texts)
		out->problem = overview_text(
			o,
			"%llu change%s with invalid UTF-8 text %s in the dead-letter queue",
			n, one, n == 1 ? "is" : "are");
	else
		out->problem = overview_text(
			o, "%llu rejected change%s %s in the dead-letter queue",
			n, one, n == 1 ? "is" : "are");
}

/* The command that can be pasted is the one that discards the least. */
static char *decision_hint(struct overview_builder *o, uint32_t sync_id)
{
	const struct catalog *catalog = o->view->catalog;
	const Synod__Definition__Sync *sync = catalog_sync(catalog, sync_id);
	const char *first = catalog_name(catalog, sync->connection_ids[0], "");

	if (!sync->is_two_way)
		return overview_text(
			o,
			"synodctl sync resume %s --winner %s  "
			"# the targets lose their newer rows; to list them: synodctl verify paused %s",
			SHELL_Q(sync->name), SHELL_Q(first),
			SHELL_Q(sync->name));
	return overview_text(
		o,
		"synodctl sync resume %s --merge  "
		"# or --winner %s, or --winner %s; to list the rows: synodctl verify paused %s",
		SHELL_Q(sync->name), SHELL_Q(first),
		SHELL_Q(catalog_name(catalog, sync->connection_ids[1], "")),
		SHELL_Q(sync->name));
}

static void add_pause(struct overview_builder *o, const char *reason,
		      Synod__Admin__SyncInfo *out)
{
	out->state = command_text("paused");
	out->problem =
		overview_text(o, "paused%s%s", reason[0] ? ": " : "", reason);
	out->awaits_recovery =
		gap_decision_is_awaited(&o->view->tasks, out->id);
	out->hint = out->awaits_recovery
			    ? decision_hint(o, out->id)
			    : overview_text(o, "synodctl sync resume %s",
					    SHELL_Q(out->name));
}

static void add_problems(struct overview_builder *o,
			 Synod__Admin__SyncInfo *out)
{
	const char *pause = overview_pause(o, out->id, 0);

	if (pause) {
		add_pause(o, pause, out);
		return;
	}
	if (overview_is_halted(o)) {
		out->state = command_text("stopped");
		out->problem = command_text(
			"replication is stopped because the cluster has no leader");
		out->hint = command_text("synodctl status");
		return;
	}
	/* A full disk is one node's, and no target is to blame for it. */
	if (waits_for_log(o, out) && !o->admin->run->fitness.told.is_disk_full)
		add_full(o, out);
	for (size_t i = 0; i < out->n_tables && !out->problem[0]; i++) {
		const Synod__Admin__TableInfo *t = out->tables[i];
		if (!t->is_paused)
			continue;
		if (strcmp(out->state, "running") == 0)
			out->state = command_text("degraded");
		out->problem =
			overview_text(o, "table %s is paused%s%s", t->name,
				      t->reason[0] ? ": " : "", t->reason);
		out->hint = t->hint;
	}
	if (!out->problem[0] && out->letters) {
		add_letters(o, out);
	} else if (!out->problem[0] && out->conflicts_open) {
		out->problem = overview_text(
			o, "%llu conflict%s awaiting manual resolution",
			(unsigned long long)out->conflicts_open,
			out->conflicts_open == 1 ? "" : "s");
		out->hint = overview_text(o, "synodctl conflict list %s --open",
					  SHELL_Q(out->name));
	} else if (!out->problem[0] &&
		   pruner_lacks_text(o->admin->run, out->id)) {
		out->problem = command_text(
			"an earlier release deleted the text of its definition, "
			"so it cannot follow schema changes or add new tables");
		out->hint = command_text("synodctl config apply -f FILE  "
					 "# the file that declares this sync");
	}
}

static void add_left_out(struct overview_builder *o,
			 const Synod__Definition__Sync *sync,
			 Synod__Admin__SyncInfo *out)
{
	out->left_out =
		overview_list(o, sync->n_left_out, sizeof(out->left_out[0]));
	out->is_single =
		overview_list(o, sync->n_left_out, sizeof(out->is_single[0]));
	for (size_t i = 0; i < sync->n_left_out; i++) {
		const Synod__Definition__LeftOut *l = sync->left_out[i];

		out->left_out[out->n_left_out++] =
			overview_text(o, "%s: %s", l->table, l->why);
		out->is_single[out->n_is_single++] = define_is_local_table(l);
	}
}

static void add_tasks(struct overview_builder *o,
		      const Synod__Definition__Sync *sync,
		      Synod__Admin__SyncInfo *out)
{
	const struct tasks *tasks = &o->view->tasks;

	out->tasks = overview_list(o, tasks->n, sizeof(out->tasks[0]));
	for (size_t i = 0; i < tasks->n; i++) {
		if (!is_task_of(o->view->catalog, sync, tasks->list[i].id))
			continue;
		Synod__Admin__TaskInfo *t =
			overview_task_info(o, &tasks->list[i]);
		out->tasks[out->n_tasks++] = t;
		add_owner(o, out, t->node);
		if (task_kind(t->id) != TASK_APPLY)
			continue;
		out->per_second += t->per_second;
		if (t->lag_p50_us > out->lag_p50_us)
			out->lag_p50_us = t->lag_p50_us;
		if (t->lag_p99_us > out->lag_p99_us)
			out->lag_p99_us = t->lag_p99_us;
	}
}

static Synod__Admin__BatchInfo *batch_info(struct overview_builder *o,
					   const Synod__Definition__Sync *sync)
{
	const Synod__Definition__Batching *b = sync->batching;
	char window[BATCHING_WINDOW_TEXT];

	if (!b)
		return NULL;
	Synod__Admin__BatchInfo *out = overview_list(o, 1, sizeof *out);

	synod__admin__batch_info__init(out);
	out->every_ms = b->every_ms;
	out->window = arena_strdup(o->arena, batching_window_text(b, window));
	out->next_us =
		batching_next_us(b, clock_wall_us(&o->admin->ground->clock));
	return out;
}

Synod__Admin__SyncInfo *overview_sync_info(struct overview_builder *o,
					   size_t at)
{
	const Synod__Definition__Sync *sync = o->all->syncs[at];
	Synod__Admin__SyncInfo *out = overview_list(o, 1, sizeof(*out));

	synod__admin__sync_info__init(out);
	out->id = sync->id;
	out->name = sync->name;
	out->sides = sides_text(o, sync);
	out->is_two_way = sync->is_two_way;
	out->policy = command_text(policy_rule_name(
		sync->policy
			? sync->policy->rule
			: SYNOD__DEFINITION__POLICY__RULE__LAST_WRITE_WINS));
	out->conflicts = o->conflicts[at];
	out->conflicts_open = o->conflicts_open[at];
	out->letters = o->letters[at];
	out->unread = o->unread[at];
	out->held = &o->held[at * HELD__N];
	out->n_held = HELD__N;
	out->bad_texts = o->bad_texts[at];
	if (o->unread_places[at])
		out->unread_place = o->unread_places[at];
	out->waiting = o->waiting[at];
	out->tables = overview_list(o, sync->n_tables, sizeof(out->tables[0]));
	for (size_t i = 0; i < sync->n_tables; i++)
		out->tables[out->n_tables++] =
			overview_table(o, sync, sync->tables[i]);
	add_tasks(o, sync, out);
	judge_sync_state(o, out);
	add_problems(o, out);
	add_left_out(o, sync, out);
	overview_flags(o, sync, out);
	out->verification = overview_verification(o, sync);
	overview_alerts(o, sync, out);
	overview_delivery(o, sync, out);
	out->mode = overview_mode(o, sync);
	out->batches = batch_info(o, sync);
	const struct sync_hold *hold =
		sync_hold_find(&o->view->tasks, sync->id);

	if (hold)
		out->held_for = overview_text(o, "%s", hold->author);
	return out;
}

/* It may have thousands of tables, and one that is paused tells enough. */
void overview_sync_brief(struct overview_builder *o,
			 const Synod__Definition__Sync *sync,
			 Synod__Admin__SyncInfo *out)
{
	synod__admin__sync_info__init(out);
	out->id = sync->id;
	out->tables = overview_list(o, 1, sizeof(void *));
	for (size_t i = 0; i < sync->n_tables && !out->n_tables; i++)
		if (overview_pause(o, sync->id, sync->tables[i]->id) ||
		    overview_is_held(o, sync->tables[i]->id))
			out->tables[out->n_tables++] =
				overview_table(o, sync, sync->tables[i]);
	add_tasks(o, sync, out);
	judge_sync_state(o, out);
	add_problems(o, out);
}

uint64_t admin_sync_lag_us(struct admin *admin, struct view *view,
			   const Synod__Definition__Sync *sync,
			   double *per_second)
{
	struct arena arena;
	struct overview_builder o = {
		.admin = admin, .arena = &arena, .view = view};
	Synod__Admin__SyncInfo info;

	arena_init(&arena, 4096);
	overview_sync_brief(&o, sync, &info);
	const struct flow flow = flow_of(&info);
	arena_free(&arena);
	*per_second = info.per_second;
	if (!flow.is_lag_known)
		return UINT64_MAX;
	/* An old lag does not come back with each entry of another sync. */
	return flow.state == FLOW_FLOWING && !(info.per_second > 0)
		       ? 0
		       : flow.lag_us;
}

static void admin_sync_stats(struct admin *admin, struct door_request *request,
			     const Synod__Admin__Request *asked)
{
	if (admin_find_sync(admin, request, asked->sync_stats->sync))
		admin->ports.give_stats(admin->ports.node, request,
					asked->sync_stats);
}

const struct request_type request_sync_stats = {
	.body = SYNOD__ADMIN__REQUEST__BODY_SYNC_STATS,
	.handle = admin_sync_stats,
	.rules = {{.role = ROLE_VIEWER, .audit = AUDIT_NONE, .fields = "sync"}},
};

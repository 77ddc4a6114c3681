/* Requests to start, list and cancel incremental snapshots. */
#include <string.h>

#include "base/phrase.h"
#include "cluster/core/control/command.h"
#include "cluster/core/delivery/snapshot.h"
#include "cluster/core/delivery/write_gate.h"
#include "node/admin/admin.h"
#include "node/define/define.h"
#include "node/task/reconcile/reconcile.h"
#include "node/task/viewer/viewer.h"
#include "proto/level.h"

/* Of a condition. Each batch of the snapshot rewrites the record that has it.
 */
enum { WHERE_BYTES_MAX = 32 << 10, WHERE_SHOWN_BYTES = 400 };

/* -- starting -------------------------------------------------------------- */
struct start {
	struct arena *arena;
	const struct catalog *catalog;
	const Synod__Admin__SnapshotRequest *in;
	const Synod__Definition__Sync *sync;
	Synod__Command__Snapshot body;
};

/* Other targets did not ask for the rows, so there is no default among several.
 */
static int choose_target(struct start *x, struct err *e)
{
	const Synod__Definition__Connection *named =
		catalog_connection_named(x->catalog, x->in->target);
	connection_set targets = 0;
	char names[256] = "";

	for (size_t i = 0; i < x->sync->n_tables; i++)
		targets |= catalog_table(x->catalog, x->sync->tables[i]->id)
				   ->targets;
	for (connection_set rest = targets; rest; rest &= rest - 1)
		phrase_add(
			names, sizeof names, "%s%s", names[0] ? ", " : "",
			catalog_name(x->catalog, connection_first(rest), ""));
	if (x->in->target[0] && (!named || !(targets & catalog_bit(named->id))))
		return err_set(e, ERR_INVALID,
			       "'%.64s' is not a target of sync %s; "
			       "give --to with one of: %s",
			       x->in->target, x->sync->name, names);
	if (!named && !x->sync->is_two_way && (targets & (targets - 1)))
		return err_set(
			e, ERR_INVALID,
			"sync %s has several targets; "
			"give --to with the one that is to get the rows: %s",
			x->sync->name, names);
	x->body.target_id = named     ? named->id
			    : targets ? connection_first(targets)
				      : 0;
	return 0;
}

/* The source has other values than the log, in which the condition is. */
static bool is_converted(const Synod__Definition__Side *source, uint32_t field)
{
	for (size_t i = 0; i < source->n_mappings; i++)
		if (source->mappings[i]->field == field)
			return true;
	for (size_t i = 0; i < source->n_references; i++)
		if (source->references[i]->field == field)
			return true;
	return false;
}

static int compile_where(struct start *x, const struct catalog_table *t,
			 char *text, Synod__Command__Snapshot__Table *out,
			 struct err *e)
{
	const Synod__Definition__Side *source =
		catalog_side(t, connection_first(t->sources));
	size_t shown = strlen(text);
	const struct shown_table visible = viewer_public(x->catalog, t->table);
	Synod__Definition__Side side;

	if (shown > WHERE_BYTES_MAX)
		return err_set(e, ERR_LIMIT,
			       "the condition is longer than %d bytes; "
			       "split it over several snapshots",
			       WHERE_BYTES_MAX);
	if (where_compile(text, t->table, x->arena, &side, e))
		return ERR_INVALID;
	for (size_t i = 0; i < side.n_where; i++) {
		const uint32_t field = side.where[i]->field;
		const char *name = t->table->fields[field]->name;

		if (!shown_may_select(&visible, side.where[i]) ||
		    is_converted(source, field))
			return err_set(
				e, ERR_INVALID,
				"column %s is masked or converted, or it is sensitive; "
				"select the rows by other columns",
				name);
	}
	out->filter.data = arena_alloc(
		x->arena, synod__definition__side__get_packed_size(&side) + 1);
	out->filter.len =
		synod__definition__side__pack(&side, out->filter.data);
	while (shown > WHERE_SHOWN_BYTES ||
	       ((uint8_t)text[shown] & 0xc0) == 0x80)
		shown--;
	out->where = arena_alloc(x->arena, shown + sizeof "...");
	out->where[0] = '\0';
	phrase_add(out->where, shown + sizeof "...", "%.*s%s", (int)shown, text,
		   text[shown] ? "..." : "");
	return 0;
}

static int add_table(struct start *x, const struct catalog_table *t,
		     struct err *e)
{
	const size_t place = x->body.n_tables;
	const char *why = snapshot_refusal(t, x->body.target_id);

	if (why)
		return err_set(e, ERR_REFUSED, "%s", why);
	const Synod__Definition__Connection *source =
		catalog_connection(x->catalog, connection_first(t->sources));

	if (!snapshot_can_read(connectors_find(source->type)))
		return err_set(e, ERR_REFUSED,
			       "source %s (%s) cannot read rows again; "
			       "have the system that feeds it send them again",
			       source->name, source->type);
	for (size_t i = 0; i < place; i++)
		if (x->body.tables[i]->table_id == t->table->id)
			return err_set(e, ERR_INVALID,
				       "it is named twice; name it once");
	Synod__Command__Snapshot__Table *out =
		arena_alloc(x->arena, sizeof *out);

	synod__command__snapshot__table__init(out);
	out->table_id = t->table->id;
	x->body.tables[x->body.n_tables++] = out;
	if (x->in->n_where == 0)
		return 0;
	return compile_where(x, t, x->in->where[place % x->in->n_where], out,
			     e);
}

static int check_start(struct start *x, struct err *e)
{
	if (x->in->n_where > 1 && x->in->n_where != x->in->n_tables)
		return err_set(
			e, ERR_INVALID,
			"the number of conditions does not fit the tables; "
			"give one --where for all tables, or one for each --table");
	if (sync_is_shadow(x->sync))
		return err_set(e, ERR_REFUSED,
			       "sync %s is in shadow mode and writes no rows; "
			       "apply `mode: live` first",
			       x->sync->name);
	return choose_target(x, e);
}

static void start_snapshot(struct admin *admin, struct door_request *request,
			   const Synod__Admin__SnapshotRequest *in)
{
	struct start x = {.arena = &admin->arena,
			  .catalog = runner_catalog(admin->run),
			  .in = in,
			  .sync = admin_find_sync(admin, request, in->sync)};
	struct err e = {0};

	if (!x.sync)
		return;
	synod__command__snapshot__init(&x.body);
	int rc = check_start(&x, &e);

	x.body.tables =
		arena_zero(x.arena, x.sync->n_tables + 1, sizeof(void *));
	for (size_t i = 0; i < in->n_tables && rc == 0; i++) {
		const Synod__Definition__Table *t =
			admin_find_table(x.sync, request, in->tables[i]);

		if (!t)
			return;
		rc = add_table(&x, catalog_table(x.catalog, t->id), &e);
		if (rc)
			err_wrap(&e, t->name);
	}
	if (rc) {
		admin_refuse(request, e.code, e.text, NULL);
		return;
	}
	x.body.author = admin_author(admin, request);
	x.body.time_us = clock_wall_us(&admin->ground->clock);
	admin_do(admin, request, &x.body.base, "", "synodctl snapshot list");
}

static void cancel_snapshot(struct admin *admin, struct door_request *request,
			    uint64_t id)
{
	Synod__Command__Snapshot body;

	synod__command__snapshot__init(&body);
	body.step = SYNOD__COMMAND__SNAPSHOT__STEP__CANCEL;
	body.id = id;
	body.author = admin_author(admin, request);
	body.time_us = clock_wall_us(&admin->ground->clock);
	admin_do(admin, request, &body.base, "", "synodctl snapshot list");
}

/* -- listing --------------------------------------------------------------- */
struct snapshot_listing {
	struct arena *arena;
	struct view *view;
	const Synod__Definition__Sync *sync; /* NULL: all */
	uint64_t id;                         /* 0: all */
	Synod__Admin__SnapshotResponse body;
};

static char *text_of(struct snapshot_listing *l, struct bytes text)
{
	return arena_text(l->arena, (const char *)text.data, text.len);
}

/* What keeps the tasks from the table; NULL: nothing does. */
static const char *find_hindrance(const struct snapshot_listing *l,
				  const struct snapshot *s,
				  const struct catalog_table *t)
{
	const struct tasks *tasks = &l->view->tasks;
	const struct task *both[] = {
		tasks_find(tasks, task_apply_id(t->sync->id, s->target_id)),
		s->state == SNAPSHOT_RUNNING
			? tasks_find(tasks, task_capture_id(connection_first(
						    t->sources)))
			: NULL};

	if (tasks_is_paused(tasks, t->sync->id, 0))
		return "the sync is paused";
	if (tasks_is_paused(tasks, t->sync->id, s->table_id))
		return "the table is paused";
	for (size_t i = 0; i < sizeof both / sizeof both[0]; i++)
		if (both[i] && both[i]->code &&
		    both[i]->state !=
			    SYNOD__COMMAND__TASK_REPORT__STATE__RUNNING)
			return both[i]->text;
	return NULL;
}

static void set_state(const struct snapshot_listing *l,
		      const struct snapshot *s, const struct catalog_table *t,
		      Synod__Admin__SnapshotInfo *info)
{
	static const char *const names[SNAPSHOT__N] = {"running", "finished",
						       "cancelled", "failed"};
	const struct task *apply =
		t && t->is_current
			? tasks_find(&l->view->tasks,
				     task_apply_id(t->sync->id, s->target_id))
			: NULL;
	const bool is_delivering = s->state == SNAPSHOT_FINISHED && apply &&
				   apply->upto < s->rows_index;
	const bool is_running = s->state == SNAPSHOT_RUNNING;
	const char *hindrance = apply && (is_running || is_delivering)
					? find_hindrance(l, s, t)
					: NULL;

	info->state = command_text(names[s->state]);
	if (hindrance)
		info->problem = command_text(hindrance);
	if (is_delivering)
		info->state = command_text("delivering");
	else if (is_running &&
		 (info->problem[0] || !(s->n_scanned + s->n_rows)))
		info->state = command_text("waiting");
}

static void add_info(struct snapshot_listing *l, const struct snapshot *s)
{
	const struct catalog *catalog = l->view->catalog;
	const struct catalog_table *t = catalog_table(catalog, s->table_id);

	if ((l->id && s->id != l->id) ||
	    (l->sync && (!t || t->sync->id != l->sync->id)))
		return;
	Synod__Admin__SnapshotInfo *info = arena_alloc(l->arena, sizeof *info);

	synod__admin__snapshot_info__init(info);
	info->id = s->id;
	info->sync = command_text(t ? t->sync->name : "");
	info->table = command_text(t ? t->table->name : "");
	info->target = command_text(catalog_name(catalog, s->target_id, ""));
	if (s->where.len) {
		const struct shown_table shown =
			viewer_public(catalog, t ? t->table : NULL);

		info->where = command_text(
			shown_condition(&shown, text_of(l, s->where)));
	}
	info->n_rows = s->n_rows;
	info->n_scanned = s->n_scanned;
	info->n_estimate = s->n_estimate;
	info->problem = text_of(l, s->problem);
	info->author = text_of(l, s->author);
	info->started_us = s->started_us;
	info->ended_us = s->ended_us;
	set_state(l, s, t, info);
	l->body.snapshots[l->body.n_snapshots++] = info;
}

static void read_listing(const struct kv *kv, void *ctx)
{
	struct snapshot_listing *l = ctx;
	struct control_summary summary;
	struct snapshot s = {0};
	size_t n = 0;

	control_summary(kv, &summary);
	l->body.applied_index = summary.applied_index;
	while (snapshot_next(kv, &s))
		n++;
	l->body.snapshots = arena_zero(l->arena, n + 1, sizeof(void *));
	for (s = (struct snapshot){0}; snapshot_next(kv, &s);)
		add_info(l, &s);
}

static void list_snapshots(struct admin *admin, struct door_request *request,
			   const Synod__Admin__SnapshotRequest *in)
{
	struct snapshot_listing l = {
		.arena = &admin->arena,
		.id = in->id,
		.body = SYNOD__ADMIN__SNAPSHOT_RESPONSE__INIT};

	if (in->sync[0]) {
		l.sync = admin_find_sync(admin, request, in->sync);
		if (!l.sync)
			return;
	}
	l.view = decided_view(&admin->ground->machine.decided);
	if (l.view)
		state_read(admin->ground->state, read_listing, &l);
	admin_reply(request, &l.body.base);
	view_unref(l.view);
}

static void admin_snapshot(struct admin *admin, struct door_request *request,
			   const Synod__Admin__Request *asked)
{
	const Synod__Admin__SnapshotRequest *in = asked->snapshot;

	if (in->action == SYNOD__ADMIN__SNAPSHOT_REQUEST__ACTION__LIST)
		list_snapshots(admin, request, in);
	else if (admin->ground->members.level < LEVEL_SNAPSHOT)
		admin_refuse(request, ERR_REFUSED,
			     "snapshots require cluster feature version 4; "
			     "upgrade all nodes",
			     "synodctl node list -o wide");
	else if (in->action == SYNOD__ADMIN__SNAPSHOT_REQUEST__ACTION__START)
		start_snapshot(admin, request, in);
	else
		cancel_snapshot(admin, request, in->id);
}

/* LIST is audited because a snapshot's condition can contain row values. */
const struct request_type request_snapshot = {
	.body = SYNOD__ADMIN__REQUEST__BODY_SNAPSHOT,
	.handle = admin_snapshot,
	.rules = {{.when = "LIST",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_READ,
		   .fields = "id sync"},
		  {.when = "START",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE,
		   .fields = "sync tables target"},
		  {.when = "CANCEL",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE,
		   .fields = "id"}},
};

#include "node/admin/cutover.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/core/control/command.h"
#include "cluster/core/definitions/migration.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/tasks/task_reached.h"
#include "connectors/interface/connector.h"
#include "node/admin/open_writers.h"
#include "node/evolution/controller/controller.h"
#include "node/run/schema/migration_pass.h"
#include "node/run/schema/queue.h"
#include "node/task/history/event.h"
#include "proto/level.h"

struct cutover_job {
	struct job job; /* first */
	struct door_request *request;
	struct migration_pass *p;
	Synod__Admin__CutoverRequest__Action action;
	uint64_t quiet_from, compared_index;
	bool counts_writes;
	struct ledger_barrier barrier;
	uint64_t counted_index;
	const char *outdated; /* a table whose comparison is; or NULL */
	Synod__Admin__CutoverResponse out;
};

bool cutover_has_rounds(const struct admin *admin,
			const Synod__Definition__Sync *sync)
{
	return admin->ground->members.level >= LEVEL_CONTINUITY &&
	       !sync->is_two_way && sync->n_connection_ids == 2;
}

static void answer(struct job *job)
{
	struct cutover_job *j = (struct cutover_job *)job;
	const struct err *e = &j->p->e;

	if (e->code)
		admin_refuse(
			j->request, e->code, e->text,
			e->code == ERR_CHANGED
				? "stop the applications that write to it, and run the command again"
				: "synodctl status");
	else
		admin_reply(j->request, &j->out.base);
	migration_pass_free(j->p);
	free(j);
}

static void drop_job(struct job *job)
{
	(void)err_set(&((struct cutover_job *)job)->p->e, ERR_CLOSED,
		      "the node is shutting down");
	answer(job);
}

/* -- is the source quiet? -------------------------------------------------- */
static const struct catalog_table *find_table(void *ctx, uint32_t table_id)
{
	const struct migration_pass *p = ctx;
	const struct catalog_table *t =
		catalog_table(p->view->catalog, table_id);

	return t && t->sync->id == p->sync->id ? t : NULL;
}

static int refuse_change(void *ctx, const struct history_event *event,
			 struct err *e)
{
	const struct migration_pass *p = ctx;

	if (event->cause != HISTORY_CHANGE)
		return 0;
	return err_set(
		e, ERR_CHANGED,
		"the source %s is not quiet: table %s is still being written",
		p->source.target.connection->name, event->table->table->name);
}

static void check_quiet(struct cutover_job *j)
{
	const struct log_walk walk = {
		.ctx = j->p, .table = find_table, .visit = refuse_change};
	struct history_range range = {j->quiet_from + 1, j->barrier.index,
				      true};
	struct history_page page = {0};
	struct err *e = &j->p->e;

	for (; range.from <= range.to && !e->code &&
	       !history_read(&j->p->run->runner.history, range, &page, e);
	     range.from += page.n)
		for (size_t i = 0; i < page.n && !e->code; i++) {
			struct command_view v;

			if (!history_open_entry(&page.list[i], &v))
				continue;
			(void)history_walk(&walk, &page.list[i], &v, e);
			command_view_clear(&v);
		}
	history_page_free(&page);
}

/* -- has everything arrived? ----------------------------------------------- */
static void read_barrier(const struct kv *kv, void *ctx)
{
	struct cutover_job *j = ctx;

	j->barrier = ledger_barrier_of(kv, j->p->source.target.connection->id);
	j->counted_index =
		continuity_report_of(kv, j->p->task_id).counted_index;
	for (size_t i = 0; j->compared_index && i < j->p->request.x.n_tables;
	     i++)
		if (continuity_of(kv, j->p->tables[i].id).broken_index >
		    j->compared_index)
			j->outdated = j->p->tables[i].source;
}

static const char *find_wait(struct cutover_job *j,
			     const Synod__Command__Migration *record)
{
	struct migration_pass *p = j->p;

	if (j->barrier.passed < j->out.token)
		return schema_text(&p->arena, "the capture of %s",
				   j->out.source);
	if (j->quiet_from)
		check_quiet(j);
	if (task_reached(&p->view->tasks, p->task_id) < j->barrier.index)
		return schema_text(&p->arena, "the backlog of %s",
				   j->out.target);
	for (size_t i = 0; i < p->request.x.n_tables; i++)
		if (!p->tables[i].is_ready || p->tables[i].replaces)
			return schema_text(&p->arena,
					   "table %s, which is loading, "
					   "migrating or paused",
					   p->tables[i].source);
	if (record ? record->n_waiting
		   : schema_source_of(p->sync, task_connection(p->task_id)))
		return schema_text(&p->arena,
				   "the indexes and constraints of %s",
				   j->out.target);
	if (j->counts_writes && j->counted_index < j->out.token)
		return schema_text(&p->arena, "the write statistics of %s",
				   j->out.target);
	if (j->outdated)
		j->out.outdated_table = command_text(j->outdated);
	return "";
}

static void run_job(struct job *job)
{
	struct cutover_job *j = (struct cutover_job *)job;
	const struct history_log *log = &j->p->run->runner.history;
	Synod__Command__Migration *record = migration_pass_read_state(j->p);

	if (j->action == SYNOD__ADMIN__CUTOVER_REQUEST__ACTION__FINISH) {
		if (open_writers_check(j->p) == 0)
			(void)cutover_finish(j->p, &j->out);
	} else {
		log->state(log->ctx, read_barrier, j);
		j->out.waits_for = command_text(find_wait(j, record));
		j->out.index = j->barrier.index;
	}
	migration_record_free(record);
}

/* -- the request ----------------------------------------------------------- */
static void on_marked(void *room, void *ctx, int code, uint64_t index)
{
	struct cutover_job *j = ctx;

	if (code)
		(void)err_set(&j->p->e, code, "%s", admin_why(room, code));
	j->out.token = index;
	answer(&j->job);
}

static void mark(struct admin *admin, struct cutover_job *j)
{
	Synod__Command__Barrier body = SYNOD__COMMAND__BARRIER__INIT;

	body.asked_ids = j->p->sync->connection_ids;
	body.n_asked_ids = 1;
	body.counted_sync_id = j->counts_writes ? j->p->sync->id : 0;
	if (admin_propose(admin, &body.base,
			  (struct submission){on_marked, admin, j}, &j->p->e))
		answer(&j->job);
}

static bool is_plain_copy(const struct table_pair *t)
{
	for (size_t i = 0; i < t->n_columns; i++)
		if (t->columns[i].is_transformed)
			return false;
	return !t->is_filtered && !t->keeps_deleted && !t->is_shared;
}

static int check_sync(struct migration_pass *p, bool is_reversed)
{
	if (p->run->ground->members.level < LEVEL_COMPLETE_LOG)
		return err_set(&p->e, ERR_REFUSED,
			       "a cutover requires all nodes to be upgraded");
	if (sync_is_shadow(p->sync) ||
	    tasks_is_paused(&p->view->tasks, p->sync->id, 0))
		return err_set(
			&p->e, ERR_REFUSED,
			"sync %s is paused or in shadow mode, so it writes nothing",
			p->sync->name);
	for (size_t i = 0; is_reversed && i < p->request.x.n_tables; i++)
		if (!is_plain_copy(&p->tables[i]))
			return err_set(
				&p->e, ERR_REFUSED,
				"sync %s cannot be reversed: it filters, "
				"transforms or archives table %s",
				p->sync->name, p->tables[i].source);
	return 0;
}

static void admin_cutover(struct admin *admin, struct door_request *request,
			  const Synod__Admin__Request *asked)
{
	const Synod__Admin__CutoverRequest *in = asked->cutover;
	const Synod__Definition__Sync *s =
		admin_find_sync(admin, request, in->sync);

	if (!s)
		return;
	const bool may_be_bidirectional =
		in->only_waits && s->mirrored_id == s->connection_ids[0] &&
		in->action != SYNOD__ADMIN__CUTOVER_REQUEST__ACTION__FINISH;
	struct migration_pass *p =
		(s->is_two_way && !may_be_bidirectional) ||
				s->n_connection_ids != 2
			? NULL
			: migration_pass_new(
				  admin->run,
				  task_apply_id(s->id, s->connection_ids[1]),
				  s->connection_ids[0]);

	if (!p) {
		admin_refuse(
			request, ERR_INVALID,
			"a cutover requires a one-way sync from one PostgreSQL, MariaDB, "
			"MySQL or SQLite database to one other",
			"synodctl sync list");
		return;
	}
	struct cutover_job *j = mem_alloc(sizeof *j);

	*j = (struct cutover_job){
		.job = {.run = run_job, .done = answer, .drop = drop_job},
		.request = request,
		.p = p,
		.action = in->action,
		.quiet_from = in->quiet_from,
		.compared_index = in->compared_index,
		.counts_writes =
			in->counts_writes && cutover_has_rounds(admin, s)};
	synod__admin__cutover_response__init(&j->out);
	j->out.source = p->source.target.connection->name;
	j->out.target = p->target.target.connection->name;
	j->out.token = in->token;
	j->out.counts_each_table = p->target.connector->kind == NATIVE_POSTGRES;
	const struct schema_build build =
		schema_queue_build_of(admin->run, p->task_id);

	j->out.n_built = build.n_done;
	j->out.n_to_build = build.n_all;
	if (check_sync(p, in->is_reversed))
		answer(&j->job);
	else if (in->action == SYNOD__ADMIN__CUTOVER_REQUEST__ACTION__MARK)
		mark(admin, j);
	else
		worker_give(&admin->ground->definer, &j->job);
}

const struct request_type request_cutover = {
	.body = SYNOD__ADMIN__REQUEST__BODY_CUTOVER,
	.handle = admin_cutover,
	.rules = {{.when = "MARK",
		   .role = ROLE_ADMIN,
		   .audit = AUDIT_NONE,
		   .fields = "sync"},
		  {.when = "PROGRESS",
		   .role = ROLE_ADMIN,
		   .audit = AUDIT_NONE,
		   .fields = "sync"},
		  {.when = "FINISH",
		   .role = ROLE_ADMIN,
		   .audit = AUDIT_BEFORE,
		   .fields = "sync is_reversed"}},
};

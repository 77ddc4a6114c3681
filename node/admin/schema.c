/* Tables that a database changed and that wait for a person. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "cluster/core/control/command.h"
#include "cluster/core/definitions/revision.h"
#include "node/admin/admin.h"
#include "node/admin/resume_preview.h"
#include "node/run/schema/evolve_work.h"

/* One table of them. */
struct schema_item {
	struct evolve_work *work;
	uint32_t sync_id;
	char *sync, *table;
	char connection[LIMIT_NAME_BYTES + 1];
	char reason[TASK_TEXT_MAX];
	int64_t time_us;
	bool is_paused; /* for this change, and not by an operator */
};

struct schema_job {
	struct job job; /* first */
	struct admin *admin;
	struct door_request *request;
	Synod__Admin__SchemaRequest__Action action;
	char author[LIMIT_NAME_BYTES + 1];
	char hash[EVOLVE_HASH_MAX];
	struct schema_item *items;
	size_t n;
};

static void free_schema_job(struct schema_job *j)
{
	for (size_t i = 0; i < j->n; i++) {
		evolve_work_free(j->items[i].work);
		free(j->items[i].sync);
		free(j->items[i].table);
	}
	free(j->items);
	free(j);
}

static void refuse_schema_job(struct schema_job *j, int code, const char *text,
			      const char *hint)
{
	admin_refuse(j->request, code, text, hint);
	free_schema_job(j);
}

static bool is_look(const struct schema_job *j)
{
	return j->action == SYNOD__ADMIN__SCHEMA_REQUEST__ACTION__PENDING ||
	       j->action == SYNOD__ADMIN__SCHEMA_REQUEST__ACTION__SHOW;
}

/* -- on the definer -------------------------------------------------------- */
static void run_schema_job(struct job *job)
{
	struct schema_job *j = (struct schema_job *)job;

	for (size_t i = 0; i < j->n; i++)
		j->items[i].work->job.run(&j->items[i].work->job);
}

/* -- pending, show --------------------------------------------------------- */
static void fill_line(Synod__Admin__SchemaLine *out, const char *mark,
		      const char *connection, const char *text)
{
	out->mark = command_text(mark);
	out->connection = command_text(connection);
	out->text = command_text(text);
}

static const char *sign_text(char mark)
{
	return mark == '+' ? "+" : mark == '-' ? "-" : mark == '!' ? "!" : "~";
}

/* The caller frees out->differences. */
static void fill_schema_change(const struct schema_item *item,
			       Synod__Admin__SchemaChange *out)
{
	const struct evolution *v = &item->work->evolution;
	Synod__Admin__SchemaLine **list = admin_messages(
		&synod__admin__schema_line__descriptor, v->n_lines + v->n_ddl);

	for (size_t i = 0; i < v->n_lines; i++)
		fill_line(list[i], sign_text(v->lines[i].mark),
			  v->lines[i].connection, v->lines[i].text);
	for (size_t i = 0; i < v->n_ddl; i++)
		fill_line(list[v->n_lines + i], "+", v->ddl[i].connection,
			  v->ddl[i].text);
	out->id = item->work->ask.table_id;
	out->sync = item->sync;
	out->table = item->table;
	out->connection = command_text(item->connection);
	out->reason = command_text(item->reason);
	out->time_us = item->time_us;
	out->n_differences = v->n_lines;
	out->differences = list;
	out->n_statements = v->n_ddl;
	out->statements = list + v->n_lines;
	out->revision = command_text(v->message);
	out->is_another = v->is_another;
	out->plan_hash = command_text(v->hash);
	out->problem = command_text(item->work->code ? item->work->e.text : "");
}

static void answer_schema(struct schema_job *j)
{
	Synod__Admin__SchemaResponse body = SYNOD__ADMIN__SCHEMA_RESPONSE__INIT;

	body.n_changes = j->n;
	body.changes =
		admin_messages(&synod__admin__schema_change__descriptor, j->n);
	for (size_t i = 0; i < j->n; i++)
		fill_schema_change(&j->items[i], body.changes[i]);
	admin_reply(j->request, &body.base);
	for (size_t i = 0; i < j->n; i++)
		free(body.changes[i]->differences);
	free(body.changes);
	free_schema_job(j);
}

/* -- approve, reject ------------------------------------------------------- */
static void finish_decision(struct schema_job *j, uint64_t index)
{
	char text[LIMIT_MESSAGE_BYTES + 1];

	evolve_work_text(j->items[0].work, text, sizeof(text));
	admin_reply_done(j->request, index, text);
	free_schema_job(j);
}

static void hear_resume_fate(void *room, void *ctx, int code, uint64_t index)
{
	struct schema_job *j = ctx;

	if (code)
		refuse_schema_job(j, code, admin_why(room, code),
				  "synodctl schema pending");
	else
		finish_decision(j, index);
}

/* Behind the revision: whoever dies between the two finds it pending, and
 * nothing left to do but this. */
static void resume_table(struct schema_job *j)
{
	const struct schema_item *item = &j->items[0];
	Synod__Command__Pause body;
	struct err e = {0};

	synod__command__pause__init(&body);
	body.sync_id = item->sync_id;
	body.table_id = item->work->ask.table_id;
	body.time_us = clock_wall_us(&j->admin->ground->clock);
	if (admin_propose(j->admin, &body.base,
			  (struct submission){hear_resume_fate, j->admin, j},
			  &e))
		refuse_schema_job(j, e.code, e.text, "try again");
}

static void hear_revision_fate(void *room, void *ctx, int code, uint64_t index)
{
	struct schema_job *j = ctx;
	const struct evolve_work *w = j->items[0].work;

	if (code) {
		refuse_schema_job(j, code, admin_why(room, code),
				  "synodctl schema pending");
		return;
	}
	evolve_work_say(w);
	/* The pause was that of the table that it is no more. */
	if (w->evolution.is_another || w->evolution.is_removed ||
	    !j->items[0].is_paused)
		finish_decision(j, index);
	else
		resume_table(j);
}

static void decide_table(struct schema_job *j)
{
	struct evolve_work *w = j->items[0].work;
	bool is_rejection =
		j->action == SYNOD__ADMIN__SCHEMA_REQUEST__ACTION__REJECT;
	const struct evolve_revision revision = {
		.author = j->author,
		.submission = {hear_revision_fate, j->admin, j}};
	struct err e = {0};
	char show[64], approve[64];

	(void)snprintf(show, sizeof(show), "synodctl schema show %u",
		       w->ask.table_id);
	(void)snprintf(approve, sizeof(approve), "synodctl schema approve %u",
		       w->ask.table_id);
	if (w->code == ERR_CHANGED)
		refuse_schema_job(j, w->code, w->e.text, show);
	else if (w->code == ERR_REFUSED && is_rejection)
		refuse_schema_job(j, w->code, w->e.text, approve);
	else if (w->code && advice_has_step(w->e.text))
		refuse_schema_job(j, w->code, w->e.text, NULL);
	else if (w->code)
		refuse_schema_job(
			j, w->code, w->e.text,
			is_rejection
				? approve
				: "fix the table in the database, or update the definition: synodctl config plan FILE");
	else if (!w->evolution.definition)
		resume_table(j);
	else if (evolve_work_propose(w, &revision, &e))
		refuse_schema_job(j, e.code, e.text, "try again");
}

static void end_schema_job(struct job *job)
{
	struct schema_job *j = (struct schema_job *)job;

	if (is_look(j))
		answer_schema(j);
	else
		decide_table(j);
}

static void drop_schema_job(struct job *job)
{
	refuse_schema_job((struct schema_job *)job, ERR_CLOSED,
			  "the node is shutting down", NULL);
}

/* -- the request ----------------------------------------------------------- */
/* Also true for any column of a pause from before level 4: a needless warning
 * costs less than a column that is emptied without one. */
static bool is_for_gone_column(const struct tasks_pause *p)
{
	return p->column[0] && !p->has_column;
}

struct revision_search {
	const char *table;
	uint32_t number;
	int64_t time_us;
};

static void search_revisions(const struct kv *kv, void *ctx)
{
	struct revision_search *s = ctx;
	const size_t len = strlen(s->table);
	struct revision r;

	while (revision_read(kv, s->number--, &r)) {
		s->time_us = r.time_us;
		if (strncmp(r.message, s->table, len) == 0 &&
		    r.message[len] == ':')
			return;
	}
}

/* When Synod last revised the table, as far as the history reaches. */
static int64_t find_revision_time(const struct schema_job *j, const char *table)
{
	struct revision_search s = {
		.table = table,
		.number = catalog_revision(runner_catalog(j->admin->run))};

	state_read(j->admin->ground->state, search_revisions, &s);
	return s.time_us;
}

static void add_pending_table(struct schema_job *j, const struct tasks_pause *p)
{
	const struct catalog_table *t =
		catalog_table(runner_catalog(j->admin->run), p->table_id);
	struct schema_item item = {.sync_id = p->sync_id,
				   .time_us = p->time_us,
				   .is_paused = p->time_us != 0};
	struct evolve_request ask = {
		.table_id = p->table_id,
		.goal = EVOLVE_APPROVE,
		.column = p->column,
		.gone_at = is_for_gone_column(p) ? p->connection_id : 0,
		.is_look = is_look(j),
	};

	memcpy(ask.hash, j->hash, sizeof(ask.hash));
	if (j->action == SYNOD__ADMIN__SCHEMA_REQUEST__ACTION__REJECT)
		ask.goal = EVOLVE_REJECT;
	if (!t || !t->is_current ||
	    !evolve_is_pending(runner_catalog(j->admin->run), p,
			       item.connection))
		return;
	if (!item.is_paused)
		item.time_us = find_revision_time(j, t->table->name);
	/* Such a pause precedes the revision that there is to decide about. */
	else if (p->connection_id && !p->blind &&
		 clock_wall_us(&j->admin->ground->clock) - p->time_us <
			 (int64_t)LIMIT_EVOLVE_MS * 1000 &&
		 find_revision_time(j, t->table->name) < p->time_us)
		return;
	item.work = evolve_work_new(j->admin->run, &ask);
	item.sync = mem_strdup(t->sync->name);
	item.table = mem_strdup(t->table->name);
	snprintf(item.reason, sizeof(item.reason), "%s", p->reason);
	j->items = mem_grow(j->items, (j->n + 1) * sizeof(item));
	j->items[j->n++] = item;
}

static void admin_schema(struct admin *admin, struct door_request *request,
			 const Synod__Admin__Request *asked)
{
	const Synod__Admin__SchemaRequest *body = asked->schema;
	const struct view *view = admin->run->runner.view;

	if (admin->ground->phase != NODE_RUNNING || !view) {
		admin_refuse(request, ERR_NO_LEADER,
			     "this node is not an active member yet",
			     "try again, or connect to another node");
		return;
	}
	if (body->action == SYNOD__ADMIN__SCHEMA_REQUEST__ACTION__SHOW &&
	    body->table[0]) {
		resume_preview_answer(admin, request, body);
		return;
	}
	struct schema_job *j = mem_zero(1, sizeof(*j));
	j->job = (struct job){.run = run_schema_job,
			      .done = end_schema_job,
			      .drop = drop_schema_job};
	j->admin = admin;
	j->request = request;
	j->action = body->action;
	snprintf(j->author, sizeof(j->author), "%.*s", LIMIT_NAME_BYTES,
		 body->author);
	(void)snprintf(j->hash, sizeof(j->hash), "%s", body->plan_hash);
	const struct catalog_table *t;
	struct tasks_pause p;

	for (size_t i = 0; (t = catalog_at(view->catalog, i)); i++)
		if ((body->id == 0 || t->table->id == body->id) &&
		    evolve_find_pending(view->catalog, &view->tasks, t, &p))
			add_pending_table(j, &p);
	if (body->action != SYNOD__ADMIN__SCHEMA_REQUEST__ACTION__PENDING &&
	    (body->id == 0 || j->n != 1))
		refuse_schema_job(j, ERR_NOTFOUND,
				  "no pending schema change has this id",
				  "synodctl schema pending");
	else if (body->is_brief && is_look(j))
		answer_schema(j);
	else
		worker_give(&admin->ground->definer, &j->job);
}

const struct request_type request_schema = {
	.body = SYNOD__ADMIN__REQUEST__BODY_SCHEMA,
	.handle = admin_schema,
	.rules = {{.when = "PENDING", .role = ROLE_VIEWER, .audit = AUDIT_NONE},
		  {.when = "SHOW",
		   .role = ROLE_VIEWER,
		   .audit = AUDIT_NONE,
		   .fields = "id"},
		  {.when = "APPROVE",
		   .role = ROLE_ADMIN,
		   .audit = AUDIT_BEFORE,
		   .fields = "id"},
		  {.when = "REJECT",
		   .role = ROLE_ADMIN,
		   .audit = AUDIT_BEFORE,
		   .fields = "id"}},
};

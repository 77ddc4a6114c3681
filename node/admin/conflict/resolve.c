/* A person decides conflicts: takes the version of a side, gives fields other
 * values, or both; or leaves the row as it is. What is taken back is
 * undo.c. */
#include "node/admin/conflict/resolve.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "cluster/core/ledger/row/image.h"
#include "node/admin/admin.h"
#include "proto/level.h"

enum { RESOLVE_MAX = 1000 };

/* -- effects --------------------------------------------------------------- */

Synod__Admin__FieldEffect **admin_effects(struct arena *arena,
					  const struct shown_table *shown,
					  const struct amend_effect *effects,
					  size_t n)
{
	Synod__Admin__FieldEffect **list =
		arena_alloc(arena, (n + 1) * sizeof(*list));

	for (size_t i = 0; i < n; i++) {
		const struct amend_effect *a = &effects[i];
		Synod__Admin__FieldEffect *f = arena_alloc(arena, sizeof(*f));
		synod__admin__field_effect__init(f);
		f->field = command_text(admin_field(arena, shown, a->field));
		f->now = admin_value(arena, shown, a->field, &a->now);
		f->then = admin_value(arena, shown, a->field, &a->then);
		f->reason = command_text(a->reason ? a->reason : "");
		list[i] = f;
	}
	return list;
}

void admin_tell_effects(struct door_request *request,
			const struct admin_told *told, struct arena *arena)
{
	struct viewer viewer = admin_viewer(request, told->catalog);
	const struct shown_table shown =
		viewer_table(&viewer, NULL, told->table);
	Synod__Admin__DoneResponse body;

	synod__admin__done_response__init(&body);
	body.index = told->index;
	body.text = command_text(told->text);
	body.n_effects = told->result->n_effects;
	body.effects = admin_effects(arena, &shown, told->result->effects,
				     body.n_effects);
	viewer_clear(&viewer);
	admin_reply_at(request, told->index, &body.base);
}

void admin_tell_pause(struct admin *admin, const struct catalog_table *table,
		      char *text, size_t cap)
{
	struct view *view = decided_view(&admin->ground->machine.decided);

	if (view && table &&
	    tasks_is_paused(&view->tasks, table->sync->id, table->table->id))
		phrase_add(
			text, cap,
			"; table %.64s is paused in sync %.64s, so nothing is written until it is resumed",
			table->table->name, table->sync->name);
	view_unref(view);
}

/* -- several conflicts, one answer ----------------------------------------- */
/* Until the fate of the last of them is known. */
struct resolve_call {
	struct door_request *request;
	size_t n_left, n_done, n_refused;
	uint64_t index;
	char pause[256];   /* of the first that has to wait */
	char refused[128]; /* " 41 43", as many as fit */
	/* Of the first of these. */
	uint64_t id;
	int code;
	char why[256];
};
/* A proposal on its way. */
struct resolve_fate {
	struct resolve_call *call;
	uint64_t id;
};

static void reply_resolved(const struct resolve_call *call, char *text)
{
	Synod__Admin__DoneResponse body;

	synod__admin__done_response__init(&body);
	body.index = call->index;
	body.text = text;
	body.n_done = call->n_done;
	admin_reply_at(call->request, call->index, &body.base);
}

/* One less is waited for; the last one answers and frees the call. */
static void release_call(struct resolve_call *call)
{
	char text[768] = "", hint[64];

	if (--call->n_left)
		return;
	if (call->n_done + call->n_refused > 1 || call->n_done)
		phrase_add(text, sizeof(text), "%zu resolved", call->n_done);
	if (call->n_done)
		phrase_add(text, sizeof(text), "%s", call->pause);
	if (call->n_refused && text[0])
		phrase_add(text, sizeof(text),
			   ", %zu failed:%s; conflict %" PRIu64 ": ",
			   call->n_refused, call->refused, call->id);
	phrase_add(text, sizeof(text), "%s", call->why);
	snprintf(hint, sizeof(hint), "synodctl conflict show %" PRIu64,
		 call->id);
	if (call->n_done)
		reply_resolved(call, text);
	else
		admin_refuse(call->request, call->code, text, hint);
	free(call);
}

static void resolve_count(struct resolve_call *call, uint64_t id, int code,
			  const char *why)
{
	if (code && call->n_refused == 0) {
		call->id = id;
		call->code = code;
		snprintf(call->why, sizeof(call->why), "%.255s", why);
	}
	if (code)
		phrase_add(call->refused, sizeof(call->refused), " %" PRIu64,
			   id);
	call->n_done += code == 0;
	call->n_refused += code != 0;
	release_call(call);
}

static void hear_resolve_fate(void *room, void *ctx, int code, uint64_t index)
{
	const struct resolve_fate fate = *(struct resolve_fate *)ctx;

	free(ctx);
	if (!code)
		fate.call->index = index;
	resolve_count(fate.call, fate.id, code,
		      code ? admin_why(room, code) : "");
}

/* -- one of them ----------------------------------------------------------- */
/* What is decided about it. */
struct resolve_amend {
	struct admin *admin;
	const Synod__Admin__ResolveRequest *in;
	uint64_t id;
	uint32_t connection_id; /* 0: of the row as it stands */
	const struct catalog_table *table;
	struct amend_result result;
	int code;
	struct err *e;
};

/* The ledger holds single fields, too, against what was changed since. */
static bool is_guarded(const struct admin *admin)
{
	return admin->ground->members.level >= LEVEL_STILL;
}

/* Whose row the values are put into. Empty: that side has none. */
static struct bytes change_of_side(const struct ledger_conflict *c,
				   uint32_t connection_id)
{
	if (!connection_id)
		return question_outcome(c);
	if (c->b.connection_id == connection_id)
		return c->b.change;
	return c->a.connection_id == connection_id ? c->a.change
						   : (struct bytes){0};
}

/* The row that gets the values. The journal's may be older than what a third
 * side or another decision has made of other fields: these are not written
 * then. Gives those that are; NULL: all. */
static const struct conflict_question *
find_amended_row(const struct kv *kv, const struct resolve_amend *r,
		 const struct ledger_conflict *c, struct bytes *out)
{
	static const struct conflict_question none = {0};
	struct arena *arena = &r->admin->arena;
	struct conflict_question *q = arena_alloc(arena, sizeof(*q));
	struct question_pick pick;

	question_of(c, q);
	*out = change_of_side(c, r->connection_id);
	if (r->connection_id == 0) {
		bool is_partial =
			c->kind == CONFLICT_UNIQUE || question_is_narrowed(c) ||
			(question_has_moved(kv, c->id) ? is_guarded(r->admin)
						       : !q->is_of_row);
		return is_partial ? &none : NULL;
	}
	if (!question_pick(kv, c, r->connection_id, arena, &pick) ||
	    (pick.id == c->id && q->is_of_row))
		return NULL;
	*out = pick.image;
	question_widen(q, pick.image);
	return image_is_whole(pick.image) ? NULL : q;
}

const struct amend_value *admin_values(const Synod__Admin__ResolveRequest *in,
				       struct arena *arena)
{
	struct amend_value *list =
		arena_alloc(arena, (in->n_values + 1) * sizeof(list[0]));

	for (size_t i = 0; i < in->n_values; i++)
		list[i] = (struct amend_value){
			in->values[i]->field,
			in->values[i]->is_null ? NULL : in->values[i]->value};
	return list;
}

static void read_amend(const struct kv *kv, struct resolve_amend *r,
		       const struct ledger_conflict *c)
{
	struct arena *arena = &r->admin->arena;
	struct amend_set set = {.table = r->table,
				.list = admin_values(r->in, arena),
				.n = r->in->n_values};

	set.only = find_amended_row(kv, r, c, &set.from);
	if (!r->table || set.from.len == 0) {
		r->code = err_set(
			r->e, ERR_INVALID,
			r->table
				? QUESTION_NO_VERSION
				: "the table of this conflict is no longer synced, so nothing can be written to it; "
				  "correct the row in the databases yourself");
		return;
	}
	/* Effects lend from it, and the kv does not wait for them. */
	set.from.data = arena_copy(arena, set.from.data, set.from.len);
	r->code = amend_set(&set, arena, &r->result, r->e);
}

static void read_decision(const struct kv *kv, void *ctx)
{
	struct resolve_amend *r = ctx;
	struct ledger_conflict c;

	if (!ledger_next_conflict(kv, r->id, &c) || c.id != r->id) {
		/* Of a pick the ledger says it. */
		if (r->in->n_values > 0)
			r->code = err_set(
				r->e, ERR_NOTFOUND,
				"no conflict has this id; see synodctl conflict list");
		return;
	}
	r->table = catalog_table(runner_catalog(r->admin->run), c.table_id);
	/* Beside older nodes it is all that can be done, and leaves a race. */
	if (!is_guarded(r->admin) && !r->in->is_forced && !r->in->is_kept &&
	    conflict_is_open(c.state) && question_has_moved(kv, c.id))
		r->code = err_set(r->e, ERR_CHANGED, QUESTION_CHANGED);
	else if (r->in->n_values > 0)
		read_amend(kv, r, &c);
}

static int propose_one(struct admin *admin, const struct resolve_amend *r,
		       struct resolve_call *call, struct err *e)
{
	struct resolve_fate *fate = mem_zero(1, sizeof(*fate));
	Synod__Command__Resolve body;

	*fate = (struct resolve_fate){call, r->id};
	synod__command__resolve__init(&body);
	body.conflict_id = r->id;
	body.is_forced = r->in->is_forced;
	body.is_kept = r->in->is_kept;
	body.author = r->in->author;
	body.time_us = clock_wall_us(&admin->ground->clock);
	if (r->in->n_values == 0)
		body.connection_id = r->connection_id;
	body.change.data = (uint8_t *)(uintptr_t)r->result.change.data;
	body.change.len = r->result.change.len;
	int rc = admin_propose(
		admin, &body.base,
		(struct submission){hear_resolve_fate, admin, fate}, e);
	if (rc)
		free(fate);
	return rc;
}

static const char *refuse_resolve(const Synod__Admin__ResolveRequest *in,
				  const Synod__Definition__Connection *c)
{
	if (in->connection[0] && !c)
		return "no connection has this name; see synodctl connection list";
	if (in->is_kept && (in->connection[0] || in->n_values > 0))
		return "--keep cannot be combined with a version or values";
	if (!in->is_kept && !in->connection[0] && in->n_values == 0)
		return "specify the winning version or the values to write";
	if (in->n_ids == 0 || in->n_ids > RESOLVE_MAX)
		return "specify 1 to 1000 conflicts at a time";
	for (size_t i = 0; i < in->n_values; i++)
		if (strcmp(in->values[i]->value, SHOWN_WITHHELD) == 0)
			return SHOWN_WITHHELD
				" is a placeholder, not a value; "
				"omit the field to keep its value, or use --pick";
	if (in->is_dry_run && (in->n_values == 0 || in->n_ids != 1))
		return "a dry run requires exactly one conflict and values to write";
	return NULL;
}

/* 0: call hears of it. */
static int resolve_one(struct admin *admin, struct resolve_amend *r,
		       struct resolve_call *call)
{
	state_read(admin->ground->state, read_decision, r);
	if (!r->code && !r->in->is_kept && !call->pause[0])
		admin_tell_pause(admin, r->table, call->pause,
				 sizeof(call->pause));
	return r->code ? r->code : propose_one(admin, r, call, r->e);
}

void admin_decide(struct admin *admin, struct door_request *request,
		  const Synod__Admin__ResolveRequest *in)
{
	const Synod__Definition__Connection *c = catalog_connection_named(
		runner_catalog(admin->run), in->connection);
	struct err e = {0};
	struct resolve_amend r = {.admin = admin,
				  .in = in,
				  .connection_id = c ? c->id : 0,
				  .e = &e};

	if (in->is_dry_run) {
		r.id = in->ids[0];
		state_read(admin->ground->state, read_decision, &r);
		if (r.code)
			admin_refuse(request, r.code, e.text, NULL);
		else
			admin_tell_effects(request,
					   &(struct admin_told){
						   0, "nothing was written",
						   r.table, &r.result,
						   runner_catalog(admin->run)},
					   &admin->arena);
		return;
	}
	struct resolve_call *call = mem_zero(1, sizeof(*call));
	call->request = request;
	/* One more for this function: no fate ends it while it proposes. */
	call->n_left = in->n_ids + 1;
	for (size_t i = 0; i < in->n_ids; i++) {
		r.id = in->ids[i];
		r.code = 0;
		if (resolve_one(admin, &r, call))
			resolve_count(call, r.id, e.code, e.text);
	}
	/* The one more: neither done nor refused. */
	release_call(call);
}

static void admin_resolve(struct admin *admin, struct door_request *request,
			  const Synod__Admin__Request *asked)
{
	const Synod__Admin__ResolveRequest *in = asked->resolve;
	const char *why = refuse_resolve(
		in, catalog_connection_named(runner_catalog(admin->run),
					     in->connection));

	if (in->is_undo)
		admin_undo(admin, request, in);
	else if (why)
		admin_refuse(request, ERR_INVALID, why,
			     "synodctl conflict list --open");
	else if (in->n_values > 0)
		admin_vet(admin, request, in);
	else
		admin_decide(admin, request, in);
}

const struct request_type request_resolve = {
	.body = SYNOD__ADMIN__REQUEST__BODY_RESOLVE,
	.handle = admin_resolve,
	.rules = {{.when = "is_dry_run",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_READ,
		   .fields = "ids"},
		  {.role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE,
		   .fields =
			   "ids connection values is_forced is_undo is_kept"}},
};

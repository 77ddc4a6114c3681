/* Take the verdict of a conflict back. What the row is by now is asked in a
 * database, on the definer; the change that comes of it is proposed on the
 * loop.
 */
#include <stdio.h>
#include <stdlib.h>

#include "base/advice.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/read.h"
#include "node/admin/cells.h"
#include "node/admin/conflict/resolve.h"
#include "node/define/define.h"
#include "node/task/condition.h"
#include "node/task/translate/translate.h"
#include "node/task/viewer/reason.h"
#include "proto/level.h"

struct undo_job {
	struct job job; /* first */
	struct admin *admin;
	struct door_request *request;
	/* As asked. */
	uint64_t id;
	uint32_t connection_id;
	bool is_forced, is_dry_run;
	char author[LIMIT_NAME_BYTES + 1];
	char cluster[2 * CONTROL_ID_BYTES + 1];
	struct view *view; /* whose catalog holds the table */
	struct arena arena;
	struct ledger_conflict *conflict; /* NULL: there is none */
	const struct catalog_table *table;
	/* What came out. */
	struct value_buf now; /* the row, a PUT; empty: it is not there */
	struct amend_result result;
	int code;
	struct err e;
};

static void free_undo_job(struct undo_job *j)
{
	view_unref(j->view);
	value_buf_free(&j->now);
	arena_free(&j->arena);
	free(j);
}

static void refuse_undo(struct undo_job *j, int code, const char *text,
			const char *hint)
{
	admin_refuse(j->request, code, text, hint);
	free_undo_job(j);
}

/* -- the journal ----------------------------------------------------------- */
static void own_bytes(struct arena *arena, struct bytes *b)
{
	b->data = b->len > 0 ? arena_copy(arena, b->data, b->len) : NULL;
}

static void read_conflict(const struct kv *kv, void *ctx)
{
	struct undo_job *j = ctx;
	struct ledger_conflict *c = arena_alloc(&j->arena, sizeof(*c));

	if (!ledger_next_conflict(kv, j->id, c) || c->id != j->id)
		return;
	own_bytes(&j->arena, &c->key);
	own_bytes(&j->arena, &c->a.change);
	own_bytes(&j->arena, &c->b.change);
	own_bytes(&j->arena, &c->base);
	own_bytes(&j->arena, &c->result);
	own_bytes(&j->arena, &c->choices);
	j->conflict = c;
}

static const char *refuse_state(const struct undo_job *j)
{
	if (!j->conflict)
		return "no conflict has this id, or it is no longer retained";
	if (conflict_is_open(j->conflict->state))
		return "the conflict is still open, so it has no resolution to undo";
	if (j->conflict->state == CONFLICT_UNDONE)
		return "the resolution was already undone";
	if (!j->table || !j->table->is_current)
		return "the table of this conflict is no longer synced; "
		       "correct the row in the databases yourself";
	if (j->conflict->kind == CONFLICT_UNIQUE)
		return "a unique-key conflict between two rows cannot be undone; "
		       "insert the deleted row again";
	return NULL;
}

/* -- on the definer: the row as it is -------------------------------------- */
static void take_present_row(void *ctx, const struct reader_row *row)
{
	struct undo_job *j = ctx;

	j->now.len = 0;
	/* One that does not take part is none to the others. */
	if (row->is_in)
		change_encode(&j->now, &(struct change_row){
					       .op = CHANGE_PUT,
					       .table_id = j->table->table->id,
					       .key = row->key,
					       .values = row->values,
					       .n_values = row->n_values});
}

static int look_on(struct undo_job *j, const Synod__Definition__Side *side)
{
	const Synod__Definition__Connection *k =
		catalog_connection(j->view->catalog, side->connection_id);
	const struct connector *c =
		k ? translate_side(connectors_find(k->type), side) : NULL;
	const struct connector_target target =
		admin_target(j->admin, k, j->cluster);
	struct connector_table table = {
		.table = j->table->table,
		.side = side,
		.is_two_way = j->table->sync->is_two_way,
		.may_odd = j->admin->ground->members.level >= LEVEL_ODD};
	const struct reader_sink sink = {j, take_present_row};
	struct reader_handle *h = NULL;

	if (!c || !c->read.open)
		return err_set(
			&j->e, ERR_INVALID,
			"this node cannot read rows from %s; "
			"connect to another node, or correct the row yourself",
			k ? k->name : "a removed connection");
	condition_open(&table, &j->admin->ground->stats.scripts);
	int rc = c->read.open(&target, &table, &h, &j->e);
	if (!rc)
		rc = c->read.find(h, &j->conflict->key, 1, &sink, &j->e);
	c->read.close(h);
	condition_close(&table);
	return rc;
}

/* Any side that answers: all of them end with the same row. Whose version won
 * had it first, the others may still wait for it. */
static int look_at_row(struct undo_job *j)
{
	const Synod__Definition__Table *t = j->table->table;
	const struct ledger_conflict *c = j->conflict;
	uint32_t winner_id =
		c->is_a_winner ? c->a.connection_id : c->b.connection_id;
	int rc = ERR_INVALID;

	for (size_t i = 0; i < 2 * t->n_sides && rc; i++) {
		const Synod__Definition__Side *side = t->sides[i % t->n_sides];
		bool is_first_turn = i < t->n_sides;
		if ((side->connection_id == winner_id) == is_first_turn)
			rc = look_on(j, side);
	}
	return rc;
}

static void run_undo(struct job *job)
{
	struct undo_job *j = (struct undo_job *)job;

	j->code = look_at_row(j);
	if (j->code) {
		struct viewer viewer =
			admin_viewer(j->request, j->view->catalog);

		reason_withhold(&viewer, j->table, &j->e);
		viewer_clear(&viewer);
		return;
	}
	const struct amend_undo in = {
		.table = j->table,
		.conflict = j->conflict,
		.connection_id = j->connection_id,
		.now = {j->now.data, j->now.len},
		.is_forced = j->is_forced,
	};
	j->code = amend_undo(&in, &j->arena, &j->result, &j->e);
}

/* -- the answer ------------------------------------------------------------ */
static void answer_undo(struct undo_job *j, uint64_t index)
{
	char text[320];

	snprintf(text, sizeof(text), "%s",
		 index                   ? "the resolution was undone"
		 : !j->result.change.len ? "there is nothing left to undo"
					 : "nothing was written");
	if (index)
		admin_tell_pause(j->admin, j->table, text, sizeof(text));
	admin_tell_effects(j->request,
			   &(struct admin_told){index, text, j->table,
						&j->result, j->view->catalog},
			   &j->arena);
	free_undo_job(j);
}

static void hear_undo_fate(void *room, void *ctx, int code, uint64_t index)
{
	struct undo_job *j = ctx;
	char show[64];

	(void)snprintf(show, sizeof(show), "synodctl conflict show %llu",
		       (unsigned long long)j->id);
	if (code)
		refuse_undo(j, code, admin_why(room, code), show);
	else
		answer_undo(j, index);
}

static void propose_undo(struct undo_job *j)
{
	Synod__Command__Resolve body;
	struct err e = {0};

	synod__command__resolve__init(&body);
	body.conflict_id = j->id;
	body.is_undo = true;
	body.is_forced = j->is_forced;
	body.author = j->author;
	body.time_us = clock_wall_us(&j->admin->ground->clock);
	body.change.data = (uint8_t *)(uintptr_t)j->result.change.data;
	body.change.len = j->result.change.len;
	if (admin_propose(j->admin, &body.base,
			  (struct submission){hear_undo_fate, j->admin, j}, &e))
		refuse_undo(j, e.code, e.text,
			    "try again, or connect to another node");
}

static void end_looking(struct job *job)
{
	struct undo_job *j = (struct undo_job *)job;

	if (j->code && advice_has_step(j->e.text))
		refuse_undo(j, j->code, j->e.text, NULL);
	else if (j->code == ERR_CHANGED)
		refuse_undo(j, j->code, j->e.text,
			    "nothing was undone; "
			    "check the row, and use --force to overwrite it");
	else if (j->code)
		refuse_undo(j, j->code, j->e.text,
			    "synodctl doctor  # tests every connection; "
			    "or connect to another node");
	else if (j->is_dry_run || !j->result.change.len)
		answer_undo(j, 0);
	else
		propose_undo(j);
}

static void drop_undo_job(struct job *job)
{
	refuse_undo((struct undo_job *)job, ERR_CLOSED,
		    "the node is shutting down", NULL);
}

/* -- the request ----------------------------------------------------------- */
void admin_undo(struct admin *admin, struct door_request *request,
		const Synod__Admin__ResolveRequest *in)
{
	const Synod__Definition__Connection *c = catalog_connection_named(
		runner_catalog(admin->run), in->connection);

	if (in->n_ids != 1 || in->n_values > 0 || in->is_kept ||
	    (in->connection[0] && !c)) {
		admin_refuse(
			request, ERR_INVALID,
			in->connection[0] && !c
				? "no connection has this name; see synodctl connection list"
				: "only one resolution can be undone at a time",
			"run synodctl conflict undo once for each conflict");
		return;
	}
	struct undo_job *j = mem_zero(1, sizeof(*j));
	j->job = (struct job){
		.run = run_undo, .done = end_looking, .drop = drop_undo_job};
	j->admin = admin;
	j->request = request;
	j->id = in->ids[0];
	j->connection_id = c ? c->id : 0;
	j->is_forced = in->is_forced;
	j->is_dry_run = in->is_dry_run;
	snprintf(j->author, sizeof(j->author), "%s", in->author);
	ground_cluster_hex(admin->ground, j->cluster);
	j->view = decided_view(&admin->ground->machine.decided);
	arena_init(&j->arena, 16384);
	state_read(admin->ground->state, read_conflict, j);
	if (j->conflict && j->view)
		j->table =
			catalog_table(j->view->catalog, j->conflict->table_id);
	const char *why = refuse_state(j);
	if (why)
		refuse_undo(j, j->conflict ? ERR_REFUSED : ERR_NOTFOUND, why,
			    "synodctl conflict list");
	else
		worker_give(&admin->ground->definer, &j->job);
}

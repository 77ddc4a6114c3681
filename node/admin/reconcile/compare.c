#include <stdio.h>

#include "cluster/core/control/command.h"
#include "node/admin/admin.h"
#include "node/admin/comparison.h"
#include "node/admin/cutover.h"
#include "node/define/define.h"
#include "node/task/viewer/reason.h"
#include "proto/lookup.h"

/* -- why a row differs ----------------------------------------------------- */
enum { LETTERS_MAX = 5000 }; /* that are looked at */

/* A source may still have a row that was erased. */
static void withhold_erased(const struct kv *kv, void *ctx)
{
	const struct differ_report *r = ctx;

	for (size_t i = 0; i < r->n; i++) {
		Synod__Admin__CompareRow *row = r->rows[i].row;

		if (!viewer_hides_key(kv, r->rows[i].table_id,
				      r->rows[i].log_key))
			continue;
		row->key = command_text(SHOWN_ERASED);
		row->reason = command_text("");
		row->n_fields = 0;
	}
}

/* A row that was refused, waits or cannot be read stands in a letter. */
static void read_letters(const struct kv *kv, void *ctx)
{
	struct differ_report *r = ctx;
	struct ledger_letter l;
	uint64_t from = 1;

	for (int i = 0;
	     i < LETTERS_MAX && r->n && ledger_next_letter(kv, from, &l); i++) {
		from = l.id + 1;
		for (size_t k = 0; k < r->n; k++) {
			Synod__Admin__CompareRow *row = r->rows[k].row;

			if (row->letter || r->rows[k].table_id != l.table_id ||
			    bytes_compare(r->rows[k].key, l.key) != 0)
				continue;
			row->letter = l.id;
			row->reason = arena_strdup(&r->arena, l.text);
		}
	}
}

static void withhold_reasons(struct viewer viewer, struct differ_report *r)
{
	for (size_t i = 0; i < r->n; i++) {
		Synod__Admin__CompareRow *row = r->rows[i].row;
		const struct shown_table shown = viewer_table(
			&viewer, NULL,
			catalog_table(viewer.catalog, r->rows[i].table_id));

		row->reason = arena_strdup(
			&r->arena, ROW_REASON(&viewer, &shown, row->reason));
	}
	viewer_clear(&viewer);
}

/* -- the answer ------------------------------------------------------------ */
static bool reaches_all(const struct view *view,
			const Synod__Definition__Sync *sync, uint64_t node_id)
{
	for (size_t i = 0; i < sync->n_tables; i++)
		for (size_t k = 0; k < sync->tables[i]->n_sides; k++)
			if (!tasks_is_reachable(
				    &view->tasks, node_id,
				    sync->tables[i]->sides[k]->connection_id))
				return false;
	return true;
}

/* Who could be asked instead. */
static void refuse_comparison(struct admin *admin, struct door_request *request,
			      const struct comparison_state *s)
{
	const struct view *view = admin->run->runner.view;
	const Synod__Definition__Sync *sync =
		catalog_sync(view->catalog, s->sync_id);
	const Synod__Definition__Connection *c =
		catalog_connection(view->catalog, s->connection_id);
	char hint[2 * LIMIT_NAME_BYTES + 96] = "synodctl sync list";

	if (sync)
		snprintf(hint, sizeof hint, "synodctl verify paused %s",
			 sync->name);
	if (c)
		snprintf(hint, sizeof hint, "synodctl connection test %s",
			 c->name);
	for (size_t i = 0; sync && c && i < admin->ground->members.n; i++) {
		const struct cluster_member *m =
			&admin->ground->members.list[i];
		if (i == admin->ground->members.self || !m->is_connected ||
		    !reaches_all(view, sync, m->facts.id))
			continue;
		snprintf(hint, sizeof hint,
			 "connect to %s, which may be able to reach all sides: "
			 "--endpoint URL",
			 m->name);
		break;
	}
	admin_refuse(request, s->e.code, s->e.text, hint);
}

/* Tables that a pattern of the sync matches and that are not replicated count
 * as not compared. Those that each side must keep to itself are not expected to
 * be equal. */
static void add_left_out(struct admin *admin, uint32_t sync_id,
			 Synod__Admin__CompareResponse *body)
{
	const Synod__Definition__Sync *sync =
		catalog_sync(admin->run->runner.view->catalog, sync_id);
	struct arena *arena = &admin->arena;

	for (size_t i = 0; sync && i < sync->n_left_out; i++) {
		const Synod__Definition__LeftOut *l = sync->left_out[i];
		char text[ERR_TEXT_MAX];

		if (define_is_local_table(l) ||
		    lookup_table_named(sync, l->table))
			continue;
		Synod__Admin__CompareTable *t = arena_alloc(arena, sizeof *t);
		synod__admin__compare_table__init(t);
		snprintf(text, sizeof text, "excluded: %.450s", l->why);
		t->name = arena_strdup(arena, l->table);
		t->problem = arena_strdup(arena, text);
		t->is_left_out = true;
		body->tables = arena_widen(arena, body->tables, body->n_tables,
					   1, sizeof body->tables[0]);
		body->tables[body->n_tables++] = t;
	}
}

static void answer_comparison(struct admin *admin, struct door_request *request,
			      uint64_t id, const struct comparison_state *s)
{
	Synod__Admin__CompareResponse body;

	synod__admin__compare_response__init(&body);
	body.id = id;
	body.is_done = s->is_done;
	body.table = command_text(s->table);
	body.n_read = s->n_read;
	body.n_estimate = s->n_estimate;
	body.round = s->round;
	if (s->is_done) {
		state_read(admin->ground->state, read_letters, s->report);
		state_read(admin->ground->state, withhold_erased, s->report);
		withhold_reasons(
			(struct viewer){.catalog = runner_catalog(admin->run),
					.is_revealing = s->is_revealing},
			s->report);
		body.tables = s->tables;
		body.n_tables = s->n_tables;
		if (s->is_of_all_tables)
			add_left_out(admin, s->sync_id, &body);
		body.rows = arena_alloc(
			&admin->arena, (s->report->n + 1) * sizeof(*body.rows));
		for (size_t i = 0; i < s->report->n; i++)
			body.rows[body.n_rows++] = s->report->rows[i].row;
	}
	admin_reply(request, &body.base);
}

static void look_at_comparison(struct admin *admin,
			       struct door_request *request, uint64_t id)
{
	struct comparison_state s;

	if (!comparison_look(admin, id, &s)) {
		admin_refuse(
			request, ERR_NOTFOUND,
			"this node has no comparison with this id: the node restarted, "
			"or the comparison expired",
			"run the same command again");
		return;
	}
	if (s.is_done && s.e.code)
		refuse_comparison(admin, request, &s);
	else
		answer_comparison(admin, request, id, &s);
	if (s.is_done)
		comparison_end(admin, id);
}

/* -- the request ----------------------------------------------------------- */
static void admin_compare(struct admin *admin, struct door_request *request,
			  const Synod__Admin__Request *asked)
{
	const Synod__Admin__CompareRequest *in = asked->compare;
	struct comparison_wish wish = {.n_rows = in->limit < LIMIT_COMPARE_ROWS
							 ? in->limit
							 : LIMIT_COMPARE_ROWS};
	uint64_t id = in->id;

	if (id) {
		look_at_comparison(admin, request, id);
		if (in->is_over)
			comparison_end(admin, id);
		return;
	}
	wish.wants_structure = in->wants_structure;
	wish.sync = admin_find_sync(admin, request, in->sync);
	if (!wish.sync)
		return;
	if (in->table[0] &&
	    !(wish.table = admin_find_table(wish.sync, request, in->table)))
		return;
	if (in->is_round && cutover_has_rounds(admin, wish.sync))
		wish.round = in;
	id = comparison_begin_or_refuse(admin, request, &wish);
	if (id)
		look_at_comparison(admin, request, id);
}

const struct request_type request_compare = {
	.body = SYNOD__ADMIN__REQUEST__BODY_COMPARE,
	.handle = admin_compare,
	.rules = {{.when = "id", .role = ROLE_OPERATOR, .audit = AUDIT_NONE},
		  {.when = "is_round",
		   .role = ROLE_ADMIN,
		   .audit = AUDIT_NONE,
		   .fields = "sync"},
		  {.role = ROLE_OPERATOR,
		   .audit = AUDIT_READ,
		   .fields = "sync table"}},
};

/* -- verify diff -------------------------------------------------------- */
static void admin_diff(struct admin *admin, struct door_request *request,
		       const Synod__Admin__Request *asked)
{
	const Synod__Admin__DiffRequest *in = asked->diff;
	Synod__Admin__DiffResponse body;
	uint64_t id = in->id;
	struct err e = {0};

	if (!id)
		id = comparison_begin_or_refuse(
			admin, request, &(struct comparison_wish){.diff = in});
	if (!id)
		return;
	struct diff_run *diff = comparison_diff(admin, id);
	const int rc =
		diff ? diff_poll(diff, &body, &e)
		     : err_set(&e, ERR_NOTFOUND,
			       "the comparison was lost because the node restarted or the comparison expired; "
			       "run the command again");

	body.id = id;
	if (rc || body.is_done || in->is_over)
		comparison_end(admin, id);
	if (rc)
		admin_refuse(request, rc, e.text, NULL);
	else
		admin_reply(request, &body.base);
}

const struct request_type request_diff = {
	.body = SYNOD__ADMIN__REQUEST__BODY_DIFF,
	.handle = admin_diff,
	.rules = {{.when = "id", .role = ROLE_ADMIN, .audit = AUDIT_NONE},
		  {.role = ROLE_ADMIN,
		   .audit = AUDIT_BEFORE_OR_LATER,
		   .fields = "file sync table"}},
};

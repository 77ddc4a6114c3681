/* Requests to plan, start and undo repairs, and to read their journal. */
#include "node/admin/reconcile/repair.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/phrase.h"
#include "cluster/core/control/command.h"
#include "cluster/core/control/control.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/resync/resync.h"
#include "node/admin/cells.h"
#include "node/task/viewer/reason.h"
#include "proto/level.h"

enum { JOURNAL_PAGE_ROWS = 500, CELL_LINE_MAX = 1024 };

/* -- the journal ----------------------------------------------------------- */
/* The entry of a load or a resynchronization outlives its sync. */
static char *sync_name_of(const struct kv *kv, struct repair_answer *a,
			  const struct repair_record *r)
{
	const Synod__Definition__Sync *sync =
		catalog_sync(a->catalog, r->sync_id);
	struct repair_row row = {.repair_id = r->id};

	if (!sync && repair_journal_next_row(kv, &row) &&
	    layout_load(&a->layout, kv, &row))
		sync = a->layout.table.sync;
	return arena_strdup(a->arena, sync ? sync->name : "");
}

static const char *condition_of(struct repair_answer *a,
				const struct repair_record *r)
{
	const Synod__Definition__Sync *sync =
		catalog_sync(a->catalog, r->sync_id);
	const char *text = r->where;

	for (size_t i = 0; text[0] && i < (sync ? sync->n_tables : 1); i++) {
		const struct shown_table shown = viewer_table(
			&a->viewer, NULL,
			sync ? catalog_table(a->catalog, sync->tables[i]->id)
			     : NULL);

		text = shown_condition(&shown, text);
	}
	return text;
}

static void add_repair_info(const struct kv *kv, struct repair_answer *a,
			    const struct repair_record *r)
{
	Synod__Admin__RepairInfo *info = arena_alloc(a->arena, sizeof *info);

	synod__admin__repair_info__init(info);
	info->id = r->id;
	info->sync = sync_name_of(kv, a, r);
	if (r->cause && !r->undo_id)
		info->cause = command_text(repair_kind_name(r));
	info->is_direct = r->is_direct;
	info->author = arena_strdup(a->arena, r->author);
	info->winner = command_text(catalog_name(a->catalog, r->winner_id, ""));
	info->undo_id = r->undo_id;
	info->undone_by = r->undone_by;
	info->started_us = r->started_us;
	info->ended_us = r->n_pending ? 0 : r->ended_us;
	info->n_pending = r->n_pending;
	info->n_inserted = r->n_actions[REPAIR_INSERT];
	info->n_updated = r->n_actions[REPAIR_UPDATE];
	info->n_deleted = r->n_actions[REPAIR_DELETE];
	info->n_reloaded = r->n_actions[REPAIR_RELOAD];
	info->is_truncated = r->is_truncated;
	info->problem = arena_strdup(a->arena, r->problem);
	info->at_us = r->at_us;
	info->is_plan = r->is_plan;
	info->earliest_us = r->earliest_us;
	info->where = arena_strdup(a->arena, condition_of(a, r));
	info->n_altered = r->n_altered;
	a->body.repairs[a->body.n_repairs++] = info;
}

static void list_repair_infos(const struct kv *kv, struct repair_answer *a)
{
	struct repair_record r = {0};
	size_t n = 0;

	while (repair_journal_next(kv, r.id, &r))
		n++;
	a->body.repairs = arena_zero(a->arena, n + 1, sizeof(void *));
	for (r.id = 0; repair_journal_next(kv, r.id, &r);)
		if (!a->sync ||
		    strcmp(a->sync->name, sync_name_of(kv, a, &r)) == 0)
			add_repair_info(kv, a, &r);
}

/* The fields of `image`; if `other` is a row too, only those that differ. */
static size_t list_image(struct repair_answer *a,
			 const struct shown_table *shown, struct bytes image,
			 struct bytes other, char ***out)
{
	struct cells_row row = {.change = image, .form = CELLS_SHORT};
	const size_t n_cells = image_is_delete(image)
				       ? 0
				       : admin_cells(a->arena, shown, image,
						     row.form, &row.cells);
	const bool is_update = n_cells && !image_is_delete(other);
	size_t n = 0;

	*out = arena_zero(a->arena, n_cells + 1, sizeof(char *));
	if (is_update)
		admin_cells_compare(a->arena, shown, &row, other);
	for (size_t i = 0; i < n_cells; i++) {
		const Synod__Admin__Cell *cell = row.cells[i];
		char line[CELL_LINE_MAX] = "";

		if (cell->is_absent ||
		    (is_update ? !cell->differs : cell->is_key))
			continue;
		phrase_add(line, sizeof line, "%s=%s", cell->name, cell->value);
		(*out)[n++] = arena_strdup(a->arena, line);
	}
	return n;
}

/* A row of the journal, and what has become of it. */
struct listed_row {
	const struct repair_record *repair;
	const struct catalog_table *table; /* NULL: no longer known */
	struct shown_table shown;
	struct repair_row row;
	uint64_t letter_id; /* that its last write has become; 0: none */
	struct ledger_letter letter;
	bool is_in_flight;
	bool is_replayable; /* a replay of the letter would repeat the write */
};

/* A bidirectional dead letter is gone as soon as it is replayed. Below
 * LEVEL_JOURNAL, that sends the other sides' row instead of the undo's. */
static void follow_two_way_undo(const struct kv *kv, struct listed_row *l)
{
	const struct ledger_place p = {.connection_id = l->row.connection_id,
				       .table_id = l->row.table_id,
				       .key = image_decode(l->row.before).key};
	struct repair_row write;

	l->is_replayable = repair_undone_find(kv, &p, &write);
	l->is_in_flight = !l->letter_id && l->is_replayable &&
			  repair_undone_is_replaying(kv, &write);
}

/* The journal only knows that the write was sent. A letter that was replayed
 * has a later index than the repair's end. */
static void follow_last_write(const struct kv *kv, struct listed_row *l)
{
	const struct repair_row *row = &l->row;
	const struct repair_table last =
		repair_journal_table(kv, row->table_id);
	const bool is_undone = row->undo == REPAIR_DONE;
	const struct bytes image = is_undone ? row->before : row->after;
	const bool is_restore = l->repair->at_us && l->table;

	l->letter_id = 0;
	l->is_in_flight = false;
	if ((!is_undone && row->restored != REPAIR_DONE) ||
	    last.repair_id != (is_undone ? row->undone_by : row->repair_id))
		return;
	for (connection_set sides = is_restore
					    ? l->table->targets
					    : catalog_bit(row->connection_id);
	     sides && !l->letter_id; sides &= sides - 1) {
		const uint64_t id =
			ledger_parked(kv, connection_first(sides),
				      row->table_id, image_decode(image).key);

		if (id && ledger_next_letter(kv, id, &l->letter) &&
		    (!last.ended_index || l->letter.index <= last.ended_index ||
		     image_is_same(l->letter.change, image)))
			l->letter_id = id;
	}
	l->is_in_flight = !l->letter_id && is_restore && l->table->is_two_way &&
			  restore_is_in_flight(kv, image);
	l->is_replayable = !l->repair->is_direct;
	if (l->is_replayable && !is_restore && l->table && l->table->is_two_way)
		follow_two_way_undo(kv, l);
}

/* Synod replays such a dead letter by itself. */
static bool is_letter_waiting(const struct listed_row *l)
{
	return l->letter_id && l->is_replayable &&
	       (l->letter.code == ERR_NOTFOUND ||
		l->letter.code == ERR_EXISTS || l->letter.code == ERR_BUSY ||
		l->letter.code == ERR_REFERRED);
}

static char *describe_outcome(struct repair_answer *a,
			      const struct listed_row *l, bool is_undo)
{
	static const char *const texts[REPAIR__OUTCOMES] = {
		[REPAIR_BUSY] =
			("skipped: in flight, in conflict or in the dead-letter queue"),
		[REPAIR_IMPOSSIBLE] = "skipped: cannot be restored",
		[REPAIR_STARTED] = "interrupted: may have been written",
		[REPAIR_UNNEEDED] = "had these values already",
		[REPAIR_UNEQUAL] = "skipped: the sides differ; repair it first",
		[REPAIR_REJECTED] = "rejected"};
	const struct repair_row *row = &l->row;
	const enum repair_outcome outcome = is_undo ? row->undo : row->restored;
	const bool is_last = is_undo == (row->undo != REPAIR_PENDING);
	const bool is_restore = l->repair->at_us && !l->repair->undo_id;
	char text[CELL_LINE_MAX] = "";

	if (is_last && l->letter_id)
		phrase_add(text, sizeof text,
			   "rejected: dead letter %" PRIu64 "%s", l->letter_id,
			   is_letter_waiting(l)
				   ? ", which is written as soon as possible"
				   : "");
	else if (is_last && l->is_in_flight)
		phrase_add(text, sizeof text, "sent, but not on all sides yet");
	else if (outcome == REPAIR_DONE)
		phrase_add(text, sizeof text, is_undo ? "undone" : "restored");
	else if (outcome == REPAIR_CHANGED)
		phrase_add(text, sizeof text, "skipped: changed since the %s",
			   is_undo ? repair_kind_name(l->repair) : "plan");
	else if (outcome == REPAIR_UNEQUAL && l->repair->is_direct)
		phrase_add(text, sizeof text,
			   "written, but changed by a trigger");
	else if (outcome != REPAIR_PENDING)
		phrase_add(text, sizeof text, "%s", texts[outcome]);
	else if (!is_undo && is_restore && !l->repair->is_plan)
		phrase_add(text, sizeof text, "not written");
	if (is_last && outcome != REPAIR_PENDING && row->note.len) {
		const char *note =
			arena_text(a->arena, row->note.data, row->note.len);

		/* Only a rejection quotes a database. */
		phrase_add(text, sizeof text, ": %s",
			   outcome == REPAIR_REJECTED
				   ? ROW_REASON(&a->viewer, &l->shown, note)
				   : note);
	}
	return arena_strdup(a->arena, text);
}

static void add_row_info(struct repair_answer *a, const struct listed_row *l)
{
	static const char *const actions[] = {"insert", "update", "delete",
					      "reload"};
	const struct repair_row *row = &l->row;
	const struct catalog_table *t = l->table;
	const bool is_unknown = row->restored == REPAIR_IMPOSSIBLE;
	Synod__Admin__RepairRowInfo *info = arena_alloc(a->arena, sizeof *info);

	synod__admin__repair_row_info__init(info);
	info->table = arena_strdup(a->arena, t ? t->table->name : "(removed)");
	info->connection = command_text(
		catalog_name(a->catalog, row->connection_id,
			     l->repair->at_us ? RESTORE_SIDES : ""));
	if (t == &a->layout.table)
		info->connection =
			arena_strdup(a->arena, a->layout.connection->name);
	info->action = command_text(
		is_unknown ? "unknown" : actions[repair_row_action(row)]);
	info->undo = describe_outcome(a, l, true);
	info->result = describe_outcome(a, l, false);
	info->is_waiting = is_letter_waiting(l) || l->is_in_flight;
	info->index = row->index;
	a->body.rows[a->body.n_rows++] = info;
	if (repair_row_action(row) == REPAIR_RELOAD)
		return;
	info->key =
		admin_key(a->arena, &l->shown, image_decode(row->after).key);
	info->n_before = list_image(a, &l->shown, row->before, row->after,
				    &info->before);
	info->n_after =
		list_image(a, &l->shown, row->after, row->before, &info->after);
}

static bool is_row_wanted(const Synod__Admin__RepairRequest *in,
			  const struct listed_row *l)
{
	const struct restore_move move =
		restore_move_of(&l->row, in->only_skipped);

	if ((!in->only_skipped && !in->only_unrestored) || l->letter_id ||
	    l->is_in_flight)
		return true;
	if (!l->repair->at_us)
		return l->row.undo != REPAIR_DONE;
	return move.outcome == REPAIR_IMPOSSIBLE ||
	       (move.is_pending && !l->repair->is_plan);
}

static struct shown_table show_listed(const struct kv *kv,
				      struct repair_answer *a,
				      const struct listed_row *l)
{
	const struct change after = l->row.after.len
					    ? image_decode(l->row.after)
					    : (struct change){0};

	if (after.key.len &&
	    viewer_hides(kv, &after,
			 l->row.index ? l->row.index : l->row.repair_id))
		return (struct shown_table){.table = l->table ? l->table->table
							      : NULL};
	return l->table == &a->layout.table
		       ? viewer_layout(&a->viewer, kv, l->table)
		       : viewer_table(&a->viewer, kv, l->table);
}

static void list_row_infos(const struct kv *kv, struct repair_answer *a,
			   const struct repair_record *r)
{
	const Synod__Admin__RepairRequest *in = a->in;
	const size_t limit =
		in->limit < JOURNAL_PAGE_ROWS ? in->limit : JOURNAL_PAGE_ROWS;
	struct listed_row l = {
		.repair = r,
		.row = {.repair_id = in->id,
			.table_id = (uint32_t)(in->cursor >> 32U),
			.number = (uint32_t)in->cursor}};

	a->body.rows = arena_zero(a->arena, limit + 1, sizeof(void *));
	while (limit && repair_journal_next_row(kv, &l.row)) {
		l.table = layout_load(&a->layout, kv, &l.row)
				  ? &a->layout.table
				  : catalog_table(a->catalog, l.row.table_id);
		follow_last_write(kv, &l);
		if (is_row_wanted(in, &l)) {
			l.shown = show_listed(kv, a, &l);
			add_row_info(a, &l);
		}
		if (a->body.n_rows == limit ||
		    a->arena->used_bytes >= LIMIT_TAIL_BYTES) {
			a->body.cursor =
				(uint64_t)l.row.table_id << 32U | l.row.number;
			return;
		}
	}
}

static void read_repair_answer(const struct kv *kv, void *ctx)
{
	struct repair_answer *a = ctx;
	const bool is_journal =
		a->in->action == SYNOD__ADMIN__REPAIR_REQUEST__ACTION__JOURNAL;
	struct control_summary summary;
	struct repair_record r;

	control_summary(kv, &summary);
	a->body.applied_index = summary.applied_index;
	if (!a->in->id) {
		(is_journal ? list_repair_infos : repair_plan_differences)(kv,
									   a);
		return;
	}
	if (!repair_journal_get(kv, a->in->id, &r)) {
		err_set(&a->e, ERR_NOTFOUND,
			"repair %" PRIu64 " is not in the repair journal; "
			"newer repairs may have evicted it (see synodctl repair journal)",
			a->in->id);
		return;
	}
	a->body.repairs = arena_zero(a->arena, 1, sizeof(void *));
	add_repair_info(kv, a, &r);
	if (is_journal && a->in->wants_plan && r.at_us && !r.undo_id)
		repair_plan_restore(kv, a, &r, false);
	if (is_journal)
		list_row_infos(kv, a, &r);
	else if (r.is_plan)
		err_set(&a->e, ERR_INVALID,
			"%" PRIu64
			" is only the plan of a restore and has written nothing; "
			"no action is needed",
			r.id);
	else if (r.undo_id)
		err_set(&a->e, ERR_INVALID,
			"%" PRIu64 " is itself an undo; to repeat the %s", r.id,
			r.at_us ? "restore, run `synodctl restore`"
				: "repair, run `synodctl repair run`");
	else
		repair_plan_undo(kv, a, &r);
}

/* -- requests -------------------------------------------------------------- */
static void propose_repair(struct admin *admin, struct door_request *request,
			   const struct repair_answer *a)
{
	Synod__Command__Repair body;

	synod__command__repair__init(&body);
	if (a->n_table_ids == 0) {
		admin_refuse(request, ERR_CHANGED,
			     "the repair plan has no rows left to write",
			     "synodctl verify status");
		return;
	}
	body.sync_id = a->sync->id;
	body.table_ids = a->table_ids;
	body.n_table_ids = a->n_table_ids;
	body.winner_id = a->winner_id;
	body.plan_index = a->body.plan;
	body.undo_id = a->in->id;
	/* Without an author it would count as automatic. */
	body.author =
		command_text(a->in->author[0] ? a->in->author : "unknown");
	body.time_us = clock_wall_us(&admin->ground->clock);
	admin_do(admin, request, &body.base, "started",
		 "synodctl verify status");
}

static bool find_repair_winner(struct admin *admin,
			       struct door_request *request,
			       struct repair_answer *a)
{
	const Synod__Definition__Connection *c =
		admin_find_connection(admin, request, a->in->winner);
	char text[ERR_TEXT_MAX];

	for (size_t i = 0; c && i < a->sync->n_tables; i++) {
		const Synod__Definition__Table *t = a->sync->tables[i];

		if ((a->table && a->table != t) ||
		    (catalog_table(a->catalog, t->id)->sources &
		     catalog_bit(c->id)))
			continue;
		snprintf(text, sizeof text,
			 "%s cannot win: it is not a source of table %.200s",
			 c->name, t->name);
		admin_refuse(request, ERR_INVALID, text, "synodctl sync list");
		return false;
	}
	a->winner_id = c ? c->id : 0;
	return c != NULL;
}

/* False: the request was refused. */
static bool find_repair_scope(struct admin *admin, struct door_request *request,
			      struct repair_answer *a)
{
	const Synod__Admin__RepairRequest *in = a->in;
	const bool is_journal =
		in->action == SYNOD__ADMIN__REPAIR_REQUEST__ACTION__JOURNAL;

	if (in->id || (is_journal && !in->sync[0]))
		return true;
	a->sync = admin_find_sync(admin, request, in->sync);
	if (!a->sync || is_journal)
		return a->sync != NULL;
	if (sync_is_shadow(a->sync)) {
		admin_refuse(
			request, ERR_REFUSED,
			"the sync is in shadow mode, so nothing is written to its targets; "
			"apply `mode: live`, which also resynchronizes them",
			"synodctl config export");
		return false;
	}
	if (verification_settings_of(a->sync).is_repair_refused) {
		admin_refuse(request, ERR_REFUSED,
			     "the sync is declared with `repair: never`; "
			     "change that to `propose` to allow repairs",
			     "synodctl config export");
		return false;
	}
	if (in->table[0]) {
		a->table = admin_find_table(a->sync, request, in->table);
		if (!a->table)
			return false;
	}
	return !in->winner[0] || find_repair_winner(admin, request, a);
}

static void admin_repair(struct admin *admin, struct door_request *request,
			 const Synod__Admin__Request *asked)
{
	const Synod__Admin__RepairRequest *in = asked->repair;
	const bool is_undo =
		in->action == SYNOD__ADMIN__REPAIR_REQUEST__ACTION__UNDO;
	const bool is_start =
		in->action == SYNOD__ADMIN__REPAIR_REQUEST__ACTION__START;
	struct repair_answer a = {
		.arena = &admin->arena,
		.catalog = runner_catalog(admin->run),
		.in = in,
		.viewer = admin_viewer(request, runner_catalog(admin->run)),
		.body = SYNOD__ADMIN__REPAIR_RESPONSE__INIT};

	if (admin->ground->members.level < LEVEL_RECONCILE) {
		admin_refuse(
			request, ERR_REFUSED,
			"repairs and restores require cluster feature version 4; "
			"upgrade all nodes",
			"synodctl node list -o wide");
		return;
	}
	if (in->action == SYNOD__ADMIN__REPAIR_REQUEST__ACTION__RESTORE_PLAN ||
	    in->action == SYNOD__ADMIN__REPAIR_REQUEST__ACTION__RESTORE) {
		admin_restore(admin, request, &a);
		viewer_clear(&a.viewer);
		return;
	}
	if (is_undo ? !in->id : is_start && (in->id || !in->plan)) {
		admin_refuse(
			request, ERR_INVALID,
			"a repair requires a plan, and an undo requires a repair id; "
			"get one with synodctl repair run --dry-run, or from synodctl repair journal",
			NULL);
		return;
	}
	if (!find_repair_scope(admin, request, &a))
		return;
	state_read(admin->ground->state, read_repair_answer, &a);
	layout_unload(&a.layout);
	viewer_clear(&a.viewer);
	if (is_start && in->plan > a.body.applied_index)
		err_set(&a.e, ERR_CHANGED,
			"repair plan %" PRIu64 " does not exist on this node; "
			"get a new plan with `synodctl repair run --dry-run`",
			in->plan);
	if (a.e.code)
		admin_refuse(request, a.e.code, a.e.text,
			     in->id ? "synodctl repair journal"
				    : "synodctl verify status");
	else if (is_undo && a.body.repairs[0]->is_direct)
		admin_put_back(admin, request, in);
	else if (is_start || is_undo)
		propose_repair(admin, request, &a);
	else
		admin_reply(request, &a.body.base);
}

const struct request_type request_repair = {
	.body = SYNOD__ADMIN__REQUEST__BODY_REPAIR,
	.handle = admin_repair,
	.rules = {{.when = "JOURNAL",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_READ,
		   .fields = "id sync"},
		  {.when = "PLAN",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_NONE,
		   .fields = "id sync table"},
		  {.when = "START",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE,
		   .fields = "sync table winner plan"},
		  {.when = "RESTORE_PLAN",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE,
		   .fields = "sync tables at_us"},
		  {.when = "RESTORE",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE,
		   .fields = "id skips_unknown"},
		  {.when = "UNDO",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE,
		   .fields = "id is_forced"}},
};

#include <string.h>

#include "cluster/core/control/command.h"
#include "cluster/core/ledger/conflict/dropped.h"
#include "cluster/core/ledger/conflict/open.h"
#include "cluster/core/ledger/conflict/question.h"
#include "cluster/core/ledger/row/image.h"
#include "node/admin/admin.h"
#include "node/admin/cells.h"
#include "node/admin/newest.h"
#include "node/task/viewer/reason.h"
#include "proto/lookup.h"

enum { LIST_MAX = 200, SCAN_MAX = 5000 };

struct dropped_table {
	struct catalog_table table; /* only its definition is set */
	struct dropped_table *next;
};

/* One answer, built in the arena of the request while the kv lends. */
struct conflicts_read {
	const Synod__Admin__ConflictsRequest *in;
	const struct catalog *catalog;
	struct arena *arena;
	struct viewer viewer;
	struct shown_table shown; /* of the conflict at hand */
	uint32_t sync_id;         /* 0: all */
	uint32_t max;
	Synod__Admin__ConflictInfo **list;
	size_t n;
	uint64_t next_id;
	const struct kv *kv;           /* while it lends */
	struct dropped_table *dropped; /* those that were read */
};

/* NULL if its definition is no longer known. */
static const struct catalog_table *
table_of_conflict(struct conflicts_read *r, const struct ledger_conflict *c)
{
	for (const struct dropped_table *d = r->dropped; d; d = d->next)
		if (d->table.table->id == c->table_id)
			return &d->table;
	const struct dropped_table found = {
		.table.table = dropped_read(r->kv, c->table_id, r->arena),
		.next = r->dropped};

	if (!found.table.table)
		return catalog_table(r->catalog, c->table_id);
	r->dropped = arena_copy(r->arena, &found, sizeof found);
	return &r->dropped->table;
}

static const char *side_name(const struct catalog *c, uint32_t id)
{
	const Synod__Definition__Connection *connection =
		catalog_connection(c, id);

	if (!id)
		return "(decided)";
	return connection ? connection->name : "?";
}

/* Compared with the two versions. */
static size_t cells_of(struct conflicts_read *r,
		       const struct ledger_conflict *c, struct bytes change,
		       Synod__Admin__Cell ***out)
{
	struct cells_row row = {.change = change,
				.form = r->in->is_whole ? CELLS_WHOLE
							: CELLS_SHORT};
	size_t n =
		admin_cells(r->arena, &r->shown, change, row.form, &row.cells);

	admin_cells_compare(r->arena, &r->shown, &row, c->a.change);
	admin_cells_compare(r->arena, &r->shown, &row, c->b.change);
	*out = row.cells;
	return n;
}

static Synod__Admin__Version *version_info_of(struct conflicts_read *r,
					      const struct ledger_conflict *c,
					      const struct ledger_version *from)
{
	Synod__Admin__Version *out = arena_alloc(r->arena, sizeof(*out));
	struct change change;

	synod__admin__version__init(out);
	out->connection = arena_strdup(
		r->arena, side_name(r->catalog, from->connection_id));
	out->index = from->index;
	out->stamp_us = from->stamp_us;
	out->is_delete =
		change_decode(from->change, &change) == 0 &&
		(change.op == CHANGE_DELETE || change.op == CHANGE_TRUNCATE);
	out->n_cells = cells_of(r, c, from->change, &out->cells);
	out->vector = arena_alloc(r->arena, (from->n_vector + 1) *
						    sizeof(out->vector[0]));
	for (size_t i = 0; i < from->n_vector; i++) {
		Synod__Admin__Version__VectorEntry *item =
			arena_alloc(r->arena, sizeof(*item));
		synod__admin__version__vector_entry__init(item);
		item->key = arena_strdup(
			r->arena,
			side_name(r->catalog, from->vector[i].connection_id));
		item->value = from->vector[i].index;
		out->vector[out->n_vector++] = item;
	}
	return out;
}

static const char *state_name(enum conflict_state state)
{
	static const char *const names[] = {
		[CONFLICT_DECIDED] = "decided",   [CONFLICT_OPEN] = "open",
		[CONFLICT_RESOLVED] = "resolved", [CONFLICT_SCRIPT] = "script",
		[CONFLICT_UNDONE] = "undone",
	};

	return names[state];
}

/* Of each field that was merged whose value it got. */
static void add_choices(struct conflicts_read *r,
			const struct ledger_conflict *c,
			Synod__Admin__ConflictInfo *out)
{
	struct bytes left = c->choices;
	struct ledger_choice choice;
	size_t n = 0;

	while (ledger_next_choice(&left, &choice))
		n++;
	out->choices = arena_alloc(r->arena, (n + 1) * sizeof(*out->choices));
	left = c->choices;
	while (ledger_next_choice(&left, &choice)) {
		Synod__Admin__FieldChoice *f =
			arena_alloc(r->arena, sizeof(*f));
		synod__admin__field_choice__init(f);
		f->field = command_text(
			admin_field(r->arena, &r->shown, choice.field));
		f->from = choice.from == LEDGER_A   ? out->a->connection
			  : choice.from == LEDGER_B ? out->b->connection
						    : command_text("");
		f->rule = arena_strdup(r->arena, choice.rule);
		f->is_open = choice.is_open;
		out->choices[out->n_choices++] = f;
	}
}

/* -- what can be done about an open one ------------------------------------ */
static void add_pick(struct conflicts_read *r, const struct ledger_conflict *c,
		     uint32_t connection_id, Synod__Admin__ConflictInfo *out)
{
	const char *name = side_name(r->catalog, connection_id);
	struct ledger_version v = {.connection_id = connection_id};
	struct question_pick pick;

	for (size_t i = 0; i < out->n_picks; i++)
		if (strcmp(out->picks[i]->connection, name) == 0)
			return;
	if (out->n_picks == LIST_MAX ||
	    !catalog_connection(r->catalog, connection_id) ||
	    !question_pick(r->kv, c, connection_id, r->arena, &pick))
		return;
	v.change = pick.image;
	out->picks[out->n_picks++] = version_info_of(r, c, &v);
}

/* Who is refused, or forces a decision, has to see what he would write over. */
static void add_now(struct conflicts_read *r, const struct ledger_conflict *c,
		    Synod__Admin__ConflictInfo *out)
{
	static const struct conflict_question all = {.is_of_row = true};
	const struct bytes was = question_outcome(c);
	struct cells_row row = {.change = question_row(r->kv, c, r->arena),
				.form = CELLS_SHORT};

	if (row.change.len == 0 ||
	    !(out->has_moved || question_is_changed(&all, was, row.change)))
		return;
	out->now = arena_alloc(r->arena, sizeof(*out->now));
	synod__admin__version__init(out->now);
	out->now->is_delete = image_is_delete(row.change);
	out->now->n_cells = admin_cells(r->arena, &r->shown, row.change,
					row.form, &row.cells);
	out->now->cells = row.cells;
	admin_cells_compare(r->arena, &r->shown, &row, was);
}

static void add_advice(struct conflicts_read *r,
		       const struct ledger_conflict *c,
		       Synod__Admin__ConflictInfo *out)
{
	struct open_walk walk = {.table_id = c->table_id, .key = c->key};
	struct ledger_conflict *other = arena_alloc(r->arena, sizeof(*other));
	struct conflict_question q;

	out->has_moved = question_has_moved(r->kv, c->id);
	if (c->kind != CONFLICT_UNIQUE)
		add_now(r, c, out);
	out->picks = arena_alloc(r->arena, LIST_MAX * sizeof(*out->picks));
	out->settles = arena_alloc(r->arena, LIST_MAX * sizeof(*out->settles));
	add_pick(r, c, c->a.connection_id, out);
	add_pick(r, c, c->b.connection_id, out);
	question_of(c, &q);
	while (c->kind != CONFLICT_UNIQUE && open_next(r->kv, &walk, other)) {
		enum question_share share = question_share(&q, other);
		if (other->id == c->id || share == QUESTION_NONE)
			continue;
		add_pick(r, c, other->b.connection_id, out);
		if (share == QUESTION_ALL && out->n_settles < LIST_MAX)
			out->settles[out->n_settles++] = other->id;
	}
}

/* -- the answer ------------------------------------------------------------ */
/* Other reasons are fixed phrases. */
static bool may_quote_values(const struct ledger_conflict *c)
{
	struct bytes left = c->choices;
	struct ledger_choice choice;

	while (ledger_next_choice(&left, &choice))
		if (strcmp(choice.rule, "script") == 0)
			return true;
	return c->kind == CONFLICT_UNIQUE || strcmp(c->rule, "script") == 0;
}

static Synod__Admin__ConflictInfo *info_of(struct conflicts_read *r,
					   const struct ledger_conflict *c)
{
	Synod__Admin__ConflictInfo *out = arena_alloc(r->arena, sizeof(*out));
	const struct catalog_table *table = table_of_conflict(r, c);
	const Synod__Definition__Sync *sync =
		catalog_sync(r->catalog, c->sync_id);

	r->shown = viewer_row(&r->viewer, r->kv, table, c->key, c->index);
	synod__admin__conflict_info__init(out);
	out->id = c->id;
	out->index = c->index;
	out->sync = arena_strdup(r->arena, sync ? sync->name : "?");
	out->table = arena_strdup(r->arena, table ? table->table->name : "?");
	out->key = admin_key(r->arena, &r->shown, c->key);
	out->kind = arena_strdup(r->arena, conflict_kind_name(c->kind));
	out->state = command_text(state_name(c->state));
	out->a = version_info_of(r, c, &c->a);
	out->b = version_info_of(r, c, &c->b);
	out->winner = c->is_a_winner ? out->a->connection : out->b->connection;
	out->is_a_winner = c->is_a_winner;
	out->rule = arena_strdup(r->arena, c->rule);
	out->reason = arena_strdup(
		r->arena, may_quote_values(c)
				  ? ROW_REASON(&r->viewer, &r->shown, c->reason)
				  : c->reason);
	out->time_us = c->time_us;
	out->resolved_us = c->resolved_us;
	out->resolved_by = arena_strdup(r->arena, c->resolved_by);
	out->n_made_from = cells_of(r, c, c->base, &out->made_from);
	out->n_result = cells_of(r, c, c->result, &out->result);
	add_choices(r, c, out);
	if (r->in->id && conflict_is_open(c->state))
		add_advice(r, c, out);
	return out;
}

/* A table of the same sync with exactly this name takes precedence. */
static bool is_table_called(const struct catalog_table *t, const char *name)
{
	if (!t || !admin_is_table_called(t->table->name, name))
		return false;
	return strcmp(t->table->name, name) == 0 || !t->sync ||
	       !lookup_table_named(t->sync, name);
}

static bool is_wanted_conflict(struct conflicts_read *r,
			       const struct ledger_conflict *c)
{
	const Synod__Admin__ConflictsRequest *in = r->in;
	const struct catalog_table *t = table_of_conflict(r, c);

	if (in->id)
		return c->id == in->id;
	return (!r->sync_id || c->sync_id == r->sync_id) &&
	       (!in->only_open || conflict_is_open(c->state)) &&
	       (!in->state[0] ||
		strcmp(in->state, state_name(c->state)) == 0) &&
	       (!in->kind[0] || conflict_kind_named(in->kind) == c->kind) &&
	       (!in->rule[0] || strcmp(in->rule, c->rule) == 0) &&
	       c->time_us >= in->since_us &&
	       (!in->table[0] || is_table_called(t, in->table)) &&
	       (!in->key[0] || admin_key_is(r->arena, t, c->key, in->key));
}

/* False: the list ends before this ID. */
static bool read_next(const struct conflicts_read *r, uint64_t from,
		      struct ledger_conflict *out)
{
	return ledger_next_conflict(r->kv, from, out) &&
	       (!r->in->before_id || out->id < r->in->before_id);
}

static uint64_t next_conflict(void *ctx, uint64_t from, bool *is_asked)
{
	struct conflicts_read *r = ctx;
	struct ledger_conflict c;

	if (!read_next(r, from, &c))
		return 0;
	*is_asked = is_wanted_conflict(r, &c);
	return c.id;
}

static void read_conflicts(const struct kv *kv, void *ctx)
{
	struct conflicts_read *r = ctx;
	struct ledger_conflict *c = arena_alloc(r->arena, sizeof(*c));
	uint64_t from = r->in->id ? r->in->id : r->in->from_id;

	r->kv = kv;
	if (!from && r->in->newest)
		from = admin_newest_from(&(struct admin_list){r, next_conflict},
					 r->in->newest, SCAN_MAX);
	for (int i = 0; i < SCAN_MAX && read_next(r, from, c); i++) {
		if (r->in->id && c->id != r->in->id)
			return;
		if (r->n == r->max || r->arena->used_bytes > LIMIT_TAIL_BYTES) {
			r->next_id = c->id;
			return;
		}
		from = c->id + 1;
		if (is_wanted_conflict(r, c))
			r->list[r->n++] = info_of(r, c);
		r->next_id = i + 1 == SCAN_MAX ? from : 0;
	}
}

static void admin_conflicts(struct admin *admin, struct door_request *request,
			    const Synod__Admin__Request *asked)
{
	const Synod__Admin__ConflictsRequest *in = asked->conflicts;
	const Synod__Definition__Sync *sync =
		in->sync[0] ? admin_find_sync(admin, request, in->sync) : NULL;
	struct conflicts_read r = {
		.in = in,
		.viewer = admin_viewer(request, runner_catalog(admin->run)),
		.catalog = runner_catalog(admin->run),
		.arena = &admin->arena,
		.sync_id = sync ? sync->id : 0,
		.max = in->count && in->count < LIST_MAX ? in->count : LIST_MAX,
	};
	Synod__Admin__ConflictsResponse body =
		SYNOD__ADMIN__CONFLICTS_RESPONSE__INIT;

	if (in->sync[0] && !sync)
		return;
	r.list = arena_alloc(r.arena, (r.max + 1) * sizeof(r.list[0]));
	state_read(admin->ground->state, read_conflicts, &r);
	viewer_clear(&r.viewer);
	if (in->id && !r.n) {
		admin_refuse(
			request, ERR_NOTFOUND,
			"no conflict has this id, or it is no longer retained",
			"synodctl conflict list");
		return;
	}
	body.n_conflicts = r.n;
	body.conflicts = r.list;
	body.next_id = r.next_id;
	body.can_page = true;
	admin_reply(request, &body.base);
}

const struct request_type request_conflicts = {
	.body = SYNOD__ADMIN__REQUEST__BODY_CONFLICTS,
	.handle = admin_conflicts,
	.rules = {{.role = ROLE_OPERATOR,
		   .audit = AUDIT_READ,
		   .fields = "id sync table"}},
};

/* What a repair, a restore or an undo would write, by table and side. It is
 * worked out from the state alone, by the rules of
 * node/task/reconcile/repair/repair_rows.h. */
#include "cluster/core/control/command.h"
#include "cluster/core/ledger/resync/resync.h"
#include "node/admin/reconcile/repair.h"
#include "node/admin/reconcile/undo_target.h"
#include "proto/keyless.h"

/* The lines of one table, by connection id; 0 is for unlisted rows. */
struct table_plan {
	struct repair_answer *answer;
	const struct catalog_table *table;
	Synod__Admin__RepairPlanLine *lines[CATALOG_CONNECTIONS + 1];
};

static void begin_plan(struct repair_answer *a)
{
	size_t n = 0;

	for (size_t i = 0; i < a->sync->n_tables; i++)
		n += a->sync->tables[i]->n_sides + 1;
	a->body.lines = arena_zero(a->arena, n + 1, sizeof(void *));
	a->table_ids =
		arena_zero(a->arena, a->sync->n_tables + 1, sizeof(uint32_t));
}

static Synod__Admin__RepairPlanLine *line_of(struct table_plan *p, uint32_t id)
{
	struct repair_answer *a = p->answer;
	const uint32_t table_id = p->table->table->id;

	if (p->lines[id])
		return p->lines[id];
	Synod__Admin__RepairPlanLine *line =
		arena_alloc(a->arena, sizeof *line);

	synod__admin__repair_plan_line__init(line);
	line->table = p->table->table->name;
	line->connection = command_text(catalog_name(a->catalog, id, ""));
	a->body.lines[a->body.n_lines++] = p->lines[id] = line;
	if (a->n_table_ids == 0 || a->table_ids[a->n_table_ids - 1] != table_id)
		a->table_ids[a->n_table_ids++] = table_id;
	return line;
}

static void count_write(Synod__Admin__RepairPlanLine *line, bool had_row,
			bool has_row)
{
	line->n_inserts += !had_row;
	line->n_updates += had_row && has_row;
	line->n_deletes += !has_row;
}

/* -- a repair -------------------------------------------------------------- */
static connection_set winner_of(const struct table_plan *p,
				connection_set present)
{
	const struct catalog_table *t = p->table;
	const Synod__Definition__Initial *initial = t->sync->initial;

	present &= t->sources;
	if (p->answer->winner_id)
		return catalog_bit(p->answer->winner_id);
	if (t->is_two_way && initial &&
	    (present & catalog_bit(initial->authority_id)))
		return catalog_bit(initial->authority_id);
	for (size_t i = 0; t->is_two_way && i < t->table->n_sides; i++)
		if (present & catalog_bit(t->table->sides[i]->connection_id))
			return catalog_bit(t->table->sides[i]->connection_id);
	return catalog_bit(verification_owner(t));
}

static bool is_a_letter(const struct kv *kv, const struct catalog_table *t,
			connection_set sides, struct bytes key)
{
	for (; sides; sides &= sides - 1)
		if (ledger_parked(kv, connection_first(sides), t->table->id,
				  key))
			return true;
	return false;
}

/* Two sides that both differ from the first may be equal; they count as
 * different, so the plan never shows too little. */
static void plan_difference(const struct kv *kv, struct table_plan *p,
			    const struct verification_difference *d,
			    connection_set sides)
{
	const connection_set winner = winner_of(p, d->present);
	const bool has_row = d->present & winner;

	for (sides &= p->table->targets & ~winner; sides; sides &= sides - 1) {
		const uint32_t id = connection_first(sides);
		const bool had_row = d->present & catalog_bit(id);

		if (!(d->differing & (winner | catalog_bit(id))) ||
		    (!had_row && !has_row))
			continue;
		if (is_a_letter(kv, p->table,
				p->table->sources | catalog_bit(id), d->key))
			line_of(p, id)->n_skipped++;
		else
			count_write(line_of(p, id), had_row, has_row);
	}
}

static void plan_unlisted(struct table_plan *p, const uint64_t *n)
{
	const uint32_t winner_id = p->answer->winner_id;
	const bool is_first = winner_id == verification_owner(p->table);
	Synod__Admin__RepairPlanLine *line = line_of(p, 0);

	line->n_updates = n[VERIFICATION_CHANGED];
	*(winner_id && !is_first ? &line->n_deletes : &line->n_inserts) +=
		n[VERIFICATION_MISSING];
	*(is_first || !p->table->is_two_way ? &line->n_deletes
					    : &line->n_inserts) +=
		n[VERIFICATION_EXTRA];
}

/* The rows go through the log as a load, which every target gets. */
static void plan_reload(struct table_plan *p)
{
	for (connection_set s = p->table->targets; s; s &= s - 1)
		line_of(p, connection_first(s))->is_reload = true;
}

static void plan_table(const struct kv *kv, struct table_plan *p)
{
	struct repair_answer *a = p->answer;
	const uint32_t id = p->table->table->id;
	struct verification_walk walk = {0};
	struct verification_difference d;
	struct verification_table v;

	verification_table_read(kv, id, &v);
	const uint64_t plan = a->in->plan ? a->in->plan : v.result.index;
	const bool has_unlisted = verification_has_unlisted(&v.result);

	if (verification_n_differing(&v.result) == 0)
		return;
	if (a->winner_id && !(v.result.sides & catalog_bit(a->winner_id)))
		err_set(&a->e, ERR_CHANGED,
			"table %s: %s was not included in the last verification; "
			"run `synodctl verify run` again",
			p->table->table->name, a->in->winner);
	if (plan > a->body.plan)
		a->body.plan = plan;
	if (keyless_is(p->table->table)) {
		plan_reload(p);
		return;
	}
	while (verification_difference_next(kv, id, &walk, &d)) {
		uint64_t *n = &v.result.n_differing[verification_kind_of(
			d.present, v.result.sides,
			verification_owner(p->table))];

		*n -= *n > 0;
		if (repair_is_planned(&v.result, &d, plan))
			plan_difference(kv, p, &d, v.result.sides);
	}
	if (has_unlisted && v.result.index <= plan)
		plan_unlisted(p, v.result.n_differing);
}

void repair_plan_differences(const struct kv *kv, struct repair_answer *a)
{
	const struct catalog_table *t;

	begin_plan(a);
	for (size_t i = 0; (t = catalog_at(a->catalog, i)); i++)
		if (t->is_current && t->sync->id == a->sync->id &&
		    (!a->table || a->table->id == t->table->id))
			plan_table(kv, &(struct table_plan){.answer = a,
							    .table = t});
}

/* -- a restore ------------------------------------------------------------- */
/* The first name may be empty (Side.ignored). */
static char *note_of_restored(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Side *s = t->sides[i];

		if (s->is_source && s->n_ignored &&
		    s->ignored[s->n_ignored - 1][0])
			return command_text(
				"columns that are not replicated are neither restored nor journaled");
		if (s->is_source && (s->n_where || s->condition[0]))
			return command_text(
				"rows outside the sync's filter are not restored");
	}
	return command_text("");
}

static bool has_plan_line(const struct repair_answer *a, const char *table)
{
	for (size_t i = 0; i < a->body.n_lines; i++)
		if (a->body.lines[i]->table == table)
			return true;
	return false;
}

/* A line without a connection for each table in the note of a planned row. */
static void plan_omitted(struct repair_answer *a, struct bytes note)
{
	uint32_t id = 0;

	for (size_t i = 0; i < note.len; i++) {
		if (note.data[i] != ' ') {
			id = id * 10 + (uint32_t)(note.data[i] - '0');
			continue;
		}
		struct table_plan p = {
			.answer = a, .table = catalog_current(a->catalog, id)};

		id = 0;
		if (p.table && p.table->sync->id == a->sync->id &&
		    !has_plan_line(a, p.table->table->name))
			line_of(&p, 0)->note = command_text(
				"not in this restore, but related and changed since that time");
	}
}

void repair_plan_restore(const struct kv *kv, struct repair_answer *a,
			 const struct repair_record *r, bool is_undo)
{
	struct repair_row row = {.repair_id = r->id};
	struct table_plan p = {0};

	a->sync = catalog_sync(a->catalog, r->sync_id);
	if (!a->sync)
		return;
	begin_plan(a);
	while (repair_journal_next_row(kv, &row)) {
		const struct restore_move move = restore_move_of(&row, is_undo);
		const struct catalog_table *t =
			catalog_current(a->catalog, row.table_id);

		if (a->in->wants_plan && r->is_plan && move.is_pending)
			plan_omitted(a, row.note);
		if (!t ||
		    !(move.is_pending || move.outcome == REPAIR_IMPOSSIBLE))
			continue;
		if (t != p.table) {
			p = (struct table_plan){.answer = a, .table = t};
			line_of(&p, 0)->connection =
				command_text(RESTORE_SIDES);
			line_of(&p, 0)->note = note_of_restored(t->table);
		}
		a->n_unknown += !move.is_pending;
		line_of(&p, 0)->n_skipped += !move.is_pending;
		if (move.is_pending)
			count_write(line_of(&p, 0), !image_is_delete(move.from),
				    !image_is_delete(move.to));
	}
}

/* -- an undo --------------------------------------------------------------- */
static void plan_direct_undo(const struct kv *kv, struct repair_answer *a,
			     uint64_t id)
{
	struct repair_row row = {.repair_id = id};
	Synod__Admin__RepairPlanLine *line = NULL;
	uint32_t table_id = 0;
	size_t n = 0;

	for (; repair_journal_next_row(kv, &row); n++)
		row.number = UINT32_MAX;
	a->body.lines = arena_zero(a->arena, n + 1, sizeof(void *));
	row = (struct repair_row){.repair_id = id};
	while (repair_journal_next_row(kv, &row)) {
		const bool had_row = !image_is_delete(row.after);
		const bool has_row = !image_is_delete(row.before);

		if (row.undo == REPAIR_DONE ||
		    !layout_load(&a->layout, kv, &row))
			continue;
		if (!line || row.table_id != table_id) {
			const Synod__Definition__Connection *k =
				undo_target_find(kv, a->catalog, &a->layout,
						 a->in->winner, &a->e);

			if (!k)
				return;
			line = arena_alloc(a->arena, sizeof *line);
			synod__admin__repair_plan_line__init(line);
			line->table = arena_strdup(a->arena,
						   a->layout.table.table->name);
			line->connection = arena_strdup(a->arena, k->name);
			line->note = undo_target_address(k, a->arena);
			a->body.lines[a->body.n_lines++] = line;
			table_id = row.table_id;
		}
		if (row.is_irreversible)
			line->n_skipped++;
		else
			count_write(line, had_row || !has_row, has_row);
	}
}

void repair_plan_undo(const struct kv *kv, struct repair_answer *a,
		      const struct repair_record *r)
{
	struct repair_row row = {.repair_id = r->id};
	struct table_plan p = {0};

	if (r->is_direct) {
		if (a->in->action == SYNOD__ADMIN__REPAIR_REQUEST__ACTION__PLAN)
			plan_direct_undo(kv, a, r->id);
		return;
	}
	if (r->at_us) {
		repair_plan_restore(kv, a, r, true);
		return;
	}
	a->sync = catalog_sync(a->catalog, r->sync_id);
	if (!a->sync) {
		err_set(&a->e, ERR_NOTFOUND,
			"only its sync can undo this entry, and that sync was removed; "
			"restore the rows manually from the journal");
		return;
	}
	begin_plan(a);
	while (repair_journal_next_row(kv, &row)) {
		const struct catalog_table *t =
			catalog_current(a->catalog, row.table_id);

		if (!t || row.undo == REPAIR_DONE ||
		    (repair_row_action(&row) != REPAIR_RELOAD &&
		     !catalog_side(t, row.connection_id)))
			continue;
		if (t != p.table)
			p = (struct table_plan){.answer = a, .table = t};
		Synod__Admin__RepairPlanLine *line =
			line_of(&p, row.connection_id);

		if (repair_row_action(&row) == REPAIR_RELOAD)
			line->is_reload = true;
		else if (row.is_irreversible)
			line->n_skipped++;
		else
			count_write(line, !image_is_delete(row.after),
				    !image_is_delete(row.before));
	}
}

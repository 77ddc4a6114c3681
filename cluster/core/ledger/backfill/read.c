/*
 * Rows that were read while a table has a backfill: by its readers, or by a
 * side that was about to overwrite them. They report values to the cells, and
 * are not versions of the row.
 */
#include "cluster/core/ledger/backfill/inner.h"

#include "cluster/core/ledger/backfill/reread.h"
#include "cluster/core/ledger/row/absent.h"
#include "cluster/core/ledger/row_filter/part.h"
#include "proto/level.h"

/* Without a before image, only the value that was read shows whether the side's
 * next update writes the column. */
static void take_unread_row(const struct cells *x, struct backfill_cell *c,
			    uint32_t side_id, struct value found)
{
	if (x->t->w->level >= LEVEL_DEPLOYS && value_is_told(&found) &&
	    (c->unread & c->pending & catalog_bit(side_id))) {
		struct cell_value *own = cell_open(c, side_id);

		own->now = found;
		own->index = x->t->w->index;
		c->read_late |= catalog_bit(side_id);
	}
	cell_take_unread(
		x, c,
		&(struct column_change){.source_id = side_id, .now = found});
}

/* -- rows that a side overwrites ------------------------------------------- */
void backfill_take_overwritten(struct ledger_turn *t, uint32_t target_id,
			       struct bytes existing, struct bytes change)
{
	const struct bytes key = image_decode(existing).key;
	struct cells x;

	if (!backfill_is_running(t->w->kv, t->table->table->id) ||
	    !cells_load(&x, t, verdict_load(t, key), key))
		return;
	const struct value *was = absent_values(t, existing);
	const struct value *now = absent_values(t, change);

	for (struct backfill_cell *c = x.list; c < x.list + x.n; c++) {
		take_unread_row(&x, c, target_id, was[c->field]);
		/* The change is from before the side had gained the field. */
		if ((c->waiting & catalog_bit(target_id)) &&
		    !cell_find(c, target_id))
			cell_journal(
				&x,
				&(struct backfill_cell){.field = c->field,
							.value = now[c->field],
							.owner_id = x.r->maker},
				target_id, was[c->field]);
	}
	cells_save(&x);
}

void backfill_take_replaced(struct ledger_turn *t, uint32_t target_id,
			    struct bytes existing, struct bytes patch)
{
	const struct bytes key = image_decode(existing).key;
	struct cells x;

	if (!cells_load(&x, t, verdict_load(t, key), key))
		return;
	const struct value *was = absent_values(t, existing);
	const struct value *now = absent_values(t, patch);

	for (struct backfill_cell *c = x.list; c < x.list + x.n; c++)
		if (value_is_told(&now[c->field]))
			cell_journal_hidden(&x, c, target_id, was[c->field]);
	cells_save(&x);
}

struct bytes backfill_hide(struct ledger_turn *t, struct bytes image)
{
	struct column_backfill b;

	if (image_is_delete(image) ||
	    !backfill_find(t->w->kv, t->table->table->id, &t->m->arena, &b))
		return image;
	struct value *values = absent_values(t, image);

	for (size_t i = 0; i < b.n_requests; i++)
		values[b.requests[i].field] =
			(struct value){.state = VALUE_ABSENT};
	return backfill_with_values(t, image, values);
}

struct bytes backfill_hide_unfilled(struct ledger_turn *t, struct ledger_row *r,
				    uint32_t side_id, struct bytes image)
{
	struct cells x;

	if (!t->has_backfills || image_is_delete(image) ||
	    !cells_load(&x, t, r, image_decode(image).key))
		return image;
	struct value *values = absent_values(t, image);

	for (struct backfill_cell *c = x.list; c < x.list + x.n; c++) {
		/* A value that was read late may itself be the uncaptured
		 * write, so it cannot show that there was none. */
		const struct cell_value *own =
			c->read_late & catalog_bit(side_id)
				? NULL
				: cell_find(c, side_id);
		struct value *found = &values[c->field];
		const struct value known =
			own && value_is_told(&own->now)
				? own->now
				: cell_initial(&x, c->field, side_id, found);

		if (((c->waiting | c->pending) & catalog_bit(side_id)) &&
		    value_equal(found, &known))
			*found = (struct value){.state = VALUE_ABSENT};
	}
	return backfill_with_values(t, image, values);
}

/* -- rows of a reader ------------------------------------------------------ */
static connection_set find_requesters(struct ledger_turn *t)
{
	struct column_backfill b = {0};
	connection_set receivers = 0;

	arena_clear(&t->m->arena);
	(void)backfill_find(t->w->kv, t->table->table->id, &t->m->arena, &b);
	for (size_t i = 0; i < b.n_requests; i++)
		receivers |= catalog_bit(b.requests[i].connection_id);
	return receivers;
}

void backfill_take_move(struct ledger_turn *t, const struct change *c)
{
	const connection_set receivers = find_requesters(t);

	if (receivers && !t->table->is_two_way)
		reread_request(t->w, c->table_id, c->key, receivers);
}

/*
 * In a one-way table, the source's value always wins, and its stream orders the
 * value with the row's changes.
 */
static void take_one_way(struct ledger_turn *t, const struct change *c)
{
	connection_set receivers = find_requesters(t);

	receivers &= t->others & part_holders(t, c->key);
	if (receivers == t->others)
		turn_emit_own(t);
	else
		turn_emit(t, receivers, (struct bytes){0});
}

static void take_two_way(struct ledger_turn *t, uint32_t source_id,
			 const struct change *c)
{
	struct ledger_row *r = verdict_load(t, c->key);
	const struct value *values = absent_values(t, c->whole);
	struct cells x;

	if (!cells_load(&x, t, r, c->key))
		return;
	for (struct backfill_cell *cell = x.list; cell < x.list + x.n; cell++) {
		struct column_change u = {source_id, values[cell->field],
					  values[cell->field], false};

		if (cell->waiting && value_is_told(&u.now))
			cell_take_column(&x, cell, &u);
		else
			take_unread_row(&x, cell, source_id, u.now);
	}
	cells_send(&x);
	cells_save(&x);
	cells_note_sent(&x);
	if (x.is_head_changed)
		turn_save(t, r);
}

void backfill_take(struct ledger_turn *t, uint32_t source_id,
		   const struct change *c)
{
	if (!t->table->is_two_way && c->op == CHANGE_PATCH) {
		take_one_way(t, c);
		return;
	}
	turn_emit(t, 0, (struct bytes){0});
	if (c->key.len == 0 || !reread_take(t, source_id, c))
		return;
	if (t->table->is_two_way)
		take_two_way(t, source_id, c);
	if (c->op == CHANGE_READ || c->op == CHANGE_ABSENT)
		backfill_take_row(t, source_id, c);
}

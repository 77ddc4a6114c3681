/* The ledger knows a row by its key, but an absent value belongs to the row: it
 * follows a key change, and is not inherited by a new row with the same key. */
#include "cluster/core/ledger/backfill/reread.h"

#include <stdlib.h>

#include "cluster/core/ledger/row/absent.h"
#include "proto/level.h"

void identity_leave_key(struct ledger_turn *t, const struct ledger_row *r,
			const struct ledger_claim *claim)
{
	const bool is_moved = claim->told->is_key_changed;

	t->moved_key = is_moved ? claim->told->key : (struct bytes){0};
	t->is_move_lagging = is_moved && row_last(r, claim->maker);
	t->m->moved.len = 0;
	if (is_moved && r->is_known && !image_is_delete(r->image))
		value_buf_set(&t->m->moved, r->image);
}

/* One backfilled column of a row that gets a key. */
struct arrival {
	uint32_t source_id;
	const struct backfill_cell
		*old;       /* under the previous key; NULL: a new row */
	struct value now;   /* what the source has */
	struct value known; /* what it should have; absent: unknown */
};

/* Has the source merely kept a value that is about to be replaced? */
static bool is_outdated(const struct cells *x, const struct arrival *a)
{
	const connection_set bit = catalog_bit(a->source_id);
	const struct backfill_cell *old = a->old;
	const struct cell_value *own = cell_find(old, a->source_id);
	const struct value initial =
		cell_initial(x, old->field, a->source_id, &a->now);
	/* The decided value hides the source's own write only from its arrival
	 * until that of the row which restores the write. */
	const bool is_hidden = (old->overwritten & ~old->pending & bit) &&
			       x->t->is_move_lagging &&
			       value_is_told(&a->known);

	if (value_equal(&a->now, &old->value) &&
	    ((old->waiting & bit) || is_hidden))
		return true;
	return ((old->waiting | old->pending) & bit) &&
	       value_equal(&a->now, own && value_is_told(&own->now) ? &own->now
								    : &initial);
}

/* The scan may have passed the new key. The source may also get the value of
 * the key's previous row, which the cell keeps in order to recognize it. */
static void move_undecided(struct cells *x, struct backfill_cell *c,
			   const struct arrival *a)
{
	const struct value stray = c->pending ? c->value : a->old->value;

	*c = *a->old;
	c->value = stray;
	c->index = x->t->w->index;
	c->is_uncertain = true;
	/* The row gets its new key after any value that is on its way. */
	c->pending = c->assumed = 0;
	if (value_is_told(&a->now) && !cell_find(c, a->source_id))
		*cell_open(c, a->source_id) = (struct cell_value){
			a->source_id, c->index, a->now, a->now};
	reread_request(x->t->w, x->t->table->table->id, x->key, 0);
}

/* Could the source's value replace one that the old cell has yet to consider?
 */
static bool is_contested(const struct cells *x, const struct arrival *a)
{
	const struct backfill_cell *old = a->old;

	if (old->waiting & catalog_bit(a->source_id))
		return !is_outdated(x, a);
	for (connection_set rest = old->waiting & x->t->table->sources; rest;
	     rest &= rest - 1) {
		const uint32_t id = connection_first(rest);
		const struct cell_value *v = cell_find(old, id);

		if (!v)
			return true;
		const struct value initial =
			cell_initial(x, old->field, id, &v->now);

		if (backfill_is_own_value(&v->now, &initial))
			return true;
	}
	return cell_find(old, BACKFILL_SHARED) != NULL;
}

/* Has a concurrent update kept the row under its old key? The other sides then
 * insert the new row, and have no value to move. */
static bool is_left_behind(const struct ledger_turn *t, struct bytes key)
{
	struct ledger_row *r = mem_alloc(sizeof *r);
	struct row_key name;

	row_key_of(&name, t->table->table->id, key);
	row_init(r);
	row_load(r, t->w->kv, &name);
	const bool is_there = r->is_known && !image_is_delete(r->image);

	row_free(r);
	free(r);
	return is_there;
}

/*
 * Moves an undecided cell, so that the change can be taken as an update of it.
 * Returns false if an insert loses nothing, or if the column is in flight under
 * the old key or to the source under the new one.
 */
static bool move_contested(struct cells *x, struct backfill_cell *c,
			   const struct arrival *a, struct bytes old_key)
{
	const connection_set bit = catalog_bit(a->source_id);

	if (x->t->w->level < LEVEL_DEPLOYS || !a->old || !a->old->waiting ||
	    !value_is_told(&a->now) || value_is_told(&a->known) ||
	    (c->pending & bit) || !is_contested(x, a) ||
	    is_left_behind(x->t, old_key))
		return false;
	*c = *a->old;
	c->index = x->t->w->index;
	c->is_uncertain = c->is_moved = true;
	/* Only the source has moved the row before a pending value arrives. */
	c->receivers = c->pending &= bit;
	c->assumed &= bit;
	struct cell_value *shared = cell_find(c, BACKFILL_SHARED);

	/* shared_delays_decision() applies to the value that is sent again. */
	if (shared)
		shared->index = c->index;
	reread_request(x->t->w, x->t->table->table->id, x->key, 0);
	return true;
}

static void take_arrival(struct cells *x, struct backfill_cell *c,
			 struct arrival *a)
{
	/* A value that only sharing sides are sent must not replace that of a
	 * side which still waits. */
	const bool is_waiting = x->t->w->level >= LEVEL_DEPLOYS && a->old &&
				(a->old->waiting & catalog_bit(a->source_id));

	if (a->old && a->old->pending && !is_waiting &&
	    !value_is_told(&a->known))
		a->known = a->old->value;
	if (a->old && a->old->waiting && !value_is_told(&a->known)) {
		move_undecided(x, c, a);
		return;
	}
	/* The insert is older than the field, so its value was not captured. */
	if (!a->old && (c->waiting & catalog_bit(a->source_id))) {
		c->n_values = 0;
		return;
	}
	*c = (struct backfill_cell){.field = c->field, .values = c->values};
	cell_open(c, a->source_id)->now = a->now;
	cell_set(x, c, a->known, catalog_bit(a->source_id));
}

struct value *identity_take_key(struct cells *x,
				const struct ledger_claim *claim,
				struct value *values)
{
	struct ledger_turn *t = x->t;
	const bool is_moved = claim->told->is_key_changed && t->moved_key.len;
	const bool is_free = !x->r->is_known || image_is_delete(x->r->image);
	struct value *known =
		is_moved && t->m->moved.len
			? absent_values(t, value_buf_view(&t->m->moved))
			: arena_zero(&t->m->arena, t->table->table->n_fields,
				     sizeof *known);
	struct cells old = {0};

	if (is_moved)
		(void)cells_load(&old, t, x->r, t->moved_key);
	t->moved_key = (struct bytes){0};
	/* Only a cell would bring the value to the source itself. */
	for (size_t i = 0; is_moved && i < t->table->table->n_fields; i++)
		if (!value_is_told(&values[i]) &&
		    (absent_sides_with(t->table->table, i) &
		     catalog_bit(claim->maker)))
			known[i] = (struct value){.state = VALUE_ABSENT};
	if (!is_moved && !(is_free && arbitration_is_insert(t, claim)))
		return known;
	for (size_t i = 0; i < x->n; i++) {
		const uint32_t field = x->list[i].field;
		struct arrival a = {claim->maker, old.n ? &old.list[i] : NULL,
				    values[field], known[field]};

		if (is_free && move_contested(x, &x->list[i], &a, old.key))
			continue;
		if (value_is_told(&a.now) && !(a.old && is_outdated(x, &a)))
			continue;
		/* Otherwise the claim may lose to the row that has the key. */
		if (is_free)
			take_arrival(x, &x->list[i], &a);
		values[field] = (struct value){.state = VALUE_ABSENT};
		known[field] = is_free ? a.known : values[field];
	}
	return known;
}

/*
 * An undecided column is withheld from all sides, including those that already
 * share it. That is safe only while they are known to have the same value, or
 * their changes have before images. This file handles the other changes, from
 * LEVEL_DEPLOYS on.
 *
 * For example, berlin and rome share `color`, and paris has yet to be read.
 * Berlin's update has 'red', which it may or may not have written. Rome alone
 * is sent that value, and the cell stays undecided, so that paris keeps its
 * own.
 */
#include "cluster/core/ledger/backfill/inner.h"

#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/row/absent.h"
#include "cluster/core/ledger/row_filter/part.h"
#include "proto/counter.h"
#include "proto/level.h"

static bool has_counter(const struct cells *x, const struct backfill_cell *c)
{
	return counter_is(x->t->table->table->fields[c->field]);
}

/* Is it a sharing side's update that does not show what it has written? */
static bool lacks_before(const struct cells *x, const struct backfill_cell *c,
			 const struct column_change *u)
{
	return x->t->w->level >= LEVEL_DEPLOYS && !u->is_insert &&
	       !value_is_told(&u->was) &&
	       !(c->waiting & catalog_bit(u->source_id));
}

static connection_set find_other_sharers(const struct cells *x,
					 const struct backfill_cell *c,
					 uint32_t source_id)
{
	return absent_sides_with(x->t->table->table, c->field) & ~c->waiting &
	       part_holders(x->t, x->key) & ~catalog_bit(source_id);
}

/* The other sharing sides get the value, although the cell stays undecided. */
static void share_value(const struct cells *x, struct backfill_cell *c,
			const struct column_change *u)
{
	c->value = u->now;
	c->owner_id = u->source_id;
	c->index = x->t->w->index;
	c->pending = c->assumed & x->t->table->targets;
	c->conflicting = c->overwritten = 0;
	c->is_uncertain |= c->pending != c->assumed;
	c->is_unsent = true;
	for (connection_set rest = c->assumed; rest; rest &= rest - 1) {
		struct cell_value *v = cell_open(c, connection_first(rest));

		v->now = u->now;
		v->index = c->index;
	}
}

void shared_open(const struct cells *x, struct backfill_cell *c,
		 const struct column_change *u, struct cell_value *v)
{
	const connection_set others = find_other_sharers(x, c, u->source_id);

	if (!others || !lacks_before(x, c, u))
		return;
	/* An earlier decision is current as long as it is pending anywhere. */
	if (c->pending) {
		v->first = c->value;
		return;
	}
	const bool is_withheld = !cell_is_complete(x, c);
	const struct value kept = cell_base(x, c, u->source_id);

	if (is_withheld && has_counter(x, c) && value_is_told(&kept) &&
	    x->t->table->sync->keeps_base) {
		v->first = kept;
		return;
	}
	c->assumed = others & x->t->table->sources;
	if (is_withheld)
		share_value(x, c, u);
}

/* A cell tracks one pending value. If a decision took its place, a side could
 * apply it unnoticed, and the difference would count as an increment. */
bool shared_delays_decision(const struct cells *x,
			    const struct backfill_cell *c)
{
	const struct cell_value *shared = cell_find(c, BACKFILL_SHARED);

	return c->pending && has_counter(x, c) && shared &&
	       shared->index == c->index;
}

/* The value follows the row's version, which may have to restore the row. */
void shared_address(const struct cells *x, struct backfill_cell *c)
{
	c->receivers =
		find_other_sharers(x, c, c->owner_id) & x->t->table->targets;
	c->is_unsent = false;
}

/* Will conflict resolution compare the change's value with the winner's? */
static bool will_conflict(const struct cells *x, const struct backfill_cell *c,
			  const struct column_change *u)
{
	const struct ledger_row *r = x->r;

	return r->is_known && !r->is_read && image_is_row(r->image) &&
	       !(r->has & catalog_bit(u->source_id)) &&
	       !value_is_told(&u->was) && !has_counter(x, c) &&
	       !uncaptured_is_possible(x->t, u->source_id);
}

/* Gives the winning version the value that it was stripped of. If that version
 * stays, the waiting sides get it again, and so report what it overwrites. */
static void restore_winner(struct cells *x, const struct backfill_cell *c,
			   struct value value)
{
	x->r->image = cell_overlay(
		x, &(struct backfill_cell){.field = c->field, .value = value},
		x->r->image);
	row_note(x->r, ROW_ONLY_SENT, x->r->sent & ~c->waiting);
}

void shared_check(struct cells *x, struct backfill_cell *c,
		  struct column_change *u)
{
	const connection_set bit = catalog_bit(u->source_id);
	const struct cell_value *own = cell_find(c, u->source_id);

	if (!(c->assumed & bit))
		return;
	c->assumed &= ~bit;
	if (!own || u->is_insert)
		return;
	/* A decision replaces other values, but includes a counter's. */
	const struct value current =
		has_counter(x, c) ? own->now : cell_current(x, c);

	if (!value_equal(&own->now, &current) || value_equal(&u->now, &current))
		return;
	/* A before image can show that the change undoes no write. */
	if (value_is_told(&u->was) &&
	    (has_counter(x, c) || value_equal(&u->was, &u->now) ||
	     value_equal(&u->was, &current)))
		return;
	/* Either side may have written its value, even an initial one. */
	if (will_conflict(x, c, u))
		restore_winner(x, c, current);
	else
		cell_journal_always(
			x,
			&(struct backfill_cell){.field = c->field,
						.value = u->now,
						.owner_id = u->source_id},
			c->owner_id, current);
	u->was = current;
}

static void track_counter(const struct cells *x, struct backfill_cell *c,
			  connection_set sides, struct value value)
{
	c->counted |= c->waiting;
	/* The pending value will overwrite an increment on its side. */
	for (connection_set rest = sides & ~c->pending; rest;
	     rest &= rest - 1) {
		struct cell_value *own = cell_open(c, connection_first(rest));

		c->counted |= catalog_bit(own->connection_id);
		own->now = value;
		own->index = x->t->w->index;
	}
}

/* Only the sum of those increments was recorded. What the source's own value
 * does not include must be from the other sides. */
void shared_upgrade(const struct cells *x, struct backfill_cell *c,
		    const struct column_change *u, const struct cell_value *v)
{
	struct value was = u->was, others = v->first;

	if (x->t->w->level < LEVEL_DEPLOYS || c->counted || u->is_insert ||
	    v->connection_id != BACKFILL_SHARED ||
	    value_equal(&v->first, &v->now))
		return;
	if (!value_is_told(&was))
		was = value_equal(&u->now, &v->first) ? v->first : v->now;
	if (!backfill_add(&x->t->m->arena, &was, &v->now, &others))
		return;
	track_counter(x, c, catalog_bit(u->source_id), was);
	track_counter(x, c, find_other_sharers(x, c, u->source_id), others);
}

struct value shared_find_old(const struct cells *x,
			     const struct backfill_cell *c,
			     const struct column_change *u,
			     const struct cell_value *v)
{
	const struct cell_value *own = cell_find(c, u->source_id);

	if (!c->counted || !lacks_before(x, c, u))
		return v->now;
	return own && (c->counted & catalog_bit(u->source_id)) ? own->now
							       : v->first;
}

void shared_count(const struct cells *x, struct backfill_cell *c,
		  const struct column_change *u)
{
	if (x->t->w->level >= LEVEL_DEPLOYS)
		track_counter(x, c, catalog_bit(u->source_id), u->now);
}

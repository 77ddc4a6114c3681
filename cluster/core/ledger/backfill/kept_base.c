/*
 * With `base: keep`, conflict resolution measures a side's increment against
 * the row that the ledger remembers for that side. A backfill writes a
 * counter's decided value outside of the row's versions, so this file puts that
 * value into the remembered rows.
 */
#include "cluster/core/ledger/backfill/inner.h"

#include "cluster/core/ledger/row/absent.h"
#include "proto/counter.h"
#include "proto/level.h"

bool kept_base_is_used(const struct cells *x, const struct backfill_cell *c,
		       connection_set sides)
{
	return x->t->w->level >= LEVEL_DEPLOYS &&
	       x->t->table->sync->keeps_base && (sides & x->t->table->silent) &&
	       counter_is(x->t->table->table->fields[c->field]) &&
	       !c->waiting && value_is_told(&c->value);
}

void kept_base_update_all(struct cells *x, const struct backfill_cell *c)
{
	struct ledger_row *r = x->r;

	if (!r->is_known || !kept_base_is_used(x, c, c->pending))
		return;
	for (struct row_old *old = r->olds; old < r->olds + r->n_olds; old++)
		if ((old->index < ROW_BASE || old->index == ROW_OWN) &&
		    image_is_row(old->image))
			old->image = cell_overlay(x, c, old->image);
	r->archive = (struct bytes){0};
	x->is_head_changed = true;
}

bool kept_base_set(const struct cells *x, const struct backfill_cell *c,
		   uint32_t side_id, struct value value)
{
	const connection_set bit = catalog_bit(side_id);
	const struct backfill_cell with = {.field = c->field, .value = value};
	struct ledger_row *r = x->r;

	if (!r->is_known || !value_is_told(&value) ||
	    !kept_base_is_used(x, c, c->pending & bit))
		return false;
	for (const struct row_old *old = r->olds; old < r->olds + r->n_olds;
	     old++) {
		if (!(old->mask & bit) || !image_is_row(old->image) ||
		    (old->index >= ROW_BASE && old->index != ROW_OWN))
			continue;
		if (value_equal(&absent_values(x->t, old->image)[c->field],
				&value))
			return false;
		row_remember(r, &(struct row_old){
					ROW_OWN, bit,
					cell_overlay(x, &with, old->image)});
		return true;
	}
	return false;
}

bool kept_base_restore(const struct cells *x, uint32_t side_id,
		       bool is_overwritten)
{
	const connection_set bit = catalog_bit(side_id);
	struct ledger_row *r = x->r;
	bool is_changed = false;

	for (const struct backfill_cell *c = x->list; c < x->list + x->n; c++) {
		if (!r->is_known || !kept_base_is_used(x, c, c->pending & bit))
			continue;
		/* The side is about to lose the winner, which was its base. */
		if (is_overwritten && (r->has & bit) &&
		    image_is_row(r->image)) {
			row_remember(r,
				     &(struct row_old){ROW_OWN, bit, r->image});
			is_overwritten = false;
		}
		is_changed |= kept_base_set(x, c, side_id, c->value);
	}
	return is_changed;
}

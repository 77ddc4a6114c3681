#include "cluster/core/ledger/conflict/ancestor.h"

#include "cluster/core/ledger/backfill/inner.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/row/absent.h"
#include "cluster/core/ledger/row/image.h"
#include "proto/change_view.h"
#include "proto/level.h"

bool ancestor_is_needed(const struct ledger_turn *t)
{
	return t->table->is_two_way && !policy_of(t->table)->is_whole;
}

bool ancestor_is_kept(const struct ledger_turn *t)
{
	return t->w->level >= LEVEL_DEPLOYS && t->table->sync->keeps_base &&
	       t->table->silent && ancestor_is_needed(t);
}

/* -- what a claim was made from -------------------------------------------- */
struct bytes ancestor_of(struct ledger_turn *t, const struct ledger_row *r,
			 const struct ledger_claim *c)
{
	connection_set bit = maker_bit(c->maker);

	if (!c->told || c->is_read || c->told->is_insert ||
	    image_is_delete(c->image))
		return (struct bytes){0};
	if (c->told->has_before)
		return change_base(c->told, &t->m->arena);
	if (r->is_known && (r->has & bit))
		return image_is_row(r->image) ? r->image : (struct bytes){0};
	/* Other sides have versions on record for gap/uncaptured.h alone. */
	if (t->w->level >= LEVEL_UNCAPTURED && !(t->table->silent & bit))
		return (struct bytes){0};
	for (size_t i = 0; i < r->n_olds; i++)
		if (r->olds[i].mask & bit)
			return t->w->level < LEVEL_UNCAPTURED ||
					       image_is_row(r->olds[i].image)
				       ? r->olds[i].image
				       : (struct bytes){0};
	return (struct bytes){0};
}

/* A whole row may have absent values, whose base must not be forgotten. */
static struct bytes base_to_complete(struct ledger_turn *t,
				     const struct ledger_row *r,
				     const struct ledger_claim *c)
{
	if (c->told->op == CHANGE_PATCH && !c->told->has_before)
		return ancestor_of(t, r, c);
	if (c->told->op == CHANGE_PUT && r->n_olds &&
	    absent_gainers(t, r->olds[0].image, c->image))
		return r->olds[0].image;
	return (struct bytes){0};
}

void ancestor_complete(struct ledger_turn *t, struct ledger_row *r,
		       struct ledger_claim *c)
{
	if (t->w->level < LEVEL_PATCH_MERGE || r->is_known ||
	    !t->table->sync->keeps_base || !ancestor_is_needed(t))
		return;
	const struct bytes base = base_to_complete(t, r, c);
	struct value_buf buf = {0};

	if (base.len == 0 || !image_is_row(base))
		return;
	const struct bytes whole = absent_overlay(
		t, &buf, backfill_hide_undecided(t, r, base), c->image);

	c->image = (struct bytes){
		arena_copy(&t->m->arena, whole.data, whole.len), whole.len};
	value_buf_free(&buf);
}

bool ancestor_may_have_completed(const struct ledger_turn *t,
				 const struct ledger_row *r)
{
	if (t->w->level < LEVEL_COMPLETE_LOG || !t->table->sync->keeps_base ||
	    !ancestor_is_needed(t) || !r->maker || r->is_read ||
	    !image_is_row(r->image))
		return false;
	const Synod__Definition__Side *side = catalog_side(t->table, r->maker);

	for (size_t i = 0; i < t->table->table->n_fields; i++)
		if (!(absent_sides_with(t->table->table, i) &
		      catalog_bit(r->maker)))
			return true;
	/* It may have gained a column since. */
	return !side || side->n_altered;
}

/* -- what each side has ---------------------------------------------------- */
/* Saves the winning version as an earlier one. This must precede its
 * replacement, which also resets the set of sides that have it. */
static void remember_head(const struct ledger_turn *t, struct ledger_row *r,
			  connection_set successor)
{
	const connection_set tracked = uncaptured_tracked(t);
	const struct row_old old = {
		r->index, r->has & (t->table->silent | tracked) & ~successor,
		r->image};

	r->has_archive |= r->is_known && ancestor_is_kept(t);
	if (r->is_known && tracked)
		row_remember_exactly(r, &old);
	else if (r->is_known && ancestor_is_needed(t) && t->table->silent &&
		 image_is_row(r->image))
		row_remember(r, &old);
}

void ancestor_follow(struct ledger_turn *t, struct ledger_row *r,
		     const struct ledger_claim *c, struct bytes base)
{
	const connection_set bit = maker_bit(c->maker);

	uncaptured_track(t, r, c, base);
	remember_head(t, r, bit);
	if (ancestor_is_needed(t) || t->w->level >= LEVEL_UNCAPTURED)
		row_remember(r, &(struct row_old){.mask = bit});
}

void ancestor_remember_loser(struct ledger_turn *t, struct ledger_row *r,
			     const struct ledger_claim *c, struct bytes base)
{
	const bool is_of_all = t->w->level >= LEVEL_UNCAPTURED;
	struct row_old own = {ROW_OWN, maker_bit(c->maker), c->image};
	struct value_buf buf = {0};

	if (!is_of_all &&
	    !(ancestor_is_needed(t) && (t->table->silent & own.mask)))
		return;
	if (!image_is_whole(own.image) && base.len) {
		const struct bytes whole =
			absent_overlay(t, &buf, base, own.image);

		own.image = (struct bytes){
			arena_copy(&t->m->arena, whole.data, whole.len),
			whole.len};
	}
	value_buf_free(&buf);
	if (is_of_all ? !image_is_whole(own.image) : !image_is_row(own.image))
		own.image = (struct bytes){0};
	if (uncaptured_tracked(t))
		row_remember_exactly(r, &own);
	else
		row_remember(r, &own);
}

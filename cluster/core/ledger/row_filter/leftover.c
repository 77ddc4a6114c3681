/* A leftover is a row that has left a side's row filter but still exists there,
 * because its removal is pending, parked or discarded. The row now belongs to
 * another side, so a write to the leftover must neither delete it there nor
 * move it back. This holds whether or not the writer knew of the move, which
 * the ledger cannot determine. */
#include "base/check.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/row_filter/part.h"

static bool is_foreign(struct ledger_turn *t, struct bytes image,
		       connection_set bit)
{
	struct change c;

	CHECK(!change_decode(image, &c));
	const struct comparison_homes homes = part_homes(t, &c);

	return !((homes.in | homes.unknown) & bit);
}

/* Returns true if the candidate changes a leftover. A winner that was only read
 * may be stale, so the register must agree in that case. For a row that is not
 * in flight, the hub is consulted instead (rival.c). */
static bool is_leftover(struct ledger_turn *t, const struct ledger_row *r,
			const struct ledger_claim *c)
{
	if (!t->table->parts || c->is_read || t->is_emptied || !r->is_known ||
	    image_is_delete(r->image))
		return false;
	const connection_set bit = catalog_bit(c->maker) & t->table->parts;
	struct change head;

	CHECK(!change_decode(r->image, &head));
	return bit && is_foreign(t, r->image, bit) &&
	       (!r->is_read || !(register_get(t, head.key).holders & bit));
}

/* -- it is deleted --------------------------------------------------------- */
void leftover_write_down(struct ledger_turn *t, const struct ledger_row *r,
			 const struct ledger_claim *c)
{
	const struct policy_verdict v = {
		.is_a_winner = image_is_delete(c->image),
		.a_stamp_us = r->stamp_us,
		.rule = "holds",
		.reason = "a side deleted a row outside its `holds` filter; "
			  "the delete was not replicated"};
	struct vvec vector = {.n = 0};

	vvec_raise(&vector, c->maker, t->w->index);
	journal_add(t, r, c,
		    &(struct journal_verdict){
			    .kind = v.is_a_winner ? CONFLICT_NO_KIND
						  : CONFLICT_DELETE_UPDATE,
			    .verdict = &v,
			    .vector = &vector});
}

/* Ends a parked removal and sends it again, because an older pending version
 * may have been applied after the side's own delete. */
static void end_removal(struct ledger_turn *t, struct ledger_row *r,
			const struct ledger_claim *c)
{
	const struct bytes key = c->told->key;

	if (paused_is_on(t) ||
	    !ledger_parked(t->w->kv, c->maker, t->table->table->id, key))
		return;
	replay_withdraw(t, r, c->maker, key);
	verdict_resend(t, r, catalog_bit(c->maker));
	replay_end(t, c->maker, key);
}

bool leftover_is_deleted(struct ledger_turn *t, const struct ledger_row *r,
			 const struct ledger_claim *c)
{
	return image_is_delete(c->image) && is_leftover(t, r, c);
}

void leftover_dismiss(struct ledger_turn *t, struct ledger_row *r,
		      const struct ledger_claim *c)
{
	leftover_write_down(t, r, c);
	verdict_dismiss(t, r, c);
}

bool leftover_delete(struct ledger_turn *t, struct ledger_row *r,
		     const struct ledger_claim *c)
{
	if (!leftover_is_deleted(t, r, c))
		return false;
	cascade_note_change(t, c);
	turn_emit(t, 0, (struct bytes){0});
	leftover_write_down(t, r, c);
	row_note(r, ROW_LACKS, catalog_bit(c->maker));
	end_removal(t, r, c);
	turn_save(t, r);
	return true;
}

/* -- it is changed --------------------------------------------------------- */
/* A side whose filter excludes a row counts as having every version of it. If
 * it changes the row anyway, it really has an older version, because it was
 * restored or the removal was discarded. */
void leftover_distrust(struct ledger_turn *t, struct ledger_row *r,
		       const struct ledger_claim *c)
{
	const connection_set bit = catalog_bit(c->maker);

	if (!is_leftover(t, r, c) ||
	    (!t->is_source_rewound && (part_holders(t, c->told->key) & bit)))
		return;
	row_note(r, ROW_LACKS, bit);
	for (size_t i = 0; i < r->n_olds; i++)
		if (r->olds[i].index != ROW_RIVAL)
			r->olds[i].mask &= ~bit;
}

bool leftover_returns(struct ledger_turn *t, const struct ledger_row *r,
		      const struct ledger_claim *c, struct bytes base,
		      struct bytes result)
{
	const connection_set bit = catalog_bit(c->maker);
	struct change won;

	if (!is_leftover(t, r, c))
		return false;
	CHECK(!change_decode(result, &won));
	/* If the base already belonged elsewhere, the move is deliberate. */
	return (part_homes(t, &won).in & bit) &&
	       !(base.len && is_foreign(t, base, bit));
}

/* Handles a version that was captured from a primary but never reached the
 * standby that replaced it. The version is sent to the standby as if another
 * side had made it, so a concurrent write there is an ordinary conflict. */
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/row/image.h"

void failover_take_lost(struct ledger_turn *t, uint32_t source_id,
			const struct change *c)
{
	const connection_set bit = catalog_bit(source_id);
	const connection_set holders = t->others & t->table->sources;

	if (!holders || !(t->table->targets & bit) ||
	    (c->op != CHANGE_PUT && c->op != CHANGE_DELETE) ||
	    paused_is_on(t)) {
		turn_emit(t, 0, (struct bytes){0});
		return;
	}
	t->has_lost = true;
	t->m->image.len = 0;
	const struct ledger_claim claim = {
		.maker = connection_first(holders),
		.ordinal = t->ordinal,
		.stamp_us = t->is_clock_off ? POLICY_NO_STAMP : c->stamp_us,
		.image = image_of(&t->m->image, c)};
	struct ledger_row *r = verdict_load(t, c->key);
	/*
	 * If the row is in flight, its winner is this version or a later one,
	 * so resend that. This does not hold if the winner is an earlier
	 * version from this same entry.
	 */
	if (r->is_known && r->index != t->w->index) {
		row_note(r, ROW_LACKS, bit);
		verdict_resend(t, r, bit);
	} else {
		verdict_crown(t, r, &claim, bit);
		row_note(r, ROW_ONLY_GOT, t->others);
		row_note(r, ROW_ONLY_SENT, t->table->targets);
	}
	r->is_insert = c->is_insert;
	turn_save(t, r);
}

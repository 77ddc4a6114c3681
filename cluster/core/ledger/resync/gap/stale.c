#include "cluster/core/ledger/resync/gap/stale.h"

#include "cluster/core/ledger/resync/gap/rewound.h"
#include "cluster/core/ledger/resync/gap/uncaptured.h"

static void take_latest(struct ledger_turn *t, struct ledger_row *r,
			const struct ledger_claim *c)
{
	const connection_set bit = catalog_bit(c->maker);
	struct ledger_claim latest = *c;

	latest.maker = connection_first(t->others & t->table->sources);
	verdict_crown(t, r, &latest, bit);
	row_note(r, ROW_AGREES, t->others);
	row_remember_exactly(r, &(struct row_old){ROW_OWN, bit, c->image});
	turn_save(t, r);
}

/*
 * Journals the outdated row, whose values a migration may have set on purpose.
 */
static void journal_outdated(struct ledger_turn *t, struct ledger_row *r,
			     const struct ledger_claim *c)
{
	const struct policy_verdict verdict = {
		.is_a_winner = true,
		.rule = "captured",
		.reason =
			"a copy replaced the table and lacked a write of another side; "
			"the write was kept"};
	struct vvec vector = {.n = 0};

	vvec_raise(&vector, c->maker, t->w->index);
	journal_add(t, r, c,
		    &(struct journal_verdict){.kind = CONFLICT_GAP,
					      .verdict = &verdict,
					      .vector = &vector});
}

static void take_outdated(struct ledger_turn *t, struct ledger_row *r,
			  struct ledger_claim *c)
{
	const connection_set bit = catalog_bit(c->maker);
	const struct bytes recorded = uncaptured_recorded(t, r, c->maker);

	if (recorded.len && (image_is_same(recorded, c->image) ||
			     rewound_is_alike(t, recorded, c->image)))
		return;
	if (recorded.len && image_is_row(recorded))
		c->image = image_complete(&t->m->merged, recorded, c->image);
	journal_outdated(t, r, c);
	row_note(r, ROW_LACKS, bit);
	row_remember_exactly(r, &(struct row_old){ROW_OWN, bit, c->image});
	if (!row_last(r, c->maker))
		verdict_resend(t, r, bit);
	turn_save(t, r);
}

void stale_take(struct ledger_turn *t, uint32_t source_id,
		const struct change *c)
{
	const bool is_latest = c->op == CHANGE_PUT || c->op == CHANGE_DELETE;

	turn_emit(t, 0, (struct bytes){0});
	if (!(t->others & t->table->sources) ||
	    !(t->table->targets & catalog_bit(source_id)) || paused_is_on(t) ||
	    !(is_latest || c->op == CHANGE_PATCH || c->op == CHANGE_READ ||
	      c->op == CHANGE_ABSENT))
		return;
	t->m->image.len = 0;
	struct ledger_claim claim = {.maker = source_id,
				     .ordinal = t->ordinal,
				     .stamp_us = c->stamp_us,
				     .image = image_of(&t->m->image, c)};
	struct ledger_row *r = verdict_load(t, c->key);

	if (is_latest && !r->is_known)
		take_latest(t, r, &claim);
	else if (!is_latest && r->is_known && !r->is_read)
		take_outdated(t, r, &claim);
}

/* Handles the delete of a row that another side still references. That side
 * cannot apply the delete, and the other sides cannot accept the referencing
 * rows without their parent. To lose no write, the row is kept, and is
 * re-created where it was deleted. The resolution is journaled and can be
 * undone. */
#include <stdio.h>

#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/row/image.h"
#include "proto/codec.h"
#include "proto/level.h"

void refuge_write_down(struct ledger_turn *t, const struct ledger_row *r,
		       const struct ledger_claim *c, const char *reason)
{
	struct policy_verdict v = {.rule = "reference"};
	struct vvec vector = {.n = 0};

	vvec_raise(&vector, c->maker, t->w->index);
	snprintf(v.reason, sizeof v.reason, "%s", reason);
	journal_add(t, r, c,
		    &(struct journal_verdict){
			    .kind = image_is_delete(r->image)
					    ? CONFLICT_DELETE_UPDATE
					    : CONFLICT_NO_KIND,
			    .verdict = &v,
			    .vector = &vector});
}

static bool is_removal_head(const struct ledger_row *r)
{
	const struct change head = image_decode(r->image);

	return change_is_removal(&head);
}

void refuge_take(struct ledger *l, const struct ledger_world *w,
		 const Synod__Command__DeadLetter *c)
{
	struct ledger_turn t = {
		.l = l, .m = l->memory, .w = w, .time_us = c->time_us};
	struct ledger_claim claim = {.maker = task_connection(c->task_id),
				     .stamp_us = c->time_us};
	struct value_buf image = {0};
	struct change came, there;

	if (w->level < LEVEL_WAITS ||
	    change_decode(codec_bytes(c->change), &came) ||
	    change_decode(codec_bytes(c->existing), &there) ||
	    came.op != CHANGE_DELETE || there.op != CHANGE_READ ||
	    there.table_id != came.table_id ||
	    bytes_compare(there.key, came.key) != 0)
		return;
	t.table = catalog_table(w->catalog, came.table_id);
	if (!t.table->is_two_way || !t.table->is_current)
		return;
	t.others = t.table->targets & ~catalog_bit(claim.maker);
	claim.image = image_of(&image, &there);
	struct ledger_row *r = verdict_load(&t, there.key);
	/* If the row has been re-inserted, that version already follows the
	 * delete. A removal by a repair or a restore stays a dead letter. */
	if (!r->is_known ||
	    (image_is_delete(r->image) && !is_removal_head(r))) {
		if (r->is_known)
			refuge_write_down(
				&t, r, &claim,
				"other rows on that side reference the row, so it is kept");
		verdict_crown(&t, r, &claim, t.others);
		turn_save(&t, r);
		t.ordinal++;
		replay_row(&t, there.table_id, there.key);
	}
	value_buf_free(&image);
}

/* The entries that draw the key hasher (key_hasher.h) and move the records
 * behind it. */
#include "base/advice.h"
#include "cluster/core/control/control_internal.h"
#include "cluster/core/ledger/erasure/inner.h"
#include "cluster/core/ledger/row/skipped.h"

void control_move_key_hasher(struct control_turn *t)
{
	struct key_hasher *v = &t->c->key_hasher;

	/* Up to there, this step can change the order of rows in flight. */
	if (v->front[0] <= KEY_ROW) {
		ledger_reordered(t->kv);
		skipped_reorder(t->kv);
	}
	erasure_sweep_rewind(t->kv);
	key_hasher_move(v, t->c->key_hasher_step);
}

void control_take_key_hasher(struct control_turn *t,
			     const Synod__Command__Veil *in)
{
	struct control_note note = {.type = "row_keys_hidden",
				    .time_us = in->time_us};
	struct key_hasher *v = &t->c->key_hasher;

	if (in->key.len != SIPHASH_KEY_BYTES) {
		control_refuse(t, ERR_INVALID,
			       "invalid hashing key" ADVICE_BUG);
		return;
	}
	if (v->is_on)
		return; /* proposed twice: the first one counts */
	control_say(t, &note,
		    "a node uses encryption at rest; "
		    "row keys are now stored in the state as keyed hashes");
	v->has_past = catalog_revision(t->c->catalog) > 0;
	key_hasher_start(v, in->key.data);
	control_move_key_hasher(t);
	t->changed |= CONTROL_CHANGED_CLUSTER;
}

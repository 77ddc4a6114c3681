#include "cluster/core/ledger/dead_letter/recovered.h"

#include "base/check.h"
#include "cluster/core/alerts/loss.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/dead_letter/chain.h"
#include "cluster/core/ledger/dead_letter/last.h"
#include "cluster/core/ledger/internal.h"

static bool is_only_copy(const struct catalog *catalog,
			 const struct recovered_spec *spec,
			 const struct chain_key *key)
{
	const struct catalog_table *table =
		catalog_current(catalog, chain_table(key));

	return table && !table->is_two_way &&
	       ((table->sources & spec->read_once) ||
		ledger_is_told_events(table, chain_connection(key)));
}

static void prune_rejected_row(struct ledger_turn *t,
			       const struct recovered_spec *spec,
			       const struct chain_key *key)
{
	const struct kv *kv = t->w->kv;
	struct chain_key link = *key;
	struct letter_chain c;
	uint64_t id;

	CHECK(chain_read(kv, key, &c));
	const bool is_needed =
		c.first_id && is_only_copy(t->w->catalog, spec, key);
	/* A replay may have written the dead letters before it, but not those
	 * that were rejected again. */
	const struct letter_chain rest = {
		.first_id = c.replay_at ? c.again_id : c.first_id,
		.first_index = c.replay_at ? c.again_index : c.first_index};
	const bool is_kept = is_needed && !spec->is_backup && rest.first_id;

	/* A link without an ID only marks an entry of the old log. */
	while (chain_next(kv, key, &link, &id)) {
		if (id && is_kept && chain_link_index(&link) >= c.replay_at)
			continue;
		if (id)
			letter_remove(t->l, kv, id);
		kv->del(kv->ctx, chain_bytes(&link));
	}
	if (is_kept) {
		chain_write(kv, key, &rest);
	} else {
		chain_delete(kv, key);
		t->l->figures.n_parked_keys -= c.first_id != 0;
	}
	const struct loss notice = {.table_id = chain_table(key),
				    .connection_id = chain_connection(key),
				    .time_us = spec->time_us};

	if (is_needed && (!is_kept || c.replay_at))
		(void)loss_raise(
			t->w, &notice,
			"a restore or recovery dropped dead letters; "
			"unless they had been replayed, send their changes again");
}

/* These are never written, so even those of a backup can do no harm. */
static void prune_unreadable_rows(struct ledger_turn *t,
				  const struct recovered_spec *spec)
{
	struct ledger_letter letter = {0};

	while (ledger_next_letter(t->w->kv, letter.id + 1, &letter))
		if (change_op_of(letter.change) == CHANGE_UNREAD &&
		    !(spec->read_once & catalog_bit(letter.connection_id)))
			(void)unread_end(t, letter.connection_id,
					 letter.table_id, letter.key);
}

uint64_t recovered_prune_letters(struct ledger *l, const struct ledger_world *w,
				 const struct recovered_spec *spec)
{
	struct chain_key key = {.data = {KEY_CHAIN}, .len = 1};

	turn_begin(l, w);
	struct ledger_turn t = {.l = l, .m = l->memory, .w = w};
	const uint64_t n_before = l->figures.n_letters;

	while (chain_walk(w->kv, &key))
		prune_rejected_row(&t, spec, &key);
	prune_unreadable_rows(&t, spec);
	turn_end(l, w);
	return n_before - l->figures.n_letters;
}

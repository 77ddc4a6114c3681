/* Erases one row: writes its tombstone, and deletes the records that could send
 * it anywhere. The row is not in flight afterward, because that record would
 * have its key. */
#include "base/siphash.h"
#include "cluster/core/ledger/backfill/inner.h"
#include "cluster/core/ledger/conflict/open.h"
#include "cluster/core/ledger/erasure/inner.h"
#include "cluster/core/ledger/resync/hooks.h"

void erasure_forget_conflict(struct ledger_turn *t, uint64_t id)
{
	struct journal_record j;
	struct arena arena;

	CHECK(journal_read(t->w->kv, id, &j));
	arena_init(&arena, ERASURE_ARENA_BYTES);
	journal_own(&j, &arena);
	journal_erase(t->l, t->w->kv, &j.c);
	if (t->table && conflict_is_open(j.c.state) && clash_is(&j.c))
		clash_release(t, &j.c);
	arena_free(&arena);
}

static void forget_provenance(struct ledger_turn *t, struct bytes key)
{
	struct takeover_state stored = takeover_state_of(t->w->kv);
	struct ledger_turn turn = *t;
	struct ledger_row *r = &t->m->row;

	if (!stored.index)
		return;
	turn.takeover = t->takeover ? t->takeover : &stored;
	row_key_of(&r->key, t->table->table->id, key);
	provenance_forget(&turn, r);
	if (!t->takeover)
		takeover_save(t->w, &stored);
}

void erasure_forget_row(struct ledger_turn *t, struct bytes key)
{
	static const enum key_letter letters[] = {
		KEY_ROW,      KEY_BASE,   KEY_REGISTER,
		KEY_BACKFILL, KEY_REREAD, KEY_BACKFILL_CELLS};
	const uint32_t table_id = t->table->table->id;
	struct open_walk walk = {.table_id = table_id, .key = key};
	const struct kv *kv = t->w->kv;
	struct ledger_conflict c;
	struct bytes v;

	while (t->l->figures.n_conflicts_open && open_next(kv, &walk, &c))
		erasure_forget_conflict(t, c.id);
	for (connection_set rest = t->table->members;
	     rest && t->l->figures.n_letters; rest &= rest - 1) {
		unread_end(t, connection_first(rest), table_id, key);
		replay_end(t, connection_first(rest), key);
		t->l->letters_at = t->w->index;
	}
	for (size_t i = 0; i < sizeof letters / sizeof *letters; i++) {
		const struct row_key name =
			backfill_key(letters[i], table_id, key);

		if (!kv->get(kv->ctx, row_key_bytes(&name), &v))
			continue;
		kv->del(kv->ctx, row_key_bytes(&name));
		t->l->figures.n_rows -= letters[i] == KEY_ROW;
	}
	forget_provenance(t, key);
}

/* Returns this erasure's tombstone, which replaces that of an earlier one. */
static struct tombstone open_tombstone(const struct ledger_world *w,
				       uint32_t table_id, struct bytes key,
				       const struct tombstone *how)
{
	const struct erasure_binding b =
		erasure_open_scope(w, table_id, how->id);
	struct tombstone x = {.scope = b.scope,
			      .id = how->id,
			      .index = w->index,
			      .time_us = how->time_us};

	siphash(b.salt, key.data, key.len, x.digest);
	struct tombstone stored = x;

	return tombstone_load(w->kv, &stored) && stored.id == x.id ? stored : x;
}

void erasure_erase_former(const struct ledger_world *w, uint32_t table_id,
			  struct bytes key, const struct tombstone *how)
{
	const struct tombstone x = open_tombstone(w, table_id, key, how);

	tombstone_save(w->kv, &x);
}

enum erased erasure_erase_row(struct ledger_turn *t, struct bytes key,
			      const struct tombstone *how)
{
	struct tombstone x =
		open_tombstone(t->w, t->table->table->id, key, how);

	if (x.reused_index)
		return ERASED_NOT;
	const bool is_again = tombstone_delete_of(&x, t->table->sync->id).first;

	x.index = x.last_index = t->w->index;
	x.holders |= how->holders & ~x.deleters;
	tombstone_note_delete(&x, t);
	tombstone_save(t->w->kv, &x);
	erasure_forget_row(t, key);
	return is_again ? ERASED_AGAIN : ERASED_NOW;
}

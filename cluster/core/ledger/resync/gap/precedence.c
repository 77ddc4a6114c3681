#include "cluster/core/ledger/resync/gap/precedence.h"

#include "base/check.h"
#include "cluster/core/key.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/lifecycle.h"
#include "proto/level.h"
#include "proto/rebuilt.h"
#include "proto/resend.h"

static void save_precedence(const struct kv *kv, uint32_t table_id,
			    struct resync_precedence x)
{
	struct key key = key_of_u32(KEY_PRECEDENCE, table_id);
	const uint8_t v[] = {(uint8_t)x.connection_id, x.is_done};

	key_put(kv, key, (struct bytes){v, sizeof v});
}

/* A side that lags in a key change goes first, but must not delete the rows
 * that an earlier side has yet to send. */
static void grant_precedence(const struct ledger_world *w,
			     const struct catalog_table *t,
			     uint32_t connection_id)
{
	const Synod__Definition__Side *side = catalog_side(t, connection_id);

	if (w->level >= LEVEL_PRECEDENCE && t->is_two_way && connection_id)
		save_precedence(w->kv, t->table->id,
				(struct resync_precedence){
					.connection_id = connection_id,
					.is_done = side && side->has_old_key});
}

void precedence_pause(const struct ledger_world *w, uint32_t table_id,
		      uint32_t connection_id)
{
	grant_precedence(w, catalog_table(w->catalog, table_id), connection_id);
}

/* Returns the first connection whose rows must be resent, or 0. */
static uint32_t find_asked(const struct catalog_table *was,
			   const struct catalog_table *t)
{
	for (size_t i = 0; was && i < t->table->n_sides; i++) {
		const Synod__Definition__Side *side = t->table->sides[i];
		const Synod__Definition__Side *old =
			catalog_side(was, side->connection_id);
		if (old && resend_between(old, side))
			return side->connection_id;
	}
	return 0;
}

void precedence_follow(const struct ledger_world *w,
		       const struct catalog *before)
{
	const struct catalog_table *t;

	ledger_forget_tables(w, KEY_PRECEDENCE);
	for (size_t i = 0; (t = catalog_at(w->catalog, i)); i++) {
		const struct catalog_table *was =
			catalog_table(before, t->table->id);
		uint32_t id = find_asked(was, t);
		const struct tasks_pause *p =
			id ? tasks_pause_of(w->tasks, t->sync->id, t->table->id)
			   : NULL;
		if (!was && !t->table->n_predecessor_ids &&
		    rebuilt_from_own_rows(t->table))
			grant_precedence(w, t, t->sync->mirrored_id);
		/* Uncaptured rows take precedence over a new column. */
		if (!p || !p->blind)
			grant_precedence(
				w,
				id && catalog_side(was, id)->has_old_key ? was
									 : t,
				id);
	}
}

void precedence_end(const struct ledger_world *w, uint32_t table_id,
		    uint32_t connection_id)
{
	if (precedence_of(w->kv, table_id).connection_id == connection_id)
		save_precedence(w->kv, table_id,
				(struct resync_precedence){connection_id,
							   .is_done = true});
}

struct resync_precedence precedence_of(const struct kv *kv, uint32_t table_id)
{
	struct bytes v;

	if (!key_get(kv, key_of_u32(KEY_PRECEDENCE, table_id), &v))
		return (struct resync_precedence){0};
	CHECK(v.len == 2);
	return (struct resync_precedence){v.data[0], v.data[1] != 0};
}

#include "cluster/core/ledger/resync/gap/precedence.h"

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/lifecycle.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/rebuilt.h"
#include "proto/resend.h"

static void save_precedence(const struct kv *kv, uint32_t table_id,
			    struct resync_precedence x)
{
	struct key key = key_of_u32(KEY_PRECEDENCE, table_id);
	const uint8_t v[] = {(uint8_t)x.connection_id, x.is_done, 1};

	key_put(kv, key, (struct bytes){v, sizeof v - !x.has_made_up_keys});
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

/* Any value can be cast to text. The earlier table may have the new key
 * already, if the rebuilt side has yet to get it. */
static bool has_made_up_keys(const struct catalog *before,
			     const struct catalog_table *t)
{
	const Synod__Definition__Sync *sync = catalog_sync(before, t->sync->id);
	const Synod__Definition__Table *was =
		sync ? lookup_table_named(sync, t->table->name) : NULL;

	for (size_t i = 0;
	     was && i < t->table->n_fields && t->table->fields[i]->is_key;
	     i++) {
		const Synod__Definition__Field *key = t->table->fields[i];
		const Synod__Definition__Field *old =
			lookup_field(was, key->name);

		if (!old || was->sides[rebuilt_place(sync, was)]->has_old_key ||
		    (old->type != key->type && key->type != VALUE_TEXT))
			return true;
	}
	/* Rows that the old key distinguished may collide under a shorter one.
	 */
	for (size_t i = 0; was && i < was->n_fields && was->fields[i]->is_key;
	     i++) {
		const Synod__Definition__Field *now =
			lookup_field(t->table, was->fields[i]->name);

		if (!now || !now->is_key)
			return true;
	}
	return false;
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
			save_precedence(
				w->kv, t->table->id,
				(struct resync_precedence){
					.connection_id = t->sync->mirrored_id,
					.has_made_up_keys =
						has_made_up_keys(before, t)});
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
	struct resync_precedence x = precedence_of(w->kv, table_id);

	x.is_done = true;
	if (x.connection_id == connection_id)
		save_precedence(w->kv, table_id, x);
}

struct resync_precedence precedence_of(const struct kv *kv, uint32_t table_id)
{
	struct bytes v;

	if (!key_get(kv, key_of_u32(KEY_PRECEDENCE, table_id), &v))
		return (struct resync_precedence){0};
	CHECK(v.len == 2 || v.len == 3);
	return (struct resync_precedence){v.data[0], v.data[1] != 0,
					  v.len == 3};
}

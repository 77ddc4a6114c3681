/* Digests are stored under "N", the inventory ID and the piece number. A table
 * that is put back has a record under "I" and its ID, which names its inventory
 * and the sides that must still resynchronize. */
#include "cluster/core/ledger/resync/gap/inventory.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "base/map.h"
#include "cluster/core/control/key.h"
#include "cluster/core/definitions/definition.h"
#include "cluster/core/ledger/resync/drift/replica.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/resync/lifecycle.h"
#include "cluster/core/ledger/resync/takeover/takeover.h"
#include "proto/limits.h"
#include "proto/resend.h"

enum {
	TABLE_KEY = 5,
	PIECE_KEY = 9,
	PUT_BACK_BYTES = 4 + CONNECTION_SET_BYTES
};

/* -- pieces ---------------------------------------------------------------- */
/* Advances *at to the next piece. Start with the inventory's key prefix. */
static bool next_piece(const struct kv *kv, struct key *at, uint32_t id,
		       struct bytes *digests)
{
	return key_next(kv, at, PIECE_KEY, digests) && key_id(at) == id;
}

static void drop_inventory(const struct kv *kv, uint32_t id)
{
	struct key at = key_of_u32(KEY_INVENTORY, id);
	struct bytes digests;

	while (next_piece(kv, &at, id, &digests))
		key_del(kv, at);
}

bool ledger_inventory_take(const struct ledger_world *w,
			   const Synod__Command__Inventory *c)
{
	const struct catalog_table *t =
		catalog_current(w->catalog, c->table_id);
	const size_t len = c->digests.len;
	const uint32_t id = c->inventory_id ? c->inventory_id : c->table_id;
	struct key key = key_of_u32(KEY_INVENTORY, id);

	if (!t || len == 0 || len % INVENTORY_DIGEST_BYTES ||
	    len / INVENTORY_DIGEST_BYTES > LIMIT_INVENTORY_PIECE_ROWS ||
	    c->piece >= LIMIT_INVENTORY_ROWS / LIMIT_INVENTORY_PIECE_ROWS)
		return false;
	/* A superseded plan must not overwrite the newer plan's inventory. */
	if (c->inventory_id &&
	    id < catalog_definition(w->catalog)->next_table_id)
		return false;
	if (c->piece == 0)
		drop_inventory(w->kv, id);
	key_u32(&key, c->piece);
	key_put(w->kv, key, (struct bytes){c->digests.data, len});
	return true;
}

void ledger_inventory_read(const struct kv *kv, uint32_t inventory_id,
			   struct value_buf *out)
{
	struct key at = key_of_u32(KEY_INVENTORY, inventory_id);
	struct bytes digests;

	while (next_piece(kv, &at, inventory_id, &digests))
		value_buf_put(out, digests.data, digests.len);
}

/* -- tables that are put back ---------------------------------------------- */
struct ledger_put_back ledger_put_back_of(const struct kv *kv,
					  uint32_t table_id)
{
	struct ledger_put_back p = {0};
	struct bytes v;

	if (!key_get(kv, key_of_u32(KEY_PUT_BACK, table_id), &v))
		return p;
	p.inventory_id = get_u32(v.data);
	CHECK(v.len == 4 + connection_set_get(v.data + 4, &p.owing));
	return p;
}

uint64_t ledger_inventory_number(struct bytes key)
{
	return digest64_seed(key.data, key.len, KEY_INVENTORY);
}

uint64_t ledger_inventory_unsure(struct bytes key)
{
	return digest64_seed(key.data, key.len, KEY_UNREAD);
}

int ledger_inventory_order(const void *a, const void *b)
{
	return memcmp(a, b, INVENTORY_DIGEST_BYTES);
}

bool ledger_inventory_is_there(const struct kv *kv, uint32_t inventory_id)
{
	struct key at = key_of_u32(KEY_INVENTORY, inventory_id);
	struct bytes digests;

	return next_piece(kv, &at, inventory_id, &digests);
}

bool ledger_inventory_has_number(const struct kv *kv, uint32_t inventory_id,
				 struct bytes key)
{
	uint8_t number[INVENTORY_DIGEST_BYTES];
	uint32_t low = 0,
		 high = LIMIT_INVENTORY_ROWS / LIMIT_INVENTORY_PIECE_ROWS;
	struct bytes digests;

	put_u64(number, ledger_inventory_number(key));
	/* The pieces follow each other in the order of their digests. */
	while (low < high) {
		const uint32_t piece = low + (high - low) / 2;
		struct key at = key_of_u32(KEY_INVENTORY, inventory_id);

		key_u32(&at, piece);
		if (!key_get(kv, at, &digests) ||
		    ledger_inventory_order(number, digests.data) < 0)
			high = piece;
		else if (bsearch(number, digests.data,
				 digests.len / sizeof number, sizeof number,
				 ledger_inventory_order))
			return true;
		else
			low = piece + 1;
	}
	return false;
}

bool ledger_inventory_is_new_number(const struct kv *kv,
				    const Synod__Definition__Table *t,
				    struct bytes key)
{
	const uint32_t id = ledger_put_back_of(kv, t->id).inventory_id;

	return id && definition_is_numbered(t) &&
	       !ledger_inventory_has_number(kv, id, key);
}

static void save_put_back(const struct kv *kv, uint32_t table_id,
			  const struct ledger_put_back *p)
{
	struct key key = key_of_u32(KEY_PUT_BACK, table_id);
	uint8_t v[PUT_BACK_BYTES];

	put_u32(v, p->inventory_id);
	size_t len = 4 + connection_set_put(v + 4, p->owing);
	if (p->owing)
		key_put(kv, key, (struct bytes){v, len});
	else
		key_del(kv, key);
}

/* -- what nobody needs any more -------------------------------------------- */
static void name_inventory(struct map *named, uint32_t inventory_id)
{
	struct key key = key_of_u32(KEY_INVENTORY, inventory_id);

	map_put(named, key_bytes(&key), (struct bytes){0});
}

static void name_returned(const struct ledger_world *w, struct map *named)
{
	struct resync_replica copy = {0};

	while (resync_replica_next(w->kv, &copy))
		name_inventory(named, catalog_side(catalog_table(w->catalog,
								 copy.table_id),
						   copy.connection_id)
					      ->inventory_id);
}

static void drop_unnamed(const struct ledger_world *w)
{
	const Synod__Definition__Definition *d = catalog_definition(w->catalog);
	struct map *named = map_new();
	const struct catalog_table *t;
	struct key at = key_table(KEY_PUT_BACK);
	struct bytes v;

	for (size_t i = 0; d && i < d->n_copies; i++)
		name_inventory(named, d->copies[i]->inventory_id);
	for (size_t i = 0; d && i < d->n_departures; i++)
		name_inventory(named, d->departures[i]->inventory_id);
	name_returned(w, named);
	for (size_t i = 0; (t = catalog_at(w->catalog, i)); i++)
		if (t->is_current && t->is_two_way)
			name_inventory(named,
				       takeover_inventory_id(t->table->id));
	while (key_next(w->kv, &at, TABLE_KEY, &v))
		name_inventory(named, get_u32(v.data));
	at = key_table(KEY_INVENTORY);
	while (key_next(w->kv, &at, PIECE_KEY, &v))
		if (!map_get(named, (struct bytes){at.data, TABLE_KEY}, &v))
			key_del(w->kv, at);
	map_free(named);
}

void ledger_inventory_end(const struct ledger_world *w, uint32_t table_id,
			  uint32_t connection_id)
{
	const Synod__Definition__Definition *d = catalog_definition(w->catalog);
	struct ledger_put_back p = ledger_put_back_of(w->kv, table_id);

	if (!p.inventory_id)
		return;
	p.owing &= ~catalog_bit(connection_id);
	save_put_back(w->kv, table_id, &p);
	/* A third side may be put back later. */
	for (size_t i = 0; i < d->n_copies; i++)
		if (d->copies[i]->inventory_id == p.inventory_id)
			return;
	if (!p.owing)
		drop_inventory(w->kv, p.inventory_id);
}

/* Returns true if the revision adds a side or requests a reload. */
static bool is_loaded_again(const struct catalog_table *was,
			    const struct catalog_table *t)
{
	for (size_t i = 0; i < t->table->n_sides; i++) {
		const Synod__Definition__Side *side = t->table->sides[i];
		const Synod__Definition__Side *old =
			catalog_side(was, side->connection_id);
		if (!old || resend_between(old, side))
			return true;
	}
	return false;
}

void ledger_inventory_follow(const struct ledger_world *w,
			     const struct catalog *before)
{
	struct key at = key_table(KEY_PUT_BACK);
	const struct catalog_table *t;
	struct bytes v;

	while (key_next(w->kv, &at, TABLE_KEY, &v)) {
		uint32_t id = key_id(&at);
		t = catalog_current(w->catalog, id);
		if (!t || is_loaded_again(catalog_table(before, id), t))
			key_del(w->kv, at);
	}
	for (size_t i = 0; (t = catalog_at(w->catalog, i)); i++)
		if (t->table->inventory_id && t->is_two_way &&
		    !catalog_table(before, t->table->id))
			save_put_back(
				w->kv, t->table->id,
				&(struct ledger_put_back){
					t->table->inventory_id, t->sources});
	drop_unnamed(w);
}

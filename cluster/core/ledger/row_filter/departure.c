/* Cleans up after a site leaves a table that is still replicated. Its pending
 * deliveries are dropped, so that no row waits for it and a connection that
 * later reuses its ID inherits nothing. */
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/hooks.h"

static void forget_side(struct ledger_row *r, uint32_t id)
{
	row_forgo(r, id, UINT64_MAX - 1);
	row_remember(r, &(struct row_old){.mask = catalog_bit(id)});
	row_note(r, ROW_DEPARTED, catalog_bit(id));
}

/* Removes the departed sides from the currently loaded row. */
static void part_row(struct ledger_turn *t, const struct catalog_table *was)
{
	struct ledger_row *r = &t->m->row;
	struct change c;

	/* turn_save_until() queued this row for a side that remains. */
	if (r->n_sides == 0 && r->wait_id && catalog_side(t->table, r->wait_id))
		return;
	emptied_catch_up(t, r);
	for (size_t i = 0; i < was->table->n_sides; i++) {
		uint32_t id = was->table->sides[i]->connection_id;
		if (!catalog_side(t->table, id))
			forget_side(r, id);
	}
	CHECK(!change_decode(r->image, &c));
	turn_consume(t, r, c.key);
	turn_save(t, r);
}

static void part_rows(struct ledger_turn *t, const struct catalog_table *was)
{
	const struct key table = key_of_u32(KEY_ROW, was->table->id);
	const struct kv *kv = t->w->kv;
	struct row_key at = {.len = table.len};
	struct bytes found, value;

	memcpy(at.data, table.data, table.len);
	while (kv->seek(kv->ctx, row_key_bytes(&at), true, &found, &value) &&
	       found.len > table.len &&
	       memcmp(found.data, table.data, table.len) == 0) {
		CHECK(found.len <= sizeof at.data);
		memcpy(at.data, found.data, found.len);
		at.len = found.len;
		row_found(&t->m->row, &at, value);
		part_row(t, was);
	}
}

/* Deletes the queue of rows that waited for the connection. */
static void drop_queue(const struct kv *kv, uint32_t sync_id, uint32_t id)
{
	struct key queue = key_of_u32(KEY_WAITERS, sync_id);
	uint8_t key[LIMIT_KEY_BYTES];
	struct bytes found, value;

	key_u32(&queue, id);
	while (kv->seek(kv->ctx, key_bytes(&queue), false, &found, &value) &&
	       found.len > queue.len &&
	       memcmp(found.data, queue.data, queue.len) == 0) {
		memcpy(key, found.data, found.len); /* the delete may move it */
		kv->del(kv->ctx, (struct bytes){key, found.len});
	}
}

static void part_table(struct ledger *l, const struct ledger_world *w,
		       const struct catalog_table *was)
{
	struct ledger_turn t = {.l = l, .m = l->memory, .w = w};

	t.table = catalog_table(w->catalog, was->table->id);
	if (!t.table || !t.table->is_current || !t.table->is_two_way ||
	    !(was->members & ~t.table->members))
		return;
	part_rows(&t, was);
	for (size_t i = 0; i < was->table->n_sides; i++) {
		uint32_t id = was->table->sides[i]->connection_id;
		if (catalog_side(t.table, id))
			continue;
		drop_queue(w->kv, was->sync->id, id);
		ledger_inventory_end(w, was->table->id, id);
	}
}

void ledger_part(struct ledger *l, const struct ledger_world *w,
		 const struct catalog *before)
{
	const struct catalog_table *was;

	turn_begin(l, w);
	for (size_t i = 0; (was = catalog_at(before, i)); i++)
		part_table(l, w, was);
	turn_end(l, w);
}

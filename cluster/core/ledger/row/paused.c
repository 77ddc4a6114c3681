/* While a bidirectional table is paused, its changes are resolved as usual, but
 * the winning versions are not delivered. After the pause, each Tidy entry
 * sends some of them to the sides that lack them.
 *
 * The record under "P" and the table ID holds one byte during the pause, and
 * afterward the key of the last row examined. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/row/image.h"

enum { TABLE_BYTES = 5 }; /* of a row's name: "l" and the table */
/* One entry sends about this many bytes, and at least one row. */
#define RELEASE_BYTES ((size_t)1 << 20)

static struct ledger_paused *find_paused(struct ledger_memory *m,
					 uint32_t table_id)
{
	for (size_t i = 0; i < m->n_paused; i++)
		if (m->paused[i].table_id == table_id)
			return &m->paused[i];
	return NULL;
}

/*
 * Keeps the list sorted by table ID. Rows are sent in list order, which must be
 * the same on a node that has just loaded the list from the state.
 */
static struct ledger_paused *add_paused(struct ledger_memory *m,
					uint32_t table_id)
{
	size_t at = m->n_paused++;

	m->paused = mem_grow(m->paused, m->n_paused * sizeof(*m->paused));
	for (; at > 0 && m->paused[at - 1].table_id > table_id; at--)
		m->paused[at] = m->paused[at - 1];
	m->paused[at] = (struct ledger_paused){.table_id = table_id};
	return &m->paused[at];
}

static void drop_paused(struct ledger_memory *m, const struct kv *kv,
			struct ledger_paused *h)
{
	key_del(kv, key_of_u32(KEY_PAUSED_HEADS, h->table_id));
	m->n_paused--;
	memmove(h, h + 1,
		(size_t)(m->paused + m->n_paused - h) * sizeof(*m->paused));
}

void paused_load(struct ledger_memory *m, const struct kv *kv)
{
	struct key at = key_table(KEY_PAUSED_HEADS);
	struct bytes v;

	m->n_paused = 0;
	while (key_next(kv, &at, TABLE_BYTES, &v))
		add_paused(m, key_id(&at))->is_over = v.len >= TABLE_BYTES;
}

/*
 * Marks the table as paused, or starts releasing its rows from the first one.
 */
static void set_paused(struct ledger *l, const struct ledger_world *w,
		       uint32_t table_id, bool is_paused)
{
	struct ledger_memory *m = l->memory;
	struct ledger_paused *h = find_paused(m, table_id);
	struct key key = key_of_u32(KEY_PAUSED_HEADS, table_id);
	struct key rows = key_of_u32(KEY_ROW, table_id),
		   paused = key_table(KEY_PAUSED_HEADS);

	h = h ? h : add_paused(m, table_id);
	h->is_over = !is_paused;
	m->is_behind |= !is_paused;
	key_put(w->kv, key, key_bytes(is_paused ? &paused : &rows));
}

/*
 * The rows of a table that is no longer current are released like those of a
 * resumed table, but are not sent anywhere.
 */
void paused_forget(struct ledger *l, const struct ledger_world *w)
{
	struct ledger_memory *m = l->memory;

	for (size_t i = m->n_paused; i-- > 0;) {
		const struct catalog_table *t =
			catalog_table(w->catalog, m->paused[i].table_id);
		if (!t)
			drop_paused(m, w->kv, &m->paused[i]);
		else if (!t->is_current && !m->paused[i].is_over)
			set_paused(l, w, m->paused[i].table_id, false);
	}
}

void paused_late(struct ledger *l, const struct ledger_world *w,
		 uint32_t table_id)
{
	const struct catalog_table *table = catalog_table(w->catalog, table_id);
	const struct ledger_paused *h = find_paused(l->memory, table_id);

	if (table && table->is_two_way && (!h || h->is_over))
		set_paused(l, w, table_id, false);
}

/* -- while it is paused ---------------------------------------------------- */
bool paused_is_on(const struct ledger_turn *t)
{
	const struct ledger_paused *h =
		t->m->n_paused ? find_paused(t->m, t->table->table->id) : NULL;

	return h && !h->is_over;
}

/*
 * Will the side have the winner once its pending deliveries are applied? A
 * delivery of an older version would overwrite the winner.
 */
static bool ends_with_head(const struct ledger_row *r, uint32_t id)
{
	uint64_t last = row_last(r, id);

	if (last >= r->index)
		return !row_is_uncertain(r, id);
	if (last && (image_is_delete(r->image) || !row_is_only_read(r, id)))
		return false;
	return (r->has & catalog_bit(id)) != 0;
}

/*
 * Returns the sides to which the winner has yet to be sent. For a side that is
 * only a target, nothing is known except what was sent.
 */
static connection_set who_still_lacks(const struct catalog_table *table,
				      const struct ledger_row *r)
{
	connection_set mask = table->targets & ~r->sent;

	for (connection_set left = table->targets & table->sources; left;
	     left &= left - 1)
		if (!ends_with_head(r, connection_first(left)))
			mask |= left & -left;
	return mask;
}

static bool is_waiting(const struct ledger_row *r)
{
	return r->is_known && !r->is_read && r->key.len > ROW_KEY_HEAD;
}

bool paused_retains(const struct ledger_turn *t, const struct ledger_row *r)
{
	/* Use the catalog's table, since t->table has no targets in a pause. */
	uint32_t table_id = t->table->table->id;

	return t->m->n_paused && t->table->is_current &&
	       find_paused(t->m, table_id) && is_waiting(r) &&
	       who_still_lacks(catalog_table(t->w->catalog, table_id), r);
}

/* -- after the pause ------------------------------------------------------- */
static void release_row(struct ledger_turn *t, const struct row_key *name)
{
	struct ledger_row *r = &t->m->row;

	row_load(r, t->w->kv, name);
	if (!r->is_known)
		return;
	emptied_catch_up(t, r);
	turn_consume(t, r, image_decode(r->image).key);
	connection_set mask = t->table->is_current && is_waiting(r)
				      ? who_still_lacks(t->table, r)
				      : 0;
	if (mask) {
		verdict_resend(t, r, mask);
		t->ordinal++;
	}
	turn_save(t, r);
}

static bool next_row_of_table(const struct kv *kv, struct row_key *at)
{
	struct bytes found, v;

	if (!kv->seek(kv->ctx, row_key_bytes(at), true, &found, &v) ||
	    found.len < TABLE_BYTES ||
	    memcmp(found.data, at->data, TABLE_BYTES) != 0)
		return false;
	CHECK(found.len <= sizeof(at->data));
	memcpy(at->data, found.data, found.len);
	at->len = found.len;
	return true;
}

/* Releases up to n_max rows. A smaller result means that the table is done. */
static uint64_t release_table(struct ledger_turn *t,
			      const struct ledger_paused *h, uint64_t n_max)
{
	struct key key = key_of_u32(KEY_PAUSED_HEADS, h->table_id);
	const struct kv *kv = t->w->kv;
	struct row_key at;
	struct bytes v;
	uint64_t n = 0;

	CHECK(key_get(kv, key, &v) && v.len <= sizeof(at.data));
	memcpy(at.data, v.data, v.len);
	at.len = v.len;
	if (at.len == TABLE_BYTES && !replay_table(t, h->table_id))
		return n_max;
	t->table = catalog_table(t->w->catalog, h->table_id);
	while (n < n_max && next_row_of_table(kv, &at)) {
		if (at.len > ROW_KEY_HEAD)
			release_row(t, &at);
		n++;
		if (t->l->outcome.items.len + t->l->outcome.cargo_bytes >=
		    RELEASE_BYTES)
			n = n_max;
	}
	key_put(kv, key, row_key_bytes(&at));
	return n;
}

uint64_t paused_release(struct ledger_turn *t, uint64_t n_max)
{
	struct ledger_memory *m = t->m;
	uint64_t n = 0;

	for (size_t i = m->n_paused; i-- > 0 && n < n_max;) {
		struct ledger_paused *h = &m->paused[i];
		if (!h->is_over)
			continue;
		n += release_table(t, h, n_max - n);
		if (n < n_max)
			drop_paused(m, t->w->kv, h);
	}
	return n;
}

/* Restarts each release. A row that is examined twice is still sent once. */
void ledger_reordered(const struct kv *kv)
{
	struct key at = key_table(KEY_PAUSED_HEADS);
	struct row_key first;
	struct bytes v;

	while (key_next(kv, &at, TABLE_BYTES, &v)) {
		if (v.len <= ROW_KEY_HEAD)
			continue;
		row_key_of(&first, key_id(&at), (struct bytes){0});
		key_put(kv, at, row_key_bytes(&first));
	}
}

/* -- the pause ------------------------------------------------------------- */
void ledger_paused(struct ledger *l, const struct ledger_world *w,
		   uint32_t table_id, bool is_paused)
{
	const struct catalog_table *table = catalog_table(w->catalog, table_id);

	turn_begin(l, w);
	if (table && table->is_two_way &&
	    (is_paused || find_paused(l->memory, table_id)))
		set_paused(l, w, table_id, is_paused);
	turn_end(l, w);
}

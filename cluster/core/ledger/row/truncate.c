/* Handles TRUNCATE of a bidirectional table. The table gets a record like that
 * of a row until all sides have echoed the TRUNCATE. Each row in flight is
 * resolved separately, but most need no decision: the truncating side had the
 * winner, and nothing is pending to it. There may be millions of those, so
 * their records are not rewritten. A record that is older than the TRUNCATE
 * (stored under "b" and the table ID) catches up when it is next loaded. */
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/row/image.h"

/* These are upper bounds of the encoded sizes. */
enum {
	EMPTIED_BYTES = 24 + CONNECTION_SET_BYTES,
	EARLIER_BYTES = 12 + CONNECTION_SET_BYTES
};

/* -- the record of a TRUNCATE ---------------------------------------------- */
static void read_emptied(struct ledger_emptied *out, struct bytes v)
{
	const uint8_t *at = v.data + 16;

	out->index = get_u64(v.data);
	out->stamp_us = (int64_t)get_u64(v.data + 8);
	at += connection_set_get(at, &out->mask);
	out->ordinal = get_u32(at);
	out->maker = get_u32(at + 4);
	for (at += 8; at < v.data + v.len; at += 4) {
		CHECK(out->n_earlier < EARLIER_MAX);
		struct ledger_emptying *e = &out->earlier[out->n_earlier++];
		e->index = get_u64(at);
		at += 8 + connection_set_get(at + 8, &e->mask);
		e->ordinal = get_u32(at);
	}
}

static const struct ledger_emptied *emptied_of(struct ledger_turn *t)
{
	struct ledger_emptied *e = &t->m->emptied;
	uint32_t id = t->table->table->id;
	struct bytes v;

	if (e->table_id == id)
		return e;
	*e = (struct ledger_emptied){.table_id = id};
	if (key_get(t->w->kv, key_of_u32(KEY_EMPTIED, id), &v))
		read_emptied(e, v);
	return e;
}

uint64_t emptied_index(struct ledger_turn *t)
{
	return emptied_of(t)->index;
}

/* Has any side in the mask yet to echo the TRUNCATE at this index? */
static bool is_emptying_under_way(const struct ledger_turn *t, uint64_t index,
				  connection_set mask)
{
	for (mask &= t->table->sources; mask; mask &= mask - 1) {
		uint32_t id = connection_first(mask);
		if (turn_seen(t, id) < index)
			return true;
	}
	return false;
}

/*
 * Lists this origin's TRUNCATEs that are still in flight, including the latest.
 */
static uint32_t list_earlier(struct ledger_turn *t, uint32_t maker,
			     struct ledger_emptying *out)
{
	const struct ledger_emptied *e = emptied_of(t);
	uint32_t n = 0;

	if (!e->index || e->maker != maker)
		return 0;
	for (uint32_t i = 0; i < e->n_earlier; i++)
		if (is_emptying_under_way(t, e->earlier[i].index,
					  e->earlier[i].mask))
			out[n++] = e->earlier[i];
	if (is_emptying_under_way(t, e->index, e->mask))
		out[n++] =
			(struct ledger_emptying){e->mask, e->index, e->ordinal};
	return n;
}

static void write_emptied(struct ledger_turn *t, const struct ledger_claim *c)
{
	struct key key = key_of_u32(KEY_EMPTIED, t->table->table->id);
	struct ledger_emptying earlier[EARLIER_MAX + 1];
	uint8_t buf[EMPTIED_BYTES + EARLIER_MAX * EARLIER_BYTES];
	uint8_t *at = buf + 16;
	uint32_t n = list_earlier(t, c->maker, earlier);

	put_u64(buf, t->w->index);
	put_u64(buf + 8, (uint64_t)c->stamp_us);
	at += connection_set_put(at, t->others);
	put_u32(at, c->ordinal);
	put_u32(at + 4, c->maker);
	at += 8;
	/*
	 * With more than EARLIER_MAX, may_stay() has left no record that needs
	 * the list.
	 */
	for (uint32_t i = 0; n <= EARLIER_MAX && i < n; i++, at += 4) {
		put_u64(at, earlier[i].index);
		at += 8 + connection_set_put(at + 8, earlier[i].mask);
		put_u32(at, earlier[i].ordinal);
	}
	key_put(t->w->kv, key, (struct bytes){buf, (size_t)(at - buf)});
	t->m->emptied.table_id = 0;
}

static bool is_older(const struct ledger_row *r, const struct ledger_emptied *e)
{
	return r->is_known && r->key.len > ROW_KEY_HEAD &&
	       r->saved_index < e->index;
}

static void deliver_emptying(struct ledger_row *r, connection_set mask,
			     const struct ledger_emptying *e)
{
	const struct row_delivery d = {.index = e->index,
				       .ordinal = e->ordinal};

	row_deliver_all(r, mask, &d);
}

/*
 * Makes the TRUNCATE the row's winner, as of its own entry. The echoes since
 * then are consumed afterward, which gives the same result.
 */
void emptied_catch_up(struct ledger_turn *t, struct ledger_row *r)
{
	const struct ledger_emptied *e = emptied_of(t);
	connection_set peers = t->table->sources & t->table->targets;

	if (!is_older(r, e))
		return;
	const struct bytes gone = image_encode(
		&(struct change_row){.op = CHANGE_DELETE,
				     .table_id = t->table->table->id,
				     .key = image_decode(r->image).key},
		&r->arena);

	row_crown(r, &(struct row_head){.index = e->index,
					.ordinal = e->ordinal,
					.maker = e->maker,
					.stamp_us = e->stamp_us,
					.origin = ORIGIN_LOAD,
					.is_insert = r->is_insert,
					.is_key_changed = r->is_key_changed,
					.image = gone});
	row_note(r, ROW_SENT, e->mask);
	vvec_raise(&r->vector, e->maker, e->index);
	for (uint32_t i = 0; i < e->n_earlier; i++)
		if (e->earlier[i].index > r->saved_index)
			deliver_emptying(r, e->earlier[i].mask & peers,
					 &e->earlier[i]);
	deliver_emptying(
		r, e->mask & peers,
		&(struct ledger_emptying){e->mask, e->index, e->ordinal});
}

void emptied_forget(struct ledger *l, const struct ledger_world *w)
{
	ledger_forget_tables(w, KEY_EMPTIED);
	l->memory->emptied.table_id = 0;
}

/* -- rows in flight -------------------------------------------------------- */
static bool is_parked_anywhere(const struct ledger_turn *t, struct bytes key)
{
	connection_set mask = t->table->targets;

	if (t->l->figures.n_parked_keys == 0)
		return false;
	for (; mask; mask &= mask - 1)
		if (letter_parked_at(t->w->kv, connection_first(mask),
				     t->table->table->id, key))
			return true;
	return false;
}

/*
 * Does the TRUNCATE simply supersede the row? It does if it is later, its
 * origin had the winner, and no conflict or dead letter is involved.
 */
static bool goes_with_truncate(const struct ledger_turn *t,
			       const struct ledger_row *r,
			       const struct ledger_claim *c, struct bytes key)
{
	return (r->has & catalog_bit(c->maker)) && !row_last(r, c->maker) &&
	       r->n_open == 0 && r->wait_id && r->stamp_us < c->stamp_us &&
	       !is_parked_anywhere(t, key);
}

static void empty_row(struct ledger_turn *t, struct bytes key,
		      const struct ledger_claim *emptied)
{
	struct ledger_claim c = *emptied;
	struct ledger_row *r = verdict_load(t, key);

	t->m->image.len = 0;
	c.image = image_delete(&t->m->image, t->table->table->id, key);
	c.is_own = false;
	verdict_claim(t, r, &c);
}

/*
 * May the record be left as it is? It must later catch up with every TRUNCATE
 * that is still in flight, and only EARLIER_MAX earlier ones are remembered.
 */
static bool may_stay(struct ledger_turn *t, const struct ledger_row *r,
		     const struct ledger_claim *c)
{
	const struct ledger_emptied *before = emptied_of(t);
	struct ledger_emptying earlier[EARLIER_MAX + 1];

	return r->saved_index < t->w->index &&
	       (!is_older(r, before) ||
		(before->maker == c->maker &&
		 list_earlier(t, c->maker, earlier) <= EARLIER_MAX));
}

static void look_at_row(struct ledger_turn *t, struct value_buf *key,
			const struct ledger_claim *c)
{
	struct ledger_row *r = &t->m->row;
	bool stays = may_stay(t, r, c);

	emptied_catch_up(t, r);
	value_buf_set(key, image_decode(r->image).key);
	struct bytes name = {key->data, key->len};
	turn_consume(t, r, name);
	if (!stays || !goes_with_truncate(t, r, c, name))
		empty_row(t, name, c);
}

/* Processes each row of the table that is in flight, in key order. */
static void empty_rows(struct ledger_turn *t, const struct ledger_claim *c)
{
	const struct kv *kv = t->w->kv;
	struct value_buf key = {0};
	struct row_key at;
	struct bytes found, value;

	row_key_of(&at, t->table->table->id, (struct bytes){0});
	while (kv->seek(kv->ctx, row_key_bytes(&at), true, &found, &value) &&
	       found.len > ROW_KEY_HEAD &&
	       memcmp(found.data, at.data, 5) == 0) {
		CHECK(found.len <= LIMIT_KEY_BYTES);
		memcpy(at.data, found.data, found.len);
		at.len = found.len;
		at.whole = (struct bytes){0};
		row_found(&t->m->row, &at, value);
		look_at_row(t, &key, c);
	}
	value_buf_free(&key);
}

void emptied_take(struct ledger_turn *t, const struct ledger_claim *c)
{
	struct ledger_row *r = verdict_load(t, (struct bytes){0});
	struct ledger_claim emptied = *c;

	/*
	 * Emit the TRUNCATE explicitly, or the deletes that follow would
	 * replace its delivery.
	 */
	turn_emit(t, t->others, (struct bytes){0});
	emptied.is_own = false;
	t->is_emptied = true;
	verdict_crown(t, r, &emptied, t->others);
	turn_save(t, r);
	empty_rows(t, c);
	t->is_emptied = false;
	write_emptied(t, c);
}

/* Tracks rows that a source has but cannot capture (CHANGE_UNREAD). Each
 * becomes a dead letter of the source itself.
 *
 * The other sides keep their version and may change it. Those changes would
 * overwrite values that exist only on the source, so ledger_parking() parks the
 * row there. The dead letter ends when the source captures the row or its
 * delete.
 *
 * The records are:
 * - "U", connection, table, digest of the row's key: the dead letter's ID.
 * - "U", connection, table: the number of rows beyond LIMIT_UNREAD.
 * - "U": the total number of these dead letters. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/alerts/loss.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/dead_letter/chain.h"
#include "cluster/core/ledger/dead_letter/rekeyed.h"
#include "cluster/core/ledger/internal.h"

/* -- records --------------------------------------------------------------- */
static struct chain_key unread_key(uint32_t connection_id, uint32_t table_id,
				   struct bytes key)
{
	struct chain_key out = chain_of(connection_id, table_id, key);

	out.data[0] = KEY_UNREAD;
	return out;
}

static uint64_t read_number(const struct kv *kv, struct bytes key)
{
	struct bytes v;

	if (!kv->get(kv->ctx, key, &v))
		return 0;
	CHECK(v.len == 8);
	return get_u64(v.data);
}

static void write_number(const struct kv *kv, struct bytes key, uint64_t n)
{
	uint8_t buf[8];

	put_u64(buf, n);
	if (n)
		kv->put(kv->ctx, key, (struct bytes){buf, sizeof(buf)});
	else
		kv->del(kv->ctx, key);
}

uint64_t unread_count(const struct kv *kv)
{
	struct key all = key_table(KEY_UNREAD);

	return read_number(kv, key_bytes(&all));
}

static void count_unread(struct ledger_turn *t, bool is_more)
{
	struct key all = key_table(KEY_UNREAD);

	uint64_t *n = &t->l->figures.n_unread;

	*n = is_more ? *n + 1 : *n - 1;
	write_number(t->w->kv, key_bytes(&all), *n);
	t->l->letters_at = t->w->index;
}

uint64_t ledger_untold(const struct kv *kv, uint32_t connection_id,
		       uint32_t table_id, struct bytes key)
{
	struct chain_key name = unread_key(connection_id, table_id, key);

	return read_number(kv, chain_bytes(&name));
}

/* -- recording unreadable rows --------------------------------------------- */
static void say_why(const struct ledger_turn *t, uint32_t source_id,
		    const struct change_unread *why, char text[LEDGER_TEXT_MAX])
{
	const Synod__Definition__Side *side = catalog_side(t->table, source_id);
	bool has_column =
		side && why->field >= 0 && (size_t)why->field < side->n_columns;

	snprintf(text, LEDGER_TEXT_MAX, "%s%.64s%s%.*s",
		 has_column ? "column " : "",
		 has_column ? side->columns[why->field] : "",
		 has_column ? ": " : "", (int)why->why.len,
		 (const char *)why->why.data);
}

static void count_beyond(struct ledger_turn *t, uint32_t source_id)
{
	struct key key = key_of_u32(KEY_UNREAD, source_id);

	key_u32(&key, t->table->table->id);
	write_number(t->w->kv, key_bytes(&key),
		     read_number(t->w->kv, key_bytes(&key)) + 1);
	(void)loss_raise(
		t->w,
		&(struct loss){.table_id = t->table->table->id,
			       .time_us = t->time_us},
		"unreadable rows or messages were skipped without a dead letter, "
		"because there are too many; "
		"correct them and send them again");
}

/* If a restarted load or another change reports the row again, its dead letter
 * is updated and keeps its ID. */
void unread_take(struct ledger_turn *t, uint32_t source_id,
		 const struct change *c)
{
	struct chain_key name =
		unread_key(source_id, t->table->table->id, c->key);
	uint64_t id = read_number(t->w->kv, chain_bytes(&name));
	const struct change_row bare = {.op = CHANGE_UNREAD,
					.table_id = t->table->table->id,
					.key = c->key};
	struct ledger_letter letter = {.index = t->w->index,
				       .ordinal = t->ordinal,
				       .connection_id = source_id,
				       .table_id = t->table->table->id,
				       .time_us = t->time_us};
	struct change_unread why;

	if (change_why_unread(c, &why))
		return;
	if (!id && t->l->figures.n_unread >= LIMIT_UNREAD) {
		count_beyond(t, source_id);
		return;
	}
	if (id)
		letter_remove(t->l, t->w->kv, id);
	else
		count_unread(t, true);
	letter.id = id ? id : ++t->m->counts.last_letter_id;
	letter.code = why.code;
	say_why(t, source_id, &why, letter.text);
	t->m->image.len = 0;
	change_encode(&t->m->image, &bare);
	letter.change =
		why.message.len ? c->whole : value_buf_view(&t->m->image);
	letter_put(t->l, t->w->kv, &letter);
	write_number(t->w->kv, chain_bytes(&name), letter.id);
	t->l->unread = (struct ledger_unread){letter.table_id, why.field};
}

/* -- ending their dead letters --------------------------------------------- */
bool unread_end(struct ledger_turn *t, uint32_t connection_id,
		uint32_t table_id, struct bytes key)
{
	struct chain_key name = unread_key(connection_id, table_id, key);
	uint64_t id = t->l->figures.n_unread
			      ? read_number(t->w->kv, chain_bytes(&name))
			      : 0;

	if (!id)
		return false;
	letter_remove(t->l, t->w->kv, id);
	write_number(t->w->kv, chain_bytes(&name), 0);
	count_unread(t, false);
	return true;
}

static bool has_waiting_chain(const struct kv *kv, const struct chain_key *name)
{
	struct chain_key chain = *name;
	struct letter_chain c;

	chain.data[0] = KEY_CHAIN;
	return chain_read(kv, &chain, &c) && c.first_id;
}

/* Advances *at to the next unreadable row, and sets *id to its dead letter.
 * Start with a key prefix. */
static bool next_unread(const struct kv *kv, struct chain_key *at, uint64_t *id)
{
	struct bytes found, v;

	do {
		if (!kv->seek(kv->ctx, chain_bytes(at), true, &found, &v) ||
		    found.data[0] != KEY_UNREAD || found.len > CHAIN_KEY)
			return false;
		memcpy(at->data, found.data, found.len);
		at->len = found.len;
	} while (found.len < CHAIN_KEY);
	*id = get_u64(v.data);
	return true;
}

static void drop_unread(struct ledger_turn *t, const struct chain_key *name,
			uint64_t id)
{
	letter_remove(t->l, t->w->kv, id);
	t->w->kv->del(t->w->kv->ctx, chain_bytes(name));
	count_unread(t, false);
}

/* A dead letter that blocks other sides' changes survives the TRUNCATE, because
 * an operator must decide about those changes. */
void unread_emptied(struct ledger_turn *t, uint32_t source_id)
{
	uint32_t table_id = t->table->table->id;
	struct key from = key_of_u32(KEY_UNREAD, source_id);
	struct chain_key at = {.len = 0};
	uint64_t id;

	key_u32(&from, table_id);
	write_number(t->w->kv, key_bytes(&from), 0);
	memcpy(at.data, from.data, from.len);
	at.len = from.len;
	while (t->l->figures.n_unread && next_unread(t->w->kv, &at, &id) &&
	       chain_connection(&at) == source_id &&
	       chain_table(&at) == table_id)
		if (!has_waiting_chain(t->w->kv, &at))
			drop_unread(t, &at, id);
}

void unread_forget(struct ledger *l, const struct ledger_world *w)
{
	struct ledger_turn t = {.l = l, .m = l->memory, .w = w};
	struct chain_key at = {.data = {KEY_UNREAD}, .len = 1};
	uint64_t id;

	while (next_unread(w->kv, &at, &id)) {
		const struct catalog_table *table =
			catalog_current(w->catalog, chain_table(&at));

		if (!table)
			rekeyed_replace_letter(w, id);
		if (!table ||
		    !(table->sources & catalog_bit(chain_connection(&at))))
			drop_unread(&t, &at, id);
	}
}

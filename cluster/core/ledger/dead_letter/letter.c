/* Stores dead letters, the changes that a target has rejected. Each is keyed by
 * "q" and its ID, and is linked into its row's chain (chain.h). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/ledger/backfill/reread.h"
#include "cluster/core/ledger/cargo.h"
#include "cluster/core/ledger/dead_letter/chain.h"
#include "cluster/core/ledger/dead_letter/last.h"
#include "cluster/core/ledger/erasure/inner.h"
#include "cluster/core/ledger/internal.h"
#include "proto/codec.h"
#include "proto/level.h"

enum { RECORD_FORMAT = 1 };
/* What the keys and the chain of a dead letter take in the state. */
enum { LETTER_OVERHEAD_BYTES = 256 };

/* -- readers --------------------------------------------------------------- */
uint64_t letter_parked_at(const struct kv *kv, uint32_t connection_id,
			  uint32_t table_id, struct bytes key)
{
	struct chain_key name = chain_of(connection_id, table_id, key);
	struct letter_chain c;

	return chain_read(kv, &name, &c) && c.first_id ? c.first_index : 0;
}

void letter_read(uint64_t id, struct bytes record, struct ledger_letter *out)
{
	struct value_reader in = value_reader(record);

	CHECK(value_read_varint(&in) == RECORD_FORMAT);
	*out = (struct ledger_letter){.id = id};
	out->index = value_read_varint(&in);
	out->ordinal = (uint32_t)value_read_varint(&in);
	out->connection_id = (uint32_t)value_read_varint(&in);
	out->table_id = (uint32_t)value_read_varint(&in);
	out->behind_id = value_read_varint(&in);
	out->code = (int32_t)value_read_zigzag(&in);
	out->time_us = value_read_zigzag(&in);
	struct bytes text = value_read_bytes(&in);
	CHECK(text.len < sizeof(out->text));
	if (text.len)
		memcpy(out->text, text.data, text.len);
	out->change = value_read_bytes(&in);
	if (in.at != in.end)
		out->origin = value_read_bytes(&in);
	if (in.at != in.end)
		out->revision = (uint32_t)value_read_varint(&in);
	CHECK(!in.is_bad && in.at == in.end);
	out->key = image_decode(out->change).key;
}

void letter_get(const struct kv *kv, uint64_t id, struct ledger_letter *out)
{
	struct bytes value;

	CHECK(key_get(kv, key_of_u64(KEY_LETTER, id), &value));
	letter_read(id, value, out);
}

bool letter_find(const struct kv *kv, uint64_t id, struct value_buf *buf,
		 struct ledger_letter *out)
{
	struct bytes value;

	if (!key_get(kv, key_of_u64(KEY_LETTER, id), &value))
		return false;
	value_buf_set(buf, value);
	letter_read(id, value_buf_view(buf), out);
	return true;
}

bool ledger_next_letter(const struct kv *kv, uint64_t from,
			struct ledger_letter *out)
{
	struct key key = key_of_u64(KEY_LETTER, from);
	struct bytes value;

	if (!key_seek(kv, &key, false, key.len, &value))
		return false;
	letter_read(get_u64_be(key.data + 1), value, out);
	return true;
}

bool ledger_letter_waits(const struct kv *kv, const struct ledger_letter *l,
			 int64_t now_us)
{
	const int64_t most_us = (int64_t)LEDGER_WAITS_S * 1000000;
	struct ledger_letter first;

	if (l->behind_id == 0)
		return l->code == ERR_NOTFOUND && now_us - l->time_us < most_us;
	return ledger_next_letter(kv, l->behind_id, &first) &&
	       first.id == l->behind_id && first.code == ERR_NOTFOUND &&
	       now_us - first.time_us < most_us;
}

/* -- a letter comes in ----------------------------------------------------- */
void letter_put(struct ledger *l, const struct kv *kv,
		const struct ledger_letter *letter)
{
	struct value_buf *buf = &l->memory->record;

	buf->len = 0;
	value_buf_varint(buf, RECORD_FORMAT);
	value_buf_varint(buf, letter->index);
	value_buf_varint(buf, letter->ordinal);
	value_buf_varint(buf, letter->connection_id);
	value_buf_varint(buf, letter->table_id);
	value_buf_varint(buf, letter->behind_id);
	value_buf_zigzag(buf, letter->code);
	value_buf_zigzag(buf, letter->time_us);
	value_buf_bytes(buf, (struct bytes){(const uint8_t *)letter->text,
					    strlen(letter->text)});
	value_buf_bytes(buf, letter->change);
	if (letter->origin.len || letter->revision)
		value_buf_bytes(buf, letter->origin);
	if (letter->revision)
		value_buf_varint(buf, letter->revision);
	key_put(kv, key_of_u64(KEY_LETTER, letter->id), value_buf_view(buf));
	l->figures.n_letters++;
	l->memory->counts.letter_bytes +=
		buf->len +
		ledger_cargo_of_letter(letter->change, letter->origin);
}

void letter_remove(struct ledger *l, const struct kv *kv, uint64_t id)
{
	struct key key = key_of_u64(KEY_LETTER, id);
	struct ledger_letter letter;
	struct bytes v;

	CHECK(key_get(kv, key, &v));
	letter_read(id, v, &letter);
	l->memory->counts.letter_bytes -=
		v.len + ledger_cargo_of_letter(letter.change, letter.origin);
	l->figures.n_letters--;
	key_del(kv, key);
}

static void put_letter(struct ledger *l, const struct kv *kv, uint64_t id,
		       uint64_t behind_id, const Synod__Command__DeadLetter *c)
{
	const struct change change = image_decode(codec_bytes(c->change));
	struct ledger_letter letter = {
		.id = id,
		.index = c->index,
		.ordinal = c->ordinal,
		.connection_id = task_connection(c->task_id),
		.table_id = change.table_id,
		.behind_id = behind_id,
		.code = c->code,
		.time_us = c->time_us,
		.change = change.whole,
		.origin = codec_bytes(c->origin),
		.revision = c->revision,
	};
	snprintf(letter.text, sizeof(letter.text), "%s", c->text);
	letter_put(l, kv, &letter);
}

static struct key key_of_letter_limit(void)
{
	struct key key = key_table(KEY_QUOTA);

	key.data[key.len++] = KEY_LETTER;
	return key;
}

uint64_t ledger_letter_limit(const struct kv *kv)
{
	struct bytes value;

	if (!key_get(kv, key_of_letter_limit(), &value))
		return LIMIT_LETTERS_BYTES;
	CHECK(value.len == 8);
	return get_u64(value.data);
}

void ledger_set_letter_limit(const struct kv *kv, uint64_t bytes)
{
	uint8_t value[8];

	put_u64(value, bytes);
	if (bytes < LIMIT_LETTERS_BYTES)
		key_put(kv, key_of_letter_limit(),
			(struct bytes){value, sizeof value});
	else
		key_del(kv, key_of_letter_limit());
}

/* Limits the queue's size too, because a count alone would not bound memory.
 * One dead letter may exceed a small state's share, so that any row fits. */
static bool fits_limits(const struct ledger *l, const struct kv *kv,
			uint64_t len, uint64_t factor)
{
	const uint64_t n = l->figures.n_letters;
	const uint64_t bytes = l->memory->counts.letter_bytes;
	const uint64_t share = ledger_letter_limit(kv);

	return n < factor * LIMIT_LETTERS &&
	       bytes + len < factor * LIMIT_LETTERS_BYTES &&
	       (share == LIMIT_LETTERS_BYTES ||
		bytes + n * LETTER_OVERHEAD_BYTES < factor * share);
}

/* Returns true if a one-way replay of the task is at `index` or later. One
 * chain of each entry is enough to tell a replay from a discard. */
static bool has_replay_from(const struct kv *kv, uint32_t task_id,
			    uint64_t index)
{
	for (;; index++) {
		struct chain_key key = {0};
		struct letter_chain c;

		if (!chain_passed(kv, task_id, UINT64_MAX, &index, &key))
			return false;
		if (chain_read(kv, &key, &c) && c.replay_at == index)
			return true;
	}
}

/* A full queue must accept what lets it empty. A correction at the source has
 * to join its chain before the chain is replayed, and a one-way chain is
 * deleted only after the task has passed all changes before its replay. */
static bool has_room_for_letter(const struct ledger *l,
				const struct ledger_world *w,
				const Synod__Command__DeadLetter *c,
				const struct letter_chain *chain)
{
	const struct bytes whole = codec_bytes(c->change);
	const struct bytes origin = codec_bytes(c->origin);
	const uint64_t len =
		whole.len + origin.len + ledger_cargo_of_letter(whole, origin);

	if (fits_limits(l, w->kv, len, 1))
		return true;
	if (w->level < LEVEL_DLQ_RESERVE)
		return false;
	/* A replay that is rejected again replaces the chain. */
	if (c->index == chain->replay_at || c->index == chain->stubs_upto)
		return true;
	return fits_limits(l, w->kv, len, LIMIT_LETTERS_RESERVE_FACTOR) &&
	       (chain->first_id ||
		has_replay_from(w->kv, c->task_id, c->index));
}

/* A dead letter must come from the task's current owner, belong to its sync,
 * and arrive before the target has passed its entry. A late one would park a
 * row that has been written meanwhile. For the same reason, restarting the task
 * invalidates its outstanding proposals. */
static bool is_letter_valid(const struct ledger *l,
			    const struct ledger_world *w,
			    const Synod__Command__DeadLetter *c,
			    struct change *change)
{
	struct bytes whole = codec_bytes(c->change);
	struct bytes existing = codec_bytes(c->existing);
	struct bytes origin = codec_bytes(c->origin);
	const struct task *task = tasks_find(w->tasks, c->task_id);
	struct origin_reader reader;
	struct origin_kept kept;

	if (task_kind(c->task_id) != TASK_APPLY || !task || task->epoch == 0 ||
	    task->epoch != c->epoch || task->begun_index != c->begun_index ||
	    c->index > w->index || change_decode(whole, change) ||
	    !origin_read_kept(&reader, origin, &kept) ||
	    !ledger_cargo_is_there(w->kv, existing))
		return false;
	const struct catalog_table *table =
		catalog_table(w->catalog, change->table_id);
	const uint64_t seen = memory_seen(l->memory, c->task_id);

	return table && table->sync->id == task_sync(c->task_id) &&
	       c->index > holds_position(w->tasks, c->task_id, change->table_id,
					 seen > task->upto ? seen : task->upto);
}

/* Records that only some of the entry's writes to the row may have been
 * applied. */
static void mark_row_uncertain(struct ledger *l, const struct ledger_world *w,
			       const Synod__Command__DeadLetter *letter,
			       const struct change *c)
{
	struct ledger_turn t = {.l = l, .m = l->memory, .w = w};

	t.table = catalog_table(w->catalog, c->table_id);
	if (!t.table->is_two_way || !t.table->is_current)
		return;
	struct ledger_row *r = verdict_load(&t, c->key);
	if (!r->is_known || !r->is_stored)
		return;
	row_mark_uncertain(r, task_connection(letter->task_id), letter->index,
			   letter->ordinal);
	turn_save(&t, r);
}

/* Adds the dead letter to the chain. Returns the ID of the one that blocks it,
 * which is the first of the chain, or 0. */
static uint64_t join_chain(struct letter_chain *c, uint64_t id,
			   const Synod__Command__DeadLetter *letter)
{
	uint64_t behind_id = c->first_id;

	if (c->replay_at && letter->index >= c->replay_at) {
		behind_id = c->again_id;
		if (c->again_id && (c->again_index < letter->index ||
				    (c->again_index == letter->index &&
				     c->again_ordinal < letter->ordinal)))
			return behind_id;
		c->again_id = id;
		c->again_index = letter->index;
		c->again_ordinal = letter->ordinal;
	} else if (c->first_id == 0 || letter->index < c->first_index) {
		c->first_index = letter->index;
		c->first_id = c->first_id ? c->first_id : id;
	}
	return behind_id;
}

static bool dead_letter(struct ledger *l, const struct ledger_world *w,
			const Synod__Command__DeadLetter *c)
{
	struct letter_chain chain = {0};
	struct change change;

	if (!is_letter_valid(l, w, c, &change))
		return false;
	struct ledger_place place = {
		.connection_id = task_connection(c->task_id),
		.table_id = change.table_id,
		.key = change.key,
		.index = c->index,
		.ordinal = c->ordinal,
	};
	enum ledger_parking parking = ledger_parking(w->kv, &place);
	/* A change with no error of its own is queued only while its key is
	 * parked. Otherwise the task can apply it. */
	bool is_follower = c->code == 0 && c->text[0] == 0;
	if (parking == PARKING_TAKEN ||
	    (is_follower && parking != PARKING_WAITS))
		return false;
	struct chain_key key =
		chain_of(place.connection_id, place.table_id, place.key);
	struct chain_key link = chain_link(&key, c->index, c->ordinal);
	chain_read(w->kv, &key, &chain);
	if (!has_room_for_letter(l, w, c, &chain))
		return false;
	bool is_first = chain.first_id == 0;
	uint64_t first_index = chain.first_index;
	uint64_t id = ++l->memory->counts.last_letter_id;
	put_letter(l, w->kv, id, join_chain(&chain, id, c), c);
	chain_link_write(w->kv, &link, id);
	chain_write(w->kv, &key, &chain);
	l->figures.n_parked_keys += is_first;
	if (l->memory->has_erasures && erasure_take_letter(l, w, c))
		return true;
	if (chain.first_index != first_index) /* it is now the first */
		mark_row_uncertain(l, w, c, &change);
	if (w->level >= LEVEL_COMPLETE_LOG &&
	    ledger_is_placeholder(change.whole) &&
	    catalog_current(w->catalog, change.table_id))
		reread_request(w, change.table_id, change.key,
			       catalog_bit(place.connection_id));
	if (c->code == ERR_SCHEMA)
		paused_late(l, w, change.table_id);
	if (c->existing.len) {
		clash_take(l, w, c);
		refuge_take(l, w, c);
	}
	return true;
}

bool ledger_dead_letter(struct ledger *l, const struct ledger_world *w,
			const Synod__Command__DeadLetter *c)
{
	turn_begin(l, w);
	bool is_taken = dead_letter(l, w, c);
	turn_end(l, w);
	return is_taken;
}

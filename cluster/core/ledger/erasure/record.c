/* The records of erasures, and the purges and events that follow from them. */
#include <stdlib.h>

#include "base/bytes.h"
#include "cluster/core/ledger/erasure/inner.h"
#include "cluster/core/storage/purge.h"
#include "proto/codec.h"
#include "proto/level.h"
#include "proto/unpack.h"

/* A source that keeps writing an erased row must cause neither a flood of
 * events nor, after the first few, one purge after another. */
#define REPEAT_US (INT64_C(3600) * 1000 * 1000)
enum { PROMPT_PURGES = 100 };

bool erasure_seek(const struct kv *kv, enum erasure_letter letter, uint64_t *id,
		  struct bytes *value)
{
	struct key at = erasure_key(letter, *id);

	if (!key_seek(kv, &at, true, ERASURE_KEY_BYTES, value) ||
	    at.data[1] != letter)
		return false;
	*id = get_u64_be(at.data + 2);
	return true;
}

void erasure_put_message(const struct kv *kv, struct key key,
			 const ProtobufCMessage *message)
{
	const size_t len = protobuf_c_message_get_packed_size(message);
	uint8_t *packed = mem_alloc(len + 1);

	protobuf_c_message_pack(message, packed);
	key_put(kv, key, (struct bytes){packed, len});
	free(packed);
}

uint64_t erasure_last_index(const struct kv *kv)
{
	struct bytes v;

	return key_get(kv, erasure_key(ERASURE_LAST, 0), &v) ? get_u64(v.data)
							     : 0;
}

Synod__Command__ErasureRecord *erasure_get(const struct kv *kv, uint64_t id,
					   struct arena *arena)
{
	struct bytes v;

	if (!key_get(kv, erasure_key(ERASURE_RECORD, id), &v))
		return NULL;
	return unpack_into(arena, &synod__command__erasure_record__descriptor,
			   v);
}

Synod__Command__ErasureRecord *erasure_next(const struct kv *kv, uint64_t after,
					    struct arena *arena)
{
	struct bytes v;

	return erasure_seek(kv, ERASURE_RECORD, &after, &v)
		       ? erasure_get(kv, after, arena)
		       : NULL;
}

void erasure_save(const struct kv *kv, const Synod__Command__ErasureRecord *r)
{
	erasure_put_message(kv, erasure_key(ERASURE_RECORD, r->id), &r->base);
}

struct bytes erasure_receipt(const struct kv *kv, uint64_t id)
{
	struct bytes v;

	return key_get(kv, erasure_key(ERASURE_RECEIPT, id), &v)
		       ? v
		       : (struct bytes){0};
}

void erasure_changes(const Synod__Command__Erasure *in, struct value_buf *out)
{
	struct change_writer w;

	change_writer_init(&w);
	change_begin(&w, TXN_LOCAL, in->time_us);
	for (size_t i = 0; i < in->n_rows; i++)
		change_add(&w, &(struct change_row){
				       .op = CHANGE_DELETE,
				       .table_id = in->rows[i]->table_id,
				       .key = codec_bytes(in->rows[i]->key),
				       .is_erasure = true});
	change_end(&w);
	if (w.buf.len)
		value_buf_put(out, w.buf.data, w.buf.len);
	change_writer_free(&w);
}

/* -- later entries --------------------------------------------------------- */
void erasure_extend_purge(const struct ledger_world *w,
			  Synod__Command__ErasureRecord *r)
{
	if (r->purge_index)
		purge_withdraw(w->kv, r->purge_index, r->due_us);
	r->purge_index = w->index;
	purge_request(w->kv, r->purge_index, r->due_us);
}

/* A deadline that has not passed is kept, because postponing it each time might
 * prevent the purge forever. */
void erasure_purge_again(const struct ledger_world *w,
			 Synod__Command__ErasureRecord *r, int64_t now_us)
{
	if (r->purge_index == w->index)
		return;
	if (now_us > r->due_us) {
		const bool is_slowed = ++r->n_purges > PROMPT_PURGES &&
				       r->within_us < REPEAT_US;

		r->due_us = now_us + (is_slowed ? REPEAT_US : r->within_us);
		r->purge_index = 0;
	}
	erasure_extend_purge(w, r);
}

void erasure_note_unlisted(const struct ledger_world *w, uint32_t table_id,
			   uint64_t id)
{
	uint8_t value[16];

	if (w->level < LEVEL_KEPT_ROWS)
		return;
	put_u64(value, id);
	put_u64(value + 8, w->index);
	key_put(w->kv, erasure_key(ERASURE_UNLISTED, table_id),
		(struct bytes){value, sizeof value});
}

uint64_t erasure_unlisted(const struct kv *kv, uint32_t table_id,
			  uint64_t since)
{
	struct bytes v;

	return key_get(kv, erasure_key(ERASURE_UNLISTED, table_id), &v) &&
			       get_u64(v.data + 8) > since
		       ? get_u64(v.data)
		       : 0;
}

static void push_news(const struct kv *kv, const struct erasure_news *n)
{
	struct value_buf buf = {0};

	value_buf_varint(&buf, n->id);
	value_buf_varint(&buf, n->table_id);
	value_buf_varint(&buf, n->connection_id);
	value_buf_zigzag(&buf, n->time_us);
	key_put(kv, erasure_key(ERASURE_NEWS, n->kind), value_buf_view(&buf));
	value_buf_free(&buf);
}

bool erasure_pop_news(const struct kv *kv, struct erasure_news *out)
{
	uint64_t kind = ERASURE_MENTIONED;
	struct bytes v;

	if (!erasure_seek(kv, ERASURE_NEWS, &kind, &v))
		return false;
	struct value_reader in = value_reader(v);

	out->kind = (enum erasure_sighting)kind;
	out->id = value_read_varint(&in);
	out->table_id = (uint32_t)value_read_varint(&in);
	out->connection_id = (uint32_t)value_read_varint(&in);
	out->time_us = value_read_zigzag(&in);
	key_del(kv, erasure_key(ERASURE_NEWS, kind));
	return true;
}

static bool is_power_of_ten(uint64_t n)
{
	while (n >= 10 && n % 10 == 0)
		n /= 10;
	return n == 1;
}

void erasure_note(const struct ledger_world *w, const struct erasure_news *n)
{
	struct arena arena;

	arena_init(&arena, ERASURE_ARENA_BYTES);
	Synod__Command__ErasureRecord *r = erasure_get(w->kv, n->id, &arena);

	CHECK(r);
	if (n->kind != ERASURE_REUSED)
		erasure_purge_again(w, r, n->time_us);
	else if (is_power_of_ten(++r->n_reused))
		push_news(w->kv, n);
	if (n->kind == ERASURE_PRESENT &&
	    (r->n_suppressed++ == 0 ||
	     n->time_us > r->reported_us + REPEAT_US)) {
		r->reported_us = n->time_us;
		push_news(w->kv, n);
	}
	erasure_save(w->kv, r);
	arena_free(&arena);
}

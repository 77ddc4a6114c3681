/*
 * A watch is stored as the three u64 of struct repair_watch, followed by the
 * sorted digests of the rows that are still watched.
 */
#include "cluster/core/ledger/resync/repair/watch.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/core/control/key.h"
#include "proto/codec.h"
#include "proto/level.h"

enum { WATCH_DIGEST_BYTES = 8, WATCH_HEAD_BYTES = 24, WATCH_KEY_BYTES = 5 };

static struct key watch_key(uint32_t table_id)
{
	return key_of_u32(KEY_REPAIR_WATCH, table_id);
}

static int by_watch_digest(const void *a, const void *b)
{
	return memcmp(a, b, WATCH_DIGEST_BYTES);
}

void repair_watch_name(struct value_buf *digests, struct bytes key)
{
	uint8_t digest[WATCH_DIGEST_BYTES];

	put_u64_be(digest, digest64(key.data, key.len));
	value_buf_put(digests, digest, sizeof digest);
}

/* Returns the row's offset in the record, or 0 if it is not watched. */
static size_t find_watched(struct bytes record, struct bytes key)
{
	uint8_t digest[WATCH_DIGEST_BYTES];

	put_u64_be(digest, digest64(key.data, key.len));
	const uint8_t *found =
		bsearch(digest, record.data + WATCH_HEAD_BYTES,
			(record.len - WATCH_HEAD_BYTES) / sizeof digest,
			sizeof digest, by_watch_digest);

	return found ? (size_t)(found - record.data) : 0;
}

struct repair_watch repair_watch_read(const struct kv *kv, uint32_t table_id)
{
	struct bytes record;

	if (!key_get(kv, watch_key(table_id), &record))
		return (struct repair_watch){0};
	return (struct repair_watch){get_u64(record.data),
				     get_u64(record.data + 8),
				     get_u64(record.data + 16)};
}

bool repair_watch_open(const struct ledger_world *w,
		       const Synod__Command__Repair *c)
{
	const struct bytes digests = codec_bytes(c->digests);
	uint8_t head[WATCH_HEAD_BYTES] = {0};
	struct value_buf buf = {0};

	if (digests.len % WATCH_DIGEST_BYTES)
		return false;
	put_u64(head, w->index);
	put_u64(head + 16, c->token);
	value_buf_put(&buf, head, sizeof head);
	value_buf_put(&buf, digests.data, digests.len);
	qsort(buf.data + sizeof head, digests.len / WATCH_DIGEST_BYTES,
	      WATCH_DIGEST_BYTES, by_watch_digest);
	key_put(w->kv, watch_key(c->table_id), value_buf_view(&buf));
	value_buf_free(&buf);
	return true;
}

void repair_watch_close(const struct kv *kv, uint32_t table_id)
{
	struct bytes record;

	if (key_get(kv, watch_key(table_id), &record))
		key_del(kv, watch_key(table_id));
}

bool repair_watch_enter(const struct ledger_world *w,
			const Synod__Command__Repair *c)
{
	struct value_buf buf = {0};
	struct bytes record;

	if (!key_get(w->kv, watch_key(c->table_id), &record) ||
	    get_u64(record.data) != c->watch_index)
		return false;
	value_buf_set(&buf, record);
	put_u64(buf.data + 8, w->index);
	put_u64(buf.data + 16, c->token);
	key_put(w->kv, watch_key(c->table_id), value_buf_view(&buf));
	value_buf_free(&buf);
	return true;
}

bool repair_watch_has(const struct kv *kv, uint32_t table_id, struct bytes key)
{
	struct bytes record;

	return key_get(kv, watch_key(table_id), &record) &&
	       find_watched(record, key);
}

/* -- changes --------------------------------------------------------------- */
/* A watch from which the rows that an entry changes are being removed. */
struct watch_pass {
	uint32_t table_id;
	struct value_buf record;
};

static void drop_watched(struct value_buf *record, struct bytes key)
{
	size_t at;

	while ((at = find_watched(value_buf_view(record), key))) {
		record->len -= WATCH_DIGEST_BYTES;
		memmove(record->data + at,
			record->data + at + WATCH_DIGEST_BYTES,
			record->len - at);
	}
}

/* A change without a key (TRUNCATE, a span) may concern any row. */
static void pass_change(struct watch_pass *p, const struct change *c)
{
	if (c->table_id != p->table_id)
		return;
	if (c->key.len == 0)
		p->record.len = WATCH_HEAD_BYTES;
	else
		drop_watched(&p->record, c->key);
	if (change_other_key(c).len)
		drop_watched(&p->record, change_other_key(c));
}

static void pass_batch(struct watch_pass *p, struct bytes changes)
{
	struct change_reader r;
	struct change_txn txn;
	struct change c;

	change_reader_init(&r, changes);
	while (change_next_txn(&r, &txn) > 0)
		while (change_next(&r, &c) > 0)
			pass_change(p, &c);
}

static void pass_image(void *ctx, struct bytes image)
{
	struct change c;

	if (image.len && change_decode(image, &c) == 0)
		pass_change(ctx, &c);
}

static void pass_outcome(struct watch_pass *p, struct bytes outcome)
{
	outcome_images(outcome, pass_image, p);
}

static void pass_watches(const struct ledger_world *w, struct bytes changes,
			 void (*pass)(struct watch_pass *, struct bytes))
{
	struct key at = key_table(KEY_REPAIR_WATCH);
	struct watch_pass p = {0};
	struct bytes record;

	if (w->level < LEVEL_RECONCILE || changes.len == 0)
		return;
	while (key_next(w->kv, &at, WATCH_KEY_BYTES, &record)) {
		if (get_u64(record.data + 8) == w->index)
			continue;
		p.table_id = key_id(&at);
		value_buf_set(&p.record, record);
		pass(&p, changes);
		if (p.record.len != record.len)
			key_put(w->kv, at, value_buf_view(&p.record));
	}
	value_buf_free(&p.record);
}

void repair_watch_batch(const struct ledger_world *w, struct bytes changes)
{
	pass_watches(w, changes, pass_batch);
}

void repair_watch_outcome(const struct ledger_world *w, struct bytes outcome)
{
	pass_watches(w, outcome, pass_outcome);
}

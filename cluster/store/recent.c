/* Records follow each other in a ring, and the newest overwrites the oldest.
 * Each key has one slot, which names the last record of any key of that slot.
 * A record that waits is always named by its slot, and is never overwritten. */
#include "cluster/store/recent.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "base/endian.h"

enum {
	SLOTS = 1 << 18,
	/* A record begins with the lengths of key and value, and whether it
	 * says that its key is gone. */
	AT_VALUE_LEN = 2,
	AT_IS_GONE = 4,
	HEAD_BYTES = 5,
	/* What was lent stays while the rest of the ring is written. */
	AGE_MAX = RECENT_BYTES / 8 * 7,
	WAITING_BYTES_MAX = RECENT_BYTES / 2,
	/* A slot: a place; whether the record waits; bits of the key's digest,
	 * which spare most looks into the ring. */
	PLACE_BITS = 55
};
#define PLACE_MASK ((UINT64_C(1) << PLACE_BITS) - 1)
#define WAITS (UINT64_C(1) << PLACE_BITS)
#define TAG_MASK (~(PLACE_MASK | WAITS))

struct waiter {
	uint64_t front, back; /* the first bytes of its key, as numbers */
	uint32_t slot;
};

/* Those whose keys begin with one byte: a walk of one table leaves the writes
 * of the others waiting. */
struct queue {
	struct waiter *list;
	size_t n, cap;
	uint64_t front_min, front_max;
};

struct recent_entries {
	struct kv store;
	/* Bytes that were ever put, from one round on: 0 is always too old. */
	uint64_t end, flushed_end;
	struct queue queues[UINT8_MAX + 1];
	uint64_t slots[SLOTS];
	/* A record that begins at the end of the ring is not cut. */
	uint8_t ring[RECENT_BYTES + HEAD_BYTES + RECENT_RECORD_BYTES_MAX];
};

struct recent_record {
	struct bytes key, value;
	bool is_gone;
};

struct recent_entries *recent_new(void)
{
	struct recent_entries *r = mem_zero(1, sizeof *r);

	r->end = r->flushed_end = RECENT_BYTES;
	return r;
}

void recent_free(struct recent_entries *r)
{
	for (size_t i = 0; r && i <= UINT8_MAX; i++)
		free(r->queues[i].list);
	free(r);
}

static struct recent_record record_at(const struct recent_entries *r,
				      uint64_t slot)
{
	const uint8_t *at = r->ring + (slot & PLACE_MASK) % RECENT_BYTES;
	const struct bytes key = {at + HEAD_BYTES, get_u16(at)};

	return (struct recent_record){
		key,
		{key.data + key.len, get_u16(at + AT_VALUE_LEN)},
		at[AT_IS_GONE]};
}

static bool names_key(const struct recent_entries *r, uint64_t digest,
		      struct bytes key)
{
	const uint64_t slot = r->slots[digest % SLOTS];

	return ((slot ^ digest) & TAG_MASK) == 0 &&
	       r->end - (slot & PLACE_MASK) <= AGE_MAX &&
	       bytes_compare(record_at(r, slot).key, key) == 0;
}

/* -- to the store ---------------------------------------------------------- */
static void write_slot(struct recent_entries *r, size_t slot)
{
	if (!(r->slots[slot] & WAITS))
		return;
	const struct recent_record record = record_at(r, r->slots[slot]);

	r->slots[slot] &= ~WAITS;
	if (record.is_gone)
		r->store.del(r->store.ctx, record.key);
	else
		r->store.put(r->store.ctx, record.key, record.value);
}

static struct waiter waiter_of(struct bytes key, uint32_t slot)
{
	uint8_t first[16] = {0};

	if (key.len)
		memcpy(first, key.data,
		       key.len < sizeof first ? key.len : sizeof first);
	return (struct waiter){get_u64_be(first), get_u64_be(first + 8), slot};
}

static int compare_waiters(const void *a, const void *b)
{
	const struct waiter *x = a, *y = b;

	if (x->front != y->front)
		return x->front < y->front ? -1 : 1;
	return (x->back > y->back) - (x->back < y->back);
}

static void write_queue(struct recent_entries *r, struct queue *q)
{
	if (q->n > 1)
		qsort(q->list, q->n, sizeof *q->list, compare_waiters);
	for (size_t i = 0; i < q->n; i++)
		write_slot(r, q->list[i].slot);
	q->n = 0;
}

void recent_flush(struct recent_entries *r)
{
	for (size_t i = 0; i <= UINT8_MAX; i++)
		write_queue(r, &r->queues[i]);
	r->flushed_end = r->end;
}

/* -- the kv ---------------------------------------------------------------- */
static void enqueue(struct recent_entries *r, struct bytes key, uint32_t slot)
{
	const struct waiter w = waiter_of(key, slot);
	struct queue *q = &r->queues[key.data[0]];

	if (q->n == q->cap) {
		q->cap = 2 * q->cap + 16;
		q->list = mem_grow(q->list, q->cap * sizeof *q->list);
	}
	if (q->n == 0 || w.front < q->front_min)
		q->front_min = w.front;
	if (q->n == 0 || w.front > q->front_max)
		q->front_max = w.front;
	q->list[q->n++] = w;
}

static void take_record(struct recent_entries *r,
			const struct recent_record *record)
{
	const struct bytes key = record->key, value = record->value;
	const uint64_t digest = digest64(key.data, key.len);
	const uint32_t slot = digest % SLOTS;
	uint8_t *at = r->ring + r->end % RECENT_BYTES;

	CHECK(key.len > 0 && r->end <= PLACE_MASK);
	put_u16(at, (uint16_t)key.len);
	put_u16(at + AT_VALUE_LEN, (uint16_t)value.len);
	at[AT_IS_GONE] = record->is_gone;
	memcpy(at + HEAD_BYTES, key.data, key.len);
	if (value.len)
		memcpy(at + HEAD_BYTES + key.len, value.data, value.len);
	if (!(r->slots[slot] & WAITS) || !names_key(r, digest, key)) {
		enqueue(r, key, slot);
		write_slot(r, slot);
	}
	r->slots[slot] = (digest & TAG_MASK) | WAITS | r->end;
	r->end += HEAD_BYTES + key.len + value.len;
	if (r->end - r->flushed_end > WAITING_BYTES_MAX)
		recent_flush(r);
}

static void recent_put(void *ctx, struct bytes key, struct bytes value)
{
	struct recent_entries *r = ctx;

	if (key.len + value.len <= RECENT_RECORD_BYTES_MAX) {
		take_record(r, &(struct recent_record){key, value, false});
		return;
	}
	const uint64_t digest = digest64(key.data, key.len);

	if (names_key(r, digest, key))
		r->slots[digest % SLOTS] = 0;
	r->store.put(r->store.ctx, key, value);
}

static void recent_del(void *ctx, struct bytes key)
{
	take_record(ctx, &(struct recent_record){.key = key, .is_gone = true});
}

static bool recent_get(void *ctx, struct bytes key, struct bytes *value)
{
	const struct recent_entries *r = ctx;
	const uint64_t digest = digest64(key.data, key.len);

	if (!names_key(r, digest, key))
		return r->store.get(r->store.ctx, key, value);
	const struct recent_record record =
		record_at(r, r->slots[digest % SLOTS]);

	if (!record.is_gone)
		*value = record.value;
	return !record.is_gone;
}

/* The store's answer counts when nothing waits between the question and it. */
static bool recent_seek(void *ctx, struct bytes from, bool after,
			struct bytes *key, struct bytes *value)
{
	struct recent_entries *r = ctx;
	const uint64_t low = waiter_of(from, 0).front;

	for (;;) {
		struct bytes found, held;
		const bool is_found =
			r->store.seek(r->store.ctx, from, after, &found, &held);
		const uint64_t high =
			is_found ? waiter_of(found, 0).front : UINT64_MAX;
		struct queue *q = &r->queues[low >> 56];
		const struct queue *last = &r->queues[high >> 56];

		while (q <= last &&
		       (!q->n || q->front_max < low || q->front_min > high))
			q++;
		if (q <= last) {
			write_queue(r, q);
			continue;
		}
		if (is_found) {
			*key = found;
			*value = held;
		}
		return is_found;
	}
}

struct kv recent_over(struct recent_entries *r, const struct kv *store)
{
	r->store = *store;
	return (struct kv){r, recent_get, recent_put, recent_del, recent_seek};
}

#include "cluster/core/delivery/key_set.h"

#include "base/digest.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/row/row.h"

enum {
	/* The letter, the table and the generation; then one byte of form. */
	NAME_PREFIX_BYTES = 13,
	NAME_HEAD_BYTES = NAME_PREFIX_BYTES + 1,
	FORM_SHARED = 0x80,
	/* The lowest bits of a varint, which are in its first byte. */
	VARYING_BITS = 0x7f,
	/* What the store adds to a record, with its share of unused space. */
	RECORD_OVERHEAD_BYTES = 56,
	CACHE_SLOTS = 8192,
};

struct cache_slot {
	uint64_t name;
	uint8_t bitmap[KEY_SET_BITMAP_BYTES];
};

struct key_set_cache {
	struct cache_slot slots[CACHE_SLOTS];
};

struct key_set_cache *key_set_cache_new(void)
{
	return mem_zero(1, sizeof(struct key_set_cache));
}

uint64_t key_set_record_bytes(struct bytes name, struct bytes value)
{
	return RECORD_OVERHEAD_BYTES + name.len + value.len;
}

/* -- names ----------------------------------------------------------------- */
/* The offset of the integer that ends the key, after its type; 0: none does. */
static size_t find_varying_byte(struct bytes key)
{
	struct value_reader in = value_reader(key);
	struct value v = {0};
	size_t at = 0;

	while (in.at != in.end) {
		at = (size_t)(in.at - key.data) + 1;
		if (!value_read(&in, &v))
			return 0;
	}
	return v.state == VALUE_SET &&
			       (v.type == VALUE_INT64 || v.type == VALUE_UINT64)
		       ? at
		       : 0;
}

static struct key prefix_of(uint32_t table_id, uint64_t generation)
{
	struct key k = key_of_u32(KEY_INDEXED_ROW, table_id);

	key_u64(&k, generation);
	return k;
}

/* As for rows in flight, consecutive numbers get adjacent names, and a key that
 * is too long gets a digest. */
static struct bytes name_of(const struct key_index *x,
			    const struct key_set_record *c,
			    uint8_t out[LIMIT_KEY_BYTES])
{
	const struct key prefix = prefix_of(x->table_id, x->generation);
	struct row_key row;

	row_key_of(&row, x->table_id, value_buf_view(&c->base));
	size_t len = row.len - ROW_KEY_HEAD;

	memcpy(out, prefix.data, NAME_PREFIX_BYTES);
	if (NAME_HEAD_BYTES + len > LIMIT_KEY_BYTES) {
		out[NAME_PREFIX_BYTES] = ROW_KEY_DIGEST;
		key_digest(out + NAME_HEAD_BYTES, row.whole);
		len = 16;
	} else {
		memcpy(out + NAME_PREFIX_BYTES, row.data + ROW_KEY_HEAD - 1,
		       len + 1);
	}
	if (c->is_shared)
		out[NAME_PREFIX_BYTES] |= FORM_SHARED;
	return (struct bytes){out, NAME_HEAD_BYTES + len};
}

/* This is the row's key if the record's value is empty. */
static struct bytes tail_of(struct bytes name)
{
	return (struct bytes){name.data + NAME_HEAD_BYTES,
			      name.len - NAME_HEAD_BYTES};
}

static bool is_name_in(struct bytes name, uint32_t table_id)
{
	return name.len > NAME_HEAD_BYTES && name.data[0] == KEY_INDEXED_ROW &&
	       key_get_u32(name, 1) == table_id;
}

/* -- one record ------------------------------------------------------------ */
/* A shared record has its base and then its bitmap. */
static const uint8_t *bitmap_of(struct bytes record)
{
	CHECK(record.len > KEY_SET_BITMAP_BYTES);
	return record.data + record.len - KEY_SET_BITMAP_BYTES;
}

static bool has_bit(const uint8_t *bitmap, unsigned bit)
{
	return bitmap[bit / 8] & 1U << bit % 8;
}

/* In these three, `at` is find_varying_byte of the key. */
static unsigned bit_of(struct bytes key, size_t at)
{
	return at ? key.data[at] & VARYING_BITS : 0;
}

static bool is_loaded_for(const struct key_set_record *c, struct bytes key,
			  size_t at)
{
	const uint8_t *base = c->base.data;

	if (at == 0)
		return bytes_compare(value_buf_view(&c->base), key) == 0;
	return c->base.len == key.len && memcmp(base, key.data, at) == 0 &&
	       base[at] == (key.data[at] & ~VARYING_BITS) &&
	       memcmp(base + at + 1, key.data + at + 1, key.len - at - 1) == 0;
}

static void load_record(const struct kv *kv, const struct key_index *x,
			struct key_set_record *c, struct bytes key, size_t at)
{
	uint8_t buf[LIMIT_KEY_BYTES];
	struct bytes v;

	*c = (struct key_set_record){.base = c->base, .is_shared = at != 0};
	value_buf_set(&c->base, key);
	if (c->is_shared)
		c->base.data[at] &= (uint8_t)~VARYING_BITS;
	c->is_stored = kv->get(kv->ctx, name_of(x, c, buf), &v);
	if (c->is_stored && c->is_shared)
		memcpy(c->bitmap, bitmap_of(v), sizeof c->bitmap);
	else
		c->bitmap[0] = c->is_stored;
}

/* The record must be loaded again afterward. */
static void store_record(const struct kv *kv, struct key_index *x,
			 struct key_set_record *c)
{
	static const uint8_t empty[KEY_SET_BITMAP_BYTES];
	uint8_t buf[LIMIT_KEY_BYTES];

	if (!c->is_dirty)
		return;
	const struct bytes name = name_of(x, c, buf);

	if (c->is_shared)
		value_buf_put(&c->base, c->bitmap, sizeof c->bitmap);
	else if (bytes_compare(tail_of(name), value_buf_view(&c->base)) == 0)
		c->base.len = 0;
	const struct bytes v = value_buf_view(&c->base);

	if (memcmp(c->bitmap, empty, sizeof empty) != 0) {
		kv->put(kv->ctx, name, v);
		x->bytes += c->is_stored ? 0 : key_set_record_bytes(name, v);
	} else if (c->is_stored) {
		kv->del(kv->ctx, name);
		x->bytes -= key_set_record_bytes(name, v);
	}
}

static struct key_set_record *find_record(const struct kv *kv,
					  struct key_index *x,
					  struct key_set_cursor *c,
					  struct bytes key, size_t at)
{
	struct key_set_record *spare = NULL;

	for (size_t i = 0; i < KEY_SET_CACHED_RECORDS; i++) {
		if (is_loaded_for(&c->records[i], key, at))
			return &c->records[i];
		if (!c->records[i].is_dirty)
			spare = &c->records[i];
	}
	if (!spare)
		spare = &c->records[c->n_evicted++ % KEY_SET_CACHED_RECORDS];
	store_record(kv, x, spare);
	load_record(kv, x, spare, key, at);
	return spare;
}

/* Identifies the key's record among those of all tables and generations. */
static uint64_t digest_record(const struct key_index *x, struct bytes key,
			      size_t at)
{
	const uint64_t set[] = {x->table_id, x->generation,
				at ? key.data[at] ^ bit_of(key, at) : 0};
	const uint64_t seed = digest64(set, sizeof set);

	if (at == 0)
		return digest64_seed(key.data, key.len, seed);
	return digest64_seed(key.data + at + 1, key.len - at - 1,
			     digest64_seed(key.data, at, seed));
}

bool key_set_change(const struct kv *kv, struct key_index *x,
		    struct key_set_cursor *c, struct bytes key, bool is_member)
{
	if (key.len == 0)
		return false;
	const size_t at = find_varying_byte(key);
	const unsigned bit = bit_of(key, at);
	const uint64_t name = digest_record(x, key, at);
	struct cache_slot *slot =
		c->cache ? &c->cache->slots[name % CACHE_SLOTS] : NULL;

	if (is_member && slot && slot->name == name &&
	    has_bit(slot->bitmap, bit))
		return false;
	struct key_set_record *r = find_record(kv, x, c, key, at);
	const bool is_changed = has_bit(r->bitmap, bit) != is_member;

	if (is_changed) {
		CHECK(is_member || x->n_keys > 0);
		r->bitmap[bit / 8] ^= (uint8_t)(1U << bit % 8);
		r->is_dirty = true;
		x->n_keys = is_member ? x->n_keys + 1 : x->n_keys - 1;
	}
	if (slot) {
		slot->name = name;
		memcpy(slot->bitmap, r->bitmap, sizeof slot->bitmap);
	}
	return is_changed;
}

void key_set_flush(const struct kv *kv, struct key_index *x,
		   struct key_set_cursor *c)
{
	for (size_t i = 0; i < KEY_SET_CACHED_RECORDS; i++) {
		store_record(kv, x, &c->records[i]);
		value_buf_free(&c->records[i].base);
	}
	*c = (struct key_set_cursor){.cache = c->cache};
}

bool key_set_has(const struct kv *kv, const struct key_index *x,
		 struct bytes key)
{
	const size_t at = find_varying_byte(key);
	struct key_set_record c = {0};

	load_record(kv, x, &c, key, at);
	value_buf_free(&c.base);
	return has_bit(c.bitmap, bit_of(key, at));
}

/* -- all records ----------------------------------------------------------- */
void key_set_seek(struct key_index_walk *w, uint64_t generation)
{
	const struct key first = prefix_of(w->table_id, generation);

	memcpy(w->at, first.data, first.len);
	w->len = first.len;
}

static size_t take_shared(struct bytes record,
			  void (*take)(void *ctx, struct bytes key), void *ctx)
{
	const uint8_t *bitmap = bitmap_of(record);
	const struct bytes base = {record.data,
				   record.len - KEY_SET_BITMAP_BYTES};
	const size_t at = find_varying_byte(base);
	struct value_buf key = {0};
	size_t n = 0;

	CHECK(at > 0);
	value_buf_set(&key, base);
	for (unsigned bit = 0; bit <= VARYING_BITS; bit++) {
		if (!has_bit(bitmap, bit))
			continue;
		key.data[at] = (uint8_t)(base.data[at] | bit);
		take(ctx, value_buf_view(&key));
		n++;
	}
	value_buf_free(&key);
	CHECK(n > 0);
	return n;
}

size_t key_set_next(const struct kv *kv, struct key_index_walk *w,
		    void (*take)(void *ctx, struct bytes key), void *ctx)
{
	struct bytes name, v;

	if (!kv->seek(kv->ctx, (struct bytes){w->at, w->len}, true, &name,
		      &v) ||
	    !is_name_in(name, w->table_id))
		return 0;
	memcpy(w->at, name.data, name.len);
	w->len = name.len;
	if (name.data[NAME_PREFIX_BYTES] & FORM_SHARED)
		return take_shared(v, take, ctx);
	take(ctx, v.len ? v : tail_of(name));
	return 1;
}

uint64_t key_set_purge(const struct kv *kv, uint32_t table_id, uint64_t bound)
{
	const struct key first = key_of_u32(KEY_INDEXED_ROW, table_id);
	uint8_t copy[LIMIT_KEY_BYTES];
	struct bytes name, v;

	if (!kv->seek(kv->ctx, key_bytes(&first), false, &name, &v) ||
	    !is_name_in(name, table_id) ||
	    get_u64_be(name.data + first.len) >= bound)
		return 0;
	memcpy(copy, name.data, name.len);
	kv->del(kv->ctx, (struct bytes){copy, name.len});
	return key_set_record_bytes(name, v);
}

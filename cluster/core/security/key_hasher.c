#include "cluster/core/security/key_hasher.h"

#include <stdlib.h>

#include "cluster/core/control/key.h"
#include "cluster/core/security/key_hasher_order.h"

enum {
	/* The key of the digests, and whether it has a past. */
	RECORD_HEAD = SIPHASH_KEY_BYTES + 1,
	ALL = LIMIT_KEY_BYTES,
	SMALL_VALUE_BYTES = 2048,
	GROUP_BYTES = 8,
};

/* The first bytes of a key stay, because walks begin and end by them. Those up
 * to the end of its stem become a digest. What is behind the stem stays too, so
 * that the records of one row follow each other as before. */
struct cut {
	uint16_t n_kept, n_stem;
};

static const struct cut cuts[UINT8_MAX + 1] = {
	[KEY_ROW] = {6, ALL},          [KEY_BASE] = {6, ALL},
	[KEY_REGISTER] = {6, ALL},     [KEY_CONNECTOR_STATE] = {1, ALL},
	[KEY_CHAIN] = {9, 25},         [KEY_CHAIN_PASSED] = {17, ALL},
	[KEY_UNREAD] = {9, ALL},       [KEY_OPEN_CONFLICT] = {5, 13},
	[KEY_SEEN] = {1, ALL},         [KEY_SEEN_AT] = {9, ALL},
	[KEY_TAKEOVER] = {6, 22},      [KEY_CARGO] = {1, ALL},
	[KEY_CARGO_PIECE] = {1, ALL},  [KEY_CARGO_OF_RECORD] = {1, ALL},
	[KEY_VERIFIED_ROW] = {6, ALL}, [KEY_REPAIR_INDEX] = {9, ALL},
	[KEY_INDEXED_ROW] = {14, ALL}, [KEY_BACKFILL] = {6, ALL},
	[KEY_REREAD] = {6, ALL},       [KEY_BACKFILL_CELLS] = {6, ALL},
};

/* -- where a record stands ------------------------------------------------- */
static struct bytes stem_of(struct bytes key)
{
	if (key.len > cuts[key.data[0]].n_stem)
		key.len = cuts[key.data[0]].n_stem;
	return key;
}

/* It follows from the key alone, also of a record that is not there: a walk may
 * go on behind one that it has just deleted. */
static bool is_hidden(const struct key_hasher *v, struct bytes key)
{
	if (key.len == 0 || cuts[key.data[0]].n_kept == 0)
		return false;
	return !v->is_moving ||
	       bytes_compare(stem_of(key),
			     (struct bytes){v->front, v->front_len}) < 0;
}

/* Rows that are numbered one by one are written together. Each in a page of its
 * own, they would cost many times the writing. So those whose keys differ only
 * in the last byte stay neighbours, behind a digest of what they share. */
static bool is_grouped(uint8_t letter)
{
	return letter == KEY_ROW || letter == KEY_BASE ||
	       letter == KEY_REGISTER || letter == KEY_INDEXED_ROW ||
	       letter == KEY_BACKFILL_CELLS;
}

/* No key begins with that byte, so it is the digest of no record. */
static void group_digest(const struct key_hasher *v, struct bytes stem,
			 uint8_t out[SIPHASH_BYTES])
{
	uint8_t shared[LIMIT_KEY_BYTES];

	CHECK(stem.len <= sizeof shared);
	shared[0] = UINT8_MAX;
	memcpy(shared + 1, stem.data, stem.len - 1);
	siphash(v->key, shared, stem.len, out);
}

static void make_name(const struct key_hasher *v, struct bytes key,
		      struct key_hasher_name *out)
{
	const size_t n_kept = cuts[key.data[0]].n_kept;
	const struct bytes stem = stem_of(key);

	out->data[0] = KEY_KEY_HASHER;
	if (key.len <= n_kept) {
		memcpy(out->data + 1, key.data, key.len);
		out->len = 1 + key.len;
		return;
	}
	const size_t n_group = is_grouped(key.data[0]) ? GROUP_BYTES : 0;
	const size_t at = 1 + n_kept + n_group + SIPHASH_BYTES;
	uint8_t group[SIPHASH_BYTES];

	out->len = at + key.len - stem.len;
	CHECK(out->len <= sizeof out->data);
	memcpy(out->data + 1, key.data, n_kept);
	if (n_group) {
		group_digest(v, stem, group);
		memcpy(out->data + 1 + n_kept, group, n_group);
	}
	siphash(v->key, stem.data, stem.len, out->data + at - SIPHASH_BYTES);
	if (key.len > stem.len)
		memcpy(out->data + at, key.data + stem.len, key.len - stem.len);
}

static struct bytes copy_name(struct bytes key, struct key_hasher_name *out)
{
	CHECK(key.len <= sizeof out->data);
	memcpy(out->data, key.data, key.len);
	out->len = key.len;
	return (struct bytes){out->data, key.len};
}

/* It is lent until the next call. */
static struct bytes hidden_name(struct key_hasher *v, struct bytes key)
{
	if (key.len != v->last_key.len ||
	    memcmp(key.data, v->last_key.data, key.len) != 0)
		make_name(v, copy_name(key, &v->last_key), &v->last_name);
	return (struct bytes){v->last_name.data, v->last_name.len};
}

/* -- records behind the key hasher
 * ----------------------------------------------- */
static void split_stored(struct bytes stored, struct bytes *key,
			 struct bytes *value)
{
	CHECK(stored.len >= 2);
	const size_t len = get_u16(stored.data);

	CHECK(len > 0 && stored.len >= 2 + len);
	*key = (struct bytes){stored.data + 2, len};
	*value = (struct bytes){stored.data + 2 + len, stored.len - 2 - len};
}

static bool hidden_get(struct key_hasher *v, struct bytes key,
		       struct bytes *value)
{
	struct bytes stored, found;

	if (!v->under->get(v->under->ctx, hidden_name(v, key), &stored))
		return false;
	split_stored(stored, &found, value);
	/* Nobody can look for two keys with one digest. */
	CHECK(bytes_compare(found, key) == 0);
	return true;
}

static void hidden_put(struct key_hasher *v, struct bytes key,
		       struct bytes value)
{
	const size_t len = 2 + key.len + value.len;
	uint8_t small[SMALL_VALUE_BYTES];
	uint8_t *stored = len <= sizeof small ? small : mem_alloc(len);
	struct bytes old;

	put_u16(stored, (uint16_t)key.len);
	memcpy(stored + 2, key.data, key.len);
	if (value.len)
		memcpy(stored + 2 + key.len, value.data, value.len);
	key.data = stored + 2;
	if (key.data[0] == KEY_CONNECTOR_STATE && !hidden_get(v, key, &old))
		key_hasher_order_add(v, key);
	v->under->put(v->under->ctx, hidden_name(v, key),
		      (struct bytes){stored, len});
	if (stored != small)
		free(stored);
}

static void hidden_del(struct key_hasher *v, struct bytes key)
{
	struct key_hasher_name copy;
	struct bytes old;

	if (key.data[0] == KEY_CONNECTOR_STATE && hidden_get(v, key, &old)) {
		key = copy_name(key, &copy);
		key_hasher_order_remove(v, key);
	}
	v->under->del(v->under->ctx, hidden_name(v, key));
}

/* -- walks ----------------------------------------------------------------- */
struct hit {
	struct bytes key, value;
};

static bool seek_connector_state(struct key_hasher *v, struct bytes from,
				 bool after, struct hit *out)
{
	if (!key_hasher_order_seek(v, from, after, &out->key))
		return false;
	CHECK(hidden_get(v, out->key, &out->value));
	return true;
}

/* By a name in the store. It never stands amid the connector states. */
static bool seek_stored(struct key_hasher *v, struct bytes name, bool after,
			struct hit *out)
{
	struct bytes found, stored;

	if (!v->under->seek(v->under->ctx, name, after, &found, &stored) ||
	    found.data[0] != KEY_KEY_HASHER)
		return false;
	if (found.data[1] == KEY_CONNECTOR_STATE)
		return seek_connector_state(v, (struct bytes){0}, false, out);
	split_stored(stored, &out->key, &out->value);
	return true;
}

static bool seek_hidden(struct key_hasher *v, struct bytes from, bool after,
			struct hit *out)
{
	const uint8_t letter = from.len ? from.data[0] : 0;
	const uint8_t next[] = {KEY_KEY_HASHER, (uint8_t)(letter + 1)};

	if (is_hidden(v, from) && letter != KEY_CONNECTOR_STATE)
		return seek_stored(v, hidden_name(v, from), after, out);
	if (is_hidden(v, from) && seek_connector_state(v, from, after, out))
		return true;
	return letter < UINT8_MAX &&
	       seek_stored(v, (struct bytes){next, sizeof next}, false, out);
}

static bool seek_plain(const struct key_hasher *v, struct bytes from,
		       bool after, struct hit *out)
{
	static const uint8_t behind = KEY_KEY_HASHER + 1;
	const struct kv *kv = v->under;

	if (!kv->seek(kv->ctx, from, after, &out->key, &out->value))
		return false;
	return out->key.data[0] != KEY_KEY_HASHER ||
	       kv->seek(kv->ctx, (struct bytes){&behind, 1}, false, &out->key,
			&out->value);
}

/* Of one letter, those behind the key hasher come first. */
static bool seek_either(struct key_hasher *v, struct bytes from, bool after,
			struct hit *out)
{
	struct hit hidden, plain;
	const bool is_near = is_hidden(v, from);
	bool has_hidden = is_near && seek_hidden(v, from, after, &hidden);

	if (has_hidden && hidden.key.data[0] == from.data[0]) {
		*out = hidden;
		return true;
	}
	const bool has_plain = seek_plain(v, from, after, &plain);

	if (!is_near &&
	    !(has_plain && from.len && plain.key.data[0] == from.data[0]))
		has_hidden = seek_hidden(v, from, after, &hidden);
	if (has_hidden &&
	    (!has_plain || hidden.key.data[0] <= plain.key.data[0]))
		*out = hidden;
	else if (has_plain)
		*out = plain;
	return has_hidden || has_plain;
}

/* -- the kv ---------------------------------------------------------------- */
static bool key_hasher_get(void *ctx, struct bytes key, struct bytes *value)
{
	struct key_hasher *v = ctx;

	return is_hidden(v, key) ? hidden_get(v, key, value)
				 : v->under->get(v->under->ctx, key, value);
}

static void key_hasher_put(void *ctx, struct bytes key, struct bytes value)
{
	struct key_hasher *v = ctx;

	if (is_hidden(v, key))
		hidden_put(v, key, value);
	else
		v->under->put(v->under->ctx, key, value);
}

static void key_hasher_del(void *ctx, struct bytes key)
{
	struct key_hasher *v = ctx;

	if (is_hidden(v, key))
		hidden_del(v, key);
	else
		v->under->del(v->under->ctx, key);
}

static bool key_hasher_seek(void *ctx, struct bytes from, bool after,
			    struct bytes *key, struct bytes *value)
{
	struct hit hit = {0};

	if (!seek_either(ctx, from, after, &hit))
		return false;
	*key = hit.key;
	*value = hit.value;
	return true;
}

void key_hasher_load(struct key_hasher *v, const struct kv *kv)
{
	struct bytes record;

	v->is_on = key_get(kv, key_table(KEY_KEY_HASHER), &record);
	v->is_moving = false;
	v->has_past = false;
	v->last_key.len = 0;
	if (!v->is_on)
		return;
	CHECK(record.len >= RECORD_HEAD &&
	      record.len <= RECORD_HEAD + sizeof v->front);
	memcpy(v->key, record.data, sizeof v->key);
	v->has_past = record.data[sizeof v->key];
	v->front_len = record.len - RECORD_HEAD;
	memcpy(v->front, record.data + RECORD_HEAD, v->front_len);
	v->is_moving = v->front_len > 0;
}

const struct kv *key_hasher_over(struct key_hasher *v, const struct kv *under)
{
	v->under = under;
	if (!v->is_on || under->get == key_hasher_get)
		return under;
	v->kv = (struct kv){v, key_hasher_get, key_hasher_put, key_hasher_del,
			    key_hasher_seek};
	return &v->kv;
}

void key_hasher_read(const struct kv *under,
		     void (*fn)(const struct kv *, void *), void *ctx)
{
	struct key_hasher v;

	key_hasher_load(&v, under);
	fn(key_hasher_over(&v, under), ctx);
}

/* -- moving what was there before ------------------------------------------ */
static void save_key_hasher(const struct key_hasher *v)
{
	uint8_t record[RECORD_HEAD + sizeof v->front];

	memcpy(record, v->key, sizeof v->key);
	record[sizeof v->key] = v->has_past;
	memcpy(record + RECORD_HEAD, v->front, v->front_len);
	key_put(v->under, key_table(KEY_KEY_HASHER),
		(struct bytes){record, RECORD_HEAD + v->front_len});
}

/* To the next letter that is to be hidden; behind the last one all is done. */
static void pass_letter(struct key_hasher *v, uint8_t letter)
{
	unsigned next = letter + 1U;

	while (next <= UINT8_MAX && cuts[next].n_kept == 0)
		next++;
	v->is_moving = next <= UINT8_MAX;
	v->front[0] = (uint8_t)next;
	v->front_len = v->is_moving;
}

void key_hasher_start(struct key_hasher *v,
		      const uint8_t key[SIPHASH_KEY_BYTES])
{
	CHECK(!v->is_on);
	v->is_on = true;
	memcpy(v->key, key, sizeof v->key);
	v->last_key.len = 0;
	pass_letter(v, 0);
	save_key_hasher(v);
}

void key_hasher_move(struct key_hasher *v, size_t n_max)
{
	const struct kv *kv = v->under;
	struct bytes key, value;
	size_t n = 0, n_bytes = 0;
	struct key_hasher_name copy;

	CHECK(v->is_moving && kv->get != key_hasher_get);
	while (v->is_moving) {
		const struct bytes front = {v->front, v->front_len};
		const bool is_found =
			kv->seek(kv->ctx, front, false, &key, &value);

		if (!is_found || cuts[key.data[0]].n_kept == 0) {
			pass_letter(v, is_found ? key.data[0] : UINT8_MAX);
			continue;
		}
		const struct bytes stem = stem_of(key);
		const bool is_same_stem = bytes_compare(stem, front) == 0;

		memcpy(v->front, stem.data, stem.len);
		v->front_len = stem.len;
		if (!is_same_stem &&
		    (n >= n_max || n_bytes >= KEY_HASHER_STEP_BYTES))
			break;
		n++;
		n_bytes += value.len;
		key = copy_name(key, &copy);
		hidden_put(v, key, value);
		kv->del(kv->ctx, key);
	}
	save_key_hasher(v);
}

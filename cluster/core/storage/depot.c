#include "cluster/core/storage/depot.h"

#include <string.h>

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "proto/limits.h"

enum { F = FINGERPRINT_BYTES, RECORD_BYTES = 32, FORGET_MAX = 256 };

struct record {
	uint64_t size, bytes, n_pieces, n_names;
};

/* "C" or "D", the fingerprint, and the number of a piece. */
struct place {
	uint8_t data[1 + F + 4];
	size_t len;
};

static struct place cargo_key(const uint8_t *digest)
{
	struct place p = {.data = {KEY_CARGO}, .len = 1 + F};

	memcpy(p.data + 1, digest, F);
	return p;
}

static struct place piece_of(const uint8_t *digest, uint64_t n)
{
	struct place p = cargo_key(digest);

	p.data[0] = KEY_CARGO_PIECE;
	put_u32_be(p.data + 1 + F, (uint32_t)n);
	p.len = sizeof p.data;
	return p;
}

static struct bytes place_bytes(const struct place *p)
{
	return (struct bytes){p->data, p->len};
}

/* -- records --------------------------------------------------------------- */
static struct record read_cargo_record(struct bytes v)
{
	CHECK(v.len == RECORD_BYTES);
	return (struct record){get_u64(v.data), get_u64(v.data + 8),
			       get_u64(v.data + 16), get_u64(v.data + 24)};
}

static bool find_cargo(const struct kv *kv, const uint8_t *digest,
		       struct record *out)
{
	struct place at = cargo_key(digest);
	struct bytes v;

	if (!kv->get(kv->ctx, place_bytes(&at), &v))
		return false;
	*out = read_cargo_record(v);
	return true;
}

static void save_cargo(const struct kv *kv, const uint8_t *digest,
		       const struct record *r)
{
	struct place at = cargo_key(digest);
	uint8_t buf[RECORD_BYTES];

	put_u64(buf, r->size);
	put_u64(buf + 8, r->bytes);
	put_u64(buf + 16, r->n_pieces);
	put_u64(buf + 24, r->n_names);
	kv->put(kv->ctx, place_bytes(&at), (struct bytes){buf, sizeof buf});
}

void depot_load(struct depot *d, const struct kv *kv)
{
	struct place at = {.data = {KEY_CARGO}, .len = 1};
	struct bytes found, v;

	*d = (struct depot){0};
	while (kv->seek(kv->ctx, place_bytes(&at), at.len > 1, &found, &v) &&
	       found.len == 1 + F && found.data[0] == KEY_CARGO) {
		memcpy(at.data, found.data, found.len);
		at.len = found.len;
		d->n++;
		d->bytes += read_cargo_record(v).bytes;
	}
}

static void drop_cargo(struct depot *d, const struct kv *kv,
		       const uint8_t *digest, const struct record *r)
{
	struct place at = cargo_key(digest);

	for (uint64_t i = 0; i < r->n_pieces; i++) {
		struct place piece = piece_of(digest, i);
		kv->del(kv->ctx, place_bytes(&piece));
	}
	kv->del(kv->ctx, place_bytes(&at));
	d->n--;
	d->bytes -= r->bytes;
}

/* -- names ----------------------------------------------------------------- */
static void release_names(struct depot *d, const struct kv *kv,
			  struct bytes names)
{
	struct record r;

	CHECK(names.len % F == 0);
	for (size_t i = 0; i < names.len; i += F) {
		CHECK(find_cargo(kv, names.data + i, &r) && r.n_names > 0);
		if (--r.n_names)
			save_cargo(kv, names.data + i, &r);
		else
			drop_cargo(d, kv, names.data + i, &r);
	}
}

/* Only what is there can be named: fewer may be left. */
static void take_names(const struct kv *kv, struct value_buf *names)
{
	size_t len = 0;
	struct record r;

	for (size_t i = 0; i < names->len; i += F) {
		if (!find_cargo(kv, names->data + i, &r))
			continue;
		r.n_names++;
		save_cargo(kv, names->data + i, &r);
		memmove(names->data + len, names->data + i, F);
		len += F;
	}
	names->len = len;
}

void depot_rename(struct depot *d, const struct kv *kv, struct bytes key,
		  struct value_buf *names)
{
	struct value_buf old = {0};
	struct bytes v;

	if (kv->get(kv->ctx, key, &v))
		value_buf_put(&old, v.data, v.len);
	take_names(kv, names);
	if (names->len)
		kv->put(kv->ctx, key, value_buf_view(names));
	else if (old.len)
		kv->del(kv->ctx, key);
	release_names(d, kv, value_buf_view(&old));
	value_buf_free(&old);
}

/* -- tasks ----------------------------------------------------------------- */
/* The task names it, and so it is in the depot, if only as a name. */
static void bring_for_task(struct depot *d, const struct kv *kv,
			   uint32_t task_id, const uint8_t *digest,
			   uint64_t size)
{
	struct key key = key_of_u32(KEY_CARGO_OF_TASK, task_id);
	struct value_buf names = {0};
	struct record r;
	struct bytes v;

	if (key_get(kv, key, &v))
		value_buf_put(&names, v.data, v.len);
	for (size_t i = 0; i < names.len; i += F) {
		if (memcmp(names.data + i, digest, F) == 0) {
			value_buf_free(&names);
			return;
		}
	}
	if (!find_cargo(kv, digest, &r)) {
		r = (struct record){.size = size};
		d->n++;
	}
	r.n_names++;
	save_cargo(kv, digest, &r);
	value_buf_put(&names, digest, F);
	key_put(kv, key, value_buf_view(&names));
	value_buf_free(&names);
}

bool depot_take(struct depot *d, const struct kv *kv,
		const Synod__Command__Cargo *c)
{
	struct record r;

	if (c->digest.len != F || c->size == 0 || c->size > LIMIT_FILE_BYTES ||
	    c->at > c->size || c->data.len > c->size - c->at)
		return false;
	if (find_cargo(kv, c->digest.data, &r) && r.size != c->size)
		return false;
	bring_for_task(d, kv, c->task_id, c->digest.data, c->size);
	CHECK(find_cargo(kv, c->digest.data, &r));
	/* What is there already came before: from another task, or again. */
	if (c->at > r.bytes || c->at + c->data.len <= r.bytes)
		return c->at <= r.bytes;
	size_t from = (size_t)(r.bytes - c->at);
	struct place piece = piece_of(c->digest.data, r.n_pieces++);
	kv->put(kv->ctx, place_bytes(&piece),
		(struct bytes){c->data.data + from, c->data.len - from});
	r.bytes += c->data.len - from;
	d->bytes += c->data.len - from;
	save_cargo(kv, c->digest.data, &r);
	return true;
}

static void release_record(struct depot *d, const struct kv *kv,
			   struct bytes key)
{
	struct value_buf none = {0};

	depot_rename(d, kv, key, &none);
	value_buf_free(&none);
}

void depot_release(struct depot *d, const struct kv *kv, uint32_t task_id)
{
	struct key key = key_of_u32(KEY_CARGO_OF_TASK, task_id);

	if (d->n)
		release_record(d, kv, key_bytes(&key));
}

bool depot_next_task(const struct kv *kv, uint32_t after, uint32_t *task_id)
{
	struct key at = key_of_u32(KEY_CARGO_OF_TASK, after);
	struct bytes v;

	if (!key_next(kv, &at, 5, &v))
		return false;
	*task_id = key_id(&at);
	return true;
}

/* -- entries --------------------------------------------------------------- */
bool depot_has(const struct kv *kv, struct bytes names)
{
	struct record r;

	if (names.len % F)
		return false;
	for (size_t i = 0; i < names.len; i += F)
		if (!find_cargo(kv, names.data + i, &r) || r.bytes < r.size)
			return false;
	return true;
}

void depot_pin(struct depot *d, const struct kv *kv, uint64_t index,
	       struct bytes names)
{
	struct key key = key_of_u64(KEY_CARGO_OF_ENTRY, index);
	struct value_buf copy = {0};

	if (names.len == 0)
		return;
	value_buf_put(&copy, names.data, names.len);
	depot_rename(d, kv, key_bytes(&key), &copy);
	value_buf_free(&copy);
}

void depot_forget(struct depot *d, const struct kv *kv, uint64_t index)
{
	struct bytes v;

	for (int i = 0; i < FORGET_MAX && d->n; i++) {
		struct key at = key_table(KEY_CARGO_OF_ENTRY);
		if (!key_next(kv, &at, 9, &v) ||
		    get_u64_be(at.data + 1) > index)
			return;
		release_record(d, kv, key_bytes(&at));
	}
}

bool depot_next_conflict(const struct kv *kv, uint64_t from, uint64_t *id)
{
	struct key at = key_of_u64(KEY_CARGO_OF_CONFLICT, from);
	struct bytes v;

	if (!key_seek(kv, &at, false, at.len, &v))
		return false;
	*id = get_u64_be(at.data + 1);
	return true;
}

/* -- readers --------------------------------------------------------------- */
uint64_t depot_bytes(const struct kv *kv, const uint8_t digest[F],
		     uint64_t *size)
{
	struct record r = {0};

	find_cargo(kv, digest, &r);
	*size = r.size;
	return r.bytes;
}

bool depot_read(const struct kv *kv, const uint8_t digest[F], uint64_t size,
		uint8_t *out)
{
	struct record r;
	size_t len = 0;

	if (!find_cargo(kv, digest, &r) || r.size != size || r.bytes < size)
		return false;
	for (uint64_t i = 0; i < r.n_pieces; i++) {
		struct place at = piece_of(digest, i);
		struct bytes v;
		CHECK(kv->get(kv->ctx, place_bytes(&at), &v) &&
		      v.len <= size - len);
		memcpy(out + len, v.data, v.len);
		len += v.len;
	}
	CHECK(len == size);
	return true;
}

bool depot_read_piece(const struct kv *kv, const uint8_t digest[F],
		      uint64_t piece, struct value_buf *out)
{
	const struct place at = piece_of(digest, piece);
	struct record r;
	struct bytes v;

	if (!find_cargo(kv, digest, &r) || r.bytes < r.size ||
	    piece >= r.n_pieces)
		return false;
	CHECK(kv->get(kv->ctx, place_bytes(&at), &v));
	value_buf_set(out, v);
	return true;
}

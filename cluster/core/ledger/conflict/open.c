#include "cluster/core/ledger/conflict/open.h"

#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/internal.h"

enum { ROW_BYTES = 1 + 4 + 8, NAME_BYTES = ROW_BYTES + 8 };

static struct bytes open_key(uint8_t out[NAME_BYTES], uint32_t table_id,
			     uint64_t digest, uint64_t id)
{
	struct key row = key_of_u32(KEY_OPEN_CONFLICT, table_id);

	key_u64(&row, digest);
	memcpy(out, row.data, ROW_BYTES);
	put_u64_be(out + ROW_BYTES, id);
	return (struct bytes){out, NAME_BYTES};
}

static uint64_t digest_of_key(struct bytes key)
{
	return digest64(key.data, key.len);
}

struct open_place open_place_of(const struct ledger_conflict *c)
{
	struct open_place p = {c->id, c->table_id, {digest_of_key(c->key)}, 1};

	if (clash_is(c))
		p.digests[p.n++] = digest_of_key(clash_rival(c));
	return p;
}

void open_put(const struct kv *kv, const struct open_place *p,
	      uint64_t decided_index)
{
	uint8_t name[NAME_BYTES], value[8];

	put_u64(value, decided_index);
	for (size_t i = 0; i < p->n; i++)
		kv->put(kv->ctx,
			open_key(name, p->table_id, p->digests[i], p->id),
			(struct bytes){value, sizeof value});
}

void open_remove(const struct kv *kv, const struct open_place *p)
{
	uint8_t name[NAME_BYTES];

	for (size_t i = 0; i < p->n; i++)
		kv->del(kv->ctx,
			open_key(name, p->table_id, p->digests[i], p->id));
}

void open_put_all(const struct kv *kv)
{
	struct ledger_conflict c = {0};

	while (ledger_next_conflict(kv, c.id + 1, &c)) {
		const struct open_place p = open_place_of(&c);
		if (conflict_is_open(c.state))
			open_put(kv, &p, 0);
	}
}

/* Two keys may have one digest. */
static bool is_about_row(const struct ledger_conflict *c, struct bytes key)
{
	return clash_is(c) ? clash_has(c, key)
			   : bytes_compare(c->key, key) == 0;
}

static bool step_walk(const struct kv *kv, struct open_walk *w, bool is_decided,
		      struct ledger_conflict *out)
{
	const uint64_t digest = digest_of_key(w->key);
	uint8_t name[NAME_BYTES];
	struct bytes found, value;

	while (kv->seek(kv->ctx, open_key(name, w->table_id, digest, w->id),
			true, &found, &value) &&
	       found.len == NAME_BYTES &&
	       memcmp(found.data, name, ROW_BYTES) == 0) {
		CHECK(value.len == 8);
		w->id = get_u64_be(found.data + ROW_BYTES);
		w->decided_index = get_u64(value.data);
		if ((w->decided_index != 0) != is_decided)
			continue;
		CHECK(ledger_next_conflict(kv, w->id, out) && out->id == w->id);
		if (is_about_row(out, w->key))
			return true;
	}
	return false;
}

bool open_next(const struct kv *kv, struct open_walk *w,
	       struct ledger_conflict *out)
{
	return step_walk(kv, w, false, out);
}

bool open_next_decided(const struct kv *kv, struct open_walk *w,
		       struct ledger_conflict *out)
{
	return step_walk(kv, w, true, out);
}

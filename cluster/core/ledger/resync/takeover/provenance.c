/* Provenance is keyed by "2w", the table, the digest of the row's key (zeros
 * for the table itself) and the connection. A record holds both timestamps, the
 * flags, the base, the image, and the digests of earlier versions. */
#include "cluster/core/ledger/resync/takeover/provenance.h"

#include <string.h>

#include "base/check.h"
#include "cluster/core/ledger/cargo.h"
#include "cluster/core/ledger/resync/gap/rewound.h"
#include "cluster/core/ledger/row/image.h"

enum {
	OF_TABLE = 2 + 4,
	OF_ROW = OF_TABLE + 16,
	NAME_BYTES = OF_ROW + 1,
	DIGEST_BYTES = 8,
	ANCESTORS_BYTES = 64 * DIGEST_BYTES,
};
enum { FLAG_NEW = 1, FLAG_VERDICT = 2 };
/* Limits the total size. Further rows get no record, and the inventory
 * decides. */
#define PROVENANCE_BYTES_MAX (UINT64_C(256) << 20)

struct name {
	uint8_t data[NAME_BYTES];
	size_t len;
};

/* -- records --------------------------------------------------------------- */
/* r: NULL for the table itself. */
static struct name name_of(uint32_t table_id, const struct ledger_row *r,
			   uint32_t connection_id)
{
	struct name name = {{KEY_TAKEOVER, TAKEOVER_KEY_PROVENANCE},
			    NAME_BYTES};

	put_u32_be(name.data + 2, table_id);
	if (r)
		key_digest(name.data + OF_TABLE, row_key_bytes(&r->key));
	name.data[OF_ROW] = (uint8_t)connection_id;
	return name;
}

static struct bytes name_bytes(const struct name *name)
{
	return (struct bytes){name->data, name->len};
}

/* Returns a key that sorts before all of the table's records, even if
 * hashed. */
static struct name start_of_table(uint32_t table_id)
{
	struct name name = name_of(table_id, NULL, 0);

	name.len = OF_TABLE;
	return name;
}

/* Advances *at to the next record with the same first `shared` bytes. No
 * connection has ID 0, so a scan of one row can start there. */
static bool next_record(const struct kv *kv, struct name *at, size_t shared,
			struct bytes *record)
{
	struct bytes found;

	if (!kv->seek(kv->ctx, name_bytes(at), true, &found, record) ||
	    found.len != NAME_BYTES ||
	    memcmp(found.data, at->data, shared) != 0)
		return false;
	memcpy(at->data, found.data, NAME_BYTES);
	at->len = NAME_BYTES;
	return true;
}

static struct provenance parse(struct bytes record)
{
	struct value_reader in = value_reader(record);
	struct provenance x;

	x.first_us = value_read_zigzag(&in);
	x.last_us = value_read_zigzag(&in);
	const uint64_t flags = value_read_varint(&in);

	x.is_new = flags & FLAG_NEW;
	x.is_verdict = flags & FLAG_VERDICT;
	x.base = value_read_bytes(&in);
	x.image = value_read_bytes(&in);
	x.ancestors = value_read_bytes(&in);
	CHECK(!in.is_bad);
	return x;
}

struct bytes provenance_image(struct bytes record)
{
	return parse(record).image;
}

/* Loads a record into the arena. Returns its size, or 0 if there is none. */
static size_t load(struct ledger_turn *t, const struct name *name,
		   struct provenance *out)
{
	const struct kv *kv = t->w->kv;
	struct bytes v;

	if (!kv->get(kv->ctx, name_bytes(name), &v))
		return 0;
	*out = parse(
		(struct bytes){arena_copy(&t->m->arena, v.data, v.len), v.len});
	return v.len;
}

static void save(struct ledger_turn *t, const struct name *name,
		 const struct provenance *x, size_t old_bytes)
{
	struct value_buf *buf = &t->m->record;
	uint64_t *all_bytes = &t->takeover->provenance_bytes;

	if (!old_bytes && *all_bytes > PROVENANCE_BYTES_MAX)
		return;
	buf->len = 0;
	value_buf_zigzag(buf, x->first_us);
	value_buf_zigzag(buf, x->last_us);
	value_buf_varint(buf, (x->is_new ? FLAG_NEW : 0U) |
				      (x->is_verdict ? FLAG_VERDICT : 0U));
	value_buf_bytes(buf, x->base);
	value_buf_bytes(buf, x->image);
	value_buf_bytes(buf, x->ancestors);
	t->w->kv->put(t->w->kv->ctx, name_bytes(name), value_buf_view(buf));
	CHECK(*all_bytes >= old_bytes);
	*all_bytes += buf->len - old_bytes;
}

static void forget_from(const struct kv *kv, struct name at, size_t shared,
			struct takeover_state *x)
{
	struct bytes record;

	while (next_record(kv, &at, shared, &record)) {
		CHECK(x->provenance_bytes >= record.len);
		x->provenance_bytes -= record.len;
		kv->del(kv->ctx, name_bytes(&at));
	}
}

void provenance_forget(struct ledger_turn *t, const struct ledger_row *r)
{
	forget_from(t->w->kv, name_of(t->table->table->id, r, 0), OF_ROW,
		    t->takeover);
}

void provenance_forget_side(struct ledger_turn *t, const struct ledger_row *r,
			    uint32_t connection_id)
{
	const struct name name = name_of(t->table->table->id, r, connection_id);
	struct provenance x;
	const size_t old_bytes = load(t, &name, &x);

	if (!old_bytes)
		return;
	CHECK(t->takeover->provenance_bytes >= old_bytes);
	t->takeover->provenance_bytes -= old_bytes;
	t->w->kv->del(t->w->kv->ctx, name_bytes(&name));
}

void provenance_forget_table(const struct kv *kv, uint32_t table_id,
			     struct takeover_state *x)
{
	forget_from(kv, start_of_table(table_id), OF_TABLE, x);
}

/* -- recording ------------------------------------------------------------- */
static void put_digest(uint8_t out[DIGEST_BYTES], struct bytes image)
{
	const struct bytes values = image_decode(image).values;

	put_u64(out, digest64(values.data, values.len));
}

/* Concatenates two lists of digests, dropping the oldest beyond the limit. */
static struct bytes join_ancestors(struct ledger_turn *t, struct bytes older,
				   struct bytes newer)
{
	if (!newer.len)
		return older;
	CHECK(newer.len <= ANCESTORS_BYTES);
	const size_t room = ANCESTORS_BYTES - newer.len;
	const size_t len = older.len < room ? older.len : room;
	uint8_t *out = arena_alloc(&t->m->arena, len + newer.len);

	if (len)
		memcpy(out, older.data + older.len - len, len);
	memcpy(out + len, newer.data, newer.len);
	return (struct bytes){out, len + newer.len};
}

static struct bytes extend_ancestors(struct ledger_turn *t,
				     struct bytes ancestors, struct bytes image)
{
	uint8_t digest[DIGEST_BYTES];

	if (!image.len || image_is_delete(image))
		return ancestors;
	put_digest(digest, image);
	return join_ancestors(t, ancestors,
			      (struct bytes){digest, sizeof digest});
}

/* Returns true if a change with this base continues the recorded version. That
 * is assumed if it has no before image. */
static bool goes_on_from(struct ledger_turn *t, const struct provenance *x,
			 struct bytes base)
{
	return !image_is_delete(x->image) &&
	       (!base.len || rewound_is_alike(t, base, x->image));
}

void provenance_take(struct ledger_turn *t, const struct ledger_row *r,
		     const struct ledger_claim *c)
{
	const struct name name = name_of(t->table->table->id, r, c->maker);
	const bool is_new = arbitration_is_insert(t, c);
	const struct bytes base = rewound_base(t, c);
	struct provenance x = {0};
	const size_t old_bytes = load(t, &name, &x);

	if (!old_bytes || is_new || !goes_on_from(t, &x, base)) {
		x = (struct provenance){.first_us = c->stamp_us,
					.is_new = is_new};
		/* The large-value store would not retain a base's values. */
		if (base.len && !ledger_cargo_bytes(base))
			x.base = base;
	} else {
		x.ancestors = extend_ancestors(t, x.ancestors, x.image);
	}
	x.is_verdict = false;
	x.last_us = c->stamp_us;
	x.image = c->image;
	save(t, &name, &x, old_bytes);
}

void provenance_join(struct ledger_turn *t, const struct ledger_row *r,
		     const struct provenance_version *first,
		     const struct provenance_version *second)
{
	const struct name name = name_of(t->table->table->id, r, r->maker);
	struct provenance x;
	const size_t old_bytes = load(t, &name, &x);

	x = first->told;
	if (second->is_told) {
		x.ancestors =
			extend_ancestors(t, x.ancestors, second->told.base);
		x.ancestors =
			join_ancestors(t, x.ancestors, second->told.ancestors);
	}
	x.ancestors = extend_ancestors(t, x.ancestors, first->claim.image);
	x.ancestors = extend_ancestors(t, x.ancestors, second->claim.image);
	x.is_verdict = true;
	x.last_us = r->stamp_us;
	x.image = r->image;
	save(t, &name, &x, old_bytes);
}

void provenance_follow_head(struct ledger_turn *t, const struct ledger_row *r,
			    uint32_t except_id)
{
	struct name at = name_of(t->table->table->id, r, 0), found = {0};
	struct provenance_version verdict = {.is_told = true};
	struct bytes record;
	unsigned n = 0;

	while (next_record(t->w->kv, &at, OF_ROW, &record))
		if (at.data[OF_ROW] != except_id && parse(record).is_verdict) {
			found = at;
			n++;
		}
	/* With several resolutions, the winner's ancestor is unknown. */
	if (n != 1 || !r->maker || !image_is_whole(r->image))
		return;
	CHECK(load(t, &found, &verdict.told));
	verdict.claim.image = verdict.told.image;
	provenance_forget_side(t, r, found.data[OF_ROW]);
	provenance_join(t, r, &verdict, &(struct provenance_version){0});
}

void provenance_take_emptied(struct ledger_turn *t,
			     const struct ledger_claim *c)
{
	const struct name name = name_of(t->table->table->id, NULL, c->maker);
	struct provenance x;
	const size_t old_bytes = load(t, &name, &x);

	x = (struct provenance){.first_us = c->stamp_us,
				.last_us = c->stamp_us};
	save(t, &name, &x, old_bytes);
}

static void take_head(struct ledger_turn *t, const struct ledger_row *r)
{
	const struct name name = name_of(t->table->table->id, r, r->maker);
	struct provenance x;
	const size_t old_bytes = load(t, &name, &x);

	x = (struct provenance){.first_us = r->stamp_us,
				.last_us = r->stamp_us,
				.is_new = r->is_insert,
				.image = r->image};
	save(t, &name, &x, old_bytes);
}

void provenance_take_heads(struct ledger_turn *t)
{
	const struct key table = key_of_u32(KEY_ROW, t->table->table->id);
	const struct kv *kv = t->w->kv;
	struct row_key at = {.len = table.len};
	struct ledger_row *r = &t->m->row;
	struct bytes found, record;

	memcpy(at.data, table.data, table.len);
	while (kv->seek(kv->ctx, row_key_bytes(&at), true, &found, &record) &&
	       found.len >= ROW_KEY_HEAD &&
	       memcmp(found.data, table.data, table.len) == 0) {
		memcpy(at.data, found.data, found.len);
		at.len = found.len;
		arena_clear(&t->m->arena);
		row_found(r, &at, record);
		if (!r->is_known || r->is_read || !r->maker)
			continue;
		if (at.len == ROW_KEY_HEAD)
			provenance_take_emptied(
				t, &(struct ledger_claim){.maker = r->maker,
							  .stamp_us =
								  r->stamp_us});
		else
			take_head(t, r);
	}
}

/* -- queries --------------------------------------------------------------- */
bool provenance_find(struct ledger_turn *t, const struct ledger_row *r,
		     const struct ledger_claim *c, struct provenance *out)
{
	const uint32_t table_id = t->table->table->id;
	const struct name row = name_of(table_id, r, c->maker);
	const struct name table = name_of(table_id, NULL, c->maker);
	const bool is_there = load(t, &row, out) != 0;

	if (!image_is_delete(c->image))
		return is_there && rewound_is_alike(t, out->image, c->image);
	return (is_there && image_is_delete(out->image)) ||
	       load(t, &table, out);
}

bool provenance_has_passed(struct ledger_turn *t, const struct provenance *x,
			   struct bytes image)
{
	uint8_t digest[DIGEST_BYTES];

	if (!image.len || image_is_delete(image))
		return false;
	put_digest(digest, image);
	for (size_t at = 0; at < x->ancestors.len; at += DIGEST_BYTES)
		if (memcmp(x->ancestors.data + at, digest, DIGEST_BYTES) == 0)
			return true;
	return rewound_is_alike(t, x->base, image);
}

bool provenance_is_there(struct ledger_turn *t, const struct ledger_row *r,
			 uint32_t connection_id)
{
	const struct name name = name_of(t->table->table->id, r, connection_id);
	struct bytes record;

	return t->w->kv->get(t->w->kv->ctx, name_bytes(&name), &record);
}

bool provenance_is_outdated(struct ledger_turn *t, const struct ledger_row *r,
			    const struct ledger_claim *c)
{
	struct name at = name_of(t->table->table->id, r, 0);
	struct bytes record;

	while (next_record(t->w->kv, &at, OF_ROW, &record)) {
		const struct provenance x = parse(record);

		if (at.data[OF_ROW] != c->maker &&
		    provenance_has_passed(t, &x, c->image))
			return true;
	}
	return false;
}

bool provenance_is_contested(struct ledger_turn *t, const struct ledger_row *r,
			     uint32_t connection_id)
{
	struct name at = name_of(t->table->table->id, r, 0);
	struct bytes record;

	while (next_record(t->w->kv, &at, OF_ROW, &record))
		if (at.data[OF_ROW] != connection_id)
			return true;
	return false;
}

void provenance_visit_side(struct ledger_turn *t, uint32_t connection_id,
			   provenance_visit visit)
{
	struct name at = start_of_table(t->table->table->id);
	struct bytes record;
	struct provenance x;

	while (next_record(t->w->kv, &at, OF_TABLE, &record)) {
		arena_clear(&t->m->arena);
		if (at.data[OF_ROW] == connection_id && load(t, &at, &x) &&
		    x.image.len && !x.is_verdict)
			visit(t, connection_id, &x);
	}
}

void takeover_visit_contested(const struct kv *kv, uint32_t table_id,
			      void (*take)(void *ctx, struct bytes key),
			      void *ctx)
{
	struct name at = start_of_table(table_id), last = {0};
	struct bytes record;

	for (; next_record(kv, &at, OF_TABLE, &record); last = at) {
		const struct provenance x = parse(record);

		if (x.base.len && memcmp(at.data, last.data, OF_ROW) == 0)
			take(ctx, image_decode(x.image).key);
	}
}

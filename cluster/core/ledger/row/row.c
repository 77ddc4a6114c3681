#include "cluster/core/ledger/row/row.h"

#include <string.h>

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/definitions/catalog.h"
#include "cluster/core/ledger/row/archive.h"
#include "cluster/core/ledger/row/image.h"
#include "cluster/core/ledger/row/row_life.h"
#include "proto/value_scan.h"

enum {
	FLAG_READ = 1,
	ORIGIN_SHIFT = 1,
	ORIGIN_MASK = 3,
	FLAG_INSERT = 8,
	FLAG_KEY_CHANGED = 16,
	FLAG_UNCAPTURED = 32,
	FLAG_ARCHIVE = 64,
	FLAG_PAST = 128
};
enum { STEP_DOUBLE = 1, STEP_DELETE = 2 };
enum { ARENA_BLOCK_BYTES = 4096 };

uint32_t row_step_from(const struct row_side *s, uint64_t index)
{
	uint32_t from = 0, to = s->n;

	while (from < to) {
		uint32_t middle = from + (to - from) / 2;
		if (s->list[middle].index < index)
			from = middle + 1;
		else
			to = middle;
	}
	return from;
}

/* -- earlier versions ------------------------------------------------------ */
/* Is any delivery from an entry in [from, to) still pending? */
static bool is_coming(const struct ledger_row *r, uint64_t from, uint64_t to)
{
	for (size_t i = 0; i < r->n_sides; i++) {
		const struct row_side *s = &r->sides[i];
		uint32_t k = row_step_from(s, from);
		if (k < s->n && s->list[k].index < to)
			return true;
	}
	return false;
}

static void drop_old(struct ledger_row *r, size_t i)
{
	memmove(&r->olds[i], &r->olds[i + 1],
		(--r->n_olds - i) * sizeof(r->olds[0]));
}

/* Drops the earlier versions that no side has or is about to receive. */
static void drop_olds(struct ledger_row *r)
{
	uint64_t next = r->index;

	for (size_t i = r->n_olds; i-- > 0;) {
		const struct row_old *old = &r->olds[i];
		if (old->index >= ROW_BASE) {
			if (old->mask == 0 &&
			    (old->index > ROW_FIRST || !row_is_edit(r)))
				drop_old(r, i);
			continue;
		}
		uint64_t from = old->index;
		if (old->mask == 0 && !is_coming(r, from, next))
			drop_old(r, i);
		next = from;
	}
}

static size_t least_wanted(const struct ledger_row *r)
{
	for (size_t i = 0; i < r->n_olds; i++)
		if (r->olds[i].mask == 0)
			return i;
	return 0;
}

static uint64_t first_pending(const struct ledger_row *r)
{
	uint64_t first = UINT64_MAX;

	for (size_t i = 0; i < r->n_sides; i++)
		if (r->sides[i].list[0].index < first)
			first = r->sides[i].list[0].index;
	return first;
}

/* Is a delivery pending from before the versions that the row itself lists? */
static bool is_archive_needed(const struct ledger_row *r)
{
	for (size_t i = 0; i < r->n_olds; i++)
		if (r->olds[i].index <= first_pending(r))
			return false;
	return r->index > first_pending(r);
}

/* Makes row_recall() pass over the first n versions, or find them in the
 * archive. The sides that have them keep them. */
static void retire_olds(struct ledger_row *r, size_t n)
{
	for (struct row_old *old = r->olds; old < r->olds + n; old++) {
		if (old->index >= ROW_BASE)
			continue;
		if (r->has_archive)
			r->archive =
				archive_add(r->archive,
					    &(struct archived_version){
						    old->index, old->image},
					    first_pending(r), &r->arena);
		old->index = ROW_OWN;
	}
}

static void add_old(struct ledger_row *r, const struct row_old *old,
		    bool is_exact)
{
	for (size_t i = 0; i < r->n_olds; i++)
		r->olds[i].mask &= ~old->mask;
	if (old->image.len == 0)
		return;
	if (r->n_olds == ROW_OLDS)
		drop_olds(r);
	if (r->n_olds == ROW_OLDS) {
		const size_t lost = least_wanted(r);

		if (is_exact)
			retire_olds(r, lost + 1);
		drop_old(r, lost);
	}
	r->olds[r->n_olds++] = *old;
}

void row_remember(struct ledger_row *r, const struct row_old *old)
{
	add_old(r, old, r->has_archive);
}

void row_remember_exactly(struct ledger_row *r, const struct row_old *old)
{
	add_old(r, old, true);
}

void row_forget_olds(struct ledger_row *r)
{
	r->n_olds = 0;
	r->archive = (struct bytes){0};
}

void row_recall(struct ledger_row *r, connection_set bit, uint64_t index)
{
	row_remember(r, &(struct row_old){.mask = bit});
	for (size_t i = r->n_olds; i-- > 0;)
		if (r->olds[i].index <= index) {
			r->olds[i].mask |= bit;
			return;
		}
	const struct bytes image = archive_find(r->archive, index, &r->arena);

	row_remember(r, &(struct row_old){ROW_OWN, bit, image});
}

/* -- records --------------------------------------------------------------- */
void row_init(struct ledger_row *r)
{
	r->buf = (struct value_buf){0};
	arena_init(&r->arena, ARENA_BLOCK_BYTES);
	r->is_known = false;
	r->n_sides = 0;
	r->vector.n = 0;
}

void row_free(struct ledger_row *r)
{
	value_buf_free(&r->buf);
	arena_free(&r->arena);
}

static void row_clear(struct ledger_row *r)
{
	r->is_known = r->is_read = r->is_past = false;
	r->origin = ORIGIN_LOAD;
	r->index = r->wait_index = r->saved_index = 0;
	r->ordinal = r->maker = r->n_open = r->wait_id = 0;
	r->stamp_us = 0;
	r->has = r->spared = r->sent = r->judged = 0;
	r->vector.n = 0;
	r->n_sides = 0;
	row_forget_olds(r);
	r->has_archive = false;
	arena_clear(&r->arena);
	r->is_insert = r->is_key_changed = r->is_uncaptured = false;
	r->credits = r->image = (struct bytes){0};
}

static void read_side(struct value_reader *in, struct row_side *s)
{
	uint64_t at = 0;

	s->connection_id = (uint32_t)value_take_varint(in);
	s->gap_from = value_take_varint(in);
	s->gap_to = value_take_varint(in);
	s->read_upto = value_take_varint(in);
	s->partly_at = value_take_varint(in);
	s->n = (uint32_t)value_take_varint(in);
	CHECK(s->n <= LIMIT_ROW_DELIVERIES);
	for (uint32_t i = 0; i < s->n; i++) {
		at += value_take_varint(in);
		uint64_t where = value_take_varint(in);
		s->list[i] = (struct row_step){at, (uint32_t)(where >> 2),
					       where & STEP_DOUBLE,
					       where & STEP_DELETE};
	}
}

static void read_olds(struct value_reader *in, struct ledger_row *r)
{
	r->n_olds = (size_t)value_take_varint(in);
	CHECK(r->n_olds <= ROW_OLDS);
	for (size_t i = 0; i < r->n_olds; i++) {
		r->olds[i].index = value_take_varint(in);
		r->olds[i].mask = connection_set_read(in);
		r->olds[i].image = value_take_bytes(in);
	}
	if (r->has_archive)
		r->archive = value_take_bytes(in);
}

/* The record is trusted: row_save() wrote it, and the store verified it. */
static void read_row_record(struct ledger_row *r, struct bytes value)
{
	struct value_reader in = value_scan_begin(value);

	CHECK(value.len > 0);
	r->is_known = true;
	uint8_t flags = *in.at++;
	r->is_read = flags & FLAG_READ;
	r->origin = (enum policy_origin)(flags >> ORIGIN_SHIFT & ORIGIN_MASK);
	r->is_insert = flags & FLAG_INSERT;
	r->is_key_changed = flags & FLAG_KEY_CHANGED;
	r->is_uncaptured = flags & FLAG_UNCAPTURED;
	r->has_archive = flags & FLAG_ARCHIVE;
	r->is_past = flags & FLAG_PAST;
	r->saved_index = value_take_varint(&in);
	r->index = value_take_varint(&in);
	r->ordinal = (uint32_t)value_take_varint(&in);
	r->maker = (uint32_t)value_take_varint(&in);
	r->stamp_us = value_read_zigzag(&in);
	r->wait_id = (uint32_t)value_take_varint(&in);
	r->wait_index = value_take_varint(&in);
	r->n_open = (uint32_t)value_take_varint(&in);
	r->has = connection_set_read(&in);
	r->spared = connection_set_read(&in);
	r->sent = connection_set_read(&in);
	r->judged = connection_set_read(&in);
	CHECK(vvec_read(&in, &r->vector));
	r->n_sides = (size_t)value_take_varint(&in);
	CHECK(r->n_sides <= VVEC_MAX);
	for (size_t i = 0; i < r->n_sides; i++)
		read_side(&in, &r->sides[i]);
	read_olds(&in, r);
	r->credits = value_take_bytes(&in);
	CHECK(!in.is_bad);
	r->image = (struct bytes){in.at, (size_t)(in.end - in.at)};
}

static void skip_varints(struct value_reader *in, unsigned n)
{
	while (n--)
		value_take_varint(in);
}

void row_images(struct bytes record, image_visit visit, void *ctx)
{
	enum { NUMBERS = 8, SETS = 4, SIDE_NUMBERS = 5 };
	struct value_reader in = value_scan_begin(record);
	struct vvec vector;

	const uint8_t flags = *in.at++;

	skip_varints(&in, NUMBERS);
	for (int i = 0; i < SETS; i++)
		connection_set_read(&in);
	CHECK(vvec_read(&in, &vector));
	for (uint64_t n = value_take_varint(&in); n > 0; n--) {
		skip_varints(&in, SIDE_NUMBERS);
		skip_varints(&in, 2 * (unsigned)value_take_varint(&in));
	}
	for (uint64_t n = value_take_varint(&in); n > 0; n--) {
		skip_varints(&in, 1);
		connection_set_read(&in);
		visit(ctx, value_take_bytes(&in));
	}
	if (flags & FLAG_ARCHIVE)
		archive_images(value_take_bytes(&in), visit, ctx);
	value_take_bytes(&in); /* credits */
	CHECK(!in.is_bad);
	visit(ctx, (struct bytes){in.at, (size_t)(in.end - in.at)});
}

/*
 * Detects a collision of key digests. The other row's record is then ignored.
 */
static bool is_row_of_key(const struct ledger_row *r, const struct row_key *key)
{
	struct change c;

	if (key->data[ROW_KEY_HEAD - 1] != ROW_KEY_DIGEST || !key->whole.len)
		return true;
	return !change_decode(r->image, &c) &&
	       bytes_compare(c.key, key->whole) == 0;
}

static void row_begin(struct ledger_row *r, const struct row_key *key)
{
	memcpy(r->key.data, key->data, key->len);
	r->key.len = key->len;
	r->key.whole = key->whole;
	row_clear(r);
	r->is_stored = false;
}

void row_load(struct ledger_row *r, const struct kv *kv,
	      const struct row_key *key)
{
	struct bytes value;

	row_begin(r, key);
	if (kv->get(kv->ctx, row_key_bytes(key), &value))
		row_found(r, key, value);
}

void row_found(struct ledger_row *r, const struct row_key *key,
	       struct bytes value)
{
	row_begin(r, key);
	value_buf_set(&r->buf, value);
	read_row_record(r, value_buf_view(&r->buf));
	if (!is_row_of_key(r, key))
		row_clear(r);
	r->is_stored = true;
}

static void write_side(struct value_buf *buf, const struct row_side *s)
{
	uint64_t at = 0;

	value_add_varint(buf, s->connection_id);
	value_add_varint(buf, s->gap_from);
	value_add_varint(buf, s->gap_to);
	value_add_varint(buf, s->read_upto);
	value_add_varint(buf, s->partly_at);
	value_add_varint(buf, s->n);
	for (uint32_t i = 0; i < s->n; i++) {
		const struct row_step *step = &s->list[i];
		value_add_varint(buf, step->index - at);
		value_add_varint(buf,
				 (uint64_t)step->ordinal << 2 |
					 (step->is_double ? STEP_DOUBLE : 0) |
					 (step->is_delete ? STEP_DELETE : 0));
		at = step->index;
	}
}

static uint8_t flags_of(const struct ledger_row *r)
{
	unsigned flags = r->is_insert ? FLAG_INSERT : 0;

	if (r->is_key_changed)
		flags |= FLAG_KEY_CHANGED;
	if (r->is_uncaptured)
		flags |= FLAG_UNCAPTURED;
	if (r->has_archive)
		flags |= FLAG_ARCHIVE;
	if (r->is_past)
		flags |= FLAG_PAST;
	if (r->is_read)
		flags |= FLAG_READ | (unsigned)r->origin << ORIGIN_SHIFT;
	return (uint8_t)flags;
}

static void write_olds(struct value_buf *buf, const struct ledger_row *r)
{
	value_add_varint(buf, r->n_olds);
	for (size_t i = 0; i < r->n_olds; i++) {
		value_add_varint(buf, r->olds[i].index);
		connection_set_write(buf, r->olds[i].mask);
		value_buf_bytes(buf, r->olds[i].image);
	}
	if (r->has_archive)
		value_buf_bytes(buf, r->archive);
}

void row_save(struct ledger_row *r, const struct kv *kv, struct value_buf *buf)
{
	uint8_t flags = flags_of(r);

	row_check(r);
	drop_olds(r);
	if (r->archive.len && !is_archive_needed(r))
		r->archive = (struct bytes){0};

	buf->len = 0;
	value_buf_put(buf, &flags, 1);
	value_add_varint(buf, r->saved_index);
	value_add_varint(buf, r->index);
	value_add_varint(buf, r->ordinal);
	value_add_varint(buf, r->maker);
	value_buf_zigzag(buf, r->stamp_us);
	value_add_varint(buf, r->wait_id);
	value_add_varint(buf, r->wait_index);
	value_add_varint(buf, r->n_open);
	connection_set_write(buf, r->has);
	connection_set_write(buf, r->spared);
	connection_set_write(buf, r->sent);
	connection_set_write(buf, r->judged);
	vvec_write(buf, &r->vector);
	value_add_varint(buf, r->n_sides);
	for (size_t i = 0; i < r->n_sides; i++)
		write_side(buf, &r->sides[i]);
	write_olds(buf, r);
	value_buf_bytes(buf, r->credits);
	value_buf_put(buf, r->image.data, r->image.len);
	kv->put(kv->ctx, row_key_bytes(&r->key), value_buf_view(buf));
	r->is_known = r->is_stored = true;
}

#include "connectors/common/value/fold_key.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "base/endian.h"
#include "base/map.h"
#include "proto/change.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

/* The characters that a character becomes, in the pool. */
struct folded {
	uint32_t at;
	uint8_t n;
	bool is_weighed;
};

struct fold {
	struct fold *next;
	char *collation;
	bool pads;
	struct folded *characters;
	uint32_t *pool;
	size_t n_pool, cap_pool;
	/* While it is made: weight -> the first character that has it, and the
	 * weight of each. */
	struct map *first;
	struct value_buf weights;
	struct bytes *places; /* data: offset in weights */
};

static _Atomic(struct fold *) folds;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

const struct fold *fold_find(const char *collation)
{
	const struct fold *f = atomic_load(&folds);

	while (f && strcmp(f->collation, collation) != 0)
		f = f->next;
	return f;
}

/* -- making one ------------------------------------------------------------ */
struct fold *fold_new(const char *collation, bool pads)
{
	struct fold *f = mem_zero(1, sizeof *f);
	size_t len = strlen(collation);

	f->collation = mem_alloc(len + 1);
	memcpy(f->collation, collation, len + 1);
	f->pads = pads;
	f->characters = mem_zero(FOLD_CHARACTERS, sizeof *f->characters);
	f->places = mem_zero(FOLD_CHARACTERS, sizeof *f->places);
	f->first = map_new();
	return f;
}

static void end_making(struct fold *f)
{
	map_free(f->first);
	free(f->places);
	value_buf_free(&f->weights);
	f->first = NULL;
	f->places = NULL;
}

void fold_free(struct fold *f)
{
	if (!f)
		return;
	if (f->first)
		end_making(f);
	free(f->characters);
	free(f->pool);
	free(f->collation);
	free(f);
}

/* Small letters speak for large ones. */
static bool is_better_character(uint32_t character, struct bytes than)
{
	uint32_t other;

	memcpy(&other, than.data, sizeof other);
	bool is_small = character >= 'a' && character <= 'z';
	bool is_other_small = other >= 'a' && other <= 'z';
	return is_small != is_other_small ? is_small : character < other;
}

void fold_weigh(struct fold *f, uint32_t character, struct bytes weight)
{
	struct bytes first;

	if (character >= FOLD_CHARACTERS)
		return;
	f->characters[character].is_weighed = true;
	f->places[character] = (struct bytes){NULL, weight.len};
	f->characters[character].at = (uint32_t)f->weights.len;
	value_buf_put(&f->weights, weight.data, weight.len);
	if (!map_get(f->first, weight, &first) ||
	    is_better_character(character, first))
		map_put(f->first, weight,
			(struct bytes){(const uint8_t *)&character,
				       sizeof character});
}

static void add_to_pool(struct fold *f, struct folded *to, struct bytes first)
{
	if (f->n_pool == f->cap_pool) {
		f->cap_pool = f->cap_pool ? 2 * f->cap_pool : 4096;
		f->pool = mem_grow(f->pool, f->cap_pool * sizeof *f->pool);
	}
	memcpy(&f->pool[f->n_pool++], first.data, sizeof *f->pool);
	to->n++;
}

/* As many characters as its weight has parts, when each is the weight of one;
 * else the one that stands for all of this weight. */
static void resolve_weight(struct fold *f, struct folded *c,
			   struct bytes weight, size_t part)
{
	size_t n = part && weight.len % part == 0 ? weight.len / part : 0;
	struct bytes first;

	c->at = (uint32_t)f->n_pool;
	for (size_t i = 0; n > 1 && i < n; i++) {
		struct bytes one = {weight.data + i * part, part};
		if (!map_get(f->first, one, &first)) {
			f->n_pool = c->at;
			c->n = 0;
			break;
		}
		add_to_pool(f, c, first);
	}
	if (c->n || weight.len == 0)
		return;
	CHECK(map_get(f->first, weight, &first));
	add_to_pool(f, c, first);
}

void fold_publish(struct fold *f)
{
	size_t part = f->places['a'].len;

	for (size_t i = 0; i < FOLD_CHARACTERS; i++) {
		struct folded *c = &f->characters[i];
		if (c->is_weighed)
			resolve_weight(f, c,
				       (struct bytes){f->weights.data + c->at,
						      f->places[i].len},
				       part);
	}
	end_making(f);
	pthread_mutex_lock(&lock);
	if (fold_find(f->collation)) {
		fold_free(f);
	} else {
		f->next = atomic_load(&folds);
		atomic_store(&folds, f);
	}
	pthread_mutex_unlock(&lock);
}

/* -- using it -------------------------------------------------------------- */
/* The character at `at`, which goes on behind it; a byte that begins none is
 * one. */
static uint32_t next_character(struct bytes text, size_t *at)
{
	uint8_t c = text.data[(*at)++];
	size_t more = c < 0xc0 ? 0 : c < 0xe0 ? 1 : c < 0xf0 ? 2 : 3;
	uint32_t u = more ? c & (0x3fu >> more) : c;

	for (; more && *at < text.len; more--)
		u = u << 6 | (text.data[(*at)++] & 0x3fu);
	return u;
}

static void put_character(uint32_t u, struct value_buf *out)
{
	uint8_t b[4] = {(uint8_t)u};
	size_t n = u < 0x80 ? 1 : u < 0x800 ? 2 : u < 0x10000 ? 3 : 4;

	if (n == 2)
		b[0] = (uint8_t)(0xc0 | u >> 6);
	if (n == 3)
		b[0] = (uint8_t)(0xe0 | u >> 12);
	if (n == 4)
		b[0] = (uint8_t)(0xf0 | u >> 18);
	for (size_t i = 1; i < n; i++)
		b[i] = (uint8_t)(0x80 | ((u >> 6 * (n - 1 - i)) & 0x3f));
	value_buf_put(out, b, n);
}

void fold_text(const struct fold *f, struct bytes text, struct value_buf *out)
{
	size_t begin = out->len;

	for (size_t at = 0; at < text.len;) {
		size_t from = at;
		uint32_t u = next_character(text, &at);
		const struct folded *c =
			u < FOLD_CHARACTERS ? &f->characters[u] : NULL;
		if (!c || !c->is_weighed)
			value_buf_put(out, text.data + from, at - from);
		for (uint32_t i = 0; c && c->is_weighed && i < c->n; i++)
			put_character(f->pool[c->at + i], out);
	}
	while (f->pads && out->len > begin && out->data[out->len - 1] == ' ')
		out->len--;
}

static void put_folded(struct value *v, const char *collation,
		       struct value_buf *out)
{
	const struct fold *f = fold_find(collation);
	struct value_buf text = {0};
	struct value folded = *v;

	CHECK(f != NULL);
	fold_text(f, v->bytes, &text);
	folded.bytes = (struct bytes){text.data, text.len};
	change_key_read(out, &folded, 1);
	value_buf_free(&text);
}

/* NULLs do not count, so a column that is added leaves the digest as it is. */
static void put_row_digest(const Synod__Definition__Table *table,
			   const struct value *values, struct value_buf *out)
{
	struct value digest = {.state = VALUE_SET, .type = VALUE_UUID};
	struct value_buf row = {0};

	value_buf_varint(&row, 0);
	for (size_t i = 0; i < table->n_fields; i++) {
		if (values[i].state < VALUE_SET || table->fields[i]->is_retired)
			continue;
		value_buf_varint(&row, i);
		if (values[i].state == VALUE_UNREAD)
			value_buf_bytes(&row, values[i].bytes);
		else
			value_write(&row, &values[i]);
	}
	const uint64_t first = digest64(row.data, row.len);

	put_u64(digest.uuid, first);
	put_u64(digest.uuid + 8, digest64_seed(row.data, row.len, ~first));
	change_key(out, &digest, 1);
	value_buf_free(&row);
}

void fold_key(const Synod__Definition__Table *table, struct value *values,
	      struct value_buf *out)
{
	size_t at = out->len;
	bool is_whole = true;
	if (keyless_is(table)) {
		put_row_digest(table, values, out);
		return;
	}

	for (size_t i = 0; i < table->n_fields; i++) {
		const Synod__Definition__Field *f = table->fields[i];
		size_t len = out->len;

		if (!f->is_key)
			continue;
		if (f->collation[0] && values[i].state == VALUE_SET)
			put_folded(&values[i], f->collation, out);
		else
			change_key_read(out, &values[i], 1);
		is_whole &= out->len > len;
	}
	if (!is_whole)
		out->len = at;
}

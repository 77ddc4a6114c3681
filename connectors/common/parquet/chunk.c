#include "connectors/common/parquet/chunk.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/digest.h"
#include "connectors/common/parquet/codec.h"
#include "connectors/common/parquet/thrift.h"

enum {
	/* Reading a single row decompresses a whole page of each column. */
	PAGE_BYTES = 120 << 10,
	PAGE_VALUES = 1 << 15,
	/* An index is one byte, so indexes need no bit packing. */
	DICTIONARY_VALUES = 256,
	DICTIONARY_SLOTS = 2 * DICTIONARY_VALUES,
	DICTIONARY_BYTES = 64 << 10,
	DICTIONARY_VALUE_BYTES = 1024,
	LENGTH_BYTES = 4
};

struct chunk_dictionary {
	struct value_buf plain;
	size_t n;
	uint16_t offsets[DICTIONARY_VALUES]; /* into plain */
	uint16_t slots[DICTIONARY_SLOTS];    /* index + 1; 0: empty */
};

/* -- pages ----------------------------------------------------------------- */
struct page_out {
	enum page_type type;
	enum encoding encoding;
	size_t n_values;
	struct bytes plain;
};

/* Returns the size that the page would have without compression. */
static size_t put_page(const struct page_out *page, struct value_buf *out)
{
	struct value_buf packed = {0}, head = {0};
	struct thrift_writer t = {.out = &head};

	parquet_compress(page->plain, &packed);
	thrift_begin(&t, 0);
	thrift_put_i32(&t, 1, page->type);
	thrift_put_i32(&t, 2, (int64_t)page->plain.len);
	thrift_put_i32(&t, 3, (int64_t)packed.len);
	thrift_begin(&t, page->type == PAGE_DATA ? 5 : 7);
	thrift_put_i32(&t, 1, (int64_t)page->n_values);
	thrift_put_i32(&t, 2, page->encoding);
	if (page->type == PAGE_DATA) {
		thrift_put_i32(&t, 3, ENCODING_RLE);
		thrift_put_i32(&t, 4, ENCODING_RLE);
	}
	thrift_end(&t);
	thrift_end(&t);

	const size_t plain_bytes = head.len + page->plain.len;

	parquet_reserve(out, head.len + packed.len);
	put_bytes(out, value_buf_view(&head));
	put_bytes(out, value_buf_view(&packed));
	value_buf_free(&head);
	value_buf_free(&packed);
	return plain_bytes;
}

/* The definition levels are a single run, which is bit-packed if they vary. */
static void put_levels(const struct chunk *c, struct value_buf *out)
{
	parquet_put_u32(out, 0);
	if (c->n_set == 0 || c->n_set == c->n_values) {
		value_buf_varint(out, c->n_values << 1);
		put_char(out, (char)(c->n_set > 0));
	} else {
		value_buf_varint(out, c->levels.len << 1 | 1);
		put_bytes(out, value_buf_view(&c->levels));
	}
	const uint32_t len = (uint32_t)out->len - LENGTH_BYTES;

	memcpy(out->data, &len, sizeof len);
}

static void end_page(struct chunk *c)
{
	const bool has_indexes =
		c->dictionary && !c->has_overflowed && c->n_set > 0;
	struct value_buf plain = {0};

	if (c->n_values == 0)
		return;
	if (!c->column->is_required)
		put_levels(c, &plain);
	if (has_indexes) {
		while (c->values.len % 8)
			put_char(&c->values, 0);
		put_char(&plain, 8); /* bits in an index */
		value_buf_varint(&plain, c->values.len / 8 << 1 | 1);
	}
	parquet_reserve(&plain, c->values.len);
	put_bytes(&plain, value_buf_view(&c->values));
	value_buf_free(&c->values);
	c->plain_bytes += put_page(
		&(struct page_out){PAGE_DATA,
				   has_indexes ? ENCODING_RLE_DICTIONARY
					       : ENCODING_PLAIN,
				   c->n_values, value_buf_view(&plain)},
		&c->pages);
	value_buf_free(&plain);
	c->levels.len = c->n_values = c->n_set = 0;
}

/* -- values ---------------------------------------------------------------- */
static void put_bit(struct value_buf *bits, size_t nth, bool is_set)
{
	if (nth % 8 == 0)
		put_char(bits, 0);
	bits->data[bits->len - 1] |= (uint8_t)(is_set << nth % 8);
}

static void put_plain_string(struct chunk *c, struct bytes value,
			     struct value_buf *out)
{
	parquet_put_u32(out, value.len);
	put_bytes(out, value);
	bounds_add_bytes(&c->bounds, c->column, value);
}

/* Returns false if the dictionary has no room for the value. */
static bool put_index(struct chunk *c, struct bytes value)
{
	if (value.len > DICTIONARY_VALUE_BYTES)
		return false;
	if (!c->dictionary)
		c->dictionary = mem_zero(1, sizeof *c->dictionary);
	struct chunk_dictionary *d = c->dictionary;
	size_t slot = digest64(value.data, value.len) % DICTIONARY_SLOTS;

	for (; d->slots[slot]; slot = (slot + 1) % DICTIONARY_SLOTS) {
		const uint8_t *at =
			d->plain.data + d->offsets[d->slots[slot] - 1];

		if (parquet_get_u32(at) == value.len &&
		    (value.len == 0 ||
		     memcmp(at + LENGTH_BYTES, value.data, value.len) == 0))
			break;
	}
	if (!d->slots[slot]) {
		if (d->n == DICTIONARY_VALUES ||
		    d->plain.len >= DICTIONARY_BYTES)
			return false;
		d->offsets[d->n] = (uint16_t)d->plain.len;
		d->slots[slot] = (uint16_t)++d->n;
		put_plain_string(c, value, &d->plain);
	}
	put_char(&c->values, (char)(d->slots[slot] - 1));
	return true;
}

static void put_string_value(struct chunk *c, struct bytes value)
{
	if (!c->has_overflowed) {
		if (put_index(c, value))
			return;
		end_page(c);
		c->has_overflowed = true;
	}
	put_plain_string(c, value, &c->values);
}

static void put_integer(struct chunk *c, parquet_number n)
{
	if (c->type.physical == PHYSICAL_INT64)
		memcpy(put_room(&c->values, 8), &n, 8);
	else if (c->type.physical == PHYSICAL_INT32)
		memcpy(put_room(&c->values, 4), &n, 4);
	else
		parquet_put_big_endian(&c->values, n, c->type.width);
	bounds_add_number(&c->bounds, n);
}

static parquet_number unscale(struct bytes decimal, int scale)
{
	const bool is_negative = decimal.data[0] == '-';
	size_t at = is_negative;
	parquet_bits n = 0;

	for (; at < decimal.len && decimal.data[at] != '.'; at++)
		n = n * 10 + (decimal.data[at] & 15U);
	for (int i = 0; i < scale; i++)
		n = n * 10 + (++at < decimal.len ? decimal.data[at] & 15U : 0);
	return (parquet_number)(is_negative ? -n : n);
}

static void put_cell(struct chunk *c, const struct value *v)
{
	const struct bytes uuid = {v->uuid, sizeof v->uuid};

	switch (c->column->type) {
	case VALUE_BOOL:
		put_bit(&c->values, c->n_set, v->boolean);
		bounds_add_number(&c->bounds, v->boolean);
		break;
	case VALUE_UINT64:
		put_integer(c, v->u64);
		break;
	case VALUE_DECIMAL:
		put_integer(c, unscale(v->bytes, c->column->scale));
		break;
	case VALUE_F32:
		memcpy(put_room(&c->values, 4), &v->f32, 4);
		bounds_add_real(&c->bounds, v->f32);
		break;
	case VALUE_F64:
		memcpy(put_room(&c->values, 8), &v->f64, 8);
		bounds_add_real(&c->bounds, v->f64);
		break;
	case VALUE_TEXT:
	case VALUE_BYTES:
		put_string_value(c, v->bytes);
		break;
	case VALUE_DATE:
	case VALUE_DATETIME:
	case VALUE_TIMESTAMP:
		put_integer(c, warehouse_moment(v));
		break;
	case VALUE_UUID:
		put_bytes(&c->values, uuid);
		bounds_add_bytes(&c->bounds, c->column, uuid);
		break;
	default:
		put_integer(c, v->i64);
	}
}

void chunk_add(struct chunk *c, const struct value *v)
{
	const bool is_set = v->state == VALUE_SET;

	CHECK(is_set || !c->column->is_required);
	/* The value comes before its level, because it may end the page. */
	if (is_set)
		put_cell(c, v);
	if (!c->column->is_required)
		put_bit(&c->levels, c->n_values, is_set);
	c->n_values++;
	c->n_set += is_set;
	c->bounds.n_nulls += !is_set;
	if (c->values.len >= PAGE_BYTES || c->n_values == PAGE_VALUES)
		end_page(c);
}

size_t chunk_memory(const struct chunk *c)
{
	return c->pages.cap + c->levels.cap + c->values.cap +
	       c->bounds.min_bytes.cap + c->bounds.max_bytes.cap +
	       (c->dictionary ? sizeof *c->dictionary + c->dictionary->plain.cap
			      : 0);
}

struct chunk_summary chunk_end(struct chunk *c, struct value_buf *file)
{
	struct chunk_summary s = {.offset = file->len};

	end_page(c);
	if (c->dictionary)
		c->plain_bytes += put_page(
			&(struct page_out){
				PAGE_DICTIONARY, ENCODING_PLAIN,
				c->dictionary->n,
				value_buf_view(&c->dictionary->plain)},
			file);
	s.data_offset = file->len;
	parquet_reserve(file, c->pages.len);
	put_bytes(file, value_buf_view(&c->pages));
	value_buf_free(&c->pages);
	s.len = file->len - s.offset;
	s.plain_bytes = c->plain_bytes;
	return s;
}

void chunk_clear(struct chunk *c)
{
	if (c->dictionary)
		value_buf_free(&c->dictionary->plain);
	free(c->dictionary);
	bounds_clear(&c->bounds);
	value_buf_free(&c->pages);
	value_buf_free(&c->levels);
	value_buf_free(&c->values);
	*c = (struct chunk){.column = c->column,
			    .type = c->type,
			    .has_overflowed = c->has_overflowed};
}

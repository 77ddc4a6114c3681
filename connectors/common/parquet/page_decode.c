#include "connectors/common/parquet/page_decode.h"

#include <stdlib.h>

#include "connectors/common/parquet/thrift.h"

enum { INDEX_BITS_MAX = 32, DELTA_BLOCK_VALUES_MAX = 1 << 24 };

/* -- headers; the field IDs are those of parquet.thrift -------------------- */
static void read_page_details(struct value_reader *r, struct thrift_field outer,
			      struct page_header *h)
{
	const bool is_v1 = outer.id == 5, is_v2 = outer.id == 8;

	for (struct thrift_field f = thrift_enter(r, outer);
	     thrift_next(r, &f);) {
		if (is_v2 && f.id == 7)
			h->is_uncompressed = f.type == THRIFT_FALSE;
		if (f.id == 1)
			h->n_values = thrift_count(r, f);
		else if (f.id == (is_v2 ? 4 : 2))
			h->encoding = thrift_count(r, f);
		else if (is_v1 && f.id == 3)
			h->level_encoding = thrift_count(r, f);
		else if (is_v2 && f.id == 5)
			h->level_len = thrift_count(r, f);
		else if (is_v2 && f.id == 6)
			h->repetition_len = thrift_count(r, f);
		else
			thrift_skip(r, f);
	}
}

bool page_read_header(struct bytes data, struct page_header *out)
{
	struct value_reader r = value_reader(data);
	struct page_header h = {0};

	for (struct thrift_field f = {0}; thrift_next(&r, &f);) {
		if (f.id == 1)
			h.type = thrift_count(&r, f);
		else if (f.id == 2)
			h.plain_len = thrift_count(&r, f);
		else if (f.id == 3)
			h.packed_len = thrift_count(&r, f);
		else if (f.id == 5 || f.id == 7 || f.id == 8)
			read_page_details(&r, f, &h);
		else
			thrift_skip(&r, f);
	}
	const size_t levels = (size_t)h.repetition_len + h.level_len;

	if (r.is_bad || levels > h.plain_len || levels > h.packed_len)
		return false;
	h.len = (size_t)(r.at - data.data);
	*out = h;
	return true;
}

/* -- runs ------------------------------------------------------------------ */
static struct bytes rest_of(const struct value_reader *r)
{
	return (struct bytes){r->at, (size_t)(r->end - r->at)};
}

/* Writers may omit the padding at the end of packed values, so unpack checks
 * each value instead. */
static struct bytes take_packed(struct value_reader *r, uint64_t len)
{
	struct bytes b = rest_of(r);

	if (len < b.len)
		b.len = len;
	r->at += b.len;
	return b;
}

static inline bool unpack(struct bytes packed, uint64_t *bit, unsigned width,
			  uint64_t *out)
{
	const uint64_t from = *bit / 8, to = (*bit + width + 7) / 8;
	parquet_bits bits = 0;

	if (to > packed.len)
		return false;
	if (packed.len - from >= sizeof bits)
		memcpy(&bits, packed.data + from, sizeof bits);
	else
		memcpy(&bits, packed.data + from, to - from);
	*out = (uint64_t)(bits >> *bit % 8) &
	       (width < 64 ? (UINT64_C(1) << width) - 1 : UINT64_MAX);
	*bit += width;
	return true;
}

static struct page_runs runs_of(struct bytes data, unsigned width)
{
	return (struct page_runs){.r = value_reader(data), .width = width};
}

/* Runs that follow their length. */
static struct page_runs take_runs(struct value_reader *r)
{
	const uint8_t *head = thrift_take(r, 4);
	const size_t len = head ? parquet_get_u32(head) : 0;
	const uint8_t *data = thrift_take(r, len);

	return runs_of((struct bytes){data ? data : r->at, data ? len : 0}, 1);
}

static bool start_run(struct page_runs *s)
{
	const uint64_t head = thrift_varint(&s->r);
	const size_t value_len = (s->width + 7) / 8;

	if (s->r.is_bad || head > UINT32_MAX)
		return false;
	s->packed = (struct bytes){0};
	s->bit = s->value = 0;
	s->n_left = head >> 1;
	if (head & 1) {
		s->packed = take_packed(&s->r, s->n_left * s->width);
		s->n_left *= 8;
		return true;
	}
	const uint8_t *value = thrift_take(&s->r, value_len);

	if (value)
		memcpy(&s->value, value, value_len);
	return value != NULL;
}

static inline bool next_in_runs(struct page_runs *s, uint64_t *out)
{
	while (s->n_left == 0)
		if (!start_run(s))
			return false;
	s->n_left--;
	if (s->packed.data)
		return unpack(s->packed, &s->bit, s->width, out);
	*out = s->value;
	return true;
}

/* -- deltas ---------------------------------------------------------------- */
/* A page of only NULLs may have no header, so errors appear with the first
 * value. */
static struct page_deltas deltas_of(struct bytes data)
{
	struct page_deltas s = {.r = value_reader(data), .is_first = true};
	const uint64_t block_values = thrift_varint(&s.r);

	s.n_miniblocks = thrift_varint(&s.r);
	s.n_left = thrift_varint(&s.r);
	s.last = (uint64_t)thrift_zigzag(&s.r);
	if (s.n_miniblocks && block_values % s.n_miniblocks == 0)
		s.miniblock_values = block_values / s.n_miniblocks;
	if (s.r.is_bad || block_values > DELTA_BLOCK_VALUES_MAX ||
	    s.miniblock_values == 0 || s.miniblock_values % 8)
		s.n_left = 0;
	return s;
}

static bool start_miniblock(struct page_deltas *s)
{
	if (s->n_widths_left == 0) {
		s->min_delta = (uint64_t)thrift_zigzag(&s->r);
		s->widths = thrift_take(&s->r, s->n_miniblocks);
		s->n_widths_left = s->n_miniblocks;
	}
	if (!s->widths || *s->widths > 64)
		return false;
	s->n_widths_left--;
	s->width = *s->widths++;
	s->packed = take_packed(&s->r, s->miniblock_values / 8 * s->width);
	s->n_miniblock_left = s->miniblock_values;
	s->bit = 0;
	return true;
}

static bool next_delta(struct page_deltas *s, uint64_t *out)
{
	uint64_t delta;

	if (s->n_left == 0)
		return false;
	s->n_left--;
	if (!s->is_first) {
		if ((s->n_miniblock_left == 0 && !start_miniblock(s)) ||
		    !unpack(s->packed, &s->bit, s->width, &delta))
			return false;
		s->n_miniblock_left--;
		s->last += s->min_delta + delta;
	}
	s->is_first = false;
	*out = s->last;
	return true;
}

/* What follows deltas that have not been read yet. Nothing follows malformed
 * ones. */
static struct bytes after_deltas(struct page_deltas s)
{
	for (uint64_t n = s.n_left; n > 1;
	     n -= n - 1 < s.miniblock_values ? n - 1 : s.miniblock_values)
		if (!start_miniblock(&s))
			return (struct bytes){s.r.end, 0};
	return rest_of(&s.r);
}

/* -- values ---------------------------------------------------------------- */
void page_decoder_clear(struct page_decoder *d)
{
	free(d->offsets);
	value_buf_free(&d->scratch);
	*d = (struct page_decoder){.type = d->type,
				   .is_optional = d->is_optional};
}

static inline bool take_plain(struct value_reader *r, size_t width,
			      struct bytes *out)
{
	if (width == 0) {
		const uint8_t *head = thrift_take(r, 4);

		width = head ? parquet_get_u32(head) : 0;
	}
	*out = (struct bytes){thrift_take(r, width), width};
	return out->data != NULL;
}

bool page_set_dictionary(struct page_decoder *d, const struct page_header *h,
			 struct bytes plain)
{
	struct value_reader r = value_reader(plain);
	struct bytes entry;

	page_decoder_clear(d);
	if (d->type.physical == PHYSICAL_BOOLEAN ||
	    (h->encoding != ENCODING_PLAIN &&
	     h->encoding != ENCODING_PLAIN_DICTIONARY) ||
	    h->n_values > plain.len / (d->type.width ? d->type.width : 4))
		return false;
	if (d->type.width == 0) {
		d->offsets = mem_zero(h->n_values + 1, sizeof *d->offsets);
		for (size_t i = 0; i < h->n_values; i++) {
			d->offsets[i] = (uint32_t)(r.at - plain.data);
			if (!take_plain(&r, 0, &entry))
				return false;
		}
	}
	d->dictionary = plain;
	d->n_entries = h->n_values;
	return true;
}

/* Returns whether the encoding exists for the column's type. */
static bool start_values(struct page_decoder *d)
{
	const enum physical physical = d->type.physical;
	struct bytes data = rest_of(&d->values);

	switch (d->encoding) {
	case ENCODING_PLAIN:
		if (physical != PHYSICAL_BOOLEAN)
			return true;
		d->encoding = ENCODING_RLE;
		d->runs = runs_of((struct bytes){data.data, 0}, 1);
		d->runs.packed = data;
		d->runs.n_left = 8 * data.len;
		return true;
	case ENCODING_RLE:
		d->runs = take_runs(&d->values);
		return physical == PHYSICAL_BOOLEAN;
	case ENCODING_PLAIN_DICTIONARY:
	case ENCODING_RLE_DICTIONARY:
		d->encoding = ENCODING_RLE_DICTIONARY;
		d->runs = runs_of((struct bytes){data.data, 0}, 0);
		if (data.len && data.data[0] <= INDEX_BITS_MAX)
			d->runs = runs_of(
				(struct bytes){data.data + 1, data.len - 1},
				data.data[0]);
		return true;
	case ENCODING_DELTA_BINARY_PACKED:
		d->deltas = deltas_of(data);
		return physical == PHYSICAL_INT32 || physical == PHYSICAL_INT64;
	case ENCODING_DELTA_BYTE_ARRAY:
	case ENCODING_DELTA_LENGTH_BYTE_ARRAY:
		if (d->encoding == ENCODING_DELTA_BYTE_ARRAY) {
			d->prefixes = deltas_of(data);
			data = after_deltas(d->prefixes);
		}
		d->deltas = deltas_of(data);
		d->values = value_reader(after_deltas(d->deltas));
		d->scratch.len = 0;
		return physical >= PHYSICAL_BYTE_ARRAY;
	case ENCODING_BYTE_STREAM_SPLIT:
		d->next_split = d->n_split = 0;
		if (d->type.width && data.len % d->type.width == 0)
			d->n_split = data.len / d->type.width;
		return d->type.width > 0;
	default:
		return false;
	}
}

int page_start(struct page_decoder *d, const struct page_header *h,
	       struct bytes plain, struct err *e)
{
	d->values = value_reader(plain);
	d->encoding = (enum encoding)h->encoding;
	if (h->type == PAGE_DATA_V2) {
		thrift_take(&d->values, h->repetition_len);
		d->levels = runs_of(take_packed(&d->values, h->level_len), 1);
	} else if (d->is_optional && h->level_encoding != ENCODING_RLE) {
		return err_set(e, ERR_FORMAT,
			       "Parquet level encoding %u is not supported",
			       h->level_encoding);
	} else if (d->is_optional) {
		d->levels = take_runs(&d->values);
	}
	if (d->values.is_bad)
		return err_set(e, ERR_CORRUPT,
			       "a Parquet page has malformed levels");
	if (!start_values(d))
		return err_set(
			e, ERR_FORMAT,
			"Parquet encoding %u is not supported for physical type %u",
			h->encoding, (unsigned)d->type.physical);
	return 0;
}

static bool next_entry(struct page_decoder *d, struct bytes *out)
{
	uint64_t i;

	if (!next_in_runs(&d->runs, &i) || i >= d->n_entries)
		return false;
	if (d->type.width) {
		*out = (struct bytes){d->dictionary.data + i * d->type.width,
				      d->type.width};
		return true;
	}
	const uint8_t *at = d->dictionary.data + d->offsets[i];

	*out = (struct bytes){at + 4, parquet_get_u32(at)};
	return true;
}

static bool next_delta_bytes(struct page_decoder *d, struct bytes *out)
{
	uint64_t len, prefix;

	if (!next_delta(&d->deltas, &len))
		return false;
	/* Lengths are 32-bit integers, whose deltas may wrap. */
	len = (uint32_t)len;
	*out = (struct bytes){thrift_take(&d->values, len), len};
	if (!out->data)
		return false;
	if (d->encoding == ENCODING_DELTA_BYTE_ARRAY) {
		if (!next_delta(&d->prefixes, &prefix) ||
		    (uint32_t)prefix > d->scratch.len)
			return false;
		d->scratch.len = (uint32_t)prefix;
		memcpy(put_room(&d->scratch, len), out->data, len);
		*out = value_buf_view(&d->scratch);
	}
	return d->type.width == 0 || out->len == d->type.width;
}

static bool next_split(struct page_decoder *d, struct bytes *out)
{
	if (d->next_split == d->n_split)
		return false;
	d->scratch.len = 0;
	uint8_t *to = put_room(&d->scratch, d->type.width);

	for (size_t i = 0; i < d->type.width; i++)
		to[i] = d->values.at[i * d->n_split + d->next_split];
	d->next_split++;
	*out = value_buf_view(&d->scratch);
	return true;
}

bool page_next(struct page_decoder *d, struct bytes *out)
{
	uint64_t level = 1;

	if (d->is_optional && !next_in_runs(&d->levels, &level))
		return false;
	if (level != 1) {
		*out = (struct bytes){0};
		return level == 0;
	}
	switch (d->encoding) {
	case ENCODING_PLAIN:
		return take_plain(&d->values, d->type.width, out);
	case ENCODING_RLE_DICTIONARY:
		return next_entry(d, out);
	case ENCODING_RLE:
		*out = (struct bytes){(const uint8_t *)&d->number, 1};
		return next_in_runs(&d->runs, &d->number);
	case ENCODING_DELTA_BINARY_PACKED:
		*out = (struct bytes){(const uint8_t *)&d->number,
				      d->type.width};
		return next_delta(&d->deltas, &d->number);
	case ENCODING_BYTE_STREAM_SPLIT:
		return next_split(d, out);
	default:
		return next_delta_bytes(d, out);
	}
}

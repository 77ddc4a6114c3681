/* Decodes page headers, and the values of a flat column from decompressed
 * pages. Functions that return false have found malformed input. Pure; one
 * thread for each struct. */
#ifndef CONNECTORS_COMMON_PARQUET_PAGE_DECODE_H
#define CONNECTORS_COMMON_PARQUET_PAGE_DECODE_H

#include "connectors/common/parquet/format.h"

struct page_header {
	size_t len; /* of the header itself */
	uint32_t type, plain_len, packed_len, n_values, encoding;
	uint32_t level_encoding;            /* version 1 */
	uint32_t repetition_len, level_len; /* version 2 */
	bool is_uncompressed;               /* version 2 */
};
/* Also fails if data ends before the header does. */
bool page_read_header(struct bytes data, struct page_header *out);

/* The hybrid of run-length encoding and bit packing. */
struct page_runs {
	struct value_reader r;
	unsigned width;
	uint64_t n_left, value; /* of the current run */
	struct bytes packed;    /* data == NULL: the run repeats value */
	uint64_t bit;
};

/* DELTA_BINARY_PACKED */
struct page_deltas {
	struct value_reader r;
	uint64_t n_miniblocks, miniblock_values;
	uint64_t n_left, last, min_delta;
	bool is_first;
	const uint8_t *widths;
	uint64_t n_widths_left, n_miniblock_left, bit;
	unsigned width;
	struct bytes packed;
};

/* The decoder of one column. Zero it, and set type and is_optional. */
struct page_decoder {
	struct parquet_type type;
	bool is_optional;
	/* -- the dictionary -- */
	struct bytes dictionary;
	uint32_t n_entries, *offsets; /* only byte arrays have offsets */
	/* -- the current page -- */
	enum encoding encoding;
	struct page_runs levels, runs;
	struct value_reader values;
	struct page_deltas deltas, prefixes;
	size_t n_split, next_split;
	uint64_t number;          /* holds a decoded integer or Boolean */
	struct value_buf scratch; /* holds an assembled value */
};
void page_decoder_clear(struct page_decoder *d);

/* Both borrow plain until they are called again. */
bool page_set_dictionary(struct page_decoder *d, const struct page_header *h,
			 struct bytes plain);
/* Fails with ERR_CORRUPT, or with ERR_FORMAT for an unknown encoding. */
int page_start(struct page_decoder *d, const struct page_header *h,
	       struct bytes plain, struct err *e);
/* The next value in its PLAIN form, without a length and with a whole byte for
 * a Boolean. data == NULL stands for NULL. It is valid until the next call. The
 * caller counts the values of the page. */
bool page_next(struct page_decoder *d, struct bytes *out);

#endif

#include "connectors/common/parquet/reader.h"

#include <stdlib.h>

#include "base/check.h"
#include "connectors/common/parquet/cell_decode.h"
#include "connectors/common/parquet/codec.h"
#include "connectors/common/parquet/page_decode.h"

enum {
	/* A file up to this size is fetched whole. */
	SMALL_FILE_BYTES = 1 << 20,
	/* The first request for a larger file, which holds most footers. */
	TAIL_BYTES = 128 << 10,
	TRAILER_BYTES = 4 + PARQUET_MAGIC_BYTES,
	FOOTER_BYTES_MAX = 64 << 20,
	/* The windows of all columns together, and the limits of one. */
	WINDOWS_BYTES = 16 << 20,
	WINDOW_BYTES_MIN = 16 << 10,
	WINDOW_BYTES_MAX = 4 << 20,
	/* Fetching this much unneeded data is cheaper than another request. */
	GAP_BYTES_MAX = 256 << 10,
	/* A header is long only if its statistics contain long values. */
	HEADER_BYTES_FIRST = 256,
	HEADER_BYTES_MAX = 16 << 20
};

/* The position in one column that the file has. */
struct column_cursor {
	size_t index; /* among the requested columns */
	struct footer_chunk chunk;
	/* The fetched bytes from view_offset on. They are in this cursor's
	 * window, in that of an earlier cursor, or in the whole file. */
	struct bytes view;
	uint64_t view_offset;
	struct value_buf window;
	uint64_t next_page; /* an offset in the file */
	/* Rows of the file: the next one to decode, and the page's end. */
	uint64_t row, page_end;
	struct value_buf dictionary, page;
	struct page_decoder decoder;
	struct parquet_cell_text text;
};

struct parquet_reader {
	struct parquet_input in;
	struct footer footer;
	struct value_buf whole;        /* the file, if it is small */
	struct column_cursor *cursors; /* in the order of their chunks */
	size_t n_cursors, window_bytes;
	const struct footer_group *group; /* of the cursors; NULL: none */
	uint64_t row;
};

static uint64_t smaller(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static int fetch_range(const struct parquet_reader *r, uint64_t offset,
		       size_t len, struct value_buf *out, struct err *e)
{
	const int rc = r->in.read(r->in.ctx, offset, len, out, e);

	if (rc == 0 && out->len != len)
		return err_set(e, ERR_CORRUPT,
			       "the Parquet file is shorter than expected");
	return rc;
}

static int fail_column(const struct parquet_reader *r,
		       const struct column_cursor *c, const char *what,
		       struct err *e)
{
	return err_set(e, ERR_CORRUPT,
		       "column %.200s of the Parquet file has a malformed %s",
		       r->footer.wanted[c->index].name, what);
}

/* -- opening --------------------------------------------------------------- */
static int read_footer(struct parquet_reader *r, struct value_buf *tail,
		       struct err *e)
{
	const uint64_t size = r->in.size;
	const size_t tail_len = size <= SMALL_FILE_BYTES ? size : TAIL_BYTES;

	if (size < PARQUET_MAGIC_BYTES + TRAILER_BYTES)
		return err_set(e, ERR_CORRUPT,
			       "the file is too short to be a Parquet file");
	int rc = fetch_range(r, size - tail_len, tail_len, tail, e);

	if (rc)
		return rc;
	const uint8_t *trailer = tail->data + tail->len - TRAILER_BYTES;
	const size_t len = parquet_get_u32(trailer);

	if (memcmp(trailer + 4, "PARE", PARQUET_MAGIC_BYTES) == 0)
		return err_set(e, ERR_FORMAT,
			       "encrypted Parquet files are not supported");
	if (memcmp(trailer + 4, PARQUET_MAGIC, PARQUET_MAGIC_BYTES) != 0 ||
	    len > size - TRAILER_BYTES - PARQUET_MAGIC_BYTES ||
	    len > FOOTER_BYTES_MAX)
		return err_set(e, ERR_CORRUPT,
			       "the file does not end with a Parquet footer");
	r->footer.data_end = size - TRAILER_BYTES - len;
	if (len + TRAILER_BYTES > tail_len) {
		rc = fetch_range(r, r->footer.data_end, len + TRAILER_BYTES,
				 tail, e);
		if (rc)
			return rc;
	}
	return footer_decode(
		&r->footer,
		(struct bytes){tail->data + tail->len - TRAILER_BYTES - len,
			       len},
		e);
}

static int add_cursors(struct parquet_reader *r, struct err *e)
{
	r->cursors = mem_zero(r->footer.n, sizeof *r->cursors);
	for (size_t i = 0; i < r->footer.n; i++) {
		const struct footer_column *c = &r->footer.columns[i];

		if (!c->is_present)
			continue;
		if (parquet_cell_check(c, &r->footer.wanted[i], e))
			return ERR_FORMAT;
		r->cursors[r->n_cursors++] = (struct column_cursor){
			.index = i,
			.decoder = {.type = c->type,
				    .is_optional = c->is_optional}};
	}
	r->window_bytes =
		smaller(WINDOWS_BYTES / (r->n_cursors ? r->n_cursors : 1),
			WINDOW_BYTES_MAX);
	if (r->window_bytes < WINDOW_BYTES_MIN)
		r->window_bytes = WINDOW_BYTES_MIN;
	return 0;
}

int parquet_reader_open(const struct parquet_input *in,
			const struct warehouse_column *columns, size_t n,
			struct parquet_reader **out, struct err *e)
{
	struct parquet_reader *r = mem_zero(1, sizeof *r);

	r->in = *in;
	r->footer = (struct footer){.wanted = columns, .n = n};
	int rc = read_footer(r, &r->whole, e);

	if (r->whole.len != in->size)
		value_buf_free(&r->whole);
	if (rc == 0)
		rc = add_cursors(r, e);
	if (rc)
		parquet_reader_close(r);
	else
		*out = r;
	return rc;
}

static void clear_cursor(struct column_cursor *c)
{
	value_buf_free(&c->window);
	value_buf_free(&c->dictionary);
	value_buf_free(&c->page);
	page_decoder_clear(&c->decoder);
	c->view = (struct bytes){0};
}

void parquet_reader_close(struct parquet_reader *r)
{
	if (!r)
		return;
	for (size_t i = 0; i < r->n_cursors; i++)
		clear_cursor(&r->cursors[i]);
	free(r->cursors);
	footer_clear(&r->footer);
	value_buf_free(&r->whole);
	free(r);
}

uint64_t parquet_reader_rows(const struct parquet_reader *r)
{
	return r->footer.n_rows;
}

bool parquet_reader_has_ids(const struct parquet_reader *r)
{
	return r->footer.has_ids;
}

void parquet_reader_seek(struct parquet_reader *r, uint64_t row)
{
	r->row = row;
}

/* -- row groups ------------------------------------------------------------ */
static uint64_t end_of_chunk(const struct column_cursor *c)
{
	return c->chunk.offset + c->chunk.len;
}

static int compare_cursors(const void *a, const void *b)
{
	const struct column_cursor *x = a, *y = b;

	return (x->chunk.offset > y->chunk.offset) -
	       (x->chunk.offset < y->chunk.offset);
}

/* Fetches the chunks of at most len_max bytes whole, with one request for
 * neighbors. Their cursors never fetch again, so they can share a window. */
static int fetch_small_chunks(struct parquet_reader *r, uint64_t len_max,
			      struct err *e)
{
	const uint64_t gap_max = smaller(r->window_bytes / 2, GAP_BYTES_MAX);

	for (size_t i = 0, next; i < r->n_cursors; i = next) {
		struct column_cursor *first = &r->cursors[i];
		uint64_t end = end_of_chunk(first);

		next = i + 1;
		if (first->chunk.len > len_max)
			continue;
		for (; next < r->n_cursors; next++) {
			const struct column_cursor *c = &r->cursors[next];

			if (c->chunk.len > len_max ||
			    c->chunk.offset > end + gap_max)
				break;
			if (end_of_chunk(c) > end)
				end = end_of_chunk(c);
		}
		const int rc = fetch_range(r, first->chunk.offset,
					   end - first->chunk.offset,
					   &first->window, e);

		if (rc)
			return rc;
		for (; i < next; i++) {
			r->cursors[i].view = value_buf_view(&first->window);
			r->cursors[i].view_offset = first->chunk.offset;
		}
	}
	return 0;
}

static void rewind_cursor(const struct parquet_reader *r,
			  struct column_cursor *c)
{
	c->next_page = c->chunk.offset;
	c->row = c->page_end = r->group->first_row;
}

static int enter_group(struct parquet_reader *r, struct err *e)
{
	size_t low = 0, high = r->footer.n_groups;
	uint64_t total = 0;

	while (high - low > 1) {
		const size_t middle = low + (high - low) / 2;

		if (r->footer.groups[middle].first_row <= r->row)
			low = middle;
		else
			high = middle;
	}
	r->group = &r->footer.groups[low];
	for (size_t i = 0; i < r->n_cursors; i++) {
		struct column_cursor *c = &r->cursors[i];

		clear_cursor(c);
		c->chunk = r->group->chunks[c->index];
		c->view = value_buf_view(&r->whole);
		c->view_offset = 0;
		rewind_cursor(r, c);
		total += c->chunk.len;
	}
	if (r->whole.len)
		return 0;
	qsort(r->cursors, r->n_cursors, sizeof *r->cursors, compare_cursors);
	return fetch_small_chunks(
		r, total <= WINDOWS_BYTES ? total : r->window_bytes, e);
}

/* -- pages ----------------------------------------------------------------- */
/* Gives len bytes at the cursor's next_page, which must be within its chunk. */
static int peek_bytes(const struct parquet_reader *r, struct column_cursor *c,
		      size_t len, struct bytes *out, struct err *e)
{
	const uint64_t at = c->next_page, rest = end_of_chunk(c) - at;

	CHECK(len <= rest);
	if (at < c->view_offset || at + len > c->view_offset + c->view.len) {
		/* A large page comes with the header that follows it. */
		const size_t wanted = len < r->window_bytes
					      ? r->window_bytes
					      : len + HEADER_BYTES_FIRST;
		const int rc = fetch_range(r, at, smaller(wanted, rest),
					   &c->window, e);

		if (rc)
			return rc;
		c->view = value_buf_view(&c->window);
		c->view_offset = at;
	}
	*out = (struct bytes){c->view.data + (at - c->view_offset), len};
	return 0;
}

static int read_header(const struct parquet_reader *r, struct column_cursor *c,
		       struct page_header *h, struct err *e)
{
	const uint64_t rest = end_of_chunk(c) - c->next_page;

	for (size_t len = HEADER_BYTES_FIRST; rest && len <= HEADER_BYTES_MAX;
	     len *= 16) {
		struct bytes data;
		const int rc = peek_bytes(r, c, smaller(len, rest), &data, e);

		if (rc)
			return rc;
		if (page_read_header(data, h) &&
		    h->packed_len <= rest - h->len) {
			c->next_page += h->len;
			return 0;
		}
		if (len >= rest)
			break;
	}
	return fail_column(r, c, "page header", e);
}

/* The levels of a version 2 page are not compressed. */
static int read_body(const struct parquet_reader *r, struct column_cursor *c,
		     const struct page_header *h, struct value_buf *out,
		     struct err *e)
{
	const size_t levels = (size_t)h->repetition_len + h->level_len;
	struct bytes data;
	const int rc = peek_bytes(r, c, h->packed_len, &data, e);

	if (rc)
		return rc;
	value_buf_set(out, (struct bytes){data.data, levels});
	return parquet_decompress(
		h->is_uncompressed ? CODEC_NONE : c->chunk.codec,
		(struct bytes){data.data + levels, data.len - levels},
		h->plain_len - levels, out, e);
}

static int read_dictionary(const struct parquet_reader *r,
			   struct column_cursor *c, const struct page_header *h,
			   struct err *e)
{
	const int rc = read_body(r, c, h, &c->dictionary, e);

	if (rc == 0 && !page_set_dictionary(&c->decoder, h,
					    value_buf_view(&c->dictionary)))
		return fail_column(r, c, "dictionary", e);
	return rc;
}

/* Starts the page only if it has the reader's row. */
static int read_data_page(const struct parquet_reader *r,
			  struct column_cursor *c, const struct page_header *h,
			  struct err *e)
{
	c->row = c->page_end;
	c->page_end += h->n_values;
	if (c->page_end > r->group->first_row + r->group->n_rows)
		return fail_column(r, c, "row count", e);
	if (c->page_end <= r->row)
		return 0;
	const int rc = read_body(r, c, h, &c->page, e);

	return rc ? rc
		  : page_start(&c->decoder, h, value_buf_view(&c->page), e);
}

static int pass_page(const struct parquet_reader *r, struct column_cursor *c,
		     struct err *e)
{
	struct page_header h = {0};
	int rc = read_header(r, c, &h, e);

	if (rc)
		return rc;
	if (h.type == PAGE_DICTIONARY)
		rc = read_dictionary(r, c, &h, e);
	else if (h.type == PAGE_DATA || h.type == PAGE_DATA_V2)
		rc = read_data_page(r, c, &h, e);
	c->next_page += h.packed_len;
	return rc;
}

static int read_cell(const struct parquet_reader *r, struct column_cursor *c,
		     struct value *out, struct err *e)
{
	struct bytes plain = {0};

	if (c->row > r->row)
		rewind_cursor(r, c);
	while (c->page_end <= r->row) {
		const int rc = pass_page(r, c, e);

		if (rc)
			return rc;
	}
	for (; c->row <= r->row; c->row++)
		if (!page_next(&c->decoder, &plain))
			return fail_column(r, c, "page", e);
	if (!parquet_cell_decode(&r->footer.columns[c->index],
				 &r->footer.wanted[c->index], plain, &c->text,
				 out))
		return fail_column(r, c, "value", e);
	return 0;
}

int parquet_reader_next(struct parquet_reader *r, struct value *out,
			struct err *e)
{
	int rc = 0;

	if (r->row >= r->footer.n_rows)
		return 0;
	if (!r->group || r->row < r->group->first_row ||
	    r->row - r->group->first_row >= r->group->n_rows)
		rc = enter_group(r, e);
	if (r->n_cursors < r->footer.n)
		for (size_t i = 0; i < r->footer.n; i++)
			out[i] = (struct value){.state = VALUE_ABSENT};
	for (size_t i = 0; i < r->n_cursors && rc == 0; i++)
		rc = read_cell(r, &r->cursors[i], &out[r->cursors[i].index], e);
	if (rc) {
		r->group = NULL;
		return rc;
	}
	r->row++;
	return 1;
}

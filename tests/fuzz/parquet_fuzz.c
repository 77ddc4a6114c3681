/* A Parquet file with a column of each type. Whatever is read must fit its
 * column, and the writer must accept it. Few mutations survive decompression,
 * so the input is also decoded as a page of every encoding. */
#include "replay.h"

#include "base/check.h"
#include "connectors/common/parquet/page_decode.h"
#include "connectors/common/parquet/reader.h"
#include "connectors/common/parquet/writer.h"

enum { VALUES_MAX = 300, SEEK_ROWS = 7 };

static int read_input(void *ctx, uint64_t offset, size_t len,
		      struct value_buf *out, struct err *e)
{
	const struct bytes *file = ctx;

	CHECK(offset <= file->len && len <= file->len - offset);
	value_buf_set(out, (struct bytes){file->data + offset, len});
	return 0;
}

static void copy_column(struct bytes file, const struct warehouse_column *c)
{
	const struct parquet_input in = {&file, file.len, read_input};
	struct parquet_reader *r = NULL;
	struct value_buf copy = {0};
	struct arena arena;
	struct value v;
	int rc = parquet_reader_open(&in, c, 1, &r, NULL);

	CHECK(rc == 0 || rc == ERR_CORRUPT || rc == ERR_FORMAT);
	if (rc)
		return;
	struct parquet *p = parquet_new(c, 1);

	arena_init(&arena, 256);
	for (size_t i = 1; i < VALUES_MAX; i++) {
		rc = parquet_reader_next(r, &v, NULL);
		if (rc != 1)
			break;
		CHECK(warehouse_fit(c, &v, &arena, NULL) == 0);
		parquet_add(p, &v);
		if (i % SEEK_ROWS == 0)
			parquet_reader_seek(r, i % 3 ? 2 * i : i / 2);
	}
	CHECK(rc >= 0 || rc == ERR_CORRUPT || rc == ERR_FORMAT);
	parquet_end(p, &copy);
	value_buf_free(&copy);
	arena_free(&arena);
	parquet_free(p);
	parquet_reader_close(r);
}

static void decode_page(struct bytes page, struct parquet_type type,
			uint32_t encoding, bool is_optional)
{
	struct page_decoder d = {.type = type, .is_optional = is_optional};
	const struct page_header h = {.encoding = encoding,
				      .level_encoding = ENCODING_RLE};
	struct value_buf copy = {0};
	struct bytes plain;

	page_set_dictionary(&d, &(struct page_header){.n_values = 3}, page);
	if (page_start(&d, &h, page, NULL) == 0) {
		for (int i = 0; i < VALUES_MAX && page_next(&d, &plain); i++) {
			CHECK(!plain.data || !type.width ||
			      plain.len == type.width);
			value_buf_set(&copy, plain);
		}
	}
	value_buf_free(&copy);
	page_decoder_clear(&d);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	static const struct parquet_type types[] = {{PHYSICAL_BOOLEAN, 0},
						    {PHYSICAL_INT32, 4},
						    {PHYSICAL_INT64, 8},
						    {PHYSICAL_BYTE_ARRAY, 0},
						    {PHYSICAL_FIXED, 3}};
	const struct bytes input = {data, len};

	if (len == 0)
		return 0;
	/* In the corpus, a column's field ID is the number of its type. */
	for (int type = VALUE_BOOL; type <= VALUE_UUID; type++) {
		const struct warehouse_column c = {
			.name = value_type_name((enum value_type)type),
			.type = (enum value_type)type,
			.precision = WAREHOUSE_DIGITS_MAX,
			.scale = 2,
			.id = type};

		if (type != VALUE_INTERVAL)
			copy_column(input, &c);
	}
	for (size_t i = 0; i < sizeof types / sizeof *types; i++)
		for (uint32_t k = 0; k <= ENCODING_BYTE_STREAM_SPLIT; k++) {
			decode_page(input, types[i], k, false);
			decode_page(input, types[i], k, true);
		}
	return 0;
}

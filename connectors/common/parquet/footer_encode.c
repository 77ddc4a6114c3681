/* The field IDs are those of parquet.thrift. */
#include "connectors/common/parquet/footer_encode.h"

#include "connectors/common/parquet/thrift.h"

enum { INT32_DIGITS = 9, INT64_DIGITS = 18 };

static const struct {
	struct parquet_type type;
	enum converted converted;
	enum logical logical;
} column_forms[VALUE__N] = {
	[VALUE_BOOL] = {{PHYSICAL_BOOLEAN, 0}, CONVERTED_NONE, LOGICAL_NONE},
	[VALUE_INT64] = {{PHYSICAL_INT64, 8}, CONVERTED_NONE, LOGICAL_NONE},
	[VALUE_UINT64] = {{PHYSICAL_INT64, 8}, CONVERTED_UINT_64, LOGICAL_NONE},
	[VALUE_DECIMAL] = {{PHYSICAL_FIXED, WAREHOUSE_DECIMAL_BYTES},
			   CONVERTED_DECIMAL,
			   LOGICAL_DECIMAL},
	[VALUE_F32] = {{PHYSICAL_FLOAT, 4}, CONVERTED_NONE, LOGICAL_NONE},
	[VALUE_F64] = {{PHYSICAL_DOUBLE, 8}, CONVERTED_NONE, LOGICAL_NONE},
	[VALUE_TEXT] = {{PHYSICAL_BYTE_ARRAY, 0},
			CONVERTED_UTF8,
			LOGICAL_STRING},
	[VALUE_BYTES] = {{PHYSICAL_BYTE_ARRAY, 0},
			 CONVERTED_NONE,
			 LOGICAL_NONE},
	[VALUE_DATE] = {{PHYSICAL_INT32, 4}, CONVERTED_DATE, LOGICAL_DATE},
	[VALUE_TIME] = {{PHYSICAL_INT64, 8}, CONVERTED_NONE, LOGICAL_TIME},
	[VALUE_DATETIME] = {{PHYSICAL_INT64, 8},
			    CONVERTED_NONE,
			    LOGICAL_TIMESTAMP},
	[VALUE_TIMESTAMP] = {{PHYSICAL_INT64, 8},
			     CONVERTED_TIMESTAMP_MICROS,
			     LOGICAL_TIMESTAMP},
	[VALUE_UUID] = {{PHYSICAL_FIXED, 16}, CONVERTED_NONE, LOGICAL_UUID},
};

/* Iceberg requires the smallest type that holds the precision. */
static struct parquet_type iceberg_decimal(int precision)
{
	struct parquet_type fixed = {PHYSICAL_FIXED, 1};
	parquet_bits limit = 1;

	if (precision <= INT32_DIGITS)
		return (struct parquet_type){PHYSICAL_INT32, 4};
	if (precision <= INT64_DIGITS)
		return (struct parquet_type){PHYSICAL_INT64, 8};
	for (int i = 0; i < precision; i++)
		limit *= 10;
	for (; limit > INT8_MAX; limit >>= 8)
		fixed.width++;
	return fixed;
}

struct parquet_type footer_type_of(const struct warehouse_column *c)
{
	if (c->type == VALUE_INT64 && c->max && c->max <= INT32_MAX)
		return (struct parquet_type){PHYSICAL_INT32, 4};
	if (c->type == VALUE_DECIMAL && c->id)
		return iceberg_decimal(c->precision);
	return column_forms[c->type].type;
}

static void put_logical(struct thrift_writer *t,
			const struct warehouse_column *c)
{
	const enum logical logical = column_forms[c->type].logical;

	thrift_begin(t, 10);
	thrift_begin(t, (int)logical);
	if (logical == LOGICAL_DECIMAL) {
		thrift_put_i32(t, 1, c->scale);
		thrift_put_i32(t, 2, c->precision);
	} else if (logical == LOGICAL_TIME || logical == LOGICAL_TIMESTAMP) {
		thrift_put_bool(t, 1, c->type == VALUE_TIMESTAMP); /* in UTC */
		thrift_begin(t, 2);
		thrift_begin(t, UNIT_MICROS);
		thrift_end(t);
		thrift_end(t);
	}
	thrift_end(t);
	thrift_end(t);
}

static void put_element(struct thrift_writer *t,
			const struct warehouse_column *c)
{
	const struct parquet_type type = footer_type_of(c);

	thrift_begin(t, 0);
	thrift_put_i32(t, 1, type.physical);
	if (type.physical == PHYSICAL_FIXED)
		thrift_put_i32(t, 2, (int64_t)type.width);
	thrift_put_i32(t, 3,
		       c->is_required ? REPETITION_REQUIRED
				      : REPETITION_OPTIONAL);
	thrift_put_bytes(t, 4, bytes_of_text(c->name));
	if (column_forms[c->type].converted != CONVERTED_NONE)
		thrift_put_i32(t, 6, column_forms[c->type].converted);
	if (c->type == VALUE_DECIMAL) {
		thrift_put_i32(t, 7, c->scale);
		thrift_put_i32(t, 8, c->precision);
	}
	if (c->id)
		thrift_put_i32(t, 9, c->id);
	if (column_forms[c->type].logical)
		put_logical(t, c);
	thrift_end(t);
}

static void put_statistics(struct thrift_writer *t, const struct chunk *c)
{
	struct encoded_bounds b =
		bounds_encode(&c->bounds, c->column, c->type, BOUNDS_PARQUET);

	thrift_begin(t, 12);
	thrift_put_i64(t, 3, c->bounds.n_nulls);
	if (b.lower.data && b.upper.data) {
		thrift_put_bytes(t, 5, value_buf_view(&b.upper));
		thrift_put_bytes(t, 6, value_buf_view(&b.lower));
		thrift_put_bool(t, 7, b.is_upper_exact);
		thrift_put_bool(t, 8, b.is_lower_exact);
	}
	thrift_end(t);
	value_buf_free(&b.lower);
	value_buf_free(&b.upper);
}

static void put_chunk(struct thrift_writer *t, const struct chunk *c,
		      const struct chunk_summary *s, size_t n_rows)
{
	const bool has_dictionary = s->offset != s->data_offset;

	thrift_begin(t, 0);
	thrift_put_i64(t, 2, 0);
	thrift_begin(t, 3);
	thrift_put_i32(t, 1, c->type.physical);
	thrift_put_list(t, 2, THRIFT_I32, has_dictionary ? 3 : 2);
	value_buf_zigzag(t->out, ENCODING_PLAIN);
	value_buf_zigzag(t->out, ENCODING_RLE);
	if (has_dictionary)
		value_buf_zigzag(t->out, ENCODING_RLE_DICTIONARY);
	thrift_put_list(t, 3, THRIFT_BINARY, 1);
	value_buf_bytes(t->out, bytes_of_text(c->column->name));
	thrift_put_i32(t, 4, CODEC_ZSTD);
	thrift_put_i64(t, 5, n_rows);
	thrift_put_i64(t, 6, s->plain_bytes);
	thrift_put_i64(t, 7, s->len);
	thrift_put_i64(t, 9, s->data_offset);
	if (has_dictionary)
		thrift_put_i64(t, 11, s->offset);
	put_statistics(t, c);
	thrift_end(t);
	thrift_end(t);
}

void footer_add_group(struct footer_groups *g, const struct chunk *chunks,
		      const struct chunk_summary *summaries, size_t n,
		      size_t n_rows)
{
	struct thrift_writer t = {.out = &g->encoded};
	size_t plain_bytes = 0;

	thrift_begin(&t, 0);
	thrift_put_list(&t, 1, THRIFT_STRUCT, n);
	for (size_t i = 0; i < n; i++) {
		put_chunk(&t, &chunks[i], &summaries[i], n_rows);
		plain_bytes += summaries[i].plain_bytes;
	}
	thrift_put_i64(&t, 2, plain_bytes);
	thrift_put_i64(&t, 3, n_rows);
	thrift_end(&t);
	g->n++;
	g->n_rows += n_rows;
}

/* Spark refuses a date before 1582 and a timestamp before 1900, unless this key
 * says that the file has the proleptic Gregorian calendar, as Spark 3 does. */
static void put_calendar(struct thrift_writer *t)
{
	thrift_put_list(t, 5, THRIFT_STRUCT, 1);
	thrift_begin(t, 0);
	thrift_put_bytes(t, 1, bytes_of_text("org.apache.spark.version"));
	thrift_put_bytes(t, 2, bytes_of_text("3.0.0"));
	thrift_end(t);
}

/* Readers ignore the bounds unless each column has TYPE_ORDER. */
static void put_column_orders(struct thrift_writer *t, size_t n)
{
	thrift_put_list(t, 7, THRIFT_STRUCT, n);
	for (size_t i = 0; i < n; i++) {
		thrift_begin(t, 0);
		thrift_begin(t, 1);
		thrift_end(t);
		thrift_end(t);
	}
}

void footer_encode(const struct warehouse_column *columns, size_t n,
		   const struct footer_groups *g, struct value_buf *out)
{
	struct thrift_writer t = {.out = out};

	thrift_begin(&t, 0);
	thrift_put_i32(&t, 1, 1);
	thrift_put_list(&t, 2, THRIFT_STRUCT, n + 1);
	thrift_begin(&t, 0);
	thrift_put_bytes(&t, 4, bytes_of_text("schema"));
	thrift_put_i32(&t, 5, (int64_t)n);
	thrift_end(&t);
	for (size_t i = 0; i < n; i++)
		put_element(&t, &columns[i]);
	thrift_put_i64(&t, 3, g->n_rows);
	thrift_put_list(&t, 4, THRIFT_STRUCT, g->n);
	put_bytes(out, value_buf_view(&g->encoded));
	put_calendar(&t);
	thrift_put_bytes(&t, 6, bytes_of_text("synod"));
	put_column_orders(&t, n);
	thrift_end(&t);
}

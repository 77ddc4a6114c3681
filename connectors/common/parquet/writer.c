/* The numbers of fields and of enumerators are those of parquet.thrift. */
#include "connectors/common/parquet/writer.h"

#include <stdlib.h>

#include "base/check.h"
#include "connectors/common/event/put.h"

#include <zstd.h>

enum { PAGE_BYTES = 256 << 10, PAGE_VALUES = 1 << 16, PACK_LEVEL = 3 };

enum physical { BOOLEAN, INT32, INT64, FLOAT = 4, DOUBLE, BYTE_ARRAY, FIXED };
enum converted {
	NONE = -1,
	UTF8,
	DECIMAL = 5,
	DATE,
	MICROS = 10,
	UINT_64 = 14
};
enum logical { LOGICAL_TIME = 7, LOGICAL_TIMESTAMP, LOGICAL_UUID = 14 };
enum { PLAIN = 0, RLE = 3, CODEC_ZSTD = 6, OPTIONAL = 1, DATA_PAGE = 0 };

static const struct {
	enum physical physical;
	enum converted converted;
	enum logical logical; /* 0: the one before says it all */
} forms[VALUE__N] = {
	[VALUE_BOOL] = {BOOLEAN, NONE, 0},
	[VALUE_INT64] = {INT64, NONE, 0},
	[VALUE_UINT64] = {INT64, UINT_64, 0},
	[VALUE_DECIMAL] = {FIXED, DECIMAL, 0},
	[VALUE_F32] = {FLOAT, NONE, 0},
	[VALUE_F64] = {DOUBLE, NONE, 0},
	[VALUE_TEXT] = {BYTE_ARRAY, UTF8, 0},
	[VALUE_BYTES] = {BYTE_ARRAY, NONE, 0},
	[VALUE_DATE] = {INT32, DATE, 0},
	[VALUE_TIME] = {INT64, NONE, LOGICAL_TIME},
	[VALUE_DATETIME] = {INT64, NONE, LOGICAL_TIMESTAMP},
	[VALUE_TIMESTAMP] = {INT64, MICROS, LOGICAL_TIMESTAMP},
	[VALUE_UUID] = {FIXED, NONE, LOGICAL_UUID},
};

struct chunk {
	struct value_buf pages; /* that are done */
	size_t plain_bytes;     /* which they would take without zstd */
	struct value_buf are_set, values; /* of the page at hand */
	size_t n_values, n_set;           /* likewise */
	size_t offset, len;               /* in the file */
};

struct parquet {
	const struct warehouse_column *columns;
	struct chunk *chunks;
	size_t n, n_rows, n_bytes;
};

/* -- the compact protocol of Thrift ---------------------------------------- */
enum wire { YES = 1, NO, I32 = 5, I64, BINARY = 8, LIST, STRUCT = 12 };
enum { DEPTH_MAX = 8, SHORT_LIST = 15 };

struct thrift {
	struct value_buf *out;
	int ids[DEPTH_MAX]; /* of the last field of each open struct */
	size_t depth;
};

/* Our fields ascend, and by less than 16. */
static void field(struct thrift *t, int id, enum wire wire)
{
	put_char(t->out, (char)((id - t->ids[t->depth]) << 4 | (int)wire));
	t->ids[t->depth] = id;
}

static void number(struct thrift *t, int id, enum wire wire, size_t n)
{
	field(t, id, wire);
	value_buf_zigzag(t->out, (int64_t)n);
}

static void text(struct thrift *t, int id, const char *words)
{
	field(t, id, BINARY);
	value_buf_bytes(t->out, bytes_of_text(words));
}

static void list(struct thrift *t, int id, enum wire wire, size_t n)
{
	field(t, id, LIST);
	put_char(t->out, (char)((n < SHORT_LIST ? n : SHORT_LIST) << 4 | wire));
	if (n >= SHORT_LIST)
		value_buf_varint(t->out, n);
}

/* id 0: a member of a list. */
static void begin(struct thrift *t, int id)
{
	if (id)
		field(t, id, STRUCT);
	CHECK(t->depth + 1 < DEPTH_MAX);
	t->ids[++t->depth] = 0;
}

static void end(struct thrift *t)
{
	put_char(t->out, 0);
	t->depth--;
}

/* -- pages ----------------------------------------------------------------- */
struct parquet *parquet_new(const struct warehouse_column *columns, size_t n)
{
	struct parquet *p = mem_zero(1, sizeof *p);

	*p = (struct parquet){.columns = columns,
			      .chunks = mem_zero(n, sizeof *p->chunks),
			      .n = n};
	return p;
}

void parquet_free(struct parquet *p)
{
	if (!p)
		return;
	for (size_t i = 0; i < p->n; i++) {
		value_buf_free(&p->chunks[i].pages);
		value_buf_free(&p->chunks[i].are_set);
		value_buf_free(&p->chunks[i].values);
	}
	free(p->chunks);
	free(p);
}

static void put_fixed(struct value_buf *out, uint64_t n, size_t len)
{
	for (size_t i = 0; i < len; i++)
		put_char(out, (char)(n >> 8 * i));
}

static void put_page_head(struct chunk *c, size_t plain_len, size_t packed_len)
{
	struct thrift t = {.out = &c->pages};
	const size_t from = c->pages.len;

	begin(&t, 0);
	number(&t, 1, I32, DATA_PAGE);
	number(&t, 2, I32, plain_len);
	number(&t, 3, I32, packed_len);
	begin(&t, 5);
	number(&t, 1, I32, c->n_values);
	number(&t, 2, I32, PLAIN);
	number(&t, 3, I32, RLE);
	number(&t, 4, I32, RLE);
	end(&t);
	end(&t);
	c->plain_bytes += c->pages.len - from + plain_len;
}

/* Which values are set stands in front of them, as one run of bits. */
static void end_page(struct chunk *c)
{
	struct value_buf plain = {0}, run = {0};

	if (c->n_values == 0)
		return;
	value_buf_varint(&run, c->are_set.len << 1 | 1);
	put_fixed(&plain, run.len + c->are_set.len, 4);
	put_bytes(&plain, value_buf_view(&run));
	value_buf_free(&run);
	put_bytes(&plain, value_buf_view(&c->are_set));
	put_bytes(&plain, value_buf_view(&c->values));

	const size_t cap = ZSTD_compressBound(plain.len);
	uint8_t *packed = mem_alloc(cap);
	const size_t len =
		ZSTD_compress(packed, cap, plain.data, plain.len, PACK_LEVEL);

	CHECK(!ZSTD_isError(len));
	put_page_head(c, plain.len, len);
	value_buf_put(&c->pages, packed, len);
	free(packed);
	value_buf_free(&plain);
	value_buf_free(&c->are_set);
	value_buf_free(&c->values);
	c->n_values = c->n_set = 0;
}

static void put_bit(struct value_buf *bits, size_t nth, bool is_set)
{
	if (nth % 8 == 0)
		put_char(bits, 0);
	bits->data[bits->len - 1] |= (uint8_t)(is_set << nth % 8);
}

static void put_value(struct chunk *c, const struct warehouse_column *column,
		      const struct value *v)
{
	struct value_buf *out = &c->values;
	uint32_t bits;

	switch (column->type) {
	case VALUE_BOOL:
		put_bit(out, c->n_set, v->boolean);
		break;
	case VALUE_DECIMAL:
		warehouse_unscaled(column, v->bytes,
				   put_room(out, WAREHOUSE_DECIMAL_BYTES));
		break;
	case VALUE_F32:
		memcpy(&bits, &v->f32, sizeof bits);
		put_fixed(out, bits, 4);
		break;
	case VALUE_TEXT:
	case VALUE_BYTES:
		put_fixed(out, v->bytes.len, 4);
		put_bytes(out, v->bytes);
		break;
	case VALUE_DATE:
	case VALUE_DATETIME:
	case VALUE_TIMESTAMP:
		put_fixed(out, (uint64_t)warehouse_moment(v),
			  column->type == VALUE_DATE ? 4 : 8);
		break;
	case VALUE_UUID:
		put_bytes(out, (struct bytes){v->uuid, sizeof v->uuid});
		break;
	default:
		put_fixed(out, v->u64, 8);
	}
	c->n_set++;
}

void parquet_add(struct parquet *p, const struct value *values)
{
	p->n_rows++;
	p->n_bytes = p->n * sizeof *p->chunks;
	for (size_t i = 0; i < p->n; i++) {
		struct chunk *c = &p->chunks[i];

		put_bit(&c->are_set, c->n_values++,
			values[i].state == VALUE_SET);
		if (values[i].state == VALUE_SET)
			put_value(c, &p->columns[i], &values[i]);
		if (c->values.len >= PAGE_BYTES || c->n_values == PAGE_VALUES)
			end_page(c);
		p->n_bytes += c->pages.cap + c->are_set.cap + c->values.cap;
	}
}

size_t parquet_bytes(const struct parquet *p)
{
	return p->n_bytes;
}

/* -- the footer ------------------------------------------------------------ */
static void put_logical(struct thrift *t, enum value_type type)
{
	begin(t, 10);
	begin(t, (int)forms[type].logical);
	if (forms[type].logical != LOGICAL_UUID) {
		field(t, 1, type == VALUE_TIMESTAMP ? YES : NO); /* is UTC */
		begin(t, 2);
		begin(t, 2); /* microseconds */
		end(t);
		end(t);
	}
	end(t);
	end(t);
}

static void put_element(struct thrift *t, const struct warehouse_column *c)
{
	begin(t, 0);
	number(t, 1, I32, forms[c->type].physical);
	if (forms[c->type].physical == FIXED) /* a UUID is as long */
		number(t, 2, I32, WAREHOUSE_DECIMAL_BYTES);
	number(t, 3, I32, OPTIONAL);
	text(t, 4, c->name);
	if (forms[c->type].converted != NONE)
		number(t, 6, I32, (size_t)forms[c->type].converted);
	if (c->type == VALUE_DECIMAL) {
		number(t, 7, I32, (size_t)c->scale);
		number(t, 8, I32, (size_t)c->precision);
	}
	if (forms[c->type].logical)
		put_logical(t, c->type);
	end(t);
}

static void put_chunk(struct thrift *t, const struct parquet *p, size_t i)
{
	const struct chunk *c = &p->chunks[i];

	begin(t, 0);
	number(t, 2, I64, 0);
	begin(t, 3);
	number(t, 1, I32, forms[p->columns[i].type].physical);
	list(t, 2, I32, 2);
	value_buf_zigzag(t->out, PLAIN);
	value_buf_zigzag(t->out, RLE);
	list(t, 3, BINARY, 1);
	value_buf_bytes(t->out, bytes_of_text(p->columns[i].name));
	number(t, 4, I32, CODEC_ZSTD);
	number(t, 5, I64, p->n_rows);
	number(t, 6, I64, c->plain_bytes);
	number(t, 7, I64, c->len);
	number(t, 9, I64, c->offset);
	end(t);
	end(t);
}

/* Spark refuses a date before 1582 and a timestamp before 1900, unless this key
 * says that the file has the proleptic Gregorian calendar, as Spark 3 does. */
static void put_calendar(struct thrift *t)
{
	list(t, 5, STRUCT, 1);
	begin(t, 0);
	text(t, 1, "org.apache.spark.version");
	text(t, 2, "3.0.0");
	end(t);
}

static void put_footer(const struct parquet *p, struct value_buf *out)
{
	struct thrift t = {.out = out};
	size_t plain_bytes = 0;

	begin(&t, 0);
	number(&t, 1, I32, 1);
	list(&t, 2, STRUCT, p->n + 1);
	begin(&t, 0);
	text(&t, 4, "schema");
	number(&t, 5, I32, p->n);
	end(&t);
	for (size_t i = 0; i < p->n; i++)
		put_element(&t, &p->columns[i]);
	number(&t, 3, I64, p->n_rows);
	list(&t, 4, STRUCT, 1);
	begin(&t, 0);
	list(&t, 1, STRUCT, p->n);
	for (size_t i = 0; i < p->n; i++) {
		put_chunk(&t, p, i);
		plain_bytes += p->chunks[i].plain_bytes;
	}
	number(&t, 2, I64, plain_bytes);
	number(&t, 3, I64, p->n_rows);
	end(&t);
	put_calendar(&t);
	text(&t, 6, "synod");
	end(&t);
}

void parquet_end(struct parquet *p, struct value_buf *out)
{
	put_raw(out, "PAR1");
	for (size_t i = 0; i < p->n; i++) {
		struct chunk *c = &p->chunks[i];

		end_page(c);
		c->offset = out->len;
		c->len = c->pages.len;
		put_bytes(out, value_buf_view(&c->pages));
		value_buf_free(&c->pages);
	}
	const size_t from = out->len;

	put_footer(p, out);
	put_fixed(out, out->len - from, 4);
	put_raw(out, "PAR1");
}

#include "connectors/mysql/types.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "base/check.h"
#include "connectors/common/value/raw_value.h"
#include "connectors/common/value/text.h"

enum {
	TYPES_BIT_MAX = 64,
	/* In front of the WKB of a geometry, as the server keeps it. */
	TYPES_SRID_BYTES = 4,
};

static const struct {
	const char *name;
	enum value_type type;
} types[] = {
	{"tinyint", VALUE_INT64},     {"smallint", VALUE_INT64},
	{"mediumint", VALUE_INT64},   {"int", VALUE_INT64},
	{"bigint", VALUE_INT64},      {"year", VALUE_INT64},
	{"decimal", VALUE_DECIMAL},   {"float", VALUE_F32},
	{"double", VALUE_F64},        {"char", VALUE_TEXT},
	{"varchar", VALUE_TEXT},      {"tinytext", VALUE_TEXT},
	{"text", VALUE_TEXT},         {"mediumtext", VALUE_TEXT},
	{"longtext", VALUE_TEXT},     {"binary", VALUE_BYTES},
	{"varbinary", VALUE_BYTES},   {"tinyblob", VALUE_BYTES},
	{"blob", VALUE_BYTES},        {"mediumblob", VALUE_BYTES},
	{"longblob", VALUE_BYTES},    {"vector", VALUE_BYTES},
	{"date", VALUE_DATE},         {"time", VALUE_TIME},
	{"datetime", VALUE_DATETIME}, {"timestamp", VALUE_TIMESTAMP},
	{"enum", VALUE_ENUM},         {"bit", VALUE_BIT},
	{"json", VALUE_JSON},         {"uuid", VALUE_UUID},
};

static const char *const geometries[] = {
	"geometry",       "point",
	"linestring",     "polygon",
	"multipoint",     "multilinestring",
	"multipolygon",   "geometrycollection",
	"geomcollection",
};

enum value_type my_types_of(const char *data_type, const char *column_type,
			    bool is_json)
{
	if (is_json)
		return VALUE_JSON;
	if (strncmp(column_type, "tinyint(1)", 10) == 0 &&
	    !strstr(column_type, "unsigned"))
		return VALUE_BOOL;
	if (strcmp(data_type, "bigint") == 0 && strstr(column_type, "unsigned"))
		return VALUE_UINT64;
	for (size_t i = 0; i < sizeof types / sizeof *types; i++)
		if (strcmp(types[i].name, data_type) == 0)
			return types[i].type;
	return VALUE_NATIVE;
}

/* Is the native type this one, whatever its length? */
static bool is_of(const char *native, const char *name)
{
	size_t len = strlen(name);

	return native && strncmp(native, name, len) == 0 &&
	       !strchr("abcdefghijklmnopqrstuvwxyz0123456789",
		       native[len] ? native[len] : '(');
}

bool my_types_is_geometry(const char *native)
{
	for (size_t i = 0; i < sizeof geometries / sizeof *geometries; i++)
		if (is_of(native, geometries[i]))
			return true;
	return false;
}

/* -- reading --------------------------------------------------------------- */
void my_types_select(struct sql *sql, const char *column, const char *native)
{
	/* The server would put a ? for each byte beyond ASCII. */
	bool is_raw = strstr(native, " character set ascii") != NULL;

	my_sql_add(sql, is_raw ? "CAST({%s} AS BINARY)" : "{%s}", column);
	if (is_of(native, "float"))
		sql_add(sql, " * 1e0");
}

static int read_bit(const char *native, struct bytes raw, struct arena *arena,
		    struct value *out, struct err *e)
{
	const char *bracket = strchr(native, '(');
	size_t n = bracket ? strtoul(bracket + 1, NULL, 10) : 1;

	if (n == 0 || n > TYPES_BIT_MAX || raw.len != (n + 7) / 8)
		return err_set(e, ERR_DATA,
			       "the value is not a valid %s value" ADVICE_FIT,
			       native);
	uint8_t *digits = arena_alloc(arena, n);
	for (size_t i = 0; i < n; i++) {
		size_t bit = n - 1 - i;
		uint8_t byte = raw.data[raw.len - 1 - bit / 8];
		digits[i] = (byte >> bit % 8) & 1 ? '1' : '0';
	}
	*out = (struct value){
		.state = VALUE_SET, .type = VALUE_BIT, .bytes = {digits, n}};
	return 0;
}

/* SRID and WKB in hex digits: no text of a geometry says both. */
static void read_geometry(struct bytes raw, struct arena *arena,
			  struct value *out)
{
	static const char hex[] = "0123456789abcdef";
	uint8_t *text = arena_alloc(arena, 2 * raw.len + 1);

	for (size_t i = 0; i < raw.len; i++) {
		text[2 * i] = (uint8_t)hex[raw.data[i] >> 4];
		text[2 * i + 1] = (uint8_t)hex[raw.data[i] & 15];
	}
	*out = (struct value){.state = VALUE_SET,
			      .type = VALUE_NATIVE,
			      .bytes = {text, 2 * raw.len}};
}

/* A text that is no value of the type: an odd one, as the binlog gives it
 * (cell.c). The server writes fractions as long as the column has them. */
static void read_odd(enum value_type type, struct bytes text,
		     struct arena *arena, struct value *out)
{
	bool has_point = memchr(text.data, '.', text.len) != NULL;

	while (has_point && text.len && text.data[text.len - 1] == '0')
		text.len--;
	if (has_point && text.len && text.data[text.len - 1] == '.')
		text.len--;
	raw_value_make(&(struct raw_value){.kind = NATIVE_MARIADB,
					   .form = type == VALUE_BOOL
							   ? RAW_VALUE_INTEGER
							   : RAW_VALUE_TEXT,
					   .body = text},
		       arena, out);
}

/* Zero dates, and numbers that are no bool. */
static bool may_be_odd(enum value_type type)
{
	return type == VALUE_BOOL || type == VALUE_DATE ||
	       type == VALUE_DATETIME || type == VALUE_TIMESTAMP;
}

int my_types_from_text(struct my_types_field f, struct bytes text,
		       struct arena *arena, struct value *out, struct err *e)
{
	enum value_type type = f.type;
	const char *native = f.native;

	if (type == VALUE_BIT && is_of(native, "bit"))
		return read_bit(native, text, arena, out, e);
	if (type == VALUE_BOOL && is_of(native, "bit")) {
		*out = (struct value){.state = VALUE_SET,
				      .type = VALUE_BOOL,
				      .boolean = text.len && text.data[0]};
		return 0;
	}
	if (type == VALUE_NATIVE && my_types_is_geometry(native)) {
		read_geometry(text, arena, out);
		return 0;
	}
	if (type == VALUE_BYTES) {
		*out = (struct value){
			.state = VALUE_SET, .type = type, .bytes = text};
		return 0;
	}
	int error = text_to_value(type, text, arena, out, e);
	if (error && may_be_odd(type)) {
		read_odd(type, text, arena, out);
		return 0;
	}
	if (!error && type == VALUE_F32)
		out->f32 += 0.0f; /* as in cell.c */
	if (!error && type == VALUE_F64)
		out->f64 += 0.0;
	return error;
}

/* -- writing --------------------------------------------------------------- */
static int refuse_unheld(struct err *e, const char *what)
{
	return err_set(e, ERR_DATA,
		       "the target column cannot store %s" ADVICE_FIT, what);
}

/* With all the digits that a double needs, and an exponent: without one it
 * would be a decimal. */
static int write_float(struct sql *sql, double d, struct err *e)
{
	if (isnan(d))
		return refuse_unheld(e, "NaN");
	if (isinf(d))
		return refuse_unheld(e, "an infinite number");
	sql_add(sql, "%.17e", d);
	return 0;
}

static int write_bits(struct sql *sql, struct bytes bits, struct err *e)
{
	if (bits.len == 0 || bits.len > TYPES_BIT_MAX)
		return refuse_unheld(e, "a bit string of this length");
	sql_put(sql, "b'", 2);
	sql_put(sql, (const char *)bits.data, bits.len);
	sql_put(sql, "'", 1);
	return 0;
}

static int write_geometry(struct sql *sql, struct bytes hex, struct err *e)
{
	for (size_t i = 0; i < hex.len; i++)
		if (!strchr("0123456789abcdef",
			    hex.data[i] ? hex.data[i] : ' '))
			return refuse_unheld(
				e, "text that is not a valid geometry");
	if (hex.len < 2 * TYPES_SRID_BYTES || hex.len % 2)
		return refuse_unheld(e, "text that is not a valid geometry");
	sql_put(sql, "x'", 2);
	sql_put(sql, (const char *)hex.data, hex.len);
	sql_put(sql, "'", 1);
	return 0;
}

/* A year of two digits would become one of four. */
static int write_int(struct sql *sql, const char *native, int64_t i,
		     struct err *e)
{
	if (!is_of(native, "year")) {
		sql_add(sql, "%" PRId64, i);
		return 0;
	}
	if (i < 0 || i > 9999)
		return refuse_unheld(e, "a year outside 1901 to 2155");
	sql_add(sql, "'%04" PRId64 "'", i);
	return 0;
}

static bool is_infinite(const struct value *v)
{
	return v->i64 == INT64_MIN || v->i64 == INT64_MAX;
}

/* Four digits of a year, and no era: else the server would read another one. */
static int write_time(struct sql *sql, const struct value *v, struct err *e)
{
	static const int64_t day_us = INT64_C(86400000000);
	static const int64_t first = -719162, end = 2932897; /* 0001, 10000 */
	struct value_buf buf = {0};
	struct value plain = *v;

	if (v->type != VALUE_TIME && is_infinite(v))
		return refuse_unheld(e, "an infinite date");
	if (v->type == VALUE_DATE && (v->i64 < first || v->i64 >= end))
		return refuse_unheld(e, "a year outside 1 to 9999");
	if ((v->type == VALUE_DATETIME || v->type == VALUE_TIMESTAMP) &&
	    (v->i64 < first * day_us || v->i64 >= end * day_us))
		return refuse_unheld(e, "a year outside 1 to 9999");
	/* The session is in UTC, and takes no offset in the text. */
	if (plain.type == VALUE_TIMESTAMP)
		plain.type = VALUE_DATETIME;
	int error = value_to_text(&plain, &buf, e);
	if (!error)
		my_sql_literal(sql, (const char *)buf.data, buf.len);
	value_buf_free(&buf);
	return error == ERR_LIMIT ? ERR_DATA : error;
}

static int write_decimal(struct sql *sql, const struct value *v, struct err *e)
{
	const char *text = (const char *)v->bytes.data;

	if (v->bytes.len && (text[v->bytes.len - 1] > '9'))
		return refuse_unheld(e, "NaN or an infinite number");
	sql_put(sql, text, v->bytes.len);
	return 0;
}

static int write_other(struct sql *sql, const struct value *v, struct err *e)
{
	struct value_buf buf = {0};

	int error = value_to_text(v, &buf, e);
	if (!error)
		my_sql_literal(sql, buf.len ? (const char *)buf.data : "",
			       buf.len);
	value_buf_free(&buf);
	return error == ERR_LIMIT ? ERR_DATA : error;
}

/* Of 32 digits, as a column of that length has them, or with its dashes. */
static int write_uuid(struct sql *sql, const char *native,
		      const struct value *v, struct err *e)
{
	struct native n = native_parse(NATIVE_MARIADB, native);
	struct value_buf buf = {0};
	size_t len = 0;

	if (n.first != 2 * (int)sizeof v->uuid)
		return write_other(sql, v, e);
	text_write_uuid(&buf, v->uuid);
	for (size_t i = 0; i < buf.len; i++)
		if (buf.data[i] != '-')
			buf.data[len++] = buf.data[i];
	my_sql_literal(sql, (const char *)buf.data, len);
	value_buf_free(&buf);
	return 0;
}

/* A number in a text is a text: 1 and '1.0' would be equal, else. */
static bool is_characters(const char *native)
{
	return strstr(native, " character set ") || is_of(native, "json");
}

static int write_odd(struct sql *sql, const char *native, const struct value *v,
		     struct err *e)
{
	static const char integers[] = "tinyint|smallint|mediumint|int|bigint";
	struct native n = native_parse(NATIVE_MARIADB, native);
	struct raw_value odd = raw_value_of(v);

	int error =
		raw_value_check(v, NATIVE_MARIADB, native_is(&n, integers), e);
	if (error)
		return error;
	if (odd.form == RAW_VALUE_INTEGER)
		sql_put(sql, (const char *)odd.body.data, odd.body.len);
	else
		my_sql_literal(sql, (const char *)odd.body.data, odd.body.len);
	return 0;
}

int my_types_literal(struct sql *sql, const char *native, const struct value *v,
		     struct err *e)
{
	if (v->state == VALUE_RAW)
		return write_odd(sql, native, v, e);
	if (v->state == VALUE_NULL) {
		sql_put(sql, "NULL", 4);
		return 0;
	}
	CHECK(v->state == VALUE_SET);
	if (is_characters(native) && v->type == VALUE_UUID)
		return write_uuid(sql, native, v, e);
	if (is_characters(native) && v->type != VALUE_BYTES)
		return write_other(sql, v, e);
	switch (v->type) {
	case VALUE_BOOL:
		sql_put(sql, v->boolean ? "1" : "0", 1);
		return 0;
	case VALUE_INT64:
		return write_int(sql, native, v->i64, e);
	case VALUE_DECIMAL:
		return write_decimal(sql, v, e);
	case VALUE_UINT64:
		sql_add(sql, "%" PRIu64, v->u64);
		return 0;
	case VALUE_F32:
		return write_float(sql, (double)v->f32, e);
	case VALUE_F64:
		return write_float(sql, v->f64, e);
	case VALUE_BYTES:
		my_sql_bytes(sql,
			     v->bytes.len ? (const void *)v->bytes.data : "",
			     v->bytes.len);
		return 0;
	case VALUE_DATE:
	case VALUE_TIME:
	case VALUE_DATETIME:
	case VALUE_TIMESTAMP:
		return write_time(sql, v, e);
	case VALUE_BIT:
		return write_bits(sql, v->bytes, e);
	case VALUE_NATIVE:
		if (my_types_is_geometry(native))
			return write_geometry(sql, v->bytes, e);
		return write_other(sql, v, e);
	default:
		return write_other(sql, v, e);
	}
}

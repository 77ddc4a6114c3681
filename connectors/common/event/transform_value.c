/* Masks and converts single values, with the results that Java gives. */
#include <math.h>
#include <stdlib.h>
#include <strings.h>

#include "base/base64.h"
#include "connectors/common/event/date_format.h"
#include "connectors/common/event/put.h"
#include "connectors/common/event/transform.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/text.h"

#define CONNECT "org.apache.kafka.connect.data."

static const struct {
	enum schema_type type;
	const char *name;
} moments[] = {[MOMENT_STRING] = {SCHEMA_STRING, NULL},
	       [MOMENT_UNIX] = {SCHEMA_INT64, NULL},
	       [MOMENT_DATE] = {SCHEMA_INT32, CONNECT "Date"},
	       [MOMENT_TIME] = {SCHEMA_INT32, CONNECT "Time"},
	       [MOMENT_TIMESTAMP] = {SCHEMA_INT64, CONNECT "Timestamp"}};

/* -1: the schema is not that of a time. */
static int moment_of(const struct schema *s)
{
	int i = MOMENT_TIMESTAMP;

	while (i >= 0 &&
	       (s->type != moments[i].type ||
		(moments[i].name && !schema_is_named(s, moments[i].name))))
		i--;
	return i;
}

static bool is_real(enum schema_type type)
{
	return type == SCHEMA_FLOAT || type == SCHEMA_DOUBLE;
}

/* The value without quotes, and a decimal in digits. NULL: it is malformed. */
static const char *text_of(const struct schema *s, struct bytes json,
			   struct arena *arena)
{
	struct value_buf b = {0};

	if (json.data[0] != '"') {
		put_bytes(&b, json);
	} else if (schema_is_named(s, SCHEMA_DECIMAL)) {
		uint8_t *unscaled = arena_alloc(arena, json.len);
		size_t len = 0;

		if (!base64_read((struct bytes){json.data + 1, json.len - 2},
				 unscaled, &len))
			return NULL;
		put_decimal_text(&b, (struct bytes){unscaled, len},
				 (int)schema_number(s, "scale", 0));
	} else {
		json_unquote(json, &b);
	}
	put_char(&b, 0);
	return (const char *)value_buf_end(&b, arena).data;
}

/* -- timestamp ------------------------------------------------------------- */
static int64_t saturated_product(int64_t n, int64_t factor)
{
	int64_t product;

	if (__builtin_mul_overflow(n, factor, &product))
		return n < 0 ? INT64_MIN : INT64_MAX;
	return product;
}

/* The units are given as counts per second. */
static int64_t rescale(int64_t n, int64_t from, int64_t to)
{
	return from > to ? n / (from / to) : saturated_product(n, to / from);
}

static bool read_moment(const struct transform_value *v, const char *text,
			int64_t *ms)
{
	const int moment = moment_of(v->from);

	if (moment == MOMENT_STRING)
		return date_format_read(v->rule->format, text, ms);
	if (text_read_i64(bytes_of_text(text), ms))
		return false;
	if (moment == MOMENT_UNIX)
		*ms = rescale(*ms, v->rule->per_second, 1000);
	else if (moment == MOMENT_DATE)
		*ms = saturated_product(*ms, DATE_FORMAT_DAY_MS);
	return true;
}

static void put_formatted(struct value_buf *b, const char *format, int64_t ms)
{
	struct value_buf text = {0};

	date_format_put(&text, format, ms);
	put_string(b, value_buf_view(&text));
	value_buf_free(&text);
}

static bool put_moment(const struct transform_value *v, const char *text,
		       struct value_buf *b)
{
	const int64_t day = DATE_FORMAT_DAY_MS;
	const struct transform *r = v->rule;
	int64_t ms = 0;

	if (!read_moment(v, text, &ms))
		return false;
	if (r->moment == MOMENT_STRING)
		put_formatted(b, r->format, ms);
	else if (r->moment == MOMENT_UNIX)
		put_i64(b, rescale(ms, 1000, r->per_second));
	else if (r->moment == MOMENT_DATE)
		put_i64(b, (int32_t)put_floor(ms, day));
	else
		put_i64(b,
			r->moment == MOMENT_TIME ? (ms % day + day) % day : ms);
	return true;
}

/* -- cast ------------------------------------------------------------------ */
static int64_t narrow(int64_t n, enum schema_type type)
{
	if (type == SCHEMA_INT8)
		return (int8_t)n;
	if (type == SCHEMA_INT16)
		return (int16_t)n;
	return type == SCHEMA_INT32 ? (int32_t)n : n;
}

static bool read_real(const char *text, enum schema_type type, double *out)
{
	char *end = NULL;

	*out = type == SCHEMA_FLOAT ? (double)strtof(text, &end)
				    : strtod(text, &end);
	return end > text && !end[strspn(end, " ")];
}

/* A string must spell a value of the type. */
static bool put_parsed(struct value_buf *b, const char *text,
		       enum schema_type to)
{
	int64_t n = 0;
	double d = 0;

	if (to == SCHEMA_STRING)
		put_text(b, text);
	else if (to == SCHEMA_BOOLEAN)
		put_raw(b, strcasecmp(text, "true") == 0 ? "true" : "false");
	else if (is_real(to) && read_real(text, to, &d))
		put_real(b, d, to == SCHEMA_FLOAT);
	else if (!text_read_i64(bytes_of_text(text), &n) && n == narrow(n, to))
		put_i64(b, n);
	else
		return false;
	return true;
}

static int64_t saturate(double d, int64_t max)
{
	if (isnan(d))
		return 0;
	if (d >= (double)max)
		return max;
	return d <= (double)(-max - 1) ? -max - 1 : (int64_t)d;
}

/* The low 64 bits of the digits before the point. */
static int64_t wrap(const char *text)
{
	uint64_t n = 0;

	for (const char *at = text + (*text == '-'); *at >= '0' && *at <= '9';
	     at++)
		n = n * 10 + (uint64_t)(*at - '0');
	return (int64_t)(*text == '-' ? -n : n);
}

static bool put_number(struct value_buf *b, const char *text,
		       enum schema_type from, enum schema_type to)
{
	const bool is_long = to == SCHEMA_INT64 || to == SCHEMA_BOOLEAN;
	double d = 0;

	if (from == SCHEMA_BOOLEAN)
		text = *text == 't' ? "1" : "0";
	if (!read_real(text, is_real(from) ? from : to, &d))
		return false;
	const int64_t n = is_real(from)
				  ? saturate(d, is_long ? INT64_MAX : INT32_MAX)
				  : wrap(text);

	if (is_real(to))
		put_real(b, to == SCHEMA_FLOAT ? (double)(float)d : d,
			 to == SCHEMA_FLOAT);
	else if (to == SCHEMA_BOOLEAN)
		put_raw(b, n ? "true" : "false");
	else
		put_i64(b, narrow(n, to));
	return true;
}

/* BigDecimal has an exponent below 0.000001. */
static void put_decimal_string(struct value_buf *b, const char *text)
{
	static const char small[] = "0.000000";
	const char *start = text + (*text == '-');

	if (strncmp(start, small, strlen(small)) != 0 ||
	    !start[strlen(small)]) {
		put_text(b, text);
		return;
	}
	const char *first = start + strspn(start, "0.");

	first -= !*first;
	put_raw(b, start > text ? "\"-" : "\"");
	put_char(b, *first);
	put_raw(b, first[1] ? "." : "");
	put_raw(b, first + 1);
	put_raw(b, "E-");
	put_i64(b, first - start - 1);
	put_char(b, '"');
}

static bool put_as_string(const struct transform_value *v, const char *text,
			  struct value_buf *b)
{
	int64_t ms = 0;

	if (schema_is_named(v->from, SCHEMA_DECIMAL))
		put_decimal_string(b, text);
	else if (moment_of(v->from) < MOMENT_DATE)
		put_text(b, text);
	else if (!read_moment(v, text, &ms))
		return false;
	/* Connect chooses the format by the value, not by the type. */
	else if (ms < DATE_FORMAT_DAY_MS)
		put_formatted(b, "HH:mm:ss.SSSX", ms);
	else
		put_formatted(b,
			      ms % DATE_FORMAT_DAY_MS
				      ? "yyyy-MM-dd'T'HH:mm:ss.SSSX"
				      : "yyyy-MM-dd",
			      ms);
	return true;
}

/* -- any action ------------------------------------------------------------ */
static bool put_mask(const struct transform_value *v, struct value_buf *b)
{
	const enum schema_type type = v->from->type;

	if (v->rule->value)
		return type <= SCHEMA_STRING &&
		       put_parsed(b, v->rule->value, type);
	if (type <= SCHEMA_STRING)
		return put_parsed(b, type == SCHEMA_STRING ? "" : "0", type);
	if (type == SCHEMA_BYTES)
		put_text(b, schema_is_named(v->from, SCHEMA_DECIMAL) ? "AA=="
								     : "");
	else
		put_raw(b, type == SCHEMA_ARRAY ? "[]" : "{}");
	return type != SCHEMA_STRUCT;
}

bool transform_value_put(const struct transform_value *v, struct bytes json,
			 struct arena *arena, struct value_buf *b)
{
	const enum schema_type from = v->from->type, to = v->field->type;

	if (v->rule->action == TRANSFORM_MASK)
		return put_mask(v, b);
	if (v->rule->action == TRANSFORM_CAST && from == to) {
		put_bytes(b, json);
		return true;
	}
	const char *text = text_of(v->from, json, arena);

	if (!text)
		return false;
	if (v->rule->action == TRANSFORM_TIMESTAMP)
		return put_moment(v, text, b);
	if (to == SCHEMA_STRING)
		return put_as_string(v, text, b);
	return from == SCHEMA_STRING ? put_parsed(b, text, to)
				     : put_number(b, text, from, to);
}

static const char *cast_schema(const struct transform_value *v,
			       struct arena *arena, struct schema *to)
{
	const struct schema *from = v->from;
	struct value_buf b = {0};

	to->type = v->field->type;
	if (from->type > SCHEMA_BYTES ||
	    (from->type == SCHEMA_BYTES && to->type != SCHEMA_STRING &&
	     !schema_is_named(from, SCHEMA_DECIMAL)))
		return "cannot be cast to this type; remove it from the entry";
	if (from->preset.len)
		(void)transform_value_put(v, from->preset, arena, &b);
	to->preset = value_buf_end(&b, arena);
	return NULL;
}

const char *transform_value_schema(const struct transform_value *v,
				   struct arena *arena, struct schema *to)
{
	const struct transform *r = v->rule;

	if (r->action == TRANSFORM_MASK) {
		struct value_buf b = {0};
		const bool fits = put_mask(v, &b);

		value_buf_free(&b);
		return fits ? NULL
			    : "has a type that cannot hold the mask; "
			      "change `value`, or exclude the field";
	}
	/* Connect keeps the name of a schema only when it casts the whole. */
	if (r->action == TRANSFORM_TIMESTAMP || v->field->name)
		*to = (struct schema){.is_optional = to->is_optional,
				      .field = to->field};
	if (r->action == TRANSFORM_CAST)
		return cast_schema(v, arena, to);
	to->type = moments[r->moment].type;
	to->name = moments[r->moment].name;
	to->version = bytes_of_text(to->name ? "1" : "");
	if (moment_of(v->from) < 0)
		return "is not a string, a 64-bit number or one of Connect's times; "
		       "for a date column, set time: connect";
	return moment_of(v->from) == MOMENT_STRING && !r->format
		       ? "is a string; add its `format`"
		       : NULL;
}

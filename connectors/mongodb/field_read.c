/* From a BSON element to a value. */
#include "connectors/mongodb/field.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#include "connectors/common/event/put.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/common/value/text.h"
#include "connectors/mongodb/element.h"
#include "connectors/mongodb/extjson.h"
#include "proto/decimal.h"

enum { OID_DIGITS = 24 };
#define WRAPPED_ID "{\"_id\":"

const char *mongodb_type_name(bson_type_t type)
{
	static const char *const names[] = {
		"",          "double",     "string",    "object",
		"array",     "binData",    "undefined", "objectId",
		"bool",      "date",       "null",      "regex",
		"dbPointer", "javascript", "symbol",    "javascriptWithScope",
		"int",       "timestamp",  "long",      "decimal"};

	if (type < sizeof names / sizeof names[0])
		return names[type];
	return type == BSON_TYPE_MINKEY ? "minKey" : "maxKey";
}

static struct value refuse(const struct mongodb_field *f, const bson_iter_t *it,
			   struct arena *arena)
{
	const bson_type_t type = bson_iter_type(it);
	const char *advice =
		f->is_key ? "correct the document, or the type of the key"
			  : "correct the document, or use a JSON column";
	char text[256];

	if (type == BSON_TYPE_OID && f->type == VALUE_TEXT)
		advice = "declare it as objectid in the table's types";
	else if (type == BSON_TYPE_UTF8)
		advice =
			"use a text column, "
			"or declare it as string in the table's types if all its values are strings";
	else if (type == BSON_TYPE_DATE_TIME && f->type == VALUE_DATE)
		advice =
			"it is not midnight in UTC, so use a timestamp column, "
			"or set lossy: allow to drop the time";
	snprintf(text, sizeof text,
		 "a value of BSON type %s does not fit a column of type %s; %s",
		 mongodb_type_name(type),
		 f->storage == MONGODB_STORAGE_OBJECTID
			 ? "objectid"
			 : value_type_name(f->type),
		 advice);
	return value_unread(arena_strdup(arena, text));
}

/* -- text keys ------------------------------------------------------------- */
bool mongodb_text_is_oid(struct bytes text)
{
	for (size_t i = 0; text.len == OID_DIGITS && i < text.len; i++)
		if (!text.data[i] || !strchr("0123456789abcdef", text.data[i]))
			return false;
	return text.len == OID_DIGITS;
}

static struct bytes string_of(const bson_iter_t *it)
{
	uint32_t len;
	const char *text = bson_iter_utf8(it, &len);

	return (struct bytes){(const uint8_t *)text, len};
}

static bool needs_wrapping(const bson_iter_t *id)
{
	bson_iter_t inner;
	bson_t holder;

	if (!BSON_ITER_HOLDS_UTF8(id))
		return !BSON_ITER_HOLDS_OID(id);
	if (!mongodb_text_is_wrapped_id(string_of(id), &holder, &inner))
		return mongodb_text_is_oid(string_of(id));
	bson_destroy(&holder);
	return true;
}

static const char *wrap_id(const bson_iter_t *id, struct value_buf *out)
{
	struct extjson j = {.out = out, .style = EXTJSON_RELAXED};

	put_raw(out, WRAPPED_ID);
	const char *why = extjson_write_value(&j, id);

	put_char(out, '}');
	return j.is_ambiguous ? MONGODB_AMBIGUOUS : why;
}

bool mongodb_text_is_wrapped_id(struct bytes text, bson_t *holder,
				bson_iter_t *id)
{
	const size_t head = strlen(WRAPPED_ID);
	struct value_buf again = {0};

	if (text.len <= head + 1 || memcmp(text.data, WRAPPED_ID, head) != 0 ||
	    !extjson_read((struct bytes){text.data + head, text.len - head - 1},
			  holder, id))
		return false;
	const bool is_wrapped =
		!wrap_id(id, &again) &&
		bytes_compare(value_buf_view(&again), text) == 0 &&
		needs_wrapping(id);

	value_buf_free(&again);
	if (!is_wrapped)
		bson_destroy(holder);
	return is_wrapped;
}

/* -- by type --------------------------------------------------------------- */
static struct value take_text(const struct mongodb_field *f, const char *why,
			      struct value_buf *text, struct arena *arena)
{
	const struct value v = {.state = VALUE_SET,
				.type = f->type,
				.bytes = value_buf_end(text, arena)};

	return why ? value_unread(why) : v;
}

static struct value read_json(const struct mongodb_field *f,
			      const bson_iter_t *it, struct arena *arena)
{
	struct value_buf text = {0};
	struct extjson j = {.out = &text,
			    .style = f->storage == MONGODB_STORAGE_JSON_ID
					     ? EXTJSON_KEY
					     : EXTJSON_RELAXED};
	const char *why = extjson_write_value(&j, it);

	return take_text(f, j.is_ambiguous ? MONGODB_AMBIGUOUS : why, &text,
			 arena);
}

static struct value read_string(const struct mongodb_field *f,
				const bson_iter_t *it, struct arena *arena)
{
	struct bytes text = string_of(it), json;
	struct value v = {.state = VALUE_SET, .type = f->type, .bytes = text};

	if (!text_is_utf8(text))
		return value_unread("the string is not valid UTF-8");
	if (f->type == VALUE_JSON && !json_walk_whole(text, &json))
		return value_unread("the string is not valid JSON");
	if (f->type != VALUE_TEXT)
		text_read_value(f->type, text, arena, &v);
	if (v.state != VALUE_SET || !f->is_key || f->type == VALUE_TEXT)
		return v;
	/* Another spelling of the same key would be another document. */
	struct value_buf again = {0};

	if (value_to_text(&v, &again, NULL) ||
	    bytes_compare(value_buf_view(&again), text) != 0)
		v = value_unread(
			"the string is not the canonical form of its value, which a key requires");
	value_buf_free(&again);
	return v;
}

static bool accepts_string(const struct mongodb_field *f)
{
	if (f->storage != MONGODB_STORAGE_DEFAULT)
		return f->storage == MONGODB_STORAGE_STRING;
	switch (f->type) {
	case VALUE_TEXT:
	case VALUE_ENUM:
	case VALUE_BIT:
	case VALUE_NATIVE:
	case VALUE_TIME:
	case VALUE_INTERVAL:
		return true;
	default:
		return f->type == VALUE_UUID && !f->is_reversible;
	}
}

static bool read_oid(const struct mongodb_field *f, const bson_iter_t *it,
		     struct arena *arena, struct value *out)
{
	const bool is_default = f->storage == MONGODB_STORAGE_DEFAULT;

	if (f->type == VALUE_BYTES && f->storage == MONGODB_STORAGE_OBJECTID) {
		out->bytes = (struct bytes){bson_iter_oid(it)->bytes,
					    sizeof(bson_oid_t)};
		return true;
	}
	if (f->type != VALUE_TEXT ||
	    (is_default ? f->is_reversible && !f->is_key
			: f->storage != MONGODB_STORAGE_OBJECTID))
		return false;
	char *digits = arena_alloc(arena, OID_DIGITS + 1);

	bson_oid_to_string(bson_iter_oid(it), digits);
	out->bytes = (struct bytes){(const uint8_t *)digits, OID_DIGITS};
	return true;
}

static bool read_binary(const struct mongodb_field *f, const bson_iter_t *it,
			struct value *out)
{
	bson_subtype_t subtype;
	const uint8_t *data;
	uint32_t len;

	bson_iter_binary(it, &subtype, &len, &data);
	if (f->type == VALUE_BYTES) {
		out->bytes = (struct bytes){data, len};
		return subtype == BSON_SUBTYPE_BINARY || !f->is_reversible;
	}
	/* The byte order of the legacy subtype 3 depends on the driver. */
	if (f->type != VALUE_UUID || subtype != BSON_SUBTYPE_UUID ||
	    len != sizeof out->uuid)
		return false;
	memcpy(out->uuid, data, len);
	return true;
}

static bool read_date(const struct mongodb_field *f, int64_t ms,
		      struct value *out)
{
	if (out->type == VALUE_DATE) {
		out->i64 = put_floor(ms, MONGODB_DAY_MS);
		return f->is_rounded || ms % MONGODB_DAY_MS == 0;
	}
	int64_t unit_ms = 1;

	for (int i = f->is_rounded && f->limit ? f->limit->second_digits : 3;
	     i < 3; i++)
		unit_ms *= 10;
	return (out->type == VALUE_TIMESTAMP || out->type == VALUE_DATETIME) &&
	       !__builtin_mul_overflow(put_floor(ms, unit_ms), unit_ms * 1000,
				       &out->i64);
}

double mongodb_widen_float(float f)
{
	struct value_buf text = {0};
	double d = f;

	text_write_f32(&text, f);
	(void)text_read_f64(value_buf_view(&text), &d);
	value_buf_free(&text);
	return d;
}

/* The digits of any number, as a canonical decimal. */
static bool read_digits(const bson_iter_t *it, struct arena *arena,
			struct bytes *out)
{
	struct value_buf text = {0};
	char digits[BSON_DECIMAL128_STRING];
	bson_decimal128_t decimal;

	if (BSON_ITER_HOLDS_DOUBLE(it)) {
		text_write_f64(&text, bson_iter_double(it));
	} else if (bson_iter_decimal128(it, &decimal)) {
		bson_decimal128_to_string(&decimal, digits);
		put_raw(&text, digits);
	} else {
		put_i64(&text, bson_iter_as_int64(it));
	}
	return text_read_decimal(value_buf_end(&text, arena), arena, out) == 0;
}

static bool read_integer(const bson_iter_t *it, struct arena *arena,
			 struct value *out)
{
	struct bytes digits;

	if (BSON_ITER_HOLDS_INT(it)) {
		out->i64 = bson_iter_as_int64(it);
		return out->type == VALUE_INT64 || out->i64 >= 0;
	}
	if (BSON_ITER_HOLDS_DOUBLE(it)) {
		const double d = bson_iter_double(it);

		if (!(d >= -0x1p63 && d < 0x1p63))
			return false;
		out->i64 = (int64_t)d;
		return (double)out->i64 == d &&
		       (out->type == VALUE_INT64 || out->i64 >= 0);
	}
	if (!read_digits(it, arena, &digits))
		return false;
	const uint8_t *point = memchr(digits.data, '.', digits.len);

	while (point && digits.data + digits.len > point &&
	       strchr(".0", digits.data[digits.len - 1]))
		digits.len--;
	return out->type == VALUE_INT64 ? !text_read_i64(digits, &out->i64)
					: !text_read_u64(digits, &out->u64);
}

static bool read_float(const bson_iter_t *it, struct value *out)
{
	if (BSON_ITER_HOLDS_DECIMAL128(it))
		return false;
	const double d = bson_iter_as_double(it);

	if (BSON_ITER_HOLDS_INT64(it) &&
	    (d >= 0x1p63 || (int64_t)d != bson_iter_int64(it)))
		return false;
	if (out->type == VALUE_F64) {
		out->f64 = d;
		return true;
	}
	out->f32 = (float)d;
	return isnan(d) || (double)out->f32 == d ||
	       mongodb_widen_float(out->f32) == d;
}

struct bytes mongodb_rescale(struct bytes digits, int scale,
			     struct arena *arena)
{
	if (scale < 0)
		return digits;
	const size_t len = strlen("0.5") + (size_t)scale;
	uint8_t *text = arena_alloc(arena, len);
	const struct bytes half = {text, len};

	for (size_t i = 0; i < len; i++)
		text[i] = i == 1 ? '.' : '0';
	text[len - 1] = '5';
	uint8_t *sum = arena_alloc(arena, decimal_sum_max(digits, half));
	const uint8_t *point =
		memchr(sum, '.',
		       decimal_sum(digits, half, digits.data[0] == '-', sum));

	if (point)
		(void)text_read_decimal(
			(struct bytes){sum, (size_t)(point - sum + scale) +
						    (scale > 0)},
			arena, &digits);
	return digits;
}

static bool read_rounded(const struct mongodb_field *f, const bson_iter_t *it,
			 struct arena *arena, struct value *out)
{
	struct bytes digits;

	if (!read_digits(it, arena, &digits))
		return false;
	if (f->type == VALUE_INT64 || f->type == VALUE_UINT64)
		digits = mongodb_rescale(digits, 0, arena);
	else if (f->limit && f->limit->has_scale)
		digits = mongodb_rescale(digits, f->limit->scale, arena);
	return text_to_value(f->type, digits, arena, out, NULL) == 0;
}

static bool read_number(const struct mongodb_field *f, const bson_iter_t *it,
			struct arena *arena, struct value *out)
{
	switch (f->type) {
	case VALUE_INT64:
	case VALUE_UINT64:
		return read_integer(it, arena, out) ||
		       (f->is_rounded && read_rounded(f, it, arena, out));
	case VALUE_F32:
	case VALUE_F64:
		return read_float(it, out) ||
		       (f->is_rounded && read_rounded(f, it, arena, out));
	case VALUE_DECIMAL:
		if (f->is_rounded)
			return read_rounded(f, it, arena, out);
		/* The decimal 0.1 would not find the _id that is the double. */
		return (!f->is_key || !BSON_ITER_HOLDS_DOUBLE(it) ||
			f->storage == MONGODB_STORAGE_DOUBLE) &&
		       read_digits(it, arena, &out->bytes);
	default:
		return false;
	}
}

static bool read_typed(const struct mongodb_field *f, const bson_iter_t *it,
		       struct arena *arena, struct value *out)
{
	const bson_type_t type = bson_iter_type(it);

	if (type == BSON_TYPE_OID)
		return read_oid(f, it, arena, out);
	if (f->storage == MONGODB_STORAGE_STRING ||
	    f->storage == MONGODB_STORAGE_OBJECTID)
		return false;
	switch (type) {
	case BSON_TYPE_INT32:
	case BSON_TYPE_INT64:
	case BSON_TYPE_DOUBLE:
	case BSON_TYPE_DECIMAL128:
		return read_number(f, it, arena, out);
	case BSON_TYPE_BOOL:
		out->boolean = bson_iter_bool(it);
		return f->type == VALUE_BOOL;
	case BSON_TYPE_DATE_TIME:
		return read_date(f, bson_iter_date_time(it), out);
	case BSON_TYPE_BINARY:
		return read_binary(f, it, out);
	default:
		return false;
	}
}

/* A text column takes a value of any other type as its JSON, except that a
 * decimal, a date and a UUID have their SQL text. */
static struct value read_as_text(const struct mongodb_field *f,
				 const bson_iter_t *it, struct arena *arena)
{
	const struct mongodb_field own = {
		.type = BSON_ITER_HOLDS_DECIMAL128(it)  ? VALUE_DECIMAL
			: BSON_ITER_HOLDS_DATE_TIME(it) ? VALUE_TIMESTAMP
							: VALUE_UUID};
	struct value v = {.state = VALUE_SET, .type = own.type};
	struct value_buf text = {0};

	if (read_typed(&own, it, arena, &v) &&
	    value_to_text(&v, &text, NULL) == 0)
		return take_text(f, NULL, &text, arena);
	value_buf_free(&text);
	return read_json(f, it, arena);
}

struct value mongodb_field_read(const struct mongodb_field *f,
				const bson_iter_t *it, struct arena *arena)
{
	const bool is_default = f->storage == MONGODB_STORAGE_DEFAULT;
	struct value v = {.state = VALUE_SET, .type = f->type};
	struct value_buf text = {0};

	if (f->storage == MONGODB_STORAGE_JSON_ID ||
	    (is_default && f->type == VALUE_JSON))
		return read_json(f, it, arena);
	if (is_default && f->is_key && f->type == VALUE_TEXT &&
	    needs_wrapping(it))
		return take_text(f, wrap_id(it, &text), &text, arena);
	if (BSON_ITER_HOLDS_NULL(it) || BSON_ITER_HOLDS_UNDEFINED(it))
		return (struct value){.state = VALUE_NULL};
	if (BSON_ITER_HOLDS_ARRAY(it) && f->storage == MONGODB_STORAGE_ARRAY)
		return mongodb_array_read(f, it, arena);
	if (BSON_ITER_HOLDS_UTF8(it) && accepts_string(f))
		return read_string(f, it, arena);
	if (f->type == VALUE_TEXT && !f->is_key && accepts_string(f) &&
	    !BSON_ITER_HOLDS_OID(it))
		return read_as_text(f, it, arena);
	return read_typed(f, it, arena, &v) ? v : refuse(f, it, arena);
}

/* From a value to a BSON element. Each function returns NULL, or why the value
 * cannot be stored. */
#include "connectors/mongodb/field.h"

#include "connectors/common/event/put.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/text.h"
#include "connectors/mongodb/extjson.h"
#include "proto/decimal.h"

enum { ARENA_BYTES = 4096 };

struct slot {
	bson_t *document;
	const char *name;
};

static const char too_large[] = "the document would be too large";
static const char other_type[] =
	"the value does not fit the type that is declared in the table's types";

enum mongodb_storage mongodb_storage_of(const char *declared)
{
	static const char *const words[MONGODB_STORAGE__N] = {
		[MONGODB_STORAGE_OBJECTID] = "objectid",
		[MONGODB_STORAGE_STRING] = "string",
		[MONGODB_STORAGE_INT] = "int",
		[MONGODB_STORAGE_LONG] = "long",
		[MONGODB_STORAGE_DOUBLE] = "double",
		[MONGODB_STORAGE_DOCUMENT] = "document",
		[MONGODB_STORAGE_STRICT_DOCUMENT] = "strict_document",
		[MONGODB_STORAGE_UPDATE] = "update_description"};

	for (int i = 0; i < MONGODB_STORAGE__N; i++)
		if (words[i] && strcmp(words[i], declared) == 0)
			return (enum mongodb_storage)i;
	return mongodb_element_of(declared) ? MONGODB_STORAGE_ARRAY
					    : MONGODB_STORAGE_DEFAULT;
}

static const char *appended(bool is_appended)
{
	return is_appended ? NULL : too_large;
}

/* -- texts ----------------------------------------------------------------- */
static const char *append_string(struct slot s, struct bytes text)
{
	if (!text_is_utf8(text))
		return "the text is not valid UTF-8";
	return appended(
		text.len < INT32_MAX &&
		bson_append_utf8(s.document, s.name, -1,
				 text.len ? (const char *)text.data : "",
				 (int)text.len));
}

static const char *append_as_string(struct slot s, const struct value *v)
{
	struct value_buf text = {0};
	const char *why = value_to_text(v, &text, NULL)
				  ? "the value has no text form"
				  : append_string(s, value_buf_view(&text));

	value_buf_free(&text);
	return why;
}

static const char *append_oid(struct slot s, const struct value *v)
{
	bson_oid_t oid;
	char digits[2 * sizeof oid + 1] = "";

	if (v->type == VALUE_BYTES && v->bytes.len == sizeof oid) {
		bson_oid_init_from_data(&oid, v->bytes.data);
	} else if (v->type == VALUE_TEXT && mongodb_text_is_oid(v->bytes)) {
		memcpy(digits, v->bytes.data, v->bytes.len);
		bson_oid_init_from_string(&oid, digits);
	} else {
		return "an ObjectId must be 24 lowercase hexadecimal digits";
	}
	return appended(BSON_APPEND_OID(s.document, s.name, &oid));
}

static const char *append_text_key(struct slot s, const struct value *v)
{
	bson_iter_t id;
	bson_t holder;

	if (mongodb_text_is_oid(v->bytes))
		return append_oid(s, v);
	if (!mongodb_text_is_wrapped_id(v->bytes, &holder, &id))
		return append_string(s, v->bytes);
	const bool is_appended = bson_append_iter(s.document, s.name, -1, &id);

	bson_destroy(&holder);
	return appended(is_appended);
}

/* -- JSON ------------------------------------------------------------------ */
static bool is_same_json(struct bytes a, struct bytes b)
{
	struct arena arena;

	if (bytes_compare(a, b) == 0)
		return true;
	arena_init(&arena, ARENA_BYTES);
	const bool is_same = json_canonical(a, &arena, &a) &&
			     json_canonical(b, &arena, &b) &&
			     bytes_compare(a, b) == 0;

	arena_free(&arena);
	return is_same;
}

/* The sides stay equal only if the value is read back as it was written. */
static const char *append_json(const struct mongodb_field *f, struct slot s,
			       struct bytes text)
{
	struct value_buf again = {0};
	struct extjson j = {.out = &again, .style = EXTJSON_RELAXED};
	bson_iter_t value;
	bson_t holder;

	if (f->storage == MONGODB_STORAGE_STRICT_DOCUMENT)
		j.style = EXTJSON_STRICT;
	else if (f->storage == MONGODB_STORAGE_JSON_ID)
		j.style = EXTJSON_KEY;
	if (!extjson_read(text, &holder, &value))
		return "the value is not valid Extended JSON, is nested too deeply, "
		       "or has an integer of more than 64 bits";
	const char *why = extjson_write_value(&j, &value);

	if (j.has_code_in_array)
		why = "JavaScript code cannot be written into an array";
	if (!why && !f->is_lossy && !is_same_json(text, value_buf_view(&again)))
		why = "BSON would change the JSON value: a number has more digits than a double, "
		      "or a typed value such as $date is not in relaxed Extended JSON; "
		      "correct it, or set lossy: allow";
	if (!why)
		why = appended(
			bson_append_iter(s.document, s.name, -1, &value));
	value_buf_free(&again);
	bson_destroy(&holder);
	return why;
}

/* -- numbers --------------------------------------------------------------- */
static const char *append_decimal(struct slot s, struct bytes digits)
{
	bson_decimal128_t decimal;
	/* libbson reads up to a NUL even if it is given a length. */
	char *text = bson_strndup((const char *)digits.data, digits.len);
	const bool is_exact = bson_decimal128_from_string(text, &decimal);

	bson_free(text);
	if (!is_exact)
		return "Decimal128 holds at most 34 significant digits; "
		       "declare the column as string in the table's types";
	return appended(BSON_APPEND_DECIMAL128(s.document, s.name, &decimal));
}

static const char *append_integer(struct slot s, int64_t n,
				  enum mongodb_storage storage)
{
	const bool is_small = n >= INT32_MIN && n <= INT32_MAX;

	if (storage == MONGODB_STORAGE_INT && !is_small)
		return other_type;
	return appended(
		is_small && storage != MONGODB_STORAGE_LONG
			? BSON_APPEND_INT32(s.document, s.name, (int32_t)n)
			: BSON_APPEND_INT64(s.document, s.name, n));
}

static bool is_exact_double(struct bytes digits, double *out)
{
	struct value_buf text = {0};
	struct bytes again;
	struct arena arena;

	if (text_read_f64(digits, out))
		return false;
	arena_init(&arena, ARENA_BYTES);
	text_write_f64(&text, *out);
	const bool is_exact =
		!text_read_decimal(value_buf_view(&text), &arena, &again) &&
		decimal_compare(digits, again) == 0;

	arena_free(&arena);
	value_buf_free(&text);
	return is_exact;
}

/* An integer or decimal, by way of its digits. */
static const char *append_digits(struct slot s, const struct value *v,
				 enum mongodb_storage storage)
{
	struct value_buf text = {0};
	const char *why = other_type;
	int64_t n;
	double d;

	(void)value_to_text(v, &text, NULL);
	const struct bytes digits = value_buf_view(&text);

	if (storage == MONGODB_STORAGE_DOUBLE) {
		if (is_exact_double(digits, &d))
			why = appended(
				BSON_APPEND_DOUBLE(s.document, s.name, d));
	} else if (storage == MONGODB_STORAGE_DEFAULT &&
		   (v->type == VALUE_DECIMAL || v->u64 > INT64_MAX)) {
		why = append_decimal(s, digits);
	} else if (text_read_i64(digits, &n) == 0) {
		why = append_integer(s, n, storage);
	}
	value_buf_free(&text);
	return why;
}

static const char *append_number(struct slot s, const struct value *v,
				 enum mongodb_storage storage)
{
	if (v->type == VALUE_INT64 && storage != MONGODB_STORAGE_DOUBLE)
		return append_integer(s, v->i64, storage);
	if (v->type == VALUE_INT64 || v->type == VALUE_UINT64 ||
	    v->type == VALUE_DECIMAL)
		return append_digits(s, v, storage);
	if ((v->type != VALUE_F32 && v->type != VALUE_F64) ||
	    storage == MONGODB_STORAGE_INT || storage == MONGODB_STORAGE_LONG)
		return other_type;
	return appended(BSON_APPEND_DOUBLE(
		s.document, s.name,
		v->type == VALUE_F64 ? v->f64 : mongodb_widen_float(v->f32)));
}

/* -- the rest -------------------------------------------------------------- */
static const char *append_date(const struct mongodb_field *f, struct slot s,
			       const struct value *v)
{
	int64_t ms = put_floor(v->i64, 1000);

	if (v->i64 == INT64_MIN || v->i64 == INT64_MAX ||
	    (v->type == VALUE_DATE &&
	     __builtin_mul_overflow(v->i64, MONGODB_DAY_MS, &ms)))
		return "a BSON date cannot be infinite; "
		       "declare the column as string in the table's types";
	if (v->type != VALUE_DATE && v->i64 % 1000 &&
	    (!f->is_lossy || f->is_key))
		return "a BSON date has only milliseconds; "
		       "set lossy: allow to truncate, or declare the column as string in the table's types";
	return appended(BSON_APPEND_DATE_TIME(s.document, s.name, ms));
}

static const char *append_binary(struct slot s, bson_subtype_t subtype,
				 struct bytes data)
{
	return appended(
		data.len < INT32_MAX &&
		BSON_APPEND_BINARY(s.document, s.name, subtype,
				   data.len ? data.data : (const uint8_t *)"",
				   (uint32_t)data.len));
}

static const char *append_default(const struct mongodb_field *f, struct slot s,
				  const struct value *v)
{
	switch (v->type) {
	case VALUE_BOOL:
		return appended(
			BSON_APPEND_BOOL(s.document, s.name, v->boolean));
	case VALUE_INT64:
	case VALUE_UINT64:
	case VALUE_DECIMAL:
	case VALUE_F32:
	case VALUE_F64:
		return append_number(s, v, f->storage);
	case VALUE_TEXT:
		return f->is_key ? append_text_key(s, v)
				 : append_string(s, v->bytes);
	case VALUE_BYTES:
		return append_binary(s, BSON_SUBTYPE_BINARY, v->bytes);
	case VALUE_UUID:
		return append_binary(s, BSON_SUBTYPE_UUID,
				     (struct bytes){v->uuid, sizeof v->uuid});
	case VALUE_DATE:
	case VALUE_DATETIME:
	case VALUE_TIMESTAMP:
		return append_date(f, s, v);
	case VALUE_JSON:
		return append_json(f, s, v->bytes);
	default:
		return append_as_string(s, v);
	}
}

static const char *append_value(const struct mongodb_field *f, struct slot s,
				const struct value *v)
{
	if (v->state != VALUE_SET || v->type == VALUE_CARGO)
		return "the value is not of the column's type, and BSON cannot store it";
	switch (f->storage) {
	case MONGODB_STORAGE_DEFAULT:
		return append_default(f, s, v);
	case MONGODB_STORAGE_OBJECTID:
		return append_oid(s, v);
	case MONGODB_STORAGE_STRING:
		return append_as_string(s, v);
	case MONGODB_STORAGE_INT:
	case MONGODB_STORAGE_LONG:
	case MONGODB_STORAGE_DOUBLE:
		return append_number(s, v, f->storage);
	case MONGODB_STORAGE_ARRAY:
		return v->type == VALUE_NATIVE &&
				       mongodb_array_append(f, v->bytes, s.name,
							    s.document)
			       ? NULL
			       : "the array does not start at 1, or BSON cannot store an element exactly; "
				 "declare the column as string in the table's types";
	default:
		return v->type == VALUE_JSON || v->type == VALUE_TEXT
			       ? append_json(f, s, v->bytes)
			       : other_type;
	}
}

int mongodb_field_append(const struct mongodb_field *f, const struct value *v,
			 const char *name, bson_t *out, struct err *e)
{
	const char *why = append_value(f, (struct slot){out, name}, v);

	return why ? err_set_about(e, ERR_DATA, NULL, f->name,
				   "column %.64s: %s", f->name, why)
		   : 0;
}

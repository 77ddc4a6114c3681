/* Every message passes through here, so the JSON is read in one pass and
 * without allocations. That relies on the compact form that Synod writes, with
 * members in the order of their fields; other objects take a slower path. */
#include "connectors/common/avro/datum.h"

#include "base/base64.h"
#include "connectors/common/avro/translate.h"
#include "connectors/common/event/put.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/common/value/text.h"

enum { VARINT_BYTES_MAX = 10, LONG_DIGITS_MAX = 19 };

struct encoder {
	const uint8_t *at, *end;
	struct value_buf *b;
	const char *failed_field; /* the innermost one */
};

static bool encode(struct encoder *c, const struct schema *s);

static size_t write_long(uint8_t *to, int64_t n)
{
	uint64_t rest = (uint64_t)n << 1 ^ (n < 0 ? UINT64_MAX : 0);
	size_t len = 0;

	for (; rest >= 0x80; rest >>= 7)
		to[len++] = (uint8_t)(rest | 0x80);
	to[len++] = (uint8_t)rest;
	return len;
}

static void put_long(struct value_buf *b, int64_t n)
{
	const size_t len = write_long(put_room(b, VARINT_BYTES_MAX), n);

	b->len -= VARINT_BYTES_MAX - len;
}

/* Inserts a length or a count before what was written since `from`. */
static void insert_long(struct value_buf *b, size_t from, size_t n)
{
	uint8_t varint[VARINT_BYTES_MAX];
	const size_t len = write_long(varint, (int64_t)n);
	const size_t n_moved = b->len - from;

	put_room(b, len);
	memmove(b->data + from + len, b->data + from, n_moved);
	memcpy(b->data + from, varint, len);
}

static bool take_char(struct encoder *c, char wanted)
{
	if (c->at == c->end || *c->at != (uint8_t)wanted)
		return false;
	c->at++;
	return true;
}

static bool take_text(struct encoder *c, const void *text, size_t len)
{
	if ((size_t)(c->end - c->at) < len || memcmp(c->at, text, len) != 0)
		return false;
	c->at += len;
	return true;
}

/* Returns the string with its quotes; empty if there is none. */
static struct bytes take_string(struct encoder *c, bool *has_escapes)
{
	const uint8_t *from = c->at;

	*has_escapes = false;
	if (!take_char(c, '"'))
		return (struct bytes){0};
	for (const uint8_t *at = c->at; at < c->end; at++) {
		if (*at == '"') {
			c->at = at + 1;
			return (struct bytes){from, (size_t)(c->at - from)};
		}
		if (*at == '\\') {
			*has_escapes = true;
			at += at + 1 < c->end;
		}
	}
	return (struct bytes){0};
}

static struct bytes without_quotes(struct bytes quoted)
{
	return (struct bytes){quoted.data + 1, quoted.len - 2};
}

/* -- primitive types ------------------------------------------------------- */
static bool encode_integer(struct encoder *c, bool is_long)
{
	const bool is_negative = take_char(c, '-');
	const uint64_t max = is_long ? INT64_MAX : INT32_MAX;
	const uint8_t *at = c->at;
	uint64_t n = 0;

	for (; at < c->end && *at >= '0' && *at <= '9'; at++)
		n = n * 10 + (*at - (unsigned)'0');
	if (at == c->at || at - c->at > LONG_DIGITS_MAX ||
	    n > max + is_negative)
		return false;
	c->at = at;
	put_long(c->b, (int64_t)(is_negative ? -n : n));
	return at == c->end || (*at != '.' && *at != 'e' && *at != 'E');
}

/* NaN and the infinities are strings. */
static bool encode_real(struct encoder *c, bool is_double)
{
	bool has_escapes;
	struct bytes text = take_string(c, &has_escapes);
	union {
		float f32;
		double f64;
		uint32_t u32;
		uint64_t u64;
	} n;

	if (text.len) {
		text = without_quotes(text);
	} else {
		text.data = c->at;
		for (; c->at < c->end && !strchr(",]} \t\r\n", *c->at); c->at++)
			text.len++;
	}
	if (is_double ? text_read_f64(text, &n.f64)
		      : text_read_f32(text, &n.f32))
		return false;
	const uint64_t bits = is_double ? n.u64 : n.u32;

	for (int shift = 0; shift < (is_double ? 64 : 32); shift += 8)
		put_char(c->b, (char)(bits >> shift));
	return true;
}

static bool encode_string(struct encoder *c)
{
	bool has_escapes;
	const struct bytes quoted = take_string(c, &has_escapes);
	const size_t from = c->b->len;

	if (!quoted.len)
		return false;
	if (!has_escapes) {
		put_long(c->b, (int64_t)quoted.len - 2);
		put_bytes(c->b, without_quotes(quoted));
		return true;
	}
	if (!json_unquote(quoted, c->b))
		return false;
	insert_long(c->b, from, c->b->len - from);
	return true;
}

static bool encode_bytes(struct encoder *c, bool has_length)
{
	bool has_escapes;
	const struct bytes quoted = take_string(c, &has_escapes);
	const size_t from = c->b->len;
	size_t len;

	if (!quoted.len || !base64_read(without_quotes(quoted),
					put_room(c->b, quoted.len), &len))
		return false;
	c->b->len = from + len;
	if (has_length)
		insert_long(c->b, from, len);
	return true;
}

/* -- complex types --------------------------------------------------------- */
static struct encoder encoder_of(struct bytes json, struct value_buf *b)
{
	return (struct encoder){json.data, json.data + json.len, b, NULL};
}

static bool encode_text(struct encoder *c, const struct schema *s,
			struct bytes json)
{
	struct encoder inner = encoder_of(json, c->b);
	const bool is_good = encode(&inner, s) && inner.at == inner.end;

	c->failed_field = inner.failed_field;
	return is_good;
}

/* An array or a map, as one block. */
static bool encode_items(struct encoder *c, const struct schema *s)
{
	const bool is_map = s->type == SCHEMA_MAP;
	const size_t from = c->b->len;
	size_t n = 0;

	if (*c->at != (is_map ? '{' : '['))
		return false;
	struct json_walk w =
		json_walk((struct bytes){c->at, (size_t)(c->end - c->at)});

	for (; json_walk_next(&w); n++)
		if ((is_map && !encode_text(c, s->children, w.name)) ||
		    !encode_text(c, &s->children[is_map], w.value))
			return false;
	if (n)
		insert_long(c->b, from, n);
	put_char(c->b, 0);
	c->at = w.rest.at;
	return !w.is_bad;
}

static bool fail_field(struct encoder *c, const struct schema *field)
{
	if (!c->failed_field)
		c->failed_field = field->field;
	return false;
}

/* Empty if there is none. */
static struct bytes find_member(struct bytes object, const char *name)
{
	struct bytes found = {0};
	struct value_buf text = {0};

	for (struct json_walk w = json_walk(object); json_walk_next(&w);
	     text.len = 0)
		if (json_unquote(w.name, &text) &&
		    bytes_compare(value_buf_view(&text), bytes_of_text(name)) ==
			    0)
			found = w.value;
	value_buf_free(&text);
	return found;
}

/* The fields from `first` on. A missing member is null, and one that is not a
 * field is an error, because it would be lost. */
static bool encode_by_name(struct encoder *c, const struct schema *s,
			   size_t first, struct bytes object)
{
	struct json_walk w = json_walk(object);
	size_t n_members = 0;

	while (json_walk_next(&w))
		n_members++;
	if (w.is_bad)
		return false;
	for (size_t i = first; i < s->n_children; i++) {
		const struct schema *f = &s->children[i];
		const struct bytes json = find_member(object, f->field);

		n_members -= json.len > 0;
		if (!encode_text(c, f, json.len ? json : bytes_of_text("null")))
			return fail_field(c, f);
	}
	c->at = w.rest.at;
	return n_members == first;
}

static bool encode_record(struct encoder *c, const struct schema *s)
{
	const struct bytes object = {c->at, (size_t)(c->end - c->at)};
	size_t i = 0;

	if (*c->at != '{')
		return false;
	for (; i < s->n_children; i++) {
		const struct schema *f = &s->children[i];

		if (!take_char(c, i ? ',' : '{') ||
		    !take_text(c, f->label.data, f->label.len) ||
		    !take_char(c, ':') || c->at == c->end || *c->at <= ' ')
			break;
		if (!encode(c, f))
			return fail_field(c, f);
	}
	return (i == s->n_children && take_char(c, '}')) ||
	       encode_by_name(c, s, i, object);
}

static bool encode_required(struct encoder *c, const struct schema *s)
{
	switch (s->type) {
	case SCHEMA_BOOLEAN:
		put_char(c->b, (char)(*c->at == 't'));
		return take_text(c, "true", 4) || take_text(c, "false", 5);
	case SCHEMA_FLOAT:
	case SCHEMA_DOUBLE:
		return encode_real(c, s->type == SCHEMA_DOUBLE);
	case SCHEMA_STRING:
		return encode_string(c);
	case SCHEMA_BYTES:
		return encode_bytes(c, true);
	case SCHEMA_ARRAY:
	case SCHEMA_MAP:
		return encode_items(c, s);
	case SCHEMA_STRUCT:
		return encode_record(c, s);
	default:
		return encode_integer(c, s->type == SCHEMA_INT64);
	}
}

static bool encode(struct encoder *c, const struct schema *s)
{
	if (c->at == c->end)
		return false;
	const bool is_null = take_text(c, "null", 4);

	if (s->is_optional)
		put_char(c->b, is_null == translate_has_null_first(s) ? 0 : 2);
	if (!is_null)
		return encode_required(c, s);
	return s->is_optional ||
	       (s->preset.len && encode_text(c, s, s->preset));
}

int datum_encode(const struct schema *s, struct bytes json,
		 struct value_buf *out, struct err *e)
{
	struct encoder c = encoder_of(json, out);
	const bool is_raw = s->type == SCHEMA_BYTES && !s->is_optional;

	if ((is_raw ? encode_bytes(&c, false) : encode(&c, s)) && c.at == c.end)
		return 0;
	return err_set(e, ERR_DATA,
		       "%s%.100s: the value does not fit its Avro type; "
		       "correct it in the source",
		       c.failed_field ? "field " : "message",
		       c.failed_field ? c.failed_field : "");
}

#include "connectors/common/ingest/cell.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/advice.h"
#include "base/base64.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/common/value/text.h"
#include "connectors/common/value/text_scan.h"

/* Of an unscaled number: what MariaDB and PostgreSQL declare is less. */
enum { UNSCALED_BYTES_MAX = 1024, BITS_MAX = 1 << 20 };

/* What Debezium makes of CELL_UNAVAILABLE for an array of UUIDs. */
#define UNAVAILABLE_UUID "b68a35a7-17ad-35b3-af2a-ae46edb4545a"

/* -- JSON ------------------------------------------------------------------ */

bool cell_is(struct bytes json, const char *text)
{
	size_t len = strlen(text);

	return json.len == len + 2 && json.data[0] == '"' &&
	       memcmp(json.data + 1, text, len) == 0;
}

struct bytes cell_member(struct bytes object, const char *name)
{
	struct bytes found = {0};

	if (object.len == 0 || object.data[0] != '{')
		return found;
	for (struct json_walk w = json_walk(object); json_walk_next(&w);)
		if (cell_is(w.name, name))
			found = w.value;
	return found;
}

bool cell_unquote(struct bytes quoted, struct arena *arena, struct bytes *out)
{
	struct value_buf buf = {0};

	if (quoted.len < 2 || quoted.data[0] != '"')
		return false;
	struct bytes text = {quoted.data + 1, quoted.len - 2};
	bool is_text = true;
	if (memchr(text.data, '\\', text.len)) {
		is_text = json_unquote(quoted, &buf);
		text = buf.len ? value_buf_view(&buf) : bytes_of_text("");
	}
	if (is_text)
		*out = (struct bytes){
			(const uint8_t *)arena_text(arena, text.data, text.len),
			text.len};
	value_buf_free(&buf);
	return is_text;
}

int cell_bracket(const char *native, int place)
{
	const char *at = strchr(native, '(');

	if (at && place > 0)
		at = strchr(at, ',');
	if (!at)
		return -1;
	at += 1 + strspn(at + 1, " ");
	long n = *at >= '0' && *at <= '9' ? strtol(at, NULL, 10) : -1;
	return n <= BITS_MAX ? (int)n : -1;
}

/* A whole number, in quotes or not. */
static bool read_count(struct bytes json, int64_t *out)
{
	if (json.len > 2 && json.data[0] == '"')
		json = (struct bytes){json.data + 1, json.len - 2};
	return json.len && text_read_i64(json, out) == 0;
}

static bool read_parameter(const struct ingest_cell *c, const char *name,
			   int64_t *out)
{
	return read_count(
		cell_member(cell_member(c->schema, "parameters"), name), out);
}

static bool read_base64(struct bytes text, struct arena *arena,
			struct bytes *out)
{
	uint8_t *data = arena_alloc(arena, text.len + 1);

	out->data = data;
	return base64_read(text, data, &out->len);
}

/* -- decimals -------------------------------------------------------------- */

/* Big-endian two's complement in base64, as digits with an exponent. */
static int read_unscaled(struct bytes text, int64_t scale, struct arena *arena,
			 struct bytes *out, struct err *e)
{
	uint8_t n[UNSCALED_BYTES_MAX];
	struct bytes raw;

	if (!read_base64(text, arena, &raw) || raw.len == 0 ||
	    raw.len > sizeof n || scale < -TEXT_DECIMAL_SCALE ||
	    scale > TEXT_DECIMAL_SCALE)
		return err_set(
			e, ERR_DATA,
			"the value is not a base64-encoded decimal" ADVICE_RESEND);
	bool is_negative = raw.data[0] & 0x80;
	unsigned carry = is_negative;
	for (size_t i = raw.len; i-- > 0; carry >>= 8) {
		carry += is_negative ? (uint8_t)~raw.data[i] : raw.data[i];
		n[i] = (uint8_t)carry;
	}
	size_t n_digits = raw.len * 3, room = 24;
	char *digits = arena_alloc(arena, 1 + n_digits + room);
	digits[0] = is_negative ? '-' : '0';
	for (size_t place = n_digits; place > 0; place--) {
		unsigned rest = 0;
		for (size_t i = 0; i < raw.len; i++) {
			rest = rest * 256 + n[i];
			n[i] = (uint8_t)(rest / 10);
			rest %= 10;
		}
		digits[place] = (char)('0' + rest);
	}
	snprintf(digits + 1 + n_digits, room, "e%d", (int)-scale);
	return text_read_decimal(bytes_of_text(digits), arena, out)
		       ? err_set(e, ERR_DATA,
				 "the base64-encoded decimal is too large" ADVICE_RESEND)
		       : 0;
}

bool cell_has_scale(const struct cell_field *f)
{
	return f->is_stated && cell_bracket(f->native, 0) >= 0;
}

/* Whatever number a target has, its source may have had a decimal. */
static bool may_be_decimal(const struct cell_field *f, struct bytes text)
{
	if (f->is_stated)
		return strncmp(f->native, "decimal", strlen("decimal")) == 0;
	if (strcmp(f->native, "money") == 0)
		return true;
	return f->type >= VALUE_INT64 && f->type <= VALUE_F64 &&
	       !text_is_word(text, "infinity");
}

/* 1: the text is Debezium's form of a decimal, now in digits; 0: it is none. */
static int read_precise(const struct ingest_cell *c, const struct cell_field *f,
			struct bytes *text, struct err *e)
{
	const struct cell_manner *m = f->manner;
	struct bytes other;
	int64_t scale;

	if (c->schema.len) {
		if (!cell_is(cell_member(c->schema, "name"),
			     "org.apache.kafka.connect.data.Decimal"))
			return 0;
		if (!read_parameter(c, "scale", &scale))
			return err_set(
				e, ERR_DATA,
				"the field's schema has no scale" ADVICE_RESEND);
		return read_unscaled(*text, scale, f->arena, text, e) ? ERR_DATA
								      : 1;
	}
	if (!may_be_decimal(f, *text) || m->decimal == CELL_DIGITS ||
	    (m->decimal == CELL_UNSAID && !m->is_debezium) ||
	    text->len % 4 != 0 || !read_base64(*text, f->arena, &other))
		return 0;
	if (m->decimal == CELL_UNSAID &&
	    text_read_decimal(*text, f->arena, &other) == 0)
		return err_set(
			e, ERR_DATA,
			"the value could be digits or base64; "
			"on the connection, set decimal: string for digits, or decimal: precise for base64");
	if (!cell_has_scale(f))
		return err_set(
			e, ERR_DATA,
			"the base64 decimal has no scale; " CELL_SCALE_ADVICE,
			f->name);
	scale = cell_bracket(f->native, 1);
	return read_unscaled(*text, scale < 0 ? 0 : scale, f->arena, text, e)
		       ? ERR_DATA
		       : 1;
}

/* -- texts ----------------------------------------------------------------- */

static bool is_whole(enum value_type type)
{
	return type == VALUE_INT64 || type == VALUE_UINT64;
}

static bool is_moment(enum value_type type)
{
	return type >= VALUE_DATE && type <= VALUE_INTERVAL;
}

/* 3.0 and 1e3 are whole numbers. */
static struct bytes without_zeros(struct bytes text, struct arena *arena)
{
	struct bytes d;

	if (text_read_decimal(text, arena, &d))
		return text;
	const uint8_t *point = memchr(d.data, '.', d.len);
	size_t len = point ? (size_t)(point - d.data) : d.len;
	for (size_t i = len + 1; i < d.len; i++)
		if (d.data[i] != '0')
			return text;
	return (struct bytes){d.data, len};
}

/* ISO 8601 writes years beyond 9999 with a sign, and Debezium writes a Z behind
 * what has no zone. */
static struct bytes plain_moment(struct bytes text, enum value_type type)
{
	if (text.len > 1 && text.data[0] == '+')
		text = (struct bytes){text.data + 1, text.len - 1};
	if (type != VALUE_TIMESTAMP && text.len > 1 &&
	    text.data[text.len - 1] == 'Z')
		text.len--;
	return text;
}

/* Clocks of many systems count nanoseconds, which no database keeps: digits
 * behind the sixth of a second are dropped. */
static struct bytes without_nanos(struct bytes text, struct arena *arena)
{
	const uint8_t *point = memchr(text.data, '.', text.len);

	if (!point)
		return text;
	size_t at = (size_t)(point - text.data) + 1;
	struct text_scan s = {text.data + at, text.len - at};
	if (text_scan_digits(&s).len <= 6)
		return text;
	uint8_t *cut = arena_copy(arena, text.data, text.len);
	memcpy(cut + at + 6, s.at, s.left);
	return (struct bytes){cut, at + 6 + s.left};
}

static const char *advice_for(enum value_type type, struct bytes text)
{
	if (type == VALUE_DATE)
		return ", such as 2026-12-31";
	if (type == VALUE_DATETIME || type == VALUE_TIMESTAMP)
		return ", such as 2026-12-31 23:59:00";
	if (type == VALUE_DECIMAL && text.len && text.data[text.len - 1] == '=')
		return "; for base64, set decimal: precise";
	return "";
}

/* As people and switches say it. */
static struct bytes plain_truth(struct bytes text)
{
	static const char *const words[][2] = {
		{"no", "yes"},   {"n", "y"},     {"off", "on"},
		{"nein", "ja"},  {"non", "oui"}, {"falsch", "wahr"},
		{"faux", "vrai"}};

	for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
		for (int truth = 0; truth < 2; truth++)
			if (text_is_word(text, words[i][truth]))
				return bytes_of_text(truth ? "1" : "0");
	return text;
}

static int read_plain(struct bytes text, const struct cell_field *f,
		      struct value *out, struct err *e)
{
	if (!text_is_utf8(text))
		return err_set(e, ERR_DATA,
			       "the value is not valid UTF-8" ADVICE_RESEND);
	if (f->type == VALUE_BOOL)
		text = plain_truth(text);
	if (is_whole(f->type))
		text = without_zeros(text, f->arena);
	if (f->type == VALUE_INTERVAL && text.len && text.data[0] == 'P')
		return moment_read_period(text, f, out, e);
	if (is_moment(f->type) && f->type != VALUE_INTERVAL)
		text = without_nanos(plain_moment(text, f->type), f->arena);
	if (f->type == VALUE_DATETIME) {
		int64_t us;
		if (text_read_datetime(text, &us) &&
		    text_read_timestamp(text, &us) == 0)
			return err_set(
				e, ERR_DATA,
				"the value has a time zone, but the column does not" ADVICE_FIT);
	}
	if (text_to_value(f->type, text, f->arena, out, NULL) == 0)
		return 0;
	return err_set(e, ERR_DATA, "the value is not a valid %s%s",
		       value_type_name(f->type), advice_for(f->type, text));
}

static int read_binary(struct bytes text, const struct cell_field *f,
		       struct value *out, struct err *e)
{
	struct value v = {.state = VALUE_SET, .type = VALUE_BYTES};

	if (text.len >= 2 && text.data[0] == '\\')
		return read_plain(text, f, out, e);
	if (f->manner->is_hex) {
		uint8_t *hex = arena_alloc(f->arena, text.len + 2);
		hex[0] = '\\';
		hex[1] = 'x';
		memcpy(hex + 2, text.data, text.len);
		return read_plain((struct bytes){hex, text.len + 2}, f, out, e);
	}
	if (!read_base64(text, f->arena, &v.bytes))
		return err_set(
			e, ERR_DATA,
			"binary values must be base64-encoded" ADVICE_RESEND);
	*out = v;
	return 0;
}

/* Debezium's are little-endian, and do not say how many they are. */
static int read_bits(const struct ingest_cell *c, struct bytes text,
		     const struct cell_field *f, struct value *out,
		     struct err *e)
{
	int64_t n = cell_bracket(f->native, 0);
	struct bytes raw;

	(void)read_parameter(c, "length", &n);
	if (!read_base64(text, f->arena, &raw))
		return err_set(
			e, ERR_DATA,
			"bit strings must be base64-encoded" ADVICE_RESEND);
	size_t n_told = raw.len * 8;
	while (n_told > 0 &&
	       !(raw.data[(n_told - 1) / 8] >> ((n_told - 1) % 8)))
		n_told--;
	if (strstr(f->native, "varying"))
		n = -1;
	size_t len = n < 0 || n > BITS_MAX ? n_told : (size_t)n;
	uint8_t *bits = arena_alloc(f->arena, len + 1);
	memset(bits, '0', len);
	for (size_t i = 0; i < n_told; i++) {
		if (!(raw.data[i / 8] >> (i % 8) & 1))
			continue;
		if (i >= len)
			return err_set(
				e, ERR_DATA,
				"the value has too many bits" ADVICE_RESEND);
		bits[len - 1 - i] = '1';
	}
	return read_plain((struct bytes){bits, len}, f, out, e);
}

static bool is_number(struct bytes text)
{
	struct bytes json;

	return json_walk_whole(text, &json) && json.len == text.len &&
	       (text.data[0] == '-' ||
		(text.data[0] >= '0' && text.data[0] <= '9'));
}

static int read_text(const struct ingest_cell *c, struct bytes text,
		     const struct cell_field *f, struct value *out,
		     struct err *e)
{
	const struct ingest_cell number = {CELL_JSON, text, c->schema};
	struct bytes json;

	if (f->type == VALUE_BYTES)
		return read_binary(text, f, out, e);
	if (f->type == VALUE_BIT && f->manner->is_debezium)
		return read_bits(c, text, f, out, e);
	/* 20261231 is no count of days to those who write it as a text. */
	if ((f->type == VALUE_DATETIME || f->type == VALUE_TIMESTAMP) &&
	    is_number(text))
		return moment_read(&number, f, out, e);
	if (f->type == VALUE_JSON && !json_walk_whole(text, &json))
		return err_set(e, ERR_DATA,
			       "the value is not valid JSON" ADVICE_RESEND);
	return read_plain(text, f, out, e);
}

/* As in Avro's schema resolution, bytes and strings convert as UTF-8. */
static int read_literal(const struct ingest_cell *c, struct bytes text,
			const struct cell_field *f, struct value *out,
			struct err *e)
{
	if (f->type == VALUE_BYTES) {
		*out = (struct value){VALUE_SET, VALUE_BYTES, .bytes = text};
		return 0;
	}
	return f->type == VALUE_BIT ? read_plain(text, f, out, e)
				    : read_text(c, text, f, out, e);
}

static int read_quoted(const struct ingest_cell *c, const struct cell_field *f,
		       struct value *out, struct err *e)
{
	struct bytes text;

	/* Debezium writes JSON as a text; all others write it as it is. */
	if (f->type == VALUE_JSON && !f->manner->is_debezium)
		return read_plain(c->text, f, out, e);
	if (!cell_unquote(c->text, f->arena, &text))
		return err_set(
			e, ERR_DATA,
			"the string has an invalid escape sequence" ADVICE_RESEND);
	const struct bytes name = cell_member(c->schema, "name");
	struct bytes raw;

	if (cell_is(name, CELL_BYTES) && read_base64(text, f->arena, &raw))
		return read_literal(c, raw, f, out, e);
	if (cell_is(name, CELL_STRING) && !f->manner->has_encoded_bytes)
		return read_literal(c, text, f, out, e);
	int rc = read_precise(c, f, &text, e);
	return rc < 0 ? rc : read_text(c, text, f, out, e);
}

/* -- objects and lists ----------------------------------------------------- */

static int put_element(const struct ingest_cell *c, const struct cell_field *f,
		       struct value_buf *buf, struct err *e);

static int put_list(const struct ingest_cell *c, const struct cell_field *f,
		    struct value_buf *buf, struct err *e)
{
	struct ingest_cell item = {CELL_JSON,
				   .schema = cell_member(c->schema, "items")};
	size_t n = 0;

	value_buf_put(buf, "{", 1);
	for (struct json_walk w = json_walk(c->text); json_walk_next(&w);) {
		item.text = w.value;
		if (n++)
			value_buf_put(buf, ",", 1);
		if (put_element(&item, f, buf, e))
			return ERR_DATA;
	}
	value_buf_put(buf, "}", 1);
	return 0;
}

static int put_element(const struct ingest_cell *c, const struct cell_field *f,
		       struct value_buf *buf, struct err *e)
{
	struct value_buf text = {0};
	struct value v = {0};

	if (c->text.data[0] == '[' && f->type != VALUE_JSON)
		return put_list(c, f, buf, e);
	if (cell_read(c, f, &v, e))
		return ERR_DATA;
	if (v.state != VALUE_SET) {
		value_buf_put(buf, "NULL", 4);
		return 0;
	}
	int rc = value_to_text(&v, &text, e);
	value_buf_put(buf, "\"", 1);
	for (size_t i = 0; i < text.len; i++) {
		if (text.data[i] == '"' || text.data[i] == '\\')
			value_buf_put(buf, "\\", 1);
		value_buf_put(buf, &text.data[i], 1);
	}
	value_buf_put(buf, "\"", 1);
	value_buf_free(&text);
	return rc;
}

/* A list as an array of PostgreSQL. */
static int read_array(const struct ingest_cell *c, const struct cell_field *f,
		      struct value *out, struct err *e)
{
	static const struct {
		const char *part;
		enum value_type type;
	} types[] = {{"numeric", VALUE_DECIMAL},
		     {"date[", VALUE_DATE},
		     {"timestamp", VALUE_DATETIME},
		     {"bytea", VALUE_BYTES},
		     {"json", VALUE_JSON}};
	struct cell_field item = *f;
	struct value_buf buf = {0};

	item.type = VALUE_TEXT;
	for (size_t i = 0; i < sizeof types / sizeof types[0]; i++)
		if (!strncmp(f->native, types[i].part, strlen(types[i].part)))
			item.type = types[i].type;
	if (item.type == VALUE_DATETIME && strstr(f->native, "with time"))
		item.type = VALUE_TIMESTAMP;
	int rc = put_list(c, &item, &buf, e);
	struct bytes text = value_buf_end(&buf, f->arena);
	return rc ? rc : read_plain(text, f, out, e);
}

static int read_many(const struct ingest_cell *c, const struct cell_field *f,
		     struct value *out, struct err *e)
{
	struct bytes text, x = cell_member(c->text, "x"),
			   y = cell_member(c->text, "y");
	int64_t scale;

	if (f->type == VALUE_JSON || f->type == VALUE_TEXT)
		return read_plain(c->text, f, out, e);
	if (c->text.data[0] == '[' && strstr(f->native, "[]"))
		return read_array(c, f, out, e);
	if (read_count(cell_member(c->text, "scale"), &scale) &&
	    cell_unquote(cell_member(c->text, "value"), f->arena, &text))
		return read_unscaled(text, scale, f->arena, &text, e)
			       ? ERR_DATA
			       : read_plain(text, f, out, e);
	if (strcmp(f->native, "point") == 0 && x.len && y.len) {
		size_t cap = x.len + y.len + sizeof "(,)";
		char *point = arena_alloc(f->arena, cap);
		snprintf(point, cap, "(%.*s,%.*s)", (int)x.len, x.data,
			 (int)y.len, y.data);
		return read_plain(bytes_of_text(point), f, out, e);
	}
	return err_set(
		e, ERR_DATA,
		"the value is an object or array; "
		"map the column to one of its members in `fields`, as in a.b, "
		"or use a JSON or text column");
}

/* -- placeholders ---------------------------------------------------------- */

/* An array of numbers has the bytes of the placeholder. */
static bool has_bytes_of(struct bytes list, const char *text)
{
	int64_t n;

	for (struct json_walk w = json_walk(list); json_walk_next(&w); text++)
		if (!*text || text_read_i64(w.value, &n) || n != (uint8_t)*text)
			return false;
	return !*text;
}

static bool says(struct bytes quoted, const char *text, struct arena *arena)
{
	struct bytes said;

	return cell_unquote(quoted, arena, &said) &&
	       bytes_compare(said, bytes_of_text(text)) == 0;
}

/* An hstore has it as its only key and value. */
static bool is_pair_of(struct bytes json, const char *text, struct arena *arena)
{
	struct json_walk w = json_walk(json);

	return json_walk_next(&w) && says(w.name, text, arena) &&
	       says(w.value, text, arena) && !json_walk_next(&w);
}

/* As it is, in base64, or as the text of an hstore. */
static bool is_text_of(struct bytes json, const char *text, struct arena *arena)
{
	const struct bytes plain = bytes_of_text(text);
	struct bytes said, inner;

	if (!cell_unquote(json, arena, &said))
		return false;
	if (bytes_compare(said, plain) == 0)
		return true;
	if (said.len == base64_len(plain.len) &&
	    read_base64(said, arena, &inner))
		return bytes_compare(inner, plain) == 0;
	return said.data[0] == '{' && json_walk_whole(said, &inner) &&
	       is_pair_of(inner, text, arena);
}

static bool is_placeholder(struct bytes json, const char *text,
			   struct arena *arena)
{
	/* No form has more than so many characters for each of the text. */
	enum { GROWTH_MAX = 16 };
	const size_t len = strlen(text);

	if (len == 0 || json.len < len || json.len > GROWTH_MAX * (len + 1))
		return false;
	if (json.data[0] == '{')
		return is_pair_of(json, text, arena);
	if (json.data[0] != '[')
		return is_text_of(json, text, arena);
	struct json_walk w = json_walk(json);

	return has_bytes_of(json, text) ||
	       (json_walk_next(&w) &&
		(cell_is(w.value, UNAVAILABLE_UUID) ||
		 is_text_of(w.value, text, arena)) &&
		!json_walk_next(&w));
}

static bool is_unavailable(struct bytes json, const struct cell_field *f)
{
	return is_placeholder(json, CELL_UNAVAILABLE, f->arena) ||
	       is_placeholder(json, f->manner->unavailable, f->arena);
}

int cell_read(const struct ingest_cell *c, const struct cell_field *f,
	      struct value *out, struct err *e)
{
	if (c->kind == CELL_TEXT)
		return read_text(c, c->text, f, out, e);
	uint8_t first = c->text.data[0];
	if (first == 'n' || is_unavailable(c->text, f)) {
		*out = (struct value){.state = first == 'n' ? VALUE_NULL
							    : VALUE_UNCHANGED};
		return 0;
	}
	if (first == '"')
		return read_quoted(c, f, out, e);
	if (first == '{' || first == '[')
		return read_many(c, f, out, e);
	if (first != 't' && first != 'f')
		return is_moment(f->type) ? moment_read(c, f, out, e)
					  : read_plain(c->text, f, out, e);
	if (f->type == VALUE_BIT || is_whole(f->type))
		return read_plain(bytes_of_text(first == 't' ? "1" : "0"), f,
				  out, e);
	return read_plain(c->text, f, out, e);
}

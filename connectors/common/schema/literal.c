#include "connectors/common/schema/literal.h"

#include <ctype.h>
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/common/schema/syntax.h"
#include "connectors/common/sql/sql.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/sql_token.h"
#include "connectors/common/value/text.h"

static const char decimal_digits[] = "0123456789";

static struct literal make_literal(enum literal_kind kind, const char *text)
{
	return (struct literal){kind, text, strlen(text)};
}

static struct bytes bytes_of_literal(struct literal l)
{
	return (struct bytes){(const uint8_t *)l.text, l.len};
}

/* -- reading --------------------------------------------------------------- */
static char unescape_char(char c)
{
	static const char letters[] = "0nrtbZ", meanings[] = "\0\n\r\t\b\x1a";
	const char *at = strchr(letters, c);

	return (char)(at ? meanings[at - letters] : c);
}

/* The catalog reader has already replaced MariaDB's \' with two quotes. */
static const char *read_string(struct token t, bool has_escapes,
			       struct arena *arena, struct literal *out)
{
	char *text = arena_zero(arena, t.len, 1);
	size_t len = 0;

	if (t.len < 2 || t.at[t.len - 1] != t.at[0])
		return NULL;
	for (size_t i = 1; i + 1 < t.len; i++) {
		char c = t.at[i];

		if (c == '\\' && has_escapes)
			c = unescape_char(t.at[++i]);
		else
			i += c == t.at[0];
		text[len++] = c;
	}
	*out = (struct literal){LITERAL_TEXT, text, len};
	return t.at + t.len;
}

static bool read_hex(const char *digits, size_t len, struct arena *arena,
		     struct literal *out)
{
	struct bytes b;

	if (text_read_bytes(bytes_of_text(schema_text(arena, "\\x%.*s",
						      (int)len, digits)),
			    arena, &b))
		return false;
	*out = (struct literal){LITERAL_BYTES,
				b.len ? arena_text(arena, b.data, b.len) : "",
				b.len};
	return true;
}

static const char *read_number(const char *at, struct arena *arena,
			       struct literal *out)
{
	const bool is_negative = *at == '-';
	const char *begin = token_read(at + (*at == '-' || *at == '+')).at;
	const char *end = begin + strspn(begin, "0123456789.");
	struct bytes digits;

	if (*end == 'e' || *end == 'E') {
		end += 1 + (end[1] == '-' || end[1] == '+');
		end += strspn(end, decimal_digits);
	}
	if (isalpha((unsigned char)*end) || *end == '_' ||
	    text_read_decimal(bytes_of_text(schema_text(
				      arena, "%s%.*s", is_negative ? "-" : "",
				      (int)(end - begin), begin)),
			      arena, &digits))
		return NULL;
	*out = make_literal(LITERAL_NUMBER,
			    arena_text(arena, digits.data, digits.len));
	return end;
}

static const char *read_plain(enum native_kind dialect, const char *text,
			      struct arena *arena, struct literal *out)
{
	struct token t = token_read(text);

	if (dialect == NATIVE_MARIADB &&
	    token_is_one(&t, "_utf8mb4 _utf8mb3 _utf8 _ascii _latin1 _binary"))
		t = token_read(t.at + t.len);
	const char *end = t.at + t.len;
	const struct token next = token_read(end);
	const bool is_prefix = *end == '\'' && next.len >= 2;

	if (token_is_one(&t, "true false")) {
		*out = make_literal(LITERAL_NUMBER,
				    token_is(&t, "true") ? "1" : "0");
		return end;
	}
	if (is_prefix && token_is(&t, "x"))
		return read_hex(end + 1, next.len - 2, arena, out)
			       ? end + next.len
			       : NULL;
	if (is_prefix && token_is(&t, "b"))
		return read_string(next, false, arena, out);
	if (t.at[0] == '\'' || (t.at[0] == '"' && dialect == NATIVE_SQLITE))
		return read_string(t, dialect == NATIVE_MARIADB, arena, out);
	if (t.at[0] != '0' || tolower((unsigned char)t.at[1]) != 'x')
		return read_number(t.at, arena, out);
	if (dialect != NATIVE_SQLITE)
		return read_hex(t.at + 2, t.len - 2, arena, out) ? end : NULL;
	*out = make_literal(LITERAL_NUMBER,
			    schema_text(arena, "%" PRId64,
					(int64_t)strtoull(t.at, NULL, 16)));
	return end;
}

const char *literal_read(enum native_kind dialect, const char *text,
			 struct arena *arena, struct literal *out)
{
	/* This is how literal_quote writes a backslash. */
	const char *inner = syntax_skip(text, "convert (");
	const char *end = read_plain(dialect, inner ? inner : text, arena, out);

	return inner && end ? syntax_skip(end, "using utf8mb4 )") : end;
}

/* -- canonical forms ------------------------------------------------------- */
/* NULL: it is no value of that type. */
static const char *print_value(struct literal l, enum value_type type,
			       struct arena *arena)
{
	struct value_buf buf = {0};
	struct value v;

	if (text_to_value(type, bytes_of_literal(l), arena, &v, NULL))
		return NULL;
	/* It is printed in UTC without an offset. */
	if (type == VALUE_TIMESTAMP)
		v.type = VALUE_DATETIME;
	const char *text = value_to_text(&v, &buf, NULL) || !buf.len
				   ? NULL
				   : arena_text(arena, buf.data, buf.len);

	value_buf_free(&buf);
	return text;
}

/* SQLite's applications also store Unix time, in seconds or milliseconds. */
static const char *print_timestamp(struct literal l, struct arena *arena)
{
	const int64_t seconds_max = INT64_C(100000000000);
	struct value_buf buf = {0};
	int64_t n = 0;

	if (text_read_i64(bytes_of_literal(l), &n))
		return print_value(l, VALUE_TIMESTAMP, arena);
	if (n < 0 || n / 1000 >= seconds_max ||
	    text_write_datetime(&buf, n * (n < seconds_max ? 1000000 : 1000)))
		return NULL;
	const char *text = arena_text(arena, buf.data, buf.len);

	value_buf_free(&buf);
	return text;
}

static const char *print_date(struct literal l, struct arena *arena)
{
	const char *text = print_timestamp(l, arena);
	const char *midnight = text ? strstr(text, " 00:00:00") : NULL;

	if (!midnight || midnight[strlen(" 00:00:00")])
		return print_value(l, VALUE_DATE, arena);
	return arena_text(arena, text, (size_t)(midnight - text));
}

/* With `scale` digits after the point, or more if they are not zeros. A
 * negative scale keeps the digits as they are. */
static const char *print_decimal(struct literal l, int scale,
				 struct arena *arena)
{
	enum { SCALE_MAX = 1000 };
	const char *text = print_value(l, VALUE_DECIMAL, arena);

	if (!text || !isdigit((unsigned char)text[text[0] == '-']))
		return NULL;
	const int whole = (int)strcspn(text, ".");
	const char *fraction = text + whole + (text[whole] == '.');
	int n = (int)strlen(fraction);

	while (scale >= 0 && n && fraction[n - 1] == '0')
		n--;
	const int n_zeros = scale > n && scale <= SCALE_MAX ? scale - n : 0;

	return schema_text(arena, "%.*s%s%.*s%.*d", whole, text,
			   n + n_zeros ? "." : "", n, fraction, n_zeros, 0);
}

/* MariaDB and MySQL omit leading zeros. */
static const char *print_bits(struct literal l, int size, struct arena *arena)
{
	enum { BITS_MAX = 64 };

	if (strspn(l.text, "01") != l.len)
		return NULL;
	return schema_text(
		arena, "%.*d%s",
		size > (int)l.len && size <= BITS_MAX ? size - (int)l.len : 0,
		0, l.text);
}

static const char *print_boolean(struct literal l)
{
	const struct token t = token_read(l.text);

	if (t.len != l.len)
		return NULL;
	if (strcmp(l.text, "1") == 0 || token_is_one(&t, "t true y yes on"))
		return "1";
	return strcmp(l.text, "0") == 0 || token_is_one(&t, "f false n no off")
		       ? "0"
		       : NULL;
}

/* Of the types that are neither texts nor bytes. NULL: it is no such value. */
static const char *print_typed(struct literal l, const struct column_type *type,
			       struct arena *arena)
{
	switch (type->family) {
	case FAMILY_BOOLEAN:
		if (print_boolean(l) || type->dialect == NATIVE_POSTGRES)
			return print_boolean(l);
		return print_decimal(l, 0, arena);
	case FAMILY_INTEGER:
		return print_boolean(l) ? print_boolean(l)
					: print_decimal(l, 0, arena);
	case FAMILY_DECIMAL:
		return print_decimal(l, type->scale, arena);
	case FAMILY_FLOAT:
		return print_value(l, VALUE_F64, arena);
	case FAMILY_UUID:
		return print_value(l, VALUE_UUID, arena);
	case FAMILY_BIT:
		return print_bits(l, type->size, arena);
	case FAMILY_DATE:
		return print_date(l, arena);
	case FAMILY_TIME:
		return print_value(l, VALUE_TIME, arena);
	case FAMILY_TIMESTAMP:
		return print_timestamp(l, arena);
	case FAMILY_INTERVAL:
		return print_value(l, VALUE_INTERVAL, arena);
	default:
		return NULL;
	}
}

static bool is_plain_text(struct literal l)
{
	return strlen(l.text) == l.len && text_is_utf8(bytes_of_literal(l));
}

struct literal literal_store(struct literal l, const struct column_type *type,
			     struct arena *arena)
{
	if (type->dialect == NATIVE_POSTGRES && type->family == FAMILY_BINARY &&
	    strncmp(l.text, "\\x", 2) == 0)
		(void)read_hex(l.text + 2, l.len - 2, arena, &l);
	/* SQLite converts little more than numbers. */
	if (type->dialect == NATIVE_SQLITE &&
	    (type->family < FAMILY_INTEGER || type->family > FAMILY_FLOAT))
		return l;
	if (type->family == FAMILY_BINARY || !is_plain_text(l))
		return (struct literal){LITERAL_BYTES, l.text, l.len};
	const char *text = print_typed(l, type, arena);

	while (type->is_padded && l.len && l.text[l.len - 1] == ' ')
		l.len--;
	return make_literal(text && column_type_is_number(type) ? LITERAL_NUMBER
								: LITERAL_TEXT,
			    text ? text : arena_text(arena, l.text, l.len));
}

bool literal_is_zero_date(struct literal l)
{
	const size_t month = strlen("0000"), day = strlen("0000-00");

	return l.len >= strlen("0000-00-00") &&
	       strspn(l.text, decimal_digits) == month &&
	       (strncmp(l.text, "0000-", month + 1) == 0 ||
		strncmp(l.text + month, "-00", 3) == 0 ||
		strncmp(l.text + day, "-00", 3) == 0);
}

/* -- writing --------------------------------------------------------------- */
static const char *print_hex(struct literal l, size_t len, struct arena *arena)
{
	struct sql s;

	sql_init(&s);
	for (size_t i = 0; i < len; i++)
		sql_add(&s, "%02x", i < l.len ? (unsigned char)l.text[i] : 0U);
	return sql_finish(&s, arena);
}

const char *literal_quote(enum native_kind dialect, const char *text,
			  struct arena *arena)
{
	struct sql s = {0};

	/* The catalog would show a character of four bytes as "?". */
	if (dialect == NATIVE_MARIADB &&
	    strpbrk(text, "\\\xf0\xf1\xf2\xf3\xf4"))
		return schema_text(arena, "(CONVERT(X'%s' USING utf8mb4))",
				   print_hex(make_literal(LITERAL_TEXT, text),
					     strlen(text), arena));
	sql_quote(&s, text, '\'');
	return sql_finish(&s, arena);
}

static const char *write_bytes(struct literal l, const struct column_type *type,
			       struct arena *arena)
{
	const bool is_limited = type->dialect == NATIVE_MARIADB &&
				type->size >= 0 && !type->is_large;

	if (is_limited && l.len > (size_t)type->size)
		return NULL;
	return schema_text(arena, "%s%s'",
			   type->dialect == NATIVE_POSTGRES ? "'\\x" : "X'",
			   print_hex(l,
				     is_limited && type->is_padded
					     ? (size_t)type->size
					     : l.len,
				     arena));
}

static const char *write_number(const char *text,
				const struct column_type *type,
				struct arena *arena)
{
	const char *point = strchr(text, '.');
	const int scale = type->family == FAMILY_DECIMAL ? type->scale : 0;

	if (type->family == FAMILY_BOOLEAN && type->dialect == NATIVE_POSTGRES)
		return text[0] == '1' ? "true" : "false";
	if (type->family != FAMILY_FLOAT)
		return point && scale >= 0 && (int)strlen(point + 1) > scale
			       ? NULL
			       : text;
	if (!isfinite(strtod(text, NULL)))
		return type->dialect == NATIVE_POSTGRES
			       ? literal_quote(type->dialect, text, arena)
			       : NULL;
	/* The server shows only six digits of such a default. */
	return type->dialect == NATIVE_MARIADB && column_type_is(type, "float")
		       ? schema_text(arena, "%g", strtod(text, NULL))
		       : text;
}

static const char *write_string(struct literal l,
				const struct column_type *type,
				struct arena *arena)
{
	enum { UTF8_MASK = 0xc0, UTF8_TAIL = 0x80 };
	struct bytes json;
	int n_chars = 0;

	for (size_t i = 0; i < l.len; i++)
		n_chars += ((unsigned char)l.text[i] & UTF8_MASK) != UTF8_TAIL;
	if (type->family == FAMILY_TEXT && type->size >= 0 &&
	    n_chars > type->size)
		return NULL;
	if (type->family == FAMILY_JSON &&
	    !json_canonical(bytes_of_literal(l), arena, &json))
		return NULL;
	return literal_quote(type->dialect, l.text, arena);
}

static const char *write_moment(struct literal l,
				const struct column_type *type,
				struct arena *arena)
{
	const bool is_mariadb = type->dialect == NATIVE_MARIADB;
	const char *text = print_typed(l, type, arena);
	const char *era = text ? strstr(text, " BC") : NULL;

	if (is_mariadb && literal_is_zero_date(l))
		text = l.text;
	else if (!text ||
		 (is_mariadb && (era || strspn(text, decimal_digits) != 4)))
		return NULL;
	else if (type->is_instant && !is_mariadb && !strstr(text, "infinity"))
		text = schema_text(
			arena, "%.*s+00%s",
			(int)(era ? (size_t)(era - text) : strlen(text)), text,
			era ? era : "");
	return literal_quote(type->dialect, text, arena);
}

const char *literal_write(struct literal l, const struct column_type *type,
			  struct arena *arena)
{
	const enum type_family family = type->family;

	if (family == FAMILY_BINARY ||
	    (type->dialect == NATIVE_SQLITE && l.kind == LITERAL_BYTES))
		return write_bytes(l, type, arena);
	if (type->dialect == NATIVE_SQLITE)
		return l.kind == LITERAL_NUMBER && family != FAMILY_TEXT &&
				       isfinite(strtod(l.text, NULL))
			       ? l.text
			       : literal_quote(type->dialect, l.text, arena);
	if (!is_plain_text(l))
		return NULL;
	if (family == FAMILY_DATE || family == FAMILY_TIMESTAMP)
		return write_moment(l, type, arena);
	if (family == FAMILY_OTHER ||
	    (family >= FAMILY_TEXT && family <= FAMILY_JSON))
		return write_string(l, type, arena);
	const char *text = print_typed(l, type, arena);

	if (!text)
		return NULL;
	if (column_type_is_number(type))
		return write_number(text, type, arena);
	return schema_text(arena, "%s%s", family == FAMILY_BIT ? "B" : "",
			   literal_quote(type->dialect, text, arena));
}

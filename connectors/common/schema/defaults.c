#include "connectors/common/schema/defaults.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "connectors/common/schema/literal.h"
#include "connectors/common/schema/syntax.h"
#include "connectors/common/sql/sql.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/sql_token.h"
#include "connectors/common/value/text.h"

enum default_kind {
	DEFAULT_UNKNOWN,
	DEFAULT_CONSTANT,
	DEFAULT_LOCAL_NOW, /* in the session's time zone */
	DEFAULT_UTC_NOW,
	DEFAULT_TODAY,
	DEFAULT_TIME_OF_DAY,
	DEFAULT_UNIX_TIME,
	DEFAULT_UUID,
	DEFAULT_HEX_UUID, /* without dashes */
	DEFAULT__N
};

struct default_value {
	enum default_kind kind;
	struct literal constant;
	int64_t offset_s;   /* added to the current time */
	const char *format; /* of SQLite's strftime; NULL: the standard one */
};

/* As by list_words, and separated by '|'. */
static const char *const spellings[DEFAULT__N] = {
	[DEFAULT_LOCAL_NOW] =
		"now|current_timestamp|localtimestamp|sysdate|'now'|"
		"transaction_timestamp|statement_timestamp|clock_timestamp|"
		"datetime 'now' 'localtime'|"
		"datetime current_timestamp 'localtime'",
	[DEFAULT_UTC_NOW] =
		"utc_timestamp|datetime|datetime 'now'|datetime 'now' 'subsec'|"
		"datetime current_timestamp|timezone 'utc' now|now at 'utc'|"
		"timezone 'utc' current_timestamp|current_timestamp at 'utc'|"
		"timezone 'utc' clock_timestamp|clock_timestamp at 'utc'",
	[DEFAULT_TODAY] = "current_date|curdate|utc_date|date|date 'now'|"
			  "date 'now' 'localtime'|now date|"
			  "current_timestamp date",
	[DEFAULT_TIME_OF_DAY] = "current_time|curtime|localtime|utc_time|"
				"'now' 'localtime'",
	[DEFAULT_UNIX_TIME] =
		"unix_timestamp|unix_timestamp now|"
		"unix_timestamp current_timestamp|unixepoch|unixepoch 'now'|"
		"strftime '%s'|strftime '%s' 'now'|"
		"strftime '%s' current_timestamp|"
		"extract epoch from now|extract epoch from current_timestamp|"
		"date_part 'epoch' now|date_part 'epoch' current_timestamp",
	[DEFAULT_UUID] = "uuid|uuid_v4|uuidv4|gen_random_uuid|uuid_generate_v4|"
			 "uuid_generate_v1|uuid_generate_v1mc",
	[DEFAULT_HEX_UUID] = "sys_guid|lower hex randomblob 16|"
			     "replace uuid '-' ''|"
			     "replace gen_random_uuid '-' ''",
};

static const char sqlite_uuid[] =
	"(lower(hex(randomblob(4)) || '-' || hex(randomblob(2)) || '-4' || "
	"substr(hex(randomblob(2)), 2) || '-' || "
	"substr('89ab', 1 + (random() & 3), 1) || "
	"substr(hex(randomblob(2)), 2) || '-' || hex(randomblob(6))))";
static const char standard_format[] = "%Y-%m-%d %H:%M:%S";

/* -- reading --------------------------------------------------------------- */
/* The tokens without what servers add or what does not change the meaning:
 * parentheses, commas, casts, precisions, rounding and schema names. */
static struct name_list list_words(const char *at, struct arena *arena)
{
	struct name_list words = {0};

	for (;;) {
		const struct token t = token_read(syntax_skip_decoration(at));

		if (t.kind == TOKEN_END)
			return words;
		at = t.at + t.len;
		const bool is_precision =
			t.len == 1 && isdigit((unsigned char)*t.at) &&
			*at == ')' && words.n && t.at[-1] == '(';

		if (*at == '.' && token_is_name(&t))
			at++;
		else if (
			!is_precision && !token_is(&t, ",") &&
			!token_is_one(
				&t,
				"cast as int integer floor round with without time zone _utf8mb4"))
			name_list_add(&words, arena_text(arena, t.at, t.len),
				      arena);
	}
}

static const char *join_words(struct name_list words, struct arena *arena)
{
	struct sql s;

	sql_init(&s);
	for (size_t i = 0; i < words.n; i++)
		sql_add(&s, "%s%s", i ? " " : "", words.names[i]);
	return sql_finish(&s, arena);
}

static bool is_spelling(const char *text, const char *list)
{
	const size_t len = strlen(text);

	for (const char *at = list; at && len; at = strchr(at, '|')) {
		at += *at == '|';
		if (strncasecmp(at, text, len) == 0 && strchr("|", at[len]))
			return true;
	}
	return false;
}

/* Of "3 minutes" or "1 day 02:00:00". False: it has no fixed length. */
static bool read_seconds(const char *text, int64_t *out)
{
	static const struct {
		const char *names;
		int64_t seconds;
	} units[] = {{"second seconds", 1},
		     {"minute minutes", 60},
		     {"hour hours", 3600},
		     {"day days", 86400},
		     {"week weeks", 604800}};
	char *end = NULL;
	const int64_t n = strtoll(text, &end, 10);
	const struct token unit = token_read(end);
	struct value v;

	for (size_t i = 0; i < sizeof units / sizeof *units; i++)
		if (token_is_one(&unit, units[i].names) && !unit.at[unit.len] &&
		    n > INT32_MIN && n < INT32_MAX) {
			*out = n * units[i].seconds;
			return true;
		}
	if (text_read_interval(bytes_of_text(text), &v) || v.interval.months ||
	    v.interval.us % 1000000)
		return false;
	*out = v.interval.days * INT64_C(86400) + v.interval.us / 1000000;
	return true;
}

/* Removes an interval that is added to the current time, and returns it. */
static int64_t take_offset(struct name_list *words, struct arena *arena)
{
	const char *const *end = words->n ? words->names + words->n : NULL;
	int64_t seconds = 0;
	size_t n = 0;

	if (words->n > 4 && strcasecmp(end[-3], "interval") == 0 &&
	    read_seconds(schema_text(arena, "%s %s", end[-2], end[-1]),
			 &seconds))
		n = 3;
	else if (words->n > 2 && end[-1][0] == '\'' &&
		 read_seconds(syntax_take_name(&(const char *){end[-1]}, arena),
			      &seconds))
		n = 1;
	if (!n)
		return 0;
	words->n -= n;
	const char *sign = words->names[words->n - 1];

	words->n -= *sign == '+' || *sign == '-';
	return *sign == '-' ? -seconds : seconds;
}

/* Only a date and a time of day, in the order of ISO 8601. */
static const char *read_format(struct name_list words)
{
	static const char *const formats[] = {
		"%Y-%m-%d %H:%M:%S",  "%Y-%m-%d %H:%M:%f",
		"%Y-%m-%dT%H:%M:%S",  "%Y-%m-%dT%H:%M:%f",
		"%Y-%m-%dT%H:%M:%SZ", "%Y-%m-%dT%H:%M:%fZ"};

	if (words.n < 2 || words.n > 3 ||
	    strcasecmp(words.names[0], "strftime") != 0 ||
	    (words.n == 3 &&
	     !is_spelling(words.names[2], "'now'|current_timestamp")))
		return NULL;
	for (size_t i = 0; i < sizeof formats / sizeof *formats; i++)
		if (strlen(words.names[1]) == strlen(formats[i]) + 2 &&
		    strncmp(words.names[1] + 1, formats[i],
			    strlen(formats[i])) == 0)
			return formats[i];
	return NULL;
}

static struct default_value read_function(const char *expression,
					  enum native_kind dialect,
					  struct arena *arena)
{
	struct name_list words = list_words(expression, arena);
	struct default_value v = {.offset_s = take_offset(&words, arena)};
	const char *text = join_words(words, arena);

	for (int i = DEFAULT_LOCAL_NOW; i < DEFAULT__N; i++)
		if (is_spelling(text, spellings[i]))
			v.kind = (enum default_kind)i;
	v.format = read_format(words);
	if (v.format || (dialect == NATIVE_SQLITE &&
			 is_spelling(text, "current_timestamp")))
		v.kind = DEFAULT_UTC_NOW;
	/* What remains of time('now'). */
	if (dialect == NATIVE_SQLITE && is_spelling(text, "'now'"))
		v.kind = DEFAULT_TIME_OF_DAY;
	if (v.kind == DEFAULT_LOCAL_NOW && strstr(expression, "::date"))
		v.kind = DEFAULT_TODAY;
	if (v.offset_s && v.kind > DEFAULT_UTC_NOW)
		v.kind = DEFAULT_UNKNOWN;
	return v;
}

/* An element as PostgreSQL prints it in an array. */
static void put_element(struct sql *s, const char *text)
{
	const bool is_quoted = !text[0] || strcasecmp(text, "null") == 0 ||
			       strpbrk(text, "{},\"\\ \t\n\r\v\f");

	sql_add(s, "%s%s", s->len > 1 ? "," : "", is_quoted ? "\"" : "");
	for (; *text; text++)
		sql_add(s, "%s%c", strchr("\"\\", *text) ? "\\" : "", *text);
	sql_add(s, "%s", is_quoted ? "\"" : "");
}

/* Reads what follows "ARRAY[", and returns its end or NULL. */
static const char *read_array(const char *at, struct arena *arena,
			      struct literal *out)
{
	struct sql s = {0};

	sql_add(&s, "{");
	while (at && *at != ']') {
		at = literal_read(NATIVE_POSTGRES,
				  syntax_skip_decoration(at + (*at == ',')),
				  arena, out);
		if (at) {
			put_element(&s, out->text);
			at = syntax_skip_decoration(at);
		}
	}
	sql_add(&s, "}");
	*out = (struct literal){.kind = LITERAL_TEXT, .len = s.len};
	out->text = sql_finish(&s, arena);
	return at ? at + 1 : NULL;
}

static bool read_constant(const char *expression, enum native_kind dialect,
			  struct arena *arena, struct literal *out)
{
	const char *at = syntax_skip_decoration(expression);
	const char *elements = syntax_skip(at, "array [");
	const char *end = elements && dialect == NATIVE_POSTGRES
				  ? read_array(elements, arena, out)
				  : literal_read(dialect, at, arena, out);
	const struct token t = token_read(at);

	/* PostgreSQL shows the precision of this type. */
	const char *precision = end ? syntax_skip(end, ": : interval (") : NULL;

	if (precision && *precision)
		end = precision + 1;
	if (end)
		return !*syntax_skip_decoration(end);
	if (*syntax_skip_decoration(t.at + t.len))
		return false;
	if (token_is_one(&t,
			 "json_object json_build_object jsonb_build_object"))
		*out = (struct literal){LITERAL_TEXT, "{}", 2};
	else if (token_is_one(&t,
			      "json_array json_build_array jsonb_build_array"))
		*out = (struct literal){LITERAL_TEXT, "[]", 2};
	/* SQLite takes a bare word for a string. */
	else if (dialect == NATIVE_SQLITE && t.kind == TOKEN_WORD &&
		 t.len == strlen(expression) &&
		 !token_is_one(&t,
			       "current_timestamp current_date current_time"))
		*out = (struct literal){LITERAL_TEXT, expression, t.len};
	else
		return false;
	return true;
}

static struct default_value read_value(const char *expression,
				       enum native_kind dialect,
				       struct arena *arena)
{
	struct default_value v = {.kind = DEFAULT_CONSTANT};

	if (syntax_has_hash(expression))
		return (struct default_value){0};
	/* Old versions of PostgreSQL stored the current time in this form. */
	if (!syntax_skip(expression, "( 'now' : : text ) : :") &&
	    read_constant(expression, dialect, arena, &v.constant))
		return v;
	return read_function(expression, dialect, arena);
}

/* -- writing --------------------------------------------------------------- */
static const char *write_sqlite_now(const struct default_value *v,
				    struct arena *arena)
{
	const bool is_local = v->kind == DEFAULT_LOCAL_NOW;

	if (!v->format && !v->offset_s && !is_local)
		return "CURRENT_TIMESTAMP";
	return schema_text(
		arena, "(%s'now'%s%s))",
		v->format ? schema_text(arena, "strftime('%s', ", v->format)
			  : "datetime(",
		is_local ? ", 'localtime'" : "",
		v->offset_s ? schema_text(arena, ", '%+" PRId64 " seconds'",
					  v->offset_s)
			    : "");
}

static const char *write_portable(const struct default_value *v,
				  struct arena *arena)
{
	static const char *const functions[DEFAULT__N] = {
		[DEFAULT_TODAY] = "CURRENT_DATE",
		[DEFAULT_TIME_OF_DAY] = "CURRENT_TIME",
		[DEFAULT_UNIX_TIME] =
			"(CAST(strftime('%s', 'now') AS INTEGER))",
		[DEFAULT_UUID] = "UUID()",
		[DEFAULT_HEX_UUID] = "SYS_GUID()"};
	struct literal l = v->constant;

	if (v->kind == DEFAULT_LOCAL_NOW || v->kind == DEFAULT_UTC_NOW)
		return write_sqlite_now(v, arena);
	if (v->kind != DEFAULT_CONSTANT)
		return functions[v->kind];
	if (l.kind == LITERAL_TEXT && strlen(l.text) != l.len)
		l.kind = LITERAL_BYTES;
	return literal_write(l, &(struct column_type){.dialect = NATIVE_SQLITE},
			     arena);
}

/* The pattern of to_char or DATE_FORMAT for one of SQLite's strftime. */
static const char *convert_format(const char *format, enum native_kind dialect,
				  struct arena *arena)
{
	const bool is_postgres = dialect == NATIVE_POSTGRES;
	const char *quote = is_postgres ? "\"" : "";

	return schema_text(
		arena, "%s%s%s%s%s", is_postgres ? "YYYY-MM-DD" : "%Y-%m-%d",
		strchr(format, 'T') ? schema_text(arena, "%sT%s", quote, quote)
				    : " ",
		is_postgres ? "HH24:MI:SS" : "%H:%i:%s",
		!strchr(format, 'f') ? ""
		: is_postgres        ? ".MS"
				     : ".%f",
		strchr(format, 'Z') ? "Z" : "");
}

static const char *write_postgres_now(const struct default_value *v,
				      const struct column_type *type,
				      struct arena *arena)
{
	const int64_t s = llabs(v->offset_s);
	const char *now = v->kind == DEFAULT_UTC_NOW && !type->is_instant
				  ? "timezone('utc', now())"
				  : "CURRENT_TIMESTAMP";

	if (s)
		now = schema_text(arena,
				  "(%s %c '%02" PRId64 ":%02d:%02d'::interval)",
				  now, v->offset_s < 0 ? '-' : '+', s / 3600,
				  (int)(s / 60 % 60), (int)(s % 60));
	if (type->family != FAMILY_TEXT)
		return now;
	return schema_text(
		arena, "to_char(%s, '%s')", now,
		convert_format(v->format ? v->format : standard_format,
			       type->dialect, arena));
}

static const char *write_mariadb_now(const struct default_value *v,
				     const struct column_type *type,
				     struct arena *arena)
{
	const bool is_text = type->family == FAMILY_TEXT;
	const bool is_utc = v->kind == DEFAULT_UTC_NOW && !type->is_instant;
	const char *now = schema_text(arena, "%s_TIMESTAMP(%d)",
				      is_utc ? "UTC" : "CURRENT",
				      is_text          ? 3
				      : type->size > 0 ? type->size
						       : 0);

	if (v->offset_s)
		now = schema_text(arena, "%s %c INTERVAL %lld SECOND", now,
				  v->offset_s < 0 ? '-' : '+',
				  llabs(v->offset_s));
	if (is_text)
		return schema_text(
			arena, "(DATE_FORMAT(%s, '%s'))", now,
			convert_format(v->format ? v->format : standard_format,
				       type->dialect, arena));
	return is_utc || v->offset_s || type->family != FAMILY_TIMESTAMP
		       ? schema_text(arena, "(%s)", now)
		       : now;
}

/* Of a function that takes no argument. */
static const char *write_function(enum default_kind kind,
				  const struct column_type *type)
{
	static const char *const functions[DEFAULT__N][NATIVE__N] = {
		[DEFAULT_TODAY] = {NULL, "CURRENT_DATE", "(CURRENT_DATE)",
				   "CURRENT_DATE"},
		[DEFAULT_TIME_OF_DAY] = {NULL, "LOCALTIME(0)", "(CURRENT_TIME)",
					 "CURRENT_TIME"},
		[DEFAULT_UNIX_TIME] =
			{NULL, "floor(date_part('epoch', now()))",
			 "(UNIX_TIMESTAMP())",
			 "(CAST(strftime('%s', 'now') AS INTEGER))"},
		[DEFAULT_UUID] = {NULL, "gen_random_uuid()", "(UUID())",
				  sqlite_uuid},
		[DEFAULT_HEX_UUID] = {
			NULL, "replace(gen_random_uuid()::text, '-', '')",
			"(REPLACE(UUID(), '-', ''))",
			"(lower(hex(randomblob(16))))"}};
	static const unsigned families[DEFAULT__N] = {
		[DEFAULT_TODAY] = 1U << FAMILY_DATE | 1U << FAMILY_TIMESTAMP,
		[DEFAULT_TIME_OF_DAY] =
			1U << FAMILY_TIME | 1U << FAMILY_INTERVAL,
		[DEFAULT_UNIX_TIME] = 1U << FAMILY_INTEGER |
				      1U << FAMILY_DECIMAL | 1U << FAMILY_FLOAT,
		[DEFAULT_UUID] = 1U << FAMILY_UUID};

	return type->dialect == NATIVE_SQLITE || type->family == FAMILY_TEXT ||
			       families[kind] >> type->family & 1
		       ? functions[kind][type->dialect]
		       : NULL;
}

/* The function whose result a column of this type keeps. */
static enum default_kind fit_kind(const struct default_value *v,
				  const struct column_type *type)
{
	enum { HEX_UUID_CHARS = 32 };
	const bool is_now = !v->offset_s && (v->kind == DEFAULT_LOCAL_NOW ||
					     v->kind == DEFAULT_UTC_NOW);

	if (is_now && type->family == FAMILY_DATE)
		return DEFAULT_TODAY;
	if (is_now &&
	    (type->family == FAMILY_TIME || type->family == FAMILY_INTERVAL))
		return DEFAULT_TIME_OF_DAY;
	if (v->kind == DEFAULT_UNIX_TIME && type->family == FAMILY_TIMESTAMP &&
	    type->dialect != NATIVE_SQLITE)
		return DEFAULT_UTC_NOW;
	if (v->kind == DEFAULT_LOCAL_NOW && type->is_instant)
		return DEFAULT_UTC_NOW;
	if (v->kind == DEFAULT_UUID && type->size == HEX_UUID_CHARS)
		return DEFAULT_HEX_UUID;
	return v->kind == DEFAULT_HEX_UUID && type->family == FAMILY_UUID
		       ? DEFAULT_UUID
		       : v->kind;
}

const char *defaults_read(const char *expression,
			  const struct column_type *type, struct arena *arena)
{
	struct default_value v = read_value(expression, type->dialect, arena);

	v.kind = fit_kind(&v, type);
	if (v.kind == DEFAULT_CONSTANT)
		v.constant = literal_store(v.constant, type, arena);
	return write_portable(&v, arena);
}

const char *defaults_write(const char *portable, const struct column_type *type,
			   struct arena *arena)
{
	struct default_value v = read_value(portable, NATIVE_SQLITE, arena);

	v.kind = fit_kind(&v, type);
	if (v.kind == DEFAULT_CONSTANT) {
		const char *text = literal_write(v.constant, type, arena);

		/* These take an expression in parentheses, and no literal. */
		return text && text[0] != '(' &&
				       type->dialect == NATIVE_MARIADB &&
				       type->is_large
			       ? schema_text(arena, "(%s)", text)
			       : text;
	}
	if (v.kind != DEFAULT_LOCAL_NOW && v.kind != DEFAULT_UTC_NOW)
		return write_function(v.kind, type);
	if (type->dialect == NATIVE_SQLITE)
		return write_sqlite_now(&v, arena);
	if (type->family != FAMILY_TEXT && type->family != FAMILY_TIMESTAMP)
		return NULL;
	return type->dialect == NATIVE_POSTGRES
		       ? write_postgres_now(&v, type, arena)
		       : write_mariadb_now(&v, type, arena);
}

const char *defaults_why_unfit(const char *portable, struct arena *arena)
{
	const struct default_value v =
		read_value(portable, NATIVE_SQLITE, arena);

	return v.kind == DEFAULT_CONSTANT && literal_is_zero_date(v.constant)
		       ? "it is a zero date, which the target cannot store"
		       : "the type of the target's column cannot hold it";
}

/* -- comparing ------------------------------------------------------------- */
/* Servers add zeros to numbers and zero dates, and reformat JSON. */
static const char *normalize_constant(struct literal l,
				      const struct column_type *type,
				      bool is_number, struct arena *arena)
{
	enum { COMMON_SCALE = 400 };
	const struct column_type number = {.dialect = NATIVE_POSTGRES,
					   .family = FAMILY_DECIMAL,
					   .scale = COMMON_SCALE};
	struct bytes json;

	if (type->family == FAMILY_JSON &&
	    json_canonical(bytes_of_text(l.text), arena, &json))
		return arena_text(arena, json.data, json.len);
	if (type->family == FAMILY_TIMESTAMP && literal_is_zero_date(l))
		return arena_text(arena, l.text, strlen("0000-00-00"));
	l = literal_store(l, type, arena);
	const char *digits = is_number || type->family == FAMILY_DECIMAL
				     ? literal_write(l, &number, arena)
				     : NULL;

	return digits ? digits : literal_write(l, type, arena);
}

bool defaults_match(const char *portable, const char *found,
		    const struct column_type *type, struct arena *arena)
{
	const char *wanted = defaults_write(portable, type, arena);

	if (!wanted)
		return false;
	struct default_value a = read_value(wanted, type->dialect, arena);
	struct default_value b = read_value(found, type->dialect, arena);

	if (a.kind == DEFAULT_CONSTANT && b.kind == DEFAULT_CONSTANT) {
		const bool is_number = type->dialect == NATIVE_SQLITE &&
				       b.constant.kind == LITERAL_NUMBER;
		const char *x = normalize_constant(a.constant, type, is_number,
						   arena),
			   *y = normalize_constant(b.constant, type, is_number,
						   arena);

		return x && y && strcmp(x, y) == 0;
	}
	/* Earlier releases wrote CURRENT_TIMESTAMP for either time zone. */
	if (syntax_skip(found, "current_timestamp") && !b.offset_s &&
	    (syntax_skip(portable, "current_timestamp") ||
	     strcmp(portable, "(datetime('now', 'localtime'))") == 0))
		return true;
	if (a.kind == DEFAULT_UNKNOWN || a.format)
		return strcasecmp(join_words(list_words(wanted, arena), arena),
				  join_words(list_words(found, arena),
					     arena)) == 0;
	return fit_kind(&a, type) == fit_kind(&b, type) &&
	       a.offset_s == b.offset_s;
}

/* Decides whether a node can carry a column's values into its new type as they
 * are. If not, it writes the conversion twice: as a Lua expression for the
 * definition, and in the source's SQL for tables that are copied directly. */
#include <string.h>

#include "connectors/common/types/contract.h"
#include "connectors/interface/connector.h"
#include "node/ctl/replicate/choice.h"
#include "proto/limits.h"

#define MOMENT_FORMAT "'%%Y-%%m-%%d %%H:%%M:%%S."

enum value_type conversion_type_of(enum native_kind dialect, const char *type)
{
	/* A type that carries several is listed by its own first. */
	static const enum value_type order[] = {
		VALUE_ENUM,     VALUE_TEXT,      VALUE_BIT,      VALUE_INT64,
		VALUE_BOOL,     VALUE_DECIMAL,   VALUE_F32,      VALUE_F64,
		VALUE_BYTES,    VALUE_DATE,      VALUE_INTERVAL, VALUE_TIME,
		VALUE_DATETIME, VALUE_TIMESTAMP, VALUE_UUID,     VALUE_JSON};
	const struct native n = native_parse(dialect, type);

	if (dialect == NATIVE_SQLITE)
		return native_is(&n, "integer")   ? VALUE_INT64
		       : native_is(&n, "real")    ? VALUE_F64
		       : native_is(&n, "numeric") ? VALUE_DECIMAL
		       : native_is(&n, "none")    ? VALUE_BYTES
						  : VALUE_TEXT;
	if (dialect == NATIVE_MARIADB && strcmp(type, "tinyint(1)") == 0)
		return VALUE_BOOL;
	for (size_t i = 0; i < N_OF(order); i++)
		if (contract_find(&n, order[i]))
			return order[i];
	return VALUE_NATIVE;
}

static bool is_moment_type(enum value_type type)
{
	return type == VALUE_DATE || type == VALUE_DATETIME ||
	       type == VALUE_TIMESTAMP;
}

static bool is_dynamic_column(const struct column_choice *c)
{
	return native_parse(NATIVE_SQLITE, c->source->native).is_dynamic;
}

/* -- without a conversion -------------------------------------------------- */
/* The type that a node will give the field; 0: it will refuse the columns. */
static enum value_type find_field_type(const struct chooser *k,
				       const struct column_choice *c,
				       enum value_type into)
{
	struct connector_column made = {.name = c->source->name,
					.type = into,
					.native = c->rule.type,
					.is_key = c->source->is_key};
	const bool is_native = c->source->type == VALUE_NATIVE;
	const struct connector_column *tried[] = {
		is_native ? &made : c->source, is_native ? c->source : &made};

	for (size_t i = 0; i < N_OF(tried); i++) {
		const struct contract_pair pair = {
			.from = {k->from->kind, c->source},
			.into = {k->into->kind, &made},
			.type = tried[i]->type,
			.native = tried[i]->native,
			.is_key = made.is_key};
		struct contract_answer answer;

		contract_judge(&pair, &answer);
		if (answer.verdict < CONTRACT_LOSSY &&
		    !k->from->refuses(c->source, pair.type, pair.native))
			return pair.type;
	}
	return 0;
}

/* Does the SQLite connector read all of the column's values as this type? */
static bool is_readable(const struct column_choice *c, enum value_type type)
{
	const unsigned numbers = CELLS_INTEGERS | CELLS(REAL);
	const unsigned moments = CELLS(DATE) | CELLS(DATETIME) |
				 (c->source->is_key ? 0 : CELLS(MILLIS));
	const bool is_text = c->source->type == VALUE_TEXT;
	const bool is_hex = strstr(c->source->declared ? c->source->declared
						       : c->source->native,
				   "(32)") != NULL;
	const unsigned read[VALUE__N] = {
		[VALUE_BOOL] = CELLS(FLAG),
		[VALUE_INT64] = CELLS_INTEGERS,
		[VALUE_DECIMAL] =
			is_text ? CELLS_TEXTS
			: strcmp(c->source->native, "sqlite:none") == 0
				? 0
				: numbers,
		[VALUE_F64] = CELLS(REAL) | CELLS(UNFIT),
		[VALUE_TEXT] = CELLS_TEXTS,
		[VALUE_BYTES] = CELLS(BLOB),
		[VALUE_DATE] = CELLS(DATE),
		[VALUE_TIME] = CELLS(TIME),
		[VALUE_DATETIME] = moments,
		[VALUE_TIMESTAMP] = moments | CELLS(ZONED),
		[VALUE_UUID] = !c->source->is_key
				       ? CELLS(UUID) | CELLS(HEX_UUID)
			       : is_hex ? CELLS(HEX_UUID)
					: CELLS(UUID),
		[VALUE_JSON] = CELLS_TEXTS | numbers,
		[VALUE_NATIVE] = CELLS_TEXTS};

	if (c->source->is_key && type != VALUE_TEXT && type != VALUE_NATIVE &&
	    (c->values.has_odd_key || type == VALUE_TIMESTAMP ||
	     (type == VALUE_DATETIME && c->values.counts[CELL_DATE])))
		return false;
	return !(c->values.kinds & ~read[type]);
}

static bool needs_conversion(const struct chooser *k,
			     const struct column_choice *c,
			     enum value_type into)
{
	const enum value_type field = find_field_type(k, c, into);
	const unsigned kinds = c->values.kinds;

	if (!field ||
	    (k->into->kind == NATIVE_POSTGRES && (kinds & CELLS(NUL))))
		return true;
	if (c->has_zero_default && is_moment_type(c->meant) &&
	    !c->source->is_key)
		return true;
	if (k->from->kind == NATIVE_SQLITE)
		return !is_readable(c, field);
	return is_moment_type(c->source->type) && kinds;
}

/* -- expressions ----------------------------------------------------------- */
/* One conversion in both languages. The table copier changes types itself, so
 * the SQL only replaces values. */
struct conversion {
	const char *lua, *sql;
};

/* The value as a string, or nil. */
static struct conversion read_as_text(const struct column_choice *c)
{
	const enum value_type type = c->source->type;
	struct conversion v = {"v", c->name};

	if (is_dynamic_column(c))
		v.lua = "sub(v, 2)";
	else if (type == VALUE_BOOL)
		v.lua = "(v == true and '1' or v == false and '0' or v)";
	else if (type <= VALUE_F64)
		v.lua = "(v and tostring(v))";
	return v;
}

/* A key cannot be NULL, and a NULL could not return to the source. */
static bool has_infinite_zeros(const struct chooser *k,
			       const struct column_choice *c)
{
	return k->into->kind == NATIVE_POSTGRES &&
	       (c->source->is_key || k->r->c->options.is_two_way);
}

static struct conversion replace_zero_dates(struct chooser *k,
					    struct column_choice *c,
					    struct conversion v)
{
	const char *zero = c->meant == VALUE_DATE ? "'0000-00-00'"
						  : "'0000-00-00 00:00:00'";
	const bool is_infinite = has_infinite_zeros(k, c);
	const bool is_sqlite = k->from->kind == NATIVE_SQLITE;
	struct column_rule *u = &c->rule;
	struct replicate *r = k->r;

	u->count = (json_int_t)c->values.counts[CELL_ZERO_DATE];
	u->is_nullable = !is_infinite;
	if (c->has_zero_default && !is_infinite)
		u->default_value = "";
	u->note = is_infinite
			  ? "zero dates become -infinity"
			  : "zero dates become NULL, and the column nullable";
	v.sql = REPLICATE_TEXT(
		r,
		"CASE WHEN CAST(%s AS CHAR) LIKE '0000-00-00%%' THEN %s ELSE %s END",
		v.sql, is_infinite ? "'-infinity'" : "NULL", v.sql);
	if (is_infinite) {
		u->from =
			REPLICATE_TEXT(r, "v == '-infinity' and %s or v", zero);
		v.lua = REPLICATE_TEXT(
			r,
			"starts_with(%s, '0000-00-00') and '-infinity' or %s",
			v.lua, v.lua);
	} else if (is_sqlite) {
		v.lua = REPLICATE_TEXT(
			r,
			"nullif(nullif(%s, '0000-00-00'), '0000-00-00 00:00:00')",
			v.lua);
	} else {
		v.lua = REPLICATE_TEXT(r, "nullif(%s, %s)", v.lua, zero);
	}
	return v;
}

/* SQLite's date functions keep only milliseconds. */
static const char *read_sqlite_moment(struct replicate *r, const char *x)
{
	const char *zone =
		REPLICATE_TEXT(r, "ltrim(substr(%s, 21), '0123456789')", x);

	return REPLICATE_TEXT(
		r,
		"coalesce(CASE WHEN typeof(%s) = 'integer' "
		"THEN strftime('%%Y-%%m-%%d %%H:%%M:%%f', %s / iif(%s >= 1e11, 1000.0, 1), 'unixepoch') "
		"WHEN substr(%s, 20, 1) = '.' THEN datetime(substr(%s, 1, 19) || %s) "
		"|| substr(%s, 20, min(7, length(%s) - 19 - length(%s))) "
		"WHEN typeof(%s) = 'text' THEN datetime(%s) END, %s)",
		x, x, x, x, x, zone, x, x, zone, x, x, x);
}

static const char *parse_sqlite_moment(struct chooser *k,
				       struct column_choice *c, const char *s)
{
	const uint64_t *counts = c->values.counts;
	const uint64_t n_seconds = counts[CELL_FLAG] + counts[CELL_SECONDS];
	struct replicate *r = k->r;
	const char *lua = REPLICATE_TEXT(
		r, "re.replace(%s, '([.][0-9]{6})[0-9]+', '$1')", s);

	if (n_seconds) {
		lua = REPLICATE_TEXT(
			r,
			"re.match(%s, '^-?[0-9]{1,11}$') and date.from_epoch(tonumber(%s)) or %s",
			s, s, lua);
		choice_add_note(k, c, "integers are read as Unix times");
	}
	if (counts[CELL_MILLIS])
		lua = REPLICATE_TEXT(
			r,
			"re.match(%s, '^[0-9]{12,14}$') and date.format(date.from_epoch(tonumber(%s) // 1000), " MOMENT_FORMAT
			"') .. right(%s, 3) or %s",
			s, s, s, lua);
	if (counts[CELL_NANOS])
		choice_add_note(k, c, "nanoseconds are cut to microseconds");
	c->rule.count += (json_int_t)(n_seconds + counts[CELL_NANOS]);
	return lua;
}

static struct conversion convert_moment(struct chooser *k,
					struct column_choice *c,
					struct conversion v,
					enum value_type into)
{
	const unsigned plain = CELLS(ZERO_DATE) | CELLS(DATE) | CELLS(DATETIME);
	struct replicate *r = k->r;

	if (c->values.counts[CELL_ZERO_DATE] || c->has_zero_default)
		v = replace_zero_dates(k, c, v);
	if (c->source->type == VALUE_TIMESTAMP && into != VALUE_TIMESTAMP)
		v.lua = REPLICATE_TEXT(r, "replace(%s, '+00', '')", v.lua);
	if (k->from->kind != NATIVE_SQLITE || into == VALUE_DATE ||
	    !(c->values.kinds & ~plain))
		return v;
	c->rule.from = NULL;
	v.lua = parse_sqlite_moment(k, c, v.lua);
	v.sql = read_sqlite_moment(r, v.sql);
	if (into == VALUE_DATETIME)
		v.lua = REPLICATE_TEXT(
			r, "date.format(%s, " MOMENT_FORMAT "%%f')", v.lua);
	return v;
}

static struct conversion convert_to_bytes(struct chooser *k,
					  struct column_choice *c,
					  struct conversion v)
{
	if (is_dynamic_column(c))
		v.lua = "starts_with(v, 'b') and unhex(sub(v, 4)) or sub(v, 2)";
	if (c->values.counts[CELL_NUL] && !c->is_cast &&
	    k->into->kind == NATIVE_POSTGRES) {
		c->rule.note =
			"bytea, because text cannot hold NUL characters; "
			"--cast TABLE.COLUMN=text removes them instead";
		c->rule.count = (json_int_t)c->values.counts[CELL_NUL];
	}
	return v;
}

static struct conversion remove_nul(struct chooser *k, struct column_choice *c,
				    struct conversion v)
{
	struct replicate *r = k->r;

	c->rule.note = "NUL characters are removed, as --cast requires";
	c->rule.count = (json_int_t)c->values.counts[CELL_NUL];
	v.lua = REPLICATE_TEXT(r, "replace(%s, '\\0', '')", v.lua);
	/* SQLite's replace() cannot look for a NUL. */
	v.sql = k->from->kind == NATIVE_SQLITE
			? REPLICATE_TEXT(
				  r,
				  "json_extract(replace(replace(json_quote(%s), '\\\\', '\\u005c'), '\\u0000', ''), '$')",
				  v.sql)
			: REPLICATE_TEXT(
				  r,
				  "replace(CONVERT(%s USING utf8mb4), char(0 USING utf8mb4), '')",
				  v.sql);
	return v;
}

static struct conversion
convert_values(struct chooser *k, struct column_choice *c, enum value_type into)
{
	struct conversion v = read_as_text(c);
	struct replicate *r = k->r;

	/* SQLite stores dates as text. */
	if (is_moment_type(into) ||
	    (k->into->kind == NATIVE_SQLITE && is_moment_type(c->meant) &&
	     !c->values.counts[CELL_UNFIT] && !c->source->is_key &&
	     !r->c->options.is_two_way && !c->is_cast))
		return convert_moment(k, c, v, into);
	if (into == VALUE_BYTES)
		return convert_to_bytes(k, c, v);
	if (c->values.counts[CELL_NUL] && k->into->kind == NATIVE_POSTGRES)
		return remove_nul(k, c, v);
	if (into == VALUE_BOOL) {
		v.lua = REPLICATE_TEXT(
			r,
			"coalesce(({['1'] = true, t = true, ['true'] = true, ['0'] = false, f = false, ['false'] = false})[lower(%s or '')], %s)",
			v.lua, v.lua);
	} else if (into == VALUE_F32 || into == VALUE_F64) {
		v.lua = REPLICATE_TEXT(
			r, "v ~= nil and (tonumber(%s) or %s) or nil", v.lua,
			v.lua);
	} else if (into <= VALUE_DECIMAL) {
		v.lua = REPLICATE_TEXT(r, "v ~= nil and decimal(%s) or nil",
				       v.lua);
	}
	return v;
}

/* -- the rule -------------------------------------------------------------- */
/* A bidirectional sync must give the source back exactly what it had. */
static const char *find_inverse(struct chooser *k,
				const struct column_choice *c,
				enum value_type into)
{
	const struct column_rule *u = &c->rule;
	const bool is_all_text = !(c->values.kinds & ~CELLS_TEXTS);

	if (is_dynamic_column(c) && u->from)
		return REPLICATE_TEXT(k->r, "v and 't' .. (%s)", u->from);
	if (u->from || strcmp(u->to, "v") == 0)
		return u->from ? u->from
		       : k->from->kind != NATIVE_SQLITE ||
				       (c->source->type == VALUE_TEXT &&
					is_all_text)
			       ? "v"
			       : NULL;
	/* A numeric column turns the text of a number into that number. */
	if (strcmp(u->to, "sub(v, 2)") == 0 && into == VALUE_TEXT &&
	    (is_all_text || strcmp(c->source->native, "sqlite:numeric") == 0))
		return "v and 't' .. v";
	return NULL;
}

static const char *why_unconvertible(struct chooser *k,
				     const struct column_choice *c)
{
	const struct type_survey *s = &c->values;
	const bool is_dynamic = is_dynamic_column(c);
	const uint64_t bytes =
		s->bytes_max * (is_dynamic && s->counts[CELL_BLOB] ? 4 : 2);
	const char *why = c->source->is_key ? "it is in the key"
			  : bytes > 2 * LIMIT_SCRIPT_RESULT_BYTES
				  ? "some are too long for an expression"
			  : is_dynamic && s->counts[CELL_BAD_TEXT]
				  ? "some are not valid UTF-8"
				  : NULL;

	return why ? REPLICATE_TEXT(
			     k->r,
			     "the values of column %s need a conversion, but %s",
			     c->source->name, why)
		   : NULL;
}

int conversion_choose(struct chooser *k, struct column_choice *c)
{
	const enum value_type into =
		conversion_type_of(k->into->kind, c->rule.type);
	struct column_rule *u = &c->rule;
	struct replicate *r = k->r;

	if (c->has_zero_default && is_moment_type(into) &&
	    has_infinite_zeros(k, c)) {
		u->default_value = "'-infinity'";
		u->note = "zero dates become -infinity";
	}
	u->is_retyped |= into != c->source->type && !is_moment_type(into) &&
			 !is_dynamic_column(c);
	if (!needs_conversion(k, c, into)) {
		if (k->from->kind == NATIVE_SQLITE && is_moment_type(into) &&
		    (c->values.kinds & (CELLS(MILLIS) | CELLS(ZONED))))
			u->read = read_sqlite_moment(r, c->name);
		return 0;
	}
	const struct conversion v = convert_values(k, c, into);

	u->read = v.sql == c->name ? NULL : v.sql;
	u->why_unstreamed = why_unconvertible(k, c);
	if (u->why_unstreamed)
		return 0;
	u->to = v.lua;
	if (!r->c->options.is_two_way)
		return 0;
	u->from = find_inverse(k, c, into);
	return u->from ? 0
		       : ctl_error(
				 r->c, ERR_REFUSED,
				 "correct its values in the source, exclude the table with --tables '!NAME', or omit --bidirectional",
				 "column %s must be converted to %s, and its values could not return to the source unchanged",
				 choice_label(r, c->table->name,
					      c->source->name),
				 u->type);
}

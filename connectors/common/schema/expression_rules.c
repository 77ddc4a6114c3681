/* Which operators and functions mean the same in two dialects. */
#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "connectors/common/schema/expression_inner.h"
#include "connectors/common/schema/syntax.h"
#include "connectors/common/schema/writer.h"
#include "connectors/common/value/sql_token.h"

static const struct sql_term refused_term;

static bool has_sqlite(const struct porter *p)
{
	return (p->scope->from == NATIVE_SQLITE) !=
	       (p->scope->to == NATIVE_SQLITE);
}

static bool is_numeric(enum type_family family)
{
	return family >= FAMILY_BOOLEAN && family <= FAMILY_FLOAT;
}

static bool is_one_of(const char *word, const char *words)
{
	const struct token t = token_read(word);

	return token_is_one(&t, words) && t.len == strlen(word);
}

static struct sql_term make_term(enum type_family family, const char *text)
{
	return (struct sql_term){.text = text, .family = family};
}

/* -- operands -------------------------------------------------------------- */
static enum type_family common_family(const struct expression_column *c)
{
	const enum type_family from = c->source.family, to = c->target.family;

	if (from == FAMILY_ENUM || from == FAMILY_TEXT)
		return to == FAMILY_TEXT || to == FAMILY_ENUM ? FAMILY_TEXT
							      : FAMILY_OTHER;
	if (is_numeric(from) && is_numeric(to))
		return to;
	if (from == FAMILY_DATE || from == FAMILY_TIMESTAMP) {
		/* Synod writes them to SQLite as texts that sort properly. An
		 * application may have stored anything there. */
		if (c->source.dialect == NATIVE_SQLITE)
			return FAMILY_OTHER;
		if (c->target.dialect == NATIVE_SQLITE)
			return from;
	}
	return from == to ? from : FAMILY_OTHER;
}

struct sql_term term_of_column(const struct porter *p,
			       const struct expression_column *c)
{
	struct sql s = {0};
	/* Most binary collations of MariaDB still ignore trailing blanks. */
	const bool ignores_blanks = p->scope->from == NATIVE_MARIADB &&
				    c->source.family == FAMILY_TEXT &&
				    !c->source.is_padded;

	sql_quote(&s, c->name, writer_quote(p->scope->to));
	return (struct sql_term){.text = sql_finish(&s, p->scope->arena),
				 .family = common_family(c),
				 .column = c,
				 .is_loose =
					 c->source.is_loose || ignores_blanks,
				 .is_loose_there = c->target.is_loose};
}

struct sql_term term_of_literal(const struct porter *p, struct literal l)
{
	struct arena *arena = p->scope->arena;
	struct sql_term t = {.literal = arena_copy(arena, &l, sizeof l)};

	if (l.kind == LITERAL_NUMBER) {
		t.family =
			strchr(l.text, '.') ? FAMILY_DECIMAL : FAMILY_INTEGER;
		t.text = l.text[0] == '-'
				 ? schema_text(arena, "- %s", l.text + 1)
				 : l.text;
	} else if (l.kind == LITERAL_TEXT && strlen(l.text) == l.len) {
		t.family = FAMILY_TEXT;
		t.text = literal_quote(p->scope->to, l.text, arena);
	}
	return t;
}

struct sql_term term_cast(const struct porter *p, struct sql_term t,
			  const char *type)
{
	const struct token name = token_read(type);
	const bool is_number = token_is_one(
		&name, "smallint integer bigint numeric real double");
	struct literal l;

	if (t.literal && t.family == FAMILY_TEXT) {
		const char *end = literal_read(NATIVE_POSTGRES, t.literal->text,
					       p->scope->arena, &l);

		/* Another type is that of the column that it is compared to. */
		if (!is_number)
			return t;
		return end && !*end && l.kind == LITERAL_NUMBER
			       ? term_of_literal(p, l)
			       : refused_term;
	}
	if (t.family == FAMILY_TEXT &&
	    (token_is(&name, "text") || syntax_skip(type, "character varying")))
		return t;
	/* Only a cast that keeps every value. */
	if ((t.family == FAMILY_INTEGER &&
	     token_is_one(&name, "bigint numeric")) ||
	    (t.family == FAMILY_DECIMAL && token_is(&name, "numeric")) ||
	    (is_numeric(t.family) && t.literal && token_is(&name, "double")))
		return t;
	return refused_term;
}

/* Only PostgreSQL tells Booleans and numbers apart. */
struct sql_term term_condition(const struct porter *p, struct sql_term t)
{
	if (!t.text || !is_numeric(t.family))
		return refused_term;
	if (t.family == FAMILY_BOOLEAN || p->scope->to != NATIVE_POSTGRES)
		return t;
	return make_term(FAMILY_BOOLEAN,
			 schema_text(p->scope->arena, "(%s <> 0)", t.text));
}

static struct sql_term as_number(const struct porter *p, struct sql_term t)
{
	if (!t.text || !is_numeric(t.family) || t.is_lenient)
		return refused_term;
	if (t.family != FAMILY_BOOLEAN)
		return t;
	return make_term(FAMILY_INTEGER,
			 p->scope->to == NATIVE_POSTGRES
				 ? schema_text(p->scope->arena,
					       "CAST(%s AS integer)", t.text)
				 : t.text);
}

/* -- arithmetic ------------------------------------------------------------ */
/* The result of a function of texts has their collation. */
static struct sql_term derive_text(struct sql_terms from, const char *text)
{
	struct sql_term t = make_term(FAMILY_TEXT, text);

	for (size_t i = 0; i < from.n; i++) {
		if (from.list[i].family != FAMILY_TEXT)
			return refused_term;
		t.is_loose |= from.list[i].is_loose;
		t.is_loose_there |= from.list[i].is_loose_there;
		t.is_ascii_folded |= from.list[i].is_ascii_folded;
	}
	return t;
}

static struct sql_term concatenate(const struct porter *p, struct sql_term a,
				   struct sql_term b)
{
	const bool is_call = p->scope->to == NATIVE_MARIADB;

	return derive_text((struct sql_terms){(struct sql_term[]){a, b}, 2},
			   schema_text(p->scope->arena, "%s(%s%s%s)",
				       is_call ? "CONCAT" : "", a.text,
				       is_call ? ", " : " || ", b.text));
}

/* Without a left operand, the sign is a prefix. */
struct sql_term term_calculate(const struct porter *p, struct sql_term a,
			       const char *sign, struct sql_term b)
{
	struct arena *arena = p->scope->arena;
	const bool has_left = a.text != NULL;

	if (sign[0] == '|')
		return b.text && p->scope->from != NATIVE_MARIADB
			       ? concatenate(p, a, b)
			       : refused_term;
	a = as_number(p, a);
	b = as_number(p, b);
	const enum type_family family =
		a.family > b.family ? a.family : b.family;

	/* SQLite calculates with decimals in floating point. */
	if (!b.text || (has_left && !a.text) || family == FAMILY_FLOAT ||
	    (family == FAMILY_DECIMAL && has_sqlite(p)))
		return refused_term;
	return make_term(family,
			 schema_text(arena, "%s%s%s %s", has_left ? a.text : "",
				     has_left ? " " : "", sign, b.text));
}

/* -- comparisons ----------------------------------------------------------- */
static bool is_ascii_literal(const struct sql_term *t)
{
	for (size_t i = 0; t->literal && i < t->literal->len; i++)
		if (!isascii(t->literal->text[i]))
			return false;
	return t->literal != NULL;
}

/* A Boolean of PostgreSQL is compared to 0 and 1 without a cast, so that the
 * planner can use a partial index. */
static bool adapt_numbers(const struct porter *p, struct sql_terms terms)
{
	bool is_boolean = p->scope->to == NATIVE_POSTGRES &&
			  terms.list[0].family == FAMILY_BOOLEAN;

	for (size_t i = 1; i < terms.n; i++) {
		const struct literal *l = terms.list[i].literal;

		is_boolean &= terms.list[i].family == FAMILY_BOOLEAN ||
			      (l && l->kind == LITERAL_NUMBER && l->len == 1 &&
			       l->text[0] <= '1');
	}
	for (struct sql_term *t = terms.list; t < terms.list + terms.n; t++) {
		if (!is_boolean)
			*t = as_number(p, *t);
		else if (t->literal)
			t->text = t->literal->text[0] == '1' ? "TRUE" : "FALSE";
		if (!t->text || t->is_lenient)
			return false;
	}
	return true;
}

/* Constants take the form of the column's values. */
static bool adapt_values(const struct porter *p, struct sql_terms terms)
{
	const struct expression_column *c = terms.list[0].column;

	for (size_t i = 1; i < terms.n; i++) {
		struct sql_term *t = &terms.list[i];

		if (t->literal && t->family == FAMILY_TEXT && c)
			t->text = literal_write(literal_store(*t->literal,
							      &c->source,
							      p->scope->arena),
						&c->target, p->scope->arena);
		else if (t->family != terms.list[0].family &&
			 (has_sqlite(p) || (t->family != FAMILY_DATE &&
					    t->family != FAMILY_TIMESTAMP)))
			return false;
		if (!t->text)
			return false;
	}
	return true;
}

/* Makes the target compare texts byte by byte. The source must do so too,
 * unless the texts have to differ: then the target only accepts more. */
static bool adapt_texts(const struct porter *p, struct sql_terms terms,
			bool is_negated, bool *is_lenient)
{
	struct sql_term *left = terms.list;
	const struct sql_term all = derive_text(terms, left->text);
	const struct expression_column *c = left->column;
	bool has_ascii = true, is_loose = all.is_loose;

	for (size_t i = 1; i < terms.n; i++) {
		const struct literal *l = terms.list[i].literal;

		has_ascii &= is_ascii_literal(&terms.list[i]);
		if (l && c && l->len && c->source.is_padded)
			is_loose |= l->text[l->len - 1] == ' ';
		if (l && c && c->source.family == FAMILY_ENUM &&
		    p->scope->from == NATIVE_MARIADB)
			is_loose |= !strstr(c->source.definition,
					    terms.list[i].text);
	}
	if (!all.text || p->scope->from == p->scope->to)
		return all.text != NULL;
	/* A text without capitals has no ASCII capitals either. */
	const bool is_own_fold = terms.n == 2 && c && !is_negated &&
				 c == terms.list[1].folded &&
				 p->scope->to == NATIVE_SQLITE;

	if ((is_loose && !is_negated) ||
	    (all.is_ascii_folded && !has_ascii && !is_own_fold))
		return false;
	*is_lenient = is_loose || (all.is_ascii_folded && !has_ascii);
	if (p->scope->to == NATIVE_MARIADB)
		left->text = schema_text(p->scope->arena, "CAST(%s AS BINARY)",
					 left->text);
	return p->scope->to == NATIVE_MARIADB || !all.is_loose_there ||
	       is_loose;
}

struct sql_term term_compare(const struct porter *p, const char *sign,
			     struct sql_terms terms)
{
	const enum type_family family = terms.list[0].family;
	const bool is_list = strstr(sign, "IN") != NULL;
	const bool is_negated =
		strcmp(sign, "<>") == 0 || strcmp(sign, "NOT IN") == 0;
	struct sql_term out = {.family = FAMILY_BOOLEAN};
	bool is_portable = false;
	struct sql s = {0};

	if (is_numeric(family))
		is_portable = adapt_numbers(p, terms);
	else if (family == FAMILY_DATE || family == FAMILY_TIMESTAMP)
		is_portable = adapt_values(p, terms);
	/* The order of texts depends on the collation. */
	else if (is_list || is_negated || sign[0] == '=')
		is_portable =
			adapt_texts(p, terms, is_negated, &out.is_lenient);
	if (!is_portable)
		return refused_term;
	sql_add(&s, "%s %s %s", terms.list[0].text, sign, is_list ? "(" : "");
	for (size_t i = 1; i < terms.n; i++)
		sql_add(&s, "%s%s",
			i == 1    ? ""
			: is_list ? ", "
				  : " AND ",
			terms.list[i].text);
	sql_add(&s, "%s", is_list ? ")" : "");
	out.text = sql_finish(&s, p->scope->arena);
	return out;
}

/* SQLite's LIKE ignores case, and its GLOB does not. */
static struct sql_term write_glob(const struct porter *p, struct sql_term t,
				  const char *negation, const char *like)
{
	char *glob = arena_strdup(p->scope->arena, like);

	if (strpbrk(glob, "*?["))
		return refused_term;
	for (char *at = glob; (at = strpbrk(at, "%_"));)
		*at = *at == '%' ? '*' : '?';
	return make_term(FAMILY_BOOLEAN,
			 schema_text(p->scope->arena, "%s %sGLOB %s", t.text,
				     negation,
				     literal_quote(NATIVE_SQLITE, glob,
						   p->scope->arena)));
}

struct sql_term term_like(const struct porter *p, struct sql_term t,
			  bool is_negated, struct sql_term pattern)
{
	const enum native_kind from = p->scope->from, to = p->scope->to;
	const char *negation = is_negated ? "NOT " : "";
	bool has_letters = !is_ascii_literal(&pattern);

	/* Only SQLite has no escape character. */
	if (t.family != FAMILY_TEXT || t.is_ascii_folded || !pattern.literal ||
	    pattern.family != FAMILY_TEXT ||
	    strchr(pattern.literal->text, '\\') ||
	    (t.column && t.column->source.is_padded))
		return refused_term;
	for (const char *at = pattern.literal->text; *at; at++)
		has_letters |= isalpha((unsigned char)*at) != 0;
	if (has_letters && from != to) {
		if (t.is_loose || from == NATIVE_SQLITE)
			return refused_term;
		if (to == NATIVE_SQLITE)
			return write_glob(p, t, negation,
					  pattern.literal->text);
		if (to == NATIVE_POSTGRES && t.is_loose_there)
			return refused_term;
	}
	return make_term(FAMILY_BOOLEAN,
			 schema_text(p->scope->arena, "%s %sLIKE %s%s", t.text,
				     negation, pattern.text,
				     to == NATIVE_MARIADB && from != to
					     ? " COLLATE utf8mb4_bin"
					     : ""));
}

/* -- functions ------------------------------------------------------------- */
static const char *write_call(const struct porter *p, const char *function,
			      struct sql_terms arguments)
{
	struct sql s = {0};

	for (; *function; function++)
		sql_add(&s, "%c", toupper((unsigned char)*function));
	for (size_t i = 0; i < arguments.n; i++)
		sql_add(&s, "%s%s", i ? ", " : "(", arguments.list[i].text);
	sql_add(&s, ")");
	return sql_finish(&s, p->scope->arena);
}

static struct sql_term call_coalesce(const struct porter *p,
				     struct sql_terms arguments)
{
	enum type_family family = arguments.list[0].family;

	if (arguments.n < 2 || family == FAMILY_OTHER)
		return refused_term;
	if (family == FAMILY_TEXT)
		return derive_text(arguments,
				   write_call(p, "coalesce", arguments));
	if (!is_numeric(family) ? !adapt_values(p, arguments)
				: !adapt_numbers(p, arguments))
		return refused_term;
	family = arguments.list[0].family;
	for (size_t i = 1; i < arguments.n; i++)
		if (family > FAMILY_BOOLEAN && family < FAMILY_FLOAT &&
		    arguments.list[i].family > family)
			family = arguments.list[i].family;
	return make_term(family, write_call(p, "coalesce", arguments));
}

/* PostgreSQL skips a NULL argument, and the others return NULL. */
static struct sql_term call_extreme(const struct porter *p, bool is_least,
				    struct sql_terms arguments)
{
	const bool is_sqlite = p->scope->to == NATIVE_SQLITE;

	if (p->scope->from != NATIVE_POSTGRES || arguments.n != 2 ||
	    arguments.list[0].family == FAMILY_TEXT)
		return refused_term;
	struct sql_term t = call_coalesce(p, arguments);

	if (t.text)
		t.text = schema_text(
			p->scope->arena, "COALESCE(%s, %s, %s)",
			write_call(p,
				   is_least ? (is_sqlite ? "min" : "least")
					    : (is_sqlite ? "max" : "greatest"),
				   arguments),
			arguments.list[0].text, arguments.list[1].text);
	return t;
}

/* SQLite changes the case of ASCII letters only, as PostgreSQL does with the
 * collation "C". A unique index must not equate more texts than the source. */
static struct sql_term call_fold(const struct porter *p, const char *function,
				 struct sql_term of)
{
	const struct sql_terms arguments = {&of, 1};

	if (p->scope->from == NATIVE_SQLITE &&
	    p->scope->to == NATIVE_POSTGRES && p->use != EXPRESSION_KEY)
		of.text = schema_text(p->scope->arena, "(%s) COLLATE \"C\"",
				      of.text);
	else
		of.is_ascii_folded = has_sqlite(p);
	struct sql_term t =
		derive_text(arguments, write_call(p, function, arguments));

	t.folded = of.column;
	return t;
}

static struct sql_term call_length(const struct porter *p, const char *function,
				   struct sql_term of)
{
	const bool counts_bytes = strcasecmp(function, "octet_length") == 0 ||
				  (strcasecmp(function, "length") == 0 &&
				   p->scope->from == NATIVE_MARIADB);
	const bool is_text = of.family == FAMILY_TEXT;

	/* The bytes of a text depend on its character set. */
	if (is_text ? counts_bytes : of.family != FAMILY_BINARY)
		return refused_term;
	return make_term(FAMILY_INTEGER,
			 write_call(p,
				    is_text && p->scope->to == NATIVE_MARIADB
					    ? "char_length"
					    : "length",
				    (struct sql_terms){&of, 1}));
}

static struct sql_term call_json_valid(const struct porter *p,
				       struct sql_term of)
{
	struct sql_term t = {.family = FAMILY_BOOLEAN, .is_lenient = true};

	if (!of.column)
		return refused_term;
	/* PostgreSQL's types accept nothing else. SQLite rejects NULL. */
	if (p->scope->to == NATIVE_POSTGRES)
		t.text =
			of.column->target.family == FAMILY_JSON ? "TRUE" : NULL;
	else if (p->scope->to == NATIVE_SQLITE && has_sqlite(p))
		t.text = schema_text(p->scope->arena,
				     "(%s IS NULL OR JSON_VALID(%s))", of.text,
				     of.text);
	else
		t.text =
			schema_text(p->scope->arena, "JSON_VALID(%s)", of.text);
	return t;
}

struct sql_term term_call(const struct porter *p, const char *function,
			  struct sql_terms arguments)
{
	struct sql_term first = arguments.list[0];

	if (is_one_of(function, "coalesce ifnull"))
		return call_coalesce(p, arguments);
	if (is_one_of(function, "least greatest"))
		return call_extreme(p, is_one_of(function, "least"), arguments);
	if (is_one_of(function, "concat") && p->scope->from == NATIVE_MARIADB) {
		for (size_t i = 1; first.text && i < arguments.n; i++)
			first = concatenate(p, first, arguments.list[i]);
		return first.family == FAMILY_TEXT ? first : refused_term;
	}
	if (arguments.n != 1)
		return refused_term;
	if (is_one_of(function, "lower upper lcase ucase"))
		return call_fold(p,
				 is_one_of(function, "lower lcase") ? "lower"
								    : "upper",
				 first);
	if (is_one_of(function, "trim btrim ltrim rtrim"))
		return derive_text(arguments,
				   write_call(p,
					      is_one_of(function, "btrim")
						      ? "trim"
						      : function,
					      arguments));
	if (is_one_of(function,
		      "length char_length character_length octet_length"))
		return call_length(p, function, first);
	if (is_one_of(function, "json_valid"))
		return call_json_valid(p, first);
	if (is_one_of(function, "abs") && first.family >= FAMILY_INTEGER &&
	    first.family <= FAMILY_FLOAT)
		return make_term(first.family, write_call(p, "abs", arguments));
	return refused_term;
}

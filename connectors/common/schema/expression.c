/* A recursive descent parser. It keeps the parentheses of its input, and
 * accepts only operators whose precedence is the same in all dialects. */
#include "connectors/common/schema/expression.h"

#include <string.h>
#include <strings.h>

#include "connectors/common/schema/expression_inner.h"
#include "connectors/common/schema/syntax.h"
#include "connectors/common/sql/sql.h"
#include "connectors/common/value/sql_token.h"

/* These bound the stack, and the memory for the texts of partial results. */
enum { EXPRESSION_DEPTH_MAX = 64, EXPRESSION_BYTES_MAX = 16384 };

static const struct sql_term no_term;

static struct sql_term parse_or(struct porter *p);

static bool accept_words(struct porter *p, const char *words)
{
	const char *rest = syntax_skip(p->at, words);

	if (rest)
		p->at = rest;
	return rest != NULL;
}

/* Unlike a word, an operator may consist of several tokens. */
static bool accept_operator(struct porter *p, const char *sign)
{
	const char *at = token_read(p->at).at;
	const size_t len = strlen(sign);

	if (strncmp(at, sign, len) != 0 ||
	    (at[len] && strchr("<>=~*|", at[len])))
		return false;
	p->at = at + len;
	return true;
}

static void add_term(struct porter *p, struct sql_terms *terms,
		     struct sql_term t)
{
	/* The list doubles whenever its length is a power of two. */
	if (!(terms->n & (terms->n - 1)))
		terms->list =
			arena_widen(p->scope->arena, terms->list, terms->n,
				    terms->n ? terms->n : 1, sizeof t);
	terms->list[terms->n++] = t;
}

/* Appends the items up to the closing sign. False: one has no translation. */
static bool parse_items(struct porter *p, const char *closing,
			struct sql_terms *terms)
{
	do {
		add_term(p, terms, parse_or(p));
		if (!terms->list[terms->n - 1].text)
			return false;
	} while (accept_words(p, ","));
	return accept_words(p, closing);
}

/* -- values ---------------------------------------------------------------- */
static struct sql_term parse_call(struct porter *p)
{
	const char *name = syntax_take_name(&p->at, p->scope->arena);
	struct sql_terms arguments = {0};

	(void)accept_words(p, "(");
	if (strcasecmp(name, "trim") == 0)
		(void)accept_words(p, "both from");
	return parse_items(p, ")", &arguments) ? term_call(p, name, arguments)
					       : no_term;
}

static const struct expression_column *take_column(struct porter *p)
{
	const struct name_list names = p->scope->names;
	const struct token t = token_read(p->at);
	const char *rest = p->at;

	if ((!token_is_name(&t) && !token_is(&t, "[")) ||
	    token_is_one(&t, "true false null") || t.at[t.len] == '\'')
		return NULL;
	const char *name = syntax_take_name(&rest, p->scope->arena);
	size_t place = name_list_find(names, name);

	for (size_t i = 0; place == SIZE_MAX && i < names.n; i++)
		if (strcasecmp(names.names[i], name) == 0)
			place = i;
	if (place == SIZE_MAX)
		return NULL;
	p->at = rest;
	return &p->scope->columns[place];
}

static struct sql_term parse_primary(struct porter *p)
{
	const struct token t = token_read(p->at);
	struct literal l;

	if (accept_words(p, "(")) {
		struct sql_term inner = parse_or(p);

		if (!inner.text || !accept_words(p, ")"))
			return no_term;
		inner.text = schema_text(p->scope->arena, "(%s)", inner.text);
		return inner;
	}
	if (token_is_name(&t) && syntax_skip(t.at + t.len, "("))
		return parse_call(p);
	const struct expression_column *column = take_column(p);

	if (column)
		return term_of_column(p, column);
	const char *end =
		literal_read(p->scope->from, p->at, p->scope->arena, &l);

	if (!end)
		return no_term;
	p->at = end;
	struct sql_term term = term_of_literal(p, l);

	if (token_is_one(&t, "true false") && p->scope->to == NATIVE_POSTGRES) {
		term.text = token_is(&t, "true") ? "TRUE" : "FALSE";
		term.family = FAMILY_BOOLEAN;
	}
	return term;
}

static struct sql_term parse_signed(struct porter *p)
{
	const struct token t = token_read(p->at);
	const bool is_negated = token_is(&t, "-") &&
				token_read(t.at + 1).kind != TOKEN_VALUE &&
				accept_words(p, "-");
	struct sql_term term = parse_primary(p);

	for (const char *type;
	     term.text && (type = syntax_skip(p->at, ": :"));) {
		p->at = syntax_skip_cast(p->at);
		term = term_cast(p, term,
				 arena_text(p->scope->arena, type,
					    (size_t)(p->at - type)));
	}
	return is_negated ? term_calculate(p, no_term, "-", term) : term;
}

static struct sql_term parse_sum(struct porter *p)
{
	static const char *const signs[] = {"+", "-", "*", "||"};
	const size_t n = sizeof signs / sizeof *signs;
	struct sql_term sum = parse_signed(p);

	/* The text keeps the order of the operands, so precedence is moot. */
	while (sum.text) {
		size_t i = 0;

		while (i < n && !accept_operator(p, signs[i]))
			i++;
		if (i == n)
			break;
		sum = term_calculate(p, sum, signs[i], parse_signed(p));
	}
	return sum;
}

/* -- conditions ------------------------------------------------------------ */
/* The rest of PostgreSQL's "= ANY (ARRAY[...])", with parentheses and casts. */
static bool parse_array(struct porter *p, struct sql_terms *terms)
{
	int depth = 0;

	while (accept_words(p, "("))
		depth++;
	if (!accept_words(p, "array [") || !parse_items(p, "]", terms))
		return false;
	for (; depth > 0; depth--) {
		p->at = syntax_skip_cast(p->at);
		if (!accept_words(p, ")"))
			return false;
	}
	return true;
}

static struct sql_term parse_comparison(struct porter *p, struct sql_term left)
{
	static const char *const signs[][2] = {
		{"=", "="}, {"==", "="},  {"<>", "<>"}, {"!=", "<>"},
		{"<", "<"}, {"<=", "<="}, {">", ">"},   {">=", ">="}};
	struct sql_terms terms = {0};
	const char *sign = NULL;

	for (size_t i = 0; !sign && i < sizeof signs / sizeof *signs; i++)
		if (accept_operator(p, signs[i][0]))
			sign = signs[i][1];
	if (!sign)
		return left;
	const bool is_equal = sign[0] == '=';

	add_term(p, &terms, left);
	if ((is_equal && accept_words(p, "any")) ||
	    (strcmp(sign, "<>") == 0 && accept_words(p, "all")))
		return parse_array(p, &terms)
			       ? term_compare(p, is_equal ? "IN" : "NOT IN",
					      terms)
			       : no_term;
	add_term(p, &terms, parse_sum(p));
	return term_compare(p, sign, terms);
}

static struct sql_term parse_is(struct porter *p, struct sql_term t)
{
	const char *negation = accept_words(p, "not") ? "NOT " : "";
	const char *value = accept_words(p, "null")    ? "NULL"
			    : accept_words(p, "true")  ? "TRUE"
			    : accept_words(p, "false") ? "FALSE"
						       : NULL;

	if (value && value[0] != 'N')
		t = term_condition(p, t);
	if (!value || !t.text || t.is_lenient)
		return no_term;
	return (struct sql_term){.text = schema_text(p->scope->arena,
						     "%s IS %s%s", t.text,
						     negation, value),
				 .family = FAMILY_BOOLEAN};
}

static struct sql_term parse_predicate(struct porter *p)
{
	const struct sql_term left = parse_sum(p);
	struct sql_terms terms = {0};

	if (!left.text)
		return no_term;
	if (accept_words(p, "is"))
		return parse_is(p, left);
	if (accept_operator(p, "!~~"))
		return term_like(p, left, true, parse_signed(p));
	const bool is_negated = accept_words(p, "not");

	if (accept_words(p, "like") || accept_operator(p, "~~"))
		return term_like(p, left, is_negated, parse_signed(p));
	add_term(p, &terms, left);
	if (accept_words(p, "in ("))
		return parse_items(p, ")", &terms)
			       ? term_compare(p, is_negated ? "NOT IN" : "IN",
					      terms)
			       : no_term;
	if (!accept_words(p, "between"))
		return is_negated ? no_term : parse_comparison(p, left);
	add_term(p, &terms, parse_sum(p));
	add_term(p, &terms, accept_words(p, "and") ? parse_sum(p) : no_term);
	return term_compare(p, is_negated ? "NOT BETWEEN" : "BETWEEN", terms);
}

static struct sql_term parse_not(struct porter *p)
{
	/* MariaDB prints NOT as this operator, which binds more tightly. */
	const bool is_sign = accept_operator(p, "!");

	if (!is_sign && !accept_words(p, "not"))
		return parse_predicate(p);
	const struct sql_term t = term_condition(
		p, is_sign ? parse_primary(p) : parse_predicate(p));

	if (!t.text || t.is_lenient)
		return no_term;
	return (struct sql_term){
		.text = schema_text(p->scope->arena, "NOT %s", t.text),
		.family = FAMILY_BOOLEAN};
}

static struct sql_term parse_or(struct porter *p)
{
	if (p->depth == EXPRESSION_DEPTH_MAX)
		return no_term;
	p->depth++;
	struct sql_term all = parse_not(p);

	while (all.text) {
		const bool is_and = accept_words(p, "and");

		if (!is_and && !accept_words(p, "or"))
			break;
		const struct sql_term a = term_condition(p, all),
				      b = term_condition(p, parse_not(p));

		all = (struct sql_term){.family = FAMILY_BOOLEAN,
					.is_lenient =
						a.is_lenient || b.is_lenient};
		if (a.text && b.text)
			all.text =
				schema_text(p->scope->arena, "%s %s %s", a.text,
					    is_and ? "AND" : "OR", b.text);
	}
	p->depth--;
	return all;
}

/* -- the whole ------------------------------------------------------------- */
static struct sql_term parse_whole(const char *text, enum expression_use use,
				   const struct expression_scope *scope)
{
	struct porter p = {.scope = scope, .use = use, .at = text};

	if (strlen(text) > EXPRESSION_BYTES_MAX || syntax_has_hash(text))
		return no_term;
	struct sql_term t = parse_or(&p);

	if (use == EXPRESSION_CHECK || use == EXPRESSION_CONDITION)
		t = term_condition(&p, t);
	if (token_read(p.at).kind != TOKEN_END ||
	    (t.is_lenient && use != EXPRESSION_CHECK) ||
	    (use == EXPRESSION_UNIQUE_KEY && t.is_loose_there && !t.is_loose))
		return no_term;
	return t;
}

const char *expression_port(const char *text, enum expression_use use,
			    const struct expression_scope *scope)
{
	return parse_whole(text, use, scope).text;
}

const char *expression_port_value(const char *text, enum type_family family,
				  const struct expression_scope *scope)
{
	const struct sql_term t = parse_whole(text, EXPRESSION_VALUE, scope);
	const bool is_exact =
		(family == FAMILY_INTEGER || family == FAMILY_DECIMAL) &&
		(t.family == FAMILY_INTEGER || t.family == FAMILY_DECIMAL);

	return !t.is_ascii_folded && (t.family == family || is_exact) ? t.text
								      : NULL;
}

/* The order of an index is kept, apart from the place of NULL. */
static const char *port_key(const char *key, enum expression_use use,
			    const struct expression_scope *scope)
{
	static const char *const endings[] = {"nulls", "asc", "desc"};
	const bool is_descending = syntax_find(key, "desc") != NULL;

	for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
		const char *end = syntax_find(key, endings[i]);

		if (end)
			key = arena_text(scope->arena, key,
					 (size_t)(end - key));
	}
	const char *text = expression_port(key, use, scope);

	if (!text)
		return NULL;
	const bool is_column = token_read(text).len == strlen(text);

	return schema_text(scope->arena, "%s%s%s%s", is_column ? "" : "(", text,
			   is_column ? "" : ")", is_descending ? " DESC" : "");
}

const char *expression_port_index(const char *definition, bool is_unique,
				  const struct expression_scope *scope)
{
	const char *rest = syntax_skip(definition, "using btree");
	struct sql s = {0};

	rest = rest ? rest : definition;
	const struct name_list keys = syntax_take_list(&rest, scope->arena);
	const char *where = syntax_after(rest, "where");
	const char *predicate =
		where ? expression_port(where, EXPRESSION_CONDITION, scope)
		      : "";
	bool is_portable = keys.n && predicate;

	for (size_t i = 0; is_portable && i < keys.n; i++) {
		const char *key = port_key(keys.names[i],
					   is_unique ? EXPRESSION_UNIQUE_KEY
						     : EXPRESSION_KEY,
					   scope);

		is_portable = key != NULL;
		sql_add(&s, "%s%s", i ? ", " : "(", key ? key : "");
	}
	sql_add(&s, ")%s%s", where ? " WHERE " : "",
		predicate ? predicate : "");
	const char *text = sql_finish(&s, scope->arena);

	return is_portable ? text : NULL;
}

struct expression_scope expression_own_scope(enum native_kind dialect,
					     struct object_span table,
					     struct name_list columns,
					     struct arena *arena)
{
	struct expression_column *list =
		arena_zero(arena, columns.n + 1, sizeof *list);

	for (size_t i = 0; i < columns.n; i++) {
		list[i].name = columns.names[i];
		list[i].source = list[i].target =
			column_type_of(dialect, table, columns.names[i]);
	}
	return (struct expression_scope){dialect, dialect, columns, list,
					 arena};
}

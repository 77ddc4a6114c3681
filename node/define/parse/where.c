/* Parses the comparisons of `where` and `holds`, in which `and` binds more
 * tightly than `or`:
 *
 *   country in ('DE', 'AT') and total >= 100 or closed_at is null
 *
 * The operators are = != <> < <= > >=, `in`, `is null` and `is not null`.
 * Literals are numbers, 'strings' (a quote is doubled), true and false. A
 * column name needs double quotes unless it has only letters, digits and
 * underscores. */
#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "node/define/parse/parse.h"
#include "proto/limits.h"

struct where_scanner {
	const char *text, *at;
	struct arena *arena;
	struct err *e;
};

static void skip_blanks(struct where_scanner *s)
{
	while (isspace((unsigned char)*s->at))
		s->at++;
}

static bool is_word_char(char c)
{
	return isalnum((unsigned char)c) || c == '_' || (c & 0x80);
}

/* Consumes a keyword, ignoring case. */
static bool take_word(struct where_scanner *s, const char *word)
{
	size_t len = strlen(word);
	skip_blanks(s);
	if (strncasecmp(s->at, word, len) != 0 || is_word_char(s->at[len]))
		return false;
	s->at += len;
	return true;
}

static int fail_expected(struct where_scanner *s, const char *what)
{
	if (!*s->at)
		return err_set(s->e, ERR_INVALID, "expected %s at the end",
			       what);
	return err_set(s->e, ERR_INVALID, "expected %s at '%.24s'", what,
		       s->at);
}

/*
 * Consumes a quoted text, in which a doubled quote is a literal one. Returns
 * NULL if it is unterminated.
 */
static const char *take_quoted(struct where_scanner *s)
{
	char quote = *s->at;
	char *copy = arena_alloc(s->arena, strlen(s->at) + 1);
	size_t n = 0;
	for (const char *c = s->at + 1; *c; c++) {
		if (*c == quote && c[1] != quote) {
			copy[n] = '\0';
			s->at = c + 1;
			return copy;
		}
		c += *c == quote;
		copy[n++] = *c;
	}
	err_set(s->e, ERR_INVALID, "unterminated quote at '%.24s'; close it",
		s->at);
	return NULL;
}

static int take_column(struct where_scanner *s, struct where *w)
{
	skip_blanks(s);
	w->column_at = (size_t)(s->at - s->text);
	if (*s->at == '"') {
		w->column = take_quoted(s);
		return w->column ? 0 : ERR_INVALID;
	}
	size_t n = 0;
	while (is_word_char(s->at[n]))
		n++;
	if (n == 0 || isdigit((unsigned char)*s->at))
		return fail_expected(s, "a column name");
	w->column = arena_text(s->arena, s->at, n);
	s->at += n;
	return 0;
}

static bool take_op(struct where_scanner *s,
		    Synod__Definition__Comparison__Op *op)
{
	/* Longer operators come first, so that "<=" is not read as "<". */
	static const struct {
		const char *text;
		Synod__Definition__Comparison__Op op;
	} ops[] = {
		{"!=", SYNOD__DEFINITION__COMPARISON__OP__NE},
		{"<>", SYNOD__DEFINITION__COMPARISON__OP__NE},
		{"<=", SYNOD__DEFINITION__COMPARISON__OP__LE},
		{">=", SYNOD__DEFINITION__COMPARISON__OP__GE},
		{"=", SYNOD__DEFINITION__COMPARISON__OP__EQ},
		{"<", SYNOD__DEFINITION__COMPARISON__OP__LT},
		{">", SYNOD__DEFINITION__COMPARISON__OP__GT},
	};
	skip_blanks(s);
	for (size_t i = 0; i < sizeof(ops) / sizeof(ops[0]); i++) {
		size_t len = strlen(ops[i].text);
		if (strncmp(s->at, ops[i].text, len) != 0)
			continue;
		*op = ops[i].op;
		s->at += len;
		return true;
	}
	return false;
}

static int take_number(struct where_scanner *s, struct where *w)
{
	size_t n = strspn(s->at, "+-");
	size_t digits = strspn(s->at + n, "0123456789.eE");
	/* The sign of an exponent. */
	while (digits > 0 && strchr("eE", s->at[n + digits - 1]) &&
	       s->at[n + digits] && strchr("+-", s->at[n + digits]))
		digits += 1 + strspn(s->at + n + digits + 1, "0123456789.eE");
	if (n > 1 || digits == 0 || is_word_char(s->at[n + digits]))
		return fail_expected(s, "a number, a 'string', true or false");
	w->literal = arena_text(s->arena, s->at, n + digits);
	w->kind = WHERE_NUMBER;
	s->at += n + digits;
	return 0;
}

static int take_literal(struct where_scanner *s, struct where *w)
{
	skip_blanks(s);
	w->literal_at = (size_t)(s->at - s->text);
	if (*s->at == '\'') {
		w->kind = WHERE_TEXT;
		w->literal = take_quoted(s);
		return w->literal ? 0 : ERR_INVALID;
	}
	bool is_true = take_word(s, "true");
	if (is_true || take_word(s, "false")) {
		w->kind = WHERE_BOOL;
		w->literal = is_true ? "true" : "false";
		return 0;
	}
	if (take_word(s, "null"))
		return err_set(s->e, ERR_INVALID,
			       "a comparison with NULL is never true; "
			       "write '%s is null' or 'is not null'",
			       w->column);
	return take_number(s, w);
}

static bool take_sign(struct where_scanner *s, char sign)
{
	skip_blanks(s);
	if (*s->at != sign)
		return false;
	s->at++;
	return true;
}

static int take_list(struct where_scanner *s, struct where *w)
{
	w->op = SYNOD__DEFINITION__COMPARISON__OP__IN;
	if (!take_sign(s, '('))
		return fail_expected(s, "a list in parentheses");
	int rc = take_literal(s, w);
	while (!rc && take_sign(s, ',')) {
		struct where *next = arena_copy(s->arena, w, sizeof *w);

		w->more = next;
		w = next;
		rc = take_literal(s, w);
	}
	return rc || take_sign(s, ')') ? rc : fail_expected(s, "',' or ')'");
}

static int take_comparison(struct where_scanner *s, struct where *w)
{
	*w = (struct where){0};
	int rc = take_column(s, w);
	if (rc)
		return rc;
	if (take_word(s, "is")) {
		bool is_not = take_word(s, "not");
		w->op = is_not ? SYNOD__DEFINITION__COMPARISON__OP__NOT_NULL
			       : SYNOD__DEFINITION__COMPARISON__OP__IS_NULL;
		w->literal_at = (size_t)(s->at - s->text);
		return take_word(s, "null") ? 0 : fail_expected(s, "null");
	}
	if (take_word(s, "in"))
		return take_list(s, w);
	if (!take_op(s, &w->op))
		return fail_expected(
			s, "an operator (=, !=, <, <=, >, >=, is, in)");
	return take_literal(s, w);
}

/* Is there a "(select" outside of quotes? */
static bool has_subquery(struct where_scanner s)
{
	s.at = s.text;
	s.e = NULL;
	while (*s.at) {
		if (*s.at == '\'' || *s.at == '"') {
			if (!take_quoted(&s))
				return false;
		} else if (*s.at++ == '(' && take_word(&s, "select")) {
			return true;
		}
	}
	return false;
}

int where_parse(const char *text, struct arena *arena, struct where_text *out,
		struct err *e)
{
	struct where_scanner s = {
		.text = text, .at = text, .arena = arena, .e = e};
	bool is_or = false;
	int rc = 0;

	*out = (struct where_text){0};
	out->list =
		arena_alloc(arena, LIMIT_COMPARISONS * sizeof(struct where));
	for (bool goes_on = true; goes_on && !rc;) {
		if (out->n == LIMIT_COMPARISONS) {
			rc = err_set(
				e, ERR_INVALID,
				"the condition has more than %d comparisons; simplify it",
				LIMIT_COMPARISONS);
			break;
		}
		rc = take_comparison(&s, &out->list[out->n]);
		out->list[out->n++].is_or = is_or;
		is_or = !rc && take_word(&s, "or");
		goes_on = is_or || (!rc && take_word(&s, "and"));
	}
	skip_blanks(&s);
	out->end = (size_t)(s.at - text);
	if (!rc && *s.at)
		rc = fail_expected(&s,
				   "'and', 'or' or the end of the condition");
	out->has_subquery = rc && has_subquery(s);
	return rc;
}

#include "connectors/mysql/clause.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/mysql/token.h"
#include "proto/value.h"

struct parser {
	struct arena *arena;
	struct clause **tail;
};

/* -- tokens ---------------------------------------------------------------- */
static bool is_symbol(const struct token *t, char symbol)
{
	return !t->quote && !t->is_word && t->text.data[0] == (uint8_t)symbol;
}

static bool accept_symbol(struct bytes *at, char symbol)
{
	struct bytes rest = *at;
	struct token t;

	if (!my_token_next(&rest, &t) || !is_symbol(&t, symbol))
		return false;
	*at = rest;
	return true;
}

/* Returns the text before the next `end` outside parentheses, and skips both.
 */
static struct bytes take_until(struct bytes *at, char end)
{
	const struct bytes all = *at;
	size_t depth = 0;
	struct token t;

	while (my_token_next(at, &t)) {
		if (depth == 0 && is_symbol(&t, end))
			return (struct bytes){all.data, all.len - at->len - 1};
		depth += is_symbol(&t, '(');
		depth -= depth && is_symbol(&t, ')');
	}
	return all;
}

/* The token's text, with doubled quotes made single. */
static char *text_of(const struct parser *p, const struct token *t)
{
	char *text = arena_zero(p->arena, t->text.len + 1, 1);

	for (size_t i = 0, len = 0; i < t->text.len; i++) {
		text[len++] = (char)t->text.data[i];
		i += t->quote && t->text.data[i] == t->quote;
	}
	return text;
}

/* The last part of a name that may be qualified. Empty if there is none. */
static char *take_name(const struct parser *p, struct bytes *at)
{
	struct token t = {0};
	bool has_more = true;

	while (has_more)
		has_more = my_token_next(at, &t) && accept_symbol(at, '.');
	return text_of(p, &t);
}

static const char *take_lowercase(const struct parser *p, struct bytes *at)
{
	char *text = take_name(p, at);

	for (char *c = text; *c; c++)
		*c = (char)tolower((unsigned char)*c);
	return text;
}

static void put_string(struct value_buf *buf, const char *text)
{
	value_buf_put(buf, "'", 1);
	for (; *text; text++) {
		if (text[0] == '\\' && text[1] == '\'')
			continue;
		value_buf_put(buf, text, 1);
		if (*text == '\'')
			value_buf_put(buf, text, 1);
	}
	value_buf_put(buf, "'", 1);
}

static const char *finish_text(const struct parser *p, struct value_buf *buf)
{
	value_buf_put(buf, "", 1);
	return (const char *)value_buf_end(buf, p->arena).data;
}

/* -- the definition of a column -------------------------------------------- */
/* Longer spellings come first. */
static const struct {
	const char *first, *second, *type, *arguments;
} synonyms[] = {
	{"bool", NULL, "tinyint", "(1)"},
	{"boolean", NULL, "tinyint", "(1)"},
	{"int1", NULL, "tinyint", ""},
	{"int2", NULL, "smallint", ""},
	{"int3", NULL, "mediumint", ""},
	{"int4", NULL, "int", ""},
	{"integer", NULL, "int", ""},
	{"int8", NULL, "bigint", ""},
	{"serial", NULL, "bigint", ""},
	{"dec", NULL, "decimal", "(10,0)"},
	{"decimal", NULL, "decimal", "(10,0)"},
	{"numeric", NULL, "decimal", "(10,0)"},
	{"fixed", NULL, "decimal", "(10,0)"},
	{"double", "precision", "double", ""},
	{"real", NULL, "double", ""},
	{"float4", NULL, "float", ""},
	{"float8", NULL, "double", ""},
	{"character", "varying", "varchar", ""},
	{"char", "varying", "varchar", ""},
	{"nchar", "varying", "varchar", ""},
	{"nvarchar", NULL, "varchar", ""},
	{"character", NULL, "char", "(1)"},
	{"char", NULL, "char", "(1)"},
	{"nchar", NULL, "char", "(1)"},
	{"long", "varbinary", "mediumblob", ""},
	{"long", NULL, "mediumtext", ""},
	{"binary", NULL, "binary", "(1)"},
	{"bit", NULL, "bit", "(1)"},
};

static void read_arguments(const struct parser *p, struct bytes list,
			   struct clause *c)
{
	struct value_buf buf = {0};
	size_t n = 0;

	value_buf_put(&buf, "(", 1);
	for (struct token t; my_token_next(&list, &t); n++)
		if (t.quote)
			put_string(&buf, text_of(p, &t));
		else
			value_buf_put(&buf, t.text.data, t.text.len);
	if (n == 1 && strcmp(c->type, "decimal") == 0)
		value_buf_put(&buf, ",0", 2);
	value_buf_put(&buf, ")", 1);
	c->arguments = finish_text(p, &buf);
	if (strstr(c->type, "time") && strcmp(c->arguments, "(0)") == 0)
		c->arguments = "";
	/* FLOAT(p) only selects one of the two sizes. */
	if (n == 1 && strcmp(c->type, "float") == 0) {
		enum { FLOAT_BITS = 24 };

		if (strtol(c->arguments + 1, NULL, 10) > FLOAT_BITS)
			c->type = "double";
		c->arguments = "";
	}
}

static void read_type(const struct parser *p, struct bytes *at,
		      struct clause *c)
{
	my_token_accept(at, "national");
	c->type = take_lowercase(p, at);
	c->arguments = "";
	if (strcmp(c->type, "serial") == 0)
		c->is_unsigned = c->is_not_null = c->is_auto = true;
	for (size_t i = 0; i < sizeof synonyms / sizeof *synonyms; i++) {
		if (strcmp(c->type, synonyms[i].first) != 0 ||
		    (synonyms[i].second &&
		     !my_token_accept(at, synonyms[i].second)))
			continue;
		c->type = synonyms[i].type;
		c->arguments = synonyms[i].arguments;
		break;
	}
	if (accept_symbol(at, '('))
		read_arguments(p, take_until(at, ')'), c);
}

/* Skips an operand such as -1.5, b'01', now(6), (a + 1) or 'a' 'b'. */
static void skip_operand(struct bytes *at)
{
	struct bytes rest = *at;
	struct token t;

	for (bool is_open = true; my_token_next(&rest, &t); *at = rest) {
		const bool is_sign = is_symbol(&t, '-') || is_symbol(&t, '+') ||
				     is_symbol(&t, '.');

		if (is_symbol(&t, '('))
			take_until(&rest, ')');
		else if (!is_open && !is_sign && !t.quote)
			return;
		is_open = is_sign;
	}
}

static void read_default(const struct parser *p, struct bytes *at,
			 struct clause *c)
{
	struct value_buf buf = {0};
	struct token t;

	my_token_skip_blanks(at);
	struct bytes text = *at;

	skip_operand(at);
	text.len -= at->len;
	c->preset = arena_text(p->arena, text.data, text.len);
	c->literal = NULL;
	if (text.len && strspn(c->preset, "-.0123456789") == text.len)
		c->literal = c->preset;
	if (!my_token_next(&text, &t) || text.len)
		return;
	if (my_token_is(&t, "null")) {
		c->preset = NULL;
	} else if (my_token_is(&t, "true") || my_token_is(&t, "false")) {
		c->preset = c->literal = my_token_is(&t, "true") ? "1" : "0";
	} else if (t.quote == '\'' && !strchr(c->preset, '\\')) {
		/* What a backslash or a double quote means depends on the
		 * session's sql_mode. */
		c->literal = text_of(p, &t);
		put_string(&buf, c->literal);
		c->preset = finish_text(p, &buf);
	}
}

static struct clause *add_clause(struct parser *p, enum clause_kind kind,
				 const char *name)
{
	struct clause *c = arena_zero(p->arena, 1, sizeof *c);

	*c = (struct clause){.kind = kind, .name = name, .new_name = name};
	*p->tail = c;
	p->tail = &c->next;
	return c;
}

static void read_flag(const struct token *t, struct bytes *at, struct clause *c)
{
	c->is_zerofill |= my_token_is(t, "zerofill");
	c->is_unsigned |= my_token_is(t, "unsigned") || c->is_zerofill;
	c->is_auto |= my_token_is(t, "auto_increment");
	c->is_not_null |= c->is_auto || (my_token_is(t, "not") &&
					 my_token_accept(at, "null"));
	c->is_generated |= my_token_is(t, "as");
	c->is_auto_updated |=
		my_token_is(t, "update") && c->type && strstr(c->type, "time");
	c->is_first |= my_token_is(t, "first");
}

static void read_attributes(struct parser *p, struct bytes at, struct clause *c)
{
	struct token t;

	while (my_token_next(&at, &t)) {
		if (is_symbol(&t, '('))
			take_until(&at, ')');
		else if (my_token_is(&t, "default"))
			read_default(p, &at, c);
		else if (my_token_is(&t, "charset") ||
			 (my_token_is(&t, "character") &&
			  my_token_accept(&at, "set")))
			c->charset = take_lowercase(p, &at);
		else if (my_token_is(&t, "collate"))
			c->collation = take_lowercase(p, &at);
		else if (my_token_is(&t, "after"))
			c->after = take_name(p, &at);
		else if (my_token_is(&t, "references") ||
			 my_token_is(&t, "set"))
			take_name(p, &at);
		else if (my_token_is(&t, "unique"))
			my_token_accept(&at, "key");
		else if (my_token_is(&t, "key"))
			add_clause(p, CLAUSE_KEY, c->new_name);
		else
			read_flag(&t, &at, c);
	}
}

/* -- clauses --------------------------------------------------------------- */
static bool begins_with_words(struct bytes at, const char *first,
			      const char *second)
{
	return my_token_accept(&at, first) &&
	       (!second || my_token_accept(&at, second));
}

/* After ADD, DROP or ALTER. PERIOD, SYSTEM and VECTOR can name a column. */
static bool is_other_object(struct bytes at)
{
	static const char *const words[][2] = {
		{"index"},          {"key"},
		{"unique"},         {"primary"},
		{"foreign"},        {"constraint"},
		{"check"},          {"fulltext"},
		{"spatial"},        {"partition"},
		{"period", "for"},  {"period", "if"},
		{"vector", "key"},  {"system", "versioning"},
		{"vector", "index"}};

	for (size_t i = 0; i < sizeof words / sizeof *words; i++)
		if (begins_with_words(at, words[i][0], words[i][1]))
			return true;
	return false;
}

static struct clause *begin_column(struct parser *p, enum clause_kind kind,
				   struct bytes *at)
{
	my_token_accept(at, "column");
	const bool is_optional = my_token_accept_if(at);
	struct clause *c = add_clause(p, kind, take_name(p, at));

	c->is_optional = is_optional;
	return c;
}

static void read_key(struct parser *p, struct bytes at)
{
	struct bytes head = take_until(&at, '(');
	struct bytes list = take_until(&at, ')');
	bool is_primary = false, is_optional = false;

	for (struct token t; my_token_next(&head, &t);) {
		is_primary |= my_token_is(&t, "primary");
		is_optional |= my_token_is(&t, "if");
	}
	while (is_primary && !is_optional && list.len) {
		struct bytes part = take_until(&list, ',');

		add_clause(p, CLAUSE_KEY, take_name(p, &part));
	}
}

static void read_add(struct parser *p, struct bytes at)
{
	my_token_accept(&at, "column");
	const bool is_optional = my_token_accept_if(&at);

	if (accept_symbol(&at, '('))
		at = take_until(&at, ')');
	while (at.len) {
		struct bytes part = take_until(&at, ',');

		if (is_other_object(part)) {
			read_key(p, part);
			continue;
		}
		struct clause *c = begin_column(p, CLAUSE_ADD, &part);

		c->is_optional = is_optional;
		read_type(p, &part, c);
		read_attributes(p, part, c);
	}
}

static void read_change(struct parser *p, struct bytes at, bool has_new_name)
{
	struct clause *c = begin_column(p, CLAUSE_CHANGE, &at);

	if (has_new_name)
		c->new_name = take_name(p, &at);
	read_type(p, &at, c);
	read_attributes(p, at, c);
}

static void read_alter_column(struct parser *p, struct bytes at)
{
	my_token_accept(&at, "column");
	my_token_accept_if(&at);
	const char *name = take_name(p, &at);

	if (begins_with_words(at, "drop", "default"))
		add_clause(p, CLAUSE_DEFAULT, name);
	else if (my_token_accept(&at, "set") && my_token_accept(&at, "default"))
		read_default(p, &at, add_clause(p, CLAUSE_DEFAULT, name));
}

/* The options that may follow the last clause without a comma. */
static struct bytes without_partitioning(struct bytes text)
{
	struct bytes at = text;
	struct token t;

	while (!begins_with_words(at, "partition", "by"))
		if (!my_token_next(&at, &t))
			return text;
	return (struct bytes){text.data, text.len - at.len};
}

static void read_clause(struct parser *p, struct bytes at)
{
	struct token t;

	if (!my_token_next(&at, &t))
		return;
	if (my_token_is(&t, "add")) {
		read_add(p, at);
	} else if (my_token_is(&t, "drop") && !is_other_object(at)) {
		begin_column(p, CLAUSE_DROP, &at);
	} else if (my_token_is(&t, "change") || my_token_is(&t, "modify")) {
		read_change(p, at, my_token_is(&t, "change"));
	} else if (my_token_is(&t, "rename") &&
		   my_token_accept(&at, "column")) {
		struct clause *c = begin_column(p, CLAUSE_RENAME, &at);

		my_token_accept(&at, "to");
		c->new_name = take_name(p, &at);
	} else if (my_token_is(&t, "alter") && !is_other_object(at)) {
		read_alter_column(p, at);
	} else if (my_token_is(&t, "convert") && my_token_accept(&at, "to")) {
		read_attributes(p, at, add_clause(p, CLAUSE_CONVERT, ""));
	}
}

struct clause *my_clause_read(const struct statement *s, struct arena *arena)
{
	struct clause *first = NULL;
	struct parser p = {arena, &first};

	if (s->kind != STATEMENT_ALTER)
		return NULL;
	struct bytes at = without_partitioning(s->names);

	take_name(&p, &at);
	if (my_token_accept(&at, "wait"))
		take_name(&p, &at);
	my_token_accept(&at, "nowait");
	while (at.len)
		read_clause(&p, take_until(&at, ','));
	return first;
}

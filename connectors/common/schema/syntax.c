#include "connectors/common/schema/syntax.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "connectors/common/value/sql_token.h"

static struct token next_token(struct token t)
{
	return token_read(t.at + t.len);
}

/* The end of the token, or of the parentheses that it opens. */
static const char *skip_term(struct token t)
{
	for (int depth = 0; t.kind != TOKEN_END; t = next_token(t)) {
		depth += token_is(&t, "(") - token_is(&t, ")");
		if (depth <= 0)
			break;
	}
	return t.at + t.len;
}

const char *syntax_skip(const char *text, const char *words)
{
	for (struct token w = token_read(words); w.kind != TOKEN_END;
	     w = next_token(w)) {
		const struct token t = token_read(text);

		if (t.len != w.len || strncasecmp(t.at, w.at, w.len) != 0)
			return NULL;
		text = t.at + t.len;
	}
	return text + strspn(text, " \t\r\n");
}

const char *syntax_find(const char *text, const char *words)
{
	for (struct token t = token_read(text); t.kind != TOKEN_END;
	     t = token_read(skip_term(t)))
		if (syntax_skip(t.at, words))
			return t.at;
	return NULL;
}

const char *syntax_after(const char *text, const char *words)
{
	const char *at = syntax_find(text, words);

	return at ? syntax_skip(at, words) : NULL;
}

static enum foreign_key_action read_action(const char *text)
{
	for (enum foreign_key_action a = FOREIGN_KEY_CASCADE;
	     text && a < FOREIGN_KEY__N; a++)
		if (syntax_skip(text, foreign_key_action_name(a)))
			return a;
	return FOREIGN_KEY_NO_ACTION;
}

void syntax_read_actions(struct schema_object *key)
{
	key->on_delete =
		read_action(syntax_after(key->definition, "on delete"));
	key->on_update =
		read_action(syntax_after(key->definition, "on update"));
}

static const char *unquote_token(struct token t, struct arena *arena)
{
	char *name = arena_text(arena, t.at, t.len), *to = name;

	if (t.kind != TOKEN_NAME && t.at[0] != '\'')
		return name;
	for (size_t i = 1; i + 1 < t.len; i++) {
		*to++ = t.at[i];
		i += t.at[i] == t.at[0];
	}
	*to = '\0';
	return name;
}

const char *syntax_take_name(const char **text, struct arena *arena)
{
	const struct token t = token_read(*text);
	const char *bracket = token_is(&t, "[") ? strchr(t.at, ']') : NULL;

	*text = syntax_skip(bracket ? bracket + 1 : t.at + t.len, "");
	return bracket ? arena_text(arena, t.at + 1,
				    (size_t)(bracket - t.at - 1))
		       : unquote_token(t, arena);
}

const char *syntax_take_group(const char **text, struct arena *arena)
{
	const struct token t = token_read(*text);

	if (!token_is(&t, "("))
		return "";
	const char *end = skip_term(t);

	*text = syntax_skip(end, "");
	return arena_text(arena, t.at, (size_t)(end - t.at));
}

struct name_list syntax_take_list(const char **text, struct arena *arena)
{
	struct name_list items = {0};
	const char *begin = syntax_skip(*text, "(");

	while (begin) {
		struct token t = token_read(begin);

		while (t.kind != TOKEN_END && !token_is(&t, ",") &&
		       !token_is(&t, ")"))
			t = token_read(skip_term(t));
		size_t len = (size_t)(t.at - begin);

		while (len && isspace((unsigned char)begin[len - 1]))
			len--;
		name_list_add(&items, arena_text(arena, begin, len), arena);
		*text = syntax_skip(t.at + t.len, "");
		begin = token_is(&t, ",") ? *text : NULL;
	}
	return items;
}

/* SIZE_MAX: the token names none of the columns. */
static size_t find_named(struct token t, struct name_list columns,
			 struct arena *arena)
{
	if (!token_is_name(&t))
		return SIZE_MAX;
	const char *name = unquote_token(t, arena);
	size_t place = name_list_find(columns, name);

	for (size_t i = 0; place == SIZE_MAX && i < columns.n; i++)
		if (strcasecmp(columns.names[i], name) == 0)
			place = i;
	return place;
}

struct name_list syntax_find_columns(const char *expression,
				     struct name_list columns,
				     struct arena *arena)
{
	struct name_list found = {0};

	for (struct token t = token_read(expression); t.kind != TOKEN_END;
	     t = next_token(t)) {
		const size_t place = find_named(t, columns, arena);

		if (place != SIZE_MAX &&
		    !name_list_has(found, columns.names[place]))
			name_list_add(&found, columns.names[place], arena);
	}
	return found;
}

/* -- expressions ----------------------------------------------------------- */
/* The token after PostgreSQL's "::type", or t if that is no cast. */
static struct token skip_cast(struct token t)
{
	const char *type = syntax_skip(t.at, ": :");

	if (!type)
		return t;
	for (t = next_token(token_read(type));;) {
		if (token_is(&t, ".") || syntax_skip(t.at, "[ ]"))
			t = next_token(next_token(t));
		else if (token_is_one(
				 &t,
				 "varying precision with without time zone"))
			t = next_token(t);
		else
			return t;
	}
}

static struct token skip_decoration(struct token t)
{
	for (const char *before = NULL; before != t.at;) {
		before = t.at;
		t = token_is(&t, "(") || token_is(&t, ")") ? next_token(t)
							   : skip_cast(t);
	}
	return t;
}

const char *syntax_skip_cast(const char *text)
{
	return skip_cast(token_read(text)).at;
}

const char *syntax_skip_decoration(const char *text)
{
	return skip_decoration(token_read(text)).at;
}

bool syntax_has_hash(const char *text)
{
	for (char quote = 0; *text; text++) {
		if (quote)
			quote = (char)(*text == quote ? 0 : quote);
		else if (strchr("'\"`", *text))
			quote = *text;
		else if (*text == '#')
			return true;
	}
	return false;
}

bool syntax_is_alike(const char *a, const char *b)
{
	struct token x = skip_decoration(token_read(a));
	struct token y = skip_decoration(token_read(b));

	while (x.len && x.len == y.len && memcmp(x.at, y.at, x.len) == 0) {
		x = skip_decoration(next_token(x));
		y = skip_decoration(next_token(y));
	}
	return x.len == 0 && y.len == 0;
}

enum type_class syntax_class_of(const struct schema_object *column)
{
	static const char *const types[] = {
		[CLASS_EXACT] =
			"tinyint smallint mediumint int integer bigint numeric decimal",
		[CLASS_FLOAT] = "real float double",
		[CLASS_BOOLEAN] = "bool boolean",
		[CLASS_TEXT] =
			"char character varchar nvarchar tinytext text mediumtext longtext enum json jsonb",
		[CLASS_DATE] = "date",
		[CLASS_TIMESTAMP] = "datetime timestamp",
	};

	if (!column || !column->definition ||
	    syntax_find(column->definition, "["))
		return CLASS_OTHER;
	const struct token t = token_read(column->definition);

	for (int i = CLASS_EXACT; i <= CLASS_TIMESTAMP; i++)
		if (token_is_one(&t, types[i]))
			return (enum type_class)i;
	return CLASS_OTHER;
}

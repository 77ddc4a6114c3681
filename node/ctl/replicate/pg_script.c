#include "node/ctl/replicate/pg_script.h"

#include <string.h>

#include "connectors/common/schema/syntax.h"
#include "connectors/common/value/sql_token.h"

static const char blanks[] = " \t\r\n";

/* In PostgreSQL, # and ` are operators. */
static struct token read_token(const char *at)
{
	at += strspn(at, blanks);
	return *at == '#' || *at == '`' ? (struct token){TOKEN_SIGN, at, 1}
					: token_read(at);
}

/* A semicolon within parentheses, or within the BEGIN ATOMIC of a function, is
 * not the end. */
static const char *find_end(const char *at)
{
	size_t depth = 0, n_blocks = 0;
	struct token t = read_token(at);

	for (struct token previous = t; t.kind != TOKEN_END;
	     previous = t, t = read_token(t.at + t.len)) {
		if (token_is(&t, ";") && depth == 0 && n_blocks == 0)
			break;
		if (token_is(&t, "("))
			depth++;
		else if (token_is(&t, ")") && depth)
			depth--;
		else if (depth)
			continue;
		else if (n_blocks ? token_is(&t, "case")
				  : token_is(&previous, "begin") &&
					    token_is(&t, "atomic"))
			n_blocks++;
		else if (n_blocks && token_is(&t, "end"))
			n_blocks--;
	}
	return t.at;
}

/* "-- Name: TAG; Type: TYPE; Schema: ..." */
static void read_header(const char *line, struct pg_statement *statement,
			struct arena *arena)
{
	static const char name[] = "-- Name: ", type[] = "; Type: ";
	const char *at = strncmp(line, name, strlen(name)) == 0
				 ? strstr(line, type)
				 : NULL;

	if (!at || at < line + strlen(name))
		return;
	line += strlen(name);
	statement->tag = arena_text(arena, line, (size_t)(at - line));
	at += strlen(type);
	statement->type = arena_text(arena, at, strcspn(at, ";"));
}

bool pg_script_next(const char **text, struct pg_statement *statement,
		    struct arena *arena)
{
	const char *at = *text + strspn(*text, blanks);

	if (!statement->type)
		statement->type = statement->tag = "";
	while (*at == '\\' || strncmp(at, "--", 2) == 0) {
		const size_t len = strcspn(at, "\n");

		read_header(arena_text(arena, at, len), statement, arena);
		at += len + strspn(at + len, blanks);
	}
	if (!*at)
		return false;
	const char *end = find_end(at);

	statement->sql = arena_text(arena, at, (size_t)(end - at));
	*text = end + (*end != '\0');
	return true;
}

struct sql_path pg_script_take_path(const char **text, struct arena *arena)
{
	struct sql_path path = {
		.name = arena_strdup(arena, syntax_take_name(text, arena))};

	if (**text != '.')
		return path;
	++*text;
	path.schema = path.name;
	path.name = arena_strdup(arena, syntax_take_name(text, arena));
	return path;
}

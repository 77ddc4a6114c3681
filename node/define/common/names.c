#include "node/define/common/names.h"

#include <ctype.h>
#include <string.h>

#include "base/phrase.h"

static char small_letter(char c)
{
	return (char)tolower((unsigned char)c);
}

bool names_is_pattern(const char *name)
{
	return strchr(name, '*') != NULL;
}

bool names_match(const char *pattern, const char *name)
{
	/* Names omit the default schema, so remove it from the pattern too. */
	return phrase_matches(strncmp(pattern, "public.", 7) == 0 ? pattern + 7
								  : pattern,
			      name);
}

const char *names_starred(struct arena *arena, const char *pattern,
			  const char *name)
{
	const char *star = strchr(pattern, '*');
	size_t before, behind, len = strlen(name);

	if (strncmp(pattern, "public.", 7) == 0)
		pattern += 7;
	if (!star || strchr(star + 1, '*'))
		return name;
	before = (size_t)(star - pattern);
	behind = strlen(star + 1);
	char *part = arena_strdup(arena, name + before);
	part[len - before - behind] = '\0';
	return part;
}

/* A dot within quotes becomes `quoted_dot`. */
static const char *unquote(struct arena *arena, const char *path,
			   char quoted_dot)
{
	char *out = arena_strdup(arena, path);
	char quote = '\0';
	size_t n = 0;

	for (const char *at = path; *at; at++) {
		const bool begins_part = at == path || at[-1] == '.';

		if (quote && *at == quote && at[1] == quote) {
			out[n++] = *at++;
		} else if (quote && *at == quote) {
			quote = '\0';
		} else if (!quote && begins_part && strchr("\"`", *at)) {
			quote = *at;
		} else if (quote && *at == '.') {
			out[n++] = quoted_dot;
		} else {
			/* Any other quotation mark is part of the name. */
			out[n++] = *at;
		}
	}
	out[n] = '\0';
	return strncmp(out, "public.", 7) == 0 ? out + 7 : out;
}

const char *names_plain(struct arena *arena, const char *path)
{
	return unquote(arena, path, '.');
}

struct names_table names_parse_table(struct arena *arena, const char *path)
{
	struct names_table t = {.plain = names_plain(arena, path)};

	t.masked = strpbrk(path, "\"`") ? unquote(arena, path, '\1') : t.plain;
	return t;
}

bool names_match_table(const char *pattern, struct names_table table)
{
	return names_match(pattern, table.plain) ||
	       (table.masked != table.plain &&
		names_match(pattern, table.masked));
}

const char *names_fold(struct arena *arena, const char *name, bool is_alike)
{
	char *out = arena_strdup(arena, name);
	size_t n = 0;

	for (const char *at = name; *at; at++) {
		unsigned char c = (unsigned char)*at;
		/* Treat all non-ASCII bytes as letters. */
		if (!is_alike || isalnum(c) || c >= 0x80 || c == '.')
			out[n++] = small_letter(*at);
	}
	out[n] = '\0';
	return n ? out : name;
}

#include "base/phrase.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"

bool phrase_add(char *buf, size_t cap, const char *fmt, ...)
{
	size_t used = strlen(buf);
	va_list args;

	va_start(args, fmt);
	int n = vsnprintf(buf + used, cap - used, fmt, args);
	va_end(args);
	return n >= 0 && (size_t)n < cap - used;
}

char *phrase_join(char *const *texts, size_t n, const char *between)
{
	size_t cap = 1;

	for (size_t i = 0; i < n; i++)
		cap += strlen(between) + strlen(texts[i]);
	char *text = mem_zero(cap, 1), *end = text;
	for (size_t i = 0; i < n; i++)
		end = stpcpy(stpcpy(end, i > 0 ? between : ""), texts[i]);
	return text;
}

bool phrase_matches(const char *pattern, const char *name)
{
	const char *star = NULL, *taken = NULL;

	while (*name) {
		if (*pattern == '*') {
			star = pattern++;
			taken = name;
		} else if (tolower((uint8_t)*pattern) ==
			   tolower((uint8_t)*name)) {
			pattern++;
			name++;
		} else if (star && *taken != '.') {
			pattern = star + 1;
			name = ++taken;
		} else {
			return false;
		}
	}
	while (*pattern == '*')
		pattern++;
	return !*pattern;
}

bool phrase_is_name_byte(char c)
{
	return isalnum((unsigned char)c) || c == '_';
}

bool phrase_has_name(const char *text, const char *name)
{
	const size_t len = strlen(name);

	for (const char *at = text; len && (at = strstr(at, name)); at++)
		if ((at == text || !phrase_is_name_byte(at[-1])) &&
		    !phrase_is_name_byte(at[len]))
			return true;
	return false;
}

#include "connectors/sql/sql.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "connectors/slice.h"

void sql_reserve(struct sql *s, size_t more)
{
	if (s->len + more + 1 <= s->cap)
		return;
	s->cap = (s->len + more + 1) * 2;
	s->text = mem_grow(s->text, s->cap);
}

void sql_init(struct sql *s)
{
	*s = (struct sql){0};
	sql_reserve(s, 120);
	s->text[0] = 0;
}

void sql_free(struct sql *s)
{
	free(s->text);
	*s = (struct sql){0};
}

void sql_cut(struct sql *s, size_t len)
{
	CHECK(len <= s->len);
	s->len = len;
	if (s->text)
		s->text[len] = 0;
}

void sql_clear(struct sql *s)
{
	sql_cut(s, 0);
}

void sql_put(struct sql *s, const char *text, size_t len)
{
	sql_reserve(s, len);
	memcpy(s->text + s->len, text, len);
	s->len += len;
	s->text[s->len] = 0;
}

void sql_add(struct sql *s, const char *fmt, ...)
{
	va_list list, again;

	va_start(list, fmt);
	va_copy(again, list);
	int n = vsnprintf(NULL, 0, fmt, list);
	va_end(list);
	CHECK(n >= 0);
	sql_reserve(s, (size_t)n);
	vsnprintf(s->text + s->len, (size_t)n + 1, fmt, again);
	va_end(again);
	s->len += (size_t)n;
}

void sql_insert(struct sql *s, size_t at, const char *text)
{
	size_t len = strlen(text), behind = s->len - at;

	sql_put(s, text, len);
	memmove(s->text + at + len, s->text + at, behind);
	memcpy(s->text + at, text, len);
}

void sql_comma(struct sql *s, size_t i)
{
	if (i)
		sql_put(s, ", ", 2);
}

void sql_quote(struct sql *s, const char *text, char quote)
{
	sql_reserve(s, 2 * strlen(text) + 2);
	s->text[s->len++] = quote;
	for (; *text; text++) {
		if (*text == quote)
			s->text[s->len++] = quote;
		s->text[s->len++] = *text;
	}
	s->text[s->len++] = quote;
	s->text[s->len] = '\0';
}

/* One part of a path, quoted or up to the next dot; NULL when it is none. */
static char *parse_part(const char **at, char quote, struct arena *arena)
{
	char *part = arena_alloc(arena, strlen(*at) + 1);
	size_t len = 0;
	bool is_quoted = **at == quote;

	*at += is_quoted;
	while (**at) {
		if (is_quoted && (*at)[0] == quote && (*at)[1] != quote)
			break;
		if (is_quoted && (*at)[0] == quote)
			(*at)++;
		else if (!is_quoted && (**at == '.' || **at == quote))
			break;
		part[len++] = *(*at)++;
	}
	if (is_quoted && **at != quote)
		return NULL;
	*at += is_quoted;
	part[len] = 0;
	return len ? part : NULL;
}

bool sql_parse_path(const char *text, char quote, struct arena *arena,
		    struct sql_path *out)
{
	char *first = parse_part(&text, quote, arena);
	char *second = NULL;

	if (!first)
		return false;
	if (*text == '.') {
		text++;
		second = parse_part(&text, quote, arena);
		if (!second)
			return false;
	}
	if (*text)
		return false;
	out->schema = second ? first : NULL;
	out->name = second ? second : first;
	return true;
}

void sql_slice(struct sql *s, const struct sql_dialect *d, const char *begin,
	       const Synod__Definition__Side *side)
{
	struct arena arena;

	if (side->n_constants == 0)
		return;
	arena_init(&arena, 1024);
	for (size_t i = 0; i < side->n_constants; i++) {
		const Synod__Definition__Constant *c = side->constants[i];

		sql_add(s, "%s", i ? d->and_word : begin);
		sql_quote(s, c->column, d->name_quote);
		sql_add(s, " = ");
		if (d->bare_types & 1u << slice_value(c).type)
			sql_add(s, "%s", slice_text(c, &arena));
		else
			d->text(s, slice_text(c, &arena));
	}
	arena_free(&arena);
}

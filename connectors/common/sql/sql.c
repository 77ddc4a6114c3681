#include "connectors/common/sql/sql.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "connectors/common/constraint/slice.h"
#include "proto/definition.pb-c.h"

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

const char *sql_finish(struct sql *s, struct arena *arena)
{
	const char *text = arena_strdup(arena, s->text);

	sql_free(s);
	return text;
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

/* True: the format went on with these characters, and is behind them now. */
static bool skip_format(const char **fmt, const char *begin)
{
	size_t len = strlen(begin);
	bool is_there = strncmp(*fmt, begin, len) == 0;

	*fmt += is_there ? len : 0;
	return is_there;
}

static void put_conversion(struct sql *s, const char **fmt, va_list *args)
{
	if (skip_format(fmt, "%s")) {
		sql_add(s, "%s", va_arg(*args, const char *));
	} else if (skip_format(fmt, "%.*s")) {
		int len = va_arg(*args, int);
		sql_add(s, "%.*s", len, va_arg(*args, const char *));
	} else if (skip_format(fmt, "%d")) {
		sql_add(s, "%d", va_arg(*args, int));
	} else if (skip_format(fmt, "%u")) {
		sql_add(s, "%u", va_arg(*args, unsigned));
	} else if (skip_format(fmt, "%zu")) {
		sql_add(s, "%zu", va_arg(*args, size_t));
	} else if (skip_format(fmt, "%lld")) {
		sql_add(s, "%lld", va_arg(*args, long long));
	} else if (skip_format(fmt, "%" PRIu64)) {
		sql_add(s, "%" PRIu64, va_arg(*args, uint64_t));
	} else {
		CHECK(skip_format(fmt, "%%"));
		sql_put(s, "%", 1);
	}
}

static void put_braces(struct sql *s, const struct sql_dialect *d,
		       const char **fmt, va_list *args)
{
	if (skip_format(fmt, "{%s}")) {
		sql_quote(s, va_arg(*args, const char *), d->name_quote);
	} else if (skip_format(fmt, "{%s.%s}")) {
		const char *schema = va_arg(*args, const char *);
		sql_table(s, d, schema, va_arg(*args, const char *));
	} else if (skip_format(fmt, "{'%s'}")) {
		d->text(s, va_arg(*args, const char *));
	} else {
		sql_put(s, (*fmt)++, 1);
	}
}

void sql_format(struct sql *s, const struct sql_dialect *d, const char *fmt,
		va_list args)
{
	va_list rest;

	va_copy(rest, args);
	do {
		size_t len = strcspn(fmt, "%{");
		sql_put(s, fmt, len);
		fmt += len;
		if (*fmt == '%')
			put_conversion(s, &fmt, &rest);
		else if (*fmt == '{')
			put_braces(s, d, &fmt, &rest);
	} while (*fmt);
	va_end(rest);
}

void sql_table(struct sql *s, const struct sql_dialect *d, const char *schema,
	       const char *name)
{
	if (schema) {
		sql_quote(s, schema, d->name_quote);
		sql_put(s, ".", 1);
	}
	sql_quote(s, name, d->name_quote);
}

void sql_names(struct sql *s, const struct sql_dialect *d,
	       const char *const *names, size_t n)
{
	sql_put(s, " (", 2);
	for (size_t i = 0; i < n; i++) {
		sql_comma(s, i);
		sql_quote(s, names[i], d->name_quote);
	}
	sql_put(s, ")", 1);
}

void sql_key(struct sql *s, const struct sql_dialect *d,
	     const struct connector_table *t)
{
	sql_put(s, " (", 2);
	for (size_t i = 0, n = 0; i < t->table->n_fields; i++)
		if (t->table->fields[i]->is_key) {
			sql_comma(s, n++);
			sql_quote(s, t->side->columns[i], d->name_quote);
		}
	sql_put(s, ")", 1);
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

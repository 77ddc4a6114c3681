#include "tests/e2e/links.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/clock.h"

enum { MUST_MS = 120000, SQL_MAX = 8192 };

struct side_link *link_dial(const struct side *s)
{
	struct side_link *l = NULL;
	struct err e = {0};

	if (side_open(s, &l, &e))
		fail_msg("%s", e.text);
	return l;
}

void link_must(struct side_link *l, const char *sql)
{
	struct clock clock = clock_system();
	int64_t until = clock_mono_us(&clock) + (int64_t)MUST_MS * 1000;
	struct err e = {0};
	int rc;

	do
		rc = side_run(l, sql, &e);
	while (rc == ERR_BUSY && clock_mono_us(&clock) < until);
	if (rc)
		fail_msg("%s: %s", sql, e.text);
}

void link_once(const struct side *s, const char *sql)
{
	struct side_link *link = link_dial(s);

	link_must(link, sql);
	side_hang_up(link);
}

int64_t link_number(struct side_link *l, const char *sql)
{
	int64_t number = 0;
	struct err e = {0};

	if (side_number(l, sql, &number, &e))
		fail_msg("%s: %s", sql, e.text);
	return number;
}

int64_t link_number_once(const struct side *s, const char *sql)
{
	struct side_link *link = link_dial(s);
	const int64_t number = link_number(link, sql);

	side_hang_up(link);
	return number;
}

__attribute__((format(printf, 2, 0))) static void
format_sql(char sql[SQL_MAX], const char *fmt, va_list args)
{
	if (vsnprintf(sql, SQL_MAX, fmt, args) >= SQL_MAX)
		fail_msg("too long: %s", sql);
}

void link_mustf(struct side_link *l, const char *fmt, ...)
{
	char sql[SQL_MAX];
	va_list args;

	va_start(args, fmt);
	format_sql(sql, fmt, args);
	va_end(args);
	link_must(l, sql);
}

void link_oncef(const struct side *s, const char *fmt, ...)
{
	char sql[SQL_MAX];
	va_list args;

	va_start(args, fmt);
	format_sql(sql, fmt, args);
	va_end(args);
	link_once(s, sql);
}

int64_t link_numberf(struct side_link *l, const char *fmt, ...)
{
	char sql[SQL_MAX];
	va_list args;

	va_start(args, fmt);
	format_sql(sql, fmt, args);
	va_end(args);
	return link_number(l, sql);
}

void link_want_whole_rows(const struct side *s, const char *table)
{
	if (s->kind == SIDE_POSTGRES)
		link_oncef(s, "ALTER TABLE %s REPLICA IDENTITY FULL", table);
}

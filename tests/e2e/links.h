/* Links of a test to a side: bench/side.h, and the test fails when they do. */
#ifndef TESTS_E2E_LINKS_H
#define TESTS_E2E_LINKS_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "bench/side.h"

struct side_link *link_dial(const struct side *s);
/* side_run, repeated while busy. */
void link_must(struct side_link *l, const char *sql);
int64_t link_number(struct side_link *l, const char *sql);
/* Likewise, over a link of their own. */
void link_once(const struct side *s, const char *sql);
int64_t link_number_once(const struct side *s, const char *sql);
/* Of a statement that is put together as by printf. */
__attribute__((format(printf, 2, 3))) void link_mustf(struct side_link *l,
						      const char *fmt, ...);
__attribute__((format(printf, 2, 3))) void link_oncef(const struct side *s,
						      const char *fmt, ...);
__attribute__((format(printf, 2, 3))) int64_t
link_numberf(struct side_link *l, const char *fmt, ...);
/* Updates of the table tell what the row was, also in a PostgreSQL. */
void link_want_whole_rows(const struct side *s, const char *table);

#endif

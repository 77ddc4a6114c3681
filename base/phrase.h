/* Phrases: small helpers for texts that people read. Pure; any thread. */
#ifndef BASE_PHRASE_H
#define BASE_PHRASE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Write behind the text that buf holds. False: it was cut at cap, and nothing
 * more will be added. */
__attribute__((format(printf, 3, 4))) bool phrase_add(char *buf, size_t cap,
						      const char *fmt, ...);

/* The texts with `between` between them; "" of none. The caller frees it. */
char *phrase_join(char *const *texts, size_t n, const char *between);

/* A star stands for any characters but a dot. ASCII case is ignored. */
bool phrase_matches(const char *pattern, const char *name);

/* Is it a letter, a digit or an underscore? */
bool phrase_is_name_byte(char c);
/* Does the text contain the name, and not only as part of a longer one? */
bool phrase_has_name(const char *text, const char *name);

/* What follows a noun of which there are n. */
static inline const char *phrase_s(uint64_t n)
{
	return n == 1 ? "" : "s";
}

#endif

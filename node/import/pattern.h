/* Converts the regular expressions of Debezium's include and exclude lists into
 * the patterns of a definition, in which `*` matches any text without a dot.
 * Pure; any thread. All results live in the arena. */
#ifndef NODE_IMPORT_PATTERN_H
#define NODE_IMPORT_PATTERN_H

#include <stdbool.h>
#include <stddef.h>

#include "base/arena.h"

struct pattern_list {
	const char **items;
	size_t n, cap;
};

/* The list borrows the text. */
void pattern_list_add(struct pattern_list *list, const char *text,
		      struct arena *arena);
const char *pattern_list_join(const struct pattern_list *list,
			      const char *separator, struct arena *arena);

/* Splits a list of regular expressions at the commas that are not escaped. */
struct pattern_list pattern_split(const char *list, struct arena *arena);

enum pattern_fit {
	PATTERN_EXACT,
	PATTERN_WIDER, /* The patterns also match other names. */
	PATTERN_NONE,  /* It is invalid or too complex; nothing was added. */
};

/* Adds patterns for the names of `n_parts` dot-separated parts that the whole
 * expression matches. There are none if it cannot match such a name. An
 * unescaped dot counts as a separator, unless it follows `.*`. */
enum pattern_fit pattern_convert(const char *regex, size_t n_parts,
				 struct arena *arena, struct pattern_list *out);

/* For single parts, without case: whether `wide` matches all that `narrow`
 * matches, and whether some name matches both. */
bool pattern_covers(const char *wide, const char *narrow);
bool pattern_overlaps(const char *a, const char *b);

#endif

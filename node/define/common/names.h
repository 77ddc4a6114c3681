/* Matches table and column names against patterns, and across the naming
 * conventions of different systems. These functions are pure. */
#ifndef NODE_DEFINE_COMMON_NAMES_H
#define NODE_DEFINE_COMMON_NAMES_H

#include <stdbool.h>

#include "base/arena.h"

/* Returns the name without quotes and without PostgreSQL's default schema. */
const char *names_plain(struct arena *arena, const char *path);

/* Does the name contain a wildcard? */
bool names_is_pattern(const char *name);
/* Matches without regard to case. `*` matches any characters except a dot. */
bool names_match(const char *pattern, const char *name);

/* A table's name, prepared for matching. */
struct names_table {
	const char *plain;
	const char *masked; /* with a control character for each quoted dot */
};

struct names_table names_parse_table(struct arena *arena, const char *path);
/* `*` also matches a quoted dot, which does not end a schema's name. */
bool names_match_table(const char *pattern, struct names_table table);

/* Returns the part that `*` matches, or the whole name if there is no single
 * `*`. */
const char *names_starred(struct arena *arena, const char *pattern,
			  const char *name);

/* Returns the lowercase form by which names are paired. With is_alike, only
 * letters and digits remain, so InvoiceId equals invoice_id. */
const char *names_fold(struct arena *arena, const char *name, bool is_alike);

#endif

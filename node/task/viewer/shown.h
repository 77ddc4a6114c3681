/* Values as text, as far as a viewer (viewer.h) may see them.
 * Pure; any thread. */
#ifndef NODE_TASK_VIEWER_SHOWN_H
#define NODE_TASK_VIEWER_SHOWN_H

#include "proto/definition_types.h"
#include "proto/limits.h"
#include "proto/value.h"

#define SHOWN_WITHHELD "(withheld)"
#define SHOWN_ERASED "(erased)" /* instead of the key of such a row */

/* All zeros withhold everything. */
struct shown_table {
	const Synod__Definition__Table *table; /* NULL: no longer known */
	bool is_open;                          /* nothing is withheld */
	uint64_t visible[LIMIT_FIELDS / 64];   /* a bit for each field */
};

bool shown_is_withheld(const struct shown_table *s, size_t field);
void shown_withhold(struct shown_table *s, size_t field);
/* Whether any part of the key is withheld. A table without a key identifies its
 * rows by a digest of all fields. */
bool shown_is_key_withheld(const struct shown_table *s);
/* As value_print, with "-" for an absent value. Returns buf or a literal. */
const char *shown_value(const struct shown_table *s, size_t field,
			const struct value *v, char *buf, size_t cap);

/* Whether a person may select rows by this comparison. The result would reveal
 * a withheld value, but naming a row by its key is always allowed. */
bool shown_may_select(const struct shown_table *s,
		      const Synod__Definition__Comparison *c);
/* The text of such a selection, unless it mentions a withheld field. */
const char *shown_condition(const struct shown_table *s, const char *text);

#endif

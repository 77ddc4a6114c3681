/* Removes row values and keys from error messages.
 *
 * A system may quote, escape, truncate or translate a value in any way, so
 * values are not searched for. Instead, the part of a message that can contain
 * them is discarded and replaced by a summary, which consists of fixed phrases,
 * names from the definition, a constraint name and an HTTP status.
 *
 * That part is the whole message if its code is about a row, like ERR_DATA.
 * Otherwise it starts where a connector quotes its system or names a record
 * (LEADS in scrub.c). Code that wraps an error in one with another code must
 * therefore scrub it first.
 *
 * Pure; any thread. */
#ifndef CLUSTER_CORE_SECURITY_SCRUB_H
#define CLUSTER_CORE_SECURITY_SCRUB_H

#include "base/err.h"

struct catalog;

bool scrub_is_row_error(int code);

/* Returns text itself if nothing has to be removed, and otherwise buf. Without
 * a catalog, the summary names no table or column. */
const char *scrub_text(const struct catalog *catalog, int code,
		       const char *text, char buf[ERR_TEXT_MAX]);

/* For a type of event that names records, a text that can replace its own.
 * NULL for other types. Such an event is stored in full, where an erasure or
 * expiry removes it, and must not be logged. */
const char *scrub_event_summary(const char *type);
/* Whether it also names a record of another table of its sync. */
bool scrub_event_has_reference(const char *type);

/* The results live until the end of the block. */
#define SCRUB_TEXT(catalog, code, text) \
	scrub_text(catalog, code, text, (char[ERR_TEXT_MAX]){0})
#define SCRUB(catalog, e) SCRUB_TEXT(catalog, (e)->code, (e)->text)

#endif

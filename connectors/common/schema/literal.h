/* The constants of SQL: read in one dialect, and written in another in the form
 * that a row's value has there. Pure; any thread. */
#ifndef CONNECTORS_COMMON_SCHEMA_LITERAL_H
#define CONNECTORS_COMMON_SCHEMA_LITERAL_H

#include "connectors/common/schema/column_type.h"

enum literal_kind { LITERAL_NUMBER, LITERAL_TEXT, LITERAL_BYTES };

struct literal {
	enum literal_kind kind;
	const char *text; /* without quotes or escapes; followed by a NUL */
	size_t len;
};

/* Reads a number, a Boolean, or a string of characters, bytes or bits from the
 * beginning of the text. Returns what follows it, or NULL if there is none. */
const char *literal_read(enum native_kind dialect, const char *text,
			 struct arena *arena, struct literal *out);
/* The value that a column of this type stores for it. */
struct literal literal_store(struct literal l, const struct column_type *type,
			     struct arena *arena);
/* The constant for a column of this type. Constants that the column would store
 * alike get the same text. NULL: the column cannot hold it. */
const char *literal_write(struct literal l, const struct column_type *type,
			  struct arena *arena);
/* A string that means the same in every sql_mode. */
const char *literal_quote(enum native_kind dialect, const char *text,
			  struct arena *arena);
/* Does it have a year, month or day of zero, as MariaDB and MySQL allow? */
bool literal_is_zero_date(struct literal l);

#endif

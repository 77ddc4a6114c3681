/* What translation has to know about the type of a column, in any dialect.
 * Pure; any thread. */
#ifndef CONNECTORS_COMMON_SCHEMA_COLUMN_TYPE_H
#define CONNECTORS_COMMON_SCHEMA_COLUMN_TYPE_H

#include "connectors/common/schema/model.h"

enum type_family {
	FAMILY_OTHER, /* also arrays; other products keep these as text */
	FAMILY_BOOLEAN,
	FAMILY_INTEGER,
	FAMILY_DECIMAL,
	FAMILY_FLOAT,
	FAMILY_TEXT,
	FAMILY_ENUM,
	FAMILY_JSON,
	FAMILY_UUID,
	FAMILY_BINARY,
	FAMILY_BIT,
	FAMILY_DATE,
	FAMILY_TIME,
	FAMILY_TIMESTAMP,
	FAMILY_INTERVAL,
	FAMILY__N
};

struct column_type {
	enum native_kind dialect;
	enum type_family family;
	const char *definition; /* begins with the name of the type */
	int size, scale;        /* in parentheses; -1: not given */
	bool is_large;   /* a text, binary or JSON type without a length */
	bool is_padded;  /* char(n) or binary(n) */
	bool is_loose;   /* texts that differ in case are equal */
	bool is_instant; /* a timestamp that the server converts to UTC */
};

/* The type of a column among the objects of its table. It is FAMILY_OTHER with
 * an empty definition if there is no such column. */
struct column_type column_type_of(enum native_kind dialect,
				  struct object_span table, const char *name);
/* The same, but it looks up PostgreSQL's enum types and domains. */
struct column_type column_type_in(const struct schema_model *m,
				  const char *table, const char *name);
/* Is the name of the type one of these, which are separated by blanks? */
bool column_type_is(const struct column_type *type, const char *names);

static inline bool column_type_is_number(const struct column_type *type)
{
	return type->family >= FAMILY_BOOLEAN && type->family <= FAMILY_FLOAT;
}

#endif

/* Types: which logical type a column of PostgreSQL has, and which of its
 * columns may hold another system's field without loss. Pure; any thread. */
#ifndef CONNECTORS_POSTGRES_TYPES_H
#define CONNECTORS_POSTGRES_TYPES_H

#include "connectors/interface/describe.h"

/* Of a base type, domains already resolved. kind is pg_type.typtype ('b', 'e',
 * ...); what we do not know is VALUE_NATIVE. */
enum value_type pg_types_of(uint32_t oid, char kind);

/* A type with its length or digits, as pgoutput and the catalog tell them. */
struct types_width {
	uint32_t oid;
	int32_t mod; /* -1: none */
};
/* Does a column that became `now` hold everything that it held, and more? */
bool pg_types_is_wider(struct types_width was, struct types_width now);

/* A value as the server writes it, of a field of a table. One that the field's
 * type does not describe is odd, where that may be: an infinite interval, bytes
 * of a server without an encoding. Lends from text or the arena. */
struct types_from {
	const struct connector_table *table;
	size_t field;
	struct arena *arena;
};
int pg_types_read(const struct types_from *from, struct bytes text,
		  struct value *out, struct err *e);
/* The same; what cannot be read becomes VALUE_UNREAD. */
void pg_types_take(const struct types_from *from, struct bytes text,
		   struct value *out);

/* As connector.refuses. */
const char *pg_types_refuses(const struct connector_column *column,
			     enum value_type type, const char *native);

#endif

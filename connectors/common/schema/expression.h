/* The translation of the expressions in checks, generated columns and indexes.
 * An expression is parsed and its types are checked, so that it is translated
 * only if the target gives it the same meaning. A check may also become more
 * lenient, since the target then still accepts all rows of the source.
 *
 * Baselines store digests of the results, so their layout must not change: a
 * mirror would drop such an object and add it again. Pure; any thread. */
#ifndef CONNECTORS_COMMON_SCHEMA_EXPRESSION_H
#define CONNECTORS_COMMON_SCHEMA_EXPRESSION_H

#include "connectors/common/schema/column_type.h"

struct expression_column {
	const char *name; /* in the target */
	struct column_type source, target;
};

struct expression_scope {
	enum native_kind from, to;
	struct name_list names;                  /* of the source's columns */
	const struct expression_column *columns; /* one for each name */
	struct arena *arena;
};

enum expression_use {
	EXPRESSION_CHECK,
	EXPRESSION_CONDITION, /* the predicate of a partial index */
	EXPRESSION_VALUE,     /* of a generated column */
	EXPRESSION_KEY,       /* of an index */
	EXPRESSION_UNIQUE_KEY,
};

/* NULL: the text has no translation for this use. */
const char *expression_port(const char *text, enum expression_use use,
			    const struct expression_scope *scope);
/* The same for a generated column of this family of types. */
const char *expression_port_value(const char *text, enum type_family family,
				  const struct expression_scope *scope);
/* The same for what follows the table in CREATE INDEX: keys and a predicate. */
const char *expression_port_index(const char *definition, bool is_unique,
				  const struct expression_scope *scope);
/* The scope in which a table's own expression is only reformatted. */
struct expression_scope expression_own_scope(enum native_kind dialect,
					     struct object_span table,
					     struct name_list columns,
					     struct arena *arena);

#endif

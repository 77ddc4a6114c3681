/* The writer's statements that add a column or change its type. A connector
 * runs them for ddl_change.column, because it has to look at the column first,
 * and may try several forms. `table` is quoted, and the connector has checked
 * the type and the default.
 *
 * Pure; one thread. Results live in the writer's arena. */
#ifndef CONNECTORS_COMMON_SCHEMA_WRITER_COLUMN_H
#define CONNECTORS_COMMON_SCHEMA_WRITER_COLUMN_H

#include "connectors/common/schema/writer.h"

/* The column is nullable. `condition` is "IF NOT EXISTS " or "". */
const char *writer_add_column(const struct ddl_writer *w, const char *table,
			      const struct connector_alter *a,
			      const char *condition);

/* Each form succeeds for more pairs of types than the previous one. */
enum column_conversion {
	CONVERSION_DIRECT,
	CONVERSION_WITHOUT_DEFAULT,
	CONVERSION_THROUGH_TEXT,
	CONVERSION__N
};
/* Only for PostgreSQL. a->preset is the default that the column has now. */
const char *writer_convert_column(const struct ddl_writer *w, const char *table,
				  const struct connector_alter *a,
				  enum column_conversion form);
/* Only for MariaDB and MySQL. `attributes` follow the type, after a blank. */
const char *writer_modify_column(const struct ddl_writer *w, const char *table,
				 const struct connector_alter *a,
				 const char *attributes);

/* Extends a change that drops or renames the column, so that an empty one of
 * the new type takes its name atomically. In MariaDB and MySQL, it follows
 * `previous`, or comes first if that is NULL. */
struct ddl_change writer_replace_column(const struct ddl_writer *w,
					struct ddl_change removal,
					const struct connector_alter *a,
					const char *previous);

#endif

/* The fixed list of statements that synodctl replicate may run in a database
 * that it only reads. Each can be undone, and none changes a table's rows,
 * columns, keys or storage. Pure; any thread. */
#ifndef NODE_CTL_REPLICATE_SOURCE_SQL_H
#define NODE_CTL_REPLICATE_SOURCE_SQL_H

#include <stdbool.h>

/* Is each statement of the text on the list, also those in DO blocks? */
bool source_sql_is_allowed(const char *sql);

#endif

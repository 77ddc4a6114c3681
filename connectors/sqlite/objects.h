/* Objects: a summary of sqlite_schema, by which a later summary shows what was
 * dropped or altered in between (docs/internals/design/sqlite.md).
 *
 * For the thread that owns the connection, within one of its transactions. */
#ifndef CONNECTORS_SQLITE_OBJECTS_H
#define CONNECTORS_SQLITE_OBJECTS_H

#include "connectors/sqlite/db.h"
#include "proto/value.h"

/* Replaces the contents of `out` with the summary for the capture `id`. */
int sqlite_objects_read(struct db *db, int64_t id, struct value_buf *out,
			struct err *e);
/* A lower bound for the growth of sqlite_remade_count between two summaries,
 * without the ALTERs of captured tables and without the capture's own
 * statements. It is 0 if a summary is empty or corrupt. Pure. */
int64_t sqlite_objects_explain(struct bytes before, struct bytes after);

#endif

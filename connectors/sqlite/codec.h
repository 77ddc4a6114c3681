/* The value codec of connectors/interface/sql_codec.h. */
#ifndef CONNECTORS_SQLITE_CODEC_H
#define CONNECTORS_SQLITE_CODEC_H

#include "connectors/interface/sql_codec.h"
#include "connectors/sqlite/db.h"

extern const struct sql_codec sqlite_codec;

/* Defines the SQL functions that the codec's expressions call. They keep a
 * statement in *echo, which must be NULL at first. The caller finalizes it
 * before it closes the database. */
int sqlite_codec_install(struct db *db, sqlite3_stmt **echo, struct err *e);

#endif

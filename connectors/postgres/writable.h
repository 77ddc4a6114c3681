/* Writable: SQL that proves that the application can still update and delete
 * the rows of published tables. It runs last in the transaction that publishes
 * them, so no other session sees a table that fails the proof as published.
 *
 * Pure; any thread. */
#ifndef CONNECTORS_POSTGRES_WRITABLE_H
#define CONNECTORS_POSTGRES_WRITABLE_H

#include "connectors/postgres/options.h"
#include "connectors/postgres/sql.h"

/* Appends a PL/pgSQL block without its final semicolon. `tables` is an SQL
 * expression for an array of regclass. A table that fails is dropped from the
 * publication with a warning; if the publication is not Synod's own, the
 * transaction fails instead. */
void pg_writable_block(const struct options *o, const char *tables,
		       struct sql *out);
/* The same as a DO statement. */
void pg_writable_statement(const struct options *o, const char *tables,
			   struct sql *out);

#endif

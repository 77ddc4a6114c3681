/* Alter: columns that another system has, here. As interface/alter.h says. One
 * thread. */
#ifndef CONNECTORS_POSTGRES_ALTER_H
#define CONNECTORS_POSTGRES_ALTER_H

#include "connectors/interface/alter.h"
#include "connectors/interface/describe.h"
#include "connectors/postgres/session.h"

/* As connector.alter.column_type. Pure. */
int pg_alter_type(const struct connector_column *column, enum native_kind kind,
		  char *buf, size_t cap, struct err *e);
/* As connector.alter.column, with a session. ERR_BUSY: the table is in use for
 * too long. ERR_INVALID: a type or a literal that is none. */
int pg_alter_run(struct session *s, const struct options *o,
		 const struct connector_alter *a, struct err *e);
/* Runs DDL without making the application wait: it tries a few times for its
 * locks, a moment each (ERR_BUSY), and is cancelled if it holds them for long
 * (ERR_SCHEMA). The session keeps these timeouts. */
int pg_alter_ddl(struct session *s, const char *sql, struct err *e);

/* Runs one statement of connector.alter.run, as its mode says. */
int pg_alter_statement(struct session *s, const struct options *o,
		       const struct connector_statement *statement,
		       struct err *e);

#endif

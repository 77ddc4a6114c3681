/* SQL text: the only functions that put a name or a literal into one. One
 * thread. */
#ifndef CONNECTORS_SQLITE_SQL_H
#define CONNECTORS_SQLITE_SQL_H

#include "connectors/sql/sql.h"

void sqlite_sql_name(struct sql *s, const char *name);    /* "a ""b""" */
void sqlite_sql_literal(struct sql *s, const char *text); /* 'it''s' */
/* As sql_slice. */
void sqlite_sql_slice(struct sql *s, const char *begin,
		      const Synod__Definition__Side *side);

#endif

/* Alter: columns that another system has, here. See struct connector. Any
 * thread. */
#ifndef CONNECTORS_MYSQL_ALTER_H
#define CONNECTORS_MYSQL_ALTER_H

#include "connectors/interface/alter.h"
#include "connectors/interface/describe.h"
#include "connectors/mysql/session.h"

int my_alter_type(const struct connector_column *column, enum native_kind kind,
		  char *buf, size_t cap, struct err *e);
/* Of the session's settings it changes some: it is of no use for rows then. */
/* What statements that make tables need of a session. */
int my_alter_begin(struct my_session *s, struct err *e);
int my_alter(struct my_session *s, const struct connector_alter *a,
	     struct err *e);

/* Does a type of this system have a charset? */
bool my_alter_is_text(const char *native);

/* Runs one statement of connector.alter.run as its mode says, after
 * my_alter_begin. */
int my_alter_statement(struct my_session *s,
		       const struct connector_statement *statement,
		       struct err *e);

#endif

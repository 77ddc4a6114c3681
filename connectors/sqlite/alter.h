/* Alter: columns that another system has, here. See struct connector. Any
 * thread. */
#ifndef CONNECTORS_SQLITE_ALTER_H
#define CONNECTORS_SQLITE_ALTER_H

#include "connectors/interface/alter.h"
#include "connectors/interface/describe.h"

int sqlite_alter_type(const struct connector_column *other,
		      enum native_kind kind, char *buf, size_t cap,
		      struct err *e);
int sqlite_alter(const struct connector_target *t,
		 const struct connector_alter *a, struct err *e);
/* Statements of ours. */
int sqlite_alter_run(const struct connector_target *t,
		     struct connector_statement *list, size_t n,
		     struct arena *arena, struct err *e);

#endif

/* Part: the rows of a side with constants (connectors/part.h), as SQL. */
#ifndef CONNECTORS_SQLITE_PART_H
#define CONNECTORS_SQLITE_PART_H

#include "connectors/connector.h"
#include "connectors/sqlite/sql.h"

/* Appends `begin` and the condition that they meet; nothing where the side has
 * no constant. */
void sqlite_part_add(struct sql *sql, const char *begin,
		     const Synod__Definition__Side *side);

#endif

/* Part: the rows of a side with constants (connectors/part.h), as SQL. */
#ifndef CONNECTORS_POSTGRES_PART_H
#define CONNECTORS_POSTGRES_PART_H

#include "connectors/connector.h"
#include "connectors/postgres/sql.h"

/* Appends `begin` and the condition that they meet; nothing where the side has
 * no constant. */
void pg_part_add(struct sql *sql, const char *begin,
		 const Synod__Definition__Side *side);

#endif

/* Filter: a side's `where` as a condition on its table
 * (connectors/sql/filter.h). Pure; any thread. */
#ifndef CONNECTORS_MYSQL_FILTER_H
#define CONNECTORS_MYSQL_FILTER_H

#include "connectors/mysql/fetch.h"
#include "connectors/sql/filter.h"

/* As sql_filter_add. */
void my_filter_add(const struct fetch *f, bool is_key_only, struct sql *sql);

#endif

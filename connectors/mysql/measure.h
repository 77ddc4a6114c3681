/* The sizes of source tables for the plan, from one query of the statistics. It
 * reads no rows. One thread. */
#ifndef CONNECTORS_MYSQL_MEASURE_H
#define CONNECTORS_MYSQL_MEASURE_H

#include "connectors/interface/source_cost.h"
#include "connectors/mysql/session.h"

/* Implements connector.measure. s is NULL if there is no session. */
void my_measure_source(struct my_session *s, const struct my_options *o,
		       struct source_cost *cost);

#endif

/* The sizes of source tables for the plan, from one query of the statistics. It
 * reads no rows and waits for no lock. One thread. */
#ifndef CONNECTORS_POSTGRES_MEASURE_H
#define CONNECTORS_POSTGRES_MEASURE_H

#include "connectors/interface/source_cost.h"
#include "connectors/postgres/session.h"

/* Implements connector.measure. s is NULL if there is no session. */
void pg_measure_source(struct session *s, const struct options *o,
		       struct source_cost *cost);

#endif

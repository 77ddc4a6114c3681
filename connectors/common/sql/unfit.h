/* Unfit: which findings mean that a table cannot be replicated as it is
 * designed. A pattern leaves such a table out, and only a person repairs it.
 *
 * Pure; any thread. */
#ifndef CONNECTORS_COMMON_SQL_UNFIT_H
#define CONNECTORS_COMMON_SQL_UNFIT_H

#include "connectors/interface/describe.h"

/* The findings from index `from` on are those of one table that exists. Labels
 * the fatal ones FINDING_UNFIT if they have no repair, or one that changes the
 * table's columns, keys or storage. */
void unfit_label(struct connector_findings *f, size_t from);

#endif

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

/* Is the table only read, and are all of its targets in `d` Iceberg? A table
 * that a database has yet to create lists no targets, and does not qualify. */
bool unfit_goes_to_iceberg(const Synod__Definition__Definition *d,
			   const struct connector_table *t);

struct unfit_check {
	const struct connector_table *tables;
	size_t n;
	const Synod__Definition__Definition *planned;
	const Synod__Definition__Definition *active; /* may be NULL */
};
/* Removes the findings that do not apply to the targets of their table. */
void unfit_filter(const struct unfit_check *c, struct connector_findings *f);

#endif

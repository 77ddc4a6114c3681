/* Check: what stands in the way of the tables of a sync, or will hurt. Only
 * looks. Any thread. */
#ifndef CONNECTORS_SQLITE_CHECK_H
#define CONNECTORS_SQLITE_CHECK_H

#include "connectors/interface/describe.h"
#include "connectors/sqlite/db.h"

int sqlite_check(const struct connector_target *t,
		 const struct connector_table *tables, size_t n,
		 struct connector_findings *out, struct err *e);

/* check_trigger.c: triggers of the application on a target table that change
 * rows which arrive. */
struct check_place {
	struct db *db;
	const struct connector_table *tables; /* all that are synced */
	size_t n;
	struct connector_findings *out;
	/* Those of all tables: the list that a file has of what is in it is
	 * long where each table has triggers of ours. */
	struct check_trigger *triggers;
	size_t n_triggers;
};
/* Reads them; they live in the arena. */
int sqlite_check_read_triggers(struct check_place *x, struct arena *arena,
			       struct err *e);
void sqlite_check_triggers(const struct check_place *x,
			   const struct connector_table *ct);

/* By statfs: do several machines share it? Pure. */
bool sqlite_check_is_network(unsigned long f_type);

#endif

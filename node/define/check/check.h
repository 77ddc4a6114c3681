/* The check stage. It asks whether the databases can replicate a resolved
 * definition, and adds notes, warnings and failed checks to the plan. It writes
 * to no database, and blocks in connectors.
 *
 * Two findings also amend the definition. An unsupported table that a pattern
 * has matched is excluded, and a cascading foreign key can turn off backlog
 * skipping. For example, a connector rejects `audit`, which `tables: all` has
 * matched. The table moves to Sync.left_out, and all connectors are asked
 * again, because other tables may depend on it. */
#ifndef NODE_DEFINE_CHECK_CHECK_H
#define NODE_DEFINE_CHECK_CHECK_H

#include "node/define/resolve/resolve.h"

/* -- check.c --------------------------------------------------------------- */
/* Runs all checks on a resolved definition. */
void check_definition(struct compile *c);
/* Runs only the checks that contact the databases. This is enough for tables
 * that are added to a running sync. */
void check_databases(struct compile *c);
/* States what the new and changed syncs will cost their sources. The definition
 * must be final. */
void check_source_costs(struct compile *c);

/* -- shadow_preflight.c
 * --------------------------------------------------------- */
struct mode_check {
	const struct connector_table *tables; /* of one connection */
	size_t n;
	void *ctx;
	/* The sync that has this table; may return NULL. */
	const Synod__Definition__Sync *(*sync_of)(void *ctx, uint32_t table_id);
	/* Calls connector.check for n tables that replace those above. */
	int (*check)(void *ctx, const struct connector_table *tables,
		     struct connector_findings *out, struct err *e);
	const struct define_env *env; /* NULL: this is not a plan */
};
/* Runs the check. Targets in shadow mode only have to be readable; what they
 * need beyond that is added with FINDING_WHEN_LIVE, and is not fatal. A plan
 * fails, however, if changes from before the switch could not be written. */
int mode_check_tables(const struct mode_check *m,
		      struct connector_findings *out, struct err *e);

#endif

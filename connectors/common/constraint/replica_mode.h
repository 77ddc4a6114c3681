/* What a connector's check tells the plan, so that the plan can decide whether
 * replica mode is safe (docs/internals/design/replica-mode.md). */
#ifndef CONNECTORS_COMMON_CONSTRAINT_REPLICA_MODE_H
#define CONNECTORS_COMMON_CONSTRAINT_REPLICA_MODE_H

#include "connectors/interface/describe.h"

/* A finding with this fact is a foreign key. Its table is the child, and its
 * text is the parent. */
#define REPLICA_MODE_FACT_KEY "foreign key"

/* A unique or exclusion constraint, whose definition is the finding's text. The
 * fact goes on with a signature that is equal on two sides if the constraints
 * accept the same rows. That is empty if a column is not copied as it is. */
#define REPLICA_MODE_FACT_IMMEDIATE "immediate constraint "
#define REPLICA_MODE_FACT_DEFERRABLE "deferrable constraint "

/* What a finding says of a trigger that fires in replica mode. */
#define REPLICA_MODE_UNCHECKED \
	"runs its statements without foreign key checks and cascades"

struct replica_mode_check {
	const struct connector_table *tables;
	size_t n;
	struct connector_findings *findings;
};

/* Does the sync write this connector's targets in replica mode? */
bool replica_mode_is_on(const Synod__Definition__Sync *sync,
			const struct connector *k);
/* Could the table be written in replica mode? */
bool replica_mode_may_apply(const struct connector_table *t);
/* Could any of them? */
bool replica_mode_is_relevant(const struct replica_mode_check *c);
/* As apply_referrers.take, with the check as ctx. It adds the foreign keys from
 * and to those tables. */
void replica_mode_take_key(void *ctx, const char *child, const char *parent,
			   bool is_taken_along);

#endif

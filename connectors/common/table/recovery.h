/* Recovery: what a resynchronization can do for a one-way target that has
 * missed changes of a table. The plan and the tasks both go by this. It
 * contacts no system. Any thread. */
#ifndef CONNECTORS_COMMON_TABLE_RECOVERY_H
#define CONNECTORS_COMMON_TABLE_RECOVERY_H

#include "connectors/interface/target.h"

enum recovery_kind {
	RECOVERY_FULL,    /* the target ends equal to the source */
	RECOVERY_INDEXED, /* likewise, given a complete key index */
	RECOVERY_PARTIAL, /* it gets the current rows, but no deletes */
	RECOVERY_NONE,    /* the changes cannot be made up for */
};

struct recovery {
	enum recovery_kind kind;
	const char *why; /* a static clause, for the last two kinds */
};

struct recovery_case {
	const struct connector *source, *target; /* NULL: unknown */
	struct connector_target place;           /* of the target */
	const Synod__Definition__Sync *sync;
	const Synod__Definition__Table *table;
	const Synod__Definition__Side *side; /* of the target */
};

struct recovery recovery_of(const struct recovery_case *c);
/* Can the rows of this side be compared with those of another? */
bool recovery_can_read(const struct connector *k,
		       const Synod__Definition__Connection *connection,
		       const Synod__Definition__Side *side);

#endif

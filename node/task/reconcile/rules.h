/* The rules of reconciliation. Each can be switched off (task_spec.rules_off),
 * only so that the simulator can show that it is needed. */
#ifndef NODE_TASK_RECONCILE_RULES_H
#define NODE_TASK_RECONCILE_RULES_H

#include "node/task/task.h"

/* clang-format off */
#define RECONCILE_RULES(X) \
	/* Nothing is read before the changes in flight have arrived. */ \
	X(RECONCILE_SETTLE, "settle") \
	/* Referenced rows are deleted after the rows that refer to them. */ \
	X(RECONCILE_DEFER_DELETES, "defer-deletes") \
	/* A request is finished only when its repairs are in the log. */ \
	X(RECONCILE_AWAIT_COMMIT, "await-commit") \
	/* The request says which side wins. */ \
	X(RECONCILE_WINNER, "winner") \
	/* A difference is reported only if it stood still for a while. */ \
	X(RECONCILE_STILL, "still") \
	/* A barrier waits until the sources have caught up. */ \
	X(RECONCILE_BARRIER_SOURCES, "barrier-sources") \
	/* And until the targets have applied what the sources told. */ \
	X(RECONCILE_BARRIER_TARGETS, "barrier-targets") \
	/* A repair reads its rows after a barrier. */ \
	X(RECONCILE_REPAIR_SETTLES, "repair-settles") \
	/* It writes only rows that are as they were planned. */ \
	X(RECONCILE_AS_PLANNED, "as-planned") \
	/* Rows are read before a change replaces them in a gap. */ \
	X(RECONCILE_JOURNAL_REPLACED, "journal-replaced") \
	/* So are the rows that a foreign key deletes with them. */ \
	X(RECONCILE_JOURNAL_CASCADES, "journal-cascades")
/* clang-format on */

enum reconcile_rule {
#define RECONCILE_ENUM(rule, name) rule,
	RECONCILE_RULES(RECONCILE_ENUM)
#undef RECONCILE_ENUM
		RECONCILE__RULES
};

static inline bool reconcile_obeys(const struct task_spec *spec,
				   enum reconcile_rule rule)
{
	return !(spec->rules_off >> (unsigned)rule & 1U);
}

#endif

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
	X(RECONCILE_WINNER, "winner")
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

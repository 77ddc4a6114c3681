/* The foreign keys that change a table's rows by themselves. MariaDB and older
 * MySQL do not log those changes, so the table's history lacks them. */
#ifndef NODE_TASK_RECONCILE_REPAIR_CASCADE_KEYS_H
#define NODE_TASK_RECONCILE_REPAIR_CASCADE_KEYS_H

#include "connectors/common/constraint/foreign_key.h"
#include "node/task/reconcile/compare/compare.h"
#include "proto/definition.pb-c.h"

struct cascade_keys {
	struct foreign_key *list;
	size_t n;
};

/* Asks the side's database, and blocks meanwhile. The list is in the arena. */
int cascade_keys_find(const struct compare_side *side, struct arena *arena,
		      struct cascade_keys *out, struct err *e);
/* The field that has this column; side->n_columns: it is not replicated. */
size_t cascade_keys_field(const Synod__Definition__Side *side,
			  const char *column);

static inline bool cascade_keys_is_filtered(const Synod__Definition__Side *side)
{
	return side->n_where || side->condition[0];
}

#endif

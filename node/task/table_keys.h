/* Table keys: the foreign keys and unique indexes of a task's tables, as their
 * database declares them now. Tasks read them only through this module, and the
 * calls block. Any thread. */
#ifndef NODE_TASK_TABLE_KEYS_H
#define NODE_TASK_TABLE_KEYS_H

#include "connectors/common/constraint/foreign_key.h"
#include "connectors/interface/apply_abilities.h"
#include "connectors/interface/describe.h"
#include "node/task/task.h"

struct table_keys_request {
	const struct task_spec *spec;
	const struct connector_table *tables;
	size_t n;
	const bool *is_skipped; /* one for each table; NULL: none is */
};

struct table_keys {
	/* Each has its child. A foreign key also has its parent if that is
	 * among the tables, and a unique index has no parent name. */
	struct foreign_keys keys;
	/* One for each table. That of a skipped table is empty, and one with a
	 * code could not be read. */
	struct connector_look *looks;
};

/* On a connection of its own. The result lives in the arena. A connector
 * without a catalog has no keys. */
int table_keys_read(const struct table_keys_request *request,
		    struct arena *arena, struct table_keys *out, struct err *e);
/* On an apply task's session, and with one query: adds every foreign key that
 * may reference its tables, also those of other tables. Only the two table
 * names are set, and on_delete, where CASCADE stands for any action. */
int table_keys_list(const struct task_spec *spec, struct apply_handle *target,
		    struct foreign_keys *out, struct err *e);
/* Returns a sink that adds to `out` in the same way, for another session. */
struct apply_referrers table_keys_sink(struct foreign_keys *out);

#endif

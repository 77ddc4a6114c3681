/* What the overview says about held tables (cluster/core/delivery/hold.h). */
#ifndef NODE_ADMIN_OVERVIEW_HOLD_H
#define NODE_ADMIN_OVERVIEW_HOLD_H

#include "node/admin/overview/overview.h"

/* Is the table held for a target, and not being released? */
bool overview_is_held(const struct overview_builder *o, uint32_t table_id);
/* Lists the targets, and reports such a table as paused, with the reason. */
void overview_add_holds(struct overview_builder *o,
			Synod__Admin__TableInfo *out);
/* The position of a task at index, or of its slowest table that is being
 * released. */
uint64_t overview_release_position(const struct overview_builder *o,
				   uint32_t task_id, uint64_t index);

#endif

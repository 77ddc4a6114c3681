/* How far a source's orphan check has come for each target of a one-way sync
 * (docs/internals/design/orphans.md). The capture task stores it as
 * Review.progress. Its next owner continues from there, and `sync wait` waits
 * for it. Pure; any thread. */
#ifndef NODE_TASK_RECONCILE_ORPHAN_PROGRESS_H
#define NODE_TASK_RECONCILE_ORPHAN_PROGRESS_H

#include "base/kv.h"
#include "proto/value.h"

struct orphan_progress {
	uint32_t target_id;
	/* The log has the effects of all cascades up to this entry. */
	uint64_t index;
	/* The newest barrier that these entries include. */
	uint64_t token;
	/* If not 0, this table was left out, because it cannot be read. */
	uint32_t failed_table_id;
};

/* Appends one target. `out` starts empty. */
void orphan_progress_write(const struct orphan_progress *p,
			   struct value_buf *out);
/* Returns zeros, apart from target_id, if nothing is stored for the target. */
struct orphan_progress orphan_progress_read(const struct kv *kv,
					    uint32_t sync_id,
					    uint32_t source_id,
					    uint32_t target_id);

#endif

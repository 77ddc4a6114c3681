/* Marks the tables of a position that must be resynchronized, because the
 * stream has lost changes of them. The mark says who wins where rows differ:
 *
 *   IN_SYNC -> RESYNCING -> REGAINING -> RESTORING
 *
 * A further gap can only move a mark to the right. For example, a source that
 * was restored from a backup and then loses its slot stays RESTORING. The
 * capture task compares the marked tables and looks up the rows that differ
 * (key_lookup.h), and the last look-up clears the mark.
 *
 * The functions do no I/O, and belong to the capture's thread. */
#ifndef CONNECTORS_COMMON_STREAM_RESYNC_H
#define CONNECTORS_COMMON_STREAM_RESYNC_H

#include "connectors/common/stream/key_lookup.h"

/* Marks the table, and restarts its load if one is running. Before level 5,
 * fails with ERR_SCHEMA for a table that has no initial load. */
int resync_mark_table(struct position_table *t,
		      const struct capture_setup *setup,
		      enum position_resync how, struct err *e);
/* Does the same for all tables of the position. */
int resync_mark_all(struct position_tables *p,
		    const struct capture_setup *setup, enum position_resync how,
		    struct err *e);
/* Marks all tables after a gap that may or may not be a restore. Those of syncs
 * with `recovery: ask` count as restored, and the others do not. Returns 1 if
 * there is one of the former, as capture.leave_gap does. */
int resync_mark_in_doubt(struct position_tables *p,
			 const struct capture_setup *setup, struct err *e);
/* Returns true if the table's sync has `recovery: ask`. */
bool resync_asks(const struct capture_setup *setup, uint32_t table_id);
/* Implements capture.healing, except for is_numbered. */
size_t resync_list_marked(const struct position_tables *p,
			  const struct capture_setup *setup,
			  struct capture_healing *out, size_t max);
/* Has the marked tables with row filters loaded again before they are compared,
 * as capture.take_over requires. */
void resync_reload_filtered(struct position_tables *p,
			    const struct capture_setup *setup);

#endif

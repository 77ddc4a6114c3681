/* Swaps: a copy has replaced a bidirectional table, and may lack writes that
 * were delivered to the old table since the copy was created. The log says
 * which values those writes replaced. Where the copy has such a value, the
 * ledger is told that it is outdated (docs/internals/design/tables.md).
 *
 * The capture's thread. */
#ifndef NODE_TASK_RECONCILE_GAP_SWAP_H
#define NODE_TASK_RECONCILE_GAP_SWAP_H

#include "connectors/interface/capture.h"
#include "node/task/task.h"

struct swap;

/* Reads the log for each of the tables that a copy has replaced. NULL if there
 * are none; the other functions accept that. The arguments must outlive it. */
struct swap *swap_open(const struct task_spec *spec,
		       const struct task_ports *ports,
		       const struct capture_healing *tables, size_t n);
void swap_close(struct swap *s);
/* Adds TXN_STALE to the result of a poll. Call it for every poll. */
void swap_mark_stale(struct swap *s, struct change_writer *w);
/* True if the copy may lack writes that could not be tracked. */
bool swap_has_untracked(const struct swap *s, uint32_t table_id);
/* Was an outdated row replicated? A comparison then finds no difference. */
bool swap_has_undone(const struct swap *s, uint32_t table_id);

#endif

/* Erasures in the control state (docs/internals/design/erasure.md). All but the
 * first function are needed only if control.has_erasures. Pure. */
#ifndef CLUSTER_CORE_CONTROL_CONTROL_ERASURE_H
#define CLUSTER_CORE_CONTROL_CONTROL_ERASURE_H

#include "cluster/core/control/command.h"

struct control_turn;

void control_take_erasure(struct control_turn *t,
			  const Synod__Command__Erasure *in);
/* At the end of an entry: stores an event about an erased row, if one is due.
 */
void control_report_erasures(struct control_turn *t);
/* The task skips the table's changes after entry `since`. Raises a notice if
 * they include the deletes of an erasure. */
void control_skip_erasures(struct control_turn *t,
			   const Synod__Command__Backlog *in, uint32_t table_id,
			   uint64_t since);

/* -- control_erasure_filter.c
 * ------------------------------------------------------ */
/* True: the command may have erased rows, and was applied without them or
 * refused. */
bool control_screen_command(struct control_turn *t,
			    const Synod__Command__Command *in);
/* After a batch: requests a purge for what the ledger did not examine. */
void control_screen_batch(struct control_turn *t,
			  const Synod__Command__Batch *in);

#endif

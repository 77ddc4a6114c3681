/* Routine commands: batches, checkpoints and appends. They make up nearly all
 * of the log, are cheap to process, and no operator waits to see one of them on
 * a particular node. The command is recognized without decoding it.
 *
 * Pure; any thread. */
#ifndef NODE_GROUND_ROUTINE_H
#define NODE_GROUND_ROUTINE_H

#include "cluster/store/log.h"

/* For replica_config.max_delay_us. */
int64_t routine_max_delay_us(struct bytes command, bool is_proposer);
bool routine_is_entry(const struct log_entry *entry);
/* For state_machine.is_cheap. A small entry can hold many compressed rows. */
bool routine_is_cheap(const struct log_entry *entry);

#endif

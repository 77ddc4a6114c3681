/* The migration record of each target whose schema Synod maintains
 * (docs/internals/design/migrations.md).
 *
 * Key (level 5): "-" u32 apply task. Value: u64 tables_digest, then the packed
 * Migration. Pure; readers take any kv. */
#ifndef CLUSTER_CORE_DEFINITIONS_MIGRATION_H
#define CLUSTER_CORE_DEFINITIONS_MIGRATION_H

#include "cluster/core/ledger/ledger.h"

struct control_turn;

void migration_take(struct control_turn *t,
		    const Synod__Command__Migration *in);
/* Removes the records of tasks that are gone. */
void migration_follow(const struct ledger_world *w);

/* NULL: the task has none. The caller frees it with migration_record_free. */
Synod__Command__Migration *migration_read(const struct kv *kv,
					  uint32_t task_id);
void migration_record_free(Synod__Command__Migration *m);

#endif

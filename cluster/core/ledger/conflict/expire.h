/* Deleting closed conflicts, by age or to free space (journal.c). */
#ifndef CLUSTER_CORE_LEDGER_CONFLICT_EXPIRE_H
#define CLUSTER_CORE_LEDGER_CONFLICT_EXPIRE_H

#include "cluster/core/ledger/ledger.h"

/* Deletes a conflict that is not open. */
void journal_expire(struct ledger *l, const struct kv *kv,
		    const struct ledger_conflict *c);

/* Estimates from a sample how many closed conflicts fit in this size. Returns 0
 * if all of them do, and otherwise at least 1. */
uint32_t journal_count_fitting(const struct kv *kv, uint64_t bytes);
/* Deletes the oldest closed conflicts beyond this number, up to a limit for one
 * log entry. */
void journal_trim(struct ledger *l, const struct kv *kv, uint32_t n_kept);

#endif

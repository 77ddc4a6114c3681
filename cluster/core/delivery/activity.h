/* Activity: for each one-way table, the last entry that concerns it. A target
 * that was skipped at its backlog limit needs no comparison of a table that has
 * been quiet since its position (backlog.h).
 *
 * Level 6; below that, nothing is recorded. Deterministic. */
#ifndef CLUSTER_CORE_DELIVERY_ACTIVITY_H
#define CLUSTER_CORE_DELIVERY_ACTIVITY_H

#include "cluster/core/ledger/ledger.h"

/* Returns false only if no entry after `index` concerns the table. */
bool activity_is_after(const struct kv *kv, uint32_t table_id, uint64_t index);

/* These record that the current entry concerns a table: the given one, each one
 * that the outcome has a change of, or each one with one of these sources. */
void activity_note(const struct ledger_world *w, uint32_t table_id);
void activity_note_outcome(const struct ledger_world *w, struct bytes outcome);
void activity_note_sources(const struct ledger_world *w,
			   connection_set sources);
/* w->catalog has replaced `before`. Notes the new and redefined tables, and
 * forgets the removed ones. */
void activity_follow(const struct ledger_world *w,
		     const struct catalog *before);

#endif

/* Notices of possible loss: a target may lack changes that nothing will send it
 * any more. A notice stays until an operator acknowledges it or its sync is
 * removed. There is one for each table and target, and the newest text counts.
 *
 * Key (level 5): ">" u32 sync, u32 table, u32 connection. Value: u64 index,
 * i64 time_us, then the names of the table and the target, and the text, each
 * after its u16 length. Pure; readers take any kv. */
#ifndef CLUSTER_CORE_ALERTS_LOSS_H
#define CLUSTER_CORE_ALERTS_LOSS_H

#include "cluster/core/ledger/ledger.h"

struct control_turn;

struct loss {
	uint32_t table_id;
	uint32_t connection_id; /* the target; 0: all */
	int64_t time_us;

	/* Filled in by the readers. The names outlive the definition. */
	uint64_t index; /* of the entry that raised it last */
	char table[TASK_TEXT_MAX], target[TASK_TEXT_MAX], text[TASK_TEXT_MAX];
};

/* The text says what may be missing and why, and is cut if necessary. False:
 * the table or its sync is unknown, or the cluster's level is too low. */
bool loss_raise(const struct ledger_world *w, const struct loss *loss,
		const char *text);
/* A task raises a notice, or an operator acknowledges some. */
void loss_take(struct control_turn *t, const Synod__Command__Loss *in);
/* Before a revision takes effect: raises the notices for tables that it reloads
 * after a schema change has kept their changes from the targets, for dropped
 * tables that it removes before they were captured to their end, and for
 * ambiguous column changes. */
void loss_note_revision(struct control_turn *t, const struct catalog *after,
			int64_t time_us);
/* Removes the notices of syncs that are gone. */
void loss_follow(const struct ledger_world *w);

/* The sync's next notice after *loss, which is zeroed to begin with. */
bool loss_next(const struct kv *kv, uint32_t sync_id, struct loss *loss);
/* The entry that raised this notice last; 0: there is none. */
uint64_t loss_index(const struct kv *kv, const struct catalog_table *table,
		    uint32_t connection_id);

#endif

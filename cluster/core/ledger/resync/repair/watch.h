/* A watch makes the writes of a repair conditional. The repair names some rows
 * of a table in the log, reads them from the databases, and then proposes what
 * to write. A row that the log has carried in between drops out of the watch
 * and is not written: what was read of it may be older than that change.
 *
 * Each table has at most one watch. Pure; repair_watch_read takes any kv. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_REPAIR_WATCH_H
#define CLUSTER_CORE_LEDGER_RESYNC_REPAIR_WATCH_H

#include "cluster/core/ledger/ledger.h"

/* Appends the row's digest for Repair.digests. A collision is safe: a change to
 * either row merely excludes both from the repair. */
void repair_watch_name(struct value_buf *digests, struct bytes key);

/* All fields are zero if the table has no watch. */
struct repair_watch {
	uint64_t index;         /* of the entry that opened it */
	uint64_t written_index; /* of the last one that wrote under it */
	uint64_t token;         /* Repair.token of the later of the two */
};
struct repair_watch repair_watch_read(const struct kv *kv, uint32_t table_id);

/* Replaces the table's watch. Returns false if the digests are malformed. */
bool repair_watch_open(const struct ledger_world *w,
		       const Synod__Command__Repair *c);
void repair_watch_close(const struct kv *kv, uint32_t table_id);
/*
 * Records that this entry writes under the watch, so that its own rows stay
 * watched. Returns false if the table's watch is not the one that c names.
 */
bool repair_watch_enter(const struct ledger_world *w,
			const Synod__Command__Repair *c);
bool repair_watch_has(const struct kv *kv, uint32_t table_id, struct bytes key);

/*
 * These remove the rows of an accepted batch or of an outcome from the watches.
 */
void repair_watch_batch(const struct ledger_world *w, struct bytes changes);
void repair_watch_outcome(const struct ledger_world *w, struct bytes outcome);

#endif

/* Tracks the replicas that must be compared with their source, and what the
 * apply task last observed of each, so that the next owner of the task notices
 * a replaced table (docs/internals/design/gap.md).
 *
 *   in sync ─a loss, an ALTER or a new filter─▶ requested ─done─▶ in sync
 *
 * For example, an apply task reports an emptied table in entry 70, which
 * becomes the request. The source's capture compares the table and reports
 * request 70 as done. If entry 75 has requested another comparison meanwhile,
 * that report is rejected and the table is compared again.
 *
 * Keys and values (level 3), numbers of the values little-endian:
 *   "W" u32 table, u32 connection,  u64 stamp, u64 the entry that told of its
 *       u32 0                       last loss, u8 it had rows, u8 its columns
 *                                   that were taken out are cleared
 *   "V" u32 table, u32 connection,  u64 the entry that asked for a comparison,
 *       u32 source                  u8 1: all requests keep extra rows;
 *                                   2 (level 5): one was a cut-over
 *
 * Pure; readers take any kv. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_DRIFT_REPLICA_H
#define CLUSTER_CORE_LEDGER_RESYNC_DRIFT_REPLICA_H

#include "cluster/core/ledger/ledger.h"

struct resync_replica {
	uint32_t table_id, connection_id;
	uint32_t source_id; /* side to compare with; 0: the first side */
};

struct replica_observation {
	bool is_known;
	uint64_t stamp, loss_index;
	bool has_rows, is_cleared;
};
struct replica_observation
resync_replica_observation(const struct kv *kv, struct resync_replica copy);

/* Returns the entry that requested a comparison, or 0 if none is due. */
uint64_t resync_replica_requested(const struct kv *kv,
				  struct resync_replica copy);
/* Returns true if the comparison must not delete rows, because only a suspicion
 * or a changed `where` has requested it. */
bool resync_replica_keeps_extra(const struct kv *kv,
				struct resync_replica copy);
/* Has a cut-over asked for it? Then it also covers the rows that only the old
 * job has written. */
bool resync_replica_is_cut_over(const struct kv *kv,
				struct resync_replica copy);
/* Advances *copy, which starts zeroed, to the next replica with a request.
 * Returns the entry of that request, or 0 at the end. */
uint64_t resync_replica_next(const struct kv *kv, struct resync_replica *copy);

/* Requests a comparison that also deletes, or withdraws any request. */
void resync_replica_request(const struct ledger_world *w,
			    struct resync_replica copy);
void resync_replica_cancel(const struct ledger_world *w,
			   struct resync_replica copy);

/* Returns true if this one-way target may have rows that never came from the
 * source. A deferred resynchronization then keeps extra rows. */
bool resync_replica_keeps_own_rows(const struct catalog_table *t,
				   uint32_t connection_id);

/* Returns false, and changes nothing, if the command is rejected. */
bool resync_replica_take_observations(const struct ledger_world *w,
				      const Synod__Command__Sights *in);
/*
 * Takes the report of a finished comparison, with the same result. From feature
 * version 5, index 0 says that the table's resynchronization omits this
 * replica, and requests a separate comparison for it.
 */
bool resync_replica_take_done(const struct ledger_world *w,
			      const Synod__Command__Mended *in);
/*
 * For plans: would the new revision make this side equal to the first one,
 * deletes included? t belongs to the new revision.
 */
bool resync_replica_is_resynchronized(const struct catalog *before,
				      const struct catalog_table *t,
				      const Synod__Definition__Side *s);
/* For plans: does it take over the table, or a part of it, from an old job? */
bool resync_replica_cuts_over(const struct catalog *before,
			      const struct catalog_table *t);

#endif

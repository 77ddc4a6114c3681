/* Tracks where a foreign key may have cascaded on one side and not on another
 * (docs/internals/design/review.md).
 *
 * A cascade within one of Synod's own transactions is not captured. That is
 * harmless while all sides apply the same changes in the same order. Changes
 * have *crossed* when that does not hold: a delete was concurrent with a write,
 * or the ledger sent a row out of order.
 *
 * For example, berlin deletes an order while paris updates it, and the update
 * wins. The order returns to berlin, but the items that were deleted with it
 * may not. The ledger knows no foreign keys, so it records only that a row is
 * gone and that changes crossed. Each capture works out which of its tables
 * that puts at risk, compares them, and reports the finished *review*.
 *
 * The code is deterministic. Readers accept any kv with a flushed state. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_DRIFT_CASCADE_H
#define CLUSTER_CORE_LEDGER_RESYNC_DRIFT_CASCADE_H

#include "cluster/core/ledger/ledger.h"

/* The last entry at which each of these happened; 0: it never did. */
struct cascade_risk {
	uint64_t crossed;
	uint64_t gone;     /* a row was deleted, or got another key */
	uint64_t moved;    /* the latter */
	uint64_t replayed; /* a dead letter was sent again */
};
struct cascade_risk cascade_risk_of(const struct kv *kv, uint32_t table_id);

/* The log indexes up to which a connection has completed its review. */
struct ledger_review {
	uint64_t crossed, gone;
};
struct ledger_review ledger_reviewed(const struct kv *kv, uint32_t sync_id,
				     uint32_t connection_id);
/* Returns true if the connection has changed a key since its last review,
 * without logging the cascade. */
bool ledger_has_moved_silently(const struct kv *kv, uint32_t sync_id,
			       uint32_t connection_id);
/* Returns true if the sync has had both a delete and crossed changes since the
 * last review. *out is then what a new review would cover. */
bool ledger_review_is_due(const struct kv *kv,
			  const Synod__Definition__Sync *sync,
			  const struct ledger_review *last,
			  struct ledger_review *out);
/* Returns the last entry that was sent to a mirror's migrated side, but at most
 * `index`. 0: a review has covered what that side's triggers did for it. */
uint64_t ledger_unreviewed_delivery(const struct kv *kv,
				    const Synod__Definition__Sync *sync,
				    uint64_t index);
/* Returns the sides that have not confirmed all deliveries up to this entry. */
connection_set ledger_lagging(const struct kv *kv,
			      const Synod__Definition__Sync *sync,
			      uint64_t index);

/* Returns the last entry up to which these sides have confirmed all deliveries,
 * but at most `index`. No later change of theirs can cross those entries. */
uint64_t ledger_settled(const struct kv *kv,
			const Synod__Definition__Sync *sync,
			connection_set sides, uint64_t index);
/* Returns the last entry that sent anything to a side of the sync. */
uint64_t ledger_last_delivery(const struct kv *kv,
			      const Synod__Definition__Sync *sync);
/* Returns the connection's last Review.progress, lent by the kv. */
struct bytes ledger_review_progress(const struct kv *kv, uint32_t sync_id,
				    uint32_t connection_id);

/* Returns true if this side and another have both lost their positions since
 * the table was last verified as equal. After a takeover all sides
 * resynchronize, so one lost position is enough. */
bool ledger_do_gaps_overlap(const struct kv *kv, const struct catalog_table *t,
			    uint32_t connection_id, uint64_t takeover_index);

/* Records a review or its progress. Returns false if the command is rejected.
 */
bool ledger_review(const struct ledger_world *w,
		   const Synod__Command__Review *c);

#endif

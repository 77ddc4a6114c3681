/* The outcomes of entries that no task needs any more, for those who read a
 * row's history: without its outcome, an entry does not say what counted. An
 * archived outcome keeps no large value in the state. The oldest go beyond
 * LIMIT_OUTCOME_ARCHIVE_BYTES, or when a node is short of room.
 *
 *   "+"            u64 floor, u64 bytes; there from LEVEL_HISTORY on
 *   "+" u64 index  an outcome
 *
 * Pure. Writer: the thread that applies. Readers: any kv with a flushed state.
 */
#ifndef CLUSTER_CORE_DELIVERY_OUTCOME_ARCHIVE_H
#define CLUSTER_CORE_DELIVERY_OUTCOME_ARCHIVE_H

#include "base/kv.h"

struct outcome_archive {
	uint64_t floor; /* outcomes up to this entry may be gone */
	uint64_t bytes;
};

/* False: the cluster keeps none. */
bool outcome_archive_get(const struct kv *kv, struct outcome_archive *out);
/* An entry's outcome, archived or not; lent by the kv. Empty: it has none. */
struct bytes outcome_archive_read(const struct kv *kv, uint64_t index);

void outcome_archive_begin(const struct kv *kv, uint64_t floor);
/* In the order of the log. outcome may be lent by the kv. It does nothing
 * before outcome_archive_begin. */
void outcome_archive_add(const struct kv *kv, uint64_t index,
			 struct bytes outcome);
/* Replaces an entry's outcome, archived or not; an empty one deletes it. It
 * must not be lent by the kv. */
void outcome_archive_replace(const struct kv *kv, uint64_t index,
			     struct bytes outcome);
/* Drops the oldest ones, a few thousand at most, down to bytes_max. */
void outcome_archive_trim(const struct kv *kv, uint64_t bytes_max);
/* Drops those up to an entry, a few thousand at most. True: none is left, and
 * none will be added. */
bool outcome_archive_drop(const struct kv *kv, uint64_t upto);

#endif

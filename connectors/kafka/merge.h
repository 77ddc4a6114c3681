/* Merge: puts the records of a topic's partitions back into the order in which
 * they were written. Kafka orders only each partition, but a TRUNCATE, a change
 * of a key, and a key that moved to a new partition span several.
 *
 * The oldest of the partitions' first records is released when every partition
 * without a record has been read up to an end offset that was queried after
 * that record arrived: whatever was written before it lies below those offsets.
 *
 * Pure; one thread. Records are opaque, and stay the caller's. */
#ifndef CONNECTORS_KAFKA_MERGE_H
#define CONNECTORS_KAFKA_MERGE_H

#include "connectors/common/event/event.h"

/* Records of one Synod task are ordered by their ids, others by their times. */
struct merge_rank {
	uint64_t writer; /* digest of cluster and task; 0: it has no id */
	struct event_place place;
	int64_t time_ms;
	uint64_t tie; /* within a millisecond */
};

struct merge_item {
	void *record;
	int partition;
	int64_t next; /* the offset after it */
	size_t n_bytes;
	bool is_end; /* no record, but the end of its partition for now */
	struct merge_rank rank;
	uint64_t arrival; /* set by kafka_merge_push */
};

struct merge_lane {
	struct merge_item *items; /* those from `first` on wait */
	size_t first, n, cap, n_bytes;
	int64_t reach;  /* all offsets below it have arrived */
	int64_t end;    /* of the last kafka_merge_set_ends */
	bool is_paused; /* the caller's */
};

/* Zeroed: it has no partitions. */
struct partition_merge {
	struct merge_lane *lanes;
	int n_lanes;
	size_t n_items, n_bytes;
	uint64_t n_arrived, n_covered; /* the latter: by the ends */
};

enum merge_state {
	MERGE_READY,
	MERGE_EMPTY,
	MERGE_NEEDS_ENDS, /* call kafka_merge_set_ends */
	MERGE_WAITS,      /* for records, or for kafka_merge_reach */
	MERGE__N
};

/* id: the header synod-id, or empty. value: the record's; data may be NULL. */
struct merge_rank kafka_merge_rank_of(struct bytes id, struct bytes value,
				      int64_t time_ms);

/* The next partition, which is read from this offset. */
void kafka_merge_add_lane(struct partition_merge *m, int64_t offset);
void kafka_merge_push(struct partition_merge *m, const struct merge_item *item);
/* The partition has no further records below this offset. */
void kafka_merge_reach(struct partition_merge *m, int partition,
		       int64_t offset);
/* One a partition, open transactions included, queried after the last push. */
void kafka_merge_set_ends(struct partition_merge *m, const int64_t *ends);
/* MERGE_READY: out is the next item, which the merge no longer has. */
enum merge_state kafka_merge_pop(struct partition_merge *m,
				 struct merge_item *out);
/* Passes each record that waits to `drop`, and is zeroed afterwards. */
void kafka_merge_clear(struct partition_merge *m, void (*drop)(void *record));

#endif

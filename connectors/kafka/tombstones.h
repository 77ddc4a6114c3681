/* Decides whether a table may have missed tombstones while no task read its
 * compacted topic. Offsets that compaction has removed look like those of
 * transaction markers and aborted records, so only time can tell: a tombstone
 * stays for delete.retention.ms, and the table's mark says since when its
 * unread records were written. The client is a consumer; its thread calls. */
#ifndef CONNECTORS_KAFKA_TOMBSTONES_H
#define CONNECTORS_KAFKA_TOMBSTONES_H

#include "connectors/kafka/position.h"
#include "connectors/kafka/topic.h"

struct kafka_tombstones {
	struct kafka_client *client;
	struct kafka_topic topic; /* it is learned if it has partitions */
	int64_t started_ms;
	/* The records that waited at the start are younger. 0: no matter. */
	int64_t left_ms;
};

void kafka_tombstones_start(struct kafka_tombstones *t, struct kafka_client *c,
			    const char *topic, const struct kafka_mark *mark);
/* Updates mark->idle_ms if that is getting old, and the topic has no unread
 * records. A broker that does not answer is asked again by the next call. */
void kafka_tombstones_note_idle(struct kafka_tombstones *t,
				struct kafka_mark *mark);
/* Is called if offsets are missing between `at` and this record. Returns 1, at
 * most once, if they may have been tombstones, and otherwise 0 or an error. */
int kafka_tombstones_may_be_lost(struct kafka_tombstones *t,
				 const struct kafka_partition *at,
				 const rd_kafka_message_t *m, struct err *e);

#endif

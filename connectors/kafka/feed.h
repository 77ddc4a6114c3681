/* Feed: a topic that is being read. It holds the records that have arrived
 * until the merge releases them, and pauses partitions that are far ahead of
 * the others. On the thread of the capture. */
#ifndef CONNECTORS_KAFKA_FEED_H
#define CONNECTORS_KAFKA_FEED_H

#include "connectors/kafka/merge.h"
#include "connectors/kafka/tail.h"

struct kafka_feed {
	const char *name, *table;
	rd_kafka_t *rk; /* the consumer; borrowed */
	rd_kafka_topic_t *topic;
	struct partition_merge merge; /* one lane a partition that is started */
	/* A record has arrived whose order matters to other keys: count the
	 * partitions before it is released. */
	bool wants_count;
};

/* Starts the next partition. */
void kafka_feed_start(struct kafka_feed *f, int64_t offset,
		      rd_kafka_queue_t *queue);
/* Stops all of them, and drops what waits. */
void kafka_feed_stop(struct kafka_feed *f);
/* Takes a record of this topic, or the end of a partition. */
void kafka_feed_push(struct kafka_feed *f, rd_kafka_message_t *m);
/* *out: the next one, for the caller to destroy; NULL: none yet. The asker is
 * opened when it is first needed. */
int kafka_feed_pop(struct kafka_feed *f, struct kafka_tail *asker,
		   rd_kafka_message_t **out, struct err *e);

/* Lent by the record; empty: it has no such header. */
struct bytes kafka_feed_header(const rd_kafka_message_t *m, const char *name);

#endif

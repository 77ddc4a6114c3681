/* Tail: reads partitions from their end backward, piece by piece, until what is
 * looked for was seen. Committed records only, and all of those that were there
 * when it began: also behind somebody's open transaction, for whose end it
 * waits. One thread. */
#ifndef CONNECTORS_KAFKA_TAIL_H
#define CONNECTORS_KAFKA_TAIL_H

#include "connectors/kafka/topic.h"

/* Two consumers, as each sees its own end of a partition. The first is the one
 * to ask about topics. */
struct kafka_tail {
	struct kafka_client asker, reader;
};

/* Borrows both; is_interrupted may be NULL. */
int kafka_tail_open(struct kafka_tail *t, const struct option_source *options,
		    atomic_bool *is_interrupted, struct err *e);
void kafka_tail_close(struct kafka_tail *t); /* accepts a zeroed one */

struct kafka_search {
	const char *topic;
	int n_partitions; /* the first so many are read */
	/* Records of a piece come in their order. True: no older piece of this
	 * partition is wanted. */
	bool (*take)(void *ctx, const rd_kafka_message_t *m);
	void *ctx;
};
int kafka_tail_search(struct kafka_tail *t, const struct kafka_search *s,
		      struct err *e);

/* For each of the first n partitions the offset of RD_KAFKA_OFFSET_BEGINNING or
 * _END, as this consumer sees it. */
int kafka_offsets(struct kafka_client *c, const struct kafka_topic *topic,
		  int64_t which, int64_t *out, struct err *e);

#endif

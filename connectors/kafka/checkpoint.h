/* Checkpoint: how far a task has written, as a record of a compacted topic that
 * all tasks share. Its key is CLUSTER/TASK/EPOCH: so compaction cannot put what
 * an older owner writes late in the place of a newer one's. A record with the
 * key CLUSTER/TASK/topic/NAME says that the task has written to that topic.
 * One thread. */
#ifndef CONNECTORS_KAFKA_CHECKPOINT_H
#define CONNECTORS_KAFKA_CHECKPOINT_H

#include "base/map.h"
#include "connectors/kafka/producer.h"
#include "connectors/kafka/tail.h"

/* Records of older owners that one reading notes, for them to be removed. */
enum { KAFKA_EPOCHS_MAX = 16 };

struct kafka_checkpoint {
	uint64_t epoch; /* 0: there is none */
	uint64_t index;
	/* Of a group that is not whole yet: the last message that is there. */
	struct event_place sent;
	/* Not 0: messages may stand behind it that were sent without a
	 * transaction, none of them before this time, to partitions whose
	 * numbers had this digest. */
	uint64_t loose_ms, layout;
	/* Tables up to this id have had their topics, while the options that
	 * name those had this digest. */
	uint64_t table_id, naming;
	uint64_t ids; /* a digest of the IDs of those topics, or 0 */
	/* With loose_ms: the topics, other than those of the tables, that such
	 * messages may be in. Names separated by commas; borrowed. */
	struct bytes topics;
};

/* The records of one task. */
struct kafka_records {
	const char *topic, *cluster;
	uint32_t task_id;
	/* -- of kafka_checkpoint_read -- */
	struct kafka_checkpoint newest;
	uint64_t epochs[KAFKA_EPOCHS_MAX];
	size_t n_epochs;
	struct value_buf topics; /* what newest.topics points to */
};
void kafka_records_clear(struct kafka_records *l);

/* Makes the topic where it is missing. ERR_INVALID: it would forget. */
int kafka_checkpoint_provide(struct kafka_client *c, struct kafka_topic *t,
			     struct err *e);
/* Only that error, of a topic that has been learned. */
int kafka_checkpoint_fits(const struct kafka_topic *t, struct err *e);
/* ERR_FORMAT: a record of this task cannot be read. */
int kafka_checkpoint_read(struct kafka_tail *tail, struct kafka_records *l,
			  struct err *e);
int kafka_checkpoint_send(struct kafka_producer *p,
			  const struct kafka_records *l,
			  const struct kafka_checkpoint *c, struct err *e);
/* Removes the records that were read, save that of this epoch. */
int kafka_checkpoint_sweep(struct kafka_producer *p, struct kafka_records *l,
			   uint64_t kept_epoch, struct err *e);

/* The task has written to a topic. A number that is unknown is 0. */
struct kafka_topic_record {
	uint64_t id;       /* of the topic (topic_id.h) */
	uint64_t table_id; /* as in event_lost_topic */
};
int kafka_checkpoint_send_topic(struct kafka_producer *p,
				const struct kafka_records *l, const char *name,
				struct kafka_topic_record record,
				struct err *e);
/* Adds those records to the map, by the names of their topics. It reads the
 * whole checkpoint topic. */
int kafka_checkpoint_read_topics(struct kafka_tail *tail,
				 const struct kafka_records *l,
				 struct map *names, struct err *e);
/* Removes the records of these topics. */
int kafka_checkpoint_sweep_topics(struct kafka_producer *p,
				  const struct kafka_records *l,
				  const struct map *names, struct err *e);

/* Of a record's value; all but the epoch. False: it is none. Pure. */
bool kafka_checkpoint_parse(struct bytes value, struct kafka_checkpoint *out);

#endif

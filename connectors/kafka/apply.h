/* What the files of the target share: apply_open.c takes the task over,
 * apply_topics.c provides the topics, apply_recreated.c notices those that were
 * replaced, and apply.c writes.
 *
 * Nothing is ever aborted, and no transaction stays open between two calls,
 * which would hold up each reader of the topics. What a call has sent of a
 * group that is not whole is committed with the place of its last message, and
 * passed over when it comes again. */
#ifndef CONNECTORS_KAFKA_APPLY_H
#define CONNECTORS_KAFKA_APPLY_H

#include "base/map.h"
#include "connectors/common/avro/serializer.h"
#include "connectors/common/event/meta.h"
#include "connectors/kafka/checkpoint.h"

/* Transactional ids of a task, used in turn. A broker refuses the next
 * transaction of an id while it writes the markers of the last. Each owner has
 * to fence all that any release has used: the number can only rise. */
enum { KAFKA_IDS = 2 };

/* Topics that are open besides those of the tables. At this limit the task
 * commits, closes them all, and continues. */
enum { KAFKA_OPEN_TOPICS_MAX = 1000 };

/* A topic that the task writes to. */
struct kafka_output {
	char *name;
	struct kafka_topic topic;
	/* The table that an error of the topic is about, or NULL. */
	const struct connector_table *table;
	/* By partition: our last message there, if it may follow the
	 * checkpoint. */
	struct event_place *ends;
	/* See topic_id.h. It is 0 if it is unknown, or no table writes here. */
	uint64_t id;
	uint32_t table_id; /* as in event_lost_topic */
	/* It needs a record in the checkpoint topic; that was sent. */
	bool is_written, is_recorded;

	/* -- of a topic that was first seen in a message -- */
	bool is_listed;  /* in kafka_checkpoint.topics */
	int64_t used_ms; /* apply_handle.stored_ms at its last message */
};

struct apply_handle {
	struct apply_setup setup;
	struct option_source options;
	atomic_bool is_interrupted; /* for librdkafka's waits */
	struct wait_bell bell;      /* for the producers' */
	bool is_quick;
	struct event_maker *maker;
	struct event_meta *meta;   /* NULL: its topics are off */
	struct registry *registry; /* these two are NULL without Avro */
	struct serializer *serializer;
	struct arena arena; /* of one row */

	/* The checkpoint topic, those of the tables up to n_fixed, and then the
	 * others. */
	struct kafka_output *outputs;
	size_t n_outputs, n_fixed, outputs_cap, last_output;
	struct map *output_index; /* by name */
	struct value_buf listed;  /* what at.topics points to */
	struct map *recorded;     /* of kafka_checkpoint_read_topics, or NULL */
	struct kafka_tail tail;   /* open only within a call that needs it */
	struct event_place last_end; /* the highest that was read back */
	uint64_t layout;
	struct kafka_broker id_broker; /* is asked for the IDs of the topics */
	int64_t watched_ms;            /* when it last was */

	struct kafka_producer producers[KAFKA_IDS]; /* quick: the first */
	size_t turn;
	bool is_connected;
	struct kafka_records records;
	struct kafka_checkpoint at;
	/* Quick: the index of the last checkpoint that was sent, and when. */
	uint64_t stored_index;
	int64_t stored_ms;
};

/* Ends what the handle had under way, takes the task over, and learns what is
 * there. ERR_FENCED. */
int kafka_apply_connect(struct apply_handle *h, struct err *e);
/* Into h->at, by h->tail. ERR_FENCED. ERR_INVALID: it was deleted. */
int kafka_apply_read_checkpoint(struct apply_handle *h, struct err *e);
/* A digest of the options that name the tables' topics. */
uint64_t kafka_apply_naming(const struct apply_handle *h);
/* False: it is not a message of this task. */
bool kafka_apply_place_of(const struct apply_handle *h,
			  const rd_kafka_message_t *m, struct event_place *out);

/* -- apply_topics.c -------------------------------------------------------- */
int kafka_outputs_init(struct apply_handle *h, struct err *e);
void kafka_outputs_clear(struct apply_handle *h);
/* These three are steps of kafka_apply_connect. The first creates the missing
 * topics of the tables and closes all others. The second opens those that the
 * checkpoint lists. If the checkpoint was lost, the third opens each topic of
 * the cluster that has a message of this task among its newest. */
int kafka_outputs_provide(struct apply_handle *h, struct err *e);
int kafka_outputs_adopt_listed(struct apply_handle *h, struct err *e);
int kafka_outputs_adopt_written(struct apply_handle *h, struct err *e);
/* The index in h->outputs of a topic, which is opened or created if necessary.
 * ERR_INVALID, ERR_PERMISSION: it cannot be used, and the handle still can.
 * ERR_SCHEMA: the task has written to it, and it was deleted. */
int kafka_outputs_find(struct apply_handle *h, const char *name, size_t *out,
		       struct err *e);
/* 1: an earlier session has written to the topic, and *out is its record. The
 * open transaction must have no record in the checkpoint topic yet, or reading
 * that topic would wait for it. */
int kafka_outputs_find_record(struct apply_handle *h, const char *name,
			      struct kafka_topic_record *out, struct err *e);
bool kafka_outputs_are_full(const struct apply_handle *h);
/* Add a topic to the list in h->at; remove the idle ones, or all. Remove topics
 * only when h->at covers all messages that were sent. */
void kafka_outputs_list(struct apply_handle *h, struct kafka_output *o);
void kafka_outputs_unlist(struct apply_handle *h, bool is_all);
/* Sends the record of each topic that was written and has none yet. */
int kafka_outputs_record(struct apply_handle *h, struct kafka_producer *p,
			 struct err *e);
/* Says which table an error of this topic is about; returns code. */
int kafka_apply_blame(const struct apply_handle *h, const char *topic, int code,
		      struct err *e);

/* -- apply_recreated.c ----------------------------------------------------- */
/* These raise a notice if a topic was created again since the task wrote to it.
 * The first is a step of kafka_apply_connect. The second is called before a
 * table first writes to a topic that is not its own. */
int kafka_recreated_check_fixed(struct apply_handle *h, struct err *e);
int kafka_recreated_check_routed(struct apply_handle *h, struct kafka_output *o,
				 struct err *e);
/* Checks all open topics if that is due. No transaction may be open. 1: a
 * checkpoint must be stored. After an error, the handle must connect again. */
int kafka_recreated_watch(struct apply_handle *h, struct err *e);

#endif

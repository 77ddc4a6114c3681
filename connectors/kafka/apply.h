/* What the two halves of the target share: apply_open.c takes the task over,
 * apply.c writes.
 *
 * Nothing is ever aborted, and no transaction stays open between two calls,
 * which would hold up each reader of the topics. What a call has sent of a
 * group that is not whole is committed with the place of its last message, and
 * passed over when it comes again. */
#ifndef CONNECTORS_KAFKA_APPLY_H
#define CONNECTORS_KAFKA_APPLY_H

#include "connectors/kafka/checkpoint.h"

/* Transactional ids of a task, used in turn. A broker refuses the next
 * transaction of an id while it writes the markers of the last, and librdkafka
 * 2.0 then rests for 20 ms. Each owner has to fence all that any release has
 * used: the number can only rise. */
enum { KAFKA_IDS = 2 };

struct kafka_route {
	uint32_t table_id;
	size_t topic;
};

struct apply_handle {
	struct apply_setup setup;
	struct option_source options;
	atomic_bool is_interrupted;
	bool is_quick;
	struct event_maker *maker;
	struct arena arena; /* of one row */

	struct kafka_topic *topics; /* the first has the checkpoints */
	size_t n_topics;
	struct kafka_route *routes; /* one a table, by id */
	/* For each topic, by partition: our last message there, where some may
	 * stand behind the checkpoint. */
	struct event_place **ends;
	uint64_t ends_index; /* the highest of those that were read back */
	uint64_t layout;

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
/* Says which table an error of this topic is about; returns code. */
int kafka_apply_blame(const struct apply_handle *h, const char *topic, int code,
		      struct err *e);

#endif

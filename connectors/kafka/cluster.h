/* The brokers as a producer sees them: the leader of each partition, a
 * connection to it, and the rules for retrying a request. librdkafka supplies
 * the metadata. One thread. */
#ifndef CONNECTORS_KAFKA_CLUSTER_H
#define CONNECTORS_KAFKA_CLUSTER_H

#include "base/map.h"
#include "connectors/kafka/broker.h"
#include "connectors/kafka/topic.h"

/* Returned by an attempt that failed and can be repeated; e has the error. */
enum { KAFKA_RETRY = 1 };

/* A partition that is written. It lives as long as the cluster. */
struct kafka_destination {
	const char *topic; /* the same pointer for all partitions of a topic */
	int32_t partition;
	struct kafka_node *leader; /* valid for one generation */
	uint64_t generation;

	/* -- for the producer -- */
	int32_t sequence;              /* of the next record */
	uint64_t transaction;          /* the last one to which it was added */
	bool is_acknowledged;          /* some batch was */
	bool is_blocked;               /* its first batch is in flight */
	struct kafka_pending *open;    /* the batch that takes its messages */
	struct kafka_pending *sending; /* while a request is written */
};

struct kafka_cluster {
	/* -- set before it is opened -- */
	struct kafka_client client;
	const struct wait_bell *bell; /* may be NULL */

	/* No new connection and no retry, and little time for a response. */
	bool is_closing;
	int64_t progress_ms; /* retries end CONNECTOR_CALL_MS after it */
	/* The topic that the last error was about, or "". */
	char failed_topic[KAFKA_TOPIC_NAME_MAX + 1];
	bool is_topic_missing;

	struct kafka_node *nodes;
	struct map *topics; /* by name */
	struct kafka_layout *last_topic;
	uint64_t generation;
	unsigned n_lookups;
};

int kafka_cluster_open(struct kafka_cluster *c, struct err *e);
void kafka_cluster_close(struct kafka_cluster *c); /* accepts any state */

struct kafka_destination *kafka_cluster_destination(struct kafka_cluster *c,
						    const char *topic,
						    int32_t partition);
/* Appends the array of topics, each with its array of partitions, that several
 * requests have. put_fields, if set, appends what follows a partition's number.
 * Reorders the list. */
void kafka_cluster_put_partitions(
	struct value_buf *body, struct kafka_destination **list, size_t n,
	void (*put_fields)(struct value_buf *, struct kafka_destination *));

/* Any broker of the metadata; the caller counts `turn` up. False: none. */
bool kafka_choose_broker(const struct rd_kafka_metadata *m, unsigned turn,
			 struct kafka_address *out);
/* Whether a request can be repeated after this error code of a broker. */
bool kafka_is_retriable(int64_t code);

/* The functions below may return KAFKA_RETRY. */

/* The open connection to the partition's leader. It stays the same until
 * kafka_cluster_reset. */
int kafka_cluster_leader(struct kafka_cluster *c, struct kafka_destination *d,
			 struct kafka_broker **out, struct err *e);
/* Opens a separate connection: to any broker if `at` is NULL. */
int kafka_cluster_connect(struct kafka_cluster *c,
			  const struct kafka_address *at,
			  struct kafka_broker *out, struct err *e);
/* Closes the connections to the leaders, and forgets who they are. */
void kafka_cluster_reset(struct kafka_cluster *c);

/* These two classify the result of a function of broker.h, and a broker's error
 * code. `what` is the topic if is_topic is set, and else what has failed. */
int kafka_cluster_transport(int rc);
int kafka_cluster_refusal(struct kafka_cluster *c, int64_t code,
			  const char *what, bool is_topic, struct err *e);

/* Calls attempt, with growing pauses, for as long as it returns KAFKA_RETRY and
 * time is left. Never returns KAFKA_RETRY. */
int kafka_cluster_retry(struct kafka_cluster *c,
			int (*attempt)(void *ctx, struct err *e), void *ctx,
			struct err *e);

#endif

/* Kafka 2.8 and later give each topic a random ID, which tells it from an
 * earlier topic of the same name. librdkafka 2.0 does not expose it, so we send
 * the Metadata request ourselves. One thread. */
#ifndef CONNECTORS_KAFKA_TOPIC_ID_H
#define CONNECTORS_KAFKA_TOPIC_ID_H

#include "connectors/kafka/cluster.h"

struct kafka_topic_id {
	const char *name;
	/* A digest of the ID. 0: the broker has no IDs, or no such topic. */
	uint64_t id;
};

struct kafka_id_request {
	struct kafka_cluster *cluster;
	/* It is connected to any broker if necessary. The caller closes it. */
	struct kafka_broker *broker;
	struct kafka_topic_id *topics; /* their IDs are 0 to begin with */
	size_t n;
};
/* Fills in the IDs. It makes one attempt, for kafka_cluster_retry. */
int kafka_topic_ids_ask(void *request, struct err *e);

/* Fills in those that a response to Metadata version 10 has. False: the
 * response is malformed. Pure. */
bool kafka_topic_ids_parse(struct value_reader *r,
			   struct kafka_topic_id *topics, size_t n);

#endif

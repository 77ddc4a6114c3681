/* A producer's requests to its transaction coordinator. Each function makes one
 * attempt, for kafka_cluster_retry, and is safe to repeat. One thread. */
#ifndef CONNECTORS_KAFKA_COORDINATOR_H
#define CONNECTORS_KAFKA_COORDINATOR_H

#include "connectors/kafka/batch.h"
#include "connectors/kafka/cluster.h"

struct kafka_coordinator {
	/* -- set by the owner -- */
	struct kafka_cluster *cluster;
	char *transactional_id; /* NULL: the producer is only idempotent */

	struct kafka_identity identity;
	struct kafka_broker broker; /* the owner closes it */
};

/* Gets an identity. That fences earlier producers with the same transactional
 * ID, and ends their open transaction. */
int kafka_coordinator_init(struct kafka_coordinator *c, struct err *e);
/* Adds partitions to the transaction, which begins if it has none yet. Reorders
 * the list. */
int kafka_coordinator_add(struct kafka_coordinator *c,
			  struct kafka_destination **list, size_t n,
			  struct err *e);
int kafka_coordinator_commit(struct kafka_coordinator *c, struct err *e);

#endif

/* Publishes a source's offsets to a consumer group, so that Kafka's own tools
 * show its lag. Synod never reads them, so a failure does not affect capture.
 * The caller never waits for a broker: each request gets a thread.
 *
 * It does not use librdkafka's AlterConsumerGroupOffsets, which can abort the
 * process after the group's coordinator was unreachable. One thread. */
#ifndef CONNECTORS_KAFKA_GROUP_H
#define CONNECTORS_KAFKA_GROUP_H

#include "base/thread.h"
#include "connectors/kafka/broker.h"
#include "connectors/kafka/client.h"

enum { KAFKA_GROUP_NAME_BYTES = 256 };

/* It must stay where it was opened. */
struct kafka_group {
	char name[KAFKA_GROUP_NAME_BYTES]; /* "": nothing is published */
	struct kafka_client *client; /* the thread uses only rk and login */
	struct wait_bell bell;
	struct thread thread;
	atomic_bool has_ended;
	int64_t sent_ms;
	rd_kafka_resp_err_t reported;

	/* -- the thread's, while it runs -- */
	rd_kafka_topic_partition_list_t *offsets;
	struct kafka_broker coordinator;
	unsigned n_lookups;
	rd_kafka_resp_err_t result;
};

/* Borrows the client, which must be open. */
int kafka_group_open(struct kafka_group *g, struct kafka_client *c,
		     struct err *e);
void kafka_group_close(struct kafka_group *g); /* accepts a zeroed one */

/* Whether it is time for kafka_group_publish. Reports a new reason why the last
 * request was rejected as an event. */
bool kafka_group_is_due(struct kafka_group *g, bool has_changed,
			const struct capture_callbacks *callbacks);
/* Adds a partition to the list, or lowers its offset there. */
void kafka_group_add_offset(rd_kafka_topic_partition_list_t *offsets,
			    const char *topic, int partition, int64_t offset);
/* Takes the list. */
void kafka_group_publish(struct kafka_group *g,
			 rd_kafka_topic_partition_list_t *offsets);

#endif

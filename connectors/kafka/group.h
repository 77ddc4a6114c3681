/* Publishes a source's offsets to a consumer group, so that Kafka's own tools
 * show its lag. Synod never reads them, so a failure does not affect capture.
 * Nothing here waits for a broker. One thread. */
#ifndef CONNECTORS_KAFKA_GROUP_H
#define CONNECTORS_KAFKA_GROUP_H

#include "connectors/kafka/client.h"

enum { KAFKA_GROUP_NAME_BYTES = 256 };

struct kafka_group {
	char name[KAFKA_GROUP_NAME_BYTES]; /* "": nothing is published */
	rd_kafka_t *rk;
	rd_kafka_queue_t *results;
	bool is_pending;
	int64_t sent_ms;
	rd_kafka_resp_err_t last_error;
};

/* Borrows the client, which must be open. */
void kafka_group_open(struct kafka_group *g, const struct kafka_client *c);
void kafka_group_close(struct kafka_group *g); /* accepts a zeroed one */

/* Whether it is time for kafka_group_publish. Reports a new reason why the last
 * request was rejected as an event. */
bool kafka_group_is_due(struct kafka_group *g, bool has_changed,
			const struct capture_desk *desk);
/* Adds a partition to the list, or lowers its offset there. */
void kafka_group_add_offset(rd_kafka_topic_partition_list_t *offsets,
			    const char *topic, int partition, int64_t offset);
void kafka_group_publish(struct kafka_group *g,
			 const rd_kafka_topic_partition_list_t *offsets);

#endif

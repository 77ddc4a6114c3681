/* Topic: what the brokers know of one, and how one is made. The client is a
 * consumer; its thread calls. */
#ifndef CONNECTORS_KAFKA_TOPIC_H
#define CONNECTORS_KAFKA_TOPIC_H

#include "connectors/kafka/creation.h"

enum { KAFKA_TOPIC_NAME_MAX = 249 };
/* Before compression, whatever a topic allows. */
enum { KAFKA_MESSAGE_BYTES_MAX = 64 << 20 };

struct kafka_topic {
	const char *name; /* borrowed */
	int n_partitions; /* 0: there is no such topic */
	int32_t broker;   /* one that was alive when they were counted */
	/* Of kafka_topic_learn. */
	size_t bytes_max; /* of a batch of messages */
	bool is_compacted;
	int64_t tombstone_ms; /* so long compaction leaves one */
	bool is_expiring;
	/* How far a message's timestamp may be from the present; 0: any. */
	int64_t past_ms_max, future_ms_max;
	bool is_broker_time; /* the broker replaces the timestamp */
	bool is_secret; /* these are not told, and Kafka's defaults are taken */
};

bool kafka_topic_is_name(const char *name);
/* ERR_INVALID, for a name that is none. */
int kafka_topic_misnamed(const char *name, struct err *e);
/* Sets n_partitions. */
int kafka_topic_count(struct kafka_client *c, struct kafka_topic *t,
		      struct err *e);
/* Likewise, and makes one that is missing. settings: NULL, or its own, and then
 * it has one partition. */
int kafka_topic_provide(struct kafka_client *c, struct kafka_topic *t,
			const struct kafka_setting *settings, struct err *e);
/* Only asks for one that is missing, with the options' settings. */
int kafka_topic_order(struct kafka_client *c, const char *name, struct err *e);
/* Would the brokers make it? */
int kafka_topic_try(struct kafka_client *c, const char *name, struct err *e);
/* Would they accept these settings for it? */
int kafka_topic_try_settings(struct kafka_client *c, const char *name,
			     const struct kafka_creation *how, struct err *e);
/* Settings of one that was counted. */
int kafka_topic_learn(struct kafka_client *c, struct kafka_topic *t,
		      struct err *e);

/* How the brokers would create their topic for transactions. The numbers are 0
 * if it exists, or if the brokers do not reveal them. */
struct kafka_transaction_log {
	bool is_missing; /* for certain */
	long n_brokers, n_replicas, min_in_sync;
};
struct kafka_transaction_log
kafka_topic_transaction_log(struct kafka_client *c);

/* ERR_DATA: the topic would refuse a message with this timestamp now. */
int kafka_topic_takes_time(const struct kafka_topic *t, int64_t time_ms,
			   struct err *e);

/* ERR_PERMISSION. right: as Kafka's tools call it, "Write". */
int kafka_topic_denied(const char *name, const char *right, struct err *e);

/* As Java's client has them. Pure. */
uint32_t kafka_murmur2(struct bytes key);
int kafka_partition_of_hash(uint32_t hash, int n_partitions);
int kafka_partition_of(struct bytes key, int n_partitions);

#endif

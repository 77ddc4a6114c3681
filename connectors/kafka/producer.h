/* Writes messages to Kafka, with transactions or only idempotently. It speaks
 * the protocol itself; docs/internals/design/kafka-producer.md gives the
 * reason.
 *
 * It has no thread, so messages leave only within its calls. It retries what is
 * safe to retry. After an error it can only be closed, and its transaction is
 * never committed. One thread. */
#ifndef CONNECTORS_KAFKA_PRODUCER_H
#define CONNECTORS_KAFKA_PRODUCER_H

#include "connectors/kafka/coordinator.h"

/* It must stay where it was opened. */
struct kafka_producer {
	struct kafka_cluster cluster;
	struct kafka_coordinator coordinator;
	enum kafka_codec codec;
	/* The batches that are not acknowledged, oldest first. */
	struct kafka_pending *first, **end;
	size_t open_bytes;    /* of those that still take messages */
	uint64_t transaction; /* the number of the current or next one */
	bool has_begun;       /* the coordinator knows of it */
	int64_t begun_ms;
	bool is_draining;
};

/* All is borrowed until the producer is closed, except for the ID. */
struct kafka_producer_spec {
	const struct option_source *options;
	/* To interrupt the producer, set one and ring the other. May be NULL.
	 */
	atomic_bool *is_interrupted;
	const struct wait_bell *bell;
	/* The transactional ID, or NULL. Opening fences earlier producers with
	 * this ID, and ends their open transaction. */
	const char *id;
};

int kafka_producer_open(struct kafka_producer *p,
			const struct kafka_producer_spec *spec, struct err *e);
/* Discards what was not sent. Accepts any state, and a zeroed one. */
void kafka_producer_close(struct kafka_producer *p);

/* Copies the message, and waits while too much is unacknowledged. bytes_max is
 * the topic's max.message.bytes, or 0 for Kafka's default. ERR_DATA, here and
 * below: a broker has rejected the content of some message. */
int kafka_producer_send(struct kafka_producer *p, const struct event_message *m,
			int partition, size_t bytes_max, struct err *e);
/* Waits until the brokers have all messages. */
int kafka_producer_drain(struct kafka_producer *p, struct err *e);
/* Likewise, and commits the transaction if there is one. */
int kafka_producer_commit(struct kafka_producer *p, struct err *e);
/* Whether the transaction has been open for so long that it should be committed
 * now. The brokers abort one that takes too long, and then its retry too. */
bool kafka_producer_is_overdue(const struct kafka_producer *p);
/* Before closing: tries to drain for a moment, even after an interrupt. */
void kafka_producer_finish(struct kafka_producer *p);

#endif

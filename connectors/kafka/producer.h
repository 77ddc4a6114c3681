/* Producer: sends messages, in transactions or without, and learns what became
 * of them. Behind an error it can only be closed. One thread. */
#ifndef CONNECTORS_KAFKA_PRODUCER_H
#define CONNECTORS_KAFKA_PRODUCER_H

#include "connectors/event/event.h"
#include "connectors/kafka/topic.h"

/* The smallest and the largest max.message.bytes of some topics; 0: none. */
struct kafka_sizes {
	size_t least, most;
};
void kafka_sizes_add(struct kafka_sizes *s, size_t bytes_max);

struct kafka_producer {
	struct kafka_client client; /* the first member */
	struct kafka_sizes sizes;
	rd_kafka_topic_t **handles; /* NULL until their first message */
	size_t n_handles;
	bool has_transactions, has_begun;
	int64_t heard_ms; /* of the last report */
	/* The first message that was not delivered: why, and its topic. */
	rd_kafka_resp_err_t failure;
	char failed_topic[KAFKA_TOPIC_NAME_MAX + 1];
};

/* All is borrowed until the producer is closed. */
struct kafka_producer_spec {
	const struct option_source *options;
	atomic_bool *is_interrupted; /* or NULL */
	struct kafka_sizes sizes;    /* of the topics that it is for */
	/* NULL: no transactions. Else whoever had this id is fenced, and what
	 * he has open ends, before the producer is open. */
	const char *id;
};

int kafka_producer_open(struct kafka_producer *p,
			const struct kafka_producer_spec *spec, struct err *e);
/* What is not sent yet is dropped. Accepts any state, and a zeroed one. */
void kafka_producer_close(struct kafka_producer *p);

/* False: it must be opened again before it can write to such topics. */
bool kafka_producer_fits(const struct kafka_producer *p,
			 const struct kafka_sizes *sizes);

/* Copies it, and waits while too much is under way. topic: a small number that
 * the caller uses for m->topic, and for no other, while the producer is open.
 * ERR_DATA, here and below: a broker has refused some message as it is. */
int kafka_producer_send(struct kafka_producer *p, size_t topic, int partition,
			const struct event_message *m, struct err *e);
/* Until the brokers have all that was sent. */
int kafka_producer_drain(struct kafka_producer *p, struct err *e);
/* Likewise, and commits it. */
int kafka_producer_commit(struct kafka_producer *p, struct err *e);

/* What it takes at most in a batch of its own. Pure. */
size_t kafka_message_bytes(const struct event_message *m);

#endif

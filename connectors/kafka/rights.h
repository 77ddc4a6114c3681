/* Rights: whether the brokers would let us do what a task does. Few users may
 * read the list of ACLs, so each right is tried, in a way that leaves nothing
 * in a topic. One thread. */
#ifndef CONNECTORS_KAFKA_RIGHTS_H
#define CONNECTORS_KAFKA_RIGHTS_H

#include "connectors/kafka/topic.h"

struct kafka_trial {
	const char *topic; /* it exists, and no other trial has it */
	/* -- of the last call -- */
	bool is_answered;
	rd_kafka_resp_err_t answer;
};

static inline bool kafka_trial_is_denied(const struct kafka_trial *t)
{
	return t->answer == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED;
}

/* The first trial is that of the topic of checkpoints. */
int kafka_rights_write(const struct option_source *options,
		       struct kafka_trial *trials, size_t n, struct err *e);
int kafka_rights_read(const struct option_source *options,
		      struct kafka_trial *trials, size_t n, struct err *e);
/* Takes a transactional id that begins as those of the cluster's tasks do. */
int kafka_rights_transact(const struct option_source *options,
			  const char *cluster, struct err *e);

#endif

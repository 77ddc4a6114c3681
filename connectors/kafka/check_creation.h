/* What a plan says of topic_config and topic_groups. One thread. */
#ifndef CONNECTORS_KAFKA_CHECK_CREATION_H
#define CONNECTORS_KAFKA_CHECK_CREATION_H

#include "connectors/kafka/topic.h"

/* Asks the brokers whether they accept each group's settings, and lists the
 * topics of the tables that get them. The client is a consumer. */
int kafka_check_creation(struct kafka_client *c,
			 const struct event_maker *maker, size_t n_tables,
			 struct connector_findings *out, struct err *e);
/* Of a table's topic that exists and has been learned. */
void kafka_check_cleanup(const struct option_source *options,
			 const struct kafka_topic *t, const char *table,
			 struct connector_findings *out);

/* A table, which has the given index in the maker. */
struct kafka_fit {
	const struct option_source *options;
	const struct event_maker *maker;
	size_t index;
	const char *table;
	struct connector_findings *out;
};

/* Does its topic accept its messages? The topic is missing, or learned. */
void kafka_check_fit(const struct kafka_fit *f,
		     const struct kafka_topic *found);
/* Do the topics that its rows name suit it, if it is an outbox table? */
void kafka_check_outbox(const struct kafka_fit *f);
void kafka_check_schema_topic(const struct option_source *options,
			      const char *name, struct connector_findings *out);

#endif

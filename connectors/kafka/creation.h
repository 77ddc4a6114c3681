/* Creation: the settings with which Synod creates a topic, as Kafka Connect's
 * topic.creation options choose them. Pure; any thread. */
#ifndef CONNECTORS_KAFKA_CREATION_H
#define CONNECTORS_KAFKA_CREATION_H

#include "connectors/kafka/client.h"

enum { KAFKA_PARTITIONS_MAX = 100000, KAFKA_REPLICAS_MAX = 100 };

extern const struct connector_option kafka_config_keys[], kafka_group_keys[];

/* clang-format off */
#define KAFKA_CREATION_OPTIONS \
	{.name = "topic_config", .form = "{NAME: VALUE}", \
	 .doc = "Configuration of the topics that Synod creates, such as " \
		"cleanup.policy and retention.ms. It does not change a topic " \
		"that exists.", \
	 .is_tree = true, .below = kafka_config_keys, .level = 4}, \
	{.name = "topic_groups", .form = "[{...}] | {...}", \
	 .doc = "Other settings for some of the topics that Synod creates. " \
		"The first group that matches a topic applies.", \
	 .is_tree = true, .below = kafka_group_keys, .level = 4}
/* clang-format on */

struct kafka_creation {
	int n_partitions, n_replicas; /* -1: the brokers' default */
	const struct kafka_setting *settings;
	size_t group; /* from 1; 0: none */
};

/* The settings for a topic of this name, in the arena. ERR_INVALID: a group has
 * a bad pattern. */
int kafka_creation_of_topic(const struct option_source *options,
			    const char *name, struct arena *arena,
			    struct kafka_creation *out, struct err *e);
/* Those of a group, or with 0 those of topics in no group. False: there are
 * fewer groups. */
bool kafka_creation_of_group(const struct option_source *options, size_t group,
			     struct arena *arena, struct kafka_creation *out);

#endif

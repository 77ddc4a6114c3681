#include "connectors/kafka/creation.h"

#include <stdlib.h>

#include "connectors/common/event/nested.h"

const struct connector_option kafka_config_keys[] = {
	{.name = "*", .doc = "A topic-level setting of Kafka, and its value."},
	{.name = NULL},
};

const struct connector_option kafka_group_keys[] = {
	{.name = "match",
	 .form = "REGEX",
	 .doc = "Topics in the group. The default is all topics."},
	{.name = "exclude",
	 .form = "REGEX",
	 .doc = "Topics that are not in the group although they match."},
	{.name = "partitions",
	 .doc = "Number of partitions. The default is the connection's.",
	 .is_number = true,
	 .max = KAFKA_PARTITIONS_MAX},
	{.name = "replicas",
	 .doc = "Replication factor. The default is the connection's.",
	 .is_number = true,
	 .max = KAFKA_REPLICAS_MAX},
	{.name = "config",
	 .form = "{NAME: VALUE}",
	 .doc = "Configuration of the group's topics. "
		"It replaces topic_config as a whole.",
	 .below = kafka_config_keys},
	{.name = NULL},
};

static int number_of(const struct option_source *options,
		     const struct connector_tree *group, const char *name)
{
	const char *text = nested_text(group, name, NULL);

	return text ? (int)strtol(text, NULL, 10)
		    : kafka_option_number(options, name, -1);
}

bool kafka_creation_of_group(const struct option_source *options, size_t group,
			     struct arena *arena, struct kafka_creation *out)
{
	const struct connector_tree *g =
		group ? nested_option(options, "topic_groups", arena) : NULL;

	for (size_t i = 1; g && i < group; i++)
		g = g->next;
	if (group && !g)
		return false;
	const struct connector_tree *config =
		g ? connector_tree_at(g, "config")
		  : nested_option(options, "topic_config", arena);
	struct kafka_setting *s =
		arena_zero(arena, connector_tree_count(config) + 1, sizeof *s);

	*out = (struct kafka_creation){number_of(options, g, "partitions"),
				       number_of(options, g, "replicas"), s,
				       group};
	for (config = config ? config->first : NULL; config;
	     config = config->next)
		*s++ = (struct kafka_setting){config->name, config->text};
	return true;
}

static int is_member(const struct connector_tree *group, const char *name,
		     struct arena *arena, struct err *e)
{
	const struct pattern *match, *exclude;

	if (nested_pattern(group, "match", arena, &match, e) ||
	    nested_pattern(group, "exclude", arena, &exclude, e))
		return ERR_INVALID;
	const int rc = match ? pattern_matches(match, name, e) : 1;
	if (rc != 1 || !exclude)
		return rc;
	const int is_excluded = pattern_matches(exclude, name, e);
	return is_excluded < 0 ? is_excluded : !is_excluded;
}

int kafka_creation_of_topic(const struct option_source *options,
			    const char *name, struct arena *arena,
			    struct kafka_creation *out, struct err *e)
{
	size_t found = 0, n = 1;

	/* All groups are compiled, so that any topic reveals a bad one. */
	for (const struct connector_tree *g =
		     nested_option(options, "topic_groups", arena);
	     g; g = g->next, n++) {
		struct err why = {0};
		const int rc = is_member(g, name, arena, &why);

		if (rc < 0)
			return err_set(e, ERR_INVALID,
				       "option topic_groups, entry %zu: %s", n,
				       why.text);
		if (rc && !found)
			found = n;
	}
	kafka_creation_of_group(options, found, arena, out);
	return 0;
}

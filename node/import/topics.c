/* Topic names, message keys, metadata topics and the settings of new topics. */
#include <string.h>

#include "connectors/common/event/pattern.h"
#include "node/import/translation.h"

static void name_topics(struct import_translation *t)
{
	struct import_option *prefix = import_get(t, "topic.prefix");
	struct import_option *delimiter = import_get(t, "topic.delimiter");
	const char *d = delimiter ? delimiter->value : ".";

	if (prefix)
		import_put(t, prefix, t->kafka, "prefix", prefix->value);
	import_require(t, t->kafka, "prefix", "topic.prefix");
	if (delimiter)
		import_put(
			t, delimiter, t->kafka, "topic",
			import_format(t, "{prefix}%s{schema}%s{table}", d, d));
}

static void add_transactions(struct import_translation *t,
			     const char *delimiter)
{
	static const struct import_rule rules[] = {
		{SWITCH("provide.transaction.metadata", "transaction_events")},
		{IGNORE("topic.transaction transaction.topic",
			"provide.transaction.metadata is off")},
		{0},
	};
	struct import_option *name = import_get(t, "topic.transaction");
	struct import_option *old = import_get(t, "transaction.topic");
	const char *variable =
		old ? strstr(old->value, "${database.server.name}") : NULL;

	if (t->type == SOURCE_MONGODB ||
	    !import_is(import_get(t, "provide.transaction.metadata"), "true"))
		name = old = NULL;
	else if (name || strcmp(delimiter, ".") != 0)
		import_put(t, name, t->kafka, "transaction_topic",
			   import_format(t, "{prefix}%s%s", delimiter,
					 name ? name->value : "transaction"));
	if (old && !name)
		import_put(t, old, t->kafka, "transaction_topic",
			   variable
				   ? import_format(t, "%.*s{prefix}%s",
						   (int)(variable - old->value),
						   old->value,
						   strchr(variable, '}') + 1)
				   : old->value);
	import_apply(t, rules, (struct import_scope){"", false}, t->kafka);
}

static void add_heartbeats(struct import_translation *t, const char *delimiter)
{
	struct import_option *interval = import_get(t, "heartbeat.interval.ms");
	struct import_option *name = import_get(t, "topic.heartbeat.name");
	struct import_option *prefix = import_get(t, "topic.heartbeat.prefix");
	struct import_option *query = import_get(t, "heartbeat.action.query");

	if (!interval || import_is(interval, "0")) {
		import_mark(t, interval, IMPORT_NOT_NEEDED,
			    "heartbeats are off");
		import_mark_rest(t, "topic.heartbeat.", false,
				 IMPORT_NOT_NEEDED, "heartbeats are off");
		return;
	}
	import_put(t, interval, t->kafka, "heartbeat",
		   import_format(t, "%sms", interval->value));
	if (query && t->type & SOURCE_SQL) {
		import_put(t, query, t->source, "heartbeat_query",
			   query->value);
		import_put(t, NULL, t->source, "heartbeat_interval",
			   import_text(t->kafka, "heartbeat"));
	}
	if (name) {
		import_put(t, name, t->kafka, "heartbeat_topic", name->value);
		import_mark(t, prefix, IMPORT_NOT_NEEDED, "overridden by %s",
			    name->finding.option);
	} else if (prefix || strcmp(delimiter, ".") != 0) {
		import_put(t, prefix, t->kafka, "heartbeat_topic",
			   import_format(t, "%s%s{prefix}",
					 prefix ? prefix->value
						: "__debezium-heartbeat",
					 delimiter));
	}
}

static void choose_keys(struct import_translation *t)
{
	struct import_option *o = import_get(t, "message.key.columns");
	const struct pattern_list tables =
		import_split(t, o ? o->value : "", ";");

	for (size_t i = 0; i < tables.n; i++) {
		const char *table = tables.items[i],
			   *colon = strchr(table, ':');

		if (!colon || colon == table || !colon[1]) {
			import_mark(t, o, IMPORT_UNSUPPORTED,
				    "'%s' does not have the form TABLE:COLUMNS",
				    table);
			continue;
		}
		import_put(
			t, NULL,
			import_member(t->kafka, "message_keys", json_object()),
			arena_text(t->arena, table, (size_t)(colon - table)),
			colon + 1);
		import_mark(t, o, IMPORT_TRANSLATED, "message_keys");
	}
}

/* -- topic creation -------------------------------------------------------- */

static void put_group(struct import_translation *t, const char *name,
		      json_t *group, const char *config_key)
{
	static const struct import_rule rules[] = {
		{NUMBER("partitions", "partitions")},
		{NUMBER("replication.factor", "replicas")},
		{IGNORE("include exclude", "the default group has all topics")},
		{0},
	};
	const char *prefix = import_format(t, "topic.creation.%s.", name);

	for (const struct import_rule *r = rules; r->target; r++) {
		struct import_option *o =
			import_get(t, "%s%s", prefix, r->names);

		if (import_is(o, "-1"))
			import_mark(t, o, IMPORT_NOT_NEEDED,
				    "the brokers' setting is the default");
	}
	import_apply(t, rules, (struct import_scope){prefix, false}, group);
	for (size_t i = 0; i < t->n_options; i++) {
		struct import_option *o = &t->options[i];

		if (!o->finding.detail && !o->finding.is_worker && *o->value &&
		    strncmp(o->name, prefix, strlen(prefix)) == 0)
			import_put(
				t, o,
				import_member(group, config_key, json_object()),
				o->name + strlen(prefix), o->value);
	}
}

static void put_topic_list(struct import_translation *t,
			   struct import_option *o, json_t *group,
			   const char *key)
{
	const struct pattern_list list =
		import_split(t, o ? o->value : "", ",");

	if (o)
		import_put(t, o, group, key,
			   pattern_list_join(&list, "|", t->arena));
}

static void create_topics(struct import_translation *t)
{
	struct import_option *o = import_get(t, "topic.creation.groups");
	const struct pattern_list names =
		import_split(t, o ? o->value : "", ",");

	put_group(t, "default", t->kafka, "topic_config");
	import_mark(t, o, IMPORT_TRANSLATED, "topic_groups");
	for (size_t i = 0; i < names.n; i++) {
		const char *name = names.items[i];
		struct import_option *include =
			import_get(t, "topic.creation.%s.include", name);

		if (!include || strcmp(name, "default") == 0)
			continue;
		json_t *group = json_object();

		put_topic_list(t, include, group, "match");
		put_topic_list(t,
			       import_get(t, "topic.creation.%s.exclude", name),
			       group, "exclude");
		put_group(t, name, group, "config");
		json_array_append_new(
			import_member(t->kafka, "topic_groups", json_array()),
			group);
	}
	import_mark(t, import_get(t, "topic.creation.enable"),
		    IMPORT_NOT_NEEDED, "Synod always creates missing topics");
	import_mark_rest(
		t, "topic.creation.", false, IMPORT_NOT_NEEDED,
		"its group is not in topic.creation.groups, or includes no topics");
}

void import_topics(struct import_translation *t)
{
	const struct import_option *o = import_get(t, "topic.delimiter");

	name_topics(t);
	add_transactions(t, o ? o->value : ".");
	add_heartbeats(t, o ? o->value : ".");
	choose_keys(t);
	create_topics(t);
}

/* -- routes of the metadata topics ----------------------------------------- */

static const struct {
	const char *option, *topic_option, *topic;
} metadata_topics[] = {
	{"transaction_events", "transaction_topic", "{prefix}.transaction"},
	{"heartbeat", "heartbeat_topic", "__debezium-heartbeat.{prefix}"},
	{"schema_changes", "schema_topic", "{prefix}"},
	{"message_topic", "message_topic", "{prefix}.message"},
};

/* A route that is not valid renames nothing here, and fails the plan. */
static const char *routed(struct import_translation *t, const char *topic)
{
	const json_t *routes = json_object_get(t->kafka, "routes");

	for (size_t i = 0; i < json_array_size(routes); i++) {
		const json_t *route = json_array_get(routes, i);
		const char *replacement = import_text(route, "topic");
		const struct pattern *match = NULL;
		struct err e = {0};

		if (*replacement &&
		    pattern_compile(import_text(route, "match"), false,
				    t->arena, &match, &e) == 0 &&
		    pattern_check_replacement(match, replacement, &e) == 0)
			(void)pattern_replace(match, replacement, &topic,
					      t->arena, &e);
	}
	return topic;
}

void import_route_metadata(struct import_translation *t)
{
	static const char prefix[] = "{prefix}";

	for (size_t i = 0; i < sizeof metadata_topics / sizeof *metadata_topics;
	     i++) {
		const char *key = metadata_topics[i].topic_option;
		const char *on =
			import_text(t->kafka, metadata_topics[i].option);
		const char *topic = import_text(t->kafka, key);

		if (!*on || strcmp(on, "false") == 0)
			continue;
		topic = *topic ? topic : metadata_topics[i].topic;
		const char *at = strstr(topic, prefix);

		if (at)
			topic = import_format(t, "%.*s%s%s", (int)(at - topic),
					      topic,
					      import_text(t->kafka, "prefix"),
					      at + strlen(prefix));
		const char *renamed = routed(t, topic);

		if (strcmp(renamed, topic) == 0)
			continue;
		import_put(t, NULL, t->kafka, key, renamed);
		if (import_has_transform(t, "before_routes", NULL))
			import_mark(
				t, import_get(t, "transforms"), IMPORT_DIFFERS,
				"field transforms see the metadata topic %s under its new name",
				topic);
	}
}

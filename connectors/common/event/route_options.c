#include "connectors/common/event/route_options.h"

#include "connectors/common/event/outbox.h"

static const char *const moves_words[] = {"update", "delete", NULL};
static const char *const missing_words[] = {"error", "ignore", NULL};
static const char *const nulls_words[] = {"ignore", "optional_bytes", NULL};
static const char *const arrays_words[] = {"ignore", "optional_string", NULL};
static const char *const updates_words[] = {"skip", "reject", NULL};

const struct connector_option route_rule_keys[] = {
	{.name = "table",
	 .form = "REGEX",
	 .doc = "Applies the rule only to these tables."},
	{.name = "match",
	 .form = "REGEX",
	 .doc = "Applies the rule only if the topic so far matches."},
	{.name = "topic",
	 .doc = "The new topic. $1 and ${NAME} stand for groups of `match`."},
	{.name = "merge",
	 .doc = "With `topic`: "
		"names the schemas after the new topic and adds a field to the key, "
		"like Debezium's ByLogicalTableRouter.",
	 .preset = "false",
	 .words = event_words_switch},
	{.name = "key_field",
	 .doc = "With `merge`: the field that is added to the key, or none. "
		"Its value is the previous topic.",
	 .preset = ROUTE_KEY_FIELD},
	{.name = "key_match",
	 .form = "REGEX",
	 .doc = "With `merge`: "
		"if the previous topic matches, the key field has the value `key_value` instead."},
	{.name = "key_value",
	 .doc = "The value of the key field. "
		"$1 and ${NAME} stand for groups of `key_match`."},
	{.name = "expression",
	 .doc = "Lua expression of row, old, op and topic that returns the new topic, "
		"or nil to keep it. "
		"Kafka only."},
	{.name = "moves",
	 .doc = "With `expression`: what is emitted if an UPDATE gives a row another topic. "
		"`update` sends it to the new topic. "
		"`delete` sends a delete to the old topic and an insert to the new one.",
	 .preset = "update",
	 .words = moves_words},
	{.name = "partition_by",
	 .doc = "Comma-separated columns whose values choose the partition, "
		"like Debezium's PartitionRouting. Kafka only."},
	{.name = "partitions",
	 .doc = "With `partition_by`: the number of partitions to choose from.",
	 .is_number = true,
	 .max = ROUTE_PARTITIONS_MAX},
	{.name = NULL},
};

const struct connector_option route_key_keys[] = {
	{.name = "*",
	 .doc = "A regular expression for tables, and their comma-separated key columns, "
		"which are regular expressions too."},
	{.name = NULL},
};

const struct connector_option route_outbox_keys[] = {
	{.name = "table", .form = "REGEX", .doc = "The outbox tables."},
	{.name = "match",
	 .form = "REGEX",
	 .doc = "The outbox tables, by the topic that they would have otherwise."},
	{.name = "id",
	 .doc = "Column for the header `id`.",
	 .preset = OUTBOX_ID},
	{.name = "key",
	 .doc = "Column for the message key.",
	 .preset = OUTBOX_KEY},
	{.name = "payload",
	 .doc = "Column for the message value.",
	 .preset = OUTBOX_PAYLOAD},
	{.name = "timestamp",
	 .doc = "Column for the message timestamp. "
		"The default is the time of sending."},
	{.name = "schema_version",
	 .doc = "Integer column for the version of the envelope's schema."},
	{.name = "route_by",
	 .doc = "Column that chooses the topic.",
	 .preset = OUTBOX_ROUTE_BY},
	{.name = "route_match",
	 .form = "REGEX",
	 .doc = "Pattern for the value of `route_by`. "
		"A value that does not match is itself the topic.",
	 .preset = OUTBOX_ROUTE_MATCH},
	{.name = "topic",
	 .doc = "The topic. $1 and ${NAME} stand for groups of `route_match`.",
	 .preset = OUTBOX_TOPIC},
	{.name = "fields",
	 .doc = "Further columns, as comma-separated COLUMN:PLACE or COLUMN:PLACE:ALIAS. "
		"PLACE is header, envelope or partition."},
	{.name = "missing_fields",
	 .doc = "Whether a column in `fields` that a table lacks is an error.",
	 .preset = "error",
	 .words = missing_words},
	{.name = "expand_json",
	 .doc = "Whether a JSON payload is emitted as a structure instead of a string.",
	 .preset = "false",
	 .words = event_words_switch},
	{.name = "json_nulls",
	 .doc = "With `expand_json`: whether null members are omitted (ignore) or kept.",
	 .preset = "ignore",
	 .words = nulls_words},
	{.name = "json_empty_arrays",
	 .doc = "With `expand_json`: whether members that are empty arrays are omitted (ignore) or kept.",
	 .preset = "ignore",
	 .words = arrays_words},
	{.name = "tombstones",
	 .doc = "Whether a NULL or blank payload is emitted as a tombstone.",
	 .preset = "false",
	 .words = event_words_switch},
	{.name = "updates",
	 .doc = "Whether an UPDATE of an outbox row is skipped and logged, or becomes a dead letter.",
	 .preset = "skip",
	 .words = updates_words},
	{.name = NULL},
};

/* The options that choose the topic, the partition and the key of a message.
 * They are part of EVENT_OPTIONS. docs/guides/route-events.md and
 * docs/guides/outbox.md are the manual. */
#ifndef CONNECTORS_COMMON_EVENT_ROUTE_OPTIONS_H
#define CONNECTORS_COMMON_EVENT_ROUTE_OPTIONS_H

#include "connectors/interface/option.h"

extern const struct connector_option route_rule_keys[], route_key_keys[],
	route_outbox_keys[];

/* clang-format off */
#define ROUTE_OPTIONS \
	{.name = "routes", .form = "[{...}] | {...}", \
	 .doc = "Rules that change the topic or the partition of messages. " \
		"Every rule that matches is applied, in order.", \
	 .is_tree = true, .below = route_rule_keys, .level = 4}, \
	{.name = "message_keys", .form = "{TABLE: COLUMNS}", \
	 .doc = "Message keys other than the primary key, like Debezium's " \
		"message.key.columns.", \
	 .is_tree = true, .below = route_key_keys, .level = 4}, \
	{.name = "outbox", .form = "{...}", \
	 .doc = "Emits each row inserted into an outbox table as the message " \
		"that it describes, like Debezium's EventRouter. Kafka only.", \
	 .is_tree = true, .below = route_outbox_keys, .level = 4}
/* clang-format on */

#endif

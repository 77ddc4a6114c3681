/* The options that all kinds have which are told events: EVENT_OPTIONS stands
 * in the list of each. */
#ifndef CONNECTORS_EVENT_OPTIONS_H
#define CONNECTORS_EVENT_OPTIONS_H

/* clang-format off */
#define EVENT_OPTIONS \
	{.name = "format", .doc = "The form of a message.", .preset = "debezium"}
/* clang-format on */

#endif

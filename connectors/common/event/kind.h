/* Kind: what all kinds would repeat that are told events and have no schema of
 * their own. EVENT_KIND stands in their struct connector, EVENT_TRAITS in its
 * traits, or EVENT_BROKER_TRAITS. A kind that is a source, too, names the
 * functions that it keeps.
 *
 * Pure; any thread. */
#ifndef CONNECTORS_COMMON_EVENT_KIND_H
#define CONNECTORS_COMMON_EVENT_KIND_H

#include "connectors/common/types/contract.h"
#include "connectors/interface/describe.h"

/* Any name is a table, which has no columns. */
int event_describe(const struct connector_target *t, const char *name,
		   struct arena *arena, struct connector_schema *out,
		   struct err *e);
int event_describe_all(const struct connector_target *t,
		       struct connector_look *looks, size_t n,
		       struct arena *arena, struct err *e);
/* None. */
int event_tables(const struct connector_target *t, struct arena *arena,
		 const char **names, size_t max, struct err *e);
/* Nothing. */
const char *event_refuses(const struct connector_column *column,
			  enum value_type type, const char *native);

enum { EVENT_N_TYPES = VALUE__N - 1 };
extern const struct contract_row event_types[EVENT_N_TYPES];

#define EVENT_KIND                                                      \
	.describe = event_describe, .describe_all = event_describe_all, \
	.tables = event_tables, .refuses = event_refuses,               \
	.types = event_types, .n_types = EVENT_N_TYPES
#define EVENT_TRAITS \
	.takes_what_comes = true, .wants_history = true, .wants_events = true
#define EVENT_BROKER_TRAITS \
	EVENT_TRAITS, .keeps_no_rows = true, .wants_versions = true
/* In connector.meters of a kind that sends messages. */
#define EVENT_METERS [METER_MESSAGES] = true, [METER_BYTES] = true

#endif

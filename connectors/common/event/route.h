/* Route: the topic, the partition and the key of a table's messages, as the
 * options `routes`, `message_keys` and `outbox` choose them.
 *
 * route_rules.c reads the options. route.c applies to each table what does not
 * depend on its rows, and route_row.c applies the rest to a change.
 * route_check.c reports to the plan.
 *
 * Belongs to the maker, and lives in its arena. */
#ifndef CONNECTORS_COMMON_EVENT_ROUTE_H
#define CONNECTORS_COMMON_EVENT_ROUTE_H

#include "connectors/common/event/cell.h"
#include "connectors/common/event/fact.h"
#include "connectors/common/event/nested.h"
#include "connectors/interface/expression.h"

#define ROUTE_KEY_FIELD "__dbz__physicalTableIdentifier"

enum { ROUTE_PARTITIONS_MAX = 100000 };

struct envelope_layout;
struct outbox_table;

/* -- the options ----------------------------------------------------------- */
/* Which tables an entry applies to. NULL matches all. */
struct route_filter {
	const struct pattern *table, *match;
	bool is_used; /* for some table */
};

/* It has one of topic, expression and partition_by. */
struct route_rule {
	struct route_filter filter;
	const char *topic, *expression, *partition_by;
	bool is_merge, splits_moves;
	const char *key_field; /* NULL: a merge adds none */
	const struct pattern *key_match;
	const char *key_value;
	int n_partitions;
};

struct route_key {
	struct route_filter filter;
	const char *table, *columns;
};

struct route_rules {
	struct route_rule *list;
	size_t n;
	struct route_key *keys;
	size_t n_keys;
	const struct connector_tree *outbox; /* NULL: the option is not set */
	struct route_filter outbox_filter;
};

/* ERR_INVALID: an option, or one that this manner of target cannot follow. */
int route_rules_read(const struct option_source *options,
		     const struct event_manner *manner, struct arena *arena,
		     struct route_rules *out, struct err *e);

/* -- a table --------------------------------------------------------------- */
enum route_image { ROUTE_CHANGE, ROUTE_BEFORE, ROUTE_AFTER, ROUTE_IMAGE__N };

/* An item of partition_by: a column, or else a field of the envelope. */
struct route_field {
	const struct event_form *form;
	enum route_image image;
	enum fact_way fact;
};

/* A rule that is applied to each message. */
struct route_step {
	const struct route_rule *rule;
	const struct pattern *match; /* NULL: it is known to match */
	struct connector_expression *expression;
	struct route_field *fields;
	size_t n_fields;
};

struct event_route {
	/* False: the messages need nothing of route_row.c. */
	bool is_active;
	/* Why the options do not fit the table, whose changes are then all
	 * rejected; or NULL. */
	const char *problem;
	bool is_renamed; /* a rule has changed layout.topic */
	const struct event_form **keys;
	size_t n_keys;
	bool has_own_key; /* from message_keys */
	/* Of merges: the key's further members and their schemas, each after a
	 * comma. */
	struct bytes key_members, key_schemas;
	struct route_step *steps;
	size_t n_steps;
	bool splits_moves;
	bool *is_read; /* by field: the steps need it, also of a deleted row */
	struct outbox_table *outbox; /* NULL: an ordinary table */
};

/* Sets l->route and l->is_routed, and may change l->topic and l->schema_name.
 * The layout must have its forms.
 * ERR_INVALID: an option. */
int route_init(struct envelope_layout *l, struct event_maker *m, struct err *e);
void route_clear(struct event_route *r, const struct event_maker *m);
/* The column of this name, or NULL. */
const struct event_form *route_column(const struct envelope_layout *l,
				      const char *name);
/* ERR_SCHEMA, for an option that names a column which the table lacks. */
int route_lacks_column(const char *name, struct err *e);

/* -- a change -------------------------------------------------------------- */
/* One event, which is a message and perhaps its tombstone. */
struct route_event {
	char op;
	/* One value for each field, ABSENT or UNCHANGED where it is not known.
	 * NULL: the event has no such row. */
	const struct value *before, *after;
	struct bytes key; /* data NULL: it has none */
	/* If the key has changed: the other key as its header has it, and as
	 * its message has it. */
	struct bytes other_header, other_key;
	const char *topic;
	bool has_partition;
	int64_t partition;
};

struct route_events {
	struct route_event list[2];
	size_t n;
};

struct route_work {
	struct event_maker *m;
	const struct envelope_layout *l;
	struct pen *pen; /* its buffer is empty between calls */
	struct err *e;
};

/* The events of a change, in the pen's arena. Those of an outbox table lack
 * a key and are not routed yet. ERR_DATA. */
int route_change(const struct route_work *w, const struct apply_row *row,
		 struct route_events *out);
/* Applies the table's steps to the topic and the partition. ERR_DATA. */
int route_apply_steps(const struct route_work *w, struct route_event *event);
/* Appends a column of a row, or what Debezium has for an unknown value.
 * ERR_DATA. */
int route_put_column(const struct route_work *w, const struct event_form *f,
		     const struct value *row);
/* partition_routing.c: Debezium's PartitionRouting with Java's hash. ERR_SCHEMA
 * from the first, ERR_DATA from the second. */
int partition_init(struct route_step *step, const struct envelope_layout *l,
		   struct arena *arena, struct err *e);
int partition_choose(const struct route_work *w, const struct route_step *step,
		     struct route_event *event);

/* -- the plan -------------------------------------------------------------- */
void route_check(const struct event_maker *m, struct connector_findings *out);
/* How many partitions the table's rules choose from; 0: the key chooses. */
int route_partitions(const struct event_maker *m, size_t table);
/* The topic of a made-up row of an outbox table, in the arena. NULL: it is no
 * outbox table, or its rules do not tell. */
const char *route_sample_topic(const struct event_maker *m, size_t table,
			       struct arena *arena);

#endif

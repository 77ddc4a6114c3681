/* Transform: the option `transforms`, which changes the fields of keys and
 * values as Kafka Connect's transforms do. It works on a message's JSON and
 * schemas, after routing and before event_convert.
 *
 * transform_rules.c reads the option, transform.c selects the fields, and
 * transform_value.c converts single values.
 *
 * Belongs to the maker, and lives in its arena. */
#ifndef CONNECTORS_COMMON_EVENT_TRANSFORM_H
#define CONNECTORS_COMMON_EVENT_TRANSFORM_H

#include "connectors/common/event/nested.h"
#include "connectors/common/event/style.h"

extern const struct connector_option transform_keys[];

/* clang-format off */
#define TRANSFORM_OPTIONS \
	{.name = "transforms", .form = "[{...}] | {...}", \
	 .doc = "Changes to the fields of message keys and values, like " \
		"Kafka Connect's transforms. They are applied in order.", \
	 .is_tree = true, .below = transform_keys, .level = 5}
/* clang-format on */

/* In the order of the first transform_keys. */
enum transform_action {
	TRANSFORM_EXTRACT,
	TRANSFORM_INCLUDE,
	TRANSFORM_EXCLUDE,
	TRANSFORM_RENAME,
	TRANSFORM_INSERT,
	TRANSFORM_INSERT_TOPIC,
	TRANSFORM_KEY_FROM,
	TRANSFORM_MASK,
	TRANSFORM_CAST,
	TRANSFORM_TIMESTAMP,
	TRANSFORM__N
};

/* The values of `timestamp`. */
enum { MOMENT_STRING, MOMENT_UNIX, MOMENT_DATE, MOMENT_TIME, MOMENT_TIMESTAMP };

struct transform_field {
	const char *name; /* NULL: the whole key or value */
	const char *new_name;
	enum schema_type type; /* of a cast */
};

struct transform {
	struct transform *next;
	size_t number; /* from 1 */
	enum transform_action action;
	bool is_for_key, is_before_routes, is_required;
	const struct pattern *match; /* NULL: all topics */
	struct transform_field *fields;
	size_t n_fields;
	const char *value, *format; /* or NULL */
	int moment;
	int64_t per_second; /* the unit of a Unix time */

	/* What it does to each schema, by event_schema.index. */
	struct transform_plan **plans;
	size_t n_plans;
	bool has_effect; /* on one of those */
};

/* *out is NULL if there are none. ERR_INVALID. */
int transform_read(const struct option_source *options,
		   const struct style *style, struct arena *arena,
		   struct transform **out, struct err *e);

struct envelope_layout;

/* Sets the layout's `sent` from its schemas. */
void transform_layout(struct event_maker *m, struct envelope_layout *l);
/* Replaces the key, the value and their schemas. `l` is NULL for a metadata
 * message, which skips the transforms that do not fit it. ERR_DATA. */
int transform_message(struct event_maker *m, const struct envelope_layout *l,
		      struct event_message *message, struct arena *arena,
		      struct err *e);
void transform_check(const struct event_maker *m,
		     struct connector_findings *out);

/* -- transform_value.c: mask, cast and timestamp --------------------------- */
struct transform_value {
	const struct transform *rule;
	const struct transform_field *field;
	const struct schema *from;
};

/* Changes `to`, which is a copy of `from`. Returns why it cannot, or NULL. */
const char *transform_value_schema(const struct transform_value *v,
				   struct arena *arena, struct schema *to);
/* Appends the result for a value other than null. False: there is none. */
bool transform_value_put(const struct transform_value *v, struct bytes json,
			 struct arena *arena, struct value_buf *b);

#endif

/* Cast: a JSON value of an API as a value of a type. Nothing is rounded, and no
 * number goes through a double unless the type is one.
 *
 * Pure; any thread; lends from the JSON and from the arena. */
#ifndef CONNECTORS_HTTP_CAST_H
#define CONNECTORS_HTTP_CAST_H

#include "proto/value.h"

/* NULL, set or VALUE_UNREAD. json is one value without blanks around it;
 * zone_s is that of times that name none. */
struct value cast_value(enum value_type type, struct bytes json, int32_t zone_s,
			struct arena *arena);

/* The time of a change. */
struct cast_moment {
	int64_t us;
	int64_t step_us; /* as far as its text shows it */
};
/* Of a plain text. False: it is no time, but a counter or the like. */
bool cast_moment(struct bytes text, int32_t zone_s, struct cast_moment *out);

#endif

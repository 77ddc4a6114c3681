/* Template time: a time in the forms that a request may ask for (template.h).
 * What a form has no room for is cut off, so that a listing never begins late.
 *
 * Pure; any thread. */
#ifndef CONNECTORS_HTTP_TEMPLATE_TIME_H
#define CONNECTORS_HTTP_TEMPLATE_TIME_H

#include "proto/value.h"

enum template_time {
	TEMPLATE_TIME_MS,
	TEMPLATE_TIME_S,
	TEMPLATE_TIME_MINUTE,
	TEMPLATE_TIME_SQL,
	TEMPLATE_TIME_LOCAL,
	TEMPLATE_TIME_HTTP,
	TEMPLATE_TIME__N /* RFC 3339 */
};

/* Appends it. A form without a zone takes `us` as a local time. */
void template_time_write(struct value_buf *out, int64_t us,
			 enum template_time form);

#endif

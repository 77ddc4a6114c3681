/* A capture mask is an expression on the source of a one-way table
 * (`from_SOURCE`). The change log has only its result, and the original value
 * must not be stored anywhere. From level 5. Pure; any thread. */
#ifndef PROTO_CAPTURE_MASK_H
#define PROTO_CAPTURE_MASK_H

#include <stdbool.h>

#include "proto/definition.pb-c.h"
#include "proto/definition_types.h"

static inline bool capture_mask_is_on(const Synod__Definition__Side *s,
				      size_t field)
{
	for (size_t i = 0; !s->is_target && i < s->n_mappings; i++)
		if (s->mappings[i]->field == field)
			return s->mappings[i]->from[0] &&
			       !s->mappings[i]->to[0];
	return false;
}

static inline bool capture_mask_is_used(const Synod__Definition__Side *s)
{
	for (size_t i = 0; i < s->n_mappings; i++)
		if (capture_mask_is_on(s, s->mappings[i]->field))
			return true;
	return false;
}

#endif

/* Counters: fields that are merged with add-deltas. Two equal writes to one are
 * two increments, whereas for any other field they are one value.
 *
 * Pure; any thread. */
#ifndef PROTO_COUNTER_H
#define PROTO_COUNTER_H

#include <stdbool.h>

#include "proto/definition.pb-c.h"

static inline bool counter_is(const Synod__Definition__Field *f)
{
	return f->policy &&
	       f->policy->rule == SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS;
}

static inline bool counter_is_in(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_fields; i++)
		if (counter_is(t->fields[i]))
			return true;
	return false;
}

#endif

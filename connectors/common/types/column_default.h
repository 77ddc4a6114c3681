/* Parses a column's default, if it is a literal that means the same in every
 * system.
 *
 * Pure; any thread. */
#ifndef CONNECTORS_COMMON_TYPES_COLUMN_DEFAULT_H
#define CONNECTORS_COMMON_TYPES_COLUMN_DEFAULT_H

#include "connectors/interface/describe.h"

/* Is there one, other than NULL? */
bool preset_is(const struct connector_column *c);
/* The literal, into buf. False: it is another expression. */
bool preset_literal(const struct connector_column *c, char *buf, size_t cap);
/* What a row gets, possibly NULL, encoded as by proto/value.h. Empty: it is not
 * a constant. */
struct bytes preset_encode(const struct connector_column *c,
			   struct arena *arena);

#endif

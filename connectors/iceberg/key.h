/* Encodes the columns that identify a row, so that equal rows have equal bytes,
 * and the bytes sort as Iceberg's bounds do. Pure; any thread. */
#ifndef CONNECTORS_ICEBERG_KEY_H
#define CONNECTORS_ICEBERG_KEY_H

#include "connectors/iceberg/schema.h"

/* Appends one value of a key, which is NULL unless it is set. */
void ice_key_put(struct value_buf *out, const struct warehouse_column *c,
		 const struct value *v);
/* Appends a bound of the column from a manifest, in the same encoding. False:
 * there is none that can be used. */
bool ice_key_put_bound(struct value_buf *out, const struct warehouse_column *c,
		       struct bytes bound);
/* Encodes a key of the change log, in the arena. False: it does not fit the
 * columns, so no row has it. */
bool ice_key_convert(const struct ice_layout *layout,
		     const struct ice_binding *binding, struct bytes key,
		     struct arena *arena, struct bytes *out);
bool ice_key_starts_with_null(struct bytes key);

#endif

/* Normalized values. Where an API has trimmed, rounded or cut what we sent, the
 * ID map has the digest of the result with DIGEST_NORMALIZED, and the other
 * sides keep the original. To compare them without a request, the usual
 * normalizations are tried on the original until one has that digest.
 *
 * Pure; what comes out lives in the ID map's arena. */
#ifndef CONNECTORS_COMMON_ADAPTER_NORMALIZED_H
#define CONNECTORS_COMMON_ADAPTER_NORMALIZED_H

#include "connectors/common/adapter/id_map.h"

/* Has the API normalized any field of the record? */
bool adapter_normal_has_any(const struct id_map_entry *entry);
/*
 * If the API stored a normalized form of v, replaces v with that form and
 * returns true. v must have the field's type.
 */
bool adapter_normal_find(const struct id_map *r,
			 const struct id_map_entry *entry, size_t field,
			 struct value *v);

#endif

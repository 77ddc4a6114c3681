/* The byte orders of Iceberg's binary forms. base/endian.h cannot be used
 * together with event/put.h, because both define put_u64. Pure; any thread. */
#ifndef CONNECTORS_ICEBERG_BYTES_H
#define CONNECTORS_ICEBERG_BYTES_H

#include "connectors/common/event/put.h"

static inline void ice_store_little_endian(uint8_t out[8], uint64_t n)
{
	for (unsigned i = 0; i < 8; i++)
		out[i] = (uint8_t)(n >> 8 * i);
}

/* It has at most eight bytes. */
static inline uint64_t ice_load_little_endian(const uint8_t *data, size_t len)
{
	uint64_t n = 0;

	while (len--)
		n = n << 8 | data[len];
	return n;
}

#endif

/* The ID of a cluster says whether it requires roles by default: its last four
 * bytes are then a checksum of the others. Releases up to 0.3.0 made all bytes
 * random. See docs/internals/design/access.md. Pure; any thread. */
#ifndef CLUSTER_CORE_MEMBERS_CLUSTER_ID_H
#define CLUSTER_CORE_MEMBERS_CLUSTER_ID_H

#include "base/digest.h"
#include "base/endian.h"
#include "cluster/core/control/control.h"

enum { CLUSTER_ID_MARK_AT = CONTROL_ID_BYTES - 4 };

static inline void cluster_id_require_roles(uint8_t id[CONTROL_ID_BYTES])
{
	put_u32(id + CLUSTER_ID_MARK_AT,
		(uint32_t)digest64(id, CLUSTER_ID_MARK_AT));
}

static inline bool cluster_id_requires_roles(const uint8_t id[CONTROL_ID_BYTES])
{
	return get_u32(id + CLUSTER_ID_MARK_AT) ==
	       (uint32_t)digest64(id, CLUSTER_ID_MARK_AT);
}

#endif

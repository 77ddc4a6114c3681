/* Values of a composite type from before ALTER TYPE ... ADD ATTRIBUTE. One
 * group can have them together with later ones, and the target accepts only one
 * number of attributes. One thread. */
#ifndef CONNECTORS_POSTGRES_APPLY_COMPOSITE_H
#define CONNECTORS_POSTGRES_APPLY_COMPOSITE_H

#include "connectors/postgres/apply.h"

/* Returns the group, or a copy in the arena. There, a value has NULL for each
 * attribute that only later values of its type have. */
const struct apply_group *pg_composite_pad(struct apply_handle *h,
					   const struct apply_group *g,
					   struct arena *arena);

#endif

/* A table of a definition in the terms of
 * connectors/common/schema/translate.h. Pure. */
#ifndef NODE_DEFINE_COMMON_TABLE_PAIR_H
#define NODE_DEFINE_COMMON_TABLE_PAIR_H

#include "connectors/common/schema/translate.h"

/* It borrows from the table. is_ready says only that no column change is under
 * way. */
struct table_pair table_pair_of(const Synod__Definition__Table *t,
				const Synod__Definition__Side *source,
				const Synod__Definition__Side *target,
				const Synod__Definition__Connection *into,
				struct arena *arena);

#endif

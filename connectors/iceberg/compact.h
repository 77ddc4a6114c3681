/* Rewrites a table's files, so that readers have few files to open and few
 * deletes to apply. One thread. */
#ifndef CONNECTORS_ICEBERG_COMPACT_H
#define CONNECTORS_ICEBERG_COMPACT_H

#include "connectors/iceberg/table.h"

enum ice_rewrite {
	ICE_REWRITE_ERASED,  /* the data files that have erased rows */
	ICE_REWRITE_DELETED, /* those that have any deleted rows */
	ICE_REWRITE_ALL
};

/* Stages new files with the live rows of some data files, in their place. It
 * converts the values as the table's layout says. */
int ice_compact_rewrite(struct ice_table *t, enum ice_rewrite which,
			struct err *e);

struct ice_compaction {
	/* The table is not being written, so less is worth compacting. */
	bool is_idle;
	bool is_small;      /* only work that takes little time may be done */
	bool has_postponed; /* set by the call: is_small has left work undone */
};

/* Does a bounded amount of compaction, and commits it. Returns 1 if there was
 * any. Nothing may be staged. */
int ice_compact_step(struct ice_table *t, struct ice_compaction *how,
		     struct err *e);

#endif

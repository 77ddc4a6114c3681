/* Net batch: holds a long sequence of changes as the write planner merges and
 * orders them (docs/internals/design/net-batches.md). The planner decides which
 * changes merge; this module stores them compactly and merges their values.
 *
 * Pure; one thread. It owns copies of the changes, in which large values remain
 * references. */
#ifndef NODE_TASK_APPLY_GATHER_NET_BATCH_H
#define NODE_TASK_APPLY_GATHER_NET_BATCH_H

#include "connectors/common/planner/model.h"
#include "proto/change.h"

/* A table of the task. */
struct net_table {
	const struct model_table *model; /* NULL: it is an earlier version */
	bool has_local_children;         /* which the sync does not write */
	bool cascades_deletes;           /* to a table that a sync writes */
};

struct net_change {
	struct change change;
	size_t table; /* its place among the tables */
	/* Where it came from. A merged change has the place of the first one
	 * and the time of the last. */
	uint64_t index;
	uint32_t ordinal, source_id;
	int64_t stamp_us;
	bool is_decided;     /* as in struct delivery; it is not merged */
	bool is_parked;      /* its key has dead letters; it is not merged */
	bool is_update;      /* no unlogged delete can precede it */
	bool tells_cascades; /* the source reports what its foreign keys did */
};

struct net_batch;

/* Borrows the tables. */
struct net_batch *net_batch_new(const struct net_table *tables, size_t n);
void net_batch_free(struct net_batch *b); /* NULL is allowed */

/*
 * Adds a PUT, PATCH, DELETE or MOVE. Returns ERR_CORRUPT if it is unreadable.
 */
int net_batch_add(struct net_batch *b, const struct net_change *c);
/* No source transaction continues after the changes so far. */
void net_batch_commit(struct net_batch *b);
size_t net_batch_bytes(const struct net_batch *b);

/* Ends the input, and groups the changes by table as far as that is safe.
 * Returns how many are left. */
size_t net_batch_finish(struct net_batch *b);
/* The i-th of these. It borrows from the batch, and is_parked, is_update and
 * tells_cascades are not set. */
void net_batch_get(const struct net_batch *b, size_t i, struct net_change *out);

#endif

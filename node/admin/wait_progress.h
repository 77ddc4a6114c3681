/* Decides how far a `synodctl sync wait` has come. All facts come from one
 * version of the state, so a checkpoint is never seen without the dead letters
 * that precede it. Any thread may call this. */
#ifndef NODE_ADMIN_WAIT_PROGRESS_H
#define NODE_ADMIN_WAIT_PROGRESS_H

#include "base/arena.h"
#include "cluster/core/definitions/catalog.h"
#include "proto/wait.pb-c.h"

struct wait_query {
	const struct catalog *catalog;
	const Synod__Definition__Sync *sync;
	uint64_t holder, token, index; /* as in WaitRequest */
	uint64_t n_loaded, n_to_load;  /* rows, as the captures report them */
	int64_t now_us;                /* wall clock */
};

/* The response borrows from the arena and the catalog. */
void wait_progress_read(const struct kv *kv, const struct wait_query *q,
			struct arena *arena, Synod__Admin__WaitResponse *out);

#endif

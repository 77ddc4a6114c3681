/* The checkpoint of an apply task is one document in the target:
 *
 *   {_id: "CLUSTER/TASK", cluster, task, epoch, applied, mark, session, nonce}
 *
 * Every transaction of the task begins by replacing it, provided that it still
 * has the task's epoch and log index. The replace event is therefore the first
 * of that transaction in a change stream, and identifies it as Synod's own. */
#ifndef CONNECTORS_MONGODB_CHECKPOINT_H
#define CONNECTORS_MONGODB_CHECKPOINT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"

#include <bson/bson.h>

#define MONGODB_CHECKPOINTS "synod_checkpoint"

struct mongodb_echo {
	uint32_t task_id;
	uint64_t index;
	struct bytes mark; /* borrowed from the document; may be empty */
};

/* Reads the fullDocument of a replace event on MONGODB_CHECKPOINTS. Returns
 * false if it is not a checkpoint of this cluster. Any thread. */
bool mongodb_checkpoint_echo(const bson_t *document, const char *cluster,
			     struct mongodb_echo *out);

#endif

/* The checkpoint of an apply task is one document in the target:
 *
 *   {_id: "CLUSTER/TASK", cluster, task, epoch, applied, mark, session, nonce}
 *
 * Every transaction of the task begins by replacing it, provided that it still
 * has the task's epoch and log index. The replace event is therefore the first
 * of that transaction in a change stream, and identifies it as Synod's own. */
#ifndef CONNECTORS_MONGODB_CHECKPOINT_H
#define CONNECTORS_MONGODB_CHECKPOINT_H

#include "connectors/common/fence/fence.h"
#include "connectors/interface/apply.h"
#include "connectors/mongodb/client.h"

#define MONGODB_LOCK_FIELD "_synod_lock"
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

/* Stores the owner's epoch, after aborting a transaction that an earlier owner
 * has left open. ERR_FENCED: the checkpoint has a newer epoch. */
int mongodb_checkpoint_take(struct mongodb_client *c,
			    const struct fence_owner *owner, uint64_t *applied,
			    struct err *e);
/* The first statement of the group's transaction. ERR_FENCED: the checkpoint is
 * not the owner's, or not at from_index. */
int mongodb_checkpoint_move(struct mongodb_client *c,
			    const struct fence_owner *owner,
			    const struct apply_group *g, struct err *e);
/* *applied is 0 if there is no checkpoint. */
int mongodb_checkpoint_read(struct mongodb_client *c,
			    const struct fence_owner *owner, uint64_t *applied,
			    struct err *e);
/* Implements connector.forget. */
int mongodb_forget(const struct connector_target *t, uint32_t task_id,
		   struct err *e);

#endif

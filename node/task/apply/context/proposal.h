/* A command that an apply task wants to have in the log, such as a dead letter.
 *
 *   WANTED ─▶ SENT ─result─▶ COMMITTED ─the ledger has decided─▶ DONE
 *      ▲────────┘ rejected, or no result in time
 *
 * A zeroed proposal is WANTED. Its owner moves it to DONE. */
#ifndef NODE_TASK_APPLY_CONTEXT_PROPOSAL_H
#define NODE_TASK_APPLY_CONTEXT_PROPOSAL_H

#include "node/task/task.h"

struct apply;

struct apply_proposal {
	enum {
		PROPOSAL_WANTED,
		PROPOSAL_SENT,
		PROPOSAL_COMMITTED,
		PROPOSAL_DONE
	} state;
	uint64_t ticket;
	uint64_t index;  /* of the committed entry */
	unsigned n_sent; /* attempts so far */
	int64_t due_us;  /* when the result of SENT counts as lost */
};

/* Proposes the command. Returns false if the node cannot accept it now. */
bool proposal_send(struct apply *a, struct apply_proposal *p,
		   const ProtobufCMessage *body);
/* Records the result, unless it belongs to another proposal. */
void proposal_fate(struct apply_proposal *p, const struct task_fate *fate);

#endif

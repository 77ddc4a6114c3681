/* Suspicion: a sign that a replica table has lost rows, which may also have a
 * harmless cause such as VACUUM FULL or a cascading delete. A verification of
 * the table decides. Owned by the apply task. */
#ifndef NODE_TASK_APPLY_CHECK_SUSPICION_H
#define NODE_TASK_APPLY_CHECK_SUSPICION_H

#include "node/task/task.h"

struct apply;

enum suspicion_state {
	SUSPICION_NONE,
	SUSPICION_UNREQUESTED, /* the state has no request to verify yet */
	SUSPICION_VERIFYING,
	SUSPICION_POSTPONED, /* the table could not be verified for now */
	SUSPICION_CONFIRMED, /* it differs, or can never be verified */
	SUSPICION__N
};

struct loss_sign {
	const char *reason; /* a constant, for the event copy_lost */
	bool keeps_extra;   /* a resynchronization must delete nothing */
	/* Rows that only the replica has confirm the loss. Otherwise they may
	 * be its owner's. */
	bool counts_extra;
};

/* A zeroed struct means that there is no suspicion. */
struct suspicion {
	enum suspicion_state state;
	struct loss_sign sign;
	uint64_t index;   /* only verifications after this entry count */
	int64_t retry_us; /* of a postponed one */
};

/* Could a foreign key of the target have changed the table at this place? True
 * also if the target does not answer. */
bool suspicion_may_be_cascade(struct apply *a, size_t place);
/* Starts a suspicion, or adds the sign to the one that is open. */
void suspicion_raise(struct suspicion *s, struct apply *a,
		     struct loss_sign sign);
/* Updates s->state from the verification results, and requests a verification
 * if none is on its way. */
void suspicion_step(struct suspicion *s, struct apply *a, uint32_t table_id);

#endif

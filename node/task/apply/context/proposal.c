#include "node/task/apply/context/proposal.h"

#include "base/backoff.h"
#include "node/task/apply/context/context.h"

/* A result may be lost. The ledger accepts a command only once, so an early
 * retry costs just a few bytes of log, while a late one delays the group. */
static int64_t result_timeout_us(unsigned n_sent)
{
	enum { FIRST_MS = 1000 };

	return backoff_delay(FIRST_MS, LIMIT_PROPOSAL_MS, n_sent) * 1000;
}

bool proposal_send(struct apply *a, struct apply_proposal *p,
		   const ProtobufCMessage *body)
{
	if (task_propose(a->ports, body, ++a->last_ticket))
		return false;
	p->state = PROPOSAL_SENT;
	p->ticket = a->last_ticket;
	p->due_us = apply_now(a) + result_timeout_us(p->n_sent++);
	return true;
}

void proposal_fate(struct apply_proposal *p, const struct task_fate *fate)
{
	if (p->state != PROPOSAL_SENT || p->ticket != fate->ticket)
		return;
	p->state = fate->code ? PROPOSAL_WANTED : PROPOSAL_COMMITTED;
	p->index = fate->index;
}

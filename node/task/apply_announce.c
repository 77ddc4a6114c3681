#include "cluster/core/command.h"
#include "node/task/apply_inner.h"

static void send(struct apply *a)
{
	struct announcement *x = &a->announcement;
	Synod__Command__Checkpoint body = SYNOD__COMMAND__CHECKPOINT__INIT;

	body.task_id = a->spec->id;
	body.epoch = a->spec->epoch;
	body.applied = a->applied;
	body.upto = a->upto;
	body.is_begin = true;
	body.time_us = a->ports->wall_us(a->ports->ctx);
	int rc = task_propose(a->ports, &body.base, ++a->last_ticket);
	if (rc)
		return;
	x->state = LETTER_SENT;
	x->ticket = a->last_ticket;
	x->due_us = apply_now(a) + letters_patience_us(x->n_sent++);
}

bool announce_step(struct apply *a)
{
	struct announcement *x = &a->announcement;

	if (x->state == LETTER_DONE)
		return true;
	if (x->state == LETTER_SENT && x->due_us <= apply_now(a))
		x->state = LETTER_WANTED;
	if (x->state == LETTER_WANTED)
		send(a);
	if (x->state != LETTER_COMMITTED || x->index > apply_decided(a))
		return false;
	x->state = LETTER_DONE;
	x->n_sent = 0;
	return true;
}

void announce_fate(struct announcement *x, const struct task_fate *fate)
{
	if (x->state != LETTER_SENT || x->ticket != fate->ticket)
		return;
	x->state = fate->code ? LETTER_WANTED : LETTER_COMMITTED;
	x->index = fate->index;
}

#include "cluster/core/command.h"
#include "node/task/apply_inner.h"

static void send(struct apply *a)
{
	struct announcement *x = &a->announcement;
	Synod__Command__Checkpoint body;
	Synod__Command__Command command;

	synod__command__checkpoint__init(&body);
	synod__command__command__init(&command);
	body.task_id = a->spec->id;
	body.epoch = a->spec->epoch;
	body.applied = a->applied;
	body.upto = a->upto;
	body.is_begin = true;
	body.time_us = a->ports->wall_us(a->ports->ctx);
	command.body_case = SYNOD__COMMAND__COMMAND__BODY_CHECKPOINT;
	command.checkpoint = &body;
	struct blob *b = command_seal(&command);
	int rc = a->ports->propose(a->ports->ctx, b, ++a->last_ticket);
	blob_unref(b);
	if (rc)
		return;
	x->state = LETTER_SENT;
	x->ticket = a->last_ticket;
	x->due_us = a->ports->now_us(a->ports->ctx) +
		    letters_patience_us(x->n_sent++);
}

bool announce_step(struct apply *a)
{
	struct announcement *x = &a->announcement;

	if (x->state == LETTER_DONE)
		return true;
	if (x->state == LETTER_SENT &&
	    x->due_us <= a->ports->now_us(a->ports->ctx))
		x->state = LETTER_WANTED;
	if (x->state == LETTER_WANTED)
		send(a);
	if (x->state != LETTER_COMMITTED ||
	    x->index > a->ports->decided(a->ports->ctx))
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

#include "cluster/core/command.h"
#include "node/task/apply/driver.h"

static void send_announcement(struct apply *a)
{
	Synod__Command__Checkpoint body = SYNOD__COMMAND__CHECKPOINT__INIT;

	body.task_id = a->spec->id;
	body.epoch = a->spec->epoch;
	/*
	 * The progress must not pass an unfinished refill, or the next owner
	 * would not find that refill.
	 */
	apply_progress(a, &body.applied, &body.upto);
	apply_safe(a, &body.safe_applied, &body.safe_upto);
	body.is_begin = true;
	body.time_us = a->ports->wall_us(a->ports->ctx);
	proposal_send(a, &a->announcement, &body.base);
}

struct owner_query {
	const struct task_spec *spec;
	bool is_replaced;
};

static void read_owner(const struct tasks *tasks, void *arg)
{
	struct owner_query *q = arg;
	const struct task *task = tasks_find(tasks, q->spec->id);

	q->is_replaced = task && task->epoch > q->spec->epoch;
}

/* The announcement of a skipped task restarts it, and the ledger relies on its
 * having written nothing after the announced checkpoint. */
static bool is_replaced(const struct apply *a)
{
	struct owner_query q = {.spec = a->spec};

	if (a->ports->tasks)
		a->ports->tasks(a->ports->ctx, read_owner, &q);
	return q.is_replaced;
}

bool announce_step(struct apply *a)
{
	struct proposal *x = &a->announcement;

	if (x->state == PROPOSAL_DONE)
		return true;
	if (x->state == PROPOSAL_SENT && x->due_us <= apply_now(a))
		x->state = PROPOSAL_WANTED;
	if (x->state == PROPOSAL_WANTED)
		send_announcement(a);
	if (x->state != PROPOSAL_COMMITTED || x->index > apply_decided(a) ||
	    is_replaced(a))
		return false;
	x->state = PROPOSAL_DONE;
	x->n_sent = 0;
	return true;
}

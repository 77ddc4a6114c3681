#include <stdlib.h>

#include "base/budget.h"
#include "base/check.h"
#include "cluster/core/control/command.h"
#include "node/run/runner_task.h"

/* Proposals of tasks: a queue that keeps their order, so that a moment without
 * a leader costs a batch its time and not its place; then the replica; then
 * the fate back to whoever still listens. */

/* Tag: NODE_TAG_TASK, life of the place, place. */
enum { TAG_PLACE_BITS = 20, TAG_LIFE_MASK = 0xffffff };
#define FLIGHT_NONE SIZE_MAX

/* -- the task's side ------------------------------------------------------- */
int runner_offer(struct runner_task *t, struct blob *command, uint64_t ticket)
{
	return runner_post(t->run, command, t->serial, ticket);
}

int runner_post(struct running *run, struct blob *command, uint64_t serial,
		uint64_t ticket)
{
	struct runner *r = &run->runner;
	size_t bytes = command->len + sizeof(struct runner_proposal);

	if (atomic_fetch_add(&r->queue_bytes, bytes) + bytes >
	    budget_bytes(LIMIT_TASK_QUEUE_BYTES)) {
		atomic_fetch_sub(&r->queue_bytes, bytes);
		return ERR_BUSY;
	}
	struct runner_proposal *p = mem_zero(1, sizeof(*p));
	*p = (struct runner_proposal){
		.note = {.size_bytes = bytes, .kind = NOTE_TASK_PROPOSAL},
		.serial = serial,
		.ticket = ticket,
		.command = blob_ref(command),
	};
	/* Bounded by the count above, not by what the wire left of the box. */
	if (mailbox_post_always(&run->ground->mailbox, &p->note))
		return 0;
	atomic_fetch_sub(&r->queue_bytes, bytes);
	blob_unref(p->command);
	free(p);
	return ERR_CLOSED;
}

/* -- flights --------------------------------------------------------------- */
static size_t take_flight(struct runner *r)
{
	size_t i = r->free_flight;

	if (i == r->n_flights) {
		size_t cap = r->n_flights ? 2 * r->n_flights : 64;
		if (cap > (size_t)1 << TAG_PLACE_BITS)
			return FLIGHT_NONE;
		r->flights = mem_grow(r->flights, cap * sizeof(*r->flights));
		for (size_t j = r->n_flights; j < cap; j++)
			r->flights[j] =
				(struct runner_flight){.next_free = j + 1};
		r->n_flights = cap;
	}
	r->free_flight = r->flights[i].next_free;
	r->flights[i].is_used = true;
	return i;
}

static void give_flight(struct runner *r, size_t i)
{
	r->flights[i].is_used = false;
	r->flights[i].life++;
	r->flights[i].next_free = r->free_flight;
	r->free_flight = i;
}

static uint64_t tag_of(const struct runner *r, size_t i)
{
	return NODE_TAG_TASK |
	       (uint64_t)(r->flights[i].life & TAG_LIFE_MASK)
		       << TAG_PLACE_BITS |
	       i;
}

static int propose_sealed(struct running *run, struct bytes command,
			  uint64_t serial, uint64_t ticket)
{
	struct runner *r = &run->runner;

	if (!run->ground->replica)
		return ERR_NO_LEADER;
	size_t i = take_flight(r);
	if (i == FLIGHT_NONE)
		return ERR_BUSY;
	r->flights[i].serial = serial;
	r->flights[i].ticket = ticket;
	struct err e = {0};
	int rc = ground_propose(run->ground, command, tag_of(r, i), &e);
	if (rc)
		give_flight(r, i);
	return rc;
}

static void tell_fate(struct runner *r, uint64_t serial,
		      const struct task_fate *fate)
{
	struct runner_task *t = serial ? runner_find(r, serial) : NULL;

	if (t)
		runner_task_fate(t, fate);
}

void runner_fate(struct running *run, uint64_t tag, int code, uint64_t index)
{
	struct runner *r = &run->runner;
	size_t i = tag & (((uint64_t)1 << TAG_PLACE_BITS) - 1);

	CHECK(i < r->n_flights && r->flights[i].is_used && tag_of(r, i) == tag);
	struct runner_flight flight = r->flights[i];
	give_flight(r, i);
	if (flight.serial == RUNNER_GATE) {
		runner_gate_fate(r, flight.ticket, code, index);
		return;
	}
	if (flight.serial == RUNNER_CARGO) {
		runner_cargo_fate(run, flight.ticket, code);
		return;
	}
	tell_fate(r, flight.serial,
		  &(struct task_fate){.ticket = flight.ticket,
				      .code = code,
				      .index = index});
}

int runner_propose(struct running *run, const ProtobufCMessage *body,
		   uint64_t serial, uint64_t ticket)
{
	struct blob *sealed = command_seal_body(body);
	int rc = propose_sealed(run, blob_bytes(sealed), serial, ticket);

	blob_unref(sealed);
	return rc;
}

int runner_tell(struct running *run, const ProtobufCMessage *body)
{
	return runner_propose(run, body, 0, 0);
}

/* -- the queue ------------------------------------------------------------- */
static void drop_proposal(struct runner *r, struct runner_proposal *p)
{
	if (p->is_cargo)
		atomic_fetch_sub(&r->cargo_bytes, p->command->len);
	else
		atomic_fetch_sub(&r->queue_bytes, p->note.size_bytes);
	r->n_cargo -= p->is_cargo;
	blob_unref(p->command);
	free(p);
}

void runner_take_proposal(struct running *run, struct runner_proposal *p)
{
	struct runner *r = &run->runner;

	p->note.next = NULL;
	p->deadline_us =
		ground_now_us(run->ground) + (int64_t)LIMIT_PROPOSAL_MS * 1000;
	*r->queue_tail = p;
	r->queue_tail = (struct runner_proposal **)&p->note.next;
	r->n_cargo += p->is_cargo;
	runner_propose_turn(run);
}

/* True: it has left the queue's head. */
static bool try_head(struct running *run, struct runner_proposal *p)
{
	struct runner *r = &run->runner;

	/* Nobody waits for it any more: under its epoch it may be refused or
	 * count, both are right. */
	if (p->serial && !runner_find(r, p->serial))
		return true;
	int rc = propose_sealed(run, blob_bytes(p->command), p->serial,
				p->ticket);
	if (!rc)
		return true;
	bool may_wait = rc == ERR_BUSY || rc == ERR_NO_LEADER;
	if (may_wait && ground_now_us(run->ground) < p->deadline_us)
		return false;
	tell_fate(r, p->serial,
		  &(struct task_fate){.ticket = p->ticket, .code = rc});
	return true;
}

/* Large values take their time. What their task proposes behind them waits, and
 * nobody else does. */
static bool is_behind_cargo(struct running *run, struct runner_proposal *p)
{
	struct runner *r = &run->runner;

	if (r->n_cargo == 0)
		return false;
	for (struct runner_proposal *q = r->queue; q != p;
	     q = (struct runner_proposal *)q->note.next) {
		if (q->serial != p->serial)
			continue;
		p->deadline_us = ground_now_us(run->ground) +
				 (int64_t)LIMIT_PROPOSAL_MS * 1000;
		return true;
	}
	return false;
}

void runner_propose_turn(struct running *run)
{
	struct runner *r = &run->runner;
	struct runner_proposal **at = &r->queue;

	while (*at) {
		struct runner_proposal *p = *at;
		if (is_behind_cargo(run, p) ||
		    (p->is_cargo && !runner_cargo_step(run, p))) {
			at = (struct runner_proposal **)&p->note.next;
			continue;
		}
		if (!p->is_cargo && !try_head(run, p))
			return;
		*at = (struct runner_proposal *)p->note.next;
		if (!*at)
			r->queue_tail = at;
		drop_proposal(r, p);
	}
}

void runner_propose_close(struct runner *r)
{
	while (r->queue) {
		struct runner_proposal *p = r->queue;
		r->queue = (struct runner_proposal *)p->note.next;
		drop_proposal(r, p);
	}
	free(r->flights);
	r->flights = NULL;
}

void runner_say(struct running *run, const char *type, const char *text)
{
	const Synod__Command__Event event =
		ground_event(run->ground, type, text);

	(void)runner_tell(run, &event.base); /* an event may be lost */
}

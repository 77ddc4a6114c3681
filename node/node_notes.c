/* What other threads tell the loop. */
#include <stdlib.h>

#include "base/log.h"
#include "node/node.h"
#include "node/run/schema/queue.h"
#include "proto/codec.h"

static void take_frame(struct node *n, uint64_t peer, struct blob *frame)
{
	enum { AT_KIND = 1 };
	enum peers_say say = peers_say(n, peer);

	peers_alive(n, peer);
	if (say == PEERS_SAY_NOTHING ||
	    (say == PEERS_SAY_RAFT && (frame->len < CODEC_HEADER_BYTES ||
				       frame->data[AT_KIND] != CODEC_ENVELOPE)))
		return;
	if (!figures_take(&n->run, peer, frame) &&
	    !remote_checks_take(&n->run, peer, frame) && n->ground.replica)
		replica_recv(n->ground.replica, peer, frame);
}

static void take_wire(struct node *n, struct wire_note *w)
{
	switch (w->note.kind) {
	case NOTE_WIRE_FRAME:
		take_frame(n, w->peer, w->frame);
		break;
	case NOTE_WIRE_STRANGER:
		peers_knocked(n, w);
		break;
	case NOTE_WIRE_UP:
		if (w->channel == WIRE_RAFT)
			peers_up(n, w->peer);
		break;
	case NOTE_WIRE_DOWN:
		/* When a process dies both channels break; bulk alone may just
		 * have been closed for its silence, and that is no reason for
		 * an election. */
		if (w->channel == WIRE_RAFT) {
			peers_down(n, w->peer);
			remote_checks_lost(&n->run, w->peer);
		}
		break;
	case NOTE_WIRE_HELLO:
		peers_heard(n, &w->hello);
		break;
	default:
		log_event(LOG_WARN, "wire_refused", "peer=%s reason=%s text=%s",
			  members_find_peer(&n->ground.members, w->peer)
				  ? members_name(&n->ground.members, w->peer)
				  : "?",
			  w->reason, LOG_Q(w->text));
		break;
	}
	wire_note_free(w);
}

static void take_applied(struct node *n, struct state_applied *applied)
{
	unsigned changed = machine_take_changed(&n->ground.machine);

	n->ground.state_done = applied->index;
	if (n->ground.replica)
		replica_applied(n->ground.replica, applied->index);
	images_try_install(n);
	free(applied);
	if (changed & CONTROL_CHANGED_EVENTS)
		n->ground.has_new_events = true;
	if (changed & CONTROL_CHANGED_TASKS)
		schema_queue_reload(&n->run);
	if (changed & (CONTROL_CHANGED_MEMBERS | CONTROL_CHANGED_CLUSTER)) {
		keystore_turn(&n->ground, true);
		peers_read_state(n);
		peers_turn(n);
		peers_refresh(n);
	}
}

static void take_note(struct node *n, struct note *note)
{
	/* A frame that brings work changes the log. */
	if (note->kind != NOTE_WIRE_FRAME)
		n->busy_us = ground_now_us(&n->ground);
	switch (note->kind) {
	case NOTE_LOG_DONE:
		port_disk_done(n, ((struct log_done *)note)->ticket);
		free(note);
		break;
	case NOTE_STATE_APPLIED:
		take_applied(n, (struct state_applied *)note);
		break;
	case NOTE_DOOR_REQUEST:
		admin_request(&n->admin, (struct door_request *)note);
		break;
	case NOTE_JOB_DONE:
		((struct job *)note)->done((struct job *)note);
		break;
	case NOTE_TASK_PROPOSAL:
	case NOTE_TASK_ENDED:
		runner_note(&n->run, note);
		break;
	default:
		take_wire(n, (struct wire_note *)note);
		break;
	}
}

/* The loop has ended: give back what nobody will look at. */
void node_drop_note(struct note *note)
{
	switch (note->kind) {
	case NOTE_LOG_DONE:
	case NOTE_STATE_APPLIED:
		free(note);
		break;
	case NOTE_DOOR_REQUEST:
		door_reply((struct door_request *)note, NULL);
		break;
	case NOTE_JOB_DONE:
		((struct job *)note)->drop((struct job *)note);
		break;
	case NOTE_TASK_PROPOSAL:
	case NOTE_TASK_ENDED:
		runner_drop_note(note);
		break;
	default:
		wire_note_free((struct wire_note *)note);
		break;
	}
}

bool node_take_notes(struct node *n)
{
	/* Otherwise the timeouts would blame the peers for our own stall. */
	if (loop_was_stalled(&n->loop))
		wire_read_now(n->ground.wire);
	struct note *note = mailbox_take(&n->ground.mailbox);
	bool any = note != NULL;

	while (note) {
		struct note *next = note->next;
		take_note(n, note);
		note = next;
	}
	return any;
}

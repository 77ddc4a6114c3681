#include "node/ground/submissions.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "cluster/core/control/command.h"
#include "node/ground/ground.h"

struct pending_submission {
	struct pending_submission *next;
	uint64_t serial; /* in the tag */
	uint64_t index;  /* 0: not committed yet */
	struct submission submission;
};

int submissions_propose(struct ground *ground, const Synod__Command__Command *c,
			struct submission submission, struct err *e)
{
	struct submissions *d = &ground->submissions;

	if (!ground->replica || ground->phase != NODE_RUNNING)
		return err_set(
			e, ERR_NO_LEADER,
			ground->phase < NODE_RUNNING
				? "this node waits for the others to join the cluster; "
				  "start them, then try again"
				: "this node is shutting down; connect to another node");
	struct blob *sealed = command_seal(c);
	uint64_t serial = ++d->last_serial;
	int rc = ground_propose(ground, blob_bytes(sealed),
				NODE_TAG_ADMIN | serial, e);
	blob_unref(sealed);
	if (rc)
		return rc;
	struct pending_submission *call = mem_zero(1, sizeof(*call));
	*call = (struct pending_submission){
		.next = d->pending, .serial = serial, .submission = submission};
	d->pending = call;
	return 0;
}

static void finish_submission(struct ground *ground,
			      struct pending_submission **at, int code,
			      const char *text)
{
	struct pending_submission *call = *at;

	*at = call->next;
	snprintf(ground->submissions.refusal,
		 sizeof(ground->submissions.refusal), "%s", text);
	call->submission.done(call->submission.room, call->submission.ctx, code,
			      call->index);
	ground->submissions.refusal[0] = '\0';
	free(call);
}

const char *submissions_refusal(const struct ground *ground)
{
	return ground->submissions.refusal;
}

void submissions_fate(struct ground *ground, uint64_t tag, int code,
		      uint64_t index)
{
	struct pending_submission **at = &ground->submissions.pending;

	while (*at && (NODE_TAG_ADMIN | (*at)->serial) != tag)
		at = &(*at)->next;
	CHECK(*at);
	if (code)
		finish_submission(ground, at, code, "");
	else
		(*at)->index = index;
}

void submissions_turn(struct ground *ground)
{
	struct pending_submission **at = &ground->submissions.pending;

	while (*at) {
		struct pending_submission *call = *at;
		struct decided_refusal r = {0};
		if (!call->index || call->index > ground->state_done) {
			at = &call->next;
			continue;
		}
		struct decided *d = &ground->machine.decided;
		if (!decided_refusal(d, call->index, &r) &&
		    decided_is_forgotten(d, call->index))
			r = (struct decided_refusal){
				.code = ERR_UNKNOWN_FATE,
				.text = "the request was committed, but this node no longer knows whether it took effect; "
					"check the result before you retry"};
		finish_submission(ground, at, r.code, r.text);
	}
}

void submissions_close(struct ground *ground)
{
	while (ground->submissions.pending)
		finish_submission(ground, &ground->submissions.pending,
				  ERR_UNKNOWN_FATE,
				  "the node is shutting down");
}

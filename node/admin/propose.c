/* The plain case of a request: a command, and the answer "done". */
#include <stdio.h>
#include <stdlib.h>

#include "node/admin/admin.h"

struct plain_call {
	struct door_request *request;
	const char *hint; /* a literal, when it is refused */
	char text[256];
};

static void plain_done(void *room, void *ctx, int code, uint64_t index)
{
	struct admin *admin = room;
	struct plain_call *call = ctx;
	const char *why = deeds_refusal(admin->ground);
	Synod__Admin__DoneResponse body;
	Synod__Admin__Response response;

	if (code) {
		admin_refuse(call->request, code,
			     why[0] ? why : err_sentence(code), call->hint);
		free(call);
		return;
	}
	synod__admin__done_response__init(&body);
	synod__admin__response__init(&response);
	body.index = index;
	body.text = call->text;
	response.index = index;
	response.body_case = SYNOD__ADMIN__RESPONSE__BODY_DONE;
	response.done = &body;
	admin_reply(call->request, &response);
	free(call);
}

void admin_do(struct admin *admin, struct door_request *request,
	      const Synod__Command__Command *c, const struct admin_deed *deed)
{
	struct plain_call *call = mem_zero(1, sizeof(*call));
	struct err e = {0};

	call->request = request;
	call->hint = deed->hint;
	snprintf(call->text, sizeof(call->text), "%s", deed->text);
	if (!deeds_propose(admin->ground, c,
			   (struct deed){plain_done, admin, call}, &e))
		return;
	admin_refuse(request, e.code, e.text, ground_propose_hint(e.code));
	free(call);
}

/* The requests of `synodctl link`. Loop thread. */
#include <string.h>

#include <stdlib.h>

#include "node/admin/admin.h"
#include "node/diff/link_job.h"
#include "node/task/viewer/shown.h"
#include "proto/level.h"

/* The role table relies on `text` and `is_dry_run` fitting the action. */
static int check_link_request(const struct admin *admin,
			      const Synod__Admin__LinkRequest *in,
			      struct err *e)
{
	const bool is_change =
		in->action >= SYNOD__ADMIN__LINK_REQUEST__ACTION__SET;
	const bool is_preview =
		in->action == SYNOD__ADMIN__LINK_REQUEST__ACTION__PREVIEW;

	if ((unsigned)in->action > SYNOD__ADMIN__LINK_REQUEST__ACTION__REMOVE ||
	    is_preview != (in->text[0] != '\0') ||
	    (is_change ? !in->sync[0] : in->is_dry_run))
		return err_set(e, ERR_INVALID,
			       "the request lacks a sync or a definition; "
			       "see synodctl help link");
	for (size_t i = 0; i < in->n_links; i++)
		for (size_t j = 0; j < in->links[i]->n_ids; j++)
			if (strcmp(in->links[i]->ids[j], SHOWN_WITHHELD) == 0)
				return err_set(
					e, ERR_INVALID,
					"%s is not an ID; "
					"an admin can get the IDs with synodctl link report --reveal",
					SHOWN_WITHHELD);
	if (admin->ground->phase != NODE_RUNNING ||
	    !admin->ground->members.level)
		return err_set(
			e, ERR_NO_LEADER,
			"this node is not an active member yet; try again shortly");
	if (is_change && admin->ground->members.level < LEVEL_COMPLETE_LOG)
		return err_set(
			e, ERR_REFUSED,
			"changing links needs cluster feature version %d; "
			"upgrade all nodes first",
			LEVEL_COMPLETE_LOG);
	return 0;
}

/* 0: the request was refused. */
static uint64_t begin_link_job(struct admin *admin,
			       struct door_request *request,
			       const Synod__Admin__LinkRequest *in)
{
	struct err e = {0};
	uint64_t id = 0;

	if (in->sync[0] && !in->text[0] &&
	    !admin_find_sync(admin, request, in->sync))
		return 0;
	if (check_link_request(admin, in, &e) ||
	    comparison_begin(admin, request,
			     &(struct comparison_wish){.link = in}, &id, &e))
		admin_refuse(request, e.code, e.text, NULL);
	return id;
}

/* The job may have ended by now, so ctx is its ID. */
static void link_command_done(void *room, void *ctx, int code, uint64_t index)
{
	struct link_job *job = comparison_link(room, *(uint64_t *)ctx);

	if (job)
		link_job_decided(job, code, index);
	free(ctx);
}

static void propose_for_job(struct admin *admin, uint64_t id,
			    const ProtobufCMessage *command)
{
	uint64_t *ctx = mem_alloc(sizeof *ctx);
	struct err e = {0};

	*ctx = id;
	if (admin_propose(admin, command,
			  (struct submission){link_command_done, admin, ctx},
			  &e))
		link_command_done(admin, ctx, e.code, 0);
}

static void admin_link(struct admin *admin, struct door_request *request,
		       const Synod__Admin__Request *asked)
{
	const Synod__Admin__LinkRequest *in = asked->link;
	const uint64_t id =
		in->id ? in->id : begin_link_job(admin, request, in);
	struct link_news news;
	struct err e = {0};

	if (!id)
		return;
	struct link_job *job = comparison_link(admin, id);

	if (!job || link_job_action(job) != in->action) {
		admin_refuse(
			request, ERR_NOTFOUND,
			"the command was lost because the node restarted or the command expired",
			"run the same command again");
		return;
	}
	const int rc = link_job_poll(job, &news, &e);

	news.body.id = id;
	if (rc)
		admin_refuse(request, rc, e.text, NULL);
	else
		admin_reply(request,
			    news.refusal ? news.refusal : &news.body.base);
	if (rc || news.body.is_done || in->is_over)
		comparison_end(admin, id);
	else if (news.command)
		propose_for_job(admin, id, news.command);
}

const struct request_type request_link = {
	.body = SYNOD__ADMIN__REQUEST__BODY_LINK,
	.handle = admin_link,
	.rules = {{.when = "text",
		   .role = ROLE_ADMIN,
		   .audit = AUDIT_BEFORE_OR_LATER,
		   .fields = "file sync table"},
		  {.when = "PREVIEW", .role = ROLE_ADMIN, .audit = AUDIT_NONE},
		  {.when = "id", .role = ROLE_OPERATOR, .audit = AUDIT_NONE},
		  {.when = "is_dry_run",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_READ,
		   .fields = "sync table"},
		  {.when = "REPORT",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE_OR_LATER,
		   .fields = "sync table"},
		  {.when = "SET",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE,
		   .fields = "sync table links file"},
		  {.when = "REMOVE",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE,
		   .fields = "sync table links all is_undo"}},
};

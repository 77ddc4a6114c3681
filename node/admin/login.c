/* synodctl connection login. The node redeems the authorization code, so the
 * client secret and the tokens never reach synodctl. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/shell.h"
#include "cluster/core/control/command.h"
#include "connectors/interface/connector.h"
#include "node/admin/admin.h"
#include "node/define/define.h"
#include "proto/level.h"

struct login_job {
	struct job job; /* first */
	struct admin *admin;
	struct door_request *request;
	Synod__Admin__LoginRequest *asked;      /* a copy */
	Synod__Definition__Connection *applied; /* a copy; NULL with a file */
	char cluster[2 * CONTROL_ID_BYTES + 1];
	struct arena arena;
	struct connector_consent consent;
	char text[CONNECTOR_TEXT_MAX];
	struct err e, test;
};

static void free_login_job(struct login_job *j)
{
	explicit_bzero(j->asked->code, strlen(j->asked->code));
	protobuf_c_message_free_unpacked(&j->asked->base, NULL);
	if (j->applied)
		protobuf_c_message_free_unpacked(&j->applied->base, NULL);
	arena_free(&j->arena);
	free(j);
}

/* -- on the definer -------------------------------------------------------- */
/* NULL: see j->e. */
static const Synod__Definition__Connection *
connection_in_file(struct login_job *j)
{
	const Synod__Admin__LoginRequest *in = j->asked;
	const Synod__Definition__Connection *k = NULL;
	struct config_problems problems;

	config_problems_init(&problems);
	struct define_text *d = define_read(bytes_of_text(in->text), in->file,
					    connectors_at, &problems);

	if (!d)
		err_set(&j->e, ERR_INVALID,
			"%.200s is not valid on this node; "
			"run synodctl config plan with it",
			in->file);
	else if (!(k = define_connection_named(d, in->name, &j->arena)))
		err_set(&j->e, ERR_NOTFOUND,
			"%.200s has no connection '%.64s'; correct the name",
			in->file, in->name);
	define_text_free(d);
	config_problems_clear(&problems);
	return k;
}

static void run_login(struct job *job)
{
	struct login_job *j = (struct login_job *)job;
	const Synod__Definition__Connection *k =
		j->applied ? j->applied : connection_in_file(j);

	if (!k)
		return;
	const struct connector *c = connectors_find(k->type);
	const struct connector_target t = admin_target(j->admin, k, j->cluster);

	if (!c || !c->login.begin) {
		err_set(&j->e, ERR_INVALID,
			"connection '%s' is of type %s, which has no OAuth login; "
			"set its password with synodctl secret set",
			k->name, k->type);
	} else if (j->asked->action ==
		   SYNOD__ADMIN__LOGIN_REQUEST__ACTION__BEGIN) {
		(void)c->login.begin(&t, &j->arena, &j->consent, &j->e);
	} else {
		const struct connector_consent given = {
			.code = j->asked->code, .verifier = j->asked->verifier};

		if (!c->login.finish(&t, &given, &j->e) &&
		    !secrets_test(c, &t, j->text, sizeof j->text, &j->test))
			j->test.code = 0;
	}
}

/* -- on the loop ----------------------------------------------------------- */
static char *text_or_empty(const char *text)
{
	return command_text(text ? text : "");
}

static void end_login(struct job *job)
{
	struct login_job *j = (struct login_job *)job;
	Synod__Admin__LoginResponse body;

	synod__admin__login_response__init(&body);
	body.url = text_or_empty(j->consent.url);
	body.redirect_url = text_or_empty(j->consent.redirect_url);
	body.state = text_or_empty(j->consent.state);
	body.verifier = text_or_empty(j->consent.verifier);
	body.code = j->test.code;
	body.text = j->test.code ? j->test.text : j->text;
	if (j->applied && j->text[0])
		runner_reached(j->admin->run, j->applied->id);
	if (j->e.code)
		admin_refuse(j->request, j->e.code, j->e.text, NULL);
	else
		admin_reply(j->request, &body.base);
	free_login_job(j);
}

static void drop_login(struct job *job)
{
	struct login_job *j = (struct login_job *)job;

	admin_refuse(j->request, ERR_CLOSED, "the node is shutting down", NULL);
	free_login_job(j);
}

static void refuse_unapplied(struct door_request *request, const char *name)
{
	char text[ERR_TEXT_MAX], hint[ERR_TEXT_MAX];

	(void)snprintf(text, sizeof text,
		       "the applied definition has no connection '%.64s'; "
		       "name the definition file that has it",
		       name);
	(void)snprintf(hint, sizeof hint,
		       "synodctl connection login %.200s -f FILE",
		       SHELL_Q(name));
	admin_refuse(request, ERR_NOTFOUND, text, hint);
}

static void admin_login(struct admin *admin, struct door_request *request,
			const Synod__Admin__Request *asked)
{
	const Synod__Admin__LoginRequest *in = asked->login;
	const Synod__Definition__Connection *applied =
		in->text[0] ? NULL
			    : catalog_connection_named(
				      runner_catalog(admin->run), in->name);

	if (!in->text[0] && !applied) {
		refuse_unapplied(request, in->name);
		return;
	}
	/* A new cluster has no feature version yet. */
	if (!admin->ground->members.has_cluster) {
		admin_decline(
			request, ERR_NO_LEADER,
			"the cluster is still being initialized; try again shortly",
			ground_propose_hint(ERR_NO_LEADER));
		return;
	}
	if (admin->ground->members.level < LEVEL_LOGIN) {
		admin_refuse(request, ERR_REFUSED,
			     "an OAuth login needs cluster feature version 4; "
			     "upgrade all nodes",
			     ground_propose_hint(ERR_REFUSED));
		return;
	}
	struct login_job *j = mem_zero(1, sizeof *j);

	j->job = (struct job){
		.run = run_login, .done = end_login, .drop = drop_login};
	j->admin = admin;
	j->request = request;
	j->asked = admin_copy_message(&in->base);
	j->applied = applied ? admin_copy_message(&applied->base) : NULL;
	ground_cluster_hex(admin->ground, j->cluster);
	arena_init(&j->arena, 4096);
	worker_give(&admin->ground->definer, &j->job);
}

const struct request_type request_login = {
	.body = SYNOD__ADMIN__REQUEST__BODY_LOGIN,
	.handle = admin_login,
	.rules = {{.when = "BEGIN",
		   .role = ROLE_ADMIN,
		   .audit = AUDIT_NONE,
		   .fields = "name file"},
		  {.when = "FINISH",
		   .role = ROLE_ADMIN,
		   .audit = AUDIT_BEFORE,
		   .fields = "name file"}},
};

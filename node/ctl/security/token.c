/* synodctl token create, list and revoke. */
#include <stdio.h>

#include "base/phrase.h"
#include "node/ctl/act.h"
#include "node/ctl/command.h"
#include "proto/role.h"

enum {
	DEFAULT_LIFETIME_S = 90 * 86400,
	NAMES_END = CTL_LINE_MAX - LIMIT_NAME_BYTES - 40
};

static const struct ctl_due due = {
	.body_case = SYNOD__ADMIN__RESPONSE__BODY_TOKEN,
	.otherwise = "not a list of tokens",
};

static const struct column create_columns[] = {
	{"token", "TOKEN", COLUMN_TEXT, 0},
	{"name", "NAME", COLUMN_TEXT, 0},
	{"role", "ROLE", COLUMN_TEXT, 0},
	{"expires", "EXPIRES", COLUMN_TIME, 0},
	{"id", "ID", COLUMN_TEXT, COLUMN_IS_WIDE},
};
SHAPE(new_token, create_columns);

static int run_token_create(struct ctl *c)
{
	Synod__Admin__TokenRequest body;
	const char *role = c->options.role ? c->options.role : "viewer";

	synod__admin__token_request__init(&body);
	if (!role_named(role))
		return ctl_usage(
			c,
			"'%.64s' is not a role; use viewer, operator or admin",
			role);
	body.action = SYNOD__ADMIN__TOKEN_REQUEST__ACTION__CREATE;
	body.name = c->args[0];
	body.role = ctl_text(role);
	body.lifetime_s = c->options.expires_ms
				  ? (uint64_t)c->options.expires_ms / 1000
				  : DEFAULT_LIFETIME_S;
	const int rc = ctl_ask(c, &body.base, &due);

	if (rc)
		return rc;
	const Synod__Admin__TokenResponse *r = c->response->token;
	if (r->n_tokens != 1)
		return ctl_fail_answer(c, "not a token");
	const Synod__Admin__TokenInfo *t = r->tokens[0];
	const struct cell cells[] = {
		cell_text(r->secret), cell_text(t->name), cell_text(t->role),
		cell_time(t->expires_us), cell_text(t->id)};

	/* The token must not be cut at the edge of the terminal. */
	c->output.width = 0;
	output_begin(&c->output, create_columns, N_OF(create_columns));
	output_row(&c->output, cells);
	ctl_note(c, "store the token now: it cannot be shown again");
	return 0;
}

static const struct ctl_flag create_flags[] = {
	OPTION_TEXT("role", 0, "ROLE", role,
		    "the token's role: viewer (default), operator or admin"),
	OPTION_AGE("expires", 0, "TIME", expires_ms,
		   "lifetime, such as 12h or 30d (default 90d, at most 3650d)"),
	{0},
};

const struct ctl_command command_token_create = {
	.noun = "token",
	.verb = "create",
	.args = "NAME",
	.summary = "create a token for the HTTP API",
	.detail =
		"The token is shown once, because the cluster stores only its hash. "
		"It is valid on every node until it expires or is revoked. "
		"Send it as `Authorization: Bearer TOKEN`. "
		"The audit log shows NAME as the caller.",
	.flags = create_flags,
	.examples = {"synodctl token create deploy --role admin --expires 30d",
		     "synodctl token create grafana -o name"},
	.risk = RISK_SAFE,
	.args_max = 1,
	.without_args = "missing argument: a name for the token",
	.role = ROLE_ADMIN,
	.route = {.method = "POST", .path = "/tokens", .args = "name"},
	.result = {.rows = {&shape_new_token}},
	.group = GROUP_SECURITY,
	.order = 900,
	.api_order = 911,
	.run = run_token_create,
};

static const struct column list_columns[] = {
	{"name", "NAME", COLUMN_TEXT, 0},
	{"role", "ROLE", COLUMN_TEXT, 0},
	{"state", "STATE", COLUMN_TEXT, 0},
	{"expires", "EXPIRES", COLUMN_TIME, 0},
	{"created", "CREATED", COLUMN_TIME, 0},
	{"author", "BY", COLUMN_TEXT, 0},
	{"id", "ID", COLUMN_TEXT, 0},
};
SHAPE(token, list_columns);

static int run_token_list(struct ctl *c)
{
	Synod__Admin__TokenRequest body;

	synod__admin__token_request__init(&body);
	body.sessions = c->options.wants_sessions;
	const int rc = ctl_ask(c, &body.base, &due);

	if (rc)
		return rc;
	const Synod__Admin__TokenResponse *all = c->response->token;
	output_begin(&c->output, list_columns, N_OF(list_columns));
	for (size_t i = 0; i < all->n_tokens; i++) {
		const Synod__Admin__TokenInfo *t = all->tokens[i];
		const struct cell cells[] = {
			cell_text(t->name),
			cell_text(t->role),
			cell_text(t->is_expired ? "expired" : "active"),
			cell_time(t->expires_us),
			cell_time(t->created_us),
			cell_text(t->author),
			cell_text(t->id)};

		output_row(&c->output, cells);
	}
	if (all->n_tokens == 0)
		ctl_note(c, "there are no %s",
			 body.sessions ? "console sessions" : "API tokens");
	return 0;
}

static const struct ctl_flag list_flags[] = {
	OPTION_SWITCH("sessions", 0, wants_sessions,
		      "list the console sessions of single sign-on instead"),
	{0},
};

const struct ctl_command command_token_list = {
	.noun = "token",
	.verb = "list",
	.args = "",
	.summary = "list the API tokens, without their secrets",
	.detail =
		"An expired token stays listed for at least 30 days, "
		"unless it is revoked or its name is reused. "
		"For a session, BY is the user's subject at the OpenID provider.",
	.flags = list_flags,
	.examples = {"synodctl token list", "synodctl token list --sessions"},
	.risk = RISK_READ,
	.role = ROLE_ADMIN,
	.route = {.method = "GET", .path = "/tokens"},
	.result = {.rows = {&shape_token}},
	.group = GROUP_SECURITY,
	.order = 910,
	.run = run_token_list,
};

/* Names the API tokens, because programs may still depend on them. */
static int confirm_user(struct ctl *c)
{
	Synod__Admin__TokenRequest body;
	char effect[CTL_LINE_MAX] = "";
	size_t i = 0;

	synod__admin__token_request__init(&body);
	body.name = c->args[0];
	const int rc = ctl_ask(c, &body.base, &due);

	if (rc)
		return rc;
	const Synod__Admin__TokenResponse *r = c->response->token;

	phrase_add(
		effect, sizeof effect,
		"All nodes will reject the sessions, console links and JWTs of %.80s, "
		"and %zu API token%s",
		body.name, r->n_tokens, phrase_s(r->n_tokens));
	for (; i < r->n_tokens && strlen(effect) < NAMES_END; i++)
		phrase_add(effect, sizeof effect, "%s %s", i ? "," : ":",
			   r->tokens[i]->name);
	phrase_add(effect, sizeof effect, "%s. This cannot be undone.",
		   i < r->n_tokens ? " and others" : "");
	return ctl_confirm(c, effect);
}

static int revoke_user(struct ctl *c)
{
	Synod__Admin__TokenRequest body;

	if (c->options.wants_sessions)
		return ctl_usage(
			c, "--user includes the sessions; omit --sessions");
	if (!c->args[0][0])
		return ctl_usage(c, "missing argument: the name of the user");
	const int rc = c->options.is_yes ? 0 : confirm_user(c);

	synod__admin__token_request__init(&body);
	body.action = SYNOD__ADMIN__TOKEN_REQUEST__ACTION__REVOKE_USER;
	body.name = c->args[0];
	/* The end of the text says what was not revoked. */
	c->output.width = 0;
	return rc ? rc : act_run(c, &body.base, body.name, "revoked");
}

static int run_token_revoke(struct ctl *c)
{
	Synod__Admin__TokenRequest body;
	char effect[CTL_LINE_MAX];

	if (c->options.is_user)
		return revoke_user(c);
	synod__admin__token_request__init(&body);
	body.action = SYNOD__ADMIN__TOKEN_REQUEST__ACTION__REVOKE;
	body.name = c->args[0];
	body.sessions = c->options.wants_sessions;
	(void)snprintf(effect, sizeof effect,
		       "All nodes will reject %s %.80s. This cannot be undone.",
		       body.sessions ? "the console sessions of" : "the token",
		       body.name);
	const int rc = ctl_confirm(c, effect);

	return rc ? rc : act_run(c, &body.base, body.name, "revoked");
}

static const struct ctl_flag revoke_flags[] = {
	OPTION_SWITCH("sessions", 0, wants_sessions,
		      "end only the console sessions of the user NAME"),
	OPTION_SWITCH("user", 0, is_user,
		      "revoke all sessions and tokens of the user NAME"),
	{0},
};

const struct ctl_command command_token_revoke = {
	.noun = "token",
	.verb = "revoke",
	.args = "NAME",
	.summary = "revoke an API token, or all access tokens of a user",
	.detail =
		"With --user, NAME is a user's name or OpenID subject. "
		"That ends the user's sessions, console links and current JWTs, an API token of that name, "
		"and all tokens that the user created, also through other tokens. "
		"It does not revoke certificates. "
		"A node that is down or partitioned learns of it when it reconnects. "
		"Until then it may answer reads for the token.",
	.flags = revoke_flags,
	.examples = {"synodctl token revoke deploy",
		     "synodctl token revoke alice@example.com --user"},
	.risk = RISK_DISRUPTIVE,
	.args_max = 1,
	.without_args = "missing argument: the name of the token",
	.role = ROLE_ADMIN,
	.route = {.method = "DELETE", .path = "/tokens/{name}", .args = "name"},
	.result = {.rows = {&shape_action}},
	.group = GROUP_SECURITY,
	.order = 920,
	.run = run_token_revoke,
};

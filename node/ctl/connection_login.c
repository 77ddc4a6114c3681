/* synodctl connection login: the OAuth 2 authorization code flow. */
#include "base/phrase.h"
#include "node/ctl/command.h"
#include "node/ctl/config_file.h"
#include "node/ctl/redirect.h"

enum { CONSENT_WAIT_MS = 10 * 60 * 1000, LOGIN_TIMEOUT_MS = 120 * 1000 };

static const struct ctl_due login_due = {
	.body_case = SYNOD__ADMIN__RESPONSE__BODY_LOGIN,
	.otherwise = "not about a login",
	.timeout_min_ms = LOGIN_TIMEOUT_MS};

static const struct column login_columns[] = {
	{"name", "NAME", COLUMN_TEXT, 0},
	{"text", "RESULT", COLUMN_TEXT, 0},
};
SHAPE(login, login_columns);

static const struct column consent_columns[] = {
	{"url", "URL", COLUMN_TEXT, 0},
	{"redirect_url", "REDIRECT", COLUMN_TEXT, 0},
	{"state", "STATE", COLUMN_TEXT, 0},
	{"verifier", "VERIFIER", COLUMN_TEXT, 0},
};
SHAPE(consent, consent_columns);

/* The first of two steps. The caller receives the redirect itself. */
static void put_consent(struct ctl *c, const Synod__Admin__LoginResponse *r)
{
	const struct cell cells[] = {
		cell_text(r->url), cell_text(r->redirect_url),
		cell_text(r->state), cell_text(r->verifier)};

	c->output.width = 0;
	output_begin(&c->output, consent_columns, N_OF(consent_columns));
	output_row(&c->output, cells);
	ctl_note(
		c,
		"open the URL and grant access, check that the redirect has the same state, "
		"then repeat this command with its code and the verifier");
}

/* These are prompts, so --quiet does not hide them. */
static void show_consent(struct ctl *c, const Synod__Admin__LoginResponse *r,
			 bool is_listening)
{
	FILE *out = c->world->err;

	(void)fprintf(out,
		      "Open this URL in a browser and grant access:\n\n"
		      "%s\n\n"
		      "The OAuth application must allow the redirect URL %s\n"
		      "%s, the last page may fail to load.\n"
		      "Paste its URL from the address bar here.\n",
		      r->url, r->redirect_url,
		      is_listening ? "If the browser runs on another machine"
				   : "After you grant access");
	(void)fflush(out);
}

static int show_login(struct ctl *c, const struct config_file *file)
{
	const Synod__Admin__LoginResponse *r = c->response->login;
	char text[ERR_TEXT_MAX + 32] = "";

	if (r->code)
		return ctl_error(
			c, r->code, NULL,
			"the login is stored, but the connection test failed: %s; "
			"check the scopes and the user's permissions, then run synodctl connection test %s",
			r->text, c->args[0]);
	phrase_add(text, sizeof text, "logged in; %s", r->text);
	const struct cell cells[] = {cell_text(c->args[0]), cell_text(text)};

	output_begin(&c->output, login_columns, N_OF(login_columns));
	output_row(&c->output, cells);
	output_flush(&c->output);
	if (file->text)
		ctl_note(c, "next: synodctl config plan -f %s",
			 config_file_word(file));
	return 0;
}

static int finish_login(struct ctl *c, Synod__Admin__LoginRequest *ask,
			const Synod__Admin__LoginResponse *begun)
{
	struct redirect *r =
		redirect_open(c, begun->redirect_url, begun->state);

	show_consent(c, begun, r->listen_fd >= 0);
	int rc = redirect_wait(r, c->options.wait_ms ? c->options.wait_ms
						     : CONSENT_WAIT_MS);

	if (!rc && r->error[0])
		rc = ctl_error(c, ERR_REFUSED, c->line,
			       "the provider did not grant access: %s; "
			       "nothing was stored, so run the command again",
			       r->error);
	ask->action = SYNOD__ADMIN__LOGIN_REQUEST__ACTION__FINISH;
	ask->code = r->code;
	ask->verifier = begun->verifier;
	if (!rc)
		rc = ctl_ask(c, &ask->base, &login_due);
	ask->code = ask->verifier = NULL;
	redirect_close(r);
	return rc;
}

static int run_login(struct ctl *c)
{
	Synod__Admin__LoginRequest ask;
	struct config_file file = {0};
	const struct ctl_options *o = &c->options;
	/* A node must not open a port for the caller's browser. */
	const bool only_begins = !o->code && (o->no_wait || c->world->host);

	if (!o->code != !o->verifier)
		return ctl_usage(c,
				 "--code and --verifier must be used together");
	int rc = c->options.file ? config_file_open(c, c->options.file, &file)
				 : 0;

	synod__admin__login_request__init(&ask);
	ask.name = c->args[0];
	ask.text = ctl_text(file.text);
	ask.file = ctl_text(file.name);
	if (o->code) {
		ask.action = SYNOD__ADMIN__LOGIN_REQUEST__ACTION__FINISH;
		ask.code = ctl_text(o->code);
		ask.verifier = ctl_text(o->verifier);
	}
	if (!rc)
		rc = ctl_ask(c, &ask.base, &login_due);
	if (!rc && only_begins) {
		put_consent(c, c->response->login);
	} else if (!rc && !o->code) {
		Synod__Admin__Response *begun = ctl_take_response(c);

		rc = finish_login(c, &ask, begun->login);
		protobuf_c_message_free_unpacked(&begun->base, NULL);
	}
	if (!rc && !only_begins)
		rc = show_login(c, &file);
	config_file_clear(&file);
	return rc;
}

static const struct ctl_flag login_flags[] = {
	OPTION_DEFINITION,
	OPTION_DURATION("wait", 0, "TIME", wait_ms,
			"how long to wait for the browser (default 10m)"),
	OPTION_SWITCH("no-wait", 0, no_wait,
		      "only print the consent URL and a verifier; "
		      "finish with --code and --verifier"),
	OPTION_TEXT(
		"code", 0, "CODE", code,
		"finish a login with the code from the provider's redirect"),
	OPTION_TEXT("verifier", 0, "TEXT", verifier,
		    "the verifier that was returned with the consent URL"),
	{0},
};

const struct ctl_command command_connection_login = {
	.noun = "connection",
	.verb = "login",
	.args = "NAME",
	.summary = "grant an HTTP connection access with OAuth 2",
	.detail =
		"Prints the provider's consent URL and waits for the browser's redirect on a loopback port. "
		"If the browser runs on another machine, paste the URL of its last page. "
		"The cluster stores the refresh token as a secret and rotates it. "
		"The connection's `auth` must have `login` or `authorize_url`. "
		"Use --file for a connection that is not applied yet. "
		"A new login replaces the old one, and waiting tasks resume by themselves.",
	.flags = login_flags,
	.examples = {"synodctl connection login crm -f synod.yaml",
		     "synodctl connection login crm"},
	.risk = RISK_SAFE,
	.args_max = 1,
	.without_args = "missing argument NAME; see synodctl connection list",
	.role = ROLE_ADMIN,
	.route = {.method = "POST",
		  .path = "/connections/{name}/login",
		  .args = "name",
		  .input = "definition?",
		  .without = "wait no-wait"},
	.result = {.rows = {&shape_consent, &shape_login}},
	.group = GROUP_SETUP,
	.order = 700,
	.run = run_login,
};

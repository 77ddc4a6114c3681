/* The client's part of the OAuth 2 authorization code flow: the consent URL,
 * and the token requests that redeem a code or a refresh token. */
#include "connectors/http/client_inner.h"

#include "base/digest.h"
#include "connectors/http/jwt.h"
#include "connectors/http/oauth_tokens.h"
#include "proto/definition.pb-c.h"

enum {
	/* A client notices a new login or a logout within this time. */
	REREAD_US = 1000 * 1000,
	LOOK_US = 50 * 1000
};

static bool is_refusal(int status)
{
	return status == 400 || status == 401 || status == 403;
}

/* 0: c->token has the response. Otherwise c->error says why not. */
static int redeem(struct client *c, const struct client_field *fields,
		  int64_t until_us)
{
	struct client_token *t = &c->token;
	const uint64_t number = t->number;

	t->fields = fields;
	client_exchange(c, until_us);
	t->fields = NULL;
	if (t->number == number && !c->error.code)
		err_set(&c->error, ERR_TIMEOUT,
			"the OAuth token request could not be sent in time; "
			"run the command again (a task retries automatically)");
	return t->number == number ? c->error.code : 0;
}

static void forget_token(struct client_token *t)
{
	hush_clear(&t->hush);
	t->text = t->refresh = NULL;
}

static void adopt_token(struct client *c)
{
	struct client_token *t = &c->token;
	const char *token = c->grant->access.token;

	if (!t->text || strcmp(t->text, token) != 0) {
		forget_token(t);
		t->text = hush_keep(&t->hush, token);
		t->number++;
	}
	t->is_used = false;
	t->renew_us = client_now_us() + REREAD_US;
	if (c->grant->access.renew_us - connector_wall_us() < REREAD_US)
		t->renew_us = 0;
}

static void refresh_token(struct client *c, int64_t until_us)
{
	struct client_token *t = &c->token;
	const struct client_field fields[] = {
		{"grant_type", "refresh_token", false},
		{"refresh_token", c->grant->refresh, true},
		{0}};
	struct err e = {0};

	if (redeem(c, fields, until_us)) {
		(void)grant_release(c->grant, NULL, &e);
		if (c->error.code != ERR_PERMISSION ||
		    !is_refusal(t->request.status))
			return;
		err_set(&e, ERR_PERMISSION,
			"the OAuth login was revoked or has expired (%s)",
			t->request.why);
		(void)grant_needs_login(c->grant, e.text, &c->error);
		return;
	}
	const int rc = grant_release(
		c->grant,
		&(struct grant_tokens){t->text, t->refresh,
				       client_login_renew_us(t->life_us),
				       t->life_us},
		&e);

	forget_token(t);
	t->rejected = 0;
	if (!rc)
		adopt_token(c);
	else if (rc != ERR_CHANGED)
		err_copy(&c->error, &e);
}

int64_t client_consent_renew(struct client *c)
{
	const int64_t until_us = client_now_us() + GRANT_SEND_US;
	const int state = grant_acquire(c->grant, c->token.rejected, &c->error);

	if (state == GRANT_READY)
		adopt_token(c);
	else if (state == GRANT_LOCKED)
		refresh_token(c, until_us);
	return state == GRANT_WAIT ? LOOK_US : 0;
}

/* -- a new login ----------------------------------------------------------- */
static int check_consent(const struct client *c, struct err *e)
{
	if (c->grant && c->grant->store)
		return 0;
	return err_set(
		e, ERR_INVALID,
		"connection '%s' does not use the OAuth consent flow; "
		"write auth: { login: PROVIDER, client: ID, secret: secret://NAME }, "
		"or give `authorize_url` and `token_url` instead of `login`",
		c->target.connection->name);
}

/* A missing secret should be reported before the user has consented. */
static int check_secret(const struct client *c, struct err *e)
{
	struct hush kept = {0};
	const char *text;
	const int rc =
		client_login_secret(c, c->api->auth.secret, &kept, &text, e);

	hush_clear(&kept);
	return rc;
}

int client_consent_begin(struct client *c, struct arena *arena,
			 struct connector_consent *out, struct err *e)
{
	const struct api_auth *auth = &c->api->auth;
	char state[JWT_WORD_SIZE], verifier[JWT_WORD_SIZE];
	char challenge[JWT_WORD_SIZE];
	struct value_buf text = {0};
	struct http_url url;

	if (check_consent(c, e) || check_secret(c, e))
		return e->code;
	if (!http_url_read(c->base.text, auth->authorize_url, arena, &url))
		return err_set(
			e, ERR_INVALID,
			"`authorize_url` must be a URL such as https://host/path");
	jwt_random_word(state);
	jwt_random_word(verifier);
	jwt_challenge(verifier, challenge);
	const struct client_field fields[] = {
		{"response_type", "code", false},
		{"client_id", auth->name, false},
		{"redirect_uri", auth->redirect_url, false},
		{"scope", auth->scope, false},
		{"state", state, false},
		{"code_challenge", challenge, false},
		{"code_challenge_method", "S256", false},
		{0}};
	const size_t len = strlen(url.text);

	value_buf_put(&text, url.text, len);
	client_login_form(&text, fields);
	if (!strchr(url.text, '?'))
		text.data[len] = '?';
	*out = (struct connector_consent){
		.url = arena_text(arena, text.data, text.len),
		.redirect_url = arena_strdup(arena, auth->redirect_url),
		.state = arena_strdup(arena, state),
		.verifier = arena_strdup(arena, verifier)};
	value_buf_free(&text);
	return 0;
}

int client_consent_finish(struct client *c,
			  const struct connector_consent *consent,
			  struct arena *arena, struct err *e)
{
	const struct client_field fields[] = {
		{"grant_type", "authorization_code", false},
		{"code", consent->code, true},
		{"code_verifier", consent->verifier, true},
		{"redirect_uri", c->api->auth.redirect_url, false},
		{0}};

	if (check_consent(c, e))
		return e->code;
	c->answers = arena;
	c->error.code = 0;
	if (redeem(c, fields, client_now_us() + c->login_timeout_us))
		return err_set(
			e, c->error.code,
			"could not redeem the authorization code, so nothing was stored: %.350s%s",
			c->error.text,
			is_refusal(c->token.request.status)
				? "; check `client`, `secret` and `redirect_url`, "
				  "and log in again (synodctl connection login)"
				: "");
	if (!c->token.refresh)
		return err_set(
			e, ERR_INVALID,
			"the provider returned no refresh token, so nothing was stored; "
			"allow refresh tokens for the application, or add its offline scope, "
			"such as offline_access, to `scope`");
	return grant_replace(c->grant, c->token.refresh, e);
}

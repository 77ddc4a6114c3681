#include "connectors/http/client_inner.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/base64.h"
#include "base/check.h"
#include "base/digest.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/http/jwt.h"
#include "connectors/http/path.h"

enum {
	LINE_MAX_BYTES = 2 * CLIENT_SECRET_MAX,
	/* A token is renewed a quarter of its life before its end, or this. */
	RENEW_AHEAD_S = 60,
	/* Enough that the buffer does not move and leave a copy. */
	FORM_BYTES = 4 * CLIENT_SECRET_MAX,
};

int client_login_secret(const struct client *c, const char *reference,
			struct hush *h, const char **out, struct err *e)
{
	const struct connector_secrets *secrets = c->target.secrets;
	char text[CLIENT_SECRET_MAX];
	int rc = 0;

	if (!reference || !secrets) {
		*out = hush_keep(h, reference ? reference : "");
		return 0;
	}
	rc = secrets->get(secrets->ctx, reference, text, sizeof text, e);
	if (!rc)
		*out = hush_keep(h, text);
	explicit_bzero(text, sizeof text);
	return rc;
}

/* Of a text that is a secret only if it says so. */
static int resolve(struct client_slot *s, const char **text, struct err *e)
{
	if (strncmp(*text, "secret://", strlen("secret://")) != 0)
		return 0;
	return client_login_secret(s->client, *text, &s->hush, text, e);
}

/* The first of a name counts. An empty one keeps libcurl from adding its own.
 */
static int header(struct client_slot *s, const char *name, const char *prefix,
		  const char *value, struct err *e)
{
	char line[LINE_MAX_BYTES];

	if (transfer_headers_have(&s->headers, name))
		return 0;
	int len = snprintf(line, sizeof line, "%s: %s%s", name, prefix, value);
	bool is_fit = len > 0 && (size_t)len < sizeof line && name[0] &&
		      !strpbrk(name, ": ");

	for (const char *at = line; *at; at++)
		is_fit = is_fit && !iscntrl((uint8_t)*at);
	if (is_fit)
		transfer_headers_add(&s->headers, line);
	explicit_bzero(line, sizeof line);
	if (is_fit)
		return 0;
	return err_set(
		e, ERR_INVALID,
		"header %s cannot be sent: it contains a line break or another control character, "
		"or is too long; "
		"correct its value or secret",
		name);
}

static int basic(struct client_slot *s, const char *user, const char *password,
		 struct err *e)
{
	char pair[CLIENT_SECRET_MAX], coded[LINE_MAX_BYTES];
	int len = snprintf(pair, sizeof pair, "%s:%s", user, password), rc;

	if (len < 0 || (size_t)len >= sizeof pair) {
		rc = err_set(
			e, ERR_LIMIT,
			"`user` and `password` of `auth` are too long for an HTTP header; "
			"check that the secret contains only the password");
	} else {
		base64_write(bytes_of_text(pair), coded);
		coded[base64_len((size_t)len)] = '\0';
		rc = header(s, "Authorization", "Basic ",
			    hush_keep(&s->hush, coded), e);
	}
	explicit_bzero(pair, sizeof pair);
	explicit_bzero(coded, sizeof coded);
	return rc;
}

static void form_encode(struct value_buf *out, const char *text)
{
	for (; *text; text++) {
		char piece[4];
		const int len = snprintf(piece, sizeof piece,
					 isalnum((uint8_t)*text) ||
							 strchr("-._~", *text)
						 ? "%c"
						 : "%%%02X",
					 (uint8_t)*text);

		value_buf_put(out, piece, (size_t)len);
	}
}

void client_login_form(struct value_buf *form,
		       const struct client_field *fields)
{
	for (const struct client_field *f = fields; f->name; f++) {
		if (!f->value || !*f->value)
			continue;
		value_buf_put(form, "&", 1);
		form_encode(form, f->name);
		value_buf_put(form, "=", 1);
		form_encode(form, f->value);
	}
}

/* Empties the buffer. */
static const char *keep_text(struct hush *h, struct value_buf *buf)
{
	value_buf_put(buf, "", 1);
	const char *kept = hush_keep(h, (const char *)buf->data);

	explicit_bzero(buf->data, buf->len);
	buf->len = 0;
	return kept;
}

static int put_assertion(struct client_slot *s, const char *name,
			 const char *key, struct value_buf *buf, struct err *e)
{
	const struct api_auth *auth = &s->client->api->auth;
	const struct jwt_assertion claims = {.key = key,
					     .key_id = auth->key_id,
					     .client = name,
					     .audience = s->url.text,
					     .scope = auth->scope,
					     .now_s = connector_wall_us() /
						      1000000};

	if (jwt_sign(&claims, buf, e))
		return e->code;
	const struct client_field fields[] = {
		{"client_assertion_type",
		 "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
		 false},
		{"client_assertion", keep_text(&s->hush, buf), true},
		{0}};

	client_login_form(buf, fields);
	return 0;
}

/* Into the empty buffer, or into a header. */
static int put_credentials(struct client_slot *s, const char *name,
			   const char *secret, struct value_buf *buf,
			   struct err *e)
{
	struct client_token *t = &s->client->token;
	const struct client_field fields[] = {{"client_id", name, false},
					      {"client_secret", secret, true},
					      {0}};

	if (s->client->api->auth.is_signed)
		return put_assertion(s, name, secret, buf, e);
	form_encode(buf, name);
	const char *user = keep_text(&s->form, buf);

	form_encode(buf, secret);
	const char *password = keep_text(&s->form, buf);

	t->needs_encoding = strchr(user, '%') || strchr(password, '%');
	if (t->method == CLIENT_LOGIN_BASIC)
		return basic(s, user, password, e);
	if (t->method == CLIENT_LOGIN_BASIC_RAW)
		return basic(s, name, secret, e);
	client_login_form(buf, fields);
	return 0;
}

static int ask_for_token(struct client_slot *s, const char *name,
			 const char *secret, struct err *e)
{
	const struct client_field own[] = {
		{"grant_type", "client_credentials", false},
		{"scope", s->client->api->auth.scope, false},
		{0}};
	const struct client_field *given = s->client->token.fields;
	struct value_buf buf = {.data = mem_alloc(FORM_BYTES),
				.cap = FORM_BYTES};
	const int rc = put_credentials(s, name, secret, &buf, e);
	const char *credentials = keep_text(&s->form, &buf);

	for (const struct client_field *f = given; f && f->name; f++)
		if (f->is_secret)
			hush_keep(&s->hush, f->value);
	client_login_form(&buf, given ? given : own);
	value_buf_put(&buf, credentials, strlen(credentials));
	s->request->body = bytes_of_text(keep_text(&s->form, &buf) + 1);
	value_buf_free(&buf);
	return rc ? rc
		  : header(s, "Content-Type", "",
			   "application/x-www-form-urlencoded", e);
}

static int log_in(struct client_slot *s, struct err *e)
{
	struct client *c = s->client;
	const struct api_auth *auth = &c->api->auth;
	const char *name = auth->name ? auth->name : "", *secret = "";

	if (auth->kind == API_AUTH_NONE)
		return 0;
	if (client_has_tokens(c) && !client_is_login(s)) {
		s->token_number = c->token.number;
		return header(
			s, "Authorization", "Bearer ",
			hush_keep(&s->hush, c->token.text ? c->token.text : ""),
			e);
	}
	if (resolve(s, &name, e) ||
	    client_login_secret(c, auth->secret, &s->hush, &secret, e))
		return e->code;
	if (client_has_tokens(c))
		return ask_for_token(s, name, secret, e);
	if (auth->kind == API_AUTH_BASIC)
		return basic(s, name, secret, e);
	if (auth->kind == API_AUTH_BEARER)
		return header(s, "Authorization", "Bearer ", secret, e);
	return header(s, name, auth->prefix ? auth->prefix : "", secret, e);
}

int client_login_dress(struct client_slot *s, struct err *e)
{
	const struct client *c = s->client;
	const struct client_request *r = s->request;
	/* Those of the connection are not for any other server. */
	size_t n_headers = client_is_login(s) || s->has_left_origin
				   ? 0
				   : c->api->n_headers;

	if (!s->has_left_origin && log_in(s, e))
		return e->code;
	if (r->download_max && header(s, "Accept", "", "*/*", e))
		return e->code;
	/* These may hold what the API said, and so are never references. */
	for (size_t i = 0; i < CLIENT_HEADERS_MAX && r->headers[i].name; i++)
		if (header(s, r->headers[i].name, "", r->headers[i].value, e))
			return e->code;
	for (size_t i = 0; i < n_headers; i++) {
		const char *value = c->api->headers[i].value;

		if (resolve(s, &value, e) ||
		    header(s, c->api->headers[i].name, "", value, e))
			return e->code;
	}
	if (header(s, "Content-Type", "", r->body.len ? "application/json" : "",
		   e) ||
	    header(s, "Accept", "", "application/json", e) ||
	    header(s, "Expect", "", "", e))
		return e->code;
	return 0;
}

void client_login_undress(struct client_slot *s)
{
	transfer_headers_wipe(&s->headers);
	hush_clear(&s->hush);
	hush_clear(&s->form);
}

/* Each token is used once at least: one that lives shorter than the wait for
 * the budget would be renewed without end. */
bool client_login_is_due(const struct client *c)
{
	const struct client_token *t = &c->token;

	return client_has_tokens(c) &&
	       (!t->text || (t->is_used && client_now_us() >= t->renew_us));
}

int64_t client_login_renew_us(int64_t life_us)
{
	const int64_t ahead_us = (int64_t)RENEW_AHEAD_S * 1000000;

	return life_us - (life_us / 4 < ahead_us ? life_us / 4 : ahead_us);
}

/* A member of the response, as JSON; empty: there is none. */
static struct bytes member_of(const struct client_slot *s, const char *name)
{
	struct bytes whole, found;

	if (s->answer.len &&
	    json_walk_whole(value_buf_view(&s->answer), &whole) &&
	    path_find(whole, name, &found))
		return found;
	return bytes_of_text("");
}

/* 0: it is not known. */
static int64_t life_us(struct bytes life)
{
	char text[16];

	snprintf(text, sizeof text, "%.*s", (int)life.len,
		 (const char *)life.data);
	const int64_t s = strtoll(text + (text[0] == '"'), NULL, 10);

	return s > 0 && s <= INT32_MAX ? s * 1000000 : 0;
}

/* NULL: it is not a string, or an empty one. */
static const char *keep_token(struct hush *h, struct bytes quoted)
{
	struct value_buf text = {0};
	const bool is_text = quoted.len > 2 && quoted.data[0] == '"' &&
			     json_unquote(quoted, &text);
	const char *kept = keep_text(h, &text);

	value_buf_free(&text);
	return is_text && *kept ? kept : NULL;
}

int client_login_take(struct client_slot *s, struct err *e)
{
	struct client_token *t = &s->client->token;
	struct hush kept = {0};
	const char *text = keep_token(&kept, member_of(s, "access_token"));

	if (!text) {
		hush_clear(&kept);
		return err_set(
			e, ERR_PERMISSION,
			"the response has no access_token; check `token_url`");
	}
	hush_clear(&t->hush);
	t->hush = kept;
	t->text = text;
	t->refresh = keep_token(&t->hush, member_of(s, "refresh_token"));
	t->number++;
	t->is_used = false;
	t->life_us = life_us(member_of(s, "expires_in"));
	t->renew_us =
		t->life_us ? client_now_us() + client_login_renew_us(t->life_us)
			   : INT64_MAX;
	return 0;
}

/* Could another way of sending the client's credentials help? */
static bool has_other_methods(const struct client_slot *s)
{
	const struct api_auth *auth = &s->client->api->auth;

	if (auth->kind == API_AUTH_CLIENT)
		return !auth->is_signed;
	return auth->secret && !auth->is_method_known &&
	       bytes_compare(member_of(s, "error"),
			     bytes_of_text("\"invalid_grant\"")) != 0;
}

bool client_login_doubt(struct client_slot *s)
{
	struct client_token *t = &s->client->token;
	const unsigned n_methods =
		t->needs_encoding ? CLIENT_LOGIN__N : CLIENT_LOGIN_BASIC_RAW;
	bool is_worth_it = s->n_unauthorized == 0;

	if (!client_has_tokens(s->client) ||
	    (client_is_login(s) && !has_other_methods(s)))
		return false;
	s->n_unauthorized++;
	if (client_is_login(s)) {
		t->method =
			(enum client_login_method)((t->method + 1) % n_methods);
		is_worth_it = s->n_unauthorized < n_methods;
	} else if (t->text && s->token_number == t->number) {
		/* A call may end between the two tries; the next one knows. */
		is_worth_it = is_worth_it && !t->is_doubted;
		t->is_doubted = true;
		t->rejected = digest64(t->text, strlen(t->text));
		t->text = t->refresh = NULL;
		hush_clear(&t->hush);
	}
	return is_worth_it;
}

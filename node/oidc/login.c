/* The authorization code flow, with PKCE (RFC 7636). */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/base64.h"
#include "base/rng.h"
#include "node/oidc/claims.h"
#include "node/oidc/fetch.h"
#include "node/oidc/oidc.h"
#include "node/oidc/provider.h"

#include <openssl/evp.h>

enum {
	RAW_BYTES = 32,
	SECRET_MAX = 4096,
	/* A provider that hangs must not occupy all connection threads. */
	REDEEMING_MAX = 16,
};

/* -- the values of a sign-in ----------------------------------------------- */
static void put_value(const uint8_t raw[RAW_BYTES],
		      char out[OIDC_VALUE_LEN + 1])
{
	base64_write((struct bytes){raw, RAW_BYTES}, out);
	out[OIDC_VALUE_LEN] = '\0'; /* replaces the padding */
	for (char *c = out; *c; c++)
		if (*c == '+' || *c == '/')
			*c = *c == '+' ? '-' : '_';
}

static void put_hash(const char *label, const char *text,
		     char out[OIDC_VALUE_LEN + 1])
{
	char both[2 * OIDC_VALUE_LEN];
	uint8_t hash[EVP_MAX_MD_SIZE];

	(void)snprintf(both, sizeof both, "%.16s%.43s", label, text);
	CHECK(EVP_Digest(both, strlen(both), hash, NULL, EVP_sha256(), NULL));
	put_value(hash, out);
}

static void derive_values(struct oidc_login *l)
{
	put_hash("state:", l->seed, l->state);
	put_hash("nonce:", l->seed, l->nonce);
	put_hash("verifier:", l->seed, l->verifier);
}

void oidc_login_init(struct oidc_login *l)
{
	uint8_t raw[RAW_BYTES];

	*l = (struct oidc_login){0};
	rng_entropy(raw, sizeof raw);
	put_value(raw, l->seed);
	derive_values(l);
}

bool oidc_login_resume(struct oidc_login *l, const char *seed,
		       const char *state)
{
	*l = (struct oidc_login){0};
	if (strlen(seed) != OIDC_VALUE_LEN)
		return false;
	memcpy(l->seed, seed, OIDC_VALUE_LEN);
	derive_values(l);
	return strcmp(l->state, state) == 0;
}

/* -- to the provider ------------------------------------------------------- */
static void put_scopes(struct value_buf *url, const struct node_texts *scopes)
{
	static const char *const usual[] = {"profile", "email"};
	const struct node_texts all =
		scopes->n ? *scopes : (struct node_texts){usual, 2};

	fetch_put_field(url, "scope", "openid");
	for (size_t i = 0; i < all.n; i++) {
		if (strcmp(all.list[i], "openid") == 0)
			continue;
		httpclient_put_encoded(url, " ");
		httpclient_put_encoded(url, all.list[i]);
	}
}

/* It goes into a header. */
static bool is_printable(const char *text)
{
	for (; *text; text++)
		if ((uint8_t)*text <= ' ' || (uint8_t)*text >= 0x7f)
			return false;
	return true;
}

int oidc_login_url(struct oidc *o, const struct oidc_login *l, char **url,
		   struct err *e)
{
	char challenge[OIDC_VALUE_LEN + 1];
	struct value_buf buf = {0};
	json_t *metadata = NULL;

	if (provider_metadata(o, &metadata, e))
		return e->code;
	const char *endpoint = claims_text(metadata, "authorization_endpoint");
	if (!is_printable(endpoint) ||
	    (strncmp(endpoint, "https://", 8) != 0 &&
	     strncmp(endpoint, o->cfg->issuer, 7) != 0)) {
		json_decref(metadata);
		return err_set(
			e, ERR_NETWORK,
			"the provider's metadata has no usable authorization_endpoint; "
			"check oidc.issuer");
	}
	value_buf_put(&buf, endpoint, strlen(endpoint));
	if (!strchr(endpoint, '?'))
		value_buf_put(&buf, "?", 1);
	json_decref(metadata);
	put_hash("", l->verifier, challenge);
	fetch_put_field(&buf, "response_type", "code");
	fetch_put_field(&buf, "client_id", o->cfg->client_id);
	fetch_put_field(&buf, "redirect_uri", l->redirect_url);
	put_scopes(&buf, &o->cfg->scopes);
	fetch_put_field(&buf, "state", l->state);
	fetch_put_field(&buf, "nonce", l->nonce);
	fetch_put_field(&buf, "code_challenge", challenge);
	fetch_put_field(&buf, "code_challenge_method", "S256");
	*url = fetch_take_text(&buf);
	return 0;
}

/* -- back from the provider ------------------------------------------------ */
/* The file is read each time, so that it can be replaced. out is empty for a
 * public client. */
static int read_secret(const struct node_oidc *cfg, char out[SECRET_MAX],
		       struct err *e)
{
	const char *path = cfg->client_secret_file;

	(void)snprintf(out, SECRET_MAX, "%s",
		       cfg->client_secret ? cfg->client_secret : "");
	if (!path)
		return 0;
	FILE *file = fopen(path, "re");
	if (!file)
		return err_set(
			e, ERR_IO,
			"could not read %.300s: %s; check oidc.client_secret_file",
			path, strerror(errno));
	out[fread(out, 1, SECRET_MAX - 1, file)] = '\0';
	(void)fclose(file);
	out[strcspn(out, "\r\n")] = '\0';
	return out[0] ? 0
		      : err_set(e, ERR_IO,
				"%.300s is empty; write the client secret to its first line",
				path);
}

static void free_secret(char *text)
{
	if (text)
		explicit_bzero(text, strlen(text));
	free(text);
}

/* Returns the credentials for HTTP Basic, or NULL if they are in the form. */
static char *authenticate(const struct node_oidc *cfg, const json_t *metadata,
			  const char *secret, struct value_buf *form)
{
	const json_t *methods = json_object_get(
		metadata, "token_endpoint_auth_methods_supported");
	struct value_buf basic = {0};

	if (!secret[0] ||
	    (methods && !claims_contains(methods, "client_secret_basic"))) {
		fetch_put_field(form, "client_id", cfg->client_id);
		if (secret[0])
			fetch_put_field(form, "client_secret", secret);
		return NULL;
	}
	httpclient_put_encoded(&basic, cfg->client_id);
	value_buf_put(&basic, ":", 1);
	httpclient_put_encoded(&basic, secret);
	return fetch_take_text(&basic);
}

struct redemption {
	const struct oidc_login *login;
	const char *code;
	json_t *metadata, *tokens, *claims;
};

static int request_tokens(struct oidc *o, struct redemption *r, struct err *e)
{
	struct value_buf buf = {0};
	char secret[SECRET_MAX];
	struct err why = {0};

	if (read_secret(o->cfg, secret, e))
		return e->code;
	fetch_put_field(&buf, "grant_type", "authorization_code");
	fetch_put_field(&buf, "code", r->code);
	fetch_put_field(&buf, "redirect_uri", r->login->redirect_url);
	fetch_put_field(&buf, "code_verifier", r->login->verifier);
	char *basic = authenticate(o->cfg, r->metadata, secret, &buf);
	char *form = fetch_take_text(&buf);
	const struct oidc_fetch f = {o,
				     claims_text(r->metadata, "token_endpoint"),
				     .form = form, .basic = basic};
	const int rc = fetch_json(&f, &r->tokens, &why);

	explicit_bzero(secret, sizeof secret);
	free_secret(basic);
	free_secret(form);
	if (rc != ERR_REFUSED)
		return rc ? err_copy(e, &why) : 0;
	return err_set(e, ERR_IDENTITY,
		       "the provider rejected the sign-in (%.280s); %s",
		       why.text,
		       strncmp(why.text, "invalid_grant", 13) == 0
			       ? "sign in again"
			       : "check oidc.client_id and the client secret");
}

static int check_id_token(struct oidc *o, struct redemption *r, struct err *e)
{
	const struct node_texts audience = {&o->cfg->client_id, 1};
	const char *jwt = claims_text(r->tokens, "id_token");

	if (!jwt[0])
		return err_set(e, ERR_IDENTITY,
			       "the provider returned no ID token; "
			       "allow the scope openid for this client");
	if (provider_verify(o, jwt, &audience, &r->claims, e))
		return e->code;
	const char *party = claims_text(r->claims, "azp");
	if (strcmp(claims_text(r->claims, "nonce"), r->login->nonce) != 0 ||
	    (party[0] && strcmp(party, o->cfg->client_id) != 0))
		return err_set(
			e, ERR_IDENTITY,
			"the ID token was issued for another sign-in (its nonce or azp differs); "
			"sign in again");
	return 0;
}

/* In this flow, a provider may keep the name and groups out of the ID token. */
static int add_userinfo(struct oidc *o, struct redemption *r, struct err *e)
{
	const struct oidc_fetch f = {
		o, claims_text(r->metadata, "userinfo_endpoint"),
		.bearer = claims_text(r->tokens, "access_token")};
	json_t *info = NULL;
	struct err why = {0};

	if (!claims_are_incomplete(r->claims, o->cfg) || !f.url[0] ||
	    !f.bearer[0] || !is_printable(f.bearer))
		return 0;
	/* The subject can stand in for a name, but nothing can for groups. */
	if (fetch_json(&f, &info, &why))
		return claims_find(r->claims, o->cfg->groups_claim)
			       ? 0
			       : err_copy(e, &why);
	const bool is_same_user = strcmp(claims_text(info, "sub"),
					 claims_text(r->claims, "sub")) == 0;

	if (is_same_user)
		json_object_update_missing(r->claims, info);
	json_decref(info);
	return is_same_user
		       ? 0
		       : err_set(e, ERR_IDENTITY,
				 "the provider's UserInfo describes another user than its ID token");
}

int oidc_login_finish(struct oidc *o, const struct oidc_login *l,
		      const char *code, struct caller *out, struct err *e)
{
	struct redemption r = {.login = l, .code = code};
	int rc = 0;

	if (atomic_fetch_add(&o->n_redeeming, 1) >= REDEEMING_MAX)
		rc = err_set(e, ERR_BUSY,
			     "too many sign-ins are waiting for the provider; "
			     "try again");
	else if (provider_metadata(o, &r.metadata, e) ||
		 request_tokens(o, &r, e) || check_id_token(o, &r, e) ||
		 add_userinfo(o, &r, e) ||
		 claims_to_caller(r.claims, o->cfg, out, e))
		rc = e->code;
	atomic_fetch_sub(&o->n_redeeming, 1);
	json_decref(r.metadata);
	json_decref(r.tokens);
	json_decref(r.claims);
	return rc;
}

#include "node/oidc/claims.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/phrase.h"

enum { LIST_TEXT_MAX = 160 };

#define YEAR_10000_S 253402300799.0

const char *claims_text(const json_t *object, const char *name)
{
	const char *text = json_string_value(json_object_get(object, name));

	return text ? text : "";
}

bool claims_is_listed(const struct node_texts *texts, const char *text)
{
	for (size_t i = 0; i < texts->n; i++)
		if (strcmp(texts->list[i], text) == 0)
			return true;
	return false;
}

/* A string counts as a list of one. */
static size_t count_items(const json_t *value)
{
	return json_is_string(value) ? 1 : json_array_size(value);
}

/* NULL: the item is not a string. */
static const char *item_at(const json_t *value, size_t i)
{
	return json_string_value(json_is_array(value) ? json_array_get(value, i)
						      : value);
}

bool claims_contains(const json_t *value, const char *text)
{
	for (size_t i = 0; i < count_items(value); i++) {
		const char *item = item_at(value, i);

		if (item && strcmp(item, text) == 0)
			return true;
	}
	return false;
}

static bool contains_any(const json_t *value, const struct node_texts *texts)
{
	for (size_t i = 0; i < texts->n; i++)
		if (claims_contains(value, texts->list[i]))
			return true;
	return false;
}

/* Replaces control characters, and cuts between UTF-8 characters. */
static void copy_text(const char *text, char *buf, size_t cap)
{
	size_t len = strnlen(text, cap - 1);

	while (len > 0 && ((uint8_t)text[len] & 0xc0) == 0x80)
		len--;
	memcpy(buf, text, len);
	buf[len] = '\0';
	for (size_t i = 0; i < len; i++)
		if ((uint8_t)buf[i] < ' ' || buf[i] == 0x7f)
			buf[i] = '?';
}

static const char *put_items(const json_t *value, char out[LIST_TEXT_MAX])
{
	char all[2 * LIST_TEXT_MAX] = "";

	for (size_t i = 0; i < count_items(value); i++) {
		const char *item = item_at(value, i);

		if (item)
			phrase_add(all, sizeof all, "%s%s", all[0] ? ", " : "",
				   item);
	}
	copy_text(all[0] ? all : "none", out, LIST_TEXT_MAX - 3);
	if (strlen(all) > strlen(out))
		phrase_add(out, LIST_TEXT_MAX, "...");
	return out;
}

const json_t *claims_find(const json_t *claims, const char *path)
{
	size_t len = strlen(path);

	/* At each level, the longest name that exists wins. */
	while (len > 0) {
		const json_t *value =
			path[len] == '.' || !path[len]
				? json_object_getn(claims, path, len)
				: NULL;

		if (value && !path[len])
			return value;
		if (!json_is_object(value)) {
			len--;
			continue;
		}
		claims = value;
		path += len + 1;
		len = strlen(path);
	}
	return NULL;
}

/* -- validity -------------------------------------------------------------- */
/* 0 if it is missing, negative or not a number. */
static int64_t time_of(const json_t *claims, const char *name)
{
	const double s = json_number_value(json_object_get(claims, name));

	return s < 0 ? 0 : (int64_t)(s < YEAR_10000_S ? s : YEAR_10000_S);
}

static int check_period(const json_t *claims, int64_t now_s, struct err *e)
{
	const int64_t until_s = time_of(claims, "exp");
	const int64_t from_s = time_of(claims, "nbf");
	char when[CLOCK_TEXT_MAX];

	if (!until_s)
		return err_set(e, ERR_IDENTITY,
			       "the token has no expiry time (exp)");
	if (until_s <= now_s) {
		clock_format(until_s * 1000000, when);
		return err_set(e, ERR_IDENTITY,
			       "the token expired at %.19sZ; get a new token",
			       when);
	}
	if (from_s > now_s + CLAIMS_SKEW_S) {
		clock_format(from_s * 1000000, when);
		return err_set(e, ERR_IDENTITY,
			       "the token is not valid before %.19sZ; "
			       "check the clocks of this node and the provider",
			       when);
	}
	return 0;
}

int claims_check(const json_t *claims, const char *issuer,
		 const struct node_texts *audience, int64_t now_s,
		 struct err *e)
{
	char found[LIST_TEXT_MAX];

	if (strcmp(claims_text(claims, "iss"), issuer) != 0)
		return err_set(e, ERR_IDENTITY,
			       "the token's issuer (%s) is not %.200s; "
			       "get a token from that issuer",
			       put_items(json_object_get(claims, "iss"), found),
			       issuer);
	if (!contains_any(json_object_get(claims, "aud"), audience))
		return err_set(
			e, ERR_IDENTITY,
			"the token's audience (%s) does not include %.120s; "
			"add it at the provider, or change oidc.audience",
			put_items(json_object_get(claims, "aud"), found),
			audience->list[0]);
	if (!claims_text(claims, "sub")[0])
		return err_set(e, ERR_IDENTITY,
			       "the token has no subject (sub)");
	return check_period(claims, now_s, e);
}

/* -- the user -------------------------------------------------------------- */
/* NULL: only the subject is known. */
static const char *name_of(const json_t *claims, const struct node_oidc *cfg)
{
	const char *name = cfg->username_claim
				   ? json_string_value(claims_find(
					     claims, cfg->username_claim))
				   : claims_text(claims, "preferred_username");

	if (!cfg->username_claim && !name[0])
		name = claims_text(claims, "email");
	return name && name[0] ? name : NULL;
}

bool claims_are_incomplete(const json_t *claims, const struct node_oidc *cfg)
{
	return !name_of(claims, cfg) || !claims_find(claims, cfg->groups_claim);
}

/* Providers send a list, or one string with spaces. */
static const json_t *scopes_of(const json_t *claims)
{
	const json_t *scopes = json_object_get(claims, "scp");

	return scopes ? scopes : json_object_get(claims, "scope");
}

static bool has_scope(const json_t *claims, const char *scope)
{
	const json_t *scopes = scopes_of(claims);

	for (const char *at = json_string_value(scopes); at && *at;) {
		const size_t len = strcspn(at, " ");

		if (len == strlen(scope) && memcmp(at, scope, len) == 0)
			return true;
		at += len + (at[len] == ' ');
	}
	return claims_contains(scopes, scope);
}

/* A client chooses its scopes, so one must never pass for a group. */
static bool has_role(const json_t *claims, const json_t *groups,
		     const struct node_texts *role)
{
	static const char prefix[] = "scope:";

	for (size_t i = 0; i < role->n; i++)
		if (strncmp(role->list[i], prefix, strlen(prefix)) == 0 &&
		    has_scope(claims, role->list[i] + strlen(prefix)))
			return true;
	return contains_any(groups, role);
}

static int refuse_user(const json_t *claims, const struct node_oidc *cfg,
		       const char *name, struct err *e)
{
	const json_t *groups = claims_find(claims, cfg->groups_claim);
	char found[LIST_TEXT_MAX];

	if (groups)
		return err_set(
			e, ERR_PERMISSION,
			"%s has no role, because no group of this user is listed in oidc.roles (groups: %s); "
			"ask an administrator for access",
			name, put_items(groups, found));
	/* Entra ID replaces a long list of groups with a reference. */
	if (json_object_get(json_object_get(claims, "_claim_names"),
			    cfg->groups_claim))
		return err_set(
			e, ERR_PERMISSION,
			"%s has no role, because the provider left out the user's groups as too many; "
			"ask an administrator to send only the application's groups, or to use app roles",
			name);
	if (scopes_of(claims))
		return err_set(
			e, ERR_PERMISSION,
			"%s has no role, "
			"because the provider sent no groups in the claim '%.60s' (scopes: %s); "
			"for a service, ask an administrator to list a scope in oidc.roles as scope:NAME",
			name, cfg->groups_claim,
			put_items(scopes_of(claims), found));
	return err_set(
		e, ERR_PERMISSION,
		"%s has no role, because the provider sent no groups in the claim '%.100s'; "
		"ask an administrator for access, or to check oidc.groups_claim and oidc.scopes",
		name, cfg->groups_claim);
}

int claims_to_caller(const json_t *claims, const struct node_oidc *cfg,
		     struct caller *out, struct err *e)
{
	const json_t *groups = claims_find(claims, cfg->groups_claim);
	const char *name = name_of(claims, cfg);
	const char *subject = claims_text(claims, "sub");

	*out = (struct caller){.kind = CALLER_OIDC,
			       .until_s = time_of(claims, "exp")};
	/* Without iat, it is older than any revocation. */
	out->issued_us = time_of(claims, "iat") * 1000000 + 1;
	copy_text(name ? name : subject, out->name, sizeof out->name);
	copy_text(subject, out->serial, sizeof out->serial);
	if (has_role(claims, groups, &cfg->roles.admin))
		out->role = ROLE_ADMIN;
	else if (has_role(claims, groups, &cfg->roles.operator))
		out->role = ROLE_OPERATOR;
	else if (has_role(claims, groups, &cfg->roles.viewer))
		out->role = ROLE_VIEWER;
	/* Otherwise `admin.roles: optional` would grant full access. */
	out->is_stranger = !out->role;
	return out->role ? 0 : refuse_user(claims, cfg, out->name, e);
}

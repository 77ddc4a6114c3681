/* The `oidc` section of the node file. */
#include <stdio.h>

#include "cluster/wire/wire.h"
#include "node/config/config.h"

enum { URL_MAX = 512, HOUR_MS = 3600 * 1000 };

#define TEXT(key, type, help)                                \
	{                                                    \
		.name = #key, .kind = (type), .doc = (help), \
		.offset = offsetof(struct node_oidc, key)    \
	}
#define TEXTS(owner, key, item, help)                                 \
	{                                                             \
		.name = #key, .kind = FIELD_LIST, .doc = (help),      \
		.offset = offsetof(struct owner, key) +               \
			  offsetof(struct node_texts, list),          \
		.fields = (item), .item_bytes = sizeof(const char *), \
		.n_offset = offsetof(struct owner, key) +             \
			    offsetof(struct node_texts, n)            \
	}

static const char *const algorithms[] = {"RS256", "RS384", "RS512", "PS256",
					 "PS384", "PS512", "ES256", "ES384",
					 "ES512", NULL};

static const struct config_field group_item[] = {
	{.name = "",
	 .kind = FIELD_TEXT,
	 .doc = "A group, exactly as the groups claim has it."},
	{0},
};

static const struct config_field scope_item[] = {
	{.name = "", .kind = FIELD_TEXT, .doc = "An OAuth scope."},
	{0},
};

static const struct config_field audience_item[] = {
	{.name = "", .kind = FIELD_TEXT, .doc = "A value of the `aud` claim."},
	{0},
};

static const struct config_field algorithm_item[] = {
	{.name = "",
	 .kind = FIELD_TEXT,
	 .doc = "RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384 or ES512."},
	{0},
};

static const struct config_field role_fields[] = {
	TEXTS(node_oidc_roles, viewer, group_item,
	      "The groups whose members get the role viewer. Default: none."),
	TEXTS(node_oidc_roles, operator, group_item,
	      "The groups whose members get the role operator. Default: none."),
	TEXTS(node_oidc_roles, admin, group_item,
	      "The groups whose members get the role admin. Default: none."),
	{0},
};

const struct config_field node_oidc_fields[] = {
	{.name = "issuer",
	 .kind = FIELD_TEXT,
	 .doc = "The provider's issuer URL, exactly as in the `iss` claim. "
		"It must use HTTPS, except on loopback or with `insecure`.",
	 .is_required = true,
	 .offset = offsetof(struct node_oidc, issuer)},
	{.name = "client_id",
	 .kind = FIELD_TEXT,
	 .doc = "The client ID under which Synod is registered at the provider.",
	 .is_required = true,
	 .offset = offsetof(struct node_oidc, client_id)},
	TEXT(client_secret, FIELD_TEXT,
	     "The client secret. Default: none, for a public client."),
	TEXT(client_secret_file, FIELD_FILE,
	     "A file that contains the client secret, instead of `client_secret`. "
	     "It is read at each sign-in. Default: none."),
	TEXT(redirect_url, FIELD_TEXT,
	     "The console's public address followed by /auth/callback. "
	     "Default: built from the Host header of the request."),
	TEXT(logout_url, FIELD_TEXT,
	     "Where the browser goes after signing out, such as the provider's logout page. "
	     "Default: the console."),
	TEXT(ca, FIELD_FILE,
	     "The CA certificates that verify the provider, in PEM format. "
	     "The file is read at each request. Default: the system's CAs."),
	TEXT(proxy, FIELD_TEXT,
	     "The URL of an HTTP proxy for requests to the provider. Default: "
	     "`outbound.proxy`."),
	TEXTS(node_oidc, scopes, scope_item,
	      "The scopes to request in addition to `openid`. Default: "
	      "`profile` and `email`."),
	TEXTS(node_oidc, audience, audience_item,
	      "A JWT that is sent to the API must have one of these audiences. "
	      "Default: `client_id`."),
	TEXTS(node_oidc, algorithms, algorithm_item,
	      "The signature algorithms that are accepted. "
	      "Default: all RS, PS and ES algorithms."),
	TEXT(username_claim, FIELD_TEXT,
	     "The claim that names the user in the audit log. Default: "
	     "`preferred_username`, then `email`, then `sub`."),
	{.name = "groups_claim",
	 .kind = FIELD_TEXT,
	 .doc = "The claim that lists the user's groups. "
		"Dots select a nested claim, as in `realm_access.roles`.",
	 .preset = "groups",
	 .offset = offsetof(struct node_oidc, groups_claim)},
	{.name = "roles",
	 .kind = FIELD_BLOCK,
	 .doc = "Maps groups to roles. "
		"A user gets the highest matching role, and is refused without one. "
		"An entry `scope:NAME` matches a scope of a JWT.",
	 .offset = offsetof(struct node_oidc, roles),
	 .fields = role_fields},
	{.name = "session",
	 .kind = FIELD_DURATION,
	 .doc = "How long a console session lasts after sign-in.",
	 .preset = "8h",
	 .offset = offsetof(struct node_oidc, session_ms),
	 .min = 1000,
	 .max = (int64_t)720 * HOUR_MS},
	{0},
};

static void report(const struct node_config *cfg, const char *path,
		   const char *what, const char *next,
		   struct config_problems *problems)
{
	config_problem_add(problems,
			   config_settings_place(&cfg->settings, path),
			   PROBLEM_BAD_VALUE, "%s %s", path, what);
	config_problem_note(problems, "%s", next);
}

/* Returns the text after the scheme, or NULL if it is not an HTTP URL. */
static const char *after_scheme(const char *url)
{
	const size_t len = strncmp(url, "https://", 8) == 0  ? 8
			   : strncmp(url, "http://", 7) == 0 ? 7
							     : 0;

	for (const char *c = url; *c; c++)
		if ((uint8_t)*c <= ' ' || (uint8_t)*c >= 0x7f)
			return NULL;
	return len && strlen(url) <= URL_MAX && !strchr("/:", url[len])
		       ? url + len
		       : NULL;
}

static bool is_loopback(const char *rest)
{
	const bool is_v6 = rest[0] == '[';
	char host[CONFIG_HOST_MAX];

	(void)snprintf(host, sizeof host, "%.*s",
		       (int)strcspn(rest + is_v6, is_v6 ? "]" : ":/"),
		       rest + is_v6);
	return !strchr(rest, '@') && wire_is_loopback(host);
}

/* False: it is not set, or was reported. */
static bool check_url(const struct node_config *cfg, const char *path,
		      const char *url, struct config_problems *problems)
{
	if (!url)
		return false;
	const char *rest = after_scheme(url);

	if (!rest)
		report(cfg, path, "is not a valid URL",
		       "write https://HOST/PATH, without spaces and in at most 512 characters",
		       problems);
	else if (url[4] == ':' && !cfg->is_insecure && !is_loopback(rest))
		report(cfg, path, "does not use HTTPS",
		       "use https://, or set 'insecure: true' on a network you trust",
		       problems);
	else
		return true;
	return false;
}

static bool ends_with(const char *text, const char *end)
{
	return strlen(text) > strlen(end) &&
	       strcmp(text + strlen(text) - strlen(end), end) == 0;
}

static void check_urls(const struct node_config *cfg,
		       struct config_problems *problems)
{
	const struct node_oidc *o = &cfg->oidc;

	if (check_url(cfg, "oidc.issuer", o->issuer, problems) &&
	    (strpbrk(o->issuer, "?#") || strstr(o->issuer, "/.well-known/")))
		report(cfg, "oidc.issuer", "is not an issuer URL",
		       "leave out /.well-known/openid-configuration and any query",
		       problems);
	if (check_url(cfg, "oidc.redirect_url", o->redirect_url, problems) &&
	    !ends_with(o->redirect_url, "/auth/callback"))
		report(cfg, "oidc.redirect_url",
		       "does not end in /auth/callback",
		       "write the console's address and that path, "
		       "as in https://synod.example.com/auth/callback",
		       problems);
	check_url(cfg, "oidc.logout_url", o->logout_url, problems);
}

static void check_algorithms(const struct node_config *cfg,
			     struct config_problems *problems)
{
	for (const struct config_setting *s = cfg->settings.first; s;
	     s = s->next) {
		const char *const *known = algorithms;

		if (strcmp(s->path, "oidc.algorithms.*") != 0 || !s->value)
			continue;
		while (*known && strcmp(*known, s->value) != 0)
			known++;
		if (*known)
			continue;
		config_problem_add(
			problems, s->place, PROBLEM_BAD_VALUE,
			"'%.32s' is not a supported signature algorithm",
			s->value);
		config_field_note_words(algorithms, s->value, problems);
	}
}

void node_config_check_oidc(struct node_config *cfg,
			    struct config_problems *problems)
{
	const struct node_oidc *o = &cfg->oidc;

	/* --print-config shows the settings. */
	if (o->client_secret)
		config_settings_find(&cfg->settings, "oidc.client_secret")
			->value = "(withheld)";
	if (!o->issuer)
		return;
	check_urls(cfg, problems);
	check_algorithms(cfg, problems);
	if (o->client_secret && o->client_secret_file)
		report(cfg, "oidc.client_secret_file",
		       "and oidc.client_secret are both set",
		       "remove one of them", problems);
	if (!o->roles.viewer.n && !o->roles.operator.n && !o->roles.admin.n)
		report(cfg, "oidc.issuer",
		       "is set, but oidc.roles lists no group",
		       "nobody could sign in; add a mapping such as roles: { "
		       "admin: [synod-admins] }",
		       problems);
	if (!cfg->page.listen.host)
		report(cfg, "oidc.issuer", "is set, but page.listen is not",
		       "set page.listen, which serves the console and the API",
		       problems);
}

static bool is_in_section(const struct config_setting *s)
{
	return s->value && strncmp(s->path, "oidc.", 5) == 0;
}

static const struct config_setting *next_set(const struct config_setting *s)
{
	while (s && !is_in_section(s))
		s = s->next;
	return s;
}

bool node_config_oidc_differs(const struct node_config *a,
			      const struct node_config *b)
{
	const struct config_setting *x = next_set(a->settings.first);
	const struct config_setting *y = next_set(b->settings.first);

	for (; x && y; x = next_set(x->next), y = next_set(y->next))
		if (strcmp(x->path, y->path) != 0 ||
		    strcmp(x->value, y->value) != 0)
			return true;
	return x || y ||
	       (a->oidc.client_secret && b->oidc.client_secret &&
		strcmp(a->oidc.client_secret, b->oidc.client_secret) != 0);
}

/* Reads `auth`, and knows the OAuth endpoints of the built-in providers. */
#include <string.h>

#include "connectors/http/api_draft.h"

#define REDIRECT_URL "http://localhost:8765/callback"

/* A URL that starts with a slash is on the origin of `url`. */
struct provider {
	const char *authorize_url, *token_url, *scope;
	bool wants_basic;
};

/* clang-format off */
static const struct provider providers[] = {
	/* gitea */
	{"/login/oauth/authorize", "/login/oauth/access_token", NULL,
	 false},
	/* hubspot */
	{"https://app.hubspot.com/oauth/authorize",
	 "https://api.hubapi.com/oauth/v3/token",
	 ("oauth crm.objects.contacts.read crm.objects.contacts.write "
	  "crm.objects.companies.read crm.objects.companies.write "
	  "crm.objects.deals.read crm.objects.deals.write"), false},
	/* jira */
	{("https://auth.atlassian.com/authorize"
		  "?audience=api.atlassian.com&prompt=consent"),
	 "https://auth.atlassian.com/oauth/token",
	 "read:jira-work write:jira-work read:jira-user offline_access", false},
	/* netsuite */
	{"https://system.netsuite.com/app/login/oauth2/authorize.nl",
	 "/services/rest/auth/oauth2/v1/token", "rest_webservices", true},
	/* salesforce */
	{"/services/oauth2/authorize", "/services/oauth2/token",
	 "api refresh_token", false},
	/* servicenow */
	{"/oauth_auth.do", "/oauth_token.do", "useraccount",
	 false},
	/* zendesk */
	{"/oauth/authorizations/new", "/oauth/tokens", "read write",
	 false},
};
/* clang-format on */

/* In the order of `providers`. */
const char *const api_providers[] = {"gitea",    "hubspot",    "jira",
				     "netsuite", "salesforce", "servicenow",
				     "zendesk",  NULL};

_Static_assert(sizeof api_providers / sizeof api_providers[0] ==
		       sizeof providers / sizeof providers[0] + 1,
	       "each provider has a name");

/* A key in `marks` selects its method wherever it stands in the mapping. */
static const struct method {
	enum api_auth_kind kind;
	const char *marks[4], *needs[4], *may[6];
} methods[] = {
	{API_AUTH_CONSENT,
	 {"login"},
	 {"login", "client"},
	 {"secret", "scope", "authorize_url", "token_url", "redirect_url"}},
	{API_AUTH_CONSENT,
	 {"authorize_url", "redirect_url"},
	 {"authorize_url", "token_url", "client"},
	 {"secret", "scope", "redirect_url"}},
	{API_AUTH_CLIENT,
	 {"private_key", "key_id"},
	 {"token_url", "client", "private_key"},
	 {"key_id", "scope"}},
	{API_AUTH_BEARER, {NULL}, {"bearer"}, {NULL}},
	{API_AUTH_BASIC, {NULL}, {"user", "password"}, {NULL}},
	{API_AUTH_HEADER, {NULL}, {"header", "value"}, {"prefix"}},
	{API_AUTH_CLIENT, {NULL}, {"token_url", "client", "secret"}, {"scope"}},
};

enum { N_METHODS = sizeof methods / sizeof methods[0], N_MARKED = 3 };

static bool is_listed(const char *const *words, const char *word)
{
	while (*words && strcmp(*words, word) != 0)
		words++;
	return *words != NULL;
}

static bool takes_word(const struct method *m, const char *word)
{
	return is_listed(m->needs, word) || is_listed(m->may, word);
}

/* Without a mark, the first key decides. */
static const struct method *method_of(const struct connector_tree *t)
{
	for (size_t i = 0; i < N_MARKED; i++)
		for (const char *const *w = methods[i].marks; *w; w++)
			if (connector_tree_at(t, *w))
				return &methods[i];
	for (const struct connector_tree *m = t->first; m; m = m->next)
		for (size_t i = N_MARKED; i < N_METHODS; i++)
			if (takes_word(&methods[i], m->name))
				return &methods[i];
	return NULL;
}

static bool is_auth_word(const char *word)
{
	for (size_t i = 0; i < N_METHODS; i++)
		if (takes_word(&methods[i], word))
			return true;
	return false;
}

static enum api_auth_kind read_auth_kind(const struct api_reader *r,
					 const struct connector_tree *t)
{
	const char *ways = api_word(api_options, "auth")->doc;
	const struct method *method = method_of(t);

	if (!method)
		return API_AUTH_NONE;
	for (const struct connector_tree *m = t->first; m; m = m->next)
		if (is_auth_word(m->name) && !takes_word(method, m->name))
			api_report(
				r, m, CONNECTOR_CONFLICT,
				api_say(r,
					"'%s' belongs to a different authentication method",
					m->name),
				ways);
	for (const char *const *w = method->needs; *w; w++)
		if (!connector_tree_at(t, *w))
			api_report(r, t, CONNECTOR_MISSING_KEY,
				   api_say(r, "'auth' is missing '%s'", *w),
				   ways);
	return method->kind;
}

static void use_provider(const struct provider *p, struct api_auth *auth)
{
	if (!auth->authorize_url)
		auth->authorize_url = p->authorize_url;
	if (!auth->token_url)
		auth->token_url = p->token_url;
	if (!auth->scope)
		auth->scope = p->scope;
	auth->is_method_known = true;
	auth->wants_basic = p->wants_basic;
}

static void vet_provider(const struct api_reader *r,
			 const struct connector_tree *login, const char *url)
{
	if (r->is_new && url && !strcmp(login->text, "jira") &&
	    strstr(url, ".atlassian.net"))
		api_report(
			r, login, CONNECTOR_CONFLICT,
			"Jira does not accept OAuth tokens at the site's own address",
			api_say(r,
				"write url: https://api.atlassian.com/ex/jira/CLOUD_ID; "
				"the ID is shown at %.100s/_edge/tenant_info",
				url));
}

/* Older versions read the token_url of plain client credentials, and accept no
 * path there. */
static void vet_endpoints(const struct api_reader *r,
			  const struct connector_tree *t, bool may_be_path)
{
	const struct connector_tree *token = connector_tree_at(t, "token_url");
	const struct connector_tree *page =
		connector_tree_at(t, "authorize_url");

	if (token && token->text[0] && !(may_be_path && token->text[0] == '/'))
		(void)api_text_as(r, API_HOW_URL, token);
	if (page && page->text[0] && page->text[0] != '/') {
		struct connector_tree *bare =
			arena_copy(r->arena, page, sizeof *page);

		bare->text = arena_text(r->arena, page->text,
					strcspn(page->text, "?"));
		(void)api_text_as(r, API_HOW_URL, bare);
	}
}

static const char *secret_of(const struct api_draft_auth *d)
{
	const char *const all[] = {d->bearer, d->password, d->value,
				   d->private_key};

	for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
		if (all[i])
			return all[i];
	return d->secret;
}

struct api_auth api_read_auth(const struct api_reader *r,
			      const struct connector_tree *t, const char *url)
{
	const struct connector_option *w = api_word(api_options, "auth");
	const struct connector_tree *login = connector_tree_at(t, "login");
	struct api_draft_auth d = {0};

	if (t && t->kind == CONNECTOR_TREE_TEXT)
		api_report(r, t, CONNECTOR_SECRET, "'auth' must be a mapping",
			   w->doc);
	if (!t || t->kind == CONNECTOR_TREE_TEXT || !api_is_mapping(r, t))
		return (struct api_auth){0};
	api_read_words(r, w->below, t, &d);
	struct api_auth auth = {
		.kind = read_auth_kind(r, t),
		.name = d.user ? d.user : (d.header ? d.header : d.client),
		.secret = secret_of(&d),
		.prefix = d.prefix,
		.token_url = d.token_url,
		.scope = d.scope,
		.authorize_url = d.authorize_url,
		.redirect_url = d.redirect_url ? d.redirect_url : REDIRECT_URL,
		.key_id = d.key_id,
		.is_signed = d.private_key != NULL};

	vet_endpoints(r, t, auth.is_signed || auth.kind == API_AUTH_CONSENT);
	if (login) {
		use_provider(&providers[d.provider], &auth);
		vet_provider(r, login, url);
	}
	return auth;
}

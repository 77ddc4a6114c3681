/* The `vault` and `secret_command` sections of the node file. */
#include "node/config/secret_stores.h"

#include <stdio.h>

#include "cluster/wire/wire.h"

enum { SECOND_MS = 1000, DAY_MS = 86400 * SECOND_MS, ARGUMENTS_MAX = 64 };

#define TEXT(owner, key, type, help)                         \
	{                                                    \
		.name = #key, .kind = (type), .doc = (help), \
		.offset = offsetof(struct owner, key)        \
	}
#define REFRESH(owner, interval)                                           \
	{                                                                  \
		.name = "refresh", .kind = FIELD_DURATION,                 \
		.doc = "How often each secret of the definition is read, " \
		       "in addition to the read at each login.",           \
		.preset = (interval),                                      \
		.offset = offsetof(struct owner, refresh_ms),              \
		.min = SECOND_MS, .max = DAY_MS                            \
	}
#define TIMEOUT(owner, limit, help)                                       \
	{                                                                 \
		.name = "timeout", .kind = FIELD_DURATION, .doc = (help), \
		.preset = (limit),                                        \
		.offset = offsetof(struct owner, timeout_ms), .min = 100, \
		.max = (int64_t)60 * SECOND_MS                            \
	}

static const struct config_field approle_fields[] = {
	TEXT(node_vault_approle, role_id, FIELD_TEXT,
	     "The role ID. Set this or `role_id_file`."),
	TEXT(node_vault_approle, role_id_file, FIELD_FILE,
	     "A file that contains the role ID."),
	TEXT(node_vault_approle, secret_id_file, FIELD_FILE,
	     "A file that contains the secret ID. It is read at each login. "
	     "Default: none, for a role with `bind_secret_id=false`."),
	TEXT(node_vault_approle, mount, FIELD_TEXT,
	     "The path of the auth method, without `auth/`. Default: "
	     "`approle`."),
	{0},
};

static const struct config_field kubernetes_fields[] = {
	{.name = "role",
	 .kind = FIELD_TEXT,
	 .doc = "The Vault role that is bound to the pod's service account.",
	 .is_required = true,
	 .offset = offsetof(struct node_vault_kubernetes, role)},
	TEXT(node_vault_kubernetes, token_file, FIELD_FILE,
	     "The service account token. It is read at each login. Default: "
	     "`/var/run/secrets/kubernetes.io/serviceaccount/token`."),
	TEXT(node_vault_kubernetes, mount, FIELD_TEXT,
	     "The path of the auth method, without `auth/`. Default: "
	     "`kubernetes`."),
	{0},
};

static const struct config_field location_fields[] = {
	{.name = "",
	 .kind = FIELD_TEXT,
	 .doc = "PATH or PATH#FIELD, such as `database/static-creds/shop`.",
	 .offset = offsetof(struct node_label, value)},
	{0},
};

static const struct config_field redirect_item[] = {
	{.name = "", .kind = FIELD_TEXT, .doc = "The URL of a server."},
	{0},
};

const struct config_field node_vault_fields[] = {
	{.name = "address",
	 .kind = FIELD_TEXT,
	 .doc = "The URL of the server, such as `https://vault.example.com:8200`. "
		"It must use HTTPS, except on loopback or with `insecure`.",
	 .is_required = true,
	 .offset = offsetof(struct node_vault, address)},
	{.name = "redirects",
	 .kind = FIELD_LIST,
	 .doc = "The URLs of the other servers to which a standby may redirect a request, "
		"with its credentials. "
		"Default: none.",
	 .offset = offsetof(struct node_vault, redirects.list),
	 .fields = redirect_item,
	 .item_bytes = sizeof(const char *),
	 .n_offset = offsetof(struct node_vault, redirects.n)},
	TEXT(node_vault, namespace, FIELD_TEXT,
	     "The namespace of the auth method and the secrets. "
	     "Default: the root namespace."),
	TEXT(node_vault, ca, FIELD_FILE,
	     "The CA certificates that verify the server, in PEM format. "
	     "The file is read at each request. Default: the system's CAs."),
	TEXT(node_vault, token_file, FIELD_FILE,
	     "A file that contains a Vault token. It is read at each request. "
	     "Set exactly one of `token_file`, `approle` and `kubernetes`."),
	{.name = "approle",
	 .kind = FIELD_BLOCK,
	 .doc = "Logs in with the AppRole auth method.",
	 .offset = offsetof(struct node_vault, approle),
	 .fields = approle_fields},
	{.name = "kubernetes",
	 .kind = FIELD_BLOCK,
	 .doc = "Logs in with the Kubernetes auth method.",
	 .offset = offsetof(struct node_vault, kubernetes),
	 .fields = kubernetes_fields},
	TEXT(node_vault, path, FIELD_TEXT,
	     "A folder of a KV engine, such as `secret/synod`. "
	     "`secret://NAME` is read from PATH/NAME. "
	     "Default: none, so that only `secrets` applies."),
	TEXT(node_vault, field, FIELD_TEXT,
	     "The field to read from the secrets below `path`. Default: "
	     "`password`, then `value`, then the only field."),
	{.name = "secrets",
	 .kind = FIELD_NAMES,
	 .doc = "The locations of individual secrets, keyed by the NAME of `secret://NAME`. "
		"They take precedence over `path`.",
	 .offset = offsetof(struct node_vault, secrets),
	 .fields = location_fields,
	 .item_bytes = sizeof(struct node_label),
	 .n_offset = offsetof(struct node_vault, n_secrets)},
	REFRESH(node_vault, "30s"),
	TIMEOUT(node_vault, "5s",
		"The time limit for reading one secret, including the login."),
	{0},
};

static const struct config_field argument_fields[] = {
	{.name = "", .kind = FIELD_TEXT, .doc = "One word of the command."},
	{0},
};

const struct config_field node_secret_command_fields[] = {
	{.name = "run",
	 .kind = FIELD_LIST,
	 .doc = "The program and its arguments. No shell is involved. "
		"`{name}` in an argument is replaced by the secret's name; "
		"without it, the name is the last argument.",
	 .is_required = true,
	 .offset = offsetof(struct node_secret_command, run.list),
	 .min = 1,
	 .max = ARGUMENTS_MAX,
	 .fields = argument_fields,
	 .item_bytes = sizeof(const char *),
	 .n_offset = offsetof(struct node_secret_command, run.n)},
	REFRESH(node_secret_command, "5m"),
	TIMEOUT(node_secret_command, "10s",
		"The command is killed after this time."),
	{0},
};

struct check {
	const struct node_config *cfg;
	struct config_problems *problems;
};

static void report(const struct check *c, const char *setting, const char *what,
		   const char *next)
{
	config_problem_add(c->problems,
			   config_settings_place(&c->cfg->settings, setting),
			   PROBLEM_BAD_VALUE, "%s %s", setting, what);
	config_problem_note(c->problems, "%s", next);
}

static bool is_printable(const char *text)
{
	for (const char *c = text; *c; c++)
		if ((uint8_t)*c < ' ' || *c == 0x7f)
			return false;
	return text[0] && strlen(text) <= SECRET_STORE_TEXT_MAX;
}

static void check_address(const struct check *c, const char *setting,
			  const char *url)
{
	const bool is_plain = strncmp(url, "http://", 7) == 0;
	const char *rest = is_plain                           ? url + 7
			   : strncmp(url, "https://", 8) == 0 ? url + 8
							      : "";
	const bool is_v6 = rest[0] == '[';
	char host[CONFIG_HOST_MAX];

	(void)snprintf(host, sizeof host, "%.*s",
		       (int)strcspn(rest + is_v6, is_v6 ? "]" : ":/"),
		       rest + is_v6);
	if (!host[0] || !is_printable(url) || strpbrk(url, " @?#"))
		report(c, setting, "is not a valid URL",
		       "write https://HOST:PORT, without a user or a query");
	else if (is_plain && !c->cfg->is_insecure && !wire_is_loopback(host))
		report(c, setting, "does not use HTTPS",
		       "use https://, or set 'insecure: true' on a network you trust");
}

/* Dot segments would be resolved on the way, and name another path. */
static bool is_path(const char *text, size_t len)
{
	size_t n_segments = 0;

	for (size_t i = 0; i < len; i++) {
		const size_t n = strcspn(text + i, "/#");

		if (n && n <= 2 && strspn(text + i, ".") == n)
			return false;
		n_segments += n > 0;
		i += n;
	}
	return n_segments > 0 && is_printable(text);
}

static void check_path(const struct check *c, const char *setting,
		       const char *path)
{
	if (path && (strchr(path, '#') || !is_path(path, strlen(path))))
		report(c, setting, "is not a valid Vault path",
		       "write at most 200 characters, without '#', '..' or control characters");
}

static void check_locations(const struct check *c, const struct node_vault *v)
{
	char setting[128];

	check_path(c, "vault.path", v->path);
	check_path(c, "vault.namespace", v->namespace);
	check_path(c, "vault.approle.mount", v->approle.mount);
	check_path(c, "vault.kubernetes.mount", v->kubernetes.mount);
	if (v->field && !is_printable(v->field))
		report(c, "vault.field", "is not a valid field name",
		       "write 1 to 200 characters, without control characters");
	if (!v->path && !v->n_secrets)
		report(c, "vault.address",
		       "is set, but neither vault.path nor vault.secrets is",
		       "say where the secrets are, as in path: secret/synod");
	for (size_t i = 0; i < v->n_secrets; i++) {
		const char *at = v->secrets[i].value;

		if (!at || (is_path(at, strcspn(at, "#")) &&
			    at[strlen(at) - 1] != '#'))
			continue;
		(void)snprintf(setting, sizeof setting, "vault.secrets.%.64s",
			       v->secrets[i].name);
		report(c, setting, "is not a valid location",
		       "write PATH or PATH#FIELD in at most 200 characters, as in secret/apps/crm#password");
	}
}

static void check_login(const struct check *c, const struct node_vault *v)
{
	const struct node_vault_approle *a = &v->approle;
	const bool is_approle =
		a->role_id || a->role_id_file || a->secret_id_file || a->mount;
	const int n_methods = is_approle + (v->token_file != NULL) +
			      (v->kubernetes.role != NULL);

	if (n_methods != 1)
		report(c, "vault.address",
		       n_methods ? "has more than one way to log in"
				 : "is set without a way to log in",
		       "set exactly one of vault.token_file, vault.approle and vault.kubernetes");
	else if (is_approle && !a->role_id == !a->role_id_file)
		report(c, "vault.approle", "needs exactly one role ID",
		       "set either vault.approle.role_id or vault.approle.role_id_file");
}

void node_config_check_secret_stores(const struct node_config *cfg,
				     struct config_problems *problems)
{
	const struct check c = {cfg, problems};
	const struct node_texts *run = &cfg->secret_command.run;

	if (cfg->vault.address) {
		const struct node_texts *redirects = &cfg->vault.redirects;

		check_address(&c, "vault.address", cfg->vault.address);
		for (size_t i = 0; i < redirects->n && redirects->list[i]; i++)
			check_address(&c, "vault.redirects",
				      redirects->list[i]);
		check_login(&c, &cfg->vault);
		check_locations(&c, &cfg->vault);
	}
	if (!run->n || !run->list[0])
		return;
	if (strstr(run->list[0], SECRET_COMMAND_NAME) ||
	    (run->n == 1 && strchr(run->list[0], ' ')))
		report(&c, "secret_command.run",
		       "does not start with the name of a program",
		       "no shell splits the command, so write a list, "
		       "as in [/usr/bin/pass, show, \"synod/{name}\"]");
	else if (run->list[0][0] != '/' && strchr(run->list[0], '/'))
		report(&c, "secret_command.run", "has a relative path",
		       "write the absolute path of the program");
}

/* What follows from several settings together. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/digest.h"
#include "cluster/wire/wire.h"
#include "node/config/config.h"
#include "node/config/nearest.h"
#include "node/config/secret_stores.h"
#include "proto/limits.h"

enum { FILE_NAME_MAX = 4096, SETTING_PATH_MAX = 128 };

uint64_t node_config_id(const char *name)
{
	uint64_t id = digest64(name, strlen(name)) & INT64_MAX;
	return id ? id : 1; /* 0 says "nobody" everywhere */
}

static int compare_members(const void *a, const void *b)
{
	const struct node_member *x = a;
	const struct node_member *y = b;
	return strcmp(x->name, y->name);
}

/* Cluster name and sorted member names, each with its NUL: no two lists run
 * into the same text. */
static uint64_t hash_cluster(const struct node_config *cfg)
{
	struct digest *d = digest_new();
	digest_add(d, cfg->cluster, strlen(cfg->cluster) + 1);
	for (size_t i = 0; i < cfg->n_members; i++)
		digest_add(d, cfg->members[i].name,
			   strlen(cfg->members[i].name) + 1);
	uint64_t value = digest_value(d);
	digest_free(d);
	return value;
}

/* -- files ----------------------------------------------------------------- */

/* Relative to the folder of the node file: a service has no working directory
 * worth the name. */
static void resolve_file(struct node_config *cfg, const char *path,
			 const char *setting, const char **file)
{
	const char *slash = strrchr(path, '/');
	if (!*file || (*file)[0] == '/' || !slash)
		return;
	char text[FILE_NAME_MAX];
	int n = snprintf(text, sizeof text, "%.*s/%s", (int)(slash - path),
			 path, *file);
	if (n < 0 || (size_t)n >= sizeof text)
		return; /* opening it will say what is wrong */
	*file = arena_strdup(&cfg->settings.arena, text);
	config_settings_find(&cfg->settings, setting)->value = *file;
}

static void derive_files(struct node_config *cfg, const char *path)
{
	resolve_file(cfg, path, "data", &cfg->data);
	resolve_file(cfg, path, "admin.socket", &cfg->admin.socket);
	resolve_file(cfg, path, "secrets", &cfg->secrets);
	resolve_file(cfg, path, "vault.ca", &cfg->vault.ca);
	resolve_file(cfg, path, "vault.token_file", &cfg->vault.token_file);
	resolve_file(cfg, path, "vault.approle.role_id_file",
		     &cfg->vault.approle.role_id_file);
	resolve_file(cfg, path, "vault.approle.secret_id_file",
		     &cfg->vault.approle.secret_id_file);
	resolve_file(cfg, path, "vault.kubernetes.token_file",
		     &cfg->vault.kubernetes.token_file);
	resolve_file(cfg, path, "tls.ca", &cfg->tls.ca);
	resolve_file(cfg, path, "tls.cert", &cfg->tls.cert);
	resolve_file(cfg, path, "tls.key", &cfg->tls.key);
	resolve_file(cfg, path, "http.cert", &cfg->http.cert);
	resolve_file(cfg, path, "http.key", &cfg->http.key);
	resolve_file(cfg, path, "page.cert", &cfg->page.cert);
	resolve_file(cfg, path, "page.key", &cfg->page.key);
	resolve_file(cfg, path, "oidc.ca", &cfg->oidc.ca);
	resolve_file(cfg, path, "oidc.client_secret_file",
		     &cfg->oidc.client_secret_file);
	resolve_file(cfg, path, "hooks.cert", &cfg->hooks.cert);
	resolve_file(cfg, path, "hooks.key", &cfg->hooks.key);
	resolve_file(cfg, path, "encryption.key", &cfg->encryption.source.file);
	if (cfg->admin.socket || !cfg->data)
		return;
	char text[FILE_NAME_MAX];
	snprintf(text, sizeof text, "%s/admin.sock", cfg->data);
	cfg->admin.socket = arena_strdup(&cfg->settings.arena, text);
	config_settings_derive(&cfg->settings, "admin.socket", text,
			       "default: in the data directory");
}

/* The path must fit into sockaddr_un, or nobody could connect. */
static void check_socket(const struct node_config *cfg,
			 struct config_problems *problems)
{
	enum { SOCKET_PATH_MAX = 107 };
	if (!cfg->admin.socket || strlen(cfg->admin.socket) <= SOCKET_PATH_MAX)
		return;
	config_problem_add(
		problems, config_settings_place(&cfg->settings, "admin.socket"),
		PROBLEM_RANGE,
		"the path of the admin socket is too long: %zu bytes",
		strlen(cfg->admin.socket));
	config_problem_note(problems,
			    "set admin.socket to a path of at most %d bytes",
			    SOCKET_PATH_MAX);
}

/* -- members --------------------------------------------------------------- */

static struct config_place member_place(const struct node_config *cfg,
					const char *name)
{
	char path[SETTING_PATH_MAX];
	if (cfg->advertise.host && cfg->name && strcmp(name, cfg->name) == 0)
		return config_settings_place(&cfg->settings, "advertise");
	snprintf(path, sizeof path, "members.%s", name);
	return config_settings_place(&cfg->settings, path);
}

static bool is_same_place(const struct config_address *a,
			  const struct config_address *b)
{
	if (!a->host || !b->host || strcmp(a->host, b->host) != 0)
		return false;
	/* Each takes its port and the next one. */
	return a->port == b->port || a->port + 1 == b->port ||
	       b->port + 1 == a->port;
}

static void check_pair(const struct node_config *cfg,
		       const struct node_member *a, const struct node_member *b,
		       struct config_problems *problems)
{
	if (is_same_place(&a->address, &b->address)) {
		config_problem_add(
			problems, member_place(cfg, b->name), PROBLEM_CONFLICT,
			"'%s' and '%s' use the same port", a->name, b->name);
		config_problem_note(
			problems,
			"a node uses its port and the next one, so ports must be at least 2 apart");
	}
	if (a->id == b->id) {
		config_problem_add(problems, member_place(cfg, b->name),
				   PROBLEM_CONFLICT,
				   "'%s' and '%s' have the same node id",
				   a->name, b->name);
		config_problem_note(
			problems,
			"node ids are derived from the names; rename one of the nodes");
	}
}

static void derive_name(struct node_config *cfg,
			struct config_problems *problems)
{
	char host[CONFIG_HOST_MAX] = "";

	if (config_settings_place(&cfg->settings, "name").line > 0)
		return;
	(void)gethostname(host, sizeof host - 1);
	host[strcspn(host, ".")] = '\0';
	if (config_value_name(host)) {
		cfg->name = arena_strdup(&cfg->settings.arena, host);
		config_settings_derive(&cfg->settings, "name", host,
				       "default: the host name");
		return;
	}
	config_problem_add(problems, (struct config_place){0},
			   PROBLEM_MISSING_KEY, "'name' is missing");
	config_problem_note(problems,
			    "the host name '%.64s' is not a valid node name; "
			    "set name or SYNOD_NAME",
			    host);
}

static bool is_wildcard(const char *host)
{
	return strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

/* A node that is not listed must never create a cluster, because its list is
 * not the one that the founding members have. */
static void add_self(struct node_config *cfg, struct config_problems *problems)
{
	const struct config_place place =
		config_settings_place(&cfg->settings, "advertise");
	struct node_member *all;

	if (!cfg->advertise.host || !cfg->name || cfg->n_members == 0)
		return;
	if (is_wildcard(cfg->advertise.host)) {
		config_problem_add(problems, place, PROBLEM_BAD_VALUE,
				   "other nodes cannot connect to '%s'",
				   cfg->advertise.host);
		config_problem_note(
			problems,
			"set advertise to this node's DNS name or IP address, and use the wildcard in listen");
	}
	for (size_t i = 0; i < cfg->n_members; i++) {
		if (strcmp(cfg->members[i].name, cfg->name) == 0) {
			cfg->members[i].address = cfg->advertise;
			return;
		}
	}
	if (cfg->n_members == LIMIT_NODES) {
		config_problem_add(problems, place, PROBLEM_RANGE,
				   "members has no room for this node");
		config_problem_note(problems, "list at most %d other nodes",
				    LIMIT_NODES - 1);
		return;
	}
	all = arena_zero(&cfg->settings.arena, cfg->n_members + 1, sizeof *all);
	memcpy(all, cfg->members, cfg->n_members * sizeof *all);
	all[cfg->n_members++] = (struct node_member){.name = cfg->name,
						     .address = cfg->advertise};
	cfg->members = all;
	cfg->must_join = true;
	config_settings_derive(&cfg->settings, "join", "true",
			       "this node is not listed in members");
}

static void find_self(struct node_config *cfg, struct config_problems *problems)
{
	if (!cfg->name || cfg->n_members == 0)
		return;
	struct config_nearest near = config_nearest_init(cfg->name);
	for (size_t i = 0; i < cfg->n_members; i++) {
		if (strcmp(cfg->members[i].name, cfg->name) == 0)
			cfg->self = &cfg->members[i];
		config_nearest_try(&near, cfg->members[i].name);
	}
	if (cfg->self)
		return;
	config_problem_add(
		problems, config_settings_place(&cfg->settings, "name"),
		PROBLEM_CONFLICT, "'%s' is not listed in members", cfg->name);
	if (config_settings_place(&cfg->settings, "name").line == 0)
		config_problem_note(
			problems,
			"name defaults to the host name; "
			"set name or SYNOD_NAME to one of the members, or set advertise to join as a new node");
	else
		config_problem_guess(problems, near.best,
				     "add it to members on every node");
}

static void derive_members(struct node_config *cfg,
			   struct config_problems *problems)
{
	derive_name(cfg, problems);
	add_self(cfg, problems);
	if (cfg->n_members > 1)
		qsort(cfg->members, cfg->n_members, sizeof *cfg->members,
		      compare_members);
	for (size_t i = 0; i < cfg->n_members; i++) {
		cfg->members[i].id = node_config_id(cfg->members[i].name);
		for (size_t j = 0; j < i; j++)
			check_pair(cfg, &cfg->members[j], &cfg->members[i],
				   problems);
	}
	find_self(cfg, problems);
	if (cfg->name)
		cfg->id = node_config_id(cfg->name);
	if (cfg->cluster)
		cfg->cluster_hash = hash_cluster(cfg);
}

static void derive_listen(struct node_config *cfg)
{
	if (cfg->listen.host || !cfg->self || !cfg->self->address.host)
		return;
	char text[CONFIG_VALUE_TEXT_MAX];
	cfg->listen = cfg->self->address;
	config_value_put_address(&cfg->listen, text);
	config_settings_derive(
		&cfg->settings, "listen", text,
		cfg->advertise.host
			? "default: the advertised address"
			: "default: this node's address in members");
}

/* -- what may be reached from outside -------------------------------------- */

static void check_plain(const struct node_config *cfg,
			const struct config_address *address,
			struct config_place place,
			struct config_problems *problems)
{
	if (!address->host || wire_is_loopback(address->host) ||
	    cfg->is_insecure || cfg->tls.ca || cfg->tls.cert || cfg->tls.key)
		return;
	config_problem_add(problems, place, PROBLEM_CONFLICT,
			   "'%s' is not a loopback address, and tls is not set",
			   address->host);
	config_problem_note(problems,
			    "set tls: { ca: ..., cert: ..., key: ... }, "
			    "or 'insecure: true' on a network you trust");
}

static void check_reach(const struct node_config *cfg,
			struct config_problems *problems)
{
	const struct config_settings *s = &cfg->settings;
	for (size_t i = 0; i < cfg->n_members; i++)
		check_plain(cfg, &cfg->members[i].address,
			    member_place(cfg, cfg->members[i].name), problems);
	if (config_settings_place(s, "listen").line > 0)
		check_plain(cfg, &cfg->listen,
			    config_settings_place(s, "listen"), problems);
	check_plain(cfg, &cfg->admin.listen,
		    config_settings_place(s, "admin.listen"), problems);
}

/* name: "http" or "page". */
static void derive_https(const struct node_config *cfg, const char *name,
			 struct node_http *h, struct config_problems *problems)
{
	char path[SETTING_PATH_MAX];

	if (h->is_tls && !h->cert && !h->key) {
		h->cert = cfg->tls.cert;
		h->key = cfg->tls.key;
	}
	if (h->is_tls ? h->cert && h->key : !h->cert && !h->key)
		return;
	snprintf(path, sizeof path, "%s.%s", name,
		 h->is_tls ? "tls"
		 : h->cert ? "cert"
			   : "key");
	config_problem_add(problems,
			   config_settings_place(&cfg->settings, path),
			   PROBLEM_CONFLICT, "%s.tls %s", name,
			   h->is_tls ? "needs a certificate and its key"
				     : "is not enabled");
	config_problem_note(
		problems,
		"set 'tls: true' in %s, with both cert and key, "
		"or with neither to use the node's tls.cert and tls.key",
		name);
}

/* The node's tls: alone does not encrypt it: who scrapes must know. */
static void check_http(const struct node_config *cfg,
		       struct config_problems *problems)
{
	const char *host = cfg->http.listen.host;

	if (!host || wire_is_loopback(host) || cfg->is_insecure ||
	    cfg->http.is_tls)
		return;
	config_problem_add(
		problems, config_settings_place(&cfg->settings, "http.listen"),
		PROBLEM_CONFLICT, "'%s' is not a loopback address", host);
	config_problem_note(problems,
			    "HTTP is not encrypted; set 'tls: true' in http, "
			    "or 'insecure: true' on a network you trust");
}

/* Not with `insecure` either: browsers are elsewhere, and send tokens. */
static void check_page(const struct node_config *cfg,
		       struct config_problems *problems)
{
	const char *host = cfg->page.listen.host;

	if (!host || wire_is_loopback(host) || cfg->page.is_tls ||
	    cfg->page.is_proxied)
		return;
	config_problem_add(
		problems, config_settings_place(&cfg->settings, "page.listen"),
		PROBLEM_CONFLICT, "'%s' is not a loopback address", host);
	config_problem_note(
		problems,
		"set 'tls: true' in page, or 'proxied: true' if a proxy terminates TLS, "
		"or listen on 127.0.0.1 and use an SSH tunnel (ssh -L)");
}

/* `insecure` speaks of a network that is trusted, and senders are not in it. */
static void check_hooks(const struct node_config *cfg,
			struct config_problems *problems)
{
	const struct node_hooks *h = &cfg->hooks;
	const struct config_settings *s = &cfg->settings;

	if (!h->cert != !h->key) {
		config_problem_add(
			problems,
			config_settings_place(s, h->cert ? "hooks.cert"
							 : "hooks.key"),
			PROBLEM_CONFLICT, "hooks.%s is not set",
			h->cert ? "key" : "cert");
		config_problem_note(problems,
				    "set both cert and key, or neither");
		return;
	}
	if (!h->listen.host || wire_is_loopback(h->listen.host) || h->cert ||
	    h->is_proxied)
		return;
	config_problem_add(
		problems, config_settings_place(s, "hooks.listen"),
		PROBLEM_CONFLICT,
		"'%s' is not a loopback address, and hooks.cert is not set",
		h->listen.host);
	config_problem_note(
		problems,
		"set cert and key, or 'proxied: true' if a reverse proxy terminates TLS");
}

static void check_admin_port(const struct node_config *cfg,
			     struct config_problems *problems)
{
	uint16_t port = cfg->admin.listen.port;
	if (!cfg->admin.listen.host || !cfg->listen.host ||
	    (port != cfg->listen.port && port != cfg->listen.port + 1))
		return;
	config_problem_add(
		problems, config_settings_place(&cfg->settings, "admin.listen"),
		PROBLEM_CONFLICT, "port %u is already used by this node",
		(unsigned)port);
	config_problem_note(
		problems, "traffic between members uses ports %u and %u",
		(unsigned)cfg->listen.port, (unsigned)cfg->listen.port + 1);
}

static void check_raft(const struct node_config *cfg,
		       struct config_problems *problems)
{
	if (cfg->raft.heartbeat_ms * 3 <= cfg->raft.election_ms)
		return;
	const struct config_settings *s = &cfg->settings;
	struct config_place place = config_settings_place(s, "raft.heartbeat");
	if (place.line == 0)
		place = config_settings_place(s, "raft.election");
	config_problem_add(problems, place, PROBLEM_CONFLICT,
			   "heartbeat (%" PRId64
			   "ms) is more than a third of election (%" PRId64
			   "ms)",
			   cfg->raft.heartbeat_ms, cfg->raft.election_ms);
	config_problem_note(
		problems,
		"lower raft.heartbeat or raise raft.election: "
		"a single late heartbeat must not trigger an election");
}

void node_config_derive(struct node_config *cfg, const char *path,
			struct config_problems *problems)
{
	derive_files(cfg, path);
	derive_members(cfg, problems);
	derive_listen(cfg);
	check_socket(cfg, problems);
	check_reach(cfg, problems);
	derive_https(cfg, "http", &cfg->http, problems);
	check_http(cfg, problems);
	derive_https(cfg, "page", &cfg->page, problems);
	check_page(cfg, problems);
	check_hooks(cfg, problems);
	check_admin_port(cfg, problems);
	check_raft(cfg, problems);
	node_config_check_encryption(cfg, problems);
	node_config_check_oidc(cfg, problems);
	node_config_check_outbound(cfg, problems);
	node_config_check_secret_stores(cfg, problems);
}

void node_config_print(const struct node_config *cfg, FILE *out)
{
	config_settings_print(&cfg->settings, "node.yaml", out);
}

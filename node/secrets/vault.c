/* The backend for Vault and OpenBao. It asks the server which engine a path
 * belongs to, so paths are written as for `vault kv get`. */
#include "node/secrets/vault.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/phrase.h"
#include "base/thread.h"

static const char SERVICE_ACCOUNT_TOKEN[] =
	"/var/run/secrets/kubernetes.io/serviceaccount/token";

struct vault_target {
	char path[BACKEND_LOCATION_BYTES];
	const char *field; /* NULL: the default */
	bool is_mapped;
};

/* False: the settings have no place for this name. */
static bool find_target(const struct hcv *v, const char *name,
			struct vault_target *t)
{
	*t = (struct vault_target){.field = v->cfg.field};
	for (size_t i = 0; i < v->cfg.n_secrets; i++) {
		const char *at = v->cfg.secrets[i].value;
		const size_t len = strcspn(at, "#");

		if (strcmp(v->cfg.secrets[i].name, name) != 0)
			continue;
		phrase_add(t->path, sizeof t->path, "%.*s", (int)len, at);
		t->field = at[len] ? at + len + 1 : NULL;
		t->is_mapped = true;
		return true;
	}
	if (!v->cfg.path)
		return false;
	phrase_add(t->path, sizeof t->path, "%s/%s", v->cfg.path, name);
	return true;
}

static enum backend_claim locate_secret(const struct backend *b,
					const char *name,
					char location[BACKEND_LOCATION_BYTES])
{
	struct vault_target t;

	location[0] = '\0';
	if (!find_target((const struct hcv *)b, name, &t))
		return BACKEND_NEVER;
	phrase_add(location, BACKEND_LOCATION_BYTES, "vault:%s%s%s", t.path,
		   t.field ? "#" : "", t.field ? t.field : "");
	return t.is_mapped ? BACKEND_MAPPED : BACKEND_MAYBE;
}

static bool starts_with(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0;
}

static const char *text_of(const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));

	return text ? text : "";
}

/* -- mounts ---------------------------------------------------------------- */
static const struct hcv_mount *find_known_mount(const struct hcv *v,
						const char *path)
{
	for (size_t i = 0; i < HCV_MOUNTS_MAX; i++)
		if (v->mounts[i].path[0] &&
		    starts_with(path, v->mounts[i].path))
			return &v->mounts[i];
	return NULL;
}

static int add_mount(struct hcv *v, const char *path, const json_t *about)
{
	const char *type = text_of(about, "type"), *at = text_of(about, "path");
	struct hcv_mount *m = &v->mounts[v->n_mounts_found++ % HCV_MOUNTS_MAX];

	if (!at[0] || strlen(at) >= sizeof m->path || !starts_with(path, at))
		return err_set(
			&v->call->e, ERR_INVALID,
			"%.200s is not a path within a secrets engine of Vault; "
			"write MOUNT/PATH, and set a namespace with vault.namespace",
			path);
	memcpy(m->path, at, strlen(at) + 1);
	m->is_kv = strcmp(type, "kv") == 0 || strcmp(type, "generic") == 0;
	m->is_versioned =
		strcmp(text_of(json_object_get(about, "options"), "version"),
		       "2") == 0;
	return 0;
}

static int discover_mount(struct hcv *v, const char *path)
{
	char request[HCV_PATH_BYTES] = "";
	struct hcv_response r;

	phrase_add(request, sizeof request, "sys/internal/ui/mounts/%s", path);
	int rc = hcv_request(v, request, NULL, &r);

	if (!rc && r.status == 200)
		rc = add_mount(v, path, json_object_get(r.body, "data"));
	else if (!rc)
		rc = err_set(
			&v->call->e,
			r.status == 403 ? ERR_PERMISSION : ERR_INVALID,
			"Vault has no secrets engine for %.200s that this login may use (status %ld); "
			"check the path, vault.namespace and the login's policy",
			path, r.status);
	hcv_response_clear(&r);
	return rc;
}

/* Reading any other path may create credentials, so it is not even tried. */
static int make_api_path(struct hcv *v, const struct hcv_mount *m,
			 const char *path, char out[HCV_PATH_BYTES])
{
	const char *rest = path + strlen(m->path);
	const bool needs_data = m->is_versioned && !starts_with(rest, "data/");

	if (!m->is_kv && !starts_with(rest, "static-cred"))
		return err_set(
			&v->call->e, ERR_INVALID,
			"%.200s in Vault is neither a KV secret nor a static role, "
			"and dynamic credentials are not supported because a connection has a fixed user; "
			"use a static role: %.80sstatic-creds/ROLE",
			path, m->path);
	out[0] = '\0';
	phrase_add(out, HCV_PATH_BYTES, "%s%s%s", m->path,
		   needs_data ? "data/" : "", rest);
	return 0;
}

/* -- secrets --------------------------------------------------------------- */
static const json_t *find_field(json_t *data, const char *field)
{
	const json_t *found = json_object_get(data, field ? field : "password");

	if (field || found)
		return found;
	if (json_object_size(data) == 1)
		return json_object_iter_value(json_object_iter(data));
	return json_object_get(data, "value");
}

static int take_field(struct hcv *v, const struct vault_target *t, json_t *data)
{
	const json_t *value = find_field(data, t->field);
	const char *text = json_string_value(value);
	size_t len = json_string_length(value);
	char fields[128] = "";

	for (void *i = json_object_iter(data); i;
	     i = json_object_iter_next(data, i))
		phrase_add(fields, sizeof fields, "%s%s", fields[0] ? ", " : "",
			   json_object_iter_key(i));
	if (!value)
		return err_set(
			&v->call->e, ERR_INVALID,
			"%.200s in Vault has no field '%.60s', only: %s; "
			"choose one with %s",
			t->path, t->field ? t->field : "password", fields,
			t->is_mapped ? "PATH#FIELD in vault.secrets"
				     : "vault.field");
	/* `vault kv put password=-` and `=@FILE` store the final newline. */
	while (len && (text[len - 1] == '\n' || text[len - 1] == '\r'))
		len--;
	if (len == 0 || len > SECRET_EXTERNAL_BYTES_MAX ||
	    memchr(text, '\0', len))
		return err_set(
			&v->call->e, ERR_INVALID,
			"the field of %.200s in Vault is not a string of 1 to %d bytes without NUL; "
			"correct it in Vault",
			t->path, SECRET_EXTERNAL_BYTES_MAX);
	memcpy(v->call->value, text, len);
	v->call->value[len] = '\0';
	return 0;
}

static int report_status(struct hcv *v, const struct vault_target *t,
			 const char *api_path, const struct hcv_response *r)
{
	struct err *e = &v->call->e;

	if (r->status == 404 && !t->is_mapped)
		return err_set(e, ERR_NOTFOUND, "Vault has no secret at %.300s",
			       t->path);
	if (r->status == 404)
		return err_set(e, ERR_INVALID,
			       "Vault has no secret at %.300s; "
			       "create it, or correct vault.secrets",
			       t->path);
	if (r->status == 403)
		return err_set(
			e, ERR_PERMISSION,
			"Vault denied access to %.300s; "
			"grant the capability read on that path in the login's policy",
			api_path);
	return err_set(e, ERR_INVALID,
		       "Vault could not read %.200s (%s); "
		       "check the path and the server's log",
		       api_path, r->error);
}

static int read_target(struct hcv *v, const struct vault_target *t)
{
	int rc = find_known_mount(v, t->path) ? 0 : discover_mount(v, t->path);
	const struct hcv_mount *m = find_known_mount(v, t->path);
	char api_path[HCV_PATH_BYTES];
	struct hcv_response r = {0};

	rc = rc ? rc : make_api_path(v, m, t->path, api_path);
	rc = rc ? rc : hcv_request(v, api_path, NULL, &r);
	json_t *data = json_object_get(r.body, "data");

	if (!rc && r.status != 200)
		rc = report_status(v, t, api_path, &r);
	else if (!rc)
		rc = take_field(v, t,
				m->is_versioned ? json_object_get(data, "data")
						: data);
	hcv_response_clear(&r);
	return rc;
}

static struct hcv *begin_call(struct backend *b, struct backend_call *call)
{
	struct hcv *v = (struct hcv *)b;

	v->call = call;
	v->until_us = thread_now_us() + b->timeout_us;
	return v;
}

static int read_secret(struct backend *b, const char *name,
		       struct backend_call *call)
{
	struct hcv *v = begin_call(b, call);
	struct vault_target t;

	if (!find_target(v, name, &t))
		return err_set(&call->e, ERR_NOTFOUND,
			       "vault.secrets does not list it");
	/* The engine may have been upgraded or replaced since it was found. */
	bool is_worth_retry = find_known_mount(v, t.path) != NULL;
	int rc = hcv_login_prepare(v);

	rc = rc ? rc : read_target(v, &t);
	if (rc == ERR_PERMISSION && hcv_login_verify(v, &is_worth_retry))
		return ERR_NETWORK;
	if (!rc || rc == ERR_NETWORK || !is_worth_retry)
		return rc;
	memset(v->mounts, 0, sizeof v->mounts);
	return read_target(v, &t);
}

static int maintain_login(struct backend *b, struct backend_call *call)
{
	struct hcv *v = begin_call(b, call);
	const int rc = hcv_login_prepare(v);

	return rc ? rc : hcv_login_verify(v, &(bool){false});
}

/* -- settings -------------------------------------------------------------- */
/* Drops the slashes that separate nothing, up to a '#'. */
static const char *copy_path(struct arena *arena, const char *path)
{
	char *copy = arena_zero(arena, strlen(path) + 1, 1), *end = copy;

	for (; *path && *path != '#'; path++)
		if (*path != '/' || (end != copy && !strchr("/#", path[1])))
			*end++ = *path;
	memcpy(end, path, strlen(path) + 1);
	return copy;
}

static const char *const *copy_list(struct arena *arena,
				    const char *const *list, size_t n)
{
	const char **copy = arena_zero(arena, n, sizeof *copy);

	for (size_t i = 0; i < n; i++)
		copy[i] = arena_strdup(arena, list[i]);
	return copy;
}

static void copy_proxy(struct hcv *v, const struct node_outbound *from)
{
	if (!from->proxy)
		return;
	v->node.proxy = arena_strdup(&v->arena, from->proxy);
	v->node.no_proxy =
		copy_list(&v->arena, from->no_proxy, from->n_no_proxy);
	v->node.n_no_proxy = from->n_no_proxy;
}

static void copy_settings(struct hcv *v, const struct node_vault *from)
{
	struct node_vault *c = &v->cfg;
	const char **const texts[] = {&c->ca,
				      &c->token_file,
				      &c->field,
				      &c->approle.role_id,
				      &c->approle.role_id_file,
				      &c->approle.secret_id_file,
				      &c->kubernetes.role,
				      &c->kubernetes.token_file};
	const char **const paths[] = {&c->namespace, &c->path,
				      &c->approle.mount, &c->kubernetes.mount};
	size_t len = strlen(from->address);

	*c = *from;
	c->redirects.list =
		copy_list(&v->arena, c->redirects.list, c->redirects.n);
	while (from->address[len - 1] == '/')
		len--;
	c->address = arena_text(&v->arena, from->address, len);
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
		if (*texts[i])
			*texts[i] = arena_strdup(&v->arena, *texts[i]);
	for (size_t i = 0; i < sizeof paths / sizeof *paths; i++)
		if (*paths[i])
			*paths[i] = copy_path(&v->arena, *paths[i]);
	c->secrets = arena_zero(&v->arena, c->n_secrets, sizeof *c->secrets);
	for (size_t i = 0; i < c->n_secrets; i++)
		c->secrets[i] = (struct node_label){
			arena_strdup(&v->arena, from->secrets[i].name),
			copy_path(&v->arena, from->secrets[i].value)};
	if (!c->approle.mount)
		c->approle.mount = "approle";
	if (!c->kubernetes.mount)
		c->kubernetes.mount = "kubernetes";
	if (!c->kubernetes.token_file)
		c->kubernetes.token_file = SERVICE_ACCOUNT_TOKEN;
}

static void free_backend(struct backend *b)
{
	struct hcv *v = (struct hcv *)b;

	explicit_bzero(v->token, sizeof v->token);
	arena_free(&v->arena);
	free(v);
}

struct backend *backend_new_vault(const struct node_config *cfg)
{
	if (!cfg->vault.address)
		return NULL;
	struct hcv *v = mem_zero(1, sizeof *v);

	arena_init(&v->arena, 1024);
	copy_settings(v, &cfg->vault);
	copy_proxy(v, &cfg->outbound);
	v->backend = (struct backend){.address = v->cfg.address,
				      .refresh_us = v->cfg.refresh_ms * 1000,
				      .timeout_us = v->cfg.timeout_ms * 1000,
				      .locate = locate_secret,
				      .read = read_secret,
				      .maintain = maintain_login,
				      .free = free_backend};
	return &v->backend;
}

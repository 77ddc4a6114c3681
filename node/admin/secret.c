/* synodctl secret: set, list, remove. The value is sealed here, before anything
 * of it is proposed. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/rng.h"
#include "connectors/interface/connector.h"
#include "node/admin/admin.h"
#include "node/config/value.h"
#include "node/run/external_secrets.h"
#include "proto/codec.h"
#include "proto/level.h"

/* -- list ------------------------------------------------------------------ */
struct secret_listing {
	const char *only; /* NULL: all */
	struct keystore_members members;
	struct arena arena;
	struct map *by_name; /* to the address of its SecretInfo */
};

/* NULL: it is not asked for. */
static Synod__Admin__SecretInfo *info_of(struct secret_listing *l,
					 const char *name)
{
	void *info = NULL;
	struct bytes found;

	if (l->only && strcmp(l->only, name) != 0)
		return NULL;
	if (map_get(l->by_name, bytes_of_text(name), &found)) {
		memcpy(&info, found.data, sizeof info);
		return info;
	}
	Synod__Admin__SecretInfo *made = arena_alloc(&l->arena, sizeof *made);

	synod__admin__secret_info__init(made);
	made->name = arena_strdup(&l->arena, name);
	info = made;
	map_put(l->by_name, bytes_of_text(name),
		(struct bytes){(const uint8_t *)&info, sizeof info});
	return made;
}

/* The list doubles whenever it has as many as a power of two. */
static void add_text(struct secret_listing *l, char ***list, size_t *n,
		     const char *text)
{
	if (*n && strcmp((*list)[*n - 1], text) == 0)
		return;
	if ((*n & (*n - 1)) == 0) {
		char **more =
			arena_alloc(&l->arena, (2 * *n + 1) * sizeof *more);

		if (*n)
			memcpy(more, *list, *n * sizeof *more);
		*list = more;
	}
	(*list)[(*n)++] = arena_strdup(&l->arena, text);
}

static void list_user(void *ctx, const char *name, const char *user)
{
	Synod__Admin__SecretInfo *info = info_of(ctx, name);

	if (info)
		add_text(ctx, &info->users, &info->n_users, user);
}

static void list_holders(struct secret_listing *l, const struct vault_secret *s)
{
	Synod__Admin__SecretInfo *info = info_of(l, s->name);
	const struct keystore_members *m = &l->members;

	if (!info)
		return;
	info->time_us = s->time_us;
	for (size_t i = 0; i < m->n; i++)
		if (keystore_has(m, i, s))
			add_text(l, &info->nodes, &info->n_nodes,
				 m->list[i].name);
		else if (m->list[i].role != REPLICA_SPARE)
			add_text(l, &info->lacking, &info->n_lacking,
				 m->list[i].name);
}

static void list_shadow(struct secret_listing *l,
			Synod__Admin__SecretInfo *info, const char *node,
			const char *path)
{
	char text[LIMIT_NAME_BYTES + VAULT_PATH_MAX + 2];

	snprintf(text, sizeof text, "%s:%s", node, path);
	add_text(l, &info->shadows, &info->n_shadows, text);
}

static void list_shadows(struct secret_listing *l, const struct kv *kv,
			 size_t i)
{
	struct bytes rest = l->members.recipients[i]->shadows;
	struct vault_shadow shadow;
	struct vault_secret s;

	while (vault_next_shadow(&rest, &shadow))
		if (vault_find(kv, shadow.name, &s) && info_of(l, shadow.name))
			list_shadow(l, info_of(l, shadow.name),
				    l->members.list[i].name, shadow.path);
}

static void read_listing(const struct kv *kv, void *ctx)
{
	struct secret_listing *l = ctx;
	struct vault_secret s = {0};

	keystore_read_members(kv, &l->members);
	while (vault_next(kv, &s))
		list_holders(l, &s);
	for (size_t i = 0; i < l->members.n; i++)
		if (l->members.recipients[i])
			list_shadows(l, kv, i);
}

/* The others tell only of files that stand in front of a secret of the cluster,
 * and a moment later. Those of this node are known at once. */
static void list_own_file(struct secret_listing *l, const struct ground *ground,
			  Synod__Admin__SecretInfo *info)
{
	const struct keystore_files *files = &ground->keystore.files;
	char path[VAULT_PATH_MAX + 1];

	if (!info->n_shadows &&
	    files->find(files->ctx, info->name, path, sizeof path))
		list_shadow(l, info, ground->config.name, path);
}

static void list_external(struct secret_listing *l, const struct ground *ground,
			  const char *node, const Synod__Supply__Supply *supply,
			  const Synod__Supply__ExternalSecret *s)
{
	Synod__Admin__SecretInfo *info = info_of(l, s->name);
	char location[BACKEND_LOCATION_BYTES];
	char *problem = s->problem;

	if (!info || info->time_us)
		return;
	if (!info->source[0])
		info->source = arena_strdup(
			&l->arena,
			external_secrets_locate(ground, s->store, s->name,
						location) == BACKEND_NEVER
				? s->store
				: location);
	if (s->has_value)
		add_text(l, &info->nodes, &info->n_nodes, node);
	else
		add_text(l, &info->lacking, &info->n_lacking, node);
	if (s->has_value && s->is_failing)
		add_text(l, &info->stale, &info->n_stale, node);
	for (size_t i = 0; i < supply->n_secret_stores && !problem[0]; i++)
		if (strcmp(supply->secret_stores[i]->name, s->store) == 0)
			problem = supply->secret_stores[i]->problem;
	if (s->is_failing && (!info->problem[0] || !s->has_value))
		info->problem = problem;
}

/* Each node that is up reports what it takes from external stores. */
static void list_externals(struct secret_listing *l, struct admin *admin)
{
	for (size_t i = 0; i < l->members.n; i++) {
		struct cluster_member *m = members_find(&admin->ground->members,
							l->members.list[i].id);
		const Synod__Peer__Fitness *told =
			m && assign_is_heard(admin->run, m)
				? fitness_of(admin->run, m)
				: NULL;

		for (size_t k = 0;
		     told && told->supply && k < told->supply->n_secrets; k++)
			list_external(l, admin->ground, m->name, told->supply,
				      told->supply->secrets[k]);
	}
}

/* An entry of vault.secrets that has no effect is probably a mistake. */
static void list_overridden(struct secret_listing *l,
			    const struct ground *ground,
			    Synod__Admin__SecretInfo *info)
{
	char location[BACKEND_LOCATION_BYTES];

	if (!info->source[0] && (info->time_us || info->n_shadows) &&
	    external_secrets_locate(ground, "vault", info->name, location) ==
		    BACKEND_MAPPED)
		info->source = arena_strdup(&l->arena, location);
}

/* The definition does not name the secrets that hold a connection's login. */
static void list_login_users(struct secret_listing *l,
			     const Synod__Definition__Definition *d,
			     const char *name)
{
	for (size_t i = 0; d && i < d->n_connections; i++) {
		const Synod__Definition__Connection *k = d->connections[i];
		const struct connector *c = connectors_find(k->type);
		char user[2 * LIMIT_NAME_BYTES];

		if (!c || !c->login.uses || !c->login.uses(k, name))
			continue;
		(void)snprintf(user, sizeof user, "connection %.100s", k->name);
		list_user(l, name, user);
	}
}

static void reply_secrets(struct admin *admin, struct door_request *request,
			  const char *only, uint64_t index)
{
	Synod__Admin__SecretResponse body = SYNOD__ADMIN__SECRET_RESPONSE__INIT;
	struct view *view = decided_view(&admin->ground->machine.decided);
	struct secret_listing l = {.only = only, .by_name = map_new()};
	struct bytes name = {0}, found;

	arena_init(&l.arena, 4096);
	keystore_list_members(admin->ground, &l.members);
	state_read(admin->ground->state, read_listing, &l);
	const Synod__Definition__Definition *d =
		view ? catalog_definition(view->catalog) : NULL;

	vault_each_use(d, list_user, &l);
	list_externals(&l, admin);
	body.secrets = arena_alloc(&l.arena,
				   (map_count(l.by_name) + 1) * sizeof(void *));
	while (map_seek(l.by_name, name, true, &name, &found)) {
		memcpy(&body.secrets[body.n_secrets], found.data, found.len);
		Synod__Admin__SecretInfo *info = body.secrets[body.n_secrets++];

		list_own_file(&l, admin->ground, info);
		list_overridden(&l, admin->ground, info);
		list_login_users(&l, d, info->name);
	}
	view_unref(view);
	admin_reply_at(request, index, &body.base);
	map_free(l.by_name);
	arena_free(&l.arena);
}

/* -- set and remove -------------------------------------------------------- */
struct secret_call {
	struct door_request *request;
	char name[LIMIT_NAME_BYTES + 1];
};

static void secret_done(void *room, void *ctx, int code, uint64_t index)
{
	struct secret_call *call = ctx;

	if (code == ERR_REFUSED)
		admin_refuse(call->request, code, admin_why(room, code),
			     "change the definition first, or add --force");
	else if (code)
		admin_refuse(call->request, code, admin_why(room, code),
			     "synodctl secret list");
	else
		reply_secrets(room, call->request, call->name, index);
	free(call);
}

static void propose_secret(struct admin *admin, struct door_request *request,
			   Synod__Command__Secret *c)
{
	struct secret_call *call = mem_zero(1, sizeof *call);
	struct err e = {0};

	call->request = request;
	snprintf(call->name, sizeof call->name, "%s", c->name);
	c->time_us = clock_wall_us(&admin->ground->clock);
	if (!admin_propose(admin, &c->base,
			   (struct submission){secret_done, admin, call}, &e))
		return;
	admin_refuse(request, e.code, e.text, ground_propose_hint(e.code));
	free(call);
}

static void set_value(struct admin *admin, struct door_request *request,
		      const Synod__Admin__SecretRequest *in)
{
	const struct bytes value = codec_bytes(in->value);
	struct keystore_members m;
	struct vault_secret s = {0};
	struct arena arena;

	if (value.len == 0 || value.len > LIMIT_SECRET_BYTES ||
	    memchr(value.data, 0, value.len)) {
		admin_refuse(
			request, ERR_INVALID,
			"a secret must have 1 to 4096 bytes and no NUL byte",
			NULL);
		return;
	}
	/* Below the level, the proposal is refused with the better reason. */
	if (!keystore_find_quorum(admin->ground, &m) &&
	    admin->ground->members.level >= LEVEL_SECRETS) {
		admin_refuse(
			request, ERR_BUSY,
			"this node does not have the public keys of a majority of the voters yet",
			"synodctl status  # then try again on a voter");
		return;
	}
	snprintf(s.name, sizeof s.name, "%s", in->name);
	rng_entropy(s.value_id, sizeof s.value_id);
	arena_init(&arena, 4096);
	propose_secret(admin, request, keystore_seal(&m, &s, value, &arena));
	arena_free(&arena);
}

static void admin_secret(struct admin *admin, struct door_request *request,
			 const Synod__Admin__Request *asked)
{
	const Synod__Admin__SecretRequest *in = asked->secret;
	Synod__Command__Secret gone;

	synod__command__secret__init(&gone);
	gone.action = SYNOD__COMMAND__SECRET__ACTION__REMOVE;
	gone.name = in->name;
	gone.is_forced = in->force;
	if (in->action == SYNOD__ADMIN__SECRET_REQUEST__ACTION__LIST)
		reply_secrets(admin, request, NULL, 0);
	else if (!config_value_name(in->name))
		admin_refuse(request, ERR_INVALID,
			     "a secret name must have at most 63 letters, "
			     "digits, '-', '_' and '.'",
			     NULL);
	else if (in->action == SYNOD__ADMIN__SECRET_REQUEST__ACTION__SET)
		set_value(admin, request, in);
	else if (in->action == SYNOD__ADMIN__SECRET_REQUEST__ACTION__REMOVE)
		propose_secret(admin, request, &gone);
	else
		admin_refuse(
			request, ERR_INVALID,
			"unknown action; use a synodctl of the same version",
			NULL);
}

const struct request_type request_secret = {
	.body = SYNOD__ADMIN__REQUEST__BODY_SECRET,
	.handle = admin_secret,
	.rules = {{.when = "LIST", .role = ROLE_ADMIN, .audit = AUDIT_NONE},
		  {.when = "SET",
		   .role = ROLE_ADMIN,
		   .audit = AUDIT_BEFORE,
		   .fields = "name"},
		  {.when = "REMOVE",
		   .role = ROLE_ADMIN,
		   .audit = AUDIT_BEFORE,
		   .fields = "name force"}},
};

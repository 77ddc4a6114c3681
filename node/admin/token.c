/* Requests about API tokens and console sessions. The secret exists only here,
 * until the response has been sent. */
#include <stdio.h>
#include <stdlib.h>

#include "base/endian.h"
#include "base/phrase.h"
#include "base/rng.h"
#include "cluster/core/control/command.h"
#include "cluster/core/security/bearer.h"
#include "cluster/core/security/leaver.h"
#include "node/admin/admin.h"
#include "node/config/value.h"
#include "proto/level.h"
#include "proto/role.h"

enum { US_PER_S = 1000000, S_PER_DAY = 86400 };

/* -- listing --------------------------------------------------------------- */
struct token_listing {
	const char *user; /* "": all users */
	bool wants_sessions;
	int64_t now_us;
	struct bearer *list;
	size_t n, cap;
};

static bool is_listed(const struct token_listing *l, const struct bearer *b)
{
	return b->is_session == l->wants_sessions &&
	       (!b->is_session || b->expires_us > l->now_us);
}

static void read_listing(const struct kv *kv, void *ctx)
{
	struct token_listing *l = ctx;

	if (l->user[0]) {
		const size_t n = leaver_list(kv, l->user, &l->list);

		for (size_t i = 0; i < n; i++)
			if (is_listed(l, &l->list[i]))
				memmove(&l->list[l->n++], &l->list[i],
					sizeof *l->list);
		return;
	}
	for (struct bearer b = {0}; bearer_next(kv, &b);) {
		if (!is_listed(l, &b))
			continue;
		l->list = mem_room(l->list, l->n, &l->cap, sizeof b);
		l->list[l->n++] = b;
	}
}

static int compare_bearers(const void *a, const void *b)
{
	const struct bearer *x = a, *y = b;
	const int order = strcmp(x->name, y->name);

	return order ? order
		     : (x->created_us > y->created_us) -
			       (x->created_us < y->created_us);
}

/* out borrows from b and id. */
static void describe(struct bearer *b, char id[BEARER_ID_LEN + 1],
		     Synod__Admin__TokenInfo *out)
{
	bearer_put_id(b->id, id);
	out->id = id;
	out->name = b->name;
	out->role = command_text(role_name(b->role));
	out->author = b->author;
	out->created_us = b->created_us;
	out->expires_us = b->expires_us;
}

static void list_tokens(struct admin *admin, struct door_request *request,
			const Synod__Admin__TokenRequest *in)
{
	Synod__Admin__TokenResponse body;
	struct token_listing l = {.user = in->name,
				  .wants_sessions = in->sessions,
				  .now_us =
					  clock_wall_us(&admin->ground->clock)};

	synod__admin__token_response__init(&body);
	state_read(admin->ground->state, read_listing, &l);
	if (l.n)
		qsort(l.list, l.n, sizeof *l.list, compare_bearers);
	body.tokens =
		admin_messages(&synod__admin__token_info__descriptor, l.n);
	body.n_tokens = l.n;
	for (size_t i = 0; i < l.n; i++) {
		describe(&l.list[i],
			 arena_alloc(&admin->arena, BEARER_ID_LEN + 1),
			 body.tokens[i]);
		body.tokens[i]->is_expired = l.list[i].expires_us <= l.now_us;
	}
	admin_reply(request, &body.base);
	free(body.tokens);
	free(l.list);
}

/* -- creating -------------------------------------------------------------- */
struct creation {
	struct door_request *request;
	struct bearer_key key;
	struct bearer record;
};

static void free_creation(struct creation *c)
{
	explicit_bzero(c->key.secret, sizeof c->key.secret);
	free(c);
}

static void read_cluster(const struct kv *kv, void *cluster)
{
	control_cluster(kv, cluster);
}

static void answer_creation(struct admin *admin, struct creation *c)
{
	Synod__Admin__TokenResponse body;
	Synod__Admin__TokenInfo info;
	Synod__Admin__TokenInfo *list[] = {&info};
	char text[BEARER_TEXT_LEN + 1], id[BEARER_ID_LEN + 1];
	struct control_cluster cluster = {0};

	synod__admin__token_info__init(&info);
	synod__admin__token_response__init(&body);
	state_read(admin->ground->state, read_cluster, &cluster);
	bearer_write(&c->key, cluster.origin_id, text);
	describe(&c->record, id, &info);
	body.tokens = list;
	body.n_tokens = 1;
	body.secret = text;
	admin_reply_at(c->request, c->key.index, &body.base);
	explicit_bzero(text, sizeof text);
}

static void on_created(void *admin, void *ctx, int code, uint64_t index)
{
	struct creation *c = ctx;

	c->key.index = index;
	if (code == ERR_UNKNOWN_FATE && !c->record.is_session)
		admin_refuse(
			c->request, code, admin_why(admin, code),
			"if `synodctl token list` shows the token, revoke it; "
			"then create it again");
	else if (code)
		admin_refuse(c->request, code, admin_why(admin, code), NULL);
	else
		answer_creation(admin, c);
	free_creation(c);
}

static void name_creator(struct caller *c, Synod__Command__Token *out)
{
	if (c->kind == CALLER_TOKEN || c->kind == CALLER_SESSION) {
		out->parent_id = bearer_read_id(c->serial);
		return;
	}
	out->subject = c->kind == CALLER_OIDC ? c->serial : c->name;
	out->issued_us = c->issued_us;
}

/* record has its kind, role, name and author. */
static void create(struct admin *admin, struct door_request *request,
		   const struct bearer *record, uint64_t lifetime_s)
{
	Synod__Command__Token body;
	struct err e = {0};

	synod__command__token__init(&body);
	if (lifetime_s < 1 ||
	    lifetime_s > (uint64_t)BEARER_DAYS_MAX * S_PER_DAY) {
		err_set(&e, ERR_INVALID,
			"a token must expire after 1 second to %d days",
			BEARER_DAYS_MAX);
		admin_refuse(request, e.code, e.text,
			     "give a lifetime such as --expires 90d");
		return;
	}
	struct creation *c = mem_zero(1, sizeof *c);
	struct bearer *b = &c->record;

	c->request = request;
	*b = *record;
	rng_entropy(c->key.secret, sizeof c->key.secret);
	fingerprint(c->key.secret, sizeof c->key.secret, b->hash);
	b->id = get_u64_be(b->hash);
	b->created_us = clock_wall_us(&admin->ground->clock);
	b->expires_us = b->created_us + (int64_t)lifetime_s * US_PER_S;
	body.is_session = b->is_session;
	body.name = b->name;
	body.hash = (ProtobufCBinaryData){sizeof b->hash, b->hash};
	body.role = b->role;
	body.expires_us = b->expires_us;
	body.author = b->author;
	body.time_us = b->created_us;
	if (admin->ground->members.level >= LEVEL_COMPLETE_LOG)
		name_creator(&request->caller, &body);
	if (!admin_propose(admin, &body.base,
			   (struct submission){on_created, admin, c}, &e))
		return;
	admin_refuse(request, e.code, e.text, ground_propose_hint(e.code));
	free_creation(c);
}

static void create_token(struct admin *admin, struct door_request *request,
			 const Synod__Admin__TokenRequest *in)
{
	struct bearer b = {.role = role_named(in->role)};
	char text[ERR_TEXT_MAX];

	if (!config_value_name(in->name)) {
		(void)snprintf(
			text, sizeof text,
			"'%.80s' is not a valid token name; "
			"use up to %d letters, digits, '-', '_' and '.', starting with a letter or digit",
			in->name, LIMIT_NAME_BYTES);
		admin_refuse(request, ERR_INVALID, text, NULL);
		return;
	}
	if (!b.role) {
		(void)snprintf(
			text, sizeof text,
			"'%.80s' is not a role; use viewer, operator or admin",
			in->role);
		admin_refuse(request, ERR_INVALID, text, NULL);
		return;
	}
	(void)snprintf(b.name, sizeof b.name, "%s", in->name);
	(void)snprintf(b.author, sizeof b.author, "%s", request->caller.name);
	create(admin, request, &b, in->lifetime_s);
}

static void sign_in(struct admin *admin, struct door_request *request,
		    const Synod__Admin__TokenRequest *in)
{
	const struct caller *c = &request->caller;
	struct bearer b = {.is_session = true, .role = c->role};

	if (c->kind != CALLER_OIDC) {
		admin_refuse(request, ERR_PERMISSION,
			     "only single sign-on can start a session",
			     "synodctl console token");
		return;
	}
	memcpy(b.name, c->name, sizeof b.name);
	memcpy(b.author, c->serial, sizeof b.author);
	create(admin, request, &b, in->lifetime_s);
}

/* -- revoking -------------------------------------------------------------- */
static char *user_of(struct admin *admin, const Synod__Admin__TokenRequest *in)
{
	return arena_text(&admin->arena, in->name, leaver_name_len(in->name));
}

static size_t count_records(struct admin *admin, const char *user,
			    bool wants_sessions)
{
	struct token_listing l = {.user = user,
				  .wants_sessions = wants_sessions,
				  .now_us =
					  clock_wall_us(&admin->ground->clock)};

	state_read(admin->ground->state, read_listing, &l);
	free(l.list);
	return l.n;
}

static void revoke_user(struct admin *admin, struct door_request *request,
			const Synod__Admin__TokenRequest *in)
{
	Synod__Command__Token body;
	char text[ERR_TEXT_MAX];

	synod__command__token__init(&body);
	body.is_revocation = body.is_user = true;
	body.name = user_of(admin, in);
	body.author = request->caller.name;
	body.time_us = clock_wall_us(&admin->ground->clock);
	if (!body.name[0]) {
		admin_refuse(request, ERR_INVALID, "the user's name is empty",
			     "synodctl token list --sessions");
		return;
	}
	const size_t n_sessions = count_records(admin, body.name, true);
	const size_t n_tokens = count_records(admin, body.name, false);

	(void)snprintf(
		text, sizeof text,
		"%zu session%s and %zu API token%s%s, "
		"and any console links and JWTs issued until now. "
		"Not revoked: certificates (use `synodctl cert revoke`), accounts on the nodes' hosts, "
		"and the account at the OpenID provider",
		n_sessions, phrase_s(n_sessions), n_tokens, phrase_s(n_tokens),
		n_sessions || n_tokens ? "" : " (check the spelling)");
	admin_do(admin, request, &body.base, text, NULL);
}

static void revoke_named(struct admin *admin, struct door_request *request,
			 const Synod__Admin__TokenRequest *in)
{
	Synod__Command__Token body;

	synod__command__token__init(&body);
	body.is_revocation = true;
	body.is_session = in->sessions;
	body.name = in->sessions ? user_of(admin, in) : in->name;
	body.author = request->caller.name;
	body.time_us = clock_wall_us(&admin->ground->clock);
	admin_do(admin, request, &body.base, "",
		 in->sessions ? "synodctl token list --sessions"
			      : "synodctl token list");
}

static void sign_out(struct admin *admin, struct door_request *request)
{
	Synod__Command__Token body;

	synod__command__token__init(&body);
	if (request->caller.kind != CALLER_SESSION) {
		admin_refuse(request, ERR_INVALID,
			     "only a console session can be signed out",
			     "synodctl token revoke NAME");
		return;
	}
	body.is_revocation = true;
	body.is_session = true;
	body.id = bearer_read_id(request->caller.serial);
	admin_do(admin, request, &body.base, "", NULL);
}

static void admin_token(struct admin *admin, struct door_request *request,
			const Synod__Admin__Request *asked)
{
	const Synod__Admin__TokenRequest *in = asked->token;

	switch (in->action) {
	case SYNOD__ADMIN__TOKEN_REQUEST__ACTION__CREATE:
		create_token(admin, request, in);
		break;
	case SYNOD__ADMIN__TOKEN_REQUEST__ACTION__REVOKE:
		revoke_named(admin, request, in);
		break;
	case SYNOD__ADMIN__TOKEN_REQUEST__ACTION__REVOKE_USER:
		revoke_user(admin, request, in);
		break;
	case SYNOD__ADMIN__TOKEN_REQUEST__ACTION__SIGN_IN:
		sign_in(admin, request, in);
		break;
	case SYNOD__ADMIN__TOKEN_REQUEST__ACTION__SIGN_OUT:
		sign_out(admin, request);
		break;
	default:
		list_tokens(admin, request, in);
		break;
	}
}

/* A viewer cannot flood the audit log: only the console sends SIGN_IN and
 * SIGN_OUT, and it limits their rate. */
const struct request_type request_token = {
	.body = SYNOD__ADMIN__REQUEST__BODY_TOKEN,
	.handle = admin_token,
	.rules = {{.when = "LIST", .role = ROLE_ADMIN, .audit = AUDIT_NONE},
		  {.when = "CREATE",
		   .role = ROLE_ADMIN,
		   .audit = AUDIT_BEFORE,
		   .fields = "name role lifetime_s"},
		  {.when = "REVOKE",
		   .role = ROLE_ADMIN,
		   .audit = AUDIT_BEFORE,
		   .fields = "name sessions"},
		  {.when = "REVOKE_USER",
		   .role = ROLE_ADMIN,
		   .audit = AUDIT_BEFORE,
		   .fields = "name"},
		  {.when = "SIGN_IN",
		   .role = ROLE_VIEWER,
		   .audit = AUDIT_BEFORE,
		   .fields = "lifetime_s"},
		  {.when = "SIGN_OUT",
		   .role = ROLE_VIEWER,
		   .audit = AUDIT_BEFORE}},
};

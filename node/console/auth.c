#include "node/console/auth.h"

#include <poll.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/thread.h"
#include "cluster/core/control/control.h"
#include "cluster/core/security/bearer.h"
#include "cluster/core/security/leaver.h"
#include "cluster/store/state.h"
#include "node/oidc/oidc.h"

enum {
	/* A load balancer may send a new token here before its log entry. */
	CATCH_UP_US = 3 * 1000 * 1000,
	POLL_MS = 10,
	WAITING_MAX = 32,
};

enum finding {
	FINDING_BEHIND, /* the state is older than the token */
	FINDING_FOREIGN,
	FINDING_GONE,
	FINDING_STORED,
	FINDING__N
};

struct search {
	const char *text;
	enum finding finding;
	struct bearer bearer;
};

static void search_state(const struct kv *kv, void *ctx)
{
	struct search *s = ctx;
	struct control_cluster cluster;
	struct control_summary summary;
	struct bearer_key key;

	s->finding = FINDING_BEHIND;
	if (!control_cluster(kv, &cluster))
		return;
	control_summary(kv, &summary);
	if (!bearer_read(s->text, cluster.origin_id, &key))
		s->finding = FINDING_FOREIGN;
	else if (bearer_match(kv, &key, &s->bearer))
		s->finding = FINDING_STORED;
	else if (key.index <= summary.applied_index)
		s->finding = FINDING_GONE;
}

static void await_state(struct auth *a, struct search *s)
{
	const int64_t until_us = thread_now_us() + CATCH_UP_US;
	const bool can_wait = atomic_fetch_add(&a->n_waiting, 1) < WAITING_MAX;

	while (can_wait && s->finding == FINDING_BEHIND &&
	       thread_now_us() < until_us) {
		state_hurry(a->state);
		(void)poll(NULL, 0, POLL_MS);
		state_read(a->state, search_state, s);
	}
	atomic_fetch_sub(&a->n_waiting, 1);
}

static int check_stored(const struct auth *a, const struct bearer *b,
			struct err *e)
{
	const struct clock clock = clock_system();
	char when[CLOCK_TEXT_MAX];

	if (b->is_session && !a->oidc)
		return err_set(e, ERR_IDENTITY,
			       "single sign-on is not enabled on this node; "
			       "set oidc in the node file of every node");
	if (clock_wall_us(&clock) < b->expires_us)
		return 0;
	if (b->is_session)
		return err_set(e, ERR_IDENTITY,
			       "the session has expired; sign in again");
	clock_format(b->expires_us, when);
	return err_set(e, ERR_IDENTITY,
		       "token '%s' expired at %.19sZ; "
		       "create a new one with `synodctl token create`",
		       b->name, when);
}

static int identify_stored(struct auth *a, const char *text, struct caller *out,
			   struct err *e)
{
	struct search s = {.text = text};

	state_read(a->state, search_state, &s);
	if (s.finding == FINDING_BEHIND)
		await_state(a, &s);
	if (s.finding == FINDING_BEHIND)
		return err_set(
			e, ERR_BUSY,
			"this node cannot check the token because it has not caught up with the cluster; "
			"try again, or use another node");
	if (s.finding == FINDING_FOREIGN)
		return err_set(
			e, ERR_IDENTITY,
			"the token is incomplete or belongs to another cluster; "
			"check that it was copied in full");
	if (s.finding == FINDING_GONE)
		return err_set(
			e, ERR_IDENTITY,
			"the token has been revoked or has expired; "
			"sign in again, or create a new one with `synodctl token create`");
	if (check_stored(a, &s.bearer, e))
		return e->code;
	*out = (struct caller){.kind = s.bearer.is_session ? CALLER_SESSION
							   : CALLER_TOKEN,
			       .role = s.bearer.role,
			       .until_s = s.bearer.expires_us / 1000000};
	memcpy(out->name, s.bearer.name, sizeof out->name);
	bearer_put_id(s.bearer.id, out->serial);
	return 0;
}

struct revocation {
	const struct caller *caller;
	bool is_revoked;
};

static void read_revocation(const struct kv *kv, void *ctx)
{
	struct revocation *r = ctx;

	r->is_revoked = leaver_rejects(kv, r->caller);
}

static int check_revocation(struct auth *a, const struct caller *c,
			    struct err *e)
{
	struct revocation r = {.caller = c};

	state_read(a->state, read_revocation, &r);
	return r.is_revoked
		       ? err_set(e, ERR_IDENTITY,
				 "the token of %s has been revoked; get a new one",
				 c->name)
		       : 0;
}

static int identify_jwt(struct auth *a, const char *text, struct caller *out,
			struct err *e)
{
	if (!a->oidc)
		return err_set(
			e, ERR_IDENTITY,
			"this node does not accept JWTs; "
			"set oidc in the node file, or use `synodctl token create`");
	const int rc = oidc_check_bearer(a->oidc, text, out, e);

	return rc ? rc : check_revocation(a, out, e);
}

unsigned auth_status_of(int code)
{
	if (code == ERR_IDENTITY)
		return 401;
	return code == ERR_PERMISSION ? 403 : 503;
}

unsigned auth_identify(struct auth *a, const char *token,
		       struct tokens_holder *out, struct err *e)
{
	struct caller caller = {0};
	int rc = 0;

	if (strncmp(token, BEARER_PREFIX, strlen(BEARER_PREFIX)) == 0)
		rc = identify_stored(a, token, &caller, e);
	else if (strchr(token, '.'))
		rc = identify_jwt(a, token, &caller, e);
	else if (tokens_find(a->tokens, token, thread_now_us(), out))
		return check_revocation(a, &out->caller, e)
			       ? auth_status_of(e->code)
			       : 0;
	else
		rc = err_set(
			e, ERR_IDENTITY,
			"the token is not valid, has expired or belongs to another node; "
			"get a new link with `synodctl console token`, "
			"or a token for all nodes with `synodctl token create`");
	if (rc)
		return auth_status_of(rc);
	CHECK(caller.role);
	*out = (struct tokens_holder){caller, caller.role};
	return 0;
}

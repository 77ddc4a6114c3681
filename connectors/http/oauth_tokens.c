#include "connectors/http/oauth_tokens.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "base/shell.h"
#include "connectors/http/client.h"
#include "proto/definition.pb-c.h"

enum {
	/* For the holder to commit the result of its request. */
	COMMIT_US = 5 * 1000 * 1000,
	/* A refresh takes less, so a longer wait is reported. */
	PATIENCE_US = 5 * 1000 * 1000,
	LOCKS_WATCHED = 256,
	NAME_KEPT = 32,
	HEAD_MAX = 64 /* of the access secret, before the token */
};

static const char refresh_suffix[] = ".refresh-token";
static const char access_suffix[] = ".access-token";

static void name_secret(const char *connection, const char *suffix,
			char out[LIMIT_NAME_BYTES + 1])
{
	const size_t len = strlen(connection);

	if (len + sizeof refresh_suffix - 1 <= LIMIT_NAME_BYTES)
		(void)snprintf(out, LIMIT_NAME_BYTES + 1, "%.49s%.14s",
			       connection, suffix);
	else
		(void)snprintf(out, LIMIT_NAME_BYTES + 1,
			       "%.*s-%016" PRIx64 "%.14s", NAME_KEPT,
			       connection, digest64(connection, len), suffix);
}

bool grant_is_secret_of(const char *connection, const char *secret)
{
	char name[LIMIT_NAME_BYTES + 1];

	name_secret(connection,
		    strstr(secret, refresh_suffix) ? refresh_suffix
						   : access_suffix,
		    name);
	return strcmp(name, secret) == 0;
}

struct grant *grant_new(const struct connector_target *t,
			const struct api_auth *auth, int64_t timeout_us)
{
	struct grant *g = mem_zero(1, sizeof *g);

	g->store = t->secrets ? t->secrets->store : NULL;
	g->auth = auth;
	g->connection = t->connection->name;
	g->lock_us = GRANT_SEND_US + timeout_us + COMMIT_US;
	name_secret(g->connection, refresh_suffix, g->refresh_name);
	name_secret(g->connection, access_suffix, g->access_name);
	return g;
}

void grant_free(struct grant *g)
{
	if (g)
		explicit_bzero(g, sizeof *g);
	free(g);
}

int grant_needs_login(const struct grant *g, const char *why, struct err *e)
{
	return err_set(e, ERR_PERMISSION,
		       "%.300s; log in: synodctl connection login %s", why,
		       SHELL_Q(g->connection));
}

/* -- the two secrets ------------------------------------------------------- */
/* After a new login, or with another client, the old access token is not used.
 */
static uint64_t source_of(const struct grant *g)
{
	const char *const parts[] = {g->refresh, g->auth->name,
				     g->auth->token_url};
	uint64_t digest = 0;

	for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++)
		digest = digest64_seed(parts[i], strlen(parts[i]), digest);
	return digest;
}

static int load_refresh(struct grant *g, struct err *e)
{
	struct connector_stored s = {.value = g->refresh,
				     .cap = sizeof g->refresh};
	const int rc = g->store->load(g->store->ctx, g->refresh_name, &s);

	g->refresh_version = s.version;
	if (rc == ERR_NOTFOUND)
		(void)err_set(e, ERR_PERMISSION,
			      "the connection has no OAuth login; log in: "
			      "synodctl connection login %s" SHELL_REMARK
			      "add -f FILE if it is not applied yet",
			      SHELL_Q(g->connection));
	else if (rc)
		(void)grant_needs_login(
			g,
			"this node cannot decrypt the refresh token, as after a restore",
			e);
	return rc ? ERR_PERMISSION : 0;
}

/* The value is "LOCKED SOURCE RENEW EXPIRY TOKEN". */
static void load_access(struct grant *g)
{
	char text[GRANT_TEXT_SIZE], *at = text;
	struct connector_stored s = {.value = text, .cap = sizeof text};
	const int rc = g->store->load(g->store->ctx, g->access_name, &s);

	g->access_version = s.version;
	g->access = (struct grant_access){0};
	/* What this node cannot decrypt may be a lock. */
	g->is_locked = rc == ERR_PERMISSION;
	if (rc)
		return;
	g->is_locked = strtol(at, &at, 10) == 1;
	g->access.source = strtoull(at, &at, 16);
	g->access.renew_us = strtoll(at, &at, 10);
	g->access.expiry_us = strtoll(at, &at, 10);
	if (*at == ' ')
		memcpy(g->access.token, at + 1, strlen(at));
	explicit_bzero(text, sizeof text);
}

static int store_access(struct grant *g, bool is_locked, struct err *e)
{
	const struct grant_access *a = &g->access;
	char text[HEAD_MAX + GRANT_TEXT_SIZE];

	(void)snprintf(text, sizeof text,
		       "%d %" PRIx64 " %" PRId64 " %" PRId64 " %s", is_locked,
		       a->source, a->renew_us, a->expiry_us, a->token);
	const int rc = g->store->swap(g->store->ctx, g->access_name, text,
				      &g->access_version, e);

	explicit_bzero(text, sizeof text);
	return rc;
}

/* -- the lock -------------------------------------------------------------- */
/* How long this process has known the lock. Nodes do not compare their clocks,
 * and a client may live for less time than a lock. */
static int64_t lock_age_us(const struct connector_version *version)
{
	static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
	static struct {
		struct connector_version version;
		int64_t seen_us;
	} watched[LOCKS_WATCHED];
	static size_t n_watched;
	size_t i = 0;

	pthread_mutex_lock(&mutex);
	const int64_t now_us = client_now_us();

	while (i < LOCKS_WATCHED &&
	       memcmp(&watched[i].version, version, sizeof *version) != 0)
		i++;
	if (i == LOCKS_WATCHED) {
		i = n_watched++ % LOCKS_WATCHED;
		watched[i].version = *version;
		watched[i].seen_us = now_us;
	}
	const int64_t age_us = now_us - watched[i].seen_us;

	pthread_mutex_unlock(&mutex);
	return age_us;
}

static int take_lock(struct grant *g, struct err *e)
{
	struct err why = {0};
	const int rc = store_access(g, true, &why);

	if (rc)
		return rc == ERR_CHANGED ? GRANT_WAIT : err_copy(e, &why);
	/* Only now is this node's state known to be current. */
	if (!load_refresh(g, e))
		return GRANT_LOCKED;
	(void)store_access(g, false, &why);
	return ERR_PERMISSION;
}

int grant_acquire(struct grant *g, uint64_t rejected, struct err *e)
{
	const struct grant_access *a = &g->access;

	if (!g->store)
		return err_set(
			e, ERR_PERMISSION,
			"the OAuth login is stored in the cluster, so only a node can use this connection; "
			"run the command against a node (--endpoint URL)");
	/* The reverse of the order of writing: an old refresh token next to a
	 * new access token would cause a needless refresh. */
	load_access(g);
	if (load_refresh(g, e))
		return ERR_PERMISSION;
	const int64_t now_us = connector_wall_us();
	const bool is_valid = a->token[0] && a->source == source_of(g) &&
			      now_us < a->expiry_us &&
			      digest64(a->token, strlen(a->token)) != rejected;

	if (!g->is_locked)
		return is_valid && now_us < a->renew_us ? GRANT_READY
							: take_lock(g, e);
	const int64_t age_us = lock_age_us(&g->access_version);

	if (age_us >= g->lock_us)
		return take_lock(g, e);
	if (is_valid)
		return GRANT_READY;
	if (age_us < PATIENCE_US)
		return GRANT_WAIT;
	return err_set(e, ERR_BUSY,
		       "another task or node is refreshing the OAuth token; "
		       "if it has stopped, this node takes over in %" PRId64
		       " s, so no action is needed",
		       (g->lock_us - age_us) / 1000000 + 1);
}

static int take_tokens(struct grant *g, const struct grant_tokens *t,
		       struct err *e)
{
	const int64_t now_us = connector_wall_us();
	const size_t len = strlen(t->access);
	int rc = 0;

	if (t->refresh && strcmp(t->refresh, g->refresh) != 0) {
		rc = g->store->swap(g->store->ctx, g->refresh_name, t->refresh,
				    &g->refresh_version, e);
		(void)snprintf(g->refresh, sizeof g->refresh, "%s", t->refresh);
	}
	g->access = (struct grant_access){
		.source = source_of(g),
		.renew_us = t->life_us ? now_us + t->renew_us : INT64_MAX,
		.expiry_us = t->life_us ? now_us + t->life_us : INT64_MAX};
	if (len > LIMIT_SECRET_BYTES - HEAD_MAX)
		return err_set(
			e, ERR_LIMIT,
			"the access token has %zu bytes, and the limit is %d; "
			"request fewer scopes",
			len, LIMIT_SECRET_BYTES - HEAD_MAX);
	memcpy(g->access.token, t->access, len + 1);
	return rc;
}

/* The store commits in order. Even after a timeout, the lock is therefore not
 * released before the refresh token is durable. */
int grant_release(struct grant *g, const struct grant_tokens *tokens,
		  struct err *e)
{
	struct err first = {0}, second = {0};

	if (tokens)
		(void)take_tokens(g, tokens, &first);
	(void)store_access(g, false, &second);
	return first.code || second.code
		       ? err_copy(e, first.code ? &first : &second)
		       : 0;
}

int grant_replace(struct grant *g, const char *refresh, struct err *e)
{
	return g->store->swap(g->store->ctx, g->refresh_name, refresh, NULL, e);
}

#include "node/oidc/provider.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "node/oidc/claims.h"
#include "node/oidc/fetch.h"
#include "node/oidc/jws.h"

enum {
	US_PER_S = 1000000,
	/* A key that the provider has withdrawn works for at most this long. */
	REFRESH_US = 300 * US_PER_S,
	RETRY_US = 5 * US_PER_S,
	/* Anybody can send a token with an unknown key, so the fetches that
	 * requests cause are limited to a burst and then one per interval. */
	EXTRA_BURST = 3,
	EXTRA_INTERVAL_US = 5 * US_PER_S,
	WAIT_US = 3 * US_PER_S,
	WAITING_MAX = 32,
};

/* -- the thread ------------------------------------------------------------ */
static int fetch_metadata(struct oidc *o, json_t **out, struct err *e)
{
	static const char path[] = "/.well-known/openid-configuration";
	const char *issuer = o->cfg->issuer;
	const size_t len = strlen(issuer);
	struct value_buf buf = {0};

	value_buf_put(&buf, issuer, len - (issuer[len - 1] == '/'));
	value_buf_put(&buf, path, strlen(path));
	char *url = fetch_take_text(&buf);
	const struct oidc_fetch f = {o, .url = url};
	const int rc = fetch_json(&f, out, e);

	free(url);
	if (!rc && strcmp(claims_text(*out, "issuer"), issuer) != 0)
		return err_set(
			e, ERR_NETWORK,
			"the provider's issuer is '%.160s', but oidc.issuer is '%.160s'; "
			"make them identical",
			claims_text(*out, "issuer"), issuer);
	return rc;
}

static int fetch_keys(struct oidc *o, const json_t *metadata,
		      struct jws_keys **out, struct err *e)
{
	const struct oidc_fetch f = {o,
				     .url = claims_text(metadata, "jwks_uri")};
	json_t *set = NULL;

	if (!f.url[0])
		return err_set(
			e, ERR_NETWORK,
			"the provider's metadata has no jwks_uri; check oidc.issuer");
	int rc = fetch_json(&f, &set, e);

	if (!rc && !json_is_array(json_object_get(set, "keys")))
		rc = err_set(e, ERR_NETWORK,
			     "%.200s is not a JWK Set; check the provider",
			     f.url);
	if (!rc)
		*out = jws_keys_new(set);
	json_decref(set);
	return rc;
}

/* Logs only when the provider becomes usable or unusable. */
static void log_change(const struct oidc *o, const struct err *e)
{
	if (o->n_fetches && !o->failure.code == !e->code)
		return;
	if (!e->code)
		log_event(LOG_INFO, "oidc_ready", "issuer=%s keys=%zu",
			  LOG_Q(o->cfg->issuer), jws_keys_count(o->keys));
	else if (!atomic_load(&o->is_stopping))
		log_event(LOG_WARN, "oidc_unavailable", "issuer=%s why=%s",
			  LOG_Q(o->cfg->issuer), LOG_Q(e->text));
}

/* Called and returns with the lock held. A failure keeps the old keys. */
static void refresh(struct oidc *o)
{
	struct jws_keys *keys = NULL;
	json_t *metadata = NULL;
	struct err e = {0};

	o->is_fetching = true;
	thread_unlock(&o->lock);
	if (!fetch_metadata(o, &metadata, &e))
		fetch_keys(o, metadata, &keys, &e);
	thread_lock(&o->lock);
	if (keys) {
		jws_keys_free(o->keys);
		json_decref(o->metadata);
		o->keys = keys;
		o->metadata = metadata;
	} else {
		json_decref(metadata);
	}
	log_change(o, &e);
	o->failure = e;
	atomic_store(&o->is_failing, e.code != 0);
	o->is_fetching = false;
	o->n_fetches++;
	pthread_cond_broadcast(&o->changed);
}

static void *run_fetches(void *ctx)
{
	struct oidc *o = ctx;
	int64_t due_us = 0;

	thread_be_patient();
	thread_lock(&o->lock);
	while (!atomic_load(&o->is_stopping)) {
		if (!o->is_fetching && thread_now_us() < due_us) {
			thread_wait_until(&o->changed, &o->lock, due_us);
			continue;
		}
		refresh(o);
		due_us = thread_now_us() +
			 (o->failure.code ? RETRY_US : REFRESH_US);
	}
	thread_unlock(&o->lock);
	return NULL;
}

/* -- requests -------------------------------------------------------------- */
static void ask_for_fetch(struct oidc *o)
{
	const int64_t now_us = thread_now_us();
	const int64_t from_us = o->budget_us > now_us ? o->budget_us : now_us;

	if (o->is_fetching ||
	    from_us - now_us > (int64_t)(EXTRA_BURST - 1) * EXTRA_INTERVAL_US)
		return;
	o->budget_us = from_us + EXTRA_INTERVAL_US;
	o->is_fetching = true;
	pthread_cond_broadcast(&o->changed);
}

/* With the lock held. 0: the keys are as recent as the limits allow. */
static int await_fetch(struct oidc *o, struct err *e)
{
	const int64_t until_us = thread_now_us() + WAIT_US;
	const uint64_t n_before = o->n_fetches;

	ask_for_fetch(o);
	bool can_wait = o->n_waiting++ < WAITING_MAX;
	while (can_wait && o->is_fetching && o->n_fetches == n_before &&
	       !atomic_load(&o->is_stopping))
		can_wait = thread_wait_until(&o->changed, &o->lock, until_us);
	o->n_waiting--;
	if (o->failure.code)
		return err_set(e, ERR_NETWORK,
			       "the OpenID provider is unavailable: %.460s",
			       o->failure.text);
	if (o->is_fetching && o->n_fetches == n_before)
		return err_set(
			e, ERR_NETWORK,
			"the OpenID provider %.200s has not responded yet; try again",
			o->cfg->issuer);
	return 0;
}

int provider_metadata(struct oidc *o, json_t **out, struct err *e)
{
	thread_lock(&o->lock);
	const int rc = o->metadata ? 0 : await_fetch(o, e);

	if (!rc)
		*out = json_deep_copy(o->metadata);
	thread_unlock(&o->lock);
	return rc;
}

static int check_signature(struct oidc *o, const struct jws *t, struct err *e)
{
	thread_lock(&o->lock);
	int rc = jws_verify(t, o->keys, e);

	if (rc == ERR_NOTFOUND) {
		rc = await_fetch(o, e);
		rc = rc ? rc : jws_verify(t, o->keys, e);
	}
	thread_unlock(&o->lock);
	return rc == ERR_NOTFOUND ? (e->code = ERR_IDENTITY) : rc;
}

int provider_verify(struct oidc *o, const char *jwt,
		    const struct node_texts *audience, json_t **out,
		    struct err *e)
{
	const struct clock clock = clock_system();
	struct jws t;
	int rc = jws_parse(&t, jwt, &o->cfg->algorithms, e);

	/* The claims come first, so that a foreign token causes no fetch. */
	if (!rc)
		rc = claims_check(t.claims, o->cfg->issuer, audience,
				  clock_wall_us(&clock) / US_PER_S, e);
	if (!rc)
		rc = check_signature(o, &t, e);
	if (!rc)
		*out = json_incref(t.claims);
	jws_clear(&t);
	return rc;
}

int oidc_check_bearer(struct oidc *o, const char *jwt, struct caller *out,
		      struct err *e)
{
	const struct node_texts own = {&o->cfg->client_id, 1};
	json_t *claims = NULL;
	int rc = provider_verify(o, jwt,
				 o->cfg->audience.n ? &o->cfg->audience : &own,
				 &claims, e);

	if (!rc)
		rc = claims_to_caller(claims, o->cfg, out, e);
	json_decref(claims);
	return rc;
}

bool oidc_is_failing(const struct oidc *o)
{
	return atomic_load(&o->is_failing);
}

/* -- life ------------------------------------------------------------------ */
int oidc_open(struct oidc **out, const struct node_config *cfg, struct err *e)
{
	struct oidc *o = *out = mem_zero(1, sizeof *o);

	o->cfg = &cfg->oidc;
	o->outbound = &cfg->outbound;
	o->is_fetching = true;
	CHECK(pthread_mutex_init(&o->lock, NULL) == 0);
	thread_cond_init(&o->changed);
	return thread_start(&o->thread, "oidc", run_fetches, o, e);
}

void oidc_stop(struct oidc *o)
{
	if (!o)
		return;
	thread_lock(&o->lock);
	atomic_store(&o->is_stopping, true);
	pthread_cond_broadcast(&o->changed);
	thread_unlock(&o->lock);
}

void oidc_close(struct oidc *o)
{
	if (!o)
		return;
	CHECK(atomic_load(&o->is_stopping));
	thread_join(&o->thread);
	jws_keys_free(o->keys);
	json_decref(o->metadata);
	pthread_cond_destroy(&o->changed);
	pthread_mutex_destroy(&o->lock);
	free(o);
}

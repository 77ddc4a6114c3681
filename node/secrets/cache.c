#include "node/secrets/cache.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/backoff.h"
#include "base/log.h"
#include "base/thread.h"
#include "proto/limits.h"

enum {
	SECOND_US = 1000 * 1000,
	/* A caller that could use the last value waits so long for a new one.
	 */
	PATIENCE_US = 2 * SECOND_US,
	RETRY_MAX_US = 10 * SECOND_US,
	OVERRIDE_CHECK_US = 2 * SECOND_US,
	/* A secret outside the definition is forgotten after this time. */
	IDLE_US = 600 * SECOND_US,
	ENTRIES_MAX = 2 * LIMIT_SECRETS,
	/* A leaky bucket for each secret, measured in time. A read for a caller
	 * costs COST_FACTOR times its duration, within these bounds. Logins
	 * always get a fresh value, and an API client that needs its token for
	 * every request spends a tenth of its time waiting, at most. */
	BURST_US = 30 * SECOND_US,
	COST_FACTOR = 10,
	COST_MIN_US = SECOND_US,
	COST_MAX_US = 10 * SECOND_US,
};

struct cache_entry {
	struct cache_entry *next;
	char name[LIMIT_NAME_BYTES + 1];
	char value[SECRET_EXTERNAL_BYTES_MAX + 1]; /* "": none */
	char problem[ERR_TEXT_MAX]; /* of the last read; "": none */
	bool is_absent; /* the store does not have it, as `problem` says */
	bool is_kept, is_wanted;
	unsigned n_users; /* callers and the thread; it is not freed */
	uint64_t n_started, n_finished; /* reads */
	int64_t due_us, retry_us, asked_us, paid_until_us;
};

struct cache {
	struct cache_config config;
	struct thread thread;
	atomic_bool is_stopping;
	_Atomic uint64_t version;

	pthread_mutex_t lock; /* of what follows; never held during I/O */
	pthread_cond_t changed;
	struct backend *backend;
	struct backend *in_use; /* by the thread, which frees a replaced one */
	struct cache_entry *entries;
	size_t n_entries;
	char problem[ERR_TEXT_MAX]; /* of the whole store */
	int64_t maintain_us, retry_us;
	int64_t call_us; /* when the call under way began; 0: there is none */
	bool is_slow;    /* the last call timed out, or nearly */
};

/* -- entries --------------------------------------------------------------- */
static struct cache_entry *find_entry(const struct cache *c, const char *name)
{
	struct cache_entry *x = c->entries;

	while (x && strcmp(x->name, name) != 0)
		x = x->next;
	return x;
}

/* NULL: there are too many. */
static struct cache_entry *open_entry(struct cache *c, const char *name)
{
	struct cache_entry *x = find_entry(c, name);

	CHECK(strlen(name) <= LIMIT_NAME_BYTES);
	if (x || c->n_entries == ENTRIES_MAX)
		return x;
	x = mem_zero(1, sizeof *x);
	memcpy(x->name, name, strlen(name) + 1);
	x->next = c->entries;
	c->entries = x;
	c->n_entries++;
	return x;
}

static void free_first(struct cache *c, struct cache_entry **list)
{
	struct cache_entry *x = *list;

	*list = x->next;
	c->n_entries--;
	explicit_bzero(x, sizeof *x);
	free(x);
}

static void drop_idle(struct cache *c, int64_t now_us)
{
	for (struct cache_entry **at = &c->entries; *at;)
		if ((*at)->is_kept || (*at)->n_users ||
		    ((*at)->asked_us && now_us - (*at)->asked_us < IDLE_US))
			at = &(*at)->next;
		else
			free_first(c, at);
}

static void forget_value(struct cache *c, struct cache_entry *x)
{
	if (x->value[0] || x->problem[0])
		atomic_fetch_add(&c->version, 1);
	explicit_bzero(x->value, sizeof x->value);
	x->problem[0] = '\0';
	x->is_absent = false;
}

static bool is_claimed(const struct cache *c, const char *name)
{
	char location[BACKEND_LOCATION_BYTES];

	return c->backend &&
	       c->backend->locate(c->backend, name, location) != BACKEND_NEVER;
}

/* Returns whether the text has changed. */
static bool set_problem(struct cache *c, char problem[ERR_TEXT_MAX],
			const char *text)
{
	if (strcmp(problem, text) == 0)
		return false;
	(void)snprintf(problem, ERR_TEXT_MAX, "%s", text);
	atomic_fetch_add(&c->version, 1);
	return true;
}

/* Returns when to make the next call, with a backoff after failures. */
static int64_t schedule(const struct cache *c, int64_t *retry_us,
			bool has_failed)
{
	int64_t wait_us = c->backend->refresh_us;

	*retry_us = has_failed
			    ? backoff_next(SECOND_US, RETRY_MAX_US, *retry_us)
			    : 0;
	if (has_failed && *retry_us < wait_us)
		wait_us = *retry_us;
	return thread_now_us() + wait_us;
}

/* -- the thread ------------------------------------------------------------ */
struct cache_step {
	struct cache_entry *entry; /* NULL: the login is maintained */
	struct backend_call call;
	int code;
	bool is_wanted, is_overridden;
	/* While the store is down, only `maintain` and callers try it.
	 * Otherwise each secret would take its own timeout. */
	bool is_postponed;
	/* What to log, once the lock is released. */
	bool is_store_news, is_secret_news, is_rotated;
	char name[LIMIT_NAME_BYTES + 1];
};

static void record_store(struct cache *c, struct cache_step *s)
{
	const bool is_down = s->entry ? s->code == ERR_NETWORK : s->code != 0;

	s->is_store_news =
		set_problem(c, c->problem, is_down ? s->call.e.text : "");
	if (is_down || !s->entry || s->is_store_news)
		c->maintain_us = schedule(c, &c->retry_us, is_down);
	for (struct cache_entry *x = c->entries; x && s->is_store_news;
	     x = x->next)
		x->due_us = 0;
}

static void record_secret(struct cache *c, struct cache_entry *x,
			  struct cache_step *s)
{
	const bool is_down = s->code == ERR_NETWORK;

	if (is_down && x->is_absent)
		return;
	/* A broken script may print nothing, so this is no reason to forget. */
	if (s->code == ERR_NOTFOUND && x->value[0])
		err_set(&s->call.e, ERR_INVALID,
			"%s; restore the secret, or restart the node to forget its last value",
			s->call.e.text);
	x->is_absent = s->code == ERR_NOTFOUND && !x->value[0];
	s->is_secret_news =
		set_problem(c, x->problem, s->code ? s->call.e.text : "") &&
		!is_down && !x->is_absent;
	x->due_us = schedule(c, &x->retry_us, s->code && !x->is_absent);
	if (s->code || strcmp(x->value, s->call.value) == 0)
		return;
	s->is_rotated = x->value[0] != '\0';
	memcpy(x->value, s->call.value, sizeof x->value);
	atomic_fetch_add(&c->version, 1);
}

static void log_step(const struct cache *c, const struct cache_step *s)
{
	const char *store = c->config.store, *why = s->call.e.text;

	if (s->is_store_news && s->code == ERR_NETWORK)
		log_event(LOG_WARN, "secret_store_failed", "store=%s why=%s",
			  store, LOG_Q(why));
	else if (s->is_store_news)
		log_event(LOG_INFO, "secret_store_recovered", "store=%s",
			  store);
	if (s->is_secret_news && s->code)
		log_event(LOG_WARN, "secret_read_failed",
			  "store=%s secret=%s why=%s", store, s->name,
			  LOG_Q(why));
	else if (s->is_secret_news || s->is_rotated)
		log_event(LOG_INFO, "secret_read",
			  "store=%s secret=%s changed=%s", store, s->name,
			  s->is_rotated ? "yes" : "no");
}

static void call_backend(struct cache *c, struct backend *b,
			 struct cache_step *s)
{
	s->call.is_stopping = &c->is_stopping;
	s->is_overridden = s->entry && !s->is_wanted &&
			   c->config.is_overridden(c->config.ctx, s->name);
	if (!s->is_overridden && !s->is_postponed)
		s->code = s->entry ? b->read(b, s->name, &s->call)
				   : b->maintain(b, &s->call);
}

static void record_step(struct cache *c, struct cache_step *s)
{
	const int64_t now_us = thread_now_us(), took_us = now_us - c->call_us;
	const int64_t cost_us = COST_FACTOR * took_us;
	struct cache_entry *x = s->entry;

	if (s->is_overridden)
		forget_value(c, x);
	else if (s->is_postponed && !x->is_absent)
		set_problem(c, x->problem, c->problem);
	if (s->is_overridden || s->is_postponed) {
		x->due_us = now_us + OVERRIDE_CHECK_US;
		return;
	}
	c->is_slow = s->code && took_us > PATIENCE_US;
	record_store(c, s);
	if (x)
		record_secret(c, x, s);
	if (!x || !s->is_wanted)
		return;
	if (x->paid_until_us < now_us)
		x->paid_until_us = now_us;
	x->paid_until_us += cost_us < COST_MIN_US   ? COST_MIN_US
			    : cost_us > COST_MAX_US ? COST_MAX_US
						    : cost_us;
}

/* Releases the lock for the call and for the log. */
static void run_step(struct cache *c, struct cache_entry *x)
{
	struct backend *b = c->in_use = c->backend;
	const bool is_wanted = x && x->is_wanted;
	struct cache_step s = {.entry = x,
			       .is_wanted = is_wanted,
			       .is_postponed =
				       x && !is_wanted && c->problem[0]};

	if (x) {
		memcpy(s.name, x->name, sizeof s.name);
		x->is_wanted = false;
		x->n_started++;
		x->n_users++;
	}
	c->call_us = thread_now_us();
	thread_unlock(&c->lock);
	call_backend(c, b, &s);
	thread_lock(&c->lock);
	const bool is_current =
		b == c->backend && !atomic_load(&c->is_stopping);

	if (is_current)
		record_step(c, &s);
	if (b != c->backend)
		b->free(b);
	if (x) {
		x->n_users--;
		x->is_wanted |= is_wanted && !is_current;
		x->n_finished = is_current ? x->n_started : x->n_finished;
	}
	c->in_use = NULL;
	c->call_us = 0;
	pthread_cond_broadcast(&c->changed);
	thread_unlock(&c->lock);
	log_step(c, &s);
	explicit_bzero(&s, sizeof s);
	thread_lock(&c->lock);
}

/* Returns the entry to read next, or NULL for the login. A renewal that is due
 * comes first, then callers, then what has been due longest. */
static struct cache_entry *choose_step(const struct cache *c, int64_t now_us,
				       int64_t *at_us)
{
	const struct backend *b = c->backend;
	struct cache_entry *best = NULL;

	*at_us = b && b->maintain ? c->maintain_us : INT64_MAX;
	if (b && b->renew_us && b->renew_us < *at_us && !c->problem[0]) {
		*at_us = b->renew_us;
		if (*at_us <= now_us)
			return NULL;
	}
	for (struct cache_entry *x = c->entries; x; x = x->next) {
		const int64_t due_us = x->is_wanted ? INT64_MIN + x->asked_us
				       : x->is_kept ? x->due_us
						    : INT64_MAX;

		if (due_us < *at_us && is_claimed(c, x->name)) {
			*at_us = due_us;
			best = x;
		}
	}
	return best;
}

static void *run_thread(void *ctx)
{
	struct cache *c = ctx;

	thread_be_patient();
	thread_lock(&c->lock);
	while (!atomic_load(&c->is_stopping)) {
		const int64_t now_us = thread_now_us();
		int64_t at_us = 0;

		drop_idle(c, now_us);
		struct cache_entry *x = choose_step(c, now_us, &at_us);

		if (at_us <= now_us)
			run_step(c, x);
		else
			thread_wait_until(&c->changed, &c->lock,
					  at_us - now_us < IDLE_US
						  ? at_us
						  : now_us + IDLE_US);
	}
	thread_unlock(&c->lock);
	return NULL;
}

/* -- callers --------------------------------------------------------------- */
static void await_read(struct cache *c, struct cache_entry *x)
{
	const int64_t now_us = thread_now_us();
	const uint64_t wanted = x->n_started + 1;
	const bool has_answer = x->value[0] || x->is_absent;
	const bool is_hung =
		c->is_slow || (c->call_us && now_us - c->call_us > PATIENCE_US);
	/* Another call may have just begun. */
	const int64_t until_us =
		now_us + (has_answer ? PATIENCE_US
				     : 2 * c->backend->timeout_us + SECOND_US);

	if ((has_answer || x->problem[0]) &&
	    x->paid_until_us > now_us + BURST_US)
		return;
	x->is_wanted = true;
	pthread_cond_broadcast(&c->changed);
	/* A kept secret is retried anyway. Waiting for another timeout would
	 * hold up whatever shares the caller's thread, such as all webhooks. */
	if (has_answer ? is_hung : x->is_kept && x->problem[0] && c->is_slow)
		return;
	x->n_users++;
	while (x->n_finished < wanted && !atomic_load(&c->is_stopping) &&
	       thread_wait_until(&c->changed, &c->lock, until_us))
		continue;
	x->n_users--;
}

static int get_locked(struct cache *c, const char *name,
		      char value[SECRET_EXTERNAL_BYTES_MAX + 1], struct err *e)
{
	if (!is_claimed(c, name))
		return ERR_NOTFOUND;
	struct cache_entry *x = open_entry(c, name);

	if (!x)
		return err_set(
			e, ERR_NETWORK,
			"could not read secret '%s': more than %d external secrets are in use; "
			"use fewer",
			name, ENTRIES_MAX);
	x->asked_us = thread_now_us();
	await_read(c, x);
	if (x->value[0]) {
		memcpy(value, x->value, sizeof x->value);
		return 0;
	}
	if (x->is_absent)
		return err_set(e, ERR_NOTFOUND, "%s", x->problem);
	/* With this code, the task moves to a node that has the value. */
	return err_set(
		e, ERR_NETWORK, "could not read secret '%s': %s", name,
		x->problem[0]
			? x->problem
			: "its store has not responded yet; see synodctl secret list");
}

int cache_get(struct cache *c, const char *name,
	      char value[SECRET_EXTERNAL_BYTES_MAX + 1], struct err *e)
{
	thread_lock(&c->lock);
	const int rc = get_locked(c, name, value, e);

	thread_unlock(&c->lock);
	return rc;
}

bool cache_may_have(struct cache *c, const char *name)
{
	thread_lock(&c->lock);
	const struct cache_entry *x = find_entry(c, name);
	const bool may_have = is_claimed(c, name) && !(x && x->is_absent);

	thread_unlock(&c->lock);
	return may_have;
}

enum backend_claim cache_locate(struct cache *c, const char *name,
				char location[BACKEND_LOCATION_BYTES])
{
	thread_lock(&c->lock);
	const enum backend_claim claim =
		c->backend ? c->backend->locate(c->backend, name, location)
			   : BACKEND_NEVER;

	thread_unlock(&c->lock);
	return claim;
}

void cache_keep(struct cache *c, const struct map *names)
{
	struct bytes key = {0}, unused;
	char name[LIMIT_NAME_BYTES + 1];

	thread_lock(&c->lock);
	for (struct cache_entry *x = c->entries; x; x = x->next)
		x->is_kept = map_get(names, bytes_of_text(x->name), &unused);
	drop_idle(c, thread_now_us());
	while (map_seek(names, key, true, &key, &unused)) {
		(void)snprintf(name, sizeof name, "%.*s", (int)key.len,
			       (const char *)key.data);
		struct cache_entry *x = open_entry(c, name);

		if (x)
			x->is_kept = true;
	}
	atomic_fetch_add(&c->version, 1);
	pthread_cond_broadcast(&c->changed);
	thread_unlock(&c->lock);
}

void cache_visit(struct cache *c, const struct cache_visitor *visitor)
{
	thread_lock(&c->lock);
	if (c->backend)
		visitor->store(visitor->ctx, c->backend->address, c->problem);
	for (const struct cache_entry *x = c->entries; x; x = x->next)
		if (x->is_kept && !x->is_absent &&
		    (x->value[0] || x->problem[0]))
			visitor->secret(visitor->ctx, x->name,
					x->value[0] != '\0', x->problem);
	thread_unlock(&c->lock);
}

uint64_t cache_version(const struct cache *c)
{
	return atomic_load(&c->version);
}

/* -- life ------------------------------------------------------------------ */
struct cache *cache_new(const struct cache_config *config)
{
	struct cache *c = mem_zero(1, sizeof *c);

	c->config = *config;
	atomic_init(&c->is_stopping, false);
	atomic_init(&c->version, 0);
	CHECK(pthread_mutex_init(&c->lock, NULL) == 0);
	thread_cond_init(&c->changed);
	return c;
}

int cache_set_backend(struct cache *c, struct backend *b, struct err *e)
{
	thread_lock(&c->lock);
	if (c->backend && c->backend != c->in_use)
		c->backend->free(c->backend);
	c->backend = b;
	c->maintain_us = c->retry_us = 0;
	c->is_slow = false;
	for (struct cache_entry *x = c->entries; x; x = x->next) {
		x->due_us = x->retry_us = x->paid_until_us = 0;
		if (x->is_absent || !is_claimed(c, x->name))
			forget_value(c, x);
	}
	atomic_fetch_add(&c->version, 1);
	pthread_cond_broadcast(&c->changed);
	thread_unlock(&c->lock);
	if (!b || c->thread.is_running || atomic_load(&c->is_stopping))
		return 0;
	return thread_start(&c->thread, "secrets", run_thread, c, e);
}

void cache_stop(struct cache *c)
{
	thread_lock(&c->lock);
	atomic_store(&c->is_stopping, true);
	pthread_cond_broadcast(&c->changed);
	thread_unlock(&c->lock);
	thread_join(&c->thread);
}

void cache_free(struct cache *c)
{
	cache_stop(c);
	while (c->entries)
		free_first(c, &c->entries);
	if (c->backend)
		c->backend->free(c->backend);
	pthread_cond_destroy(&c->changed);
	pthread_mutex_destroy(&c->lock);
	free(c);
}

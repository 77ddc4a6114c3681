#include "connectors/postgres/session_pool.h"

#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "base/thread.h"
#include "connectors/postgres/catalog_cache.h"

enum {
	POOL_SESSIONS_MAX = 16,
	POOL_SESSIONS_PER_KEY = 4,
	POOL_IDLE_US = 2 * 1000 * 1000,
	POOL_AGE_US = 30 * 1000 * 1000,
};

struct idle_session {
	struct session session;
	int64_t expires_us;
};

/* The sessions are in the order of their release. The closer's thread runs only
 * while there are any. */
static struct {
	pthread_once_t once;
	pthread_mutex_t lock;
	pthread_cond_t timer;
	struct idle_session idle[POOL_SESSIONS_MAX];
	size_t n;
	bool has_closer, is_shut_down;
} pool = {.once = PTHREAD_ONCE_INIT, .lock = PTHREAD_MUTEX_INITIALIZER};

/* -- idle sessions; the caller holds the lock ------------------------------ */
static struct session remove_idle(size_t i)
{
	const struct session s = pool.idle[i].session;

	pool.n--;
	memmove(&pool.idle[i], &pool.idle[i + 1],
		(pool.n - i) * sizeof *pool.idle);
	return s;
}

static void close_oldest(void)
{
	struct session s = remove_idle(0);

	pg_session_close(&s);
}

static size_t count_idle(uint64_t key)
{
	size_t n = 0;

	for (size_t i = 0; i < pool.n; i++)
		n += pool.idle[i].session.pool_key == key;
	return n;
}

/* -- closing them ---------------------------------------------------------- */
static void *close_expired(void *unused)
{
	thread_lock(&pool.lock);
	while (pool.n)
		if (pool.idle[0].expires_us <= thread_now_us())
			close_oldest();
		else
			(void)thread_wait_until(&pool.timer, &pool.lock,
						pool.idle[0].expires_us);
	pool.has_closer = false;
	thread_unlock(&pool.lock);
	return NULL;
}

/* The closer must not use libpq while the process tears down OpenSSL. */
static void shut_down(void)
{
	thread_lock(&pool.lock);
	pool.is_shut_down = true;
	while (pool.n)
		close_oldest();
	thread_unlock(&pool.lock);
}

static void init_pool(void)
{
	thread_cond_init(&pool.timer);
	pool.is_shut_down = atexit(shut_down) != 0;
}

static bool start_closer(void)
{
	struct thread closer = {0};

	if (!pool.has_closer &&
	    thread_start(&closer, "pg-pool", close_expired, NULL, NULL) == 0) {
		thread_leave(&closer);
		pool.has_closer = true;
	}
	return pool.has_closer;
}

/* -- acquiring and releasing ----------------------------------------------- */
/* A digest of everything that a login depends on. It is 0 for a list of hosts,
 * because the primary has to be chosen again for each session. */
static uint64_t find_key(const struct session_spec *spec)
{
	const struct options *o = spec->options;
	char *password = NULL;

	if (strchr(o->host, ',') ||
	    sql_login_prepare(&o->login, &password, &(struct err){0}))
		return 0;
	const bool flags[] = {spec->is_local, spec->has_own_zone,
			      spec->has_own_path};
	const char *const texts[] = {o->host,
				     o->port,
				     o->database,
				     o->user,
				     password ? password : "",
				     o->login.cert,
				     o->login.key,
				     o->sslmode,
				     o->channel_binding,
				     o->ca,
				     o->synchronous_commit,
				     spec->name};
	uint64_t key = digest64(flags, sizeof flags);

	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
		key = digest64_seed(texts[i], strlen(texts[i]) + 1, key);
	option_wipe(password);
	return key | 1;
}

static struct session take_idle(uint64_t key)
{
	struct session s = {0};

	thread_lock(&pool.lock);
	for (size_t i = pool.n; !s.conn && i-- > 0;)
		if (pool.idle[i].session.pool_key == key)
			s = remove_idle(i);
	thread_unlock(&pool.lock);
	return s;
}

int pg_session_acquire(struct session *s, const struct session_spec *spec,
		       struct err *e)
{
	const uint64_t key = find_key(spec);

	*s = take_idle(key);
	s->bell = spec->bell;
	/* The server may have ended the session in the meantime. */
	if (s->conn && pg_session_reset(s, &(struct err){0}) == 0)
		return 0;
	pg_session_close(s);
	const int error = pg_session_open(s, spec, e);

	if (!error) {
		s->pool_key = key;
		s->opened_us = thread_now_us();
	}
	return error;
}

void pg_session_release(struct session *s)
{
	const int64_t now_us = thread_now_us();

	if (!s->pool_key || s->deferred || s->denied ||
	    PQtransactionStatus(s->conn) != PQTRANS_IDLE ||
	    now_us - s->opened_us > POOL_AGE_US) {
		pg_session_close(s);
		return;
	}
	struct session kept = {.conn = s->conn,
			       .n_cached = s->n_cached,
			       .pool_key = s->pool_key,
			       .opened_us = s->opened_us};

	memcpy((void *)kept.cached, (const void *)s->cached,
	       sizeof kept.cached);
	(void)pthread_once(&pool.once, init_pool);
	thread_lock(&pool.lock);
	if (!pool.is_shut_down && pool.n < POOL_SESSIONS_MAX &&
	    count_idle(kept.pool_key) < POOL_SESSIONS_PER_KEY &&
	    start_closer()) {
		pool.idle[pool.n++] =
			(struct idle_session){kept, now_us + POOL_IDLE_US};
		s->conn = NULL;
	}
	thread_unlock(&pool.lock);
	pg_session_close(s);
}

/* What other threads ask of the state: its committed contents, its last applied
 * entry, and its size and quota. */
#include "cluster/store/state.h"

#include "cluster/store/state_internal.h"

void state_read_steps(struct state_store *s,
		      void (*fn)(const struct kv *, void *), void *ctx,
		      const bool *has_more)
{
	MDB_txn *txn;
	pthread_rwlock_rdlock(&s->readers);
	struct env_handle *handle = env_acquire(&s->env.share);
	int rc = mdb_txn_begin(handle->mdb, NULL, MDB_RDONLY, &txn);
	if (rc)
		env_stop_rc("state_read_failed", rc, s->path);
	do {
		struct state_kv k;
		state_kv_init(&k, txn, s);
		struct kv kv = state_kv_of(&k);
		if (s->cfg.machine.read)
			s->cfg.machine.read(&kv, fn, ctx);
		else
			fn(&kv, ctx);
		state_kv_clear(&k);
	} while (*has_more);
	mdb_txn_abort(txn);
	env_release(&s->env.share, handle);
	pthread_rwlock_unlock(&s->readers);
}

void state_read(struct state_store *s, void (*fn)(const struct kv *, void *),
		void *ctx)
{
	state_read_steps(s, fn, ctx, &(bool){false});
}

void state_point(struct state_store *s, struct state_point *out)
{
	pthread_mutex_lock(&s->lock);
	*out = s->point;
	if (out->conf)
		blob_ref(out->conf);
	pthread_mutex_unlock(&s->lock);
}

void state_let_go(struct state_store *s)
{
	/* An install replaces the environment. */
	if (pthread_rwlock_tryrdlock(&s->readers))
		return;
	env_let_go(&s->env);
	pthread_rwlock_unlock(&s->readers);
}

void state_bytes(struct state_store *s, size_t *used, size_t *max)
{
	pthread_mutex_lock(&s->lock);
	*used = s->bytes_used;
	*max = s->bytes_max;
	pthread_mutex_unlock(&s->lock);
}

void state_set_quota(struct state_store *s, size_t bytes)
{
	pthread_mutex_lock(&s->lock);
	s->env.quota_bytes = bytes;
	s->bytes_max = bytes;
	s->is_full = s->is_short || env_exceeds(&s->env, s->bytes_used);
	pthread_mutex_unlock(&s->lock);
}

size_t state_quota_most(struct state_store *s)
{
	return env_quota_most(&s->env);
}

bool state_lacks_disk(struct state_store *s)
{
	pthread_mutex_lock(&s->lock);
	const bool is_short = s->is_short;

	pthread_mutex_unlock(&s->lock);
	return is_short;
}

bool state_is_full(struct state_store *s)
{
	pthread_mutex_lock(&s->lock);
	bool is_full = s->is_full;
	pthread_mutex_unlock(&s->lock);
	return is_full;
}

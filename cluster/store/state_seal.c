/* A sealed state, as log_seal.c does it for the log; and images that come in
 * another form than the state has. */
#include "base/check.h"
#include "base/log.h"
#include "cluster/seal/cipher.h"
#include "cluster/store/env_keys.h"
#include "cluster/store/rewrite.h"
#include "cluster/store/state_internal.h"

enum { ARENA_BYTES = 64 << 10 };

static const char EVENT[] = "state_write_failed";

/* -- written anew ------------------------------------------------------ */

static int convert_value(const struct store_rewrite *r, struct bytes key,
			 struct bytes *value, struct arena *arena,
			 struct err *e)
{
	int rc = state_kv_check(key, *value, e);

	if (rc)
		return rc;
	struct bytes clear = state_kv_body(*value);
	if (r->was_sealed &&
	    (rc = state_kv_open(r->ring, key, &clear, arena, e)))
		return rc;
	uint8_t *buf = arena_alloc(arena, STATE_EXTRA_BYTES_MAX + clear.len);
	*value = (struct bytes){
		buf, state_kv_store(r->ring, r->id, key, clear, buf)};
	return 0;
}

static int copy_point(const struct store_rewrite *r,
		      const struct rewrite_table *src,
		      const struct rewrite_table *dst, struct err *e)
{
	struct state_point point;
	int rc = state_point_read(src->txn, src->meta, &point, e);

	if (rc)
		return rc;
	rc = state_point_write(dst->txn, dst->meta, &point);
	blob_unref(point.conf);
	return rc ? env_error(e, rc, "state") : 0;
}

static struct store_rewrite rewrite_of(const struct state_store *s,
				       const struct key_ids *found)
{
	static const struct rewrite_kind kind = {convert_value, copy_point};

	return (struct store_rewrite){
		.kind = &kind,
		.env = state_env_config(s->path, s->cfg.bytes_max),
		.ring = s->cfg.keyring,
		.was_sealed = found->n > 0,
		.id = s->keyring ? keyring_first(s->keyring) : 0};
}

int state_seal_open(struct state_store *s, struct err *e)
{
	struct env_config env = state_env_config(s->path, s->cfg.bytes_max);
	struct key_ids keys;
	int rc;

	env.may_grow = s->cfg.may_grow;
	s->keyring = s->cfg.is_decrypting ? NULL : s->cfg.keyring;
	if ((rc = env_open(&s->env, &env, e)) ||
	    (rc = env_keys_load(&s->env, s->env.dbi[STATE_DBI_META], &keys,
				e)) ||
	    (rc = keyring_check(s->cfg.keyring, &keys, s->path, e)))
		return rc;
	struct store_rewrite r = rewrite_of(s, &keys);
	r.alive = s->cfg.alive;
	if (!rewrite_is_due(&r))
		return 0;
	env_close(&s->env);
	rc = rewrite_env(&r, e);
	return rc ? rc : env_open(&s->env, &env, e);
}

int state_ask_rewrite(struct state_store *s, struct err *e)
{
	return rewrite_ask(s->path, e);
}

int state_image_fit(struct state_store *s, const char *path, struct err *e)
{
	struct key_ids keys;
	int rc;

	if ((rc = state_image_keys(path, &keys, e)) ||
	    (rc = keyring_check(s->cfg.keyring, &keys, "the state snapshot",
				e)))
		return rc;
	const struct store_rewrite r = rewrite_of(s, &keys);
	return r.was_sealed == (r.id != 0) ? 0 : rewrite_file(&r, path, e);
}

/* -- the thread -------------------------------------------------------- */

static void put_keys(struct state_store *s, MDB_txn *txn,
		     const struct key_ids *keys)
{
	int rc = env_keys_put(txn, s->env.dbi[STATE_DBI_META], keys);

	if (rc)
		env_stop_rc(EVENT, rc, "write the list of key IDs");
}

/* Under the lock, as in log_seal.c. */
void state_seal_follow(struct state_store *s, MDB_txn *txn)
{
	if (!s->keyring)
		return;
	pthread_mutex_lock(&s->lock);
	bool is_new = env_keys_follow(&s->keys, s->keyring);
	pthread_mutex_unlock(&s->lock);
	if (!is_new)
		return;
	put_keys(s, txn, &s->keys);
	s->reseal.len = 0;
}

/* True: there is nothing behind them. */
static bool reseal_values(struct state_store *s, MDB_cursor *cursor,
			  struct arena *arena)
{
	struct store_rewrite r = {
		.ring = s->keyring, .was_sealed = true, .id = s->keys.id[0]};
	struct state_reseal *at = &s->reseal;
	size_t looked = 0, written = 0;
	MDB_val k = {at->len, at->key}, v;
	struct err e;
	int rc = mdb_cursor_get(cursor, &k, &v,
				at->len ? MDB_SET_RANGE : MDB_FIRST);

	for (; !rc; rc = mdb_cursor_get(cursor, &k, &v, MDB_NEXT)) {
		struct bytes value = {v.mv_data, v.mv_size};
		CHECK(k.mv_size <= sizeof(at->key));
		at->len = k.mv_size;
		memmove(at->key, k.mv_data, at->len);
		if (looked >= RESEAL_LOOK_BYTES ||
		    written >= RESEAL_WRITE_BYTES)
			return false;
		looked += at->len + value.len;
		if (value.len >= STATE_CHECK_BYTES &&
		    cipher_key_id(state_kv_body(value)) == r.id)
			continue;
		if (convert_value(&r, (struct bytes){at->key, at->len}, &value,
				  arena, &e))
			state_kv_stop(s->path, &e);
		written += at->len + value.len;
		k.mv_data = at->key;
		env_record_key(&s->env.share, k);
		if ((rc = mdb_cursor_put(cursor, &k, &v,
					 MDB_CURRENT | MDB_RESERVE)))
			break;
		memcpy(v.mv_data, value.data, value.len);
	}
	if (rc != MDB_NOTFOUND)
		env_stop_rc(EVENT, rc, "re-encrypt");
	return true;
}

static void reseal_step(struct state_store *s)
{
	MDB_txn *txn = env_begin(&s->env, EVENT);
	MDB_cursor *cursor;
	struct arena arena;

	state_seal_follow(s, txn);
	const struct key_ids only = {1, {s->keys.id[0]}};
	CHECK(!mdb_cursor_open(txn, s->env.dbi[STATE_DBI_KV], &cursor));
	arena_init(&arena, ARENA_BYTES);
	bool is_done = reseal_values(s, cursor, &arena);
	arena_free(&arena);
	mdb_cursor_close(cursor);
	if (is_done)
		put_keys(s, txn, &only);
	env_commit(&s->env, txn, EVENT);
	env_let_go(&s->env);
	pthread_mutex_lock(&s->lock);
	if (is_done)
		s->keys = only;
	pthread_mutex_unlock(&s->lock);
	if (is_done)
		log_event(LOG_INFO, "resealed", "store=state key=" KEY_ID,
			  only.id[0]);
}

/* As a reader, for an install takes the thread for idle. Not while an image is
 * made: no page that is freed meanwhile is used again. */
void state_seal_step(struct state_store *s)
{
	int64_t began_us = thread_now_us();

	pthread_rwlock_rdlock(&s->readers);
	env_reserve(&s->env, began_us);
	bool must_wait = s->env.is_short || atomic_load(&s->n_copying) > 0;
	if (!must_wait)
		reseal_step(s);
	pthread_rwlock_unlock(&s->readers);
	s->reseal_due_us = must_wait ? began_us + ENV_RETRY_US / 10
				     : env_keys_next_step_us(began_us);
}

int64_t state_seal_due_us(const struct state_store *s)
{
	if (!s->keyring ||
	    (s->keys.n == 1 && s->keys.id[0] == keyring_first(s->keyring)))
		return INT64_MAX;
	return s->reseal_due_us;
}

/* -- any thread -------------------------------------------------------- */

struct key_ids state_keys(struct state_store *s)
{
	pthread_mutex_lock(&s->lock);
	struct key_ids keys = s->keys;
	pthread_mutex_unlock(&s->lock);
	return keys;
}

void state_reseal(struct state_store *s)
{
	pthread_mutex_lock(&s->lock);
	pthread_cond_signal(&s->wake);
	pthread_mutex_unlock(&s->lock);
}

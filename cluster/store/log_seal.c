/* A sealed log: written anew at its opening when it is not as wanted, and
 * sealed anew by the writer, step by step, when the ring has another first key.
 * How far that has come is not stored: a start looks at everything again, and
 * writes only what is left. */
#include <unistd.h>

#include "base/advice.h"
#include "base/check.h"
#include "base/log.h"
#include "cluster/seal/cipher.h"
#include "cluster/store/env_keys.h"
#include "cluster/store/file.h"
#include "cluster/store/log_internal.h"
#include "cluster/store/rewrite.h"

/* -- at the opening ---------------------------------------------------- */

static int convert_run(const struct store_rewrite *r, struct bytes key,
		       struct bytes *value, struct arena *arena, struct err *e)
{
	const struct log_opener opener = {r->was_sealed ? r->ring : NULL,
					  arena};
	const struct log_sealer sealer = {r->ring, r->id};
	struct bytes run = *value;
	uint64_t index, n = log_run_count(run);
	int rc = log_key_read(key, &index, e);

	if (rc)
		return rc;
	if (!n)
		return err_set(e, ERR_CORRUPT,
			       "a log record is corrupt" ADVICE_REBUILD);
	uint8_t *buf = arena_alloc(arena, run.len + n * CIPHER_EXTRA_BYTES);
	uint8_t *at = buf;
	for (; run.len; log_run_skip(&run, 1)) {
		struct bytes record = {run.data, log_record_size(run)};
		struct log_entry entry;
		if ((rc = log_record_open(record, index++, &opener, &entry, e)))
			return rc;
		at = log_run_seal(at, &entry, 1, &sealer);
	}
	*value = (struct bytes){buf, (size_t)(at - buf)};
	return 0;
}

static int copy_meta(const struct store_rewrite *r,
		     const struct rewrite_table *src,
		     const struct rewrite_table *dst, struct err *e)
{
	struct log_meta meta;
	int rc = log_meta_get(src->txn, src->meta, &meta, e);

	if (rc)
		return rc;
	CHECK(meta.generation == 0);
	meta.is_sealed = r->id != 0;
	rc = log_meta_put(dst->txn, dst->meta, &meta);
	return rc ? env_error(e, rc, "log") : 0;
}

static int open_as_found(struct log_store *s, const struct log_config *cfg,
			 struct err *e)
{
	struct env_config env = log_env_config(cfg->path, cfg->bytes_max);
	int rc;

	env.may_grow = cfg->may_grow;
	if ((rc = env_open(&s->env, &env, e)) ||
	    (rc = env_keys_load(&s->env, s->env.dbi[LOG_DBI_META], &s->keys,
				e)) ||
	    (rc = keyring_check(cfg->keyring, &s->keys, cfg->path, e)) ||
	    (rc = log_load(s, cfg->path, e)))
		return rc;
	if (s->meta.is_sealed != (s->keys.n > 0))
		return err_set(
			e, ERR_CORRUPT,
			"the log's list of key IDs is missing" ADVICE_REBUILD);
	s->keyring = s->meta.is_sealed ? cfg->keyring : NULL;
	s->reseal = (struct log_reseal){.last_index = s->last_index};
	return 0;
}

int log_seal_open(struct log_store *s, const struct log_config *cfg,
		  struct err *e)
{
	static const struct rewrite_kind kind = {convert_run, copy_meta};
	bool is_wanted = cfg->keyring && !cfg->is_decrypting;
	char intake[FILE_PATH_MAX];
	int rc = open_as_found(s, cfg, e);

	if (rc)
		return rc;
	const struct store_rewrite r = {
		.kind = &kind,
		.env = log_env_config(cfg->path, cfg->bytes_max),
		.ring = cfg->keyring,
		.was_sealed = s->meta.is_sealed,
		.id = is_wanted ? keyring_first(cfg->keyring) : 0,
		.alive = cfg->alive};
	if (!rewrite_is_due(&r))
		return 0;
	/* The intake keeps old records until they are written over. It goes
	 * first: once the log is as wanted, no start comes this way again. */
	log_leave(s);
	intake_close(&s->intake);
	env_close(&s->env);
	if ((rc = file_path(intake, cfg->path, "intake", e)))
		return rc;
	if (unlink(intake))
		return file_error(e, "remove", intake);
	if ((rc = file_sync_dir(cfg->path, e)) || (rc = rewrite_env(&r, e)))
		return rc;
	return open_as_found(s, cfg, e);
}

/* -- the writer -------------------------------------------------------- */

/* keys NULL: they stay. */
static void end_writing(struct log_store *s, MDB_txn *txn,
			const struct key_ids *keys)
{
	int rc = keys ? env_keys_put(txn, s->env.dbi[LOG_DBI_META], keys) : 0;

	if (rc)
		env_stop_rc(LOG_WRITE_FAILED, rc, "write the list of key IDs");
	env_measure(&s->env, txn);
	env_commit(&s->env, txn, LOG_WRITE_FAILED);
	env_reserve(&s->env, clock_mono_us(&s->clock));
	log_publish(s);
}

/* Under the lock, so that who asks for the keys and then replaces the ring
 * misses none but the ring's first. */
static void follow_ring(struct log_store *s)
{
	pthread_mutex_lock(&s->lock);
	bool is_new = env_keys_follow(&s->keys, s->keyring);
	pthread_mutex_unlock(&s->lock);
	if (!is_new)
		return;
	log_settle(s); /* steps do not look into the intake */
	end_writing(s, env_begin(&s->env, LOG_WRITE_FAILED), &s->keys);
	s->reseal = (struct log_reseal){.last_index = s->last_index};
}

/* The run with every record under the first key, or NULL when it is so already.
 * A damaged record stays as it is: no key would open it. */
static uint8_t *reseal_run(struct log_store *s, uint64_t index,
			   struct bytes run, struct arena *arena)
{
	const struct log_opener opener = {s->keyring, arena};
	const struct log_sealer sealer = log_sealer_of(s);
	struct bytes rest = run;
	uint8_t *copy = NULL;

	for (size_t size; (size = log_record_size(rest)); index++) {
		struct bytes record = {rest.data, size};
		struct log_entry entry;
		struct err e;
		log_run_skip(&rest, 1);
		if (log_record_key_id(record) == sealer.id)
			continue;
		if (log_record_open(record, index, &opener, &entry, &e)) {
			log_event(
				LOG_ERROR, "log_read_failed",
				"index=%" PRIu64
				" why=%s next=\"the entry was not re-encrypted; "
				"keep the old keys and check the disk\"",
				index, LOG_Q(e.text));
			continue;
		}
		if (!copy)
			copy = arena_copy(arena, run.data, run.len);
		log_run_seal(copy + (record.data - run.data), &entry, 1,
			     &sealer);
	}
	return copy;
}

/* True: there is nothing behind it. */
static bool reseal_runs(struct log_store *s, MDB_cursor *cursor,
			struct arena *arena)
{
	size_t looked = 0, written = 0;

	while (looked < RESEAL_LOOK_BYTES && written < RESEAL_WRITE_BYTES) {
		uint8_t key[LOG_KEY_BYTES];
		MDB_val k = {sizeof(key), key}, v;
		uint64_t first;
		log_key_write(key, s->reseal.next_index);
		int rc = mdb_cursor_get(cursor, &k, &v, MDB_SET_RANGE);
		if (rc == MDB_NOTFOUND)
			return true;
		if (rc || log_key_read((struct bytes){k.mv_data, k.mv_size},
				       &first, NULL))
			env_stop_rc(LOG_WRITE_FAILED, rc ? rc : MDB_CORRUPTED,
				    "read");
		if (first > s->reseal.last_index)
			return true;
		s->reseal.next_index = first + 1;
		looked += v.mv_size;
		v.mv_data = reseal_run(
			s, first, (struct bytes){v.mv_data, v.mv_size}, arena);
		if (!v.mv_data)
			continue;
		written += v.mv_size;
		log_key_write(key, first);
		k = (MDB_val){sizeof(key), key};
		env_record_key(&s->env.share, k);
		if ((rc = mdb_cursor_put(cursor, &k, &v, 0)))
			env_stop_rc(LOG_WRITE_FAILED, rc, "re-encrypt");
	}
	return false;
}

static void reseal_step(struct log_store *s)
{
	const struct key_ids only = {1, {s->keys.id[0]}};
	MDB_txn *txn = env_begin(&s->env, LOG_WRITE_FAILED);
	MDB_cursor *cursor;
	struct arena arena;

	CHECK(!mdb_cursor_open(txn, s->env.dbi[LOG_DBI_LOG], &cursor));
	arena_init(&arena, LOG_RUN_BYTES);
	bool is_done = reseal_runs(s, cursor, &arena);
	arena_free(&arena);
	mdb_cursor_close(cursor);
	end_writing(s, txn, is_done ? &only : NULL);
	env_let_go(&s->env);
	if (!is_done)
		return;
	pthread_mutex_lock(&s->lock);
	s->keys = only;
	pthread_mutex_unlock(&s->lock);
	log_event(LOG_INFO, "resealed", "store=log key=" KEY_ID, only.id[0]);
}

void log_seal_turn(struct log_store *s)
{
	if (!s->keyring)
		return;
	if (keyring_first(s->keyring) != s->keys.id[0])
		follow_ring(s);
	if (s->keys.n == 1)
		return;
	int64_t now_us = thread_now_us();
	if (now_us < s->reseal.due_us)
		return;
	if (s->env.is_short) {
		s->reseal.due_us = now_us + ENV_RETRY_US;
		return;
	}
	reseal_step(s);
	s->reseal.due_us = env_keys_next_step_us(now_us);
}

int64_t log_seal_due_us(const struct log_store *s)
{
	if (s->keyring && keyring_first(s->keyring) != s->keys.id[0])
		return 0;
	return s->keys.n > 1 ? s->reseal.due_us : INT64_MAX;
}

/* -- any thread -------------------------------------------------------- */

struct key_ids log_keys(struct log_store *s)
{
	pthread_mutex_lock(&s->lock);
	struct key_ids keys = s->keys;
	pthread_mutex_unlock(&s->lock);
	return keys;
}

void log_reseal(struct log_store *s)
{
	pthread_mutex_lock(&s->lock);
	pthread_cond_signal(&s->wake);
	pthread_mutex_unlock(&s->lock);
}

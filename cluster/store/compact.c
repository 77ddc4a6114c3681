#include "cluster/store/compact.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/advice.h"
#include "base/endian.h"
#include "base/log.h"
#include "base/thread.h"
#include "cluster/store/disk.h"

enum { DBI_RECORDS, DBI_META };

enum {
	KEY_BYTES_MAX = 511,
	/* One commit of the copy. The node's own syncs wait for it. */
	STEP_BYTES = 4 << 20,
	STEP_KEYS = 4096,
	/* Unmapping bounds the resident size, but slows the writer. */
	UNMAP_STEPS = 8,
	/* Changed keys that may gather while the records are copied. */
	CHANGES_BYTES = 1 << 20,
	/* The writer is held when the copy lags by no more than either. */
	LAG_US = 100 * 1000,
	LAG_COMMITS = 2,
	CATCH_UP_ROUNDS = 64,
	SHRINK_PAUSE_MS = 5,
	SHRINK_REST_BYTES = 32 << 20,
	SHRINK_BYTES = 8 << 20,
};

struct compaction_copier {
	struct env *source, copy;
	struct env_handle *handle; /* of the source */
	const char *path;          /* of the copy */
	MDB_txn *read, *write;
	const _Atomic bool *is_canceled;
	struct err *e;
	/* The records up to this key are copied, or all of them. */
	uint8_t last_key[KEY_BYTES_MAX];
	size_t last_len;
	bool is_at_end;
	size_t n_steps, step_bytes, needed_bytes;
	int64_t pause_us;
};

/* -- transactions ---------------------------------------------------------- */
static int file_of(MDB_env *mdb)
{
	int fd;

	CHECK(mdb_env_get_fd(mdb, &fd) == 0);
	return fd;
}

static int fail_full(const struct compaction_copier *c)
{
	return err_set(c->e, ERR_FULL,
		       "the disk is too full: %zu MiB must be free to write %s",
		       (c->needed_bytes >> 20) + 1, c->path);
}

/* LMDB reports a short write as an I/O error. */
static int check_lmdb(const struct compaction_copier *c, int rc)
{
	if (rc == ENOSPC || rc == EDQUOT ||
	    (rc == EIO &&
	     disk_lacks(file_of(c->handle->mdb), ENV_STEP_BYTES_MIN)))
		return fail_full(c);
	return rc ? env_error(c->e, rc, c->path) : 0;
}

static void end_read(struct compaction_copier *c)
{
	if (c->read)
		mdb_txn_abort(c->read);
	c->read = NULL;
}

static int begin_read(struct compaction_copier *c)
{
	end_read(c);
	return check_lmdb(
		c, mdb_txn_begin(c->handle->mdb, NULL, MDB_RDONLY, &c->read));
}

static int begin_write(struct compaction_copier *c)
{
	c->step_bytes = 0;
	return check_lmdb(c, mdb_txn_begin(c->copy.mdb, NULL, 0, &c->write));
}

/* rc: LMDB's result of the writes. */
static int end_write(struct compaction_copier *c, int rc)
{
	if (rc)
		mdb_txn_abort(c->write);
	else
		rc = mdb_txn_commit(c->write);
	c->write = NULL;
	if (++c->n_steps % UNMAP_STEPS == 0) {
		env_let_go(c->source);
		env_let_go(&c->copy);
	}
	return check_lmdb(c, rc);
}

/* -- copying --------------------------------------------------------------- */
static int put_record(struct compaction_copier *c, MDB_val key, MDB_val value,
		      unsigned flags)
{
	env_prefetch(value);
	c->step_bytes += key.mv_size + value.mv_size;
	return mdb_put(c->write, c->copy.dbi[DBI_RECORDS], &key, &value, flags);
}

static bool is_copied(const struct compaction_copier *c, struct bytes key)
{
	return c->is_at_end ||
	       bytes_compare(key, (struct bytes){c->last_key, c->last_len}) <=
		       0;
}

static int append_records(struct compaction_copier *c, MDB_cursor *cursor)
{
	MDB_val key = {c->last_len, c->last_key}, value;
	int rc = mdb_cursor_get(cursor, &key, &value,
				c->last_len ? MDB_SET_RANGE : MDB_FIRST);

	if (!rc && is_copied(c, (struct bytes){key.mv_data, key.mv_size}))
		rc = mdb_cursor_get(cursor, &key, &value, MDB_NEXT);
	while (!rc && c->step_bytes < STEP_BYTES) {
		rc = key.mv_size > KEY_BYTES_MAX
			     ? MDB_CORRUPTED
			     : put_record(c, key, value, MDB_APPEND);
		if (rc)
			return rc == MDB_KEYEXIST ? MDB_CORRUPTED : rc;
		c->last_len = key.mv_size;
		memcpy(c->last_key, key.mv_data, key.mv_size);
		rc = mdb_cursor_get(cursor, &key, &value, MDB_NEXT);
	}
	c->is_at_end = rc == MDB_NOTFOUND;
	return c->is_at_end ? 0 : rc;
}

static int replace_meta(struct compaction_copier *c, MDB_cursor *cursor)
{
	const MDB_dbi dbi = c->copy.dbi[DBI_META];
	MDB_val key, value;
	int rc = mdb_drop(c->write, dbi, 0);

	while (!rc && !(rc = mdb_cursor_get(cursor, &key, &value, MDB_NEXT)))
		rc = mdb_put(c->write, dbi, &key, &value, 0);
	return rc == MDB_NOTFOUND ? 0 : rc;
}

/* One commit: the next records, or the whole table of metadata. */
static int copy_step(struct compaction_copier *c, int table)
{
	MDB_cursor *cursor;
	int rc = begin_write(c);

	if (rc)
		return rc;
	rc = mdb_cursor_open(c->read, c->source->dbi[table], &cursor);
	if (!rc) {
		rc = table == DBI_META ? replace_meta(c, cursor)
				       : append_records(c, cursor);
		mdb_cursor_close(cursor);
	}
	return end_write(c, rc);
}

static int check_count(struct compaction_copier *c)
{
	MDB_stat source, copy;
	MDB_txn *txn;
	int rc = mdb_txn_begin(c->copy.mdb, NULL, MDB_RDONLY, &txn);

	if (rc)
		return check_lmdb(c, rc);
	if (!(rc = mdb_stat(txn, c->copy.dbi[DBI_RECORDS], &copy)))
		rc = mdb_stat(c->read, c->source->dbi[DBI_RECORDS], &source);
	mdb_txn_abort(txn);
	if (rc || source.ms_entries == copy.ms_entries)
		return check_lmdb(c, rc);
	return err_set(c->e, ERR_CORRUPT,
		       "%s has %zu records instead of %zu" ADVICE_REBUILD,
		       c->source->path, copy.ms_entries, source.ms_entries);
}

static int open_source(struct compaction_copier *c)
{
	c->handle = env_acquire(&c->source->share);
	const int rc = begin_read(c);

	if (!rc)
		c->needed_bytes = env_used_bytes(c->source, c->read);
	return rc;
}

static void close_source(struct compaction_copier *c)
{
	end_read(c);
	env_release(&c->source->share, c->handle);
}

/* -- snapshots ------------------------------------------------------------- */
/* LMDB may leave free pages at the end unwritten, and the file would then be
 * taken for truncated. */
static int complete_file(const struct compaction_copier *c)
{
	const int fd = file_of(c->copy.mdb);
	MDB_envinfo info;

	CHECK(mdb_env_info(c->copy.mdb, &info) == 0);
	const size_t len = (info.me_last_pgno + 1) * c->copy.page_bytes;

	return check_lmdb(c,
			  ftruncate(fd, (off_t)len) || fsync(fd) ? errno : 0);
}

int compact_snapshot(struct env *v, const char *path, struct err *e)
{
	struct compaction_copier c = {.source = v, .path = path, .e = e};
	int rc = open_source(&c);

	unlink(path);
	if (!rc)
		rc = check_lmdb(&c, env_open_copy(&c.copy, v, path,
						  2 * c.needed_bytes));
	while (!rc && !c.is_at_end)
		rc = copy_step(&c, DBI_RECORDS);
	if (!rc && !(rc = copy_step(&c, DBI_META)) && !(rc = check_count(&c)))
		rc = complete_file(&c);
	close_source(&c);
	env_close(&c.copy);
	return rc;
}

/* -- following the writer -------------------------------------------------- */
static int fail_busy(const struct compaction_copier *c)
{
	return err_set(c->e, ERR_BUSY,
		       "%s changed faster than it could be rewritten; "
		       "the node will try again",
		       c->source->path);
}

/* The copy must leave the store's own reserve on the disk. */
static int may_continue(const struct compaction_copier *c)
{
	if (*c->is_canceled)
		return err_set(
			c->e, ERR_BUSY,
			"the rewrite was interrupted; the node will try again");
	return disk_lacks(file_of(c->copy.mdb), env_step_bytes(c->source))
		       ? fail_full(c)
		       : 0;
}

static struct bytes changed_key(const uint8_t *at)
{
	return (struct bytes){at + 2, get_u16(at)};
}

static int compare_changed(const void *a, const void *b)
{
	return bytes_compare(changed_key(*(uint8_t *const *)a),
			     changed_key(*(uint8_t *const *)b));
}

static int refresh_record(struct compaction_copier *c, uint8_t *changed)
{
	MDB_val key = {get_u16(changed), changed + 2}, value;
	int rc = mdb_get(c->read, c->source->dbi[DBI_RECORDS], &key, &value);

	if (!rc)
		return put_record(c, key, value, 0);
	if (rc == MDB_NOTFOUND)
		rc = mdb_del(c->write, c->copy.dbi[DBI_RECORDS], &key, NULL);
	return rc == MDB_NOTFOUND ? 0 : rc;
}

static int refresh_records(struct compaction_copier *c, uint8_t **keys,
			   size_t n)
{
	int rc = 0;

	for (size_t i = 0; !rc && i < n;) {
		const size_t end = n - i < STEP_KEYS ? n : i + STEP_KEYS;

		if ((rc = may_continue(c)) || (rc = begin_read(c)) ||
		    (rc = begin_write(c)))
			break;
		for (; !rc && i < end && c->step_bytes < STEP_BYTES; i++)
			if (!i || compare_changed(&keys[i - 1], &keys[i]) != 0)
				rc = refresh_record(c, keys[i]);
		rc = end_write(c, rc);
	}
	return rc;
}

/* The keys are taken before the source is read, so a later change of one is
 * recorded again. Those beyond last_key will be copied anyway. */
static int apply_changes(struct compaction_copier *c, size_t len_min)
{
	const struct env_changes changes =
		env_take_changes(&c->source->share, len_min);
	uint8_t **keys = NULL;
	size_t n = 0, cap = 0;

	for (size_t at = 0; at < changes.len;
	     at += 2 + (size_t)get_u16(changes.keys + at)) {
		if (!is_copied(c, changed_key(changes.keys + at)))
			continue;
		keys = mem_room(keys, n, &cap, sizeof *keys);
		keys[n++] = changes.keys + at;
	}
	if (n)
		qsort(keys, n, sizeof *keys, compare_changed);
	const int rc = changes.is_incomplete ? fail_busy(c)
					     : refresh_records(c, keys, n);

	free(keys);
	free(changes.keys);
	return rc;
}

/* Each step has its own read transaction: a long one would keep the writer from
 * reusing pages. */
static int copy_and_catch_up(struct compaction_copier *c)
{
	int rc;

	while (!c->is_at_end)
		if ((rc = may_continue(c)) ||
		    (rc = apply_changes(c, CHANGES_BYTES)) ||
		    (rc = begin_read(c)) || (rc = copy_step(c, DBI_RECORDS)))
			return rc;
	for (int i = 0; i < CATCH_UP_ROUNDS; i++) {
		const int64_t began_us = thread_now_us();

		if ((rc = apply_changes(c, 0)))
			return rc;
		if (thread_now_us() - began_us <= LAG_US ||
		    env_count_commits(&c->source->share) <= LAG_COMMITS)
			return 0;
	}
	return fail_busy(c);
}

/* With the write turn, so that the copy becomes equal to the source. */
static int switch_to_copy(struct compaction_copier *c)
{
	int rc;

	if ((rc = apply_changes(c, 0)) || (rc = begin_read(c)) ||
	    (rc = copy_step(c, DBI_META)) || (rc = check_count(c)))
		return rc;
	env_reserve(&c->copy, 0);
	return c->copy.is_short ? fail_full(c)
				: env_adopt_copy(c->source, &c->copy, c->e);
}

static int replace_file(struct compaction_copier *c)
{
	struct env_share *share = &c->source->share;

	env_claim_turn(share);
	env_set_recording(share, true);
	env_end_turn(share);
	int rc = copy_and_catch_up(c);

	env_claim_turn(share);
	const int64_t held_us = thread_now_us();

	if (!rc)
		rc = switch_to_copy(c);
	env_set_recording(share, false);
	env_end_turn(share);
	c->pause_us = thread_now_us() - held_us;
	return rc;
}

static int create_copy(struct compaction_copier *c)
{
	/* The reserves of the new file and of the old one. */
	c->needed_bytes += 2 * env_step_bytes(c->source);
	if (disk_lacks(file_of(c->handle->mdb), c->needed_bytes))
		return fail_full(c);
	env_remove_copy(c->source);
	return check_lmdb(c, env_open_copy(&c->copy, c->source, c->path, 0));
}

/* The replaced file, or else the unfinished copy. Freeing gigabytes at once
 * would delay every sync on the file system. */
static void discard_file(struct compaction_copier *c)
{
	const int fd = c->copy.mdb
			       ? fcntl(file_of(c->copy.mdb), F_DUPFD_CLOEXEC, 0)
			       : -1;
	struct stat st;

	env_close(&c->copy);
	env_remove_copy(c->source);
	if (fd < 0)
		return;
	while (!*c->is_canceled && !fstat(fd, &st) && st.st_nlink == 0 &&
	       st.st_size > SHRINK_REST_BYTES) {
		const int64_t began_us = thread_now_us();

		if (ftruncate(fd, st.st_size - SHRINK_BYTES) || fsync(fd))
			break;
		/* The device may discard the blocks after the sync. */
		poll(NULL, 0,
		     SHRINK_PAUSE_MS +
			     (int)((thread_now_us() - began_us) / 1000));
	}
	close(fd);
}

int compact_env(struct env *v, const _Atomic bool *is_canceled, struct err *e)
{
	const int64_t began_us = thread_now_us();
	char path[FILE_PATH_MAX];
	struct compaction_copier c = {
		.source = v, .path = path, .is_canceled = is_canceled, .e = e};
	int rc = file_path(path, v->path, ENV_COPY, e);

	if (rc)
		return rc;
	if (!(rc = open_source(&c)) && !(rc = create_copy(&c)))
		rc = replace_file(&c);
	close_source(&c);
	if (!rc)
		env_await_readers(&v->share, c.handle);
	discard_file(&c);
	if (!rc)
		log_event(LOG_INFO, "compacted",
			  "store=%s ms=%" PRId64 " pause_ms=%" PRId64,
			  LOG_Q(v->path), (thread_now_us() - began_us) / 1000,
			  c.pause_us / 1000);
	return rc;
}

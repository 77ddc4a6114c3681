#include "cluster/store/env.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/check.h"
#include "base/log.h"
#include "cluster/store/disk.h"
#include "cluster/store/env_file.h"
#include "cluster/store/file.h"

/* Full sync, no WRITEMAP: a stray pointer must not be able to write into the
 * database, and it was slower besides. NOTLS: a read transaction belongs to
 * its struct, not to a thread. */
#define ENV_FLAGS (MDB_NOTLS | MDB_NORDAHEAD)

/* Sanitizers keep most addresses for themselves, and shadow the rest. */
#if defined(__SANITIZE_THREAD__) || defined(__SANITIZE_ADDRESS__)
#define MAP_ROOM_BYTES ((size_t)4 << 30)
#else
#define MAP_ROOM_BYTES ((size_t)4 << 40)
#endif
enum { MAP_ROOM_SHARE = 8 };
/* LMDB's own, which is never empty. */
enum { TABLE_OF_TABLES = 1 };

int env_error(struct err *e, int rc, const char *what)
{
	int code = ERR_IO;
	if (rc == MDB_MAP_FULL || rc == ENOSPC || rc == EDQUOT)
		code = ERR_FULL;
	else if (rc == MDB_CORRUPTED || rc == MDB_PAGE_NOTFOUND ||
		 rc == MDB_INVALID || rc == MDB_PANIC)
		code = ERR_CORRUPT;
	else if (rc == MDB_VERSION_MISMATCH || rc == MDB_INCOMPATIBLE)
		code = ERR_FORMAT;
	else if (rc == EACCES || rc == EPERM || rc == EROFS)
		code = ERR_PERMISSION;
	else if (rc == ENOMEM)
		code = ERR_NOMEM;
	return err_set(e, code, "%s: %s", what, mdb_strerror(rc));
}

_Noreturn static void stop_process(const char *event, const char *text,
				   int code)
{
	log_event(LOG_ERROR, event, "reason=%s exit=%d", LOG_Q(text), code);
	_exit(code);
}

void env_stop(const char *event, const char *fmt, ...)
{
	char text[ERR_TEXT_MAX];
	va_list args;
	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	stop_process(event, text, EX_IOERR);
}

void env_stop_err(const char *event, const struct err *e)
{
	stop_process(event, e->text,
		     e->code == ERR_FULL ? EX_TEMPFAIL : EX_IOERR);
}

void env_stop_rc(const char *event, int rc, const char *what)
{
	if (rc == MDB_MAP_FULL)
		env_stop(event,
			 "%s: the quota is used up; raise it under `limits` in "
			 "the node file and restart",
			 what);
	if (rc != ENOSPC && rc != EDQUOT)
		env_stop(event, "%s: %s", what, mdb_strerror(rc));
	struct err e;
	err_set(&e, ERR_FULL,
		"%s: the disk is full, so the node stops; free some space and "
		"start it again",
		what);
	env_stop_err(event, &e);
}

MDB_txn *env_begin(struct env *v, const char *event)
{
	MDB_txn *txn;

	env_take_turn(&v->share);
	int rc = mdb_txn_begin(v->mdb, NULL, 0, &txn);
	if (rc)
		env_stop_rc(event, rc, "begin");
	return txn;
}

/* LMDB calls a write that got half of its room an I/O error. */
void env_commit(struct env *v, MDB_txn *txn, const char *event)
{
	int rc = mdb_txn_commit(txn), fd;

	if (rc == EIO && mdb_env_get_fd(v->mdb, &fd) == 0 &&
	    disk_lacks(fd, ENV_STEP_BYTES_MIN))
		rc = ENOSPC;
	if (rc)
		env_stop_rc(event, rc, "commit");
	env_end_turn(&v->share);
}

/* A power of two of which the process could map several. Under `ulimit -v`, and
 * where addresses have fewer bits, that is less than MAP_ROOM_BYTES. */
static size_t map_room_bytes(void)
{
	size_t bytes = MAP_ROOM_BYTES;

	for (; bytes > ENV_SLACK_BYTES; bytes /= 2) {
		void *at = mmap(NULL, bytes * MAP_ROOM_SHARE, PROT_NONE,
				MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1,
				0);
		if (at == MAP_FAILED)
			continue;
		munmap(at, bytes * MAP_ROOM_SHARE);
		break;
	}
	return bytes;
}

static size_t map_bytes(const struct env_config *cfg)
{
	if (!cfg->quota_bytes)
		return 0;
	size_t bytes =
		cfg->quota_bytes + cfg->quota_bytes / 4 + ENV_SLACK_BYTES;
	size_t room = cfg->may_grow ? map_room_bytes() : 0;
	return room > bytes ? room : bytes & ~(size_t)0xffff;
}

struct env_config env_config_over(const struct env_config *cfg,
				  const char *file)
{
	struct env_config over = *cfg;
	struct stat st;

	if (cfg->quota_bytes && stat(file, &st) == 0 &&
	    (size_t)st.st_size > cfg->quota_bytes)
		over.quota_bytes = (size_t)st.st_size;
	return over;
}

size_t env_quota_most(const struct env *v)
{
	size_t most = (v->map_bytes - ENV_SLACK_BYTES) / 5 * 4;

	return most > v->quota_bytes ? most : v->quota_bytes;
}

static int open_lmdb(MDB_env **out, size_t bytes, const char *path,
		     unsigned flags)
{
	MDB_env *mdb;
	int rc = mdb_env_create(&mdb);
	if (rc)
		return rc;
	rc = mdb_env_set_mapsize(mdb, bytes);
	if (!rc)
		rc = mdb_env_set_maxdbs(mdb, ENV_DBI_MAX);
	if (!rc)
		rc = mdb_env_set_maxreaders(mdb, ENV_READERS_MAX);
	if (!rc)
		rc = mdb_env_open(mdb, path, ENV_FLAGS | flags, 0600);
	if (rc)
		mdb_env_close(mdb);
	else
		*out = mdb;
	return rc;
}

static int mdb_start(MDB_env **out, size_t bytes, const char *path,
		     struct err *e)
{
	int rc = env_file_reserve_lock(path, "lock.mdb", e);
	if (rc)
		return rc;
	rc = open_lmdb(out, bytes, path, 0);
	return rc ? env_error(e, rc, path) : 0;
}

static int dbis_open(MDB_env *mdb, const struct env_config *cfg, MDB_dbi *dbi,
		     bool is_new, struct err *e)
{
	MDB_txn *txn;
	int rc = mdb_txn_begin(mdb, NULL, is_new ? 0 : MDB_RDONLY, &txn);
	if (rc)
		return env_error(e, rc, cfg->path);
	for (int i = 0; i < ENV_DBI_MAX && !rc; i++)
		rc = mdb_dbi_open(txn, cfg->dbi[i], is_new ? MDB_CREATE : 0,
				  &dbi[i]);
	if (rc == MDB_NOTFOUND)
		rc = MDB_INVALID;
	if (rc) {
		mdb_txn_abort(txn);
		return env_error(e, rc, cfg->path);
	}
	if (is_new && cfg->create(txn, dbi, e)) {
		mdb_txn_abort(txn);
		return err_wrap(e, cfg->path);
	}
	/* Committing a read transaction keeps the handles it opened. */
	rc = mdb_txn_commit(txn);
	return rc ? env_error(e, rc, cfg->path) : 0;
}

/* LMDB writes the first two pages of a file without a sync: a power cut could
 * leave half of them and a node that never starts again. So a new environment
 * is made under another name and gets its own when it is whole. */
static int env_create(const struct env_config *cfg, struct err *e)
{
	char tmp[FILE_PATH_MAX], data[FILE_PATH_MAX + 16];
	char parent[FILE_PATH_MAX];
	if (snprintf(tmp, sizeof(tmp), "%s.new", cfg->path) >= (int)sizeof(tmp))
		return err_set(e, ERR_LIMIT,
			       "path too long: %.100s...; shorten `data` in "
			       "the node file",
			       cfg->path);
	snprintf(data, sizeof(data), "%s/data.mdb", tmp);
	int rc = file_parent(parent, cfg->path, e);
	if (!rc)
		rc = file_remove_dir(tmp, e);
	if (rc)
		return rc;
	if (mkdir(tmp, 0700))
		return file_error(e, "create", tmp);
	MDB_env *mdb = NULL;
	MDB_dbi dbi[ENV_DBI_MAX];
	rc = mdb_start(&mdb, map_bytes(cfg), tmp, e);
	if (rc)
		return rc;
	rc = dbis_open(mdb, cfg, dbi, true, e);
	mdb_env_close(mdb);
	if (rc)
		return rc;
	if ((rc = file_sync(data, e)) || (rc = file_sync_dir(tmp, e)))
		return rc;
	if (rename(tmp, cfg->path))
		return file_error(e, "rename", tmp);
	return file_sync_dir(parent, e);
}

/* As in env_commit. */
static int blame_disk(int rc, const char *path, struct err *e)
{
	char parent[FILE_PATH_MAX];
	if ((rc != ERR_IO && rc != ERR_CORRUPT) ||
	    file_parent(parent, path, NULL))
		return rc;
	int fd = open(parent, O_PATH | O_CLOEXEC);
	if (fd < 0)
		return rc;
	bool is_full = disk_lacks(fd, ENV_STEP_BYTES_MIN);
	close(fd);
	errno = ENOSPC;
	return is_full ? file_error(e, "create", path) : rc;
}

static int measure_file(struct env *v, struct err *e)
{
	MDB_stat stat;
	mdb_filehandle_t fd;
	struct stat st;
	int rc = mdb_env_stat(v->mdb, &stat);
	if (!rc)
		rc = mdb_env_get_fd(v->mdb, &fd);
	if (!rc && fstat(fd, &st))
		rc = errno;
	if (rc)
		return env_error(e, rc, "data file");
	v->page_bytes = stat.ms_psize;
	v->reserved_bytes = (size_t)st.st_size / v->page_bytes * v->page_bytes;
	MDB_txn *txn;
	rc = mdb_txn_begin(v->mdb, NULL, MDB_RDONLY, &txn);
	if (rc)
		return env_error(e, rc, "data file");
	env_measure(v, txn);
	mdb_txn_abort(txn);
	return 0;
}

static size_t step_bytes(size_t quota)
{
	size_t step = quota / 8 & ~(size_t)0xffff;
	if (step > ENV_STEP_BYTES_MAX)
		return ENV_STEP_BYTES_MAX;
	return step < ENV_STEP_BYTES_MIN ? ENV_STEP_BYTES_MIN : step;
}

size_t env_step_bytes(const struct env *v)
{
	return step_bytes(v->quota_bytes);
}

/* LMDB does not say where its map is; anything that it lends lies within. */
static const uint8_t *any_lent_byte(struct env *v)
{
	MDB_cursor *cursor;
	MDB_txn *txn;
	MDB_val key = {0}, value = {0};

	if (mdb_txn_begin(v->mdb, NULL, MDB_RDONLY, &txn))
		return NULL;
	if (!mdb_cursor_open(txn, TABLE_OF_TABLES, &cursor)) {
		if (mdb_cursor_get(cursor, &key, &value, MDB_FIRST))
			value.mv_data = NULL;
		mdb_cursor_close(cursor);
	}
	mdb_txn_abort(txn);
	return value.mv_data;
}

/* Without the map's address nothing is let go. */
static void make_handle(struct env *v)
{
	struct env_handle *h = mem_zero(1, sizeof(*h));
	uintptr_t at = (uintptr_t)any_lent_byte(v);
	uintptr_t first, end;
	char line[FILE_PATH_MAX + 128];
	FILE *f = at ? fopen("/proc/self/maps", "re") : NULL;

	while (f && !h->map && fgets(line, sizeof(line), f)) {
		char *rest;

		first = strtoul(line, &rest, 16);
		end = *rest == '-' ? strtoul(rest + 1, NULL, 16) : 0;
		if (at < first || at >= end)
			continue;
		h->map = (void *)first;
		h->mapped_bytes = end - first;
	}
	if (f)
		fclose(f);
	h->mdb = v->mdb;
	v->share.handle = h;
}

static void init_env(struct env *v, size_t quota_bytes)
{
	*v = (struct env){.share = {.lock = PTHREAD_MUTEX_INITIALIZER,
				    .changed = PTHREAD_COND_INITIALIZER},
			  .quota_bytes = quota_bytes,
			  .step_bytes = step_bytes(quota_bytes)};
}

int env_open(struct env *v, const struct env_config *cfg, struct err *e)
{
	init_env(v, cfg->quota_bytes);
	snprintf(v->path, sizeof(v->path), "%s", cfg->path);
	memcpy(v->dbi_names, cfg->dbi, sizeof(cfg->dbi));
	env_remove_copy(v);
	struct err local = {0};
	if (!e)
		e = &local;
	char data[FILE_PATH_MAX];
	int rc = file_path(data, cfg->path, "data.mdb", e);
	if (!rc && !file_exists(data))
		rc = blame_disk(env_create(cfg, e), cfg->path, e);
	if (!rc) {
		const struct env_config over = env_config_over(cfg, data);
		v->map_bytes = map_bytes(&over);
		rc = mdb_start(&v->mdb, v->map_bytes, cfg->path, e);
	}
	if (!rc)
		rc = env_file_check_length(v->mdb, cfg->path, e);
	if (rc)
		goto fail;
	/* A process that was killed between a write and its sync leaves pages
	 * that can be read and are not on the disk. Nothing may be built on
	 * them before they are. */
	rc = mdb_env_sync(v->mdb, 1);
	if (rc) {
		rc = env_error(e, rc, cfg->path);
		goto fail;
	}
	/* Likewise the name of a file that a compaction has put in place. */
	if ((rc = file_sync_dir(cfg->path, e)))
		goto fail;
	int dead;
	mdb_reader_check(v->mdb, &dead);
	if ((rc = dbis_open(v->mdb, cfg, v->dbi, false, e)) ||
	    (rc = measure_file(v, e)))
		goto fail;
	make_handle(v);
	if (cfg->quota_bytes)
		env_reserve(v, 0);
	return 0;
fail:
	env_close(v);
	return rc;
}

void env_close(struct env *v)
{
	if (v->mdb)
		mdb_env_close(v->mdb);
	v->mdb = NULL;
	free(v->share.handle);
	v->share.handle = NULL;
}

int env_open_copy(struct env *copy, const struct env *v, const char *file,
		  size_t bytes_max)
{
	MDB_txn *txn;
	MDB_stat stat;

	init_env(copy, v->quota_bytes);
	copy->map_bytes =
		bytes_max ? (bytes_max + ENV_SLACK_BYTES) & ~(size_t)0xffff
			  : v->map_bytes;
	if (!bytes_max &&
	    env_file_reserve_lock(v->path, ENV_COPY_LOCK, NULL) == ERR_FULL)
		return ENOSPC;
	int rc = open_lmdb(&copy->mdb, copy->map_bytes, file,
			   MDB_NOSUBDIR | (bytes_max ? MDB_NOLOCK : 0));
	if (rc || (rc = mdb_env_stat(copy->mdb, &stat)) ||
	    (rc = mdb_txn_begin(copy->mdb, NULL, 0, &txn)))
		return rc;
	copy->page_bytes = stat.ms_psize;
	for (int i = 0; i < ENV_DBI_MAX && !rc; i++)
		rc = mdb_dbi_open(txn, v->dbi_names[i], MDB_CREATE,
				  &copy->dbi[i]);
	if (rc)
		mdb_txn_abort(txn);
	else if (!(rc = mdb_txn_commit(txn)))
		make_handle(copy);
	return rc;
}

static int rename_in(const char *dir, const char *from, const char *to,
		     struct err *e)
{
	char old[FILE_PATH_MAX], fresh[FILE_PATH_MAX];
	int rc;

	if ((rc = file_path(old, dir, from, e)) ||
	    (rc = file_path(fresh, dir, to, e)))
		return rc;
	return rename(old, fresh) ? file_error(e, "rename", old) : 0;
}

int env_adopt_copy(struct env *v, struct env *copy, struct err *e)
{
	struct err why = {0};
	int rc;

	CHECK(memcmp(v->dbi, copy->dbi, sizeof(v->dbi)) == 0);
	/* After a crash in between, LMDB initializes the lock file again. */
	if ((rc = rename_in(v->path, ENV_COPY_LOCK, "lock.mdb", e)) ||
	    (rc = rename_in(v->path, ENV_COPY, "data.mdb", e)))
		return rc;
	/* Nothing may be written while a crash could leave either file. */
	if (file_sync_dir(v->path, &why))
		env_stop_err("compaction_failed", &why);
	v->mdb = copy->mdb;
	v->page_bytes = copy->page_bytes;
	v->reserved_bytes = copy->reserved_bytes;
	copy->share.handle = env_replace_handle(&v->share, copy->share.handle);
	copy->mdb = copy->share.handle->mdb;
	return 0;
}

void env_remove_copy(const struct env *v)
{
	static const char *const names[] = {ENV_COPY, ENV_COPY_LOCK};
	char path[FILE_PATH_MAX];

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (!file_path(path, v->path, names[i], NULL) &&
		    file_exists(path))
			unlink(path);
}

void env_measure(struct env *v, MDB_txn *txn)
{
	v->used_bytes = env_used_bytes(v, txn);
}

size_t env_used_bytes(const struct env *v, MDB_txn *txn)
{
	/* 0 and 1 are LMDB's own: the free list and the list of databases. */
	MDB_dbi dbi[ENV_DBI_MAX + 2] = {0, 1, v->dbi[0], v->dbi[1]};
	size_t pages = 2, page_bytes = 0;
	for (int i = 0; i < ENV_DBI_MAX + 2; i++) {
		MDB_stat stat;
		if (mdb_stat(txn, dbi[i], &stat))
			continue;
		page_bytes = stat.ms_psize;
		pages += stat.ms_branch_pages + stat.ms_leaf_pages +
			 stat.ms_overflow_pages;
	}
	return pages * page_bytes;
}

static void reserve_step(struct env *v, int64_t now_us)
{
	MDB_envinfo info;
	mdb_filehandle_t fd;
	CHECK(mdb_env_info(v->mdb, &info) == 0);
	CHECK(mdb_env_get_fd(v->mdb, &fd) == 0);
	v->step_bytes = step_bytes(v->quota_bytes);
	size_t end = (info.me_last_pgno + 1) * v->page_bytes;
	if (v->reserved_bytes < end)
		v->reserved_bytes = end;
	if (v->reserved_bytes - end >= v->step_bytes ||
	    v->reserved_bytes >= v->map_bytes) {
		v->is_short = false;
		return;
	}
	if (v->is_short && now_us < v->retry_us)
		return;
	size_t step = v->step_bytes;
	if (step > v->map_bytes - v->reserved_bytes)
		step = v->map_bytes - v->reserved_bytes;
	int rc = disk_reserve(fd, v->reserved_bytes, step);
	/* Without fallocate: at least look whether there is room. */
	if (rc == EOPNOTSUPP)
		rc = disk_lacks(fd, 2 * step) ? ENOSPC : 0;
	else if (!rc)
		v->reserved_bytes += step;
	if (rc && !v->is_short)
		log_event(LOG_WARN, "disk_reserve_failed",
			  "bytes=%zu reason=%s next=\"free some space on the "
			  "disk of the data directory before the store fills "
			  "up\"",
			  step, LOG_Q(strerror(rc)));
	v->is_short = rc != 0;
	v->retry_us = now_us + ENV_RETRY_US;
}

void env_reserve(struct env *v, int64_t now_us)
{
	env_take_turn(&v->share);
	reserve_step(v, now_us);
	env_end_turn(&v->share);
}

/* The map is of the file and never written to, so nothing is in it that is not
 * there. */
void env_let_go(struct env *v)
{
	struct env_handle *h = env_acquire(&v->share);

	if (h->map)
		(void)madvise(h->map, h->mapped_bytes, MADV_DONTNEED);
	env_release(&v->share, h);
}

void env_prefetch(MDB_val value)
{
	/* The kernel cuts a longer request down to the device's read-ahead. */
	enum { STEP_BYTES = 128 << 10 };
	const size_t page = (size_t)getpagesize();
	const size_t offset = (uintptr_t)value.mv_data % page;
	const size_t len = offset + value.mv_size;

	for (size_t at = 0; len > 2 * page && at < len; at += STEP_BYTES)
		(void)madvise((char *)value.mv_data - offset + at,
			      len - at < STEP_BYTES ? len - at : STEP_BYTES,
			      MADV_WILLNEED);
}

bool env_exceeds(const struct env *v, size_t used_bytes)
{
	return used_bytes >= v->quota_bytes / 100 * ENV_FULL_PERCENT;
}

bool env_is_full(const struct env *v)
{
	return v->is_short || env_exceeds(v, v->used_bytes);
}

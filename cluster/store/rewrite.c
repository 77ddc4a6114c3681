#include "cluster/store/rewrite.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "base/advice.h"
#include "base/check.h"
#include "base/log.h"
#include "base/thread.h"
#include "cluster/store/disk.h"
#include "cluster/store/env_keys.h"
#include "cluster/store/file.h"

enum {
	COMMIT_BYTES = 8 << 20, /* what LMDB holds in memory meanwhile */
	PROGRESS_US = 2000000,
	ARENA_BYTES = 512 << 10
};

static const char ASKED[] = "rewrite";

struct side {
	MDB_env *mdb;
	struct rewrite_table table;
};

struct copy {
	const struct store_rewrite *r;
	const char *path;
	struct side src, dst;
	size_t n_done, n_all, bytes; /* the last: since the last commit */
	int64_t progress_us;
};

static int open_side(struct side *s, const struct env_config *env,
		     const char *path, bool is_new)
{
	unsigned flags = MDB_NOSUBDIR | MDB_NOLOCK | MDB_NOTLS;
	unsigned create = is_new ? MDB_CREATE : 0;
	size_t map_bytes =
		(env->quota_bytes + ENV_SLACK_BYTES) & ~(size_t)0xffff;
	int rc;

	if ((rc = mdb_env_create(&s->mdb)) ||
	    (rc = mdb_env_set_maxdbs(s->mdb, ENV_DBI_MAX)) ||
	    (rc = mdb_env_set_mapsize(s->mdb,
				      map_bytes + env->quota_bytes / 8)) ||
	    (rc = mdb_env_open(s->mdb, path,
			       flags | (is_new ? MDB_NOMETASYNC : MDB_RDONLY),
			       0600)) ||
	    (rc = mdb_txn_begin(s->mdb, NULL, is_new ? 0 : MDB_RDONLY,
				&s->table.txn)) ||
	    (rc = mdb_dbi_open(s->table.txn, env->dbi[0], create,
			       &s->table.records)))
		return rc;
	return mdb_dbi_open(s->table.txn, env->dbi[1], create, &s->table.meta);
}

static void close_side(struct side *s)
{
	if (s->table.txn)
		mdb_txn_abort(s->table.txn);
	if (s->mdb)
		mdb_env_close(s->mdb);
}

/* LMDB calls a write that got half of its room an I/O error. */
static int fail_write(const struct copy *c, int rc, struct err *e)
{
	int fd;

	if (rc == MDB_MAP_FULL)
		return err_set(
			e, ERR_LIMIT,
			"%s would exceed its quota when rewritten; "
			"raise limits.log or limits.state in the node file and start the node again",
			c->path);
	if (rc == ENOSPC || rc == EDQUOT ||
	    (rc == EIO && !mdb_env_get_fd(c->src.mdb, &fd) &&
	     disk_lacks(fd, ENV_STEP_BYTES_MIN)))
		return err_set(
			e, ERR_FULL,
			"%s must be rewritten, but the disk has no room for a second copy; "
			"free as much space as the file takes and start the node again",
			c->path);
	return env_error(e, rc, c->path);
}

static int commit_part(struct copy *c)
{
	int rc = mdb_txn_commit(c->dst.table.txn);

	c->dst.table.txn = NULL;
	c->bytes = 0;
	if (thread_now_us() >= c->progress_us) {
		c->progress_us = thread_now_us() + PROGRESS_US;
		log_event(LOG_INFO, "rewriting", "file=%s percent=%zu",
			  LOG_Q(c->path), c->n_done * 100 / (c->n_all + 1));
		if (c->r->alive)
			c->r->alive();
	}
	return rc ? rc : mdb_txn_begin(c->dst.mdb, NULL, 0, &c->dst.table.txn);
}

static int copy_record(struct copy *c, MDB_val key, MDB_val value,
		       struct arena *arena, struct err *e)
{
	struct bytes b = {value.mv_data, value.mv_size};
	int rc = c->r->kind->convert(
		c->r, (struct bytes){key.mv_data, key.mv_size}, &b, arena, e);

	if (rc)
		return e ? err_wrap(e, c->path) : rc;
	value.mv_size = b.len;
	rc = mdb_put(c->dst.table.txn, c->dst.table.records, &key, &value,
		     MDB_APPEND | MDB_RESERVE);
	if (rc)
		return fail_write(c, rc, e);
	memcpy(value.mv_data, b.data, b.len);
	c->n_done++;
	c->bytes += key.mv_size + b.len;
	if (c->bytes >= COMMIT_BYTES && (rc = commit_part(c)))
		return fail_write(c, rc, e);
	return 0;
}

static int copy_records(struct copy *c, struct err *e)
{
	MDB_cursor *cursor;
	MDB_stat stat;
	MDB_val key, value;
	struct arena arena;
	int rc = 0, end = 0;

	CHECK(!mdb_stat(c->src.table.txn, c->src.table.records, &stat));
	CHECK(!mdb_cursor_open(c->src.table.txn, c->src.table.records,
			       &cursor));
	c->n_all = stat.ms_entries;
	arena_init(&arena, ARENA_BYTES);
	while (!rc && !(end = mdb_cursor_get(cursor, &key, &value, MDB_NEXT))) {
		rc = copy_record(c, key, value, &arena, e);
		arena_clear(&arena);
	}
	arena_free(&arena);
	mdb_cursor_close(cursor);
	if (!rc && end != MDB_NOTFOUND)
		return env_error(e, end, c->path);
	if (!rc && c->n_done != c->n_all)
		return err_set(e, ERR_CORRUPT,
			       "%s has only %zu of %zu records" ADVICE_REBUILD,
			       c->path, c->n_done, c->n_all);
	return rc;
}

static int copy_all(struct copy *c, const char *fresh, struct err *e)
{
	const struct store_rewrite *r = c->r;
	const struct env_config env = env_config_over(&r->env, c->path);
	int rc = open_side(&c->src, &env, c->path, false);

	if (rc)
		return env_error(e, rc, c->path);
	if ((rc = open_side(&c->dst, &env, fresh, true)) ||
	    (r->id && (rc = env_keys_put(c->dst.table.txn, c->dst.table.meta,
					 &(struct key_ids){1, {r->id}}))))
		return fail_write(c, rc, e);
	if ((rc = copy_records(c, e)) ||
	    (rc = r->kind->finish(r, &c->src.table, &c->dst.table, e)))
		return rc;
	rc = commit_part(c);
	return rc ? fail_write(c, rc, e) : 0;
}

int rewrite_file(const struct store_rewrite *r, const char *path, struct err *e)
{
	char fresh[FILE_PATH_MAX + 8], dir[FILE_PATH_MAX];
	int64_t began_us = thread_now_us();
	struct copy c = {
		.r = r, .path = path, .progress_us = began_us + PROGRESS_US};
	int rc = file_parent(dir, path, e);

	if (rc)
		return rc;
	snprintf(fresh, sizeof(fresh), "%s.new", path);
	unlink(fresh);
	log_event(LOG_INFO, "rewrite_began", "file=%s encrypted=%s",
		  LOG_Q(path), r->id ? "yes" : "no");
	rc = copy_all(&c, fresh, e);
	close_side(&c.dst);
	close_side(&c.src);
	if (!rc)
		rc = file_sync(fresh, e);
	if (!rc && rename(fresh, path))
		rc = file_error(e, "rename", fresh);
	if (rc) {
		unlink(fresh);
		return rc;
	}
	log_event(LOG_INFO, "rewritten", "file=%s records=%zu ms=%" PRId64,
		  LOG_Q(path), c.n_done, (thread_now_us() - began_us) / 1000);
	return file_sync_dir(dir, e);
}

static bool is_other_form(const struct store_rewrite *r)
{
	return r->was_sealed != (r->id != 0);
}

static int remove_file(const char *dir, const char *name, struct err *e)
{
	char path[FILE_PATH_MAX];
	int rc = file_path(path, dir, name, e);

	if (!rc && unlink(path) && errno != ENOENT)
		return file_error(e, "remove", path);
	return rc;
}

bool rewrite_is_due(const struct store_rewrite *r)
{
	char path[FILE_PATH_MAX];

	if (!file_path(path, r->env.path, "data.mdb.new", NULL) &&
	    file_exists(path))
		unlink(path);
	return is_other_form(r) ||
	       (!file_path(path, r->env.path, ASKED, NULL) &&
		file_exists(path));
}

int rewrite_env(const struct store_rewrite *r, struct err *e)
{
	char path[FILE_PATH_MAX];
	struct err why = {0};

	/* The table of readers counts the commits of the old file, and another
	 * process may keep it alive. */
	if (!file_path(path, r->env.path, "data.mdb", &why) &&
	    !remove_file(r->env.path, "lock.mdb", &why) &&
	    !rewrite_file(r, path, &why))
		return remove_file(r->env.path, ASKED, e);
	if (is_other_form(r) || (why.code != ERR_FULL && why.code != ERR_LIMIT))
		return err_copy(e, &why);
	log_event(
		LOG_WARN, "rewrite_put_off",
		"why=%s next=\"the store's file was not rewritten and stays in use; "
		"make room, and the next start tries again\"",
		LOG_Q(why.text));
	return 0;
}

int rewrite_ask(const char *dir, struct err *e)
{
	return file_replace(dir, ASKED, (struct bytes){0}, e);
}

/* One LMDB environment on disk: made atomically, full sync, space reserved
 * ahead of need.
 *
 * The map is a quarter and 64 MiB larger than the quota: a record of many pages
 * needs neighbouring free pages, and what was accepted before the quota was
 * seen to be full must still fit. Disk space is allocated (fallocate) a step
 * ahead of the used pages, so that a full disk shows as env_is_full() while
 * there is still room for many commits, not as an error inside one.
 *
 * LMDB moves its map to make it larger, which no reader survives. So where the
 * quota may grow the map is far larger from the start: that takes addresses,
 * and neither memory nor disk.
 *
 * Owned by the one thread that writes; used by the rooms of the store only. */
#ifndef CLUSTER_STORE_ENV_H
#define CLUSTER_STORE_ENV_H

#include <lmdb.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "cluster/store/env_share.h"
#include "cluster/store/file.h"

/* Readers at a time: more than LIMIT_TASKS of proto/limits.h, each of which has
 * a thread that reads. */
enum { ENV_DBI_MAX = 2, ENV_READERS_MAX = 2048 };
/* Fill of the quota at which env_is_full() says so; see log.h. */
enum { ENV_FULL_PERCENT = 90 };
#define ENV_SLACK_BYTES ((size_t)64 << 20)
/* Reserved ahead at the most; small environments reserve an eighth. */
#define ENV_STEP_BYTES_MAX ((size_t)64 << 20)
#define ENV_STEP_BYTES_MIN ((size_t)1 << 20)

/* A reserve that could not be made is tried again after this time: by the next
 * commit, or by the writer while nothing comes in. */
#define ENV_RETRY_US ((int64_t)1000000)

/* The file that a compaction writes, and LMDB's name for its lock file. */
#define ENV_COPY "compact.mdb"
#define ENV_COPY_LOCK ENV_COPY "-lock"

struct env_config {
	const char *path;   /* directory */
	size_t quota_bytes; /* 0: as it was made, and nothing is reserved */
	bool may_grow;      /* the quota, while it is open */
	const char *dbi[ENV_DBI_MAX];
	/* Writes the first records of a new environment. */
	int (*create)(MDB_txn *txn, const MDB_dbi *dbi, struct err *e);
};

struct env {
	struct env_share share;
	MDB_env *mdb; /* with the write turn; readers call env_acquire */
	char path[FILE_PATH_MAX];
	const char *dbi_names[ENV_DBI_MAX];
	MDB_dbi dbi[ENV_DBI_MAX];
	size_t page_bytes, map_bytes;
	_Atomic size_t quota_bytes; /* the owner of the store may set it */
	size_t used_bytes;          /* pages that hold something; env_measure */
	size_t reserved_bytes;      /* on the disk; with the write turn */
	size_t step_bytes;
	int64_t retry_us; /* when to ask a full disk again */
	bool is_short;    /* the disk had no room for the next step */
};

/* Open, or make it. What it shows afterwards is durable. */
int env_open(struct env *v, const struct env_config *cfg, struct err *e);
/* NULL handle is allowed. */
void env_close(struct env *v);
/* Count the used pages as txn sees them. */
void env_measure(struct env *v, MDB_txn *txn);
/* Their bytes, for any thread. */
size_t env_used_bytes(const struct env *v, MDB_txn *txn);
/* Takes the write turn and begins a transaction, or stops with this event. */
MDB_txn *env_begin(struct env *v, const char *event);
/* Commit and end the turn, or stop with this event. */
void env_commit(struct env *v, MDB_txn *txn, const char *event);
/* Reserve the next step when it is time. Between transactions. */
void env_reserve(struct env *v, int64_t now_us);
/* The size of that step. Any thread. */
size_t env_step_bytes(const struct env *v);
/* cfg, for the size of a map over that file: under a quota that was raised
 * while it was open, it may have outgrown the one that its opener knows. */
struct env_config env_config_over(const struct env_config *cfg,
				  const char *file);
/* The highest quota that the map has room for. */
size_t env_quota_most(const struct env *v);
/* Is that much beyond ENV_FULL_PERCENT of the quota? Any thread. */
bool env_exceeds(const struct env *v, size_t used_bytes);
bool env_is_full(const struct env *v);
/* Starts reading a large value from disk. The map has no read-ahead, so it
 * would otherwise be read with one page fault for each page. */
void env_prefetch(MDB_val value);
/* Unmap what of the file was read; the page cache keeps it. Any thread, while
 * it is open; readers and the writer go on. */
void env_let_go(struct env *v);

/* -- for compact.c --------------------------------------------------------- */
/* Creates a file with the tables of v, and returns LMDB's result; close the
 * copy in any case. With bytes_max it is for one thread and has no lock file.
 * With 0 it is ENV_COPY, and can take the place of v. */
int env_open_copy(struct env *copy, const struct env *v, const char *file,
		  size_t bytes_max);
/* With the write turn: the copy's file becomes that of v, durably. `copy` gets
 * the old one, which may still have readers. On failure v keeps its file. */
int env_adopt_copy(struct env *v, struct env *copy, struct err *e);
void env_remove_copy(const struct env *v);

/* rc of LMDB as an error of ours; "what: text". */
int env_error(struct err *e, int rc, const char *what);
/* The disk cannot be trusted or is full beyond all warnings: memory and disk
 * must never disagree, so the process ends, and says why. EX_IOERR, or
 * EX_TEMPFAIL for a disk without room: a start may follow without a look. */
__attribute__((noreturn, format(printf, 2, 3))) void
env_stop(const char *event, const char *fmt, ...);
__attribute__((noreturn)) void env_stop_err(const char *event,
					    const struct err *e);
__attribute__((noreturn)) void env_stop_rc(const char *event, int rc,
					   const char *what);

#endif

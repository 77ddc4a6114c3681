#include "connectors/sqlite/db.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/advice.h"
#include "base/check.h"
#include "connectors/sqlite/sql.h"
#include "proto/definition.pb-c.h"

enum {
	BUSY_STEP_MS = 10,
	PROGRESS_OPS = 10000,
	/* A call that is at work for so long is worth interrupting. */
	LONG_MS = 500,
	/* Others' transactions are waited for: so long; in a file where
	 * somebody always is in one, so long. */
	GATE_MS = 1000,
	CROWDED_MS = 50,
	GATE_STEP_US = 200,
	/* For who waited to wake up, and to go on behind the schema. */
	BACK_MS = 50,
	BACK_MOST_MS = 5000,
	/* As SQLite has it, which would do it while others wait. */
	WAL_PAGES = 1000,
};

/* Another process holds a lock: look again soon, and more seldom later. */
static int on_busy(void *ctx, int n_calls)
{
	struct db *db = ctx;
	int ms = n_calls < BUSY_STEP_MS ? n_calls + 1 : BUSY_STEP_MS;
	struct pollfd p = {.fd = db->wake_fd, .events = POLLIN};

	if (atomic_load(&db->is_interrupted) ||
	    connector_now_us() >= db->busy_end_us)
		return 0;
	/* Nobody shall wait behind us while we wait ourselves. */
	if (db->gate.is_shut)
		return 0;
	(void)poll(&p, 1, ms);
	return 1;
}

/* This runs during long statements, and also before one is compiled, because
 * SQLite reports no progress for that or for a short statement. */
static void open_late_gate(struct db *db)
{
	if (sqlite_gate_is_late(&db->gate))
		sqlite_gate_give(&db->gate);
}

static int on_progress(void *ctx)
{
	struct db *db = ctx;

	open_late_gate(db);
	return atomic_load(&db->is_interrupted) &&
	       connector_now_us() > db->long_us;
}

void sqlite_db_call(struct db *db, int busy_ms)
{
	if (busy_ms <= 0 || busy_ms > db->options.busy_ms)
		busy_ms = db->options.busy_ms;
	db->busy_end_us = connector_now_us() + (int64_t)busy_ms * 1000;
	db->long_us = connector_now_us() + (int64_t)LONG_MS * 1000;
}

static int on_commit(void *ctx, sqlite3 *conn, const char *name, int n_pages)
{
	struct db *db = ctx;

	db->n_wal = n_pages;
	return SQLITE_OK;
}

static int set_wal(struct db *db, struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	int rc = sqlite_db_prepare(db, "PRAGMA journal_mode=WAL", &stmt, e);

	if (rc)
		return rc;
	rc = sqlite_db_step(db, stmt, e);
	if (rc == 1) {
		const char *text = (const char *)sqlite3_column_text(stmt, 0);

		rc = text && strcmp(text, "wal") == 0
			     ? 0
			     : err_set(e, ERR_PERMISSION,
				       "%s: could not switch to WAL mode; the "
				       "file must be writable and on a local "
				       "disk",
				       db->options.path);
	}
	sqlite3_finalize(stmt);
	return rc;
}

static int set_up_connection(struct db *db, enum db_mode mode, struct err *e)
{
	static const char common[] = "PRAGMA cell_size_check=ON;"
				     "PRAGMA temp_store=MEMORY";

	if (sqlite3_busy_handler(db->conn, on_busy, db) != SQLITE_OK)
		return err_set(e, ERR_SYSTEM,
			       "could not install the busy handler" ADVICE_BUG);
	sqlite3_progress_handler(db->conn, PROGRESS_OPS, on_progress, db);
	(void)sqlite3_extended_result_codes(db->conn, 1);
	int rc = sqlite_db_exec(db, common, e);
	if (rc || mode == DB_LOOK)
		return rc;
	sqlite_gate_init(&db->gate, db->conn);
	if (mode == DB_WRITE)
		rc = set_wal(db, e);
	int64_t unused;
	if (rc == 0)
		rc = sqlite_db_number(db, "SELECT 1 FROM sqlite_schema", 0,
				      &unused, e);
	(void)sqlite3_wal_hook(db->conn, on_commit, db);
	return rc;
}

static int identify_file(const struct db *db, uint64_t *device, uint64_t *inode,
			 struct err *e)
{
	struct stat st;

	if (stat(db->options.path, &st))
		return err_set(e, ERR_NETWORK, "%s: %s", db->options.path,
			       strerror(errno));
	*device = st.st_dev;
	*inode = st.st_ino;
	return 0;
}

int sqlite_db_check(struct db *db, struct err *e)
{
	uint64_t device = 0, inode = 0;
	int rc = identify_file(db, &device, &inode, e);

	if (rc == 0 && (device != db->device || inode != db->inode))
		rc = err_set(e, ERR_NETWORK,
			     "%s: the file was replaced by another file; Synod "
			     "continues with the new file, so act only if the "
			     "replacement was unintended",
			     db->options.path);
	return rc;
}

/* Else each connection takes twenty pages at once, whatever it reads. Refused,
 * and no harm, in a process that has used SQLite before. */
static void take_pages_singly(void)
{
	(void)sqlite3_config(SQLITE_CONFIG_PAGECACHE, NULL, 0, 0);
}

int sqlite_db_open(struct db *db, const struct connector_target *t,
		   enum db_mode mode, struct err *e)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, take_pages_singly);
	*db = (struct db){.wake_fd = -1, .is_site = t->connection->list[0]};
	int rc = sqlite_options_read(&db->options, t, e);
	if (rc)
		return rc;
	db->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (db->wake_fd < 0)
		return err_set(e, ERR_SYSTEM,
			       "eventfd: %s; check the limit on open files "
			       "(LimitNOFILE)",
			       strerror(errno));
	sqlite_db_call(db, 0);
	/* Looked at before and behind, so that it is the one that is open. */
	rc = identify_file(db, &db->device, &db->inode, e);
	if (rc)
		goto fail;
	int flags = SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_READWRITE;
	int code = sqlite3_open_v2(db->options.path, &db->conn, flags, NULL);
	if (code != SQLITE_OK) {
		rc = sqlite_db_error(db, code, e);
		goto fail;
	}
	/* A hundred of them shall not each keep a store of small blocks. */
	if (db->is_site)
		(void)sqlite3_db_config(db->conn, SQLITE_DBCONFIG_LOOKASIDE,
					NULL, 0, 0);
	db->file = sqlite3_db_filename(db->conn, "main");
	rc = set_up_connection(db, mode, e);
	if (rc == 0)
		rc = sqlite_db_check(db, e);
	if (rc)
		goto fail;
	return 0;
fail:
	sqlite_db_close(db);
	return err_wrap(e, "sqlite");
}

void sqlite_db_close(struct db *db)
{
	sqlite_gate_give(&db->gate);
	if (db->conn)
		CHECK(sqlite3_close(db->conn) == SQLITE_OK);
	db->conn = NULL;
	if (db->wake_fd >= 0)
		close(db->wake_fd);
	db->wake_fd = -1;
}

void sqlite_db_interrupt(struct db *db)
{
	uint64_t one = 1;

	atomic_store(&db->is_interrupted, true);
	/* A full counter has woken whoever waits already. */
	ssize_t n = write(db->wake_fd, &one, sizeof(one));
	(void)n;
}

bool sqlite_db_take_interrupt(struct db *db)
{
	uint64_t count = 0;

	if (!atomic_exchange(&db->is_interrupted, false))
		return false;
	ssize_t n = read(db->wake_fd, &count, sizeof(count));
	(void)n;
	return true;
}

static int class_of(int rc)
{
	switch (rc & 0xff) {
	case SQLITE_BUSY:
	case SQLITE_LOCKED:
	case SQLITE_PROTOCOL:
		return ERR_BUSY;
	case SQLITE_PERM:
	case SQLITE_READONLY:
	case SQLITE_AUTH:
		return ERR_PERMISSION;
	case SQLITE_CANTOPEN:
		return ERR_NETWORK;
	case SQLITE_CORRUPT:
	case SQLITE_NOTADB:
	case SQLITE_FORMAT:
		return ERR_CORRUPT;
	case SQLITE_FULL:
		return ERR_FULL;
	case SQLITE_NOMEM:
		return ERR_NOMEM;
	case SQLITE_CONSTRAINT:
	case SQLITE_MISMATCH:
	case SQLITE_TOOBIG:
		return ERR_DATA;
	case SQLITE_ERROR: /* no such table, no such column */
	case SQLITE_SCHEMA:
		return ERR_SCHEMA;
	default:
		return ERR_IO;
	}
}

int sqlite_db_error(struct db *db, int rc, struct err *e)
{
	const char *text =
		db->conn ? sqlite3_errmsg(db->conn) : sqlite3_errstr(rc);
	bool is_wait =
		(rc & 0xff) == SQLITE_INTERRUPT || (rc & 0xff) == SQLITE_BUSY;

	if (is_wait && sqlite_db_take_interrupt(db))
		return err_set(e, ERR_CLOSED, "interrupted");
	/* It was waited for. */
	if (rc == SQLITE_BUSY)
		return err_set(
			e, ERR_BUSY,
			"%s is locked by another process; Synod retries, but "
			"if this persists, end that process's transaction or "
			"remove its locking_mode EXCLUSIVE",
			db->options.path);
	if ((rc & 0xff) == SQLITE_CANTOPEN)
		return err_set(e, ERR_NETWORK, "%s: %s", db->options.path,
			       text);
	if (strstr(text, "malformed database schema"))
		return err_set(e, class_of(rc),
			       "%s; the file may have been written by a newer "
			       "SQLite than this node's %s",
			       text, sqlite3_libversion());
	return err_set(e, class_of(rc), "%s (sqlite %d)", text, rc);
}

static int run_sql(struct db *db, const char *sql, struct err *e)
{
	int rc = sqlite3_exec(db->conn, sql, NULL, NULL, NULL);

	return rc == SQLITE_OK ? 0 : sqlite_db_error(db, rc, e);
}

int sqlite_db_exec(struct db *db, const char *sql, struct err *e)
{
	open_late_gate(db);
	return run_sql(db, sql, e);
}

int sqlite_db_prepare(struct db *db, const char *sql, sqlite3_stmt **out,
		      struct err *e)
{
	open_late_gate(db);
	int rc = sqlite3_prepare_v3(db->conn, sql, -1,
				    SQLITE_PREPARE_PERSISTENT, out, NULL);

	return rc == SQLITE_OK ? 0 : sqlite_db_error(db, rc, e);
}

int sqlite_db_prepare_with(struct db *db, const char *sql, const char *text,
			   sqlite3_stmt **out, struct err *e)
{
	int rc = sqlite_db_prepare(db, sql, out, e);

	if (rc == 0)
		(void)sqlite3_bind_text(*out, 1, text, -1, SQLITE_TRANSIENT);
	return rc;
}

int sqlite_db_step(struct db *db, sqlite3_stmt *stmt, struct err *e)
{
	int rc = sqlite3_step(stmt);

	if (rc == SQLITE_ROW)
		return 1;
	if (rc == SQLITE_DONE) {
		(void)sqlite3_reset(stmt);
		return 0;
	}
	int code = sqlite_db_error(db, rc, e);
	(void)sqlite3_reset(stmt);
	return code;
}

int sqlite_db_number(struct db *db, const char *sql, int64_t absent,
		     int64_t *out, struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	int rc = sqlite_db_prepare(db, sql, &stmt, e);

	if (rc)
		return rc;
	rc = sqlite_db_step(db, stmt, e);
	if (rc >= 0) {
		*out = rc ? sqlite3_column_int64(stmt, 0) : absent;
		rc = 0;
	}
	sqlite3_finalize(stmt);
	return rc;
}

static int await_gate(struct db *db, struct err *e)
{
	int64_t end_us =
		connector_now_us() +
		(int64_t)(db->is_crowded ? CROWDED_MS : GATE_MS) * 1000;
	const struct timespec step = {.tv_nsec = GATE_STEP_US * 1000L};

	while (!sqlite_gate_take(&db->gate)) {
		if (sqlite_db_take_interrupt(db))
			return err_set(e, ERR_CLOSED, "interrupted");
		if (connector_now_us() > db->busy_end_us)
			return err_set(
				e, ERR_BUSY,
				"%s: another transaction is in progress; if "
				"this persists, raise busy_timeout_ms",
				db->options.path);
		db->is_crowded = connector_now_us() > end_us;
		if (db->is_crowded)
			return 0;
		nanosleep(&step, NULL);
	}
	db->is_crowded = false;
	return 0;
}

int sqlite_db_begin(struct db *db, struct err *e)
{
	int rc = await_gate(db, e);

	if (rc == 0)
		rc = run_sql(db, "BEGIN IMMEDIATE", e);
	if (rc)
		sqlite_gate_give(&db->gate);
	return rc;
}

int sqlite_db_commit(struct db *db, struct err *e)
{
	int rc = run_sql(db, "COMMIT", e);

	if (rc)
		return rc;
	sqlite_gate_give(&db->gate);
	if (db->n_wal >= WAL_PAGES)
		(void)sqlite3_wal_checkpoint_v2(db->conn, "main",
						SQLITE_CHECKPOINT_PASSIVE, NULL,
						NULL);
	return 0;
}

void sqlite_db_stand_back(struct db *db)
{
	int64_t end_us = connector_now_us() + (int64_t)BACK_MOST_MS * 1000;

	do
		(void)poll(NULL, 0, BACK_MS);
	while (!sqlite_gate_take(&db->gate) && connector_now_us() < end_us);
	sqlite_gate_give(&db->gate);
	(void)poll(NULL, 0, BACK_MS);
	db->is_crowded = false;
}

void sqlite_db_let_in(struct db *db)
{
	sqlite_gate_give(&db->gate);
}

void sqlite_db_rollback(struct db *db)
{
	if (db->conn && !sqlite3_get_autocommit(db->conn))
		(void)sqlite3_exec(db->conn, "ROLLBACK", NULL, NULL, NULL);
	sqlite_gate_give(&db->gate);
}

void sqlite_db_rest(struct db *db)
{
	if (db->conn && db->is_site)
		(void)sqlite3_db_release_memory(db->conn);
}

static int sync_path(const char *path, struct err *e)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0 && errno == ENOENT)
		return 0;
	if (fd < 0)
		return err_set(e, ERR_IO, "%s: %s", path, strerror(errno));
	int rc = fdatasync(fd)
			 ? err_set(e, ERR_IO,
				   "%s: fdatasync failed: %s; check the disk",
				   path, strerror(errno))
			 : 0;
	close(fd);
	return rc;
}

/* Closing a descriptor of the database itself would drop SQLite's locks on it;
 * nobody locks the -wal file. A rollback journal is committed by its removal.
 */
int sqlite_db_sync(struct db *db, struct err *e)
{
	const struct gate *g = &db->gate;
	char folder[PATH_MAX];

	if (g->is_wal || !g->file)
		return sync_path(sqlite3_filename_wal(db->file), e);
	if (g->real->xSync(g->file, SQLITE_SYNC_NORMAL) != SQLITE_OK)
		return err_set(e, ERR_IO, "%s: fsync failed; check the disk",
			       db->file);
	(void)snprintf(folder, sizeof folder, "%s", db->file);
	int rc = sync_path(sqlite3_filename_journal(db->file), e);
	return rc ? rc : sync_path(dirname(folder), e);
}

int sqlite_db_execf(struct db *db, struct err *e, const char *fmt, ...)
{
	struct sql sql = {0};
	va_list args;

	va_start(args, fmt);
	sql_format(&sql, &sqlite_sql_dialect, fmt, args);
	va_end(args);
	int rc = sqlite_db_exec(db, sql.text, e);
	sql_free(&sql);
	return rc;
}

int sqlite_db_numberf(struct db *db, int64_t *out, struct err *e,
		      const char *fmt, ...)
{
	struct sql sql = {0};
	va_list args;

	va_start(args, fmt);
	sql_format(&sql, &sqlite_sql_dialect, fmt, args);
	va_end(args);
	int rc = sqlite_db_number(db, sql.text, 0, out, e);
	sql_free(&sql);
	return rc;
}

/* One connection to a SQLite file, with our deadlines and our errors.
 *
 * Waits for another process's write at most as long as the options say, in
 * small steps, so that sqlite_db_interrupt ends them soon. An interrupt counts
 * for the call under way, or else for the next one, and is used up by the
 * ERR_CLOSED that it causes. Short work is finished all the same: a task that
 * is woken often still gets on.
 *
 * Queries call pragma functions as temp.pragma_NAME. SQLite finds them in any
 * schema, and a user's table of that name would hide them in main.
 *
 * Owned by one thread; only sqlite_db_interrupt may be called by others. */
#ifndef CONNECTORS_SQLITE_DB_H
#define CONNECTORS_SQLITE_DB_H

#include <sqlite3.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "connectors/sqlite/gate.h"
#include "connectors/sqlite/options.h"

struct db {
	sqlite3 *conn;
	/* Where the file is: the path may be a link to it, and the -wal stands
	 * beside the file. The connection's. */
	const char *file;
	struct options options;
	int64_t busy_end_us; /* of the call under way */
	int64_t long_us;     /* from then on the call may be interrupted */
	struct gate gate;    /* none with DB_LOOK */
	bool is_site;        /* there may be a hundred of them */
	bool is_crowded;     /* nobody could be waited for, the last time */
	int n_wal;           /* pages that wait in the WAL */
	int wake_fd;         /* eventfd: interrupted */
	atomic_bool is_interrupted;
	uint64_t device, inode; /* of the file that was opened */
};

enum db_mode { DB_LOOK, DB_FOLLOW, DB_WRITE };

/* DB_WRITE brings the file to WAL mode; DB_FOLLOW writes seldom, and leaves it
 * in the one that it has. The file has to be there: it is never created.
 * ERR_NETWORK when it cannot be opened. Accepts e = NULL. */
int sqlite_db_open(struct db *db, const struct connector_target *t,
		   enum db_mode mode, struct err *e);
/* Is it still the file that has the name? What is written to one that was
 * replaced is lost. ERR_NETWORK: it is not. */
int sqlite_db_check(struct db *db, struct err *e);
void sqlite_db_close(struct db *db); /* accepts a half-built one */
void sqlite_db_interrupt(struct db *db);
/* Begin a call: its deadlines count from now on. busy_ms: longest wait for a
 * lock, at most that of the options; 0 stands for that. */
void sqlite_db_call(struct db *db, int busy_ms);
/* True: an interrupt came; it is used up. */
bool sqlite_db_take_interrupt(struct db *db);

/* One or more statements without results. */
int sqlite_db_exec(struct db *db, const char *sql, struct err *e);
int sqlite_db_prepare(struct db *db, const char *sql, sqlite3_stmt **out,
		      struct err *e);
/* Likewise, with a copy of this text as ?1. */
int sqlite_db_prepare_with(struct db *db, const char *sql, const char *text,
			   sqlite3_stmt **out, struct err *e);
/* 1: a row; 0: the end, the statement is reset; an error: likewise reset. */
int sqlite_db_step(struct db *db, sqlite3_stmt *stmt, struct err *e);
/* The one number that a query gives, absent when it gives none. */
int sqlite_db_number(struct db *db, const char *sql, int64_t absent,
		     int64_t *out, struct err *e);
/* Two of these with a statement that is made as by sqlite_sql_add; a number
 * that is absent is 0. */
__attribute__((format(printf, 3, 4))) int
sqlite_db_execf(struct db *db, struct err *e, const char *fmt, ...);
__attribute__((format(printf, 4, 5))) int
sqlite_db_numberf(struct db *db, int64_t *out, struct err *e, const char *fmt,
		  ...);
/* The error of SQLite as one of ours. */
int sqlite_db_error(struct db *db, int rc, struct err *e);
/* Begin a write transaction, when nobody else is in one. Where that never is so
 * for a second, it begins all the same; ERR_BUSY where the call waits less. Who
 * begins one meanwhile waits until the commit, or until it is let in. */
int sqlite_db_begin(struct db *db, struct err *e);
int sqlite_db_commit(struct db *db, struct err *e);
/* Between two transactions that change the schema. Whoever comes reads all of
 * it again, finds it changed once more if we are quicker than his statement,
 * and fails after 50 such rounds: wait until he is through, some seconds at
 * most. */
void sqlite_db_stand_back(struct db *db);
/* Before a transaction of ours is left open. */
void sqlite_db_let_in(struct db *db);
/* Nothing to do when no transaction is open. */
void sqlite_db_rollback(struct db *db);
/* Nothing is to be done for now: a site gives back the pages that it has read.
 */
void sqlite_db_rest(struct db *db);
/* Everything that can be seen is on the disk, too. */
int sqlite_db_sync(struct db *db, struct err *e);

#endif

#include "connectors/sqlite/gate.h"

#include "connectors/sqlite/db.h"

enum {
	/* Locks of the wal-index: that of the writer, those for readers. */
	WRITE_LOCK = 0,
	READ_LOCK = 3,
	N_READ_LOCKS = SQLITE_SHM_NLOCK - READ_LOCK,
	LATE_US = 250 * 1000,
	/* Whoever waited gets his turn: so much of the time that it was shut it
	 * stays open. */
	TURN_PART = 4,
	/* Two looks that find it shut by another within this time have seen one
	 * transaction. */
	SEEN_US = 20 * 1000,
};

/* methods is its first member. */
static struct gate *gate_of(const sqlite3_file *file)
{
	return (struct gate *)(uintptr_t)file->pMethods;
}

static int take_lock(sqlite3_file *file, int at, int n, int flags)
{
	struct gate *g = gate_of(file);

	/* And so it stays for as long as we have it open. Written once: who
	 * syncs the file reads it outside of his turn (writer.h). */
	if (!g->is_wal)
		g->is_wal = true;
	if (g->is_shut && at >= READ_LOCK)
		return SQLITE_OK;
	return g->real->xShmLock(file, at, n, flags);
}

static int lock_file(sqlite3_file *file, int level)
{
	return gate_of(file)->real->xLock(file, level == SQLITE_LOCK_RESERVED
							? SQLITE_LOCK_EXCLUSIVE
							: level);
}

void sqlite_gate_init(struct gate *g, sqlite3 *conn)
{
	sqlite3_file *file = NULL;

	*g = (struct gate){.conn = conn};
	if (sqlite3_file_control(conn, "main", SQLITE_FCNTL_FILE_POINTER,
				 &file) != SQLITE_OK ||
	    !file || !file->pMethods || file->pMethods->iVersion < 2 ||
	    !file->pMethods->xShmLock)
		return;
	g->real = file->pMethods;
	g->methods = *file->pMethods;
	g->methods.xShmLock = take_lock;
	g->methods.xLock = lock_file;
	file->pMethods = &g->methods;
	g->file = file;
}

static bool lock_slots(const struct gate *g, int at, int n)
{
	return g->real->xShmLock(g->file, at, n,
				 SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE) ==
	       SQLITE_OK;
}

static void unlock_slots(const struct gate *g, int at, int n)
{
	(void)g->real->xShmLock(g->file, at, n,
				SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE);
}

/* Only a gate keeps the last of them from being shared for more than a moment.
 * The pause behind that one is the application's, too. */
static void note_other(struct gate *g, int64_t now_us)
{
	const int at = READ_LOCK + N_READ_LOCKS - 1;

	if (g->real->xShmLock(g->file, at, 1,
			      SQLITE_SHM_LOCK | SQLITE_SHM_SHARED) ==
	    SQLITE_OK) {
		(void)g->real->xShmLock(g->file, at, 1,
					SQLITE_SHM_UNLOCK | SQLITE_SHM_SHARED);
		return;
	}
	if (now_us - g->other_us > SEEN_US)
		g->other_from_us = now_us;
	if (now_us - g->other_from_us > LATE_US)
		g->other_from_us = now_us - LATE_US;
	g->other_us = now_us;
}

static bool is_pause(int64_t shut_us, int64_t given_us, int64_t now_us)
{
	return now_us - given_us < (given_us - shut_us) / TURN_PART;
}

bool sqlite_gate_take(struct gate *g)
{
	int64_t now_us = connector_now_us();

	if (!g->is_wal || g->is_shut)
		return true;
	if (is_pause(g->shut_us, g->given_us, now_us))
		return false;
	if (is_pause(g->other_from_us, g->other_us, now_us) ||
	    !lock_slots(g, READ_LOCK, N_READ_LOCKS)) {
		note_other(g, now_us);
		return false;
	}
	/* A writer that begins the WAL anew is without a reader's lock for a
	 * moment (walRestartLog): it would wait for ours, and we for it. */
	if (!lock_slots(g, WRITE_LOCK, 1)) {
		unlock_slots(g, READ_LOCK, N_READ_LOCKS);
		return false;
	}
	unlock_slots(g, WRITE_LOCK, 1);
	g->shut_us = now_us;
	g->is_shut = true;
	return true;
}

/* A statement that still reads would do so without a lock. */
static void end_reading(sqlite3 *conn)
{
	for (sqlite3_stmt *s = sqlite3_next_stmt(conn, NULL); s;
	     s = sqlite3_next_stmt(conn, s))
		if (sqlite3_stmt_busy(s))
			(void)sqlite3_reset(s);
}

void sqlite_gate_give(struct gate *g)
{
	if (!g->is_shut)
		return;
	if (sqlite3_get_autocommit(g->conn))
		end_reading(g->conn);
	g->is_shut = false;
	unlock_slots(g, READ_LOCK, N_READ_LOCKS);
	g->given_us = connector_now_us();
}

bool sqlite_gate_is_late(const struct gate *g)
{
	return g->is_shut && connector_now_us() - g->shut_us > LATE_US;
}

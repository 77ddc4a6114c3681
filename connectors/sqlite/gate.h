/* Gate: our transactions come between those of an application, not into them.
 *
 * An application that reads and then writes in one plain BEGIN, as most
 * frameworks do, is refused at once when somebody else has written meanwhile or
 * is just writing, however long it would wait. So nobody may be in a
 * transaction while we write, and who begins one then has to wait.
 *
 * In WAL mode whoever is in a transaction holds one of five locks for readers.
 * Our connection takes all five. Who comes finds none free, and SQLite itself
 * tries again, for some ten seconds, before it says a word. What our connection
 * reads meanwhile is covered by the same locks.
 * (sqlite.org/walformat.html, 2.3; walTryBeginRead in wal.c.)
 *
 * Behind a transaction it stays open for a part of the time that it was shut,
 * whichever of our connections and processes had shut it.
 *
 * With a rollback journal it is the RESERVED lock that refuses them. Our
 * connection takes the EXCLUSIVE one in its place, which it only gets while
 * nobody reads, and for which others wait.
 *
 * Of one connection, and its thread. */
#ifndef CONNECTORS_SQLITE_GATE_H
#define CONNECTORS_SQLITE_GATE_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stdint.h>

struct gate {
	sqlite3_io_methods methods; /* first: of our connection's file */
	const sqlite3_io_methods *real;
	sqlite3_file *file; /* NULL: there is no gate */
	sqlite3 *conn;
	bool is_wal; /* as of the last time that the connection read */
	bool is_shut;
	int64_t shut_us, given_us;
	/* Another connection of ours was seen to have it shut: since, last. */
	int64_t other_from_us, other_us;
};

/* The connection is closed before g goes. */
void sqlite_gate_init(struct gate *g, sqlite3 *conn);
/* Shut it if nobody is in a transaction; the caller is in none. True where
 * there is no gate. */
bool sqlite_gate_take(struct gate *g);
/* Let the others in. Within a transaction that writes, too: what it reads
 * cannot go away then. */
void sqlite_gate_give(struct gate *g);
/* Is it shut for longer than others should wait? */
bool sqlite_gate_is_late(const struct gate *g);

#endif

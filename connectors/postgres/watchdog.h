/* Watchdog: a second session that ends the sessions of an apply task, from
 * within the server, when this process stops in the middle of what it sends.
 * The server has no timeout for that: it is not "idle in transaction" within a
 * pipeline or COPY, and statement_timeout does not fire while it reads. The
 * application would wait for our row locks until the process wakes up.
 *
 * It runs only for a moment after each write that is too large for one send,
 * and as long as that transaction is open. It does its best: where it gets no
 * connection, the write goes on without it. One thread. */
#ifndef CONNECTORS_POSTGRES_WATCHDOG_H
#define CONNECTORS_POSTGRES_WATCHDOG_H

#include "connectors/postgres/session.h"

struct pg_watchdog {
	struct session session;
	int n_pending;    /* watches that run or are queued */
	int64_t sent_ms;  /* the last of them */
	int64_t retry_ms; /* after a failure, it rests until then */
};

/* Watches the transactions that the sessions named spec->name have open or
 * begin now. One that waits for us without progress is ended after 5 s if it
 * blocks somebody, and after stall_s in any case. */
void pg_watchdog_arm(struct pg_watchdog *w, const struct session_spec *spec,
		     int stall_s);
void pg_watchdog_close(struct pg_watchdog *w); /* zeroed: nothing to do */

#endif

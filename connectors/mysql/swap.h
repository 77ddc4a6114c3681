/* Runs a statement that has a locked_sql (connectors/interface/alter.h).
 * MariaDB refuses RENAME TABLE under LOCK TABLES, so a second session holds the
 * lock. It lets go once the statement waits for the table, and the server then
 * grants that request before those of the waiting writers.
 *
 * On the thread of the session. */
#ifndef CONNECTORS_MYSQL_SWAP_H
#define CONNECTORS_MYSQL_SWAP_H

#include "connectors/interface/alter.h"
#include "connectors/mysql/session.h"

/* The options name the host of s. */
int my_swap_run(struct my_session *s, const struct my_options *options,
		const struct connector_statement *statement, struct err *e);

#endif

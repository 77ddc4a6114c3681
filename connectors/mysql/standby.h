/* A session with the replica that option `standby` names.
 *
 * Unlike a physical standby, a replica can differ from its primary. Each look
 * therefore checks that it is read-only, replicates from this primary alone,
 * has no setting that leaves out or adds changes, and has no transaction that
 * the primary lacks. Once it has passed a mark, a read there contains every
 * transaction that precedes the mark in the primary's binlog.
 *
 * A struct my_standby belongs to one thread. Except in my_standby_give_up(), e
 * must not be NULL. */
#ifndef CONNECTORS_MYSQL_STANDBY_H
#define CONNECTORS_MYSQL_STANDBY_H

#include "connectors/mysql/schema.h"

/* A position of the primary's binlog. A zeroed one is no mark. */
struct standby_mark {
	uint64_t place; /* as from my_position_order() */
	char *gtids;    /* of all transactions before it, and perhaps more */
	int64_t at_ms;
};

struct my_standby {
	struct my_session session;
	struct my_session *primary;
	const struct my_options *options;
	struct standby_mark passed;  /* the newest that it has passed */
	struct standby_mark pending; /* the next one */
	/* Whatever was read before the last look has no change after this. */
	uint64_t end_place;
};

/* spec has the connection's own options. They, and the session with the
 * primary, are borrowed until my_standby_close(). */
int my_standby_open(struct my_standby *s, const struct my_session_spec *spec,
		    struct my_session *primary, struct err *e);
void my_standby_close(struct my_standby *s); /* accepts a zeroed one */

/* Checks the replica, takes a mark unless one is pending, and sees whether the
 * replica has passed that. It fails if the replica must not be read, which
 * includes a mark that has been pending for STANDBY_LAG_MS. Rows that were read
 * since the previous look are then not to be trusted either. */
int my_standby_look(struct my_standby *s, struct err *e);
/* Looks until the replica has passed a mark, or fails with ERR_BUSY. */
int my_standby_await(struct my_standby *s, int64_t wait_ms, struct err *e);
void my_standby_forget_marks(struct my_standby *s);
/* Fails unless the table has the same engine and replicated columns on both
 * servers. Other types or collations would give other values or another order.
 */
int my_standby_check_table(struct my_standby *s,
			   const struct connector_table *t, struct err *e);

/* Closes a standby that has failed with `why`, and begins its rest. Returns 0,
 * or the error if it was an interrupt or a failure of the primary. */
int my_standby_give_up(struct my_standby *s, const struct err *why,
		       struct err *e);

#endif

/* After: a capture begins where another reader of the binlog, such as Debezium,
 * has stopped (options after_file and after_pos). Changes nothing in the
 * server. One thread. */
#ifndef CONNECTORS_MYSQL_AFTER_H
#define CONNECTORS_MYSQL_AFTER_H

#include "connectors/mysql/gtid.h"
#include "connectors/mysql/preflight.h"

/* ERR_INVALID, with the way out: no stream can begin at that place. gtids:
 * those of a MariaDB there, to be freed when 0; a MySQL does not say. */
int my_after_look(struct my_session *s, const struct my_options *o,
		  struct gtid_set *gtids, struct err *e);
/* The same for a plan. */
int my_after_check(const struct my_preflight *p, struct err *e);

#endif

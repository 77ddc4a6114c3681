/* Primary: the host of a connection that counts. Of several it is the one
 * that is not read only; a single one is, whatever it says. Keeps nothing; on
 * the thread of the session. */
#ifndef CONNECTORS_MYSQL_PRIMARY_H
#define CONNECTORS_MYSQL_PRIMARY_H

#include "connectors/mysql/session.h"

/* A session with it. A failure says of each host why it is not the one. */
int my_primary_open(struct my_session *s, const struct my_session_spec *spec,
		    struct err *e);
/* From now on the options name this host alone, for places of one binlog say
 * nothing of another; and the database as it calls it: where names have no case
 * (lower_case_table_names) a person may write another one. */
int my_primary_settle(struct my_session *s, struct my_options *o,
		      struct err *e);
/* ERR_NETWORK: it is not the primary, or not any more. */
int my_primary_check(struct my_session *s, const char *host, struct err *e);

#endif

/* Proxy: is a session one connection to one server, and ours alone? Settings,
 * locks, snapshots and places of the binlog rest on that. What only passes
 * bytes on is not seen, and does no harm. Keeps nothing; on the thread of the
 * session. */
#ifndef CONNECTORS_MYSQL_PROXY_H
#define CONNECTORS_MYSQL_PROXY_H

#include "connectors/mysql/session.h"

/* Before anything is set in the session. ERR_INVALID, with the way out: a proxy
 * shares it or spreads it over servers. One that is not seen to do so is noted
 * in is_proxied. */
int my_proxy_check(struct my_session *s, const char *host, struct err *e);

#endif

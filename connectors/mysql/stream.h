/* Stream: the connection that reads the binlog, as a replica of the server.
 * Gives its events one by one. A server that is read by two replicas of one id
 * ends the older one: so a new owner of a capture ends the old one's stream.
 * One thread. */
#ifndef CONNECTORS_MYSQL_STREAM_H
#define CONNECTORS_MYSQL_STREAM_H

#include <mysql.h>

#include <mariadb_rpl.h>

#include "connectors/mysql/position.h"
#include "connectors/mysql/session.h"

struct stream {
	struct my_session session;
	MARIADB_RPL *rpl;
};

int my_stream_open(struct stream *s, const struct my_session_spec *spec,
		   struct err *e);
void my_stream_close(struct stream *s); /* zeroed: nothing to do */
/* Begin behind the position. Whether the server still has it is told with the
 * first event. ERR_GAP: it cannot be asked for. */
int my_stream_start(struct stream *s, const struct position *at,
		    uint32_t server_id, struct err *e);
/* Has the server sent something that was not given? May be silent about it for
 * as long as nothing else comes (STREAM_HEARTBEAT_MS). */
bool my_stream_has_more(const struct stream *s);
/* The next event, which stays until the next call; waits for it, at most
 * CONNECTOR_CALL_MS. ERR_GAP: the server does not have what is behind the
 * position. ERR_BUSY: another replica has our id. */
int my_stream_next(struct stream *s, struct bytes *out, struct err *e);
/* Wait until there is something to read; as my_session_wait. */
int my_stream_wait(struct stream *s, int64_t wait_ms, struct err *e);

enum {
	/* An idle server says so often that it is there, and where. */
	STREAM_HEARTBEAT_MS = 500,
};

#endif

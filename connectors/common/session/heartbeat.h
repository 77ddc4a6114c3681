/* Runs a source connection's heartbeat_query at an interval. It has its own
 * thread and session, so that a slow query does not delay capture.
 *
 * The functions belong to the thread of the capture. */
#ifndef CONNECTORS_COMMON_SESSION_HEARTBEAT_H
#define CONNECTORS_COMMON_SESSION_HEARTBEAT_H

#include "connectors/common/session/option.h"
#include "connectors/common/session/wait.h"
#include "connectors/interface/capture.h"

/* clang-format off */
#define HEARTBEAT_QUERY_OPTIONS \
	{.name = "heartbeat_query", \
	 .doc = "SQL that Synod runs periodically while it captures this " \
		"database, like Debezium's heartbeat.action.query.", \
	 .level = 5}, \
	{.name = "heartbeat_interval", \
	 .doc = "Time between two runs of heartbeat_query.", \
	 .preset = "10s", .level = 5}
/* clang-format on */

enum { HEARTBEAT_QUERY_TIMEOUT_MS = 60000 };

struct heartbeat_session {
	void *ctx;
	/* On the heartbeat's thread. Connects if necessary. */
	int (*run)(void *ctx, const char *sql, const struct wait_bell *bell,
		   struct err *e);
	/* Disconnects, and frees ctx. */
	void (*close)(void *ctx);
};

struct heartbeat_query;

/* ERR_INVALID: the interval. */
int heartbeat_query_check(const struct option_source *options, struct err *e);
/* Takes the session in any case. *out stays as it is if there is no query. */
int heartbeat_query_start(const struct option_source *options,
			  struct heartbeat_session session,
			  struct heartbeat_query **out, struct err *e);
/* Makes a failure of the last run a warning of the task, or withdraws the
 * warning. Accepts NULL. */
void heartbeat_query_report(struct heartbeat_query *q,
			    const struct capture_callbacks *callbacks);
/* Interrupts a running query. Accepts NULL. */
void heartbeat_query_stop(struct heartbeat_query *q);

#endif

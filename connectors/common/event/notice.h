/* Notices in `status` about messages that consumers will never see. Each call
 * returns once the cluster has stored its notices, so the caller may then
 * discard the evidence. ERR_TIMEOUT: try again. The apply task's thread. */
#ifndef CONNECTORS_COMMON_EVENT_NOTICE_H
#define CONNECTORS_COMMON_EVENT_NOTICE_H

#include "connectors/common/event/event.h"

int event_store_notice(const struct apply_setup *setup, uint32_t table_id,
		       const char *text, struct err *e);

/* A topic or a stream that has lost all its messages. */
struct event_lost_topic {
	const char *name;
	/* At the last write, the highest ID of the tables whose topic it was.
	 * For a routed topic, the ID of a table that wrote to it. */
	uint64_t table_id;
	const char *text;
};
/* Raises a notice for each of those tables that is still replicated. Whoever
 * removes a table may delete its topic, and a table that is added again is
 * loaded again. */
int event_report_lost_topic(const struct event_maker *m,
			    const struct event_lost_topic *lost, struct err *e);

#endif

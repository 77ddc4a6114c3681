/* Error messages as a viewer may see them. Through triggers and foreign keys, a
 * message can quote rows of any table of its database. It is therefore scrubbed
 * (cluster/core/security/scrub.h) if any table of the connection withholds a
 * field. */
#ifndef NODE_TASK_VIEWER_REASON_H
#define NODE_TASK_VIEWER_REASON_H

#include "base/err.h"
#include "node/task/viewer/viewer.h"

/* Returns text or buf. For the reason of a rejected row, pass ERR_DATA whatever
 * its code is. */
const char *reason_shown(struct viewer *v, uint32_t connection_id, int code,
			 const char *text, char buf[ERR_TEXT_MAX]);

/* Likewise for a message about a table or one of its rows. v may be NULL. The
 * result lives until the end of the block. */
#define TABLE_REASON(v, shown, code, text) \
	reason_of_table(v, shown, code, text, (char[ERR_TEXT_MAX]){0})
#define ROW_REASON(v, shown, text) TABLE_REASON(v, shown, ERR_DATA, text)
const char *reason_of_table(struct viewer *v, const struct shown_table *shown,
			    int code, const char *text, char buf[ERR_TEXT_MAX]);

/* Likewise in place, for an error that occurred while a table was read. */
void reason_withhold(struct viewer *v, const struct catalog_table *t,
		     struct err *e);

/* Likewise for a message that every role can read, such as a task's status. */
const char *reason_public(const struct catalog *catalog, uint32_t connection_id,
			  const struct err *e, char buf[ERR_TEXT_MAX]);

struct control_event;

/* Removes from a stored event what the viewer may not see. */
void reason_withhold_event(struct viewer *v, struct control_event *e);

/* For an error of a task. The result lives until the end of the block. */
#define TASK_REASON(spec, e)                                           \
	reason_public((spec)->catalog, task_connection((spec)->id), e, \
		      (char[ERR_TEXT_MAX]){0})

#endif

/* After: what plans say of a source that begins where another reader has
 * stopped, whatever its kind. All of it counts only until the connection is
 * read by a sync in force. Pure. */
#ifndef CONNECTORS_COMMON_STREAM_AFTER_H
#define CONNECTORS_COMMON_STREAM_AFTER_H

#include "connectors/interface/describe.h"

/* Of a cluster whose nodes all know these options (proto/level.h). */
enum { AFTER_LEVEL = 3 };

/* ERR_INVALID: a table goes both ways. Warns of those that would be loaded. */
int after_check_tables(const struct connector_table *tables, size_t n,
		       struct connector_findings *findings, struct err *e);
/* ERR_INVALID becomes a fatal finding, and 0; other errors go on, in e. */
int after_refuse(struct connector_findings *findings, const struct err *why,
		 struct err *e);

#endif

/* Describe: how a capture reports the schemas of tables whose targets publish
 * schema changes (proto/ddl.proto).
 *
 * A report is logged together with the position that says it was made
 * (position_table.described), so it is neither lost nor repeated. Runs on the
 * capture's thread. */
#ifndef CONNECTORS_COMMON_STREAM_DESCRIBE_H
#define CONNECTORS_COMMON_STREAM_DESCRIBE_H

#include "connectors/common/stream/position.h"
#include "connectors/interface/capture.h"
#include "proto/ddl.pb-c.h"
#include "proto/definition.pb-c.h"

/* Descriptions beyond this size wait for the next batch. */
enum { DESCRIBE_BYTES = 256 << 10 };

enum describe_result {
	DESCRIBE_NOTHING,
	DESCRIBE_DONE, /* the position has changed */
	DESCRIBE_MORE  /* likewise, and more tables are waiting */
};

static inline bool describe_is_wanted(const struct connector_table *t)
{
	return t->side->origin && t->side->origin->wants_ddl;
}

/* Hands a copy to the task, and returns its size. */
size_t describe_report(const struct capture_setup *setup,
		       Synod__Ddl__Change *change);

/* For a source whose log has no DDL. Reports the tables whose columns in the
 * definition differ from the last report, from the one at *next on. `at` is the
 * position in the source's log. */
enum describe_result describe_declared(const struct capture_setup *setup,
				       struct position_tables *tables,
				       uint64_t at, size_t *next);

#endif

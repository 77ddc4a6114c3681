/* Route: the way of one table's rows to one side under one definition, through
 * the code that capture and apply use for filters, quality rules, mappings and
 * column limits. One thread at a time. */
#ifndef NODE_ADMIN_DEFINITION_REPLAY_ROUTE_H
#define NODE_ADMIN_DEFINITION_REPLAY_ROUTE_H

#include "node/task/column_limits.h"
#include "node/task/quality.h"

struct replay_route {
	const struct catalog_table
		*table; /* NULL: the side has no such table */
	struct connector_table side;
	struct convert *convert;
	struct quality *quality;
	const struct fit *fit; /* NULL: the columns are not known */
};

/* spec has the catalog and the side's target. It lives in the arena, and is
 * closed in any case. ERR_INVALID: an expression does not compile. */
int route_open(struct replay_route *r, const struct task_spec *spec,
	       const struct catalog_table *table, struct arena *arena,
	       struct err *e);
void route_close(struct replay_route *r);

enum route_fate { ROUTE_WRITTEN, ROUTE_FILTERED, ROUTE_REFUSED, ROUTE_UNKNOWN };
struct route_result {
	enum route_fate fate;
	const struct value *values; /* WRITTEN: in the side's form, or NULL */
	struct err why;             /* FILTERED, REFUSED */
};
struct route_change {
	const struct change *change;
	/* One for each field of the route's table; NULL: it has none. */
	const struct value *values;
	const struct replay_route *source;
	struct arena *arena;
};
void route_follow(const struct replay_route *r, const struct route_change *c,
		  struct route_result *out);

#endif

/* What backlog.c, which counts unwritten changes, shares with
 * backlog_deliver.c, which waits until they are written. */
#ifndef NODE_ADMIN_DEFINITION_BACKLOG_INNER_H
#define NODE_ADMIN_DEFINITION_BACKLOG_INNER_H

#include "node/admin/admin.h"
#include "node/admin/definition/backlog.h"

enum { DELIVERY_S = 20 };

/* One table on its way to one target. */
struct backlog_route {
	const struct catalog_table *table;
	uint32_t target_id;
	connection_set sources; /* whose capture for it ends */
	bool is_kept; /* the target stays, and only these sites leave */
	bool is_reversed;
	bool is_drained;  /* its apply task goes on, and writes the rest */
	bool is_reloaded; /* and its sources are read again */

	/* As last measured. */
	uint64_t position; /* the target has the log up to here */
	uint64_t n_changes, n_letters;
	bool is_incomplete; /* a load or a resynchronization is unfinished */
};

struct backlog {
	struct admin *admin;
	struct define_plan *plan;
	const struct history_log *log;
	struct view *base, *view;     /* that has the tables; the newest */
	struct backlog_route *routes; /* by table and target */
	size_t n, cap;
	connection_set sources;
	connection_set going_live; /* of these: bidirectional, in shadow mode */
	bool has_barriers, has_reversal, needs_targets;

	uint64_t token;
	connection_set unpassed; /* sources that have not passed the barrier */
	uint64_t goal;           /* the last entry that counts */
	bool is_cut;             /* the scan did not get there */
	/* Not 0: a reversal has delivered the log up to here, and any later
	 * change shows that an application still writes to the old source. */
	uint64_t delivered;
};

void backlog_refresh_view(struct backlog *b);
/* The goal becomes the end of the log. */
void backlog_set_goal(struct backlog *b);
void backlog_count_changes(struct backlog *b);
bool backlog_has_changes(const struct backlog *b,
			 const struct backlog_route *r);
/* Why waiting for the route's captures is pointless, or NULL. */
const char *backlog_capture_obstacle(const struct backlog *b,
				     const struct backlog_route *r);
/* Likewise for its target. */
const char *backlog_apply_obstacle(const struct backlog *b,
				   const struct backlog_route *r);
/* Adds the plan's lines. True: a reversed route has unwritten changes. */
bool backlog_report_routes(struct backlog *b, bool is_final);

#endif

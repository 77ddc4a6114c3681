/* One table of a replay, under the definition in force and the planned one. It
 * lives in the scan's arena. One thread at a time. */
#ifndef NODE_ADMIN_DEFINITION_REPLAY_TABLE_H
#define NODE_ADMIN_DEFINITION_REPLAY_TABLE_H

#include "node/admin/definition/replay_route.h"
#include "node/admin/history/log_scan.h"
#include "node/task/history/event.h"

enum { REPLAY_OLD, REPLAY_NEW, REPLAY__FORMS };

struct replay_side {
	uint32_t connection_id; /* in force; 0: the connection is new */
	struct replay_route routes[REPLAY__FORMS];
	Synod__Admin__ReplayTable *result; /* NULL: it is no target */
};

struct replay_table {
	struct log_scan *scan;
	const struct catalog *catalogs[REPLAY__FORMS];
	const struct catalog_table *tables[REPLAY__FORMS]; /* one may be NULL */
	struct shown_table shown[REPLAY__FORMS];
	struct replay_side *sides;
	size_t n_sides;
	/* For each planned field its place in the log, or UINT32_MAX. */
	uint32_t *places;
	bool is_broken; /* an expression does not compile */
};

/* The first three members are set. Adds its results to the scan's body, with
 * notes on what the log cannot tell. It asks the targets for their columns. */
void replay_table_open(struct replay_table *t, const char *cluster);
void replay_table_close(struct replay_table *t);
/* Counts a change for each target. values has one for each field of the table
 * in force, and is NULL for a change without any. */
void replay_table_take(struct replay_table *t,
		       const struct history_event *event,
		       const struct value *values, struct arena *scratch);
/* Counts it as one of which the log has too little. */
void replay_table_skip(struct replay_table *t,
		       const struct history_event *event);
/* Adds a note to each of its results. */
void replay_table_note(struct replay_table *t, const char *text);

#endif

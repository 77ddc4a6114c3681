/* The rows that an entry of the log carries, as people read them. On the
 * reader's thread, which holds the runner's stores for reading. */
#ifndef NODE_ADMIN_HISTORY_ENTRY_ROWS_H
#define NODE_ADMIN_HISTORY_ENTRY_ROWS_H

#include "base/arena.h"
#include "cluster/core/definitions/catalog.h"
#include "cluster/store/state.h"
#include "node/task/viewer/viewer.h"
#include "proto/admin.pb-c.h"
#include "proto/change.h"
#include "proto/command.pb-c.h"

/* Of one entry; the others are counted. */
enum { ENTRY_ROWS_MAX = 5 };

/* Was this decided entry refused, as that of an owner who was replaced? Then
 * its rows go nowhere. */
bool entry_rows_is_void(struct state_store *state, uint64_t index);

/* Whether the change is labeled `insert`. In a plain one-way table, scripts
 * rely on the label `put` for inserts too. The table may be NULL. */
bool entry_rows_shows_insert(const struct catalog_table *t,
			     const struct change *c);

/* Where the tables of one batch are looked up. */
struct entry_rows_tables {
	struct state_store *state;
	struct viewer *viewer;
	struct arena *arena;
	uint32_t revision;
	uint64_t index;
	/* Of the change that was looked up last; zero at first. */
	const struct catalog_table *last;
	struct shown_table shown;
};

/* Looks up the change's table, as table_version_describe. False: the change is
 * hidden. */
bool entry_rows_look_up(struct entry_rows_tables *t, const struct change *c);
/* Sets rows and n_changes of out; they live in the arena and the catalog. */
void entry_rows_fill(struct entry_rows_tables *t,
		     const Synod__Command__Batch *batch,
		     Synod__Admin__LogEntry *out);

#endif

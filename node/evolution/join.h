/* The state of one update of a sync's set of tables. */
#ifndef NODE_EVOLUTION_JOIN_H
#define NODE_EVOLUTION_JOIN_H

#include "node/evolution/internal.h"

struct join {
	const struct define_env *env;
	const struct evolve_request *ask;
	struct evolution *out;
	const Synod__Definition__Sync *was;
	struct compile *c;
	struct sync_work w;
	/* These count active tables, which come first in the sync. */
	size_t n_renamed, n_dropped;
	struct define_env *next; /* for the next compilation */
	struct creations *created;
	bool needs_drop; /* of the tables that were created and have not joined
			  */
	bool has_recreated; /* those that failed a check; once is enough */
	unsigned n_repairs; /* of the source; one is enough */
	/* For each connection of the sync; see read_partitions. */
	struct join_partitions *partitions;
};

/* -- new_tables.c ---------------------------------------------------------- */
/* The first connection on which the table is a partition of another table of
 * the sync; 0: none. */
uint32_t join_find_partition(const struct join *j,
			     const Synod__Definition__Table *t);
void join_exclude_table(struct join *j, const char *table, const char *why);

/* -- missing_tables.c ------------------------------------------------------ */
int join_rename_table(struct join *j, const struct rename *r, struct err *e);
/*
 * Follows renames on the sides that are not captured. Returns false if a
 * captured table is missing: it may have been renamed, and must not join again
 * under its new name without its rules.
 */
bool join_follow_renamed(struct join *j, size_t place);
/*
 * Reports the tables that a side no longer has. Such a table keeps its state,
 * unless no side has it, or the source has dropped it and the targets have
 * finished with it.
 */
void join_report_missing(struct join *j);

#endif

/* Excuses: the cases in which a check of the simulator fails and the run still
 * passes. The table in excuse.c gives each one a name, a reason, the runs in
 * which it can occur, and a ceiling. A check must call excuse_use() only after
 * it has failed, so that the counts show how often a guarantee did not hold.
 * One thread. */
#ifndef TESTS_SIM_PRODUCT_EXCUSE_H
#define TESTS_SIM_PRODUCT_EXCUSE_H

#include <stdbool.h>
#include <stdint.h>

enum excuse {
	EXCUSE_NONE,
	EXCUSE_LOST_WITH_SERVER,
	EXCUSE_LOST_WITH_CLUSTER,
	EXCUSE_UNCAPTURED_WRITE,
	EXCUSE_UNLOGGED_CASCADE,
	EXCUSE_CROSSED_CASCADE,
	EXCUSE_REPLICA_WRITE,
	EXCUSE_REPLICA_RACE,
	EXCUSE_DIFFERS_REJECTED,
	EXCUSE_DIFFERS_CASCADED,
	EXCUSE_DELETE_BLOCKED,
	EXCUSE_DIFFERS_TWO_GAPS,
	EXCUSE_REJECTED_ROW_RESENT,
	EXCUSE_SNAPSHOT_RESTARTED,
	EXCUSE_PARTIAL_IN_LOAD,
	EXCUSE_PARTIAL_AFTER_GAP,
	EXCUSE_JOURNAL_AFTER_LOAD,
	EXCUSE_JOURNAL_AFTER_GAP,
	EXCUSE_CONFLICT_IN_RELOAD,
	EXCUSE_EXTRA_CONFLICT,
	EXCUSE_API_PARTIAL,
	EXCUSE_API_EXTRA_CONFLICT,
	EXCUSE_API_REWRITE,
	EXCUSE_API_LATE_WRITE,
	EXCUSE__N
};

/* The use of one excuse in a campaign. Start with zeroes. */
struct excuse_tally {
	uint64_t n_runs; /* in which it can occur */
	uint64_t n_cases;
	uint64_t n_worst, worst_seed; /* the run with the most cases */
};

struct world;

/* Counts one case about this row, and traces it. Key 0 is the whole table. */
void excuse_use(struct world *w, enum excuse excuse, uint32_t table_id,
		int64_t key);
/* Adds a finished run. An excuse that cannot occur in it is a violation. */
void excuse_add_run(struct excuse_tally tallies[EXCUSE__N], struct world *w);
/* Prints the JSON member "excuses", with ceilings scaled to this percentage.
 * Returns false, and explains on stderr, if a ceiling is exceeded. */
bool excuse_report(const struct excuse_tally tallies[EXCUSE__N],
		   uint64_t ceiling_percent);
/* Prints the table. */
void excuse_list(void);

#endif

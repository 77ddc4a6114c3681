/* The false-alarm check. A verification may report a row only if the sides
 * really differed in that row while it ran, and something has happened to that
 * row which replication alone does not settle. Such a cause lasts until all
 * sides have a version that a user wrote after it. One thread. */
#ifndef TESTS_SIM_PRODUCT_RECONCILE_ALARM_H
#define TESTS_SIM_PRODUCT_RECONCILE_ALARM_H

#include "tests/sim/product/reconcile/server.h"

enum alarm_cause {
	ALARM_UNCAPTURED, /* a user wrote the row, and no stream shows it */
	ALARM_REJECTED,   /* it became a dead letter */
	ALARM_CASCADED,   /* a foreign key deleted it, and no stream shows it */
	ALARM_DELETED,    /* a user deleted it, and the log lacks that so far */
	ALARM__N
};

struct alarm_row {
	/* The newest user write at the time of each cause, or 0. */
	uint32_t cause_uids[ALARM__N];
	/* When the row last differed with that cause. INT64_MAX means now. */
	int64_t differed_us[ALARM__N];
	bool is_excused; /* its current difference has been counted */
};

void alarm_note_cause(struct world *w, uint32_t table_id, uint32_t key,
		      enum alarm_cause cause);
void alarm_clear_cause(struct world *w, uint32_t table_id, uint32_t key,
		       enum alarm_cause cause);
/* Call this whenever the contents of a server have changed. */
void alarm_follow(struct world *w);
/* Checks the verifications that this entry has completed. */
void alarm_check(const struct member *m, uint64_t index);

#endif

/* The last trial of a world that has come to rest: one follower has a bad time,
 * all others have none. The leader must lead on, in the same term. The follower
 * is cut off for several election timeouts; or starts and hears nobody for that
 * long; or is to take over, sleeps, is removed and wakes up. Those that were
 * removed earlier run on beside them. */
#ifndef TESTS_SIM_PEACE_H
#define TESTS_SIM_PEACE_H

#include <stdbool.h>
#include <stdint.h>

struct world;

struct peace {
	uint64_t term;
	unsigned leader, victim;
	/* What the bad times left on its way, older events, never arrives. */
	uint64_t first_seq;
	bool is_asleep;
	int64_t end_at;
};

/* False: this cluster cannot spare a follower. */
bool peace_begin(struct world *w);
/* Judges. False: it is over. */
bool peace_step(struct world *w);

#endif

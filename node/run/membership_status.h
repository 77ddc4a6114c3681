/* The membership (cluster/core/members/membership.h) together with what this
 * node knows of each member. The leader takes its steps by it; any node judges
 * a wish by it, and tells how far a change is. Loop thread. */
#ifndef NODE_RUN_MEMBERSHIP_STATUS_H
#define NODE_RUN_MEMBERSHIP_STATUS_H

#include "cluster/core/members/membership.h"

struct running;

struct seats {
	struct membership membership; /* with a seat for each member in force */
	struct membership_fact facts[LIMIT_NODES];
};

enum { SEATS_TEXT_BYTES = 2 * LIMIT_NAME_BYTES + LIMIT_ADDRESS_BYTES + 128 };

/* The replica must be open. */
void seats_read(struct running *run, struct seats *out);
/* For people: what that step does or waits for; how far it is, or "". */
void seats_tell(const struct seats *s, struct membership_step step,
		char out[SEATS_TEXT_BYTES]);
void seats_tell_progress(struct running *run, const struct seats *s,
			 struct membership_step step,
			 char out[SEATS_TEXT_BYTES]);

#endif

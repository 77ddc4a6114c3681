/* Events that the nodes keep, for the commands that tell of them. */
#ifndef NODE_CTL_EVENTS_H
#define NODE_CTL_EVENTS_H

#include "node/ctl/ctl.h"

/* The nodes keep LIMIT_EVENTS of them: a few answers hold them all. */
struct events_retained {
	Synod__Admin__Response *answers[LIMIT_EVENTS / LIMIT_TAIL_ENTRIES + 2];
	size_t n_answers;
	uint64_t last_index;
};

/* All of them, oldest first. 0, or the exit code. Clear in
 * any case. */
int events_read(struct ctl *c, struct events_retained *k);
void events_clear(struct events_retained *k);

#endif

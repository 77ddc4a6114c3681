/* Carry: changes that move from the old log into that of a recovered cluster.
 *
 * A recovery drops the log and finds its rows again by comparing tables. A
 * broker or a folder cannot be compared. What such a source delivered after a
 * rollback, while a target was away and the rollback not yet noticed, would be
 * lost; so these batches become the first entries of the new log.
 *
 * The main thread of a process that runs no node. */
#ifndef NODE_RESCUE_CARRY_H
#define NODE_RESCUE_CARRY_H

#include "node/rescue/stopped.h"

struct carry {
	/* Can tables of a source of this type be compared? NULL: all can. */
	bool (*is_compared)(const char *type);
	uint64_t index; /* the new log begins after it */
	int64_t time_us;
	struct blob **payloads; /* of its first entries */
	size_t n, cap;
};

/* Reads the batches into memory. The state has applied the whole old log. */
int carry_collect(struct carry *c, struct stopped *s, struct err *e);
/* Appends them to the new, empty log. Durable on return. */
void carry_append(const struct carry *c, struct stopped *s, uint64_t term);
void carry_clear(struct carry *c);

#endif

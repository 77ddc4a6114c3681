/* Twins: side a of a rig with a real asynchronous standby, and what an operator
 * or a fail-over manager does to the two. Synod knows both hosts and finds the
 * primary; rig.a is always the primary, as an application's address would be.
 *
 * As stage.h: every wait has a deadline and fails the test. */
#ifndef TESTS_E2E_TWINS_H
#define TESTS_E2E_TWINS_H

#include "tests/e2e/rig.h"

struct twins {
	struct rig *rig;
	/* Of the rig's kind; its own server is the primary. */
	struct pg_server *pg;
	struct my_server *my;
	struct side standby;
	struct side both; /* for the definition */
};

void twins_open(struct twins *t, struct rig *r);
void twins_close(struct twins *t);

/* The standby gets nothing more. */
void twins_cut(struct twins *t);
/* PostgreSQL: it is recovered up to now, as to a point that a person names. */
void twins_stop_at_point(struct twins *t);
/* The primary dies. */
void twins_kill(struct twins *t);
/* The primary takes no more writes, and the standby gets all that it had. */
void twins_retire(struct twins *t);
/* Behind one of these: they change places. */
void twins_promote(struct twins *t);
/* Behind a kill and that: the former primary is started as it was. */
void twins_revive(struct twins *t);
/* Behind a promotion: the former primary becomes a copy of the new one. */
void twins_rejoin(struct twins *t);

#endif

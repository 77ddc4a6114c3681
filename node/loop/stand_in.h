/* The event loop's stand-in: a thread that runs the loop while the loop's own
 * thread is blocked on the disk between two iterations. It takes over after 100
 * to 200 ms, so a node whose disk hangs keeps answering its peers, synodctl and
 * health checks, and handles signals. A call that returns sooner costs no
 * system call.
 *
 * Loop thread. */
#ifndef NODE_LOOP_STAND_IN_H
#define NODE_LOOP_STAND_IN_H

#include "node/loop/loop.h"

struct stand_in;

/* The loop must outlive it. */
int stand_in_open(struct stand_in **out, struct loop *loop, struct err *e);
/* NULL is allowed. */
void stand_in_close(struct stand_in *s);

/* Only from the loop's `between` hook. Until stand_in_end, the caller must not
 * touch anything that a turn uses without a lock. */
void stand_in_begin(struct stand_in *s);
/* Waits for the stand-in to finish its iteration. True: it has run the loop. */
bool stand_in_end(struct stand_in *s);

#endif

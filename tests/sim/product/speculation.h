/* --speculate: nodes show apply tasks the batches that are not decided yet,
 * some of which never reach the log or land at another index, and targets
 * accept speculative transactions. Each proposal has a term of its own.
 *
 * The oracle requires that a speculative transaction is committed only after
 * its node has decided that very entry, accepted and without an outcome; that
 * it ends in time; and that the task neither writes nor counts anything else
 * while it is open. Row locks are not modeled: the target executes the rows
 * when the commit arrives, as a slow server would. */
#ifndef TESTS_SIM_PRODUCT_SPECULATION_H
#define TESTS_SIM_PRODUCT_SPECULATION_H

#include "tests/sim/product/world.h"

/* -- the node -------------------------------------------------------------- */
/* The task of r has proposed this, which is not in the log yet. */
void speculations_proposed(struct runner *r, struct proposal *p);
bool speculations_pending(void *ctx, uint64_t after, struct task_entry *out);
/* Passes on the result rc of next_entry, falsified if a rule is switched off.
 */
int speculations_read(struct runner *r, int rc, struct task_entry *out);
void speculations_counted(struct runner *r, const struct task_count *c);
/* A step of the apply task has returned this wait. */
void speculations_stepped(struct runner *r, int64_t wait_us);

/* -- the target ------------------------------------------------------------ */
/* As apply.submit with SUBMIT_SPECULATE, apply.commit and apply.abort. */
int speculations_begin(struct runner *r, const struct apply_group *g);
int speculations_commit(struct runner *r, struct apply_handle *h,
			struct err *e);
void speculations_roll_back(struct runner *r);
/* An ordinary write begins. */
void speculations_writing(struct runner *r);

#endif

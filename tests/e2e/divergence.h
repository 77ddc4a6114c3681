/* What an operator sees and does when the sides of the sync "pair" differ. As
 * stage.h: every wait has a deadline and fails the test. */
#ifndef TESTS_E2E_DIVERGENCE_H
#define TESTS_E2E_DIVERGENCE_H

#include "tests/e2e/rig.h"

/* Runs synodctl until one line of its output has both texts. */
void divergence_wait_line(struct stage *s, const char *command,
			  const char *first, const char *second);
/* `reconcile run` finds no difference, so the next scheduled verification is
 * hours away. */
void divergence_verify(struct stage *s);
/* Until `status` says that this table differs. Nothing asks for a verification.
 */
void divergence_wait_named(struct stage *s, const char *table);
/* After `reconcile repair --yes` the query gives the same rows on both sides,
 * and a verification agrees. */
void divergence_repair(struct rig *r, const char *sql);
/* Until a version in the conflict journal has a column with this value. */
void divergence_wait_journaled(struct stage *s, const char *value);

#endif

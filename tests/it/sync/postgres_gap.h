/* Gap: what the tests of histories that a capture lost have in common: a rig
 * whose capture has a gap, and the way out of it. One for the program.
 * Everything fails the test when it cannot. One thread. */
#ifndef TESTS_IT_SYNC_POSTGRES_GAP_H
#define TESTS_IT_SYNC_POSTGRES_GAP_H

#include "tests/it/connector/postgres_rig.h"

extern struct rig gap_rig;

/* Two tables, t(id, a) and u(id), that are followed; the row (1, 'x') of t is
 * in the position. */
void gap_open(const char *name);
/* The capture, by its next owner. */
void gap_start(void);

/* Start is refused, or soon the poll; the text says what was lost. */
void gap_expect(const char *text);
/* As the task does: a new handle says where to go on, and goes on there. */
void gap_leave(bool is_restore);
/* So many tables heal. */
void gap_expect_healing(size_t n, bool is_restore);

#endif

/* Altered: a pair of sides whose table "item" is altered while both are written
 * to, and whose table "calm" is not, and never stops. schema: evolve. One
 * thread, beside the writers'. */
#ifndef TESTS_E2E_ALTERED_H
#define TESTS_E2E_ALTERED_H

#include "tests/e2e/load.h"
#include "tests/e2e/rig.h"

enum { ALTERED_WRITERS = 4 };

struct altered {
	struct rig rig;
	struct load *writers[ALTERED_WRITERS];
	size_t n;
};

/* The sides with their tables. */
void altered_open(struct altered *x, enum side_kind a, enum side_kind b);
/* Declare the sync; waits for nothing. */
void altered_define(struct altered *x);
/* New rows of both tables on both sides; or item is churned: inserts, updates,
 * deletes of the same keys. */
void altered_write(struct altered *x, enum load_kind kind);
void altered_rest(struct altered *x); /* what they noted stays */
/* calm is equal, nobody died; all is closed. */
void altered_close(struct altered *x);

bool altered_has_column(const struct side *s, const char *column);

#endif

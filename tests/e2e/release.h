/* The programs of the released version, which released.sh has built, and how a
 * node of a stage changes from one version to the other. As stage.h: every wait
 * has a deadline and fails the test. */
#ifndef TESTS_E2E_RELEASE_H
#define TESTS_E2E_RELEASE_H

#include "tests/e2e/stage.h"

struct release {
	char dir[1024], synodd[1100], synodctl[1100];
};

enum release_end {
	RELEASE_STOPPED, /* as the manual says: its tasks move before */
	RELEASE_KILLED,
	RELEASE_LOST /* with its disk: it is rebuilt from the others */
};

void release_find(struct release *r);
/* If so, a node can always go back to the release. */
bool release_has_current_level(const struct release *r);

void release_end(struct stage *s, unsigned i, enum release_end end);
/* Returns when the node has the whole log and may have tasks. The program is
 * borrowed for as long as the stage is open; NULL: today's. */
void release_start(struct stage *s, unsigned i, const char *synodd);
/* One, and then the other. */
void release_replace(struct stage *s, unsigned i, const char *synodd,
		     enum release_end end);

/* Hand the lead to that node. */
void release_lead(struct stage *s, unsigned i);
/* Append until each log has forgotten its beginning: its limit must be small. A
 * leader that was started since then rebuilds others by an image. */
void release_fill_logs(struct stage *s);

#endif

/* The steps of `synodctl sync cutover`, for other commands. */
#ifndef NODE_CTL_SYNC_CUTOVER_H
#define NODE_CTL_SYNC_CUTOVER_H

#include "node/ctl/ctl.h"

/* Each is NULL if its step was not reached. */
struct cutover_result {
	Synod__Admin__Response *comparison; /* a CompareResponse */
	Synod__Admin__Response *objects;    /* a CutoverResponse */
};

/* Runs once the sync's tables are verified as equal, and before the last check
 * that the source has stayed quiet. It takes care of the tables that the sync
 * has left out, and returns an exit code. */
struct cutover_hook {
	int (*run)(void *ctx, const Synod__Admin__CompareResponse *verified);
	void *ctx;
};

/* Returns the exit code, which is EXIT_CHANGED if the source was written
 * meanwhile. Missing objects are only listed: an essential one is no failure,
 * and no file is written. The caller clears the result in any case. */
int sync_cutover_run(struct ctl *c, const char *sync, struct cutover_hook hook,
		     struct cutover_result *out);
void sync_cutover_clear(struct cutover_result *result);

#endif

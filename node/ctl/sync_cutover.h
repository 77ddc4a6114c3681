/* The steps of `synodctl sync cutover`, for other commands. */
#ifndef NODE_CTL_SYNC_CUTOVER_H
#define NODE_CTL_SYNC_CUTOVER_H

#include "node/ctl/cutover_rounds.h"

/* Returns the exit code. Missing objects are only listed: an essential one is
 * no failure, and no file is written. The caller clears x in any case. */
int sync_cutover_run(struct cutover *x);
void sync_cutover_clear(struct cutover *x);

#endif

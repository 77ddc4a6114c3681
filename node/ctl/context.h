/* Contexts: what the command line and the environment leave open about how a
 * cluster is reached comes from a profile (cluster/wire/profile.h). */
#ifndef NODE_CTL_CONTEXT_H
#define NODE_CTL_CONTEXT_H

#include "node/ctl/ctl.h"

/* Complete c->options, which borrow from c->profile then. 0, or the exit code.
 */
int context_fill(struct ctl *c);

#endif

/* Rescue: what a person has synodd do to a data directory on which no node
 * runs. Root does it as the user who owns the directory, or else the folder
 * above it, so that the service can use what is written.
 *
 * The main thread of a process that does nothing else. Blocks. */
#ifndef NODE_RESCUE_RESCUE_H
#define NODE_RESCUE_RESCUE_H

#include <stdbool.h>
#include <stdio.h>

#include "base/err.h"
#include "node/config/config.h"

/* With neither backup nor is_moved, a majority is gone: recover. */
struct rescue_order {
	const char *backup; /* restore this file; "-": standard input */
	bool is_moved;
	bool is_original; /* with that: whoever else runs */
	bool is_sure; /* else what is moved or recovered is only looked at */
	/* See carry.is_compared. */
	bool (*is_compared)(const char *type);
};

/* What the person should know goes to say. */
int rescue_run(const struct node_config *cfg, const struct rescue_order *order,
	       FILE *say, struct err *e);

#endif

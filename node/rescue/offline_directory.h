/* A data directory that is open, and no node's.
 *
 * The main thread of a process that runs no node. */
#ifndef NODE_RESCUE_OFFLINE_DIRECTORY_H
#define NODE_RESCUE_OFFLINE_DIRECTORY_H

#include <stdio.h>

#include "cluster/core/control/control.h"
#include "cluster/store/dir.h"
#include "cluster/store/hard_state.h"
#include "cluster/store/state.h"
#include "node/config/config.h"

struct stopped {
	const struct node_config *cfg;
	struct mailbox mailbox;
	struct keyring *keyring; /* NULL: no key is given */
	struct store_dir *dir;
	struct hard_state *hard;
	struct log_store *log;
	struct state_store *state;
	struct control control;
	uint64_t last_index, last_term;
	int64_t last_us; /* when that entry was stored; 0: not known */
};

enum stopped_kind {
	STOPPED_IN_USE, /* it holds a cluster, and was made where it lies */
	STOPPED_MAY_BE_COPY,
	STOPPED_MAY_BE_NEW
};

/* One after the other; the caller closes it in any case. cfg is borrowed until
 * then. ERR_LOCKED: a node runs there; ERR_NOTFOUND: it holds no cluster. */
int stopped_open_dir(struct stopped *s, const struct node_config *cfg,
		     enum stopped_kind kind, struct err *e);
int stopped_open_stores(struct stopped *s, struct err *e);
void stopped_close(struct stopped *s);

/* All of the log counts as committed. ERR_NOTFOUND: it holds no cluster. */
int stopped_apply_all(struct stopped *s, struct err *e);
/* One line: whose it is, and how far its log goes. */
void stopped_say_last(const struct stopped *s, FILE *say);

enum { STOPPED_TIME_BYTES = 32 };
/* "2026-12-26 17:50:39 UTC"; gives buf. */
char *stopped_time(int64_t wall_us, char buf[STOPPED_TIME_BYTES]);

#endif

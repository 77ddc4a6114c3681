/* Recent: the last writes to a sealed state, in clear. A row in flight is put,
 * read when its echo comes, and deleted. To seal, place and open it costs more
 * than all else that is done with it; so a write waits here for the commit,
 * where only the last one of a key is made, in the order of the keys, and its
 * value is remembered for a while after that.
 *
 * Owned by one thread, whose every write goes through it. */
#ifndef CLUSTER_STORE_RECENT_H
#define CLUSTER_STORE_RECENT_H

#include "base/kv.h"

enum {
	RECENT_BYTES = 16 << 20,
	/* Of key and value. A larger record goes to the store at once. */
	RECENT_RECORD_BYTES_MAX = 4096
};

struct recent_entries;

struct recent_entries *recent_new(void);
void recent_free(struct recent_entries *r); /* NULL is allowed */

/* The kv to work with in place of the store's, until the next call. Any of its
 * calls but get may write there: what the store lends has to outlive that. */
struct kv recent_over(struct recent_entries *r, const struct kv *store);
/* The store gets all that waits. */
void recent_flush(struct recent_entries *r);

#endif

/* Which large values the ledger's records name: a kv that tells the depot of
 * what is written and deleted through it. For one entry; the thread that
 * applies. */
#ifndef CLUSTER_CORE_LEDGER_CARGO_H
#define CLUSTER_CORE_LEDGER_CARGO_H

#include "cluster/core/storage/depot.h"

struct ledger_watch {
	struct depot *depot;
	const struct kv *under;
	struct kv kv;
};
/* The kv to work on: the one below itself while there is nothing in the depot,
 * for then no record names anything of it. Lives in w. */
const struct kv *ledger_watch(struct ledger_watch *w, struct depot *d,
			      const struct kv *under);

/* Bytes that a change names, beside those that it has. */
uint64_t ledger_cargo_bytes(struct bytes change);
/* Likewise of a dead letter, whose origin has the old row. */
uint64_t ledger_cargo_of_letter(struct bytes change, struct bytes origin);
/* Is all that a change names there? */
bool ledger_cargo_is_there(const struct kv *kv, struct bytes change);

#endif

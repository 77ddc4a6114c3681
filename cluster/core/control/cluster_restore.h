/* The state of a cluster becomes that of a new one, which has no
 * members yet and takes over what the old one left in the databases
 * (docs/internals/design/restore.md). No entry does it: the log begins behind
 * it, and other nodes get it as an image.
 *
 * Pure; the thread that applies. */
#ifndef CLUSTER_CORE_CONTROL_CLUSTER_RESTORE_H
#define CLUSTER_CORE_CONTROL_CLUSTER_RESTORE_H

#include "cluster/core/control/control.h"

struct refounding {
	uint8_t cluster_id[CONTROL_ID_BYTES];
	/* The state stands there afterwards: beyond all entries of the old one.
	 */
	uint64_t index;
	int64_t time_us;
	const char *how; /* for the event: "restored from a backup" */
	const Synod__Command__Audit *record; /* for the audit log; NULL: none */
	bool is_backup;
	/* Can a source of this type be resynchronized? NULL: all can. */
	bool (*is_compared)(const char *type);
};

/* What a person should hear of it. */
struct refounding_report {
	uint64_t n_letters; /* that were dropped */
	size_t n_tables, n_two_way;
	size_t n_without_inventory; /* bidirectional tables */
	size_t n_tokens;            /* API tokens that remain valid */
	size_t n_paused; /* tables of connections with connector state */
};

/* The state has a cluster. c is flushed afterwards, and only good to be freed.
 */
void refounding_apply(struct control *c, const struct kv *kv,
		      const struct refounding *r,
		      struct refounding_report *out);

#endif

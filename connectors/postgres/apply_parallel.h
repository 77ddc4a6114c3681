/* Parallel apply: a large group is written on several sessions at once, and
 * committed in parts, in log order. docs/internals/design/parallel-apply.md has
 * the reasons, and connectors/common/planner/parts.h the scheduling rule.
 *
 *   apply_parallel.c  whether a group is split, and the additional sessions
 *   apply_parts.c     writing and committing the parts
 *
 * It belongs to the handle and its thread. */
#ifndef CONNECTORS_POSTGRES_APPLY_PARALLEL_H
#define CONNECTORS_POSTGRES_APPLY_PARALLEL_H

#include "connectors/postgres/apply.h"
#include "connectors/postgres/pace.h"

struct parallel {
	size_t sessions_max; /* the handle's own included */
	size_t n_sessions;   /* that a large group would get now */
	bool is_bidirectional;
	struct apply_handle *extra[PARTS_MAX - 1];
	size_t n_extra;
	int64_t used_ms;    /* when they last wrote */
	struct arena arena; /* of one group */

	struct pg_pace pace;
	int64_t round_trip_us; /* the shortest so far; 0: not measured */

	/* Back-offs: of the next measurement of the round trip, of opening more
	 * sessions, and of splitting at all, with the reason for that. */
	struct apply_rest no_probe, no_connection, no_split;
	enum meter why_no_split;
	uint64_t n_serial; /* groups in a row that were not worth splitting */
};

/* -- apply_parallel.c ------------------------------------------------------ */
/* Sets h->parallel, also if it fails. It opens no session yet. */
int pg_parallel_open(struct apply_handle *h, struct err *e);
void pg_parallel_close(struct apply_handle *h);
/* As apply.pacing.count_sessions. */
size_t pg_parallel_count_sessions(const struct apply_handle *h);
/* As apply.load.count_spare_sessions. */
int pg_parallel_count_load_sessions(struct apply_handle *h, struct err *e);
/* As apply.submit, by splitting the group or by pg_apply_write_serial. Once a
 * part is committed, a rejected row gives ERR_CLOSED, not ERR_DATA: the caller
 * must reopen the target, and continue from its checkpoint. */
int pg_parallel_write(struct apply_handle *h, const struct apply_group *g,
		      struct apply_rejects *rejects, struct err *e);
/* False: pg_parallel_write would not even examine the next group. */
bool pg_parallel_may_split(const struct apply_handle *h);
/* Counts a group that was written on one session for that reason. */
void pg_parallel_count_serial(const struct apply_handle *h);
/* Closes the additional sessions, which rolls back what they have open; or does
 * so only if they have not been used for a while. */
void pg_parallel_disconnect(struct apply_handle *h);
void pg_parallel_disconnect_idle(struct apply_handle *h);

/* -- apply_parts.c --------------------------------------------------------- */
struct parallel_group {
	const struct apply_group *group;
	struct plan_parts parts;
	bool lacks_cuts; /* only more log entries would make it worthwhile */
	/* Set by pg_parts_write. The committed parts end at `index`. */
	size_t n_committed;
	uint64_t index;
	bool is_outdated; /* the guard has found a new side effect */
	bool is_captured; /* the checkpoint is published */
};
/* Commits as many parts as it can, and rolls back the others. It needs an
 * additional session for each part but the first. An error means that the
 * handle's own session is broken, or that the call was interrupted. */
int pg_parts_write(struct apply_handle *h, struct parallel_group *p,
		   struct err *e);

#endif

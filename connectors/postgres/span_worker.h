/* Span worker: copies one span at a time on a thread of its own, between a
 * source session and an additional target session, and leaves the target's
 * transaction open. It keeps both sessions for the next span.
 *
 * The task's thread calls all functions. From start to join, the worker's
 * thread owns the struct, except for the atomic fields and what identifies the
 * span. */
#ifndef CONNECTORS_POSTGRES_SPAN_WORKER_H
#define CONNECTORS_POSTGRES_SPAN_WORKER_H

#include <stdatomic.h>

#include "base/thread.h"
#include "connectors/postgres/span_copy.h"

enum span_stage {
	SPAN_STAGE_CONNECTING,
	SPAN_STAGE_COPYING,
	SPAN_STAGE_DONE,
	SPAN_STAGE_NO_SESSION, /* the source has none to spare */
};

/* Starts as zero. */
struct span_worker {
	uint32_t connection_id; /* of the source; 0: options are not read */
	struct options options;
	struct session from;
	struct apply_handle *to;
	int to_pid; /* of its server process */
	struct wait_bell cancel;
	struct wait_bell *news; /* rings when the stage changes */
	struct thread thread;

	/* It does without a session that an application may need. */
	bool is_optional;
	uint64_t index; /* of the span's log entry */
	struct value_buf encoded;
	struct span_copy copy;
	_Atomic enum span_stage stage;
	atomic_bool is_slow; /* the target has been silent for a long time */
	_Atomic int64_t moved_us; /* see progress.h */
	int result;               /* as of pg_span_copy_run */
	struct err why;
};

/* Takes a copy of the span, and reads the options of its source. */
int pg_span_worker_assign(struct span_worker *w, const struct apply_span *s,
			  const struct apply_target *target, struct err *e);
/* Opens the source session if necessary, and has it obey the bell. */
int pg_span_worker_connect(struct span_worker *w, const struct wait_bell *bell,
			   struct err *e);
/* Opens the target session if necessary, and starts the assigned span. */
int pg_span_worker_start(struct span_worker *w, struct apply_handle *h,
			 struct wait_bell *news, struct err *e);
/* Waits for the thread. From then on, the target session obeys h's bell. */
void pg_span_worker_join(struct span_worker *w, struct apply_handle *h);
/* Stops the thread, and rolls back by closing the target session. */
void pg_span_worker_cancel(struct span_worker *w);
/* Cancels, and frees everything. The worker can be used again. */
void pg_span_worker_close(struct span_worker *w);

#endif

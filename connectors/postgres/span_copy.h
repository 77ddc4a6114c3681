/* Span copy: relays the rows of one span from COPY TO in the source to COPY
 * FROM in the target, without decoding them. This requires the same column
 * types on both sides, and the snapshot that the source's capture holds open.
 *
 * It uses only the two sessions and the buffers of `to`, so several copies can
 * run on separate threads. */
#ifndef CONNECTORS_POSTGRES_SPAN_COPY_H
#define CONNECTORS_POSTGRES_SPAN_COPY_H

#include "connectors/postgres/apply.h"
#include "connectors/postgres/span.h"

struct span_copy {
	struct session *from;
	struct apply_handle *to;
	const struct apply_target *target;
	const Synod__Definition__Side *source_side;
	struct span span;
	uint64_t n_rows; /* the result */

	/* The rest is private and starts as zero. */
	uint8_t *fields;
	bool is_binary;
	/* Keys that the target has in the range: an array for each column. */
	const char **existing;
	bool has_target_failed;
	size_t buffered_bytes; /* relayed since the last read of the socket */
};

/* Whether spans can be written to the table. If not, e says why. */
bool pg_span_copy_is_possible(const struct apply_target *t, struct err *e);
/* Begins a source transaction in the span's snapshot, locks the table, and
 * checks its file and column types. Any error concerns the source. */
int pg_span_copy_begin(struct span_copy *x, struct err *e);
/* Writes the rows in the open transaction of `to`. Returns 1 if all are
 * written. Returns 0 if the source failed or the target rejected them; the
 * caller then rolls back. An error means that the target is busy or
 * unreachable. */
int pg_span_copy_run(struct span_copy *x, struct err *e);
/* Ends the source transaction, or closes the session if that is impossible. */
void pg_span_copy_end(struct span_copy *x);

#endif

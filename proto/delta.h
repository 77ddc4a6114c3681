/* Delta: the difference between two source positions, for Batch.delta. A
 * position describes every table of its source, and a batch changes few of
 * them, so the log stores only the bytes that differ. Positions are opaque
 * here: any byte may change, and so may the length.
 *
 *   u64    digest64 of the old position
 *   then, for each run of bytes that differs, in order:
 *   varint length of the common bytes before it
 *   bytes  what the old position has there
 *   bytes  what the new position has there
 *
 * A delta holds both versions of each run, so a reader of the log can also walk
 * backwards from the position in the state.
 *
 * Pure; any thread. Outputs must not overlap inputs. */
#ifndef PROTO_DELTA_H
#define PROTO_DELTA_H

#include "proto/value.h"

/* Appends the delta that leads from one position to the other. */
void delta_make(struct bytes from, struct bytes to, struct value_buf *out);
/* Replaces the content of `to` with the new position. False: the delta is
 * malformed or was made from another position; `to` is then undefined. */
bool delta_apply(struct bytes delta, struct bytes from, struct value_buf *to);
/* The inverse of delta_apply, with the same failures. */
bool delta_revert(struct bytes delta, struct bytes to, struct value_buf *from);

#endif

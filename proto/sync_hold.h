/* What the holder of a sync and the cluster agree on
 * (docs/internals/design/wait.md). */
#ifndef PROTO_SYNC_HOLD_H
#define PROTO_SYNC_HOLD_H

/* The leader ends a hold that has not been renewed for this long. */
enum { SYNC_HOLD_LEASE_MS = 30 * 1000 };

#endif

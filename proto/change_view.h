/* Access to changes that have been validated already, without decoding their
 * values. Pure; any thread. */
#ifndef PROTO_CHANGE_VIEW_H
#define PROTO_CHANGE_VIEW_H

#include "proto/change.h"

/* Like change_decode(), but it may not notice an invalid value. It takes
 * constant time unless the change has old values or a new key. On failure, out
 * is undefined. */
int change_view(struct bytes whole, struct change *out);

/* The old values of a change that has them, as an encoded PATCH in the arena.
 */
struct bytes change_base(const struct change *c, struct arena *arena);

#endif

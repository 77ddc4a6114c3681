/* Hands the allocations of one arena to another, for a thread that has built a
 * result in an arena of its own. The caller must own both. */
#ifndef BASE_ARENA_ADOPT_H
#define BASE_ARENA_ADOPT_H

#include "base/arena.h"

/* Pointers into `from` stay valid for as long as those into `to`. `from` is
 * empty afterward. */
void arena_adopt(struct arena *to, struct arena *from);

#endif

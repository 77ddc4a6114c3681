/* Arena: many small allocations that die together. Owned by one thread. */
#ifndef BASE_ARENA_H
#define BASE_ARENA_H

#include <stddef.h>

struct arena_block;

struct arena {
	struct arena_block *head;
	size_t used_bytes;  /* handed out since the last clear */
	size_t block_bytes; /* size of a fresh block */
};

void arena_init(struct arena *a, size_t block_bytes);
/* 16-byte aligned, not initialised. Never NULL. */
void *arena_alloc(struct arena *a, size_t len);
void *arena_copy(struct arena *a, const void *data, size_t len);
char *arena_strdup(struct arena *a, const char *s);
/* Those bytes, and a NUL behind them. */
char *arena_text(struct arena *a, const void *data, size_t len);
/* A copy of a list of n items, and n_more of zeros behind them. */
void *arena_widen(struct arena *a, const void *list, size_t n, size_t n_more,
		  size_t item_bytes);
/* n items, all zeros; n may be 0. */
void *arena_zero(struct arena *a, size_t n, size_t item_bytes);
void arena_clear(struct arena *a); /* everything dies, one block is kept */
void arena_free(struct arena *a);
/* Moves the allocations of `from` to `to`, for a thread that has built a result
 * in an arena of its own. The caller must own both. Pointers into `from` stay
 * valid for as long as those into `to`, and `from` is empty afterward. */
void arena_adopt(struct arena *to, struct arena *from);

#endif

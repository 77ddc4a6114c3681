/* A set of 64-bit digests, for a known number of members. Digests that differ
 * only in their lowest bit count as equal. Owned by one thread. */
#ifndef BASE_DIGEST_SET_H
#define BASE_DIGEST_SET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct digest_set {
	uint64_t *slots; /* 0: free */
	size_t mask;
	size_t n, n_max;
};

void digest_set_init(struct digest_set *s, size_t n_max);
void digest_set_free(struct digest_set *s);
/* Raises n_max if the set is full, for a caller that cannot know the number. */
void digest_set_make_room(struct digest_set *s);
void digest_set_add(struct digest_set *s, uint64_t digest);
bool digest_set_has(const struct digest_set *s, uint64_t digest);

#endif

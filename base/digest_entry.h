/* A sorted array that finds the elements of another array by their digests.
 * Pure; any thread. */
#ifndef BASE_DIGEST_ENTRY_H
#define BASE_DIGEST_ENTRY_H

#include <stddef.h>
#include <stdint.h>

struct digest_entry {
	uint64_t digest;
	size_t row;
};

/* Sorts by digest, and then by row. */
void digest_entries_sort(struct digest_entry *list, size_t n);
/* Returns the first element whose digest is not smaller, or n. */
size_t digest_entries_find(const struct digest_entry *list, size_t n,
			   uint64_t digest);

#endif

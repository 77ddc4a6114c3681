#include "base/digest_entry.h"

#include <stdlib.h>

static int by_digest_and_row(const void *a, const void *b)
{
	const struct digest_entry *x = a, *y = b;

	if (x->digest != y->digest)
		return x->digest < y->digest ? -1 : 1;
	return x->row < y->row ? -1 : x->row > y->row;
}

void digest_entries_sort(struct digest_entry *list, size_t n)
{
	qsort(list, n, sizeof *list, by_digest_and_row);
}

size_t digest_entries_find(const struct digest_entry *list, size_t n,
			   uint64_t digest)
{
	size_t low = 0, high = n;

	while (low < high) {
		size_t middle = low + (high - low) / 2;

		if (list[middle].digest < digest)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

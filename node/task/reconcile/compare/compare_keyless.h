/* A table without a key is compared as a multiset. The digest of a row's values
 * takes the place of its key, and the number of such rows that of its values.
 * One thread. */
#ifndef NODE_TASK_RECONCILE_COMPARE_COMPARE_KEYLESS_H
#define NODE_TASK_RECONCILE_COMPARE_COMPARE_KEYLESS_H

#include "connectors/interface/read.h"
#include "node/task/reconcile/compare/compare.h"

enum { COMPARE_KEYLESS_BYTES = 8 };
/* The key of the rows that have this compare_digest; it lends buf. */
struct bytes compare_keyless_key(uint64_t digest,
				 uint8_t buf[COMPARE_KEYLESS_BYTES]);

struct compare_search {
	const struct bytes *keys; /* of compare_keyless_key */
	size_t n;
	void *ctx;
	uint64_t (*digest)(void *ctx, const struct reader_row *row);
	/* Once for each row that takes part and has keys[place]. */
	void (*found)(void *ctx, size_t place, const struct reader_row *row);
};
/* Scans the table with a reader that has read nothing yet. */
int compare_keyless_find(const struct connector *k, struct reader_handle *h,
			 const struct compare_search *search, struct err *e);

#endif

/* Key cache: the foreign keys and unique indexes of an apply task's tables, for
 * the lookups of row_deps.h. They are read at their first use. One thread. */
#ifndef CONNECTORS_COMMON_CONSTRAINT_KEY_CACHE_H
#define CONNECTORS_COMMON_CONSTRAINT_KEY_CACHE_H

#include "connectors/common/constraint/foreign_key.h"

struct apply_row; /* interface/apply_row.h */

struct key_cache {
	const struct connector_table *tables;
	size_t n_tables;
	/* Adds the keys of the table at this place. */
	int (*read)(void *ctx, size_t table, struct foreign_keys *out,
		    struct err *e);
	void *ctx;
	/* Keys stay in it when they are replaced, because a refs borrows them.
	 */
	struct arena *arena;

	struct row_deps_key *keys; /* NULL: not read yet */
	size_t n_keys;
};

/* Reads the keys if they are not cached. */
int key_cache_fill(struct key_cache *c, struct err *e);
/* Empties the cache if a table of these rows has gained or lost a key. A table
 * that cannot be described now counts as unchanged. */
int key_cache_check(struct key_cache *c, const struct apply_row *rows, size_t n,
		    struct err *e);

#endif

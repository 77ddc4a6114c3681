/* The key index, which finds the files and positions of rows.
 *
 * A data file never changes, so each has an index of its own: a hash table in
 * the session's temporary file. It is built from the file's key columns when a
 * key first falls within the file's bounds, and is dropped with the file.
 * Nothing has to be kept or repaired after a failover or a compaction.
 *
 * The temporary file has only 96-bit hashes under a random seed. One thread. */
#ifndef CONNECTORS_ICEBERG_INDEX_H
#define CONNECTORS_ICEBERG_INDEX_H

#include "connectors/iceberg/table.h"

struct ice_lookup {
	struct bytes key; /* as key.h encodes it */
	void *owner;      /* for the caller */
	uint64_t hash;
	uint32_t check; /* more bits of the hash */
};

/* Returns the lookup of a key, which it borrows, without an owner. */
struct ice_lookup ice_index_lookup(const struct ice_session *s,
				   struct bytes key);

struct ice_search {
	const struct ice_binding *binding;
	struct ice_lookup *list; /* by ascending key */
	size_t n;
	/* It is called for each row with one of the keys, even a deleted one.
	 */
	void (*found)(void *owner, struct ice_file *f, uint64_t row);
};

void ice_index_sort(struct ice_search *search);
/* Searches all data files that are not removed. The binding's key must be the
 * one with which they were indexed so far. */
int ice_index_search(struct ice_table *t, const struct ice_search *search,
		     struct err *e);
void ice_index_drop(struct ice_session *s, struct ice_file *f);

#endif

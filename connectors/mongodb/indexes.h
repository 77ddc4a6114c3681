/* The TTL indexes of a collection, and the index of its natural key. */
#ifndef CONNECTORS_MONGODB_INDEXES_H
#define CONNECTORS_MONGODB_INDEXES_H

#include "connectors/mongodb/client.h"
#include "connectors/mongodb/document.h"

enum { MONGODB_TTL_INDEXES_MAX = 8 };

struct mongodb_indexes {
	const struct mongodb_mapping *mapping;
	bool has_unique_key;
	size_t n_ttl;
	struct mongodb_ttl {
		char path[256];
		size_t field; /* n_fields if it has no column of its own */
		int64_t seconds;
	} ttl[MONGODB_TTL_INDEXES_MAX];
};

/* There are none if the collection is missing, or the user may not list them.
 */
int mongodb_indexes_read(struct mongodb_client *c,
			 const struct mongodb_mapping *m,
			 struct mongodb_indexes *out, struct err *e);
/* May a TTL index have deleted the document of this row? */
bool mongodb_indexes_expire(const struct mongodb_indexes *x,
			    const struct value *values, size_t n);

#endif

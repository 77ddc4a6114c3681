/* The limit on values that are cleared, for each column and hour. */
#ifndef CONNECTORS_LDAP_CLEARS_H
#define CONNECTORS_LDAP_CLEARS_H

#include "connectors/ldap/directory.h"

struct clears {
	const struct entry_shape *shape;
	uint64_t *counts; /* one per column */
	int64_t until_ms;
};

struct clears_limit {
	void *ctx;
	/* Raises *max if the sync's size allows more. */
	int (*raise)(void *ctx, uint64_t *max, struct err *e);
	uint64_t max;
	struct apply_rejects *rejects;
};

/* ERR_DATA: the rows that are part of a mass clearing were rejected. */
int clears_guard(struct clears *c, struct directory *d,
		 const struct apply_group *g, struct clears_limit *limit,
		 struct err *e);

#endif

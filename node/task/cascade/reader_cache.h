/*
 * A reader cache reads several tables of one connection on one session. Opening
 * a reader costs catalog queries, so it keeps the readers of recent tables if
 * the connector allows that. They do not follow schema changes, so the owner
 * should close a cache that is idle.
 *
 * It belongs to one thread. Set the first two fields, and zero the rest.
 */
#ifndef NODE_TASK_CASCADE_READER_CACHE_H
#define NODE_TASK_CASCADE_READER_CACHE_H

#include "connectors/interface/target.h"

enum { READER_CACHE_TABLES = 16 };

struct reader_cache {
	const struct connector *connector;
	const struct connector_target *target;
	struct apply_handle *borrowed; /* NULL if it has its own session */
	/* The first reader owns the session, unless that is borrowed. */
	struct reader_handle *readers[READER_CACHE_TABLES];
	const struct connector_table *tables[READER_CACHE_TABLES];
	size_t n;
};

/* Returns a reader for lookups, which is valid until the next call. The table
 * must stay unchanged until the cache is closed, which an error also does. */
int reader_cache_get(struct reader_cache *c,
		     const struct connector_table *table,
		     struct reader_handle **out, struct err *e);
/* Makes later readers use the session of this target, which needs
 * apply.sql.open_reader. With NULL they use a session of the cache's own. */
void reader_cache_borrow(struct reader_cache *c, struct apply_handle *target);
/* Closes all readers. The cache stays usable. */
void reader_cache_close(struct reader_cache *c);

#endif

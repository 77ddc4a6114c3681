/* Remembers which tables of a connection reference which, for the comparisons
 * of one owner. MariaDB opens all tables to list them, so one listing for each
 * compared table would take quadratic time. Any thread may use it. */
#ifndef NODE_TASK_RECONCILE_COMPARE_REFERRER_CACHE_H
#define NODE_TASK_RECONCILE_COMPARE_REFERRER_CACHE_H

#include "connectors/interface/list.h"
#include "proto/definition_types.h"
#include "proto/value.h"

struct referrer_cache;

struct referrer_search {
	const struct connector *connector;
	struct reader_handle *handle;
	const Synod__Definition__Side *parent;
	int64_t (*now_us)(void *ctx);
	void *ctx;
};

struct referrer_cache *referrer_cache_new(void);
void referrer_cache_free(struct referrer_cache *c);
/* Replaces `name` with the next one, in byte order, of a table that references
 * the parent. Names include their terminator, and an empty one stands before
 * the first and after the last. A listing is reused for 20 times as long as it
 * took. */
int referrer_cache_next(struct referrer_cache *c,
			const struct referrer_search *s, struct value_buf *name,
			struct err *e);

#endif

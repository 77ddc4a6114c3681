#include "node/task/reconcile/compare/referrer_cache.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/map.h"
#include "base/thread.h"
#include "cluster/core/definitions/catalog.h"
#include "connectors/interface/apply_abilities.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"

enum { REUSE_FACTOR = 20 };

struct referrer_listing {
	struct map
		*pairs; /* Each key is a parent's name, and then a child's. */
	int64_t until_us;
};

struct referrer_cache {
	pthread_mutex_t lock;
	struct referrer_listing listings[CATALOG_CONNECTIONS + 1];
};

struct referrer_cache *referrer_cache_new(void)
{
	struct referrer_cache *c = mem_zero(1, sizeof *c);

	CHECK(pthread_mutex_init(&c->lock, NULL) == 0);
	return c;
}

void referrer_cache_free(struct referrer_cache *c)
{
	for (size_t i = 0; i <= CATALOG_CONNECTIONS; i++)
		map_free(c->listings[i].pairs);
	pthread_mutex_destroy(&c->lock);
	free(c);
}

static void add_pair(void *pairs, const char *child, const char *parent,
		     bool is_taken_along)
{
	struct value_buf key = {0};

	value_buf_put(&key, parent, strlen(parent) + 1);
	value_buf_put(&key, child, strlen(child) + 1);
	map_put(pairs, value_buf_view(&key), (struct bytes){0});
	value_buf_free(&key);
}

static int refresh_listing(struct referrer_listing *l,
			   const struct referrer_search *s, struct err *e)
{
	const int64_t from_us = s->now_us(s->ctx);

	if (l->pairs && from_us < l->until_us)
		return 0;
	map_free(l->pairs);
	l->pairs = map_new();
	const int rc = s->connector->read.referrers(
		s->handle, &(struct apply_referrers){l->pairs, add_pair}, e);
	const int64_t to_us = s->now_us(s->ctx);

	l->until_us = rc ? 0 : to_us + REUSE_FACTOR * (to_us - from_us);
	return rc;
}

static void seek_child(const struct map *pairs, const char *parent,
		       struct value_buf *name)
{
	const size_t len = strlen(parent) + 1;
	struct value_buf from = {0};
	struct bytes key, none;

	value_buf_put(&from, parent, len);
	value_buf_put(&from, name->data, name->len);
	name->len = 0;
	if (map_seek(pairs, value_buf_view(&from), true, &key, &none) &&
	    key.len > len && memcmp(key.data, parent, len) == 0)
		value_buf_put(name, key.data + len, key.len - len);
	value_buf_free(&from);
}

int referrer_cache_next(struct referrer_cache *c,
			const struct referrer_search *s, struct value_buf *name,
			struct err *e)
{
	CHECK(s->parent->connection_id <= CATALOG_CONNECTIONS);
	struct referrer_listing *l = &c->listings[s->parent->connection_id];

	thread_lock(&c->lock);
	const int rc = refresh_listing(l, s, e);

	if (rc == 0)
		seek_child(l->pairs, s->parent->table, name);
	thread_unlock(&c->lock);
	return rc;
}

#include "node/task/cascade/reader_cache.h"

#include "base/check.h"
#include "connectors/interface/connector.h"

static void close_last(struct reader_cache *c)
{
	c->connector->read.close(c->readers[--c->n]);
}

void reader_cache_close(struct reader_cache *c)
{
	while (c->n)
		close_last(c);
}

void reader_cache_borrow(struct reader_cache *c, struct apply_handle *target)
{
	CHECK(!target || c->connector->apply.sql.open_reader);
	if (c->borrowed != target)
		reader_cache_close(c);
	c->borrowed = target;
}

/* Makes the last reader of the cache one of this table. */
static int add_reader(struct reader_cache *c,
		      const struct connector_table *table, struct err *e)
{
	const struct connector *k = c->connector;
	const bool is_shared = c->borrowed || k->read.open_beside;
	int rc = 0;

	if (c->n && !is_shared && k->read.turn)
		return k->read.turn(c->readers[0], table, e);
	if (c->n == (is_shared ? READER_CACHE_TABLES : 1))
		close_last(c);
	struct reader_handle **out = &c->readers[c->n];

	if (c->borrowed)
		rc = k->apply.sql.open_reader(c->borrowed, table, out, e);
	else if (c->n)
		rc = k->read.open_beside(c->readers[0], table, out, e);
	else
		rc = k->read.open(c->target, table, out, e);
	c->n += rc == 0;
	return rc;
}

int reader_cache_get(struct reader_cache *c,
		     const struct connector_table *table,
		     struct reader_handle **out, struct err *e)
{
	for (size_t i = 0; i < c->n; i++) {
		if (c->tables[i] == table) {
			*out = c->readers[i];
			return 0;
		}
	}
	const int rc = add_reader(c, table, e);

	if (rc) {
		reader_cache_close(c);
		return rc;
	}
	c->tables[c->n - 1] = table;
	*out = c->readers[c->n - 1];
	return 0;
}

/* The cheap reads by which the apply task notices that somebody has dropped,
 * restored or edited a one-way target. */
#include "base/digest.h"
#include "connectors/mongodb/apply.h"
#include "connectors/mongodb/batch.h"
#include "connectors/mongodb/checkpoint.h"
#include "connectors/mongodb/element.h"
#include "connectors/mongodb/reader.h"
#include "proto/definition.pb-c.h"
#include "proto/limits.h"

int mongodb_apply_checkpoint(struct apply_handle *h, uint64_t *out,
			     struct err *e)
{
	return mongodb_checkpoint_read(&h->client, &h->owner, out, e);
}

static const struct connector_table *table_at(const struct apply_handle *h,
					      size_t table)
{
	return h->collections[table].mapping->table;
}

static int take_digest(void *ctx, const bson_t *document, struct err *e)
{
	*(uint64_t *)ctx = digest64(bson_get_data(document), document->len) | 1;
	return 0;
}

static int digest_end(struct mongodb_client *c, const char *collection,
		      int32_t direction, uint64_t *out, struct err *e)
{
	return mongodb_query(c,
			     BCON_NEW("find", BCON_UTF8(collection), "sort",
				      "{", "_id", BCON_INT32(direction), "}",
				      "projection", "{", "_id", BCON_INT32(1),
				      "}", "limit", BCON_INT32(1)),
			     take_digest, out, e);
}

static int take_writes(void *ctx, const bson_t *document, struct err *e)
{
	static const char *const paths[] = {"latencyStats.writes.ops",
					    "latencyStats.transactions.ops"};
	bson_iter_t it;

	for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++)
		if (element_find(document, paths[i], &it))
			*(uint64_t *)ctx += (uint64_t)bson_iter_as_int64(&it);
	return 0;
}

/* Without the privilege collStats, edits are left to verification. */
static int count_writes(struct mongodb_client *c, const char *collection,
			uint64_t *out, struct err *e)
{
	const int rc = mongodb_query(
		c,
		BCON_NEW("aggregate", BCON_UTF8(collection), "pipeline", "[",
			 "{", "$collStats", "{", "latencyStats", "{", "}", "}",
			 "}", "]", "cursor", "{", "}"),
		take_writes, out, e);

	return rc == ERR_PERMISSION ? 0 : rc;
}

int mongodb_apply_look(struct apply_handle *h, size_t table,
		       struct apply_sight *out, struct err *e)
{
	const char *name = table_at(h, table)->side->table;
	struct target_collection *target = &h->collections[table];
	struct mongodb_client *c = &h->client;
	struct mongodb_collection info;
	int rc = mongodb_collection_info(c, name, &info, e);

	if (rc || !info.exists)
		return rc ? rc : connector_table_gone(table_at(h, table), e);
	struct apply_sight sight = {
		.stamp = digest64(info.uuid, sizeof info.uuid) | 1};

	rc = digest_end(c, name, 1, &sight.first, e);
	rc = rc ? rc : digest_end(c, name, -1, &sight.last, e);
	rc = rc ? rc : count_writes(c, name, &sight.touch, e);
	rc = rc ? rc
		: mongodb_indexes_read(c, target->mapping, &target->indexes, e);
	sight.has_expiry = target->indexes.n_ttl > 0;
	if (rc == 0)
		*out = sight;
	return rc;
}

int mongodb_apply_find(struct apply_handle *h, const struct apply_row *row,
		       uint64_t *digest, struct err *e)
{
	const struct mongodb_lookup lookup = {
		.mapping = mongodb_collection_of(h, row)->mapping,
		.keys = &row->change.key,
		.n = 1,
		.each = take_digest,
		.ctx = digest};

	*digest = 0;
	return mongodb_lookup(&h->client, &lookup, e);
}

static int take_count(void *ctx, const bson_t *document, struct err *e)
{
	bson_iter_t it;

	if (element_find(document, "n", &it))
		*(uint64_t *)ctx = (uint64_t)bson_iter_as_int64(&it);
	return 0;
}

/* The count command would return an estimate. */
int mongodb_apply_count(struct apply_handle *h, size_t table, uint64_t *n,
			struct err *e)
{
	*n = 0;
	return mongodb_query(
		&h->client,
		BCON_NEW("aggregate",
			 BCON_UTF8(table_at(h, table)->side->table), "pipeline",
			 "[", "{", "$limit", BCON_INT32(LIMIT_COUNT_ROWS), "}",
			 "{", "$count", "n", "}", "]", "hint", "{", "_id",
			 BCON_INT32(1), "}", "cursor", "{", "}"),
		take_count, n, e);
}

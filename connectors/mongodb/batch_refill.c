/* A TRUNCATE spares the documents that a later change inserts again, so that
 * they keep their unmapped fields. One that is still waiting for its change is
 * deleted after all when another row needs its unique value. */
#include "connectors/mongodb/batch.h"
#include "connectors/mongodb/element.h"
#include "connectors/mongodb/reader.h"
#include "proto/definition.pb-c.h"

enum { LIST_BYTES = 64 << 10, ARENA_BYTES = 1024 };

/* Deletes some of the documents that queries return. */
struct removal {
	struct batch_attempt *attempt;
	size_t row; /* for which it does so */
	struct mongodb_mapping *mapping;
	struct arena arena;
	bson_t ids; /* an array of those that are still to be deleted */
	uint32_t n_ids;
	/* The spared keys, if documents can share one. Only the first stays. */
	struct map *spared;
	struct mongodb_batch *batch;
	const struct batch_collection *collection;
};

static void begin_removal(struct removal *x, struct batch_attempt *a,
			  size_t row)
{
	*x = (struct removal){
		.attempt = a,
		.row = row,
		.mapping =
			mongodb_collection_of(a->handle, &a->group->rows[row])
				->mapping};
	arena_init(&x->arena, ARENA_BYTES);
	bson_init(&x->ids);
}

static int delete_listed(struct removal *x, struct err *e)
{
	bson_t *filter = BCON_NEW("_id", "{", "$in", BCON_ARRAY(&x->ids), "}");

	bson_reinit(&x->ids);
	x->n_ids = 0;
	return mongodb_batch_delete(x->attempt, x->row, filter, e);
}

static int list_document(struct removal *x, const bson_t *document,
			 struct err *e)
{
	bson_iter_t id;

	if (element_find(document, "_id", &id))
		(void)bson_append_iter(&x->ids, ELEMENT_INDEX(x->n_ids++), -1,
				       &id);
	return x->ids.len > LIST_BYTES ? delete_listed(x, e) : 0;
}

static int end_removal(struct removal *x, int rc, struct err *e)
{
	if (rc == 0 && x->n_ids)
		rc = delete_listed(x, e);
	bson_destroy(&x->ids);
	map_free(x->spared);
	arena_free(&x->arena);
	return rc;
}

/* Sets *key, which is valid until the next call. */
static bool is_refilled(struct removal *x, const bson_t *document,
			struct bytes *key)
{
	const struct apply_group *g = x->attempt->group;

	arena_clear(&x->arena);
	struct value *values =
		arena_zero(&x->arena, x->mapping->n_fields, sizeof *values);

	mongodb_document_read_id(x->mapping, document, &x->arena, values);
	*key = mongodb_document_key(x->mapping, values, &x->arena);
	return key->len &&
	       g->is_refilled(g->refill_ctx, &g->rows[x->row], *key);
}

/* -- TRUNCATE -------------------------------------------------------------- */
static int take_truncated(void *ctx, const bson_t *document, struct err *e)
{
	struct removal *x = ctx;
	struct bytes key, unused;

	if (!is_refilled(x, document, &key) ||
	    (x->spared && map_get(x->spared, key, &unused)))
		return list_document(x, document, e);
	if (x->spared)
		map_put(x->spared, key, (struct bytes){0});
	return 0;
}

/* This reads the snapshot that a delete of all documents would read. */
static int delete_unless_refilled(struct batch_attempt *a, size_t row,
				  struct err *e)
{
	struct removal x;

	begin_removal(&x, a, row);
	x.spared = x.mapping->has_natural_key ? map_new() : NULL;
	return end_removal(&x,
			   mongodb_scan_keys(&a->handle->client, x.mapping,
					     take_truncated, &x, e),
			   e);
}

/* Dropping the collection would lose its indexes, and cannot be part of a
 * transaction. */
int mongodb_batch_truncate(struct batch_attempt *a, size_t row, struct err *e)
{
	const char *collection = a->group->rows[row].table->side->table;
	const int rc = a->group->is_refilled
			       ? delete_unless_refilled(a, row, e)
			       : mongodb_batch_delete(a, row, bson_new(), e);

	return rc < 0 ? err_about(e, rc, collection, NULL) : rc;
}

/* -- unique values of spared documents ------------------------------------- */
/* The documents of the batch itself exchange their values in place. */
static int take_holder(void *ctx, const bson_t *document, struct err *e)
{
	struct removal *x = ctx;
	struct bytes key, unused;

	return is_refilled(x, document, &key) &&
			       !map_get(x->batch->items,
					mongodb_batch_name(x->batch,
							   x->collection, key),
					&unused)
		       ? list_document(x, document, e)
		       : 0;
}

static int delete_holders(struct removal *x, const struct row_deps_key *index,
			  struct err *e)
{
	const struct batch_attempt *a = x->attempt;
	int rc = 0;

	for (size_t i = x->row; rc == 0 && i < x->batch->end;) {
		bson_t any = BSON_INITIALIZER;
		uint32_t n = 0;

		for (; i < x->batch->end && any.len < LIST_BYTES; i++) {
			const struct apply_row *row = &a->group->rows[i];
			bson_t filter = BSON_INITIALIZER;

			if (!a->is_skipped[i] &&
			    row->change.table_id == index->child_id &&
			    mongodb_holder_filter(x->mapping, index, row,
						  &filter))
				bson_append_document(&any, ELEMENT_INDEX(n++),
						     -1, &filter);
			bson_destroy(&filter);
		}
		if (n)
			rc = mongodb_query(
				&a->handle->client,
				BCON_NEW(
					"find",
					BCON_UTF8(
						x->mapping->table->side->table),
					"filter", "{", "$or", BCON_ARRAY(&any),
					"}"),
				take_holder, x, e);
		bson_destroy(&any);
	}
	return rc;
}

static bool has_only_keys(const struct mongodb_mapping *m,
			  const struct row_deps_key *index)
{
	for (size_t i = 0; i < index->n; i++)
		if (index->fields[i] >= m->n_keys)
			return false;
	return true;
}

int mongodb_batch_free_values(struct mongodb_batch *b,
			      const struct batch_collection *c, struct err *e)
{
	struct batch_attempt *a = b->attempt;
	const struct apply_handle *h = a->handle;
	const struct mongodb_mapping *m = c->target->mapping;
	size_t first = b->first;
	struct removal x;
	int rc = 0;

	while (a->group->rows[first].change.table_id != m->table->table->id)
		first++;
	begin_removal(&x, a, first);
	x.batch = b;
	x.collection = c;
	for (size_t i = 0; rc == 0 && i < h->n_indexes; i++)
		if (h->indexes[i].child_id == m->table->table->id &&
		    !has_only_keys(m, &h->indexes[i]))
			rc = delete_holders(&x, &h->indexes[i], e);
	return end_removal(&x, rc, e);
}

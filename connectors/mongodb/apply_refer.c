/* Which dead letters are worth another try. MongoDB has no foreign keys, so a
 * row only waits for a unique value that another document still has. */
#include "connectors/mongodb/apply.h"
#include "connectors/mongodb/batch.h"
#include "connectors/mongodb/reader.h"
#include "proto/definition.pb-c.h"

/* A partial index, or one with a collation, may not serve the query. */
enum { SEARCH_MS = 1000 };

struct duplicate {
	struct mongodb_mapping *mapping;
	struct bytes own_key;
	struct value_buf found;
};

static int take_duplicate(void *ctx, const bson_t *document, struct err *e)
{
	struct duplicate *d = ctx;
	struct change row;

	mongodb_batch_encode(d->mapping, document, &d->found);
	if (d->found.len && (change_decode(value_buf_view(&d->found), &row) ||
			     bytes_compare(row.key, d->own_key) == 0))
		d->found.len = 0;
	return 0;
}

int mongodb_find_duplicate(struct apply_handle *h, const struct apply_row *row,
			   const bson_t *filter, struct value_buf *out,
			   struct err *e)
{
	struct duplicate d = {.mapping = mongodb_collection_of(h, row)->mapping,
			      .own_key = row->change.key};
	const int rc = mongodb_query(
		&h->client,
		BCON_NEW("find", BCON_UTF8(row->table->side->table), "filter",
			 BCON_DOCUMENT(filter), "limit", BCON_INT32(1),
			 "maxTimeMS", BCON_INT32(SEARCH_MS)),
		take_duplicate, &d, e);

	if (d.found.len)
		value_buf_put(out, d.found.data, d.found.len);
	value_buf_free(&d.found);
	return h->client.error_code ? 0 : rc;
}

bool mongodb_holder_filter(const struct mongodb_mapping *m,
			   const struct row_deps_key *index,
			   const struct apply_row *row, bson_t *out)
{
	bool is_valid = row_deps_digest(index, index->fields, row->values,
					row->change.n_values);

	for (size_t i = 0; is_valid && i < index->n; i++) {
		const struct mongodb_field *f = &m->fields[index->fields[i]];
		bson_t equal = BSON_INITIALIZER;

		is_valid = !mongodb_field_append(
			f, &row->values[index->fields[i]], "$eq", &equal, NULL);
		BSON_APPEND_DOCUMENT(out, f->path, &equal);
		bson_destroy(&equal);
	}
	return is_valid;
}

static int find_holder(void *ctx, const struct row_deps_key *key,
		       const struct apply_row *row, struct value_buf *out,
		       struct err *e)
{
	const struct mongodb_mapping *m =
		mongodb_collection_of(ctx, row)->mapping;
	bson_t filter = BSON_INITIALIZER;
	const int rc =
		mongodb_holder_filter(m, key, row, &filter)
			? mongodb_find_duplicate(ctx, row, &filter, out, e)
			: 0;

	bson_destroy(&filter);
	return rc;
}

static int take_any(void *ctx, const bson_t *document, struct err *e)
{
	return 1;
}

static int has_document(void *ctx, const struct apply_row *row, struct err *e)
{
	struct apply_handle *h = ctx;
	const struct mongodb_lookup lookup = {
		.mapping = mongodb_collection_of(h, row)->mapping,
		.keys = &row->change.key,
		.n = 1,
		.each = take_any};

	return mongodb_lookup(&h->client, &lookup, e);
}

int mongodb_apply_refer(struct apply_handle *h, const struct apply_row *rows,
			size_t n, struct row_deps *r, struct err *e)
{
	const struct row_deps_target ask = {.ctx = h,
					    .keys = h->indexes,
					    .n_keys = h->n_indexes,
					    .there = has_document,
					    .rival = find_holder};

	return row_deps_add_rows(r, &ask, rows, n, e);
}

int mongodb_apply_is_referred(struct apply_handle *h,
			      const struct connector_table *t, struct err *e)
{
	return 0;
}

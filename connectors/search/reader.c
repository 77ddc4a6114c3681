/* Reads an index as a table. A scan lists only IDs, and the documents are then
 * fetched by ID: that bounds the size of a response, and sees current data. */
#include <stdlib.h>

#include "connectors/common/table/row_filter.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/unmapped_id.h"
#include "connectors/search/fetch.h"
#include "connectors/search/index.h"
#include "connectors/search/search.h"
#include "connectors/search/unwrap.h"
#include "proto/definition.pb-c.h"

enum { ARENA_BYTES = 16 << 10 };

struct reader_handle {
	struct search_client *client;
	struct search_table table;
	bool is_described, exists;
	struct search_scan scan;
	const struct reader_sink *sink; /* of the current call */
	struct arena arena, call_arena, row_arena;
};

int search_reader_open(const struct connector_target *t,
		       const struct connector_table *table,
		       struct reader_handle **out, struct err *e)
{
	struct reader_handle *h = mem_zero(1, sizeof *h);

	arena_init(&h->arena, ARENA_BYTES);
	arena_init(&h->call_arena, ARENA_BYTES);
	arena_init(&h->row_arena, ARENA_BYTES);
	if (search_table_init(&h->table, t, table, &h->arena, e) ||
	    search_client_open(t, &h->client, e)) {
		search_reader_close(h);
		return e->code;
	}
	h->scan = (struct search_scan){.client = h->client,
				       .index = h->table.index};
	*out = h;
	return 0;
}

/* An index that does not exist has no rows. */
static int describe_once(struct reader_handle *h, struct err *e)
{
	struct search_server server;
	struct search_index index;

	if (h->is_described)
		return 0;
	if (search_client_connect(h->client, &server, e) ||
	    search_index_describe(h->client, &h->table, &index, e))
		return e->code;
	h->is_described = true;
	h->exists = index.exists;
	return 0;
}

/* Verification reports a document that no row can represent, whereas a
 * resynchronization ignores it. */
static bool is_verifying(const struct reader_handle *h)
{
	return h->table.of->refuses_null_keys || h->table.of->wants_unknown;
}

static void emit_stray(struct reader_handle *h, struct bytes json,
		       struct value *values, uint32_t n)
{
	struct value_buf id = {0};

	(void)json_unquote(json, &id);
	const struct bytes key = unmapped_id_key(
		value_buf_view(&id), values, h->table.n_keys, &h->row_arena);

	h->sink->row(h->sink->ctx, &(struct reader_row){key, values, n, true});
	value_buf_free(&id);
}

void search_reader_normalize(struct reader_handle *h, struct bytes key,
			     struct value *values, struct arena *arena)
{
	for (size_t i = 0; i < h->table.n_columns; i++)
		if (h->table.columns[i].is_searchable)
			search_unwrap_value(&values[h->table.columns[i].field],
					    arena);
}

static int emit_row(void *ctx, size_t i, const struct search_document *document,
		    struct err *e)
{
	struct reader_handle *h = ctx;
	const struct connector_table *of = h->table.of;
	const uint32_t n = (uint32_t)of->table->n_fields;

	if (!document->source.len)
		return 0;
	arena_clear(&h->row_arena);
	struct value *values = arena_zero(&h->row_arena, n, sizeof *values);
	const struct bytes key = search_document_read(&h->table, document,
						      &h->row_arena, values);

	if (!key.len) {
		if (is_verifying(h))
			emit_stray(h, document->id, values, n);
		return 0;
	}
	search_reader_normalize(h, key, values, &h->row_arena);
	const int where = where_is_met(of, values, n, e);

	if (where < 0)
		return where;
	h->sink->row(h->sink->ctx,
		     &(struct reader_row){key, values, n, where == WHERE_TRUE});
	return 0;
}

static int emit_rows(struct reader_handle *h, struct search_ids ids,
		     const struct reader_sink *sink, struct err *e)
{
	h->sink = sink;
	return search_fetch(h->client, h->table.index, ids,
			    &(struct search_visitor){h, emit_row}, e);
}

int search_reader_next(struct reader_handle *h, size_t max,
		       const struct reader_sink *sink, struct err *e)
{
	struct search_ids ids = {0};

	arena_clear(&h->call_arena);
	if (describe_once(h, e) ||
	    (h->exists && search_scan_next(&h->scan, &h->call_arena, &ids, e)))
		return e->code;
	if (h->scan.has_routing && is_verifying(h))
		return err_set_about(e, ERR_DATA, h->table.of->side->table,
				     NULL, SEARCH_HAS_ROUTING, h->table.index);
	return emit_rows(h, ids, sink, e) ? e->code : ids.n > 0;
}

int search_reader_find(struct reader_handle *h, const struct bytes *keys,
		       size_t n, const struct reader_sink *sink, struct err *e)
{
	if (describe_once(h, e))
		return e->code;
	arena_clear(&h->call_arena);
	struct search_ids ids = {
		.list = arena_zero(&h->call_arena, n, sizeof *ids.list)};

	for (size_t i = 0; h->exists && i < n; i++) {
		struct value_buf id = {0};
		const struct bytes stray = unmapped_id_of(keys[i]);

		if (stray.len)
			json_quote(&id, stray, JSON_STYLE_SHORT);
		if (stray.len || search_document_put_id(keys[i], &id))
			ids.list[ids.n++] = value_buf_end(&id, &h->call_arena);
	}
	return emit_rows(h, ids, sink, e);
}

uint64_t search_reader_estimate(struct reader_handle *h)
{
	struct search_request r = {.method = "GET",
				   .index = h->table.index,
				   .endpoint = "_count",
				   .silence_ms = CONNECTOR_QUICK_MS};
	const int rc = search_client_call(h->client, &r, &(struct err){0});

	/* This function cannot report an interrupt, so the next call does. */
	if (rc == ERR_CLOSED)
		search_client_interrupt(h->client);
	return rc ? 0
		  : search_json_number(search_json_get(r.response, "count"));
}

void search_reader_interrupt(struct reader_handle *h)
{
	search_client_interrupt(h->client);
}

void search_reader_close(struct reader_handle *h)
{
	if (!h)
		return;
	search_scan_clear(&h->scan);
	search_client_close(h->client);
	arena_free(&h->arena);
	arena_free(&h->call_arena);
	arena_free(&h->row_arena);
	free(h);
}

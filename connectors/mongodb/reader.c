#include "connectors/mongodb/reader.h"

#include <stdlib.h>

#include "connectors/common/table/row_filter.h"
#include "connectors/common/value/unmapped_id.h"
#include "connectors/mongodb/element.h"
#include "connectors/mongodb/extjson.h"
#include "connectors/mongodb/filter.h"
#include "connectors/mongodb/indexes.h"
#include "proto/definition.pb-c.h"

enum { ARENA_BYTES = 16 << 10, LOOKUP_KEYS = 2000, LOOKUP_BYTES = 1 << 20 };

struct reader_handle {
	struct mongodb_client client;
	struct connector_table table;
	struct mongodb_mapping *mapping;
	struct mongodb_indexes indexes; /* only of a one-way target */
	struct arena row;
	/* `next` continues after this document. A seek sets only its key, and
	 * an _id that fits no key sets only the other. */
	struct value_buf last_key;
	bson_t *last_id;
	/* -- of the current call -- */
	const struct reader_sink *sink;
	size_t n_read;
};

/* -- by key ---------------------------------------------------------------- */
/* Names only top-level fields, because the server refuses a path together with
 * its parent, and would hide a parent that is not a document. */
static void append_projection(const struct mongodb_mapping *m, bool is_select,
			      bson_t *command)
{
	bson_t fields = BSON_INITIALIZER;
	bson_iter_t it;

	if (m->whole && (!is_select ||
			 where_needs(m->table, (size_t)(m->whole - m->fields))))
		return;
	if (is_select)
		BSON_APPEND_BOOL(&fields, "_id", true);
	for (size_t i = 0; i < m->n_fields; i++) {
		const char *path = !is_select || where_needs(m->table, i)
					   ? m->fields[i].path
					   : NULL;
		const int len = path ? (int)strcspn(path, ".") : 0;

		if (len && !bson_iter_init_find_w_len(&it, &fields, path, len))
			bson_append_bool(&fields, path, len, true);
	}
	BSON_APPEND_DOCUMENT(command, "projection", &fields);
	bson_destroy(&fields);
}

static bool append_stray_id(struct bytes key, const char *name, bson_t *ids)
{
	const struct bytes json = unmapped_id_of(key);
	bson_iter_t it, id;
	bson_t holder, wrapper;

	if (!json.len || !extjson_read(json, &holder, &it))
		return false;
	const bool is_added = element_document(&it, &wrapper) &&
			      element_find(&wrapper, "_id", &id) &&
			      bson_append_iter(ids, name, -1, &id);

	bson_destroy(&holder);
	return is_added;
}

/* Fills the array from the key at *next on, and returns its length. */
static uint32_t list_ids(const struct mongodb_lookup *l, size_t *next,
			 bson_t *ids)
{
	uint32_t n = 0;

	while (*next < l->n && n < LOOKUP_KEYS && ids->len < LOOKUP_BYTES) {
		const char *name = ELEMENT_INDEX(n);
		const struct bytes key = l->keys[(*next)++];

		n += (!l->mapping->has_natural_key &&
		      append_stray_id(key, name, ids)) ||
		     !mongodb_id_append(l->mapping, key, name, ids, NULL);
	}
	return n;
}

int mongodb_lookup(struct mongodb_client *c, const struct mongodb_lookup *l,
		   struct err *e)
{
	const char *collection = l->mapping->table->side->table;
	int rc = 0;

	for (size_t next = 0; rc == 0 && next < l->n;) {
		bson_t ids = BSON_INITIALIZER;

		if (list_ids(l, &next, &ids)) {
			bson_t *command = BCON_NEW(
				"find", BCON_UTF8(collection), "batchSize",
				BCON_INT32(LOOKUP_KEYS + 1));
			bson_t filter;

			BSON_APPEND_DOCUMENT_BEGIN(command, "filter", &filter);
			mongodb_ids_filter(l->mapping, &ids, &filter);
			bson_append_document_end(command, &filter);
			if (!l->wants_unmapped)
				append_projection(l->mapping, false, command);
			rc = mongodb_query(c, command, l->each, l->ctx, e);
		}
		bson_destroy(&ids);
	}
	return rc;
}

int mongodb_scan_keys(struct mongodb_client *c, const struct mongodb_mapping *m,
		      mongodb_each each, void *ctx, struct err *e)
{
	bson_t *command = BCON_NEW("find", BCON_UTF8(m->table->side->table));

	if (m->has_natural_key)
		append_projection(m, false, command);
	else
		BCON_APPEND(command, "projection", "{", "_id", BCON_BOOL(true),
			    "}");
	return mongodb_query(c, command, each, ctx, e);
}

/* -- the handle ------------------------------------------------------------ */
void mongodb_reader_seek(struct reader_handle *h, struct bytes after)
{
	value_buf_set(&h->last_key, after);
	bson_destroy(h->last_id);
	h->last_id = NULL;
}

/* A missing source must not look empty: its rows would be deleted elsewhere. */
int mongodb_reader_turn(struct reader_handle *h,
			const struct connector_table *table, struct err *e)
{
	struct mongodb_collection info;

	mongodb_mapping_free(h->mapping);
	h->table = *table;
	h->mapping = mongodb_mapping_new(&h->table);
	mongodb_reader_seek(h, (struct bytes){0});
	const int rc = mongodb_collection_info(&h->client, table->side->table,
					       &info, e);

	if (rc == 0 && !info.exists && table->side->is_source)
		return connector_table_gone(table, e);
	h->indexes.n_ttl = 0;
	if (rc || table->side->is_source)
		return rc;
	return mongodb_indexes_read(&h->client, h->mapping, &h->indexes, e);
}

int mongodb_reader_open(const struct connector_target *t,
			const struct connector_table *table,
			struct reader_handle **out, struct err *e)
{
	struct reader_handle *h = mem_zero(1, sizeof *h);

	arena_init(&h->row, ARENA_BYTES);
	int rc = mongodb_client_open(&h->client, t, e);

	rc = rc ? rc : mongodb_reader_turn(h, table, e);
	if (rc)
		mongodb_reader_close(h);
	else
		*out = h;
	return rc;
}

void mongodb_reader_close(struct reader_handle *h)
{
	if (!h)
		return;
	mongodb_client_close(&h->client);
	mongodb_mapping_free(h->mapping);
	arena_free(&h->row);
	value_buf_free(&h->last_key);
	bson_destroy(h->last_id);
	free(h);
}

void mongodb_reader_interrupt(struct reader_handle *h)
{
	mongodb_client_interrupt(&h->client);
}

/* -- rows ------------------------------------------------------------------ */
static struct reader_row read_row(struct reader_handle *h,
				  const bson_t *document)
{
	const size_t n = h->mapping->n_fields;

	arena_clear(&h->row);
	struct value *values = arena_zero(&h->row, n, sizeof *values);

	mongodb_document_read(h->mapping, document, &h->row, values);
	return (struct reader_row){
		.key = mongodb_document_key(h->mapping, values, &h->row),
		.values = values,
		.n_values = (uint32_t)n};
}

/* {"_id":VALUE}; empty if the document could not be found again by it. */
static struct bytes print_id(const bson_t *document, struct arena *arena)
{
	struct value_buf text = {0};
	struct extjson j = {.out = &text, .style = EXTJSON_RELAXED};
	bson_t holder = BSON_INITIALIZER;
	bson_iter_t id;

	if (!element_find(document, "_id", &id) ||
	    !bson_append_iter(&holder, NULL, 0, &id) ||
	    extjson_write_document(&j, &holder) || j.is_ambiguous ||
	    text.len > UNMAPPED_ID_BYTES_MAX)
		text.len = 0;
	bson_destroy(&holder);
	return value_buf_end(&text, arena);
}

/* In a source such a document is a dead letter. In a replica nothing but a
 * comparison would ever report it. */
static int meet_unfit_id(struct reader_handle *h, const bson_t *document,
			 const struct reader_row *row, struct err *e)
{
	const struct connector_table *t = &h->table;

	if (!t->refuses_null_keys && !(t->wants_unknown && !t->side->is_source))
		return 0;
	const struct bytes id = print_id(document, &h->row);

	if (id.len && !t->side->is_source) {
		struct value *values = arena_copy(
			&h->row, row->values, row->n_values * sizeof *values);
		const struct bytes key = unmapped_id_key(
			id, values, h->mapping->n_keys, &h->row);

		h->sink->row(
			h->sink->ctx,
			&(struct reader_row){key, values, row->n_values, true});
		return 0;
	}
	return err_set(
		e, ERR_DATA,
		"collection %.100s has a document whose _id does not fit the table's key, "
		"so it cannot be compared; "
		"delete such documents, or declare the key's type in `types`",
		t->side->table);
}

static int emit_row(struct reader_handle *h, const bson_t *document,
		    struct reader_row *row, struct err *e)
{
	if (!row->key.len)
		return h->mapping->has_natural_key
			       ? 0
			       : meet_unfit_id(h, document, row, e);
	const int verdict =
		where_is_met(&h->table, row->values, row->n_values, e);

	if (verdict < 0)
		return verdict;
	row->is_in = verdict == WHERE_TRUE;
	h->sink->row(h->sink->ctx, row);
	return 0;
}

static int take_found(void *ctx, const bson_t *document, struct err *e)
{
	struct reader_row row = read_row(ctx, document);

	return emit_row(ctx, document, &row, e);
}

int mongodb_reader_find(struct reader_handle *h, const struct bytes *keys,
			size_t n, const struct reader_sink *sink, struct err *e)
{
	const struct mongodb_lookup lookup = {.mapping = h->mapping,
					      .keys = keys,
					      .n = n,
					      .each = take_found,
					      .ctx = h};

	h->sink = sink;
	return mongodb_lookup(&h->client, &lookup, e);
}

/* What mongodb_id_append makes of a key, even if the values fit no key. */
static bson_t *new_bound(const struct mongodb_mapping *m,
			 const bson_t *document)
{
	bson_t *id = bson_new(), fields;
	bson_iter_t it;

	if (!m->has_natural_key) {
		if (element_find(document, "_id", &it))
			(void)bson_append_iter(id, "_id", -1, &it);
		return id;
	}
	BSON_APPEND_DOCUMENT_BEGIN(id, "_id", &fields);
	for (size_t i = 0; i < m->n_keys; i++)
		if (element_find(document, m->fields[i].path, &it))
			(void)bson_append_iter(&fields, m->fields[i].path, -1,
					       &it);
	bson_append_document_end(id, &fields);
	return id;
}

static int take_next(void *ctx, const bson_t *document, struct err *e)
{
	struct reader_handle *h = ctx;
	struct reader_row row = read_row(h, document);
	bson_t *id = new_bound(h->mapping, document);
	/* The lower bound is inclusive, and a natural key may be duplicated. */
	const bool is_repeated =
		(h->n_read++ == 0 || h->mapping->has_natural_key) &&
		row.key.len &&
		bytes_compare(row.key, value_buf_view(&h->last_key)) == 0;

	mongodb_reader_seek(h, row.key);
	h->last_id = id;
	return is_repeated ? 0 : emit_row(h, document, &row, e);
}

/* After a seek, only the key is known. */
static int find_last_id(struct reader_handle *h, struct err *e)
{
	if (h->last_id || !h->last_key.len)
		return 0;
	h->last_id = bson_new();
	return mongodb_id_append(h->mapping, value_buf_view(&h->last_key),
				 "_id", h->last_id, e);
}

/* $gt would only match _ids of the same BSON type; an index bound does not. */
static bson_t *new_scan(const struct reader_handle *h, size_t limit,
			bool is_select)
{
	bson_t *command = BCON_NEW("find", BCON_UTF8(h->table.side->table),
				   "hint", "{", "_id", BCON_INT32(1), "}",
				   "sort", "{", "_id", BCON_INT32(1), "}",
				   "limit", BCON_INT64((int64_t)limit),
				   "batchSize", BCON_INT64((int64_t)limit));

	if (h->last_id)
		BSON_APPEND_DOCUMENT(command, "min", h->last_id);
	append_projection(h->mapping, is_select, command);
	return command;
}

/* With a lower bound, a scan ends before MaxKey. */
static int read_max_key(struct reader_handle *h, struct err *e)
{
	return mongodb_query(&h->client,
			     BCON_NEW("find", BCON_UTF8(h->table.side->table),
				      "filter", "{", "_id", BCON_MAXKEY, "}"),
			     take_next, h, e);
}

static int scan_natural(struct reader_handle *h, size_t limit, struct err *e)
{
	bson_t *command = BCON_NEW("find", BCON_UTF8(h->table.side->table),
				   "limit", BCON_INT64((int64_t)limit),
				   "batchSize", BCON_INT64((int64_t)limit));

	mongodb_filter_after(h->mapping, h->last_id, command);
	append_projection(h->mapping, false, command);
	const int rc = mongodb_query(&h->client, command, take_next, h, e);

	return rc ? rc : h->n_read == limit;
}

int mongodb_reader_next(struct reader_handle *h, size_t max,
			const struct reader_sink *sink, struct err *e)
{
	if (find_last_id(h, e))
		return ERR_DATA;
	const bool has_bound = h->last_id != NULL;
	const size_t limit = (max ? max : 1) + has_bound;

	h->sink = sink;
	h->n_read = 0;
	if (h->mapping->has_natural_key)
		return scan_natural(h, limit - has_bound, e);
	const int rc = mongodb_query(&h->client, new_scan(h, limit, false),
				     take_next, h, e);

	if (rc || h->n_read == limit || !has_bound)
		return rc ? rc : h->n_read == limit;
	return read_max_key(h, e);
}

static int copy_document(void *ctx, const bson_t *document, struct err *e)
{
	*(bson_t **)ctx = bson_copy(document);
	return 0;
}

/* The upper bound is exclusive, so `end` follows the matches. It may be NULL.
 * 1: the collection may have more. */
static int select_before(struct reader_handle *h, const bson_t *end,
			 size_t max_matches, struct err *e)
{
	const bool has_bound = h->last_id != NULL;
	const size_t limit = max_matches + has_bound;
	bson_t *command = new_scan(h, limit, true);
	bson_t max = BSON_INITIALIZER;
	bson_iter_t id;

	if (end && element_find(end, "_id", &id) &&
	    bson_append_iter(&max, "_id", -1, &id))
		BSON_APPEND_DOCUMENT(command, "max", &max);
	bson_destroy(&max);
	mongodb_filter_append(h->mapping, command);
	int rc = mongodb_query(&h->client, command, take_next, h, e);

	if (rc || h->n_read == limit)
		return rc ? rc : 1;
	if (!end)
		return has_bound ? read_max_key(h, e) : 0;
	rc = take_next(h, end, e);
	return rc ? rc : 1;
}

static int select_by_id(struct reader_handle *h,
			const struct reader_selection *range,
			const struct reader_sink *sink, struct err *e)
{
	bson_t *end = NULL;

	if (find_last_id(h, e))
		return ERR_DATA;
	bson_t *command = new_scan(h, 1, true);

	BSON_APPEND_INT64(command, "skip", (int64_t)range->max_rows);
	h->sink = sink;
	h->n_read = 0;
	int rc = mongodb_query(&h->client, command, copy_document, &end, e);

	if (rc == 0)
		rc = select_before(h, end, range->max_matches, e);
	bson_destroy(end);
	return rc;
}

int mongodb_reader_select(struct reader_handle *h,
			  struct reader_selection *range,
			  const struct reader_sink *sink, struct err *e)
{
	mongodb_reader_seek(h, range->after);
	int rc = h->mapping->has_natural_key
			 ? mongodb_reader_next(h, range->max_matches, sink, e)
			 : select_by_id(h, range, sink, e);

	/* A range cannot end at a document that has no key. */
	while (rc > 0 && h->last_key.len == 0)
		rc = mongodb_reader_next(h, 1, sink, e);
	range->last = rc > 0 ? value_buf_view(&h->last_key) : (struct bytes){0};
	return rc < 0 ? rc : 0;
}

static void mark_absent(void *ctx, const struct reader_row *row)
{
	struct value *values = ctx;

	for (uint32_t i = 0; i < row->n_values; i++)
		if (row->values[i].state == VALUE_ABSENT)
			values[i] = row->values[i];
}

/* VALUE_UNCHANGED asks which values the document leaves to the other sides. If
 * the query fails, all values are compared. */
void mongodb_reader_normalize(struct reader_handle *h, struct bytes key,
			      struct value *values, struct arena *arena)
{
	if (h->table.side->is_target && values[0].state != VALUE_UNCHANGED)
		mongodb_document_normalize(h->mapping, values, arena);
	else
		(void)mongodb_reader_find(
			h, &key, 1, &(struct reader_sink){values, mark_absent},
			&(struct err){0});
}

bool mongodb_reader_has_expired(struct reader_handle *h,
				const struct value *values, size_t n)
{
	return mongodb_indexes_expire(&h->indexes, values, n);
}

uint64_t mongodb_reader_estimate(struct reader_handle *h)
{
	bson_t reply;
	bson_iter_t it;
	const int rc = mongodb_command(
		&h->client, BCON_NEW("count", BCON_UTF8(h->table.side->table)),
		&reply, NULL);
	const int64_t n =
		element_find(&reply, "n", &it) ? bson_iter_as_int64(&it) : 0;

	bson_destroy(&reply);
	if (rc == ERR_CLOSED) /* The next call has to report it. */
		mongodb_client_interrupt(&h->client);
	return n > 0 ? (uint64_t)n : 0;
}

/* MongoDB's side of the load driver (connectors/common/stream/loader.h). All
 * documents are read at the cluster time of the position. */
#include "connectors/common/table/row_filter.h"
#include "connectors/mongodb/capture_inner.h"
#include "connectors/mongodb/element.h"
#include "proto/definition.pb-c.h"

/* A chunk is one batch, so it is smaller than those of load.h by this factor.
 */
enum { CHUNK_DIVISOR = 8 };

static struct mongodb_mapping *mapping_of_read(const struct capture_handle *h,
					       const struct load_read *r)
{
	return h->sources[r->table - h->setup.tables].mapping;
}

static void decode_document(struct capture_handle *h, struct load_read *r,
			    struct bytes document, struct load_row *row)
{
	struct mongodb_mapping *m = mapping_of_read(h, r);
	bson_t view;

	row->values = arena_zero(&r->arena, m->n_fields, sizeof *row->values);
	(void)element_view(document, &view); /* the snapshot has checked it */
	mongodb_document_read(m, &view, &r->arena, row->values);
	row->key = mongodb_document_key(m, row->values, &r->arena);
	row->has_key = true;
}

/* -- chunks ---------------------------------------------------------------- */
static int count_collection(struct capture_handle *h,
			    const struct connector_table *t, struct err *e)
{
	bson_t reply;
	bson_iter_t n;
	const int rc = mongodb_command(
		&h->client, BCON_NEW("count", BCON_UTF8(t->side->table)),
		&reply, e);

	load_count_table(&h->loader.count,
			 element_find(&reply, "n", &n)
				 ? (uint64_t)bson_iter_as_int64(&n)
				 : 0);
	bson_destroy(&reply);
	return rc;
}

static int scan_chunk(struct capture_handle *h, struct load_read *r,
		      struct err *e)
{
	struct mongodb_snapshot *s = &h->snapshot;
	/* The scan includes its start, and one more document shows the end. */
	const size_t n_asked = r->limit + 2;
	const int rc = mongodb_snapshot_scan(s, r->table->side->table, r->after,
					     n_asked, e);

	if (rc)
		return rc;
	h->first_document =
		s->n &&
		bytes_compare(mongodb_snapshot_id(s->documents[0], s->arena),
			      r->after) == 0;
	r->n_rows = (s->n < n_asked ? s->n : s->n - 1) - h->first_document;
	r->bytes = s->n ? s->bytes * CHUNK_DIVISOR / s->n * r->n_rows : 0;
	r->is_last = s->n < n_asked && !s->is_cut;
	return 1;
}

static int next_scanned(struct capture_handle *h, struct load_read *r,
			struct load_row *row, struct err *e)
{
	if (r->next_row == r->n_rows)
		return 0;
	const struct bytes document =
		h->snapshot.documents[h->first_document + r->next_row];

	decode_document(h, r, document, row);
	/* The scan follows _id, even if the table has another key. */
	row->resume = mongodb_snapshot_id(document, &r->arena);
	return 1;
}

/* A document for which the filter is undecided is loaded. */
static int selects_document(const struct connector_table *t,
			    const struct load_row *row, struct err *e)
{
	const int rc =
		where_is_met(t, row->values, (uint32_t)t->table->n_fields, e);

	return rc < 0 ? rc : rc != WHERE_FALSE;
}

static void locate_documents(struct capture_handle *h,
			     const struct load_read *r,
			     struct origin_place *out)
{
	if (r->purpose == LOAD_INITIAL)
		out->at = h->at.time;
	/* Debezium marks no document as the first of a snapshot. */
	out->load &= ~(unsigned)(ORIGIN_FIRST | ORIGIN_FIRST_OF_TABLE);
}

/* -- look-ups -------------------------------------------------------------- */
/* Decodes only the keys, because the batch may have room for few documents. A
 * key that cannot be an _id has no document. */
static int find_by_keys(struct capture_handle *h, struct load_read *r,
			struct err *e)
{
	struct mongodb_snapshot *s = &h->snapshot;
	struct mongodb_mapping *m = mapping_of_read(h, r);
	struct value *values =
		arena_zero(s->arena, m->n_fields, sizeof *values);
	bson_t ids = BSON_INITIALIZER, view;
	uint32_t n = 0;

	if (r->n_keys > h->find_limit)
		r->n_keys = h->find_limit;
	for (size_t i = 0; i < r->n_keys; i++)
		n += mongodb_id_append(m, r->keys[i], ELEMENT_INDEX(n), &ids,
				       NULL) == 0;
	const int rc =
		mongodb_snapshot_find(s, r->table->side->table, m, &ids, e);

	bson_destroy(&ids);
	/* In a truncated result, existing documents would seem to be absent. */
	if (rc || !mongodb_capture_found_all(h, r->n_keys))
		return rc;
	h->found = map_new();
	for (size_t i = 0; i < s->n; i++) {
		(void)element_view(s->documents[i], &view);
		mongodb_document_read_id(m, &view, s->arena, values);
		map_put(h->found, mongodb_document_key(m, values, s->arena),
			(struct bytes){(const uint8_t *)&i, sizeof i});
	}
	return 1;
}

static int decode_found(struct capture_handle *h, struct load_read *r,
			struct load_row *row, struct err *e)
{
	struct bytes place;
	size_t i;

	if (map_get(h->found, row->key, &place)) {
		memcpy(&i, place.data, sizeof i);
		decode_document(h, r, h->snapshot.documents[i], row);
	}
	return 1;
}

static void release_found(struct capture_handle *h, const struct load_read *r)
{
	if (h->found)
		map_free(h->found);
	h->found = NULL;
}

/* -- the driver ------------------------------------------------------------ */
const struct load_source mongodb_load_source = {
	.read_chunk = scan_chunk,
	.read_keys = find_by_keys,
	.next = next_scanned,
	.release = release_found,
	.n_keys_first = MONGODB_FIND_IDS_MAX,
	.n_keys_max = MONGODB_FIND_IDS_MAX,
	.find = decode_found,
	.selects = selects_document,
	.origin = locate_documents,
	.begin_table = count_collection,
};

int mongodb_capture_probe(struct capture_handle *h,
			  const struct capture_probe *probe, struct err *e)
{
	const int rc = loader_lookup_begin(&h->loader, probe, e);

	return rc < 0 ? rc : 0;
}

bool mongodb_capture_has_reads(const struct capture_handle *h)
{
	return h->loader.lookup.table ||
	       (!loader_is_resting(&h->loader) &&
		load_next_table(&h->at.tables, &h->setup, NULL) <
			h->setup.n_tables);
}

static int step_loader(struct capture_handle *h, struct change_writer *w,
		       struct err *e)
{
	const struct load_room room = {.w = w, .bytes_max = SIZE_MAX};
	struct loader *l = &h->loader;

	if (!l->lookup.table) {
		const int rc = loader_choose(l, e);

		return rc > 0 ? loader_step(l, &room, e) : rc;
	}
	const int rc = loader_lookup_step(l, &room, e);

	if (rc < 0)
		return rc;
	h->at.n_answers++; /* stored in place of the tables' n_steps */
	if (loader_lookup_is_answered(l))
		loader_lookup_end(l);
	return rc;
}

int mongodb_capture_read(struct capture_handle *h, struct change_writer *w,
			 struct err *e)
{
	struct arena documents;

	arena_init(&documents, LOAD_CHUNK_BYTES / CHUNK_DIVISOR);
	h->snapshot.arena = &documents;
	h->snapshot.time = h->at.time;
	/* A stream that is far behind catches up first. */
	h->snapshot.may_be_later = !h->stream.is_full;
	const int rc = step_loader(h, w, e);

	h->snapshot.arena = NULL;
	arena_free(&documents);
	h->is_position_due |= rc >= 0;
	return rc >= 0 || (rc == ERR_BUSY && h->stream.is_full) ? 0 : rc;
}

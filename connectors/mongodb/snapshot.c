#include "connectors/mongodb/snapshot.h"

#include <stdlib.h>

#include "connectors/mongodb/element.h"

enum { READ_BYTES_MAX = 16 << 20, BATCH_DOCUMENTS = 1 << 20 };

static int keep_document(void *ctx, const bson_t *document, struct err *e)
{
	struct mongodb_snapshot *s = ctx;

	/* The first document of a scan may be the last one of the previous. */
	s->is_cut = s->n > 1 && s->bytes >= READ_BYTES_MAX;
	if (s->is_cut)
		return 1;
	s->documents =
		mem_room(s->documents, s->n, &s->cap, sizeof *s->documents);
	s->documents[s->n++] = (struct bytes){
		arena_copy(s->arena, bson_get_data(document), document->len),
		document->len};
	s->bytes += document->len;
	return 0;
}

static int read_at(struct mongodb_snapshot *s, const bson_t *find,
		   bool is_exact, struct err *e)
{
	bson_t *command = bson_copy(find), concern;

	BSON_APPEND_INT32(command, "batchSize", BATCH_DOCUMENTS);
	BSON_APPEND_DOCUMENT_BEGIN(command, "readConcern", &concern);
	BSON_APPEND_UTF8(&concern, "level", is_exact ? "snapshot" : "majority");
	element_append_time(&concern,
			    is_exact ? "atClusterTime" : "afterClusterTime",
			    s->time);
	bson_append_document_end(command, &concern);
	const int rc = mongodb_query(s->client, command, keep_document, s, e);

	return rc > 0 ? 0 : rc;
}

/* Adds to the result, and destroys the command. */
static int read_documents(struct mongodb_snapshot *s, bson_t *find,
			  struct err *e)
{
	const size_t n = s->n;
	int rc = read_at(s, find, true, e);

	if (rc == ERR_BUSY && s->may_be_later) {
		s->n = n;
		rc = read_at(s, find, false, e);
	}
	bson_destroy(find);
	return rc;
}

static void clear_result(struct mongodb_snapshot *s)
{
	s->n = s->bytes = 0;
	s->is_cut = false;
}

int mongodb_snapshot_find(struct mongodb_snapshot *s, const char *collection,
			  const struct mongodb_mapping *m, bson_t *ids,
			  struct err *e)
{
	bson_t *find = BCON_NEW("find", BCON_UTF8(collection)), filter;

	BSON_APPEND_DOCUMENT_BEGIN(find, "filter", &filter);
	mongodb_ids_filter(m, ids, &filter);
	bson_append_document_end(find, &filter);
	clear_result(s);
	return read_documents(s, find, e);
}

/* A filter with $gt would match only the _ids of the same BSON type, whereas an
 * index bound goes on with the next type. */
int mongodb_snapshot_scan(struct mongodb_snapshot *s, const char *collection,
			  struct bytes from, size_t limit, struct err *e)
{
	bson_t *find = BCON_NEW("find", BCON_UTF8(collection), "hint", "{",
				"_id", BCON_INT32(1), "}", "limit",
				BCON_INT64((int64_t)limit));
	bson_t bound;

	if (element_view(from, &bound))
		BSON_APPEND_DOCUMENT(find, "min", &bound);
	clear_result(s);
	const int rc = read_documents(s, find, e);

	if (rc || !from.len || s->is_cut || s->n == limit)
		return rc;
	/* With a lower bound, the scan ends before MaxKey. */
	return read_documents(s,
			      BCON_NEW("find", BCON_UTF8(collection), "filter",
				       "{", "_id", BCON_MAXKEY, "}"),
			      e);
}

void mongodb_snapshot_free(struct mongodb_snapshot *s)
{
	free(s->documents);
	*s = (struct mongodb_snapshot){0};
}

struct bytes mongodb_snapshot_id(struct bytes document, struct arena *arena)
{
	bson_t view, id = BSON_INITIALIZER;
	struct bytes out = {0};
	bson_iter_t it;

	if (element_view(document, &view) &&
	    bson_iter_init_find(&it, &view, "_id") &&
	    bson_append_iter(&id, "_id", -1, &it))
		out = (struct bytes){
			arena_copy(arena, bson_get_data(&id), id.len), id.len};
	bson_destroy(&id);
	return out;
}

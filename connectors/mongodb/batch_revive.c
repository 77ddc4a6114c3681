/* An update that wins against a delete has only the mapped fields. The others
 * are taken from the pre-image of the delete, which a bidirectional collection
 * records, so Synod stores no copy of a deleted document. */
#include "base/advice.h"
#include "base/log.h"
#include "connectors/mongodb/batch.h"
#include "connectors/mongodb/checkpoint.h"
#include "connectors/mongodb/element.h"
#include "connectors/mongodb/stream.h"
#include "proto/definition.pb-c.h"

/* The oplog has no index, so it is searched in growing windows. None is begun
 * after SEARCH_MS. */
enum {
	FIRST_WINDOW_S = 8,
	GROWTH = 4,
	WINDOW_S_MAX = 30 * 86400,
	SEARCH_MS = 2000
};

struct search {
	struct mongodb_batch *batch;
	const struct batch_collection *collection;
	size_t n_missing;
	int64_t oldest_s;     /* the commit of the oldest update */
	bool has_bare_delete; /* without a pre-image */
	/* The search has reached the creation of the task's checkpoint. A key
	 * without a delete has then had no document, as during a load. */
	bool is_complete;
};

/* The last delete of a key counts, even if it has no pre-image. */
static void take_deleted(struct search *s, const struct mongodb_event *event)
{
	const struct bytes document = event->before;
	const struct bytes keyed = document.len ? document : event->key;
	struct mongodb_batch *b = s->batch;
	struct mongodb_mapping *m = s->collection->target->mapping;
	struct bytes key, known;

	if (event->operation == MONGODB_OP_INSERT) {
		s->is_complete = true;
		return;
	}
	s->has_bare_delete |= document.len == 0;
	if (!keyed.len || !mongodb_batch_image(b, m, keyed, &key).values)
		return;
	key = mongodb_batch_name(b, s->collection, key);
	if (!map_get(b->attempt->deleted, key, &known))
		return;
	s->n_missing += document.len == 0;
	s->n_missing -= known.len == 0 && s->n_missing > 0;
	map_put(b->attempt->deleted, key, document);
}

static int search_window(struct search *s, const bson_t *filter, int64_t from_s,
			 struct err *e)
{
	const struct mongodb_watch watch = {.wants_before = true,
					    .filter = filter};
	const struct mongodb_position from = {
		.time = (uint64_t)(from_s > 0 ? from_s : 1) << 32,
		.is_by_time = true};
	struct mongodb_stream stream;
	int rc = mongodb_stream_open(
		&stream, &s->batch->attempt->handle->history, &watch, &from, e);

	while (rc == 0 && stream.cursor_id && !stream.is_empty) {
		rc = mongodb_stream_fetch(&stream, 0, e);
		for (size_t i = 0; rc == 0 && i < stream.n_events; i++)
			take_deleted(s, &stream.events[i]);
	}
	mongodb_stream_close(&stream);
	return rc;
}

/* Once a window has been longer than the oplog, the rest is a bisection. */
static int search_oplog(struct search *s, const bson_t *filter, struct err *e)
{
	struct mongodb_client *c = &s->batch->attempt->handle->history;
	struct mongodb_hello hello = {0};
	int rc = mongodb_client_pin(c, e);

	rc = rc ? rc : mongodb_hello(c, &hello, e);
	const int64_t until_ms = wait_now_ms() + SEARCH_MS;
	const int64_t now_s = (int64_t)(hello.last_write >> 32);
	int64_t window_s = FIRST_WINDOW_S +
			   (s->oldest_s < now_s ? now_s - s->oldest_s : 0);
	int64_t searched_s = 0, lost_s = WINDOW_S_MAX + window_s;

	while (rc == 0 && s->n_missing && !s->is_complete &&
	       window_s > searched_s && searched_s < WINDOW_S_MAX &&
	       (!searched_s || wait_now_ms() < until_ms)) {
		rc = search_window(s, filter, now_s - window_s, e);
		*(rc == ERR_GAP ? &lost_s : &searched_s) = window_s;
		rc = rc == ERR_GAP ? 0 : rc;
		window_s = window_s * GROWTH < lost_s
				   ? window_s * GROWTH
				   : (searched_s + lost_s) / 2;
	}
	return rc;
}

/* Appends the filter for the delete of the item's document. */
static void add_wanted(struct search *s, const struct batch_item *item,
		       bson_t *any)
{
	const bool is_natural = s->collection->target->mapping->has_natural_key;
	const int64_t commit_s =
		s->batch->attempt->group->rows[item->last_row].commit_us /
		1000000;
	bson_iter_t id, it;
	bson_t holder, one;

	if (!element_view(item->id, &holder) ||
	    !element_find(&holder, "_id", &id))
		return;
	if (commit_s > 0 && commit_s < s->oldest_s)
		s->oldest_s = commit_s;
	bson_append_document_begin(any, ELEMENT_INDEX((uint32_t)s->n_missing++),
				   -1, &one);
	if (!is_natural)
		(void)bson_append_iter(&one, "documentKey._id", -1, &id);
	for (const bool has_paths = is_natural && element_enter(&id, &it);
	     has_paths && bson_iter_next(&it);) {
		char *path = bson_strdup_printf("fullDocumentBeforeChange.%s",
						bson_iter_key(&it));

		(void)bson_append_iter(&one, path, -1, &it);
		bson_free(path);
	}
	bson_append_document_end(any, &one);
}

static int take_any(void *ctx, const bson_t *document, struct err *e)
{
	return 1;
}

/* After a change of its natural key, the document still exists under its _id.
 */
static int restore_item(const struct search *s, struct batch_item *item,
			struct bytes document, struct err *e)
{
	struct mongodb_mapping *m = s->collection->target->mapping;
	struct bytes key;
	bson_iter_t id;
	bson_t view;
	int rc = 0;

	if (!element_view(document, &view) || !element_find(&view, "_id", &id))
		return 0;
	if (m->has_natural_key)
		rc = mongodb_query(
			&s->batch->attempt->handle->client,
			BCON_NEW("find", BCON_UTF8(m->table->side->table),
				 "filter", "{", "_id", BCON_ITER(&id), "}"),
			take_any, NULL, e);
	if (rc == 0)
		item->base = mongodb_batch_image(s->batch, m, document, &key);
	return rc < 0 ? rc : 0;
}

static int revive_known(struct search *s, bson_t *wanted, struct err *e)
{
	const struct batch_attempt *a = s->batch->attempt;
	int rc = 0;

	for (struct batch_item *item = s->collection->first; item && !rc;
	     item = item->next) {
		/* A later batch cannot find this uncommitted delete. */
		const bool is_deleted =
			a->is_stepwise && item->stored.values && !item->values;

		if (item->is_moved || !(is_deleted || item->is_revived))
			continue;
		struct bytes name = mongodb_batch_name(s->batch, s->collection,
						       item->key),
			     document;

		if (is_deleted) {
			map_put(a->deleted, name, item->stored.document);
		} else if (item->stored.values) {
			item->base = item->stored;
		} else if (map_get(a->deleted, name, &document)) {
			rc = restore_item(s, item, document, e);
		} else {
			map_put(a->deleted, name, (struct bytes){0});
			add_wanted(s, item, wanted);
		}
	}
	return rc;
}

/* The notice is stored before the write, so a crash cannot lose it. */
static int store_notice(struct apply_handle *h, uint32_t table_id,
			const char *text, struct err *e)
{
	enum { POLL_MS = 10 };
	const int64_t until_ms = wait_now_ms() + CONNECTOR_CALL_MS;
	struct pollfd none = {.fd = -1};
	int rc = 0;

	while (rc == 0 && !h->report_loss(h->ctx, table_id, text)) {
		if (wait_now_ms() > until_ms)
			return err_set(
				e, ERR_TIMEOUT,
				"the cluster did not store a notice of missing fields in time" ADVICE_RETRY);
		text = NULL;
		rc = wait_for_socket(&none, &h->client.transport.bell, POLL_MS,
				     e);
	}
	return rc;
}

/* Keys can be confidential, so the log has only their number. */
static int report_missing(const struct search *s, struct err *e)
{
	static const char text[] =
		"unmapped fields may be missing, "
		"because an update recreated a document whose pre-image was not found; "
		"restore them from a backup";
	const struct mongodb_mapping *m = s->collection->target->mapping;
	struct apply_handle *h = s->batch->attempt->handle;

	if (m->whole ||
	    (!s->has_bare_delete && (s->is_complete || !s->n_missing)))
		return 0;
	log_event(LOG_WARN, "pre_image_not_found",
		  "connection=%s table=%s documents=%zu why=%s",
		  LOG_Q(h->target.connection->name),
		  LOG_Q(m->table->side->table), s->n_missing, LOG_Q(text));
	return h->report_loss ? store_notice(h, m->table->table->id, text, e)
			      : 0;
}

/* A delete without a pre-image may be of any natural key. */
static bson_t *new_search_filter(const struct search *s, bson_t *wanted)
{
	const struct mongodb_mapping *m = s->collection->target->mapping;
	const struct fence_owner *owner = &s->batch->attempt->handle->owner;

	if (m->has_natural_key)
		BCON_APPEND(wanted, ELEMENT_INDEX((uint32_t)s->n_missing), "{",
			    "fullDocumentBeforeChange", BCON_NULL, "}");
	/* clang-format off */
	return BCON_NEW("$or", "[",
		"{", "operationType", "delete",
			"ns.coll", BCON_UTF8(m->table->side->table),
			"$or", BCON_ARRAY(wanted), "}",
		"{", "operationType", "insert", "ns.coll", MONGODB_CHECKPOINTS,
			"fullDocument.cluster", BCON_UTF8(owner->cluster),
			"fullDocument.task", BCON_INT64(owner->task), "}", "]");
	/* clang-format on */
}

int mongodb_batch_revive(struct mongodb_batch *b,
			 const struct batch_collection *c, struct err *e)
{
	const bool may_retry = !b->attempt->group->has_begun;
	struct search s = {.batch = b, .collection = c, .oldest_s = INT64_MAX};
	bson_t wanted = BSON_INITIALIZER;
	int rc = revive_known(&s, &wanted, e);

	if (rc == 0 && s.n_missing) {
		bson_t *filter = new_search_filter(&s, &wanted);

		/* Applications must not wait for locks during the search. */
		if (may_retry)
			mongodb_abort_transaction(&b->attempt->handle->client);
		rc = search_oplog(&s, filter, e);
		rc = rc ? rc : report_missing(&s, e);
		if (rc == 0)
			rc = may_retry ? BATCH_RETRY
				       : revive_known(&s, &wanted, e);
		bson_destroy(filter);
	}
	/* The next attempt must not take an unfinished search for its result.
	 */
	if (rc < 0) {
		map_free(b->attempt->deleted);
		b->attempt->deleted = map_new();
	}
	bson_destroy(&wanted);
	return rc;
}

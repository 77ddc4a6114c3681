/* From the events of the change stream to transactions of changes. */
#include "connectors/common/event/put.h"
#include "connectors/common/session/wait.h"
#include "connectors/common/stream/rows.h"
#include "connectors/common/table/row_filter.h"
#include "connectors/mongodb/capture_inner.h"
#include "connectors/mongodb/checkpoint.h"
#include "connectors/mongodb/element.h"
#include "connectors/mongodb/extjson.h"
#include "connectors/mongodb/indexes.h"
#include "proto/definition.pb-c.h"
#include "proto/omitted.h"

/* The poll ends before the event. */
enum { STOP = 1 };
/* A loss that continues is reported again, as it may have been acknowledged. */
enum { REPORT_AGAIN_MS = 60 * 1000 };

/* -- rows ------------------------------------------------------------------ */
/* Without the document, only the key is known. */
static int read_image(struct capture_handle *h, struct mongodb_mapping *m,
		      struct bytes key, struct bytes document,
		      struct rows_image *out)
{
	bson_t view;

	*out = (struct rows_image){.values = arena_zero(&h->row_arena,
							m->n_fields,
							sizeof *out->values),
				   .n_told = (uint32_t)m->n_fields,
				   .is_there = true,
				   .is_whole = document.len > 0,
				   .is_key_only = document.len == 0,
				   .where = WHERE_UNKNOWN};
	if (!element_view(document.len ? document : key, &view))
		return ERR_CORRUPT;
	if (document.len)
		mongodb_document_read(m, &view, &h->row_arena, out->values);
	else
		mongodb_document_read_id(m, &view, &h->row_arena, out->values);
	out->key = mongodb_document_key(m, out->values, &h->row_arena);
	return 0;
}

/* An old value that does not fit is no reason to reject the change. */
static void forget_unread(struct rows_image *old)
{
	for (uint32_t i = 0; i < old->n_told; i++)
		if (old->values[i].state == VALUE_UNREAD)
			old->values[i] = (struct value){.state = VALUE_ABSENT};
}

/* An update that adds a field with a computed default still has old values, so
 * that it is merged by column. */
static void mark_added(const struct mongodb_mapping *m, struct rows_image *old,
		       const struct rows_image *now)
{
	for (size_t i = 0; old->is_whole && now->is_whole && i < m->n_fields;
	     i++)
		if (m->fields[i].may_be_absent &&
		    old->values[i].state == VALUE_ABSENT &&
		    value_is_told(&now->values[i]))
			old->values[i].state = VALUE_NULL;
}

static int judge_image(const struct connector_table *t,
		       struct rows_image *image, struct err *e)
{
	if (!image->is_there)
		return 0;
	image->where = where_is_met(t, image->values, image->n_told, e);
	return image->where < 0 ? image->where : 0;
}

/* Debezium emits an update whose document it does not have. */
static void add_update_description(struct capture_handle *h,
				   const struct mongodb_mapping *m,
				   const struct mongodb_event *event,
				   struct rows_image *now)
{
	struct value_buf text = {0};
	const char *why = mongodb_event_describe_update(event->update, &text);
	const struct value v = {.state = VALUE_SET,
				.type = m->update->type,
				.bytes = value_buf_end(&text, &h->row_arena)};

	for (size_t i = m->n_keys; !now->is_whole && i < m->n_fields; i++)
		now->values[i] = (struct value){.state = VALUE_NULL};
	now->is_whole = true;
	now->values[m->update - m->fields] = why ? value_unread(why) : v;
}

static int read_images(struct capture_handle *h, const struct mongodb_source *s,
		       const struct mongodb_event *event,
		       struct rows_image images[2], struct err *e)
{
	const bool is_update = event->operation == MONGODB_OP_UPDATE;
	const bool is_delete = event->operation == MONGODB_OP_DELETE;
	const struct bytes none = {0};
	const struct bytes before = s->wants_before ? event->before : none;
	const struct bytes after =
		is_update && !s->wants_after ? none : event->after;
	struct rows_image *old = &images[0], *now = &images[1];

	*old = *now = (struct rows_image){.where = WHERE_UNKNOWN};
	if (((before.len || is_delete) &&
	     read_image(h, s->mapping, event->key, before, old)) ||
	    (!is_delete && read_image(h, s->mapping, event->key, after, now)))
		return err_set(
			e, ERR_CORRUPT,
			"MongoDB sent a change event without a valid document");
	mark_added(s->mapping, old, now);
	forget_unread(old);
	if (is_update && s->mapping->update)
		add_update_description(h, s->mapping, event, now);
	const int rc = judge_image(s->table, old, e);

	return rc ? rc : judge_image(s->table, now, e);
}

/* Reads a document that has this natural key after the event, if any can. */
static int find_namesake(struct capture_handle *h, struct mongodb_source *s,
			 struct bytes key, struct rows_image *out,
			 struct err *e)
{
	struct mongodb_snapshot found = {
		.client = &h->client,
		.time = h->stream.events[h->next_event].time,
		.may_be_later = true,
		.arena = &h->row_arena};
	bson_t ids = BSON_INITIALIZER;
	int rc = 0;

	if (!s->knows_indexes) {
		struct mongodb_indexes indexes;

		rc = mongodb_indexes_read(&h->client, s->mapping, &indexes, e);
		s->knows_indexes = rc == 0;
		s->has_unique_key = indexes.has_unique_key;
	}
	if (rc == 0 && !s->has_unique_key &&
	    !mongodb_id_append(s->mapping, key, "0", &ids, NULL))
		rc = mongodb_snapshot_find(&found, s->table->side->table,
					   s->mapping, &ids, e);
	for (size_t i = 0; rc == 0 && !out->is_there && i < found.n; i++) {
		(void)read_image(h, s->mapping, key, found.documents[i], out);
		rc = judge_image(s->table, out, e);
		out->is_there = out->where != WHERE_FALSE &&
				bytes_compare(out->key, key) == 0;
	}
	mongodb_snapshot_free(&found);
	bson_destroy(&ids);
	return rc;
}

/* Removing a duplicate must not delete the row of the remaining document. */
static int keep_shared_row(struct capture_handle *h,
			   const struct mongodb_source *s,
			   const struct rows_table *t, struct rows_out *out,
			   struct err *e)
{
	struct rows_image other = {0};
	struct rows_out kept;

	if (!s->mapping->has_natural_key || !out->n ||
	    out->list[0].op != CHANGE_DELETE)
		return 0;
	const int rc = find_namesake(h, &h->sources[s - h->sources],
				     out->list[0].key, &other, e);

	if (rc || !other.is_there)
		return rc;
	rows_update(t, &(struct rows_image){.where = WHERE_UNKNOWN}, &other,
		    &kept);
	out->list[0] = kept.list[0];
	out->list[out->n - 1].is_key_changed = false;
	return 0;
}

static int make_rows(struct capture_handle *h, const struct mongodb_source *s,
		     const struct mongodb_event *event, struct rows_out *out,
		     struct err *e)
{
	const struct rows_table t = {.table = s->table,
				     .name = s->table->side->table,
				     .arena = &h->row_arena};
	struct rows_image images[2];
	const int rc = read_images(h, s, event, images, e);

	out->n = 0;
	if (rc)
		return rc;
	if (event->operation == MONGODB_OP_DELETE)
		rows_delete(&t, &images[0], out);
	else if (event->operation == MONGODB_OP_INSERT)
		rows_insert(&t, &images[1], out);
	/* An update has no document if a later event deletes that. */
	else if (images[1].is_whole)
		rows_update(&t, &images[0], &images[1], out);
	return keep_shared_row(h, s, &t, out, e);
}

/* As in Debezium, a transaction is named after its session and its number. */
static void set_place(struct capture_handle *h,
		      const struct mongodb_event *event,
		      struct change_writer *w)
{
	struct value_buf text = {0};
	bson_t session;

	w->place = (struct origin_place){.at = event->time,
					 .sync_id = task_sync(h->at.echo_task)};
	if (!element_view(event->session, &session))
		return;
	(void)extjson_write_document(
		&(struct extjson){.out = &text, .style = EXTJSON_STRICT},
		&session);
	const size_t session_len = text.len;

	put_char(&text, ':');
	put_u64(&text, event->txn_number);
	w->place.gtid = value_buf_end(&text, &h->row_arena);
	w->place.file = (struct bytes){w->place.gtid.data, session_len};
	w->place.txn_id = event->txn_number;
	w->place.order = h->at.n_open + 1;
}

/* The plan required them, so they were disabled or have expired since. */
static void report_missing_images(struct capture_handle *h,
				  const struct mongodb_source *s,
				  const struct mongodb_event *event)
{
	const struct capture_callbacks *callbacks = &h->setup.callbacks;
	struct err what = {0};

	if (!(s->table->is_two_way || s->mapping->has_natural_key) ||
	    !s->wants_before || event->before.len ||
	    event->operation == MONGODB_OP_INSERT || !callbacks->event ||
	    wait_now_ms() < s->report_ms)
		return;
	h->sources[s - h->sources].report_ms = wait_now_ms() + REPORT_AGAIN_MS;
	err_set(&what, ERR_INVALID,
		"a change in collection %s has no pre-image, so %s; "
		"enable changeStreamPreAndPostImages on it, and keep the images as long as the oplog",
		event->collection,
		s->mapping->has_natural_key
			? "deletes and key changes are not replicated"
			: "a concurrent change can be overwritten without a conflict record");
	callbacks->event(callbacks->ctx, "images_missing", &what);
	capture_report_loss(
		&h->setup, s->table->table->id,
		s->mapping->has_natural_key
			? "deletes and key changes may be missing, because a change in MongoDB had no pre-image; "
			  "enable changeStreamPreAndPostImages, then verify the table"
			: "a concurrent change may have been overwritten without a conflict record, "
			  "because a change in MongoDB had no pre-image; "
			  "enable changeStreamPreAndPostImages");
}

/* An apply task locks a document by setting a field and removing it again. */
static bool is_forwarded(const struct mongodb_source *s,
			 const struct mongodb_event *event, uint32_t task_id)
{
	bson_iter_t it;
	bson_t update;

	return echo_is_forwarded(&s->table->echoes, task_id) &&
	       !(element_view(event->update, &update) &&
		 (element_find(&update, "updatedFields." MONGODB_LOCK_FIELD,
			       &it) ||
		  (element_find(&update, "removedFields.0", &it) &&
		   strcmp(element_text(&it), MONGODB_LOCK_FIELD) == 0)));
}

static int take_change(struct capture_handle *h,
		       const struct mongodb_event *event,
		       const struct load_room *room, struct err *e)
{
	const struct mongodb_source *first =
		mongodb_capture_source(h, event->collection);
	struct change_writer *w = room->w;
	size_t n = 0, size = 0;
	bool has_events = false;

	for (const struct mongodb_source *s = first; s; s = s->next)
		n++;
	int rc = n ? mongodb_capture_find_images(h, e) : 0;

	arena_clear(&h->row_arena);
	struct rows_out *rows = arena_zero(&h->row_arena, n, sizeof *rows);

	n = 0;
	for (const struct mongodb_source *s = first; s && !rc; s = s->next) {
		if (h->at.echo_task && !is_forwarded(s, event, h->at.echo_task))
			continue;
		report_missing_images(h, s, event);
		rc = make_rows(h, s, event, &rows[n], e);
		size += rows_size(rows[n].list, rows[n].n);
		has_events |= s->table->wants_events;
		n++;
	}
	if (rc)
		return rc;
	if (size && !load_has_room(room, size))
		return STOP;
	change_turn(w, TXN_LOCAL, event->wall_us);
	if (has_events)
		set_place(h, event, w);
	for (size_t i = 0; i < n; i++) {
		w->n_left_out += rows[i].n == 0;
		for (size_t j = 0; j < rows[i].n; j++)
			change_add(w, &rows[i].list[j]);
	}
	h->figures.position_us = event->wall_us;
	return 0;
}

/* -- other events ---------------------------------------------------------- */
static void take_checkpoint(struct capture_handle *h,
			    const struct mongodb_event *event,
			    struct change_writer *w)
{
	struct mongodb_echo echo;
	bson_t document;

	if (event->operation != MONGODB_OP_REPLACE ||
	    !element_view(event->after, &document) ||
	    !mongodb_checkpoint_echo(&document, h->setup.target.cluster, &echo))
		return;
	if (w->is_open)
		change_end(w);
	if (echo.mark.len)
		omitted_list_add(&w->omitted, echo.task_id, echo.index,
				 echo.mark);
	change_echo(w, echo.task_id, echo.index);
	if (capture_forwards(&h->setup, echo.task_id))
		h->at.echo_task = echo.task_id;
	else
		h->echo_time = event->time;
}

static bool is_captured(const struct capture_handle *h, const char *database,
			const char *collection)
{
	return strcmp(database, h->client.database) == 0 &&
	       mongodb_capture_source(h, collection);
}

/* The table pauses, after everything before the event was emitted. */
static int take_removal(struct capture_handle *h,
			const struct mongodb_event *event,
			const struct change_writer *w, struct err *e)
{
	const bool is_left = is_captured(h, event->database, event->collection);
	const char *name = is_left ? event->collection : event->to_collection;

	if (!is_left && !is_captured(h, event->to_database, name)) {
		/* A paused table must not meet the event when it resumes. */
		h->is_position_due |= h->setup.n_paused > 0;
		return 0;
	}
	if (w->buf.len)
		return STOP;
	if (!is_left)
		return err_set_about(
			e, ERR_SCHEMA, name, NULL,
			"collection %s was replaced by renaming %s.%s", name,
			event->database, event->collection);
	return err_set_about(
		e, ERR_SCHEMA, name, NULL, "collection %s was %s%s", name,
		event->operation == MONGODB_OP_DROP ? "dropped" : "renamed to ",
		event->to_collection);
}

static int take_event(struct capture_handle *h,
		      const struct mongodb_event *event,
		      const struct load_room *room, struct err *e)
{
	if (event->time == h->echo_time)
		return 0;
	switch (event->operation) {
	case MONGODB_OP_INSERT:
	case MONGODB_OP_UPDATE:
	case MONGODB_OP_REPLACE:
	case MONGODB_OP_DELETE:
		if (strcmp(event->collection, MONGODB_CHECKPOINTS) != 0)
			return take_change(h, event, room, e);
		take_checkpoint(h, event, room->w);
		return 0;
	case MONGODB_OP_DROP:
	case MONGODB_OP_RENAME:
		return take_removal(h, event, room->w, e);
	default:
		/* dropDatabase and invalidate follow a drop of each collection.
		 */
		return 0;
	}
}

/* -- the stream ------------------------------------------------------------ */
static void end_transaction(struct capture_handle *h, struct change_writer *w)
{
	h->at.n_open = 0;
	if (w->is_open)
		change_end(w);
}

/* Only the token of an invalidate event lets a stream get past it. */
static bool was_captured(const struct mongodb_position *at,
			 const struct mongodb_event *event)
{
	return at->is_by_time && event->time == at->time &&
	       event->operation != MONGODB_OP_INVALIDATE &&
	       (!at->token.len ||
		bytes_compare(event->token, value_buf_view(&at->token)) <= 0);
}

static int step_event(struct capture_handle *h, const struct load_room *room,
		      struct err *e)
{
	const struct mongodb_event *event = &h->stream.events[h->next_event];
	struct change_writer *w = room->w;

	if (was_captured(&h->at, event)) {
		h->next_event++;
		return 0;
	}
	if (event->time != h->at.time || !event->session.len) {
		end_transaction(h, w);
		h->at.echo_task = 0;
	}
	if (!h->at.n_open && change_writer_bytes(w) >= room->bytes_max)
		return STOP;
	const int rc = take_event(h, event, room, e);

	if (rc == STOP)
		(void)load_cut(w);
	if (rc)
		return rc;
	h->next_event++;
	h->at.time = event->time;
	h->at.is_by_time = event->n_fragments > 0;
	value_buf_set(&h->at.token, event->token);
	if (event->session.len)
		h->at.n_open++;
	else
		end_transaction(h, w);
	return 0;
}

/* No event marks the end of a transaction: it has ended when the server has
 * read past it, or has nothing more. */
static void finish_batch(struct capture_handle *h, struct change_writer *w)
{
	const uint64_t time = mongodb_token_time(h->stream.end_token);

	if (time > h->at.time || (h->stream.is_empty && time == h->at.time))
		end_transaction(h, w);
	if (time <= h->at.time)
		return;
	h->at.time = time;
	h->at.is_by_time = false;
	value_buf_set(&h->at.token, h->stream.end_token);
}

static int fetch_batch(struct capture_handle *h, int wait_ms, struct err *e)
{
	const int rc = h->stream.cursor_id ? 0 : mongodb_capture_reopen(h, e);

	h->next_event = h->images_end = h->images_held = 0;
	return rc ? rc : mongodb_stream_fetch(&h->stream, wait_ms, e);
}

int mongodb_capture_events(struct capture_handle *h,
			   const struct load_room *room, int wait_ms,
			   struct err *e)
{
	bool has_batch = h->next_event < h->stream.n_events;
	int rc = 0;

	while (rc == 0) {
		if (h->next_event < h->stream.n_events) {
			rc = step_event(h, room, e);
			continue;
		}
		if (has_batch)
			finish_batch(h, room->w);
		if (has_batch && !h->at.n_open)
			break;
		rc = fetch_batch(h, h->at.n_open ? 0 : wait_ms, e);
		has_batch = true;
	}
	return rc < 0 ? rc : 0;
}

/* The documents of updates, for a collection without post-images. The server's
 * updateLookup returns whatever is there when the stream is read, one query for
 * each event. Here a run of updates is read in one query at the time of the
 * last one, and the run ends before any of its documents changes again. */
#include "connectors/mongodb/capture_inner.h"
#include "connectors/mongodb/element.h"

static bool needs_image(const struct capture_handle *h,
			const struct mongodb_event *event)
{
	if (event->operation != MONGODB_OP_UPDATE || event->after.len)
		return false;
	for (const struct mongodb_source *s =
		     mongodb_capture_source(h, event->collection);
	     s; s = s->next)
		if (s->wants_after)
			return true;
	return false;
}

/* Ignoring the collection here only makes a run shorter. */
static bool changes_again(const struct map *updated,
			  const struct mongodb_event *event)
{
	struct bytes time;

	return !event->key.len ||
	       (map_get(updated, event->key, &time) &&
		memcmp(time.data, &event->time, sizeof event->time) != 0);
}

/* The run has whole transactions, except perhaps its first one, since all of a
 * transaction is visible at its time. Returns its end. */
static size_t find_run(const struct capture_handle *h)
{
	const struct mongodb_event *events = h->stream.events;
	const size_t first = h->next_event, n = h->stream.n_events;
	struct map *updated = map_new();
	size_t end = first + 1, n_ids = 0;

	for (size_t i = first; i < n && n_ids < h->find_limit; i++) {
		const struct mongodb_event *event = &events[i];

		if (i > first && changes_again(updated, event))
			break;
		if (needs_image(h, event)) {
			map_put(updated, event->key,
				(struct bytes){(const uint8_t *)&event->time,
					       sizeof event->time});
			n_ids++;
		}
		if (event->time == events[first].time ||
		    (i + 1 < n ? events[i + 1].time != event->time
			       : !event->session.len))
			end = i + 1;
	}
	map_free(updated);
	return end;
}

static bool is_wanted(const struct capture_handle *h,
		      const struct mongodb_event *event, const char *collection)
{
	return strcmp(event->collection, collection) == 0 &&
	       needs_image(h, event);
}

static void assign_images(struct capture_handle *h, const char *collection,
			  size_t end)
{
	const struct mongodb_snapshot *s = &h->snapshot;
	struct map *by_id = map_new();
	struct bytes found;

	for (size_t i = 0; i < s->n; i++)
		map_put(by_id, mongodb_snapshot_id(s->documents[i], s->arena),
			(struct bytes){(const uint8_t *)&s->documents[i],
				       sizeof s->documents[i]});
	for (size_t i = h->next_event; i < end; i++) {
		struct mongodb_event *event = &h->stream.events[i];

		if (is_wanted(h, event, collection) &&
		    map_get(by_id, event->key, &found))
			memcpy(&event->after, found.data, sizeof event->after);
	}
	map_free(by_id);
}

/* Returns 1 if the documents are too large for a run of this length. */
static int read_collection(struct capture_handle *h, const char *collection,
			   size_t end, struct err *e)
{
	bson_t ids = BSON_INITIALIZER, key;
	bson_iter_t id;
	uint32_t n = 0;

	for (size_t i = h->next_event; i < end; i++) {
		const struct mongodb_event *event = &h->stream.events[i];

		if (is_wanted(h, event, collection) &&
		    element_view(event->key, &key) &&
		    bson_iter_init_find(&id, &key, "_id"))
			bson_append_iter(&ids, ELEMENT_INDEX(n++), -1, &id);
	}
	const int rc =
		mongodb_snapshot_find(&h->snapshot, collection, NULL, &ids, e);

	bson_destroy(&ids);
	if (rc)
		return rc;
	assign_images(h, collection, end);
	return !mongodb_capture_found_all(h, n);
}

static int read_run(struct capture_handle *h, size_t end, struct err *e)
{
	struct map *done = map_new();
	int rc = 0;

	h->snapshot.arena = &h->image_arena;
	h->snapshot.time = h->stream.events[end - 1].time;
	h->snapshot.may_be_later = true;
	for (size_t i = h->next_event; rc == 0 && i < end; i++) {
		const struct mongodb_event *event = &h->stream.events[i];
		struct bytes name = bytes_of_text(event->collection), unused;

		if (!needs_image(h, event) || map_get(done, name, &unused))
			continue;
		map_put(done, name, name);
		rc = read_collection(h, event->collection, end, e);
	}
	map_free(done);
	return rc;
}

int mongodb_capture_find_images(struct capture_handle *h, struct err *e)
{
	const struct mongodb_event *event = &h->stream.events[h->next_event];

	while (h->next_event >= h->images_end && needs_image(h, event)) {
		const size_t end = find_run(h);

		/* Events that are still to come may point into the arena. */
		if (h->next_event >= h->images_held)
			arena_clear(&h->image_arena);
		if (end > h->images_held)
			h->images_held = end;
		const int rc = read_run(h, end, e);

		if (rc < 0)
			return rc;
		if (rc == 0)
			h->images_end = end;
	}
	return 0;
}

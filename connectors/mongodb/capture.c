/* The handle of a capture, and the turns that a poll gives to its parts. */
#include "connectors/mongodb/capture.h"

#include <stdlib.h>

#include "connectors/mongodb/capture_inner.h"
#include "proto/definition.pb-c.h"

enum {
	ARENA_BYTES = 64 << 10,
	/* Each position without changes is an entry of the log. */
	IDLE_POSITION_US = 5 * 1000 * 1000,
	HELLO_US = 2 * 1000 * 1000,
};

struct mongodb_source *mongodb_capture_source(const struct capture_handle *h,
					      const char *collection)
{
	struct bytes found;
	size_t i;

	if (!map_get(h->by_collection, bytes_of_text(collection), &found))
		return NULL;
	memcpy(&i, found.data, sizeof i);
	return &h->sources[i];
}

/* capture_mode concerns only the tables that become Debezium's events. */
static void choose_images(struct mongodb_source *s, const char *mode)
{
	const struct connector_table *t = s->table;
	const struct mongodb_field *whole = s->mapping->whole;

	s->wants_after = !s->mapping->update || strstr(mode, "update_full");
	if (t->wants_events && whole &&
	    whole->storage == MONGODB_STORAGE_STRICT_DOCUMENT)
		s->wants_before = strstr(mode, "pre_image") != NULL;
	else
		s->wants_before = t->is_two_way || t->wants_history ||
				  (t->wants_before && !whole) ||
				  t->side->n_where || t->condition;
	/* The event of a delete has only the _id. */
	s->wants_before |= s->mapping->has_natural_key;
}

static void add_source(struct capture_handle *h, size_t i, const char *mode)
{
	const struct connector_table *t = &h->setup.tables[i];
	struct mongodb_source *s = &h->sources[i];

	*s = (struct mongodb_source){
		.table = t,
		.mapping = mongodb_mapping_new(t),
		.next = mongodb_capture_source(h, t->side->table)};
	choose_images(s, mode);
	h->watch.wants_before |= s->wants_before;
	h->watch.wants_after |= s->wants_after;
	if (s->mapping->update)
		h->described[h->watch.n_described++] = t->side->table;
	if (!s->next)
		h->collections[h->watch.n_collections++] = t->side->table;
	map_put(h->by_collection, bytes_of_text(t->side->table),
		(struct bytes){(const uint8_t *)&i, sizeof i});
}

int mongodb_capture_open(const struct capture_setup *setup,
			 struct capture_handle **out, struct err *e)
{
	struct capture_handle *h = mem_zero(1, sizeof *h);
	const struct option_source options = mongodb_options(&setup->target);

	h->setup = *setup;
	h->sources = mem_zero(setup->n_tables + 1, sizeof *h->sources);
	h->collections = mem_zero(setup->n_tables + 1, sizeof *h->collections);
	h->described = mem_zero(setup->n_tables + 1, sizeof *h->described);
	h->watch.collections = h->collections;
	h->watch.described = h->described;
	h->by_collection = map_new();
	h->snapshot.client = &h->client;
	h->find_limit = MONGODB_FIND_IDS_MAX;
	loader_init(&h->loader, &mongodb_load_source, h, &h->setup,
		    &h->at.tables);
	arena_init(&h->row_arena, ARENA_BYTES);
	arena_init(&h->image_arena, ARENA_BYTES);
	for (size_t i = 0; i < setup->n_tables; i++)
		add_source(h, i, option_find(&options, "capture_mode"));
	const int rc = mongodb_client_open(&h->client, &h->setup.target, e);

	if (rc)
		mongodb_capture_close(h);
	else
		*out = h;
	return rc;
}

void mongodb_capture_close(struct capture_handle *h)
{
	if (!h)
		return;
	mongodb_stream_close(&h->stream);
	mongodb_client_close(&h->client);
	for (size_t i = 0; i < h->setup.n_tables; i++)
		mongodb_mapping_free(h->sources[i].mapping);
	mongodb_position_free(&h->at);
	mongodb_snapshot_free(&h->snapshot);
	loader_free(&h->loader);
	arena_free(&h->row_arena);
	arena_free(&h->image_arena);
	map_free(h->by_collection);
	free(h->collections);
	free(h->described);
	free(h->sources);
	free(h);
}

void mongodb_capture_interrupt(struct capture_handle *h)
{
	mongodb_client_interrupt(&h->client);
}

bool mongodb_capture_found_all(struct capture_handle *h, size_t n_ids)
{
	if (h->snapshot.is_cut)
		h->find_limit = (h->snapshot.n + 1) / 2;
	else if (n_ids >= h->find_limit && h->find_limit < MONGODB_FIND_IDS_MAX)
		h->find_limit += h->find_limit / 4 + 1;
	return !h->snapshot.is_cut;
}

/* A cursor survives when its server steps down, and would stay empty forever if
 * that server is cut off from the others. */
static int watch_primary(struct capture_handle *h, struct err *e)
{
	const int64_t now_us = connector_now_us();
	struct mongodb_hello hello;

	if (now_us < h->hello_due_us)
		return 0;
	const int64_t asked_us = connector_wall_us();
	const int rc = mongodb_hello(&h->client, &hello, e);

	if (rc)
		return rc;
	if (!hello.is_primary)
		return err_set(e, ERR_NETWORK,
			       "the MongoDB primary has stepped down");
	capture_figures_clock(&h->figures, asked_us, hello.clock_us,
			      connector_wall_us());
	h->hello_due_us = now_us + HELLO_US;
	/* Without a majority, writes are accepted and never reach the stream.
	 */
	if (hello.majority_write != h->majority_write ||
	    hello.majority_write >= hello.last_write)
		h->majority_moved_us = now_us;
	h->majority_write = hello.majority_write;
	h->figures.silent_ms = (now_us - h->majority_moved_us) / 1000;
	return 0;
}

/* Events of a batched write share a cluster time without being a transaction.
 */
static bool is_between_times(const struct capture_handle *h)
{
	return !h->at.n_open &&
	       (h->next_event == h->stream.n_events ||
		h->stream.events[h->next_event].time != h->at.time);
}

static int take_turn(struct capture_handle *h, const struct load_room *room,
		     int wait_ms, struct err *e)
{
	const bool has_reads = mongodb_capture_has_reads(h);

	if (has_reads && h->is_read_turn && is_between_times(h)) {
		h->is_read_turn = false;
		return mongodb_capture_read(h, room->w, e);
	}
	h->is_read_turn = true;
	return mongodb_capture_events(
		h, room, has_reads || h->is_position_due ? 0 : wait_ms, e);
}

int mongodb_capture_poll(struct capture_handle *h, size_t bytes_max,
			 int wait_ms, struct change_writer *w,
			 struct value_buf *position, struct err *e)
{
	/* The task discards the changes of a poll that fails. */
	if (h->is_failed)
		return err_set(e, ERR_NETWORK,
			       "the change stream must be opened again");
	int rc = watch_primary(h, e);

	rc = rc ? rc
		: take_turn(h,
			    &(struct load_room){.w = w, .bytes_max = bytes_max},
			    wait_ms, e);
	h->is_failed = rc != 0;
	if (rc)
		return rc;
	const int64_t now_us = connector_now_us();

	if (w->buf.len || h->is_position_due || now_us >= h->position_due_us) {
		mongodb_position_write(&h->at, position);
		h->is_position_due = false;
		h->position_due_us = now_us + IDLE_POSITION_US;
	}
	return 0;
}

/* The oplog keeps changes by size and age, not for a reader. */
int mongodb_capture_confirm(struct capture_handle *h, struct bytes position,
			    struct err *e)
{
	return 0;
}

int mongodb_capture_catch_up(struct capture_handle *h, bool is_new,
			     struct err *e)
{
	struct mongodb_hello hello;

	if (is_new) {
		const int rc = mongodb_hello(&h->client, &hello, e);

		if (rc)
			return rc;
		h->catch_up_time = hello.last_write;
	}
	return h->at.time >= h->catch_up_time && is_between_times(h);
}

void mongodb_capture_figures(struct capture_handle *h,
			     struct capture_figures *out)
{
	*out = h->figures;
	out->is_connected = h->stream.client && !h->is_failed;
	loader_figures(&h->loader, out);
}

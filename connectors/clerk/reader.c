/* Reader: a table as it stands, for whoever compares it. It goes through the
 * register and asks for each record by its id, since a listing may be late; of
 * a table that can only be listed it takes the listing. One that cannot be read
 * at all is empty: a copy there gets all rows again. */
#include <stdlib.h>

#include "base/check.h"
#include "connectors/clerk/clerk.h"
#include "connectors/clerk/inner.h"
#include "connectors/where.h"

/* Until the owner has heard a knock. */
enum { KNOCK_HEARD_US = 500 * 1000 };

struct reader_handle {
	const struct connector_node *node;
	struct clerk_tray *tray;
	bool is_woken;    /* under the lock of the tray */
	int64_t knock_us; /* the last one; 0: none */
	struct service service;
	struct clerk_book book;
	struct clerk_register entries;
	struct source source;
	size_t place; /* of the table */
	struct arena life, turn;
	struct clerk_name at;
	struct value_buf cursor;
};

int clerk_reader_open(const struct connector_target *t,
		      const struct connector_table *table,
		      const struct service *service, struct reader_handle **out,
		      struct err *e)
{
	struct reader_handle *h = mem_zero(1, sizeof *h);
	const struct service_table *of = NULL;
	int rc = 0;

	CHECK(t->node);
	h->node = t->node;
	h->tray = clerk_tray_open(t);
	h->service = *service;
	h->source.table = table;
	arena_init(&h->life, 1024);
	arena_init(&h->turn, 16384);
	clerk_book_init(&h->book, t);
	for (size_t i = 0; i < service->n_tables; i++) {
		if (strcmp(service->tables[i].name, table->side->table) == 0) {
			of = &service->tables[i];
			h->place = i;
		}
	}
	if (!of)
		rc = connector_table_gone(table, e);
	else if (!of->can_get && !of->can_list && table->side->is_source)
		rc = err_set(e, ERR_INVALID,
			     "table %s has neither 'get' nor 'changes'",
			     of->name);
	else if (!of->is_push)
		rc = clerk_shelf_fields(of, table, &h->life, &h->source.fields,
					e);
	if (rc || !of) {
		clerk_reader_close(h);
		return rc;
	}
	h->entries =
		(struct clerk_register){.book = &h->book,
					.table = of,
					.number = clerk_name_table(of->name),
					.arena = &h->turn};
	h->at = clerk_register_begin(&h->entries);
	*out = h;
	return 0;
}

/* The budget is the cluster's. Where another node owns the connection, both
 * take a share for as long as this one knocks. */
static struct service_call call_of(struct reader_handle *h)
{
	const struct service *s = &h->service;
	const int64_t now_us = s->now_us(s->ctx);
	const bool is_new =
		!h->knock_us || now_us > h->knock_us + CLERK_SHARED_US;

	if (s->share && h->node->knock && !clerk_tray_is_served(h->tray) &&
	    (is_new || now_us >= h->knock_us + CLERK_KNOCK_US)) {
		h->knock_us = now_us;
		h->node->knock(h->node->ctx, h->book.connection_id,
			       h->entries.table->name);
		s->share(s->ctx, now_us + CLERK_SHARED_US);
		if (is_new)
			clerk_tray_rest(h->tray, KNOCK_HEARD_US, &h->is_woken);
	}
	return (struct service_call){
		h->place, s->now_us(s->ctx) + CLERK_KNOCK_US, &h->turn};
}

static void give_record(struct reader_handle *h, struct bytes key,
			const struct record *r, const struct reader_sink *sink)
{
	const struct connector_table *t = h->source.table;
	const uint32_t n = (uint32_t)t->table->n_fields;
	struct value *row = clerk_tell_row(
		&h->source, &(struct telling){.key = key, .record = r},
		&h->turn);
	struct value_buf row_key = {0};

	change_key_read(&row_key, row, 1);
	if (row_key.len)
		sink->row(sink->ctx,
			  &(struct reader_row){value_buf_view(&row_key), row, n,
					       where_is_met(t, row, n, NULL) !=
						       WHERE_FALSE});
	value_buf_free(&row_key);
}

/* To leave it out would say that it is gone. */
static void make_unread(struct reader_handle *h, struct record *r)
{
	const size_t n = h->entries.table->n_fields;

	r->state = RECORD_WHOLE;
	r->values = arena_zero(&h->turn, n, sizeof *r->values);
	for (size_t i = 0; i < n; i++)
		r->values[i] = value_unread("`get` cannot ask for its id");
}

static int give_by_id(struct reader_handle *h,
		      const struct clerk_entry *entries, size_t n,
		      const struct reader_sink *sink, struct err *e)
{
	struct record *records = arena_zero(&h->turn, n, sizeof *records);
	struct clerk_entry known;

	for (size_t i = 0; i < n; i++)
		records[i].id = entries[i].id;
	for (size_t i = 0, end; i < n; i++) {
		while (records[i].state == RECORD_UNASKED) {
			const struct service_call call = call_of(h);

			for (end = i; end < n && !records[end].state;)
				end++;
			const int rc = h->service.get(h->service.ctx, &call,
						      records + i, end - i, e);

			if (rc)
				return rc;
		}
		if (records[i].state == RECORD_NAMED &&
		    clerk_register_by_id(&h->entries, records[i].id, &known))
			make_unread(h, &records[i]);
		if (records[i].state == RECORD_WHOLE)
			give_record(h, entries[i].key, &records[i], sink);
	}
	return 0;
}

/* only: NULL, or the keys that are wanted. Returns as clerk_reader_next. */
static int give_page(struct reader_handle *h, struct value_buf *cursor,
		     const struct map *only, const struct reader_sink *sink,
		     struct err *e)
{
	const struct service_call call = call_of(h);
	struct service_page page = {0};
	struct clerk_entry entry;
	struct bytes none;
	const int rc = h->service.list(h->service.ctx, &call,
				       value_buf_view(cursor), &page, e);

	if (rc <= 0)
		return rc ? rc : 1;
	for (size_t i = 0; i < page.n; i++) {
		const struct record *r = &page.records[i];

		if (r->state == RECORD_WHOLE &&
		    clerk_register_by_id(&h->entries, r->id, &entry) &&
		    (!only || map_get(only, entry.key, &none)))
			give_record(h, entry.key, r, sink);
	}
	value_buf_set(cursor, page.cursor);
	return !page.is_last;
}

int clerk_reader_next(struct reader_handle *h, size_t max,
		      const struct reader_sink *sink, struct err *e)
{
	const struct service_table *t = h->entries.table;
	struct clerk_entry entries[CLERK_READS_MAX];
	size_t n = 0;

	arena_clear(&h->turn);
	if (!t->can_get)
		return t->can_list && !t->is_push
			       ? give_page(h, &h->cursor, NULL, sink, e)
			       : 0;
	while (n < CLERK_READS_MAX &&
	       clerk_register_next(&h->entries, &h->at, &entries[n]))
		n++;
	const int rc = give_by_id(h, entries, n, sink, e);

	return rc ? rc : n == CLERK_READS_MAX;
}

static struct bytes pack_row_key(struct reader_handle *h, struct bytes row_key)
{
	struct value v = {0};

	change_key_values(row_key, &v, 1);
	v = clerk_field_convert(&v, h->entries.table->fields[0].type, &h->turn);
	return clerk_key_pack(&v, &h->turn);
}

static int find_listed(struct reader_handle *h, const struct bytes *keys,
		       size_t n, const struct reader_sink *sink, struct err *e)
{
	struct map *only = map_new();
	struct value_buf cursor = {0};
	int rc = 1;

	for (size_t i = 0; i < n; i++)
		map_put(only, pack_row_key(h, keys[i]), (struct bytes){0});
	while (rc > 0) {
		arena_clear(&h->turn);
		rc = give_page(h, &cursor, only, sink, e);
	}
	value_buf_free(&cursor);
	map_free(only);
	return rc;
}

int clerk_reader_find(struct reader_handle *h, const struct bytes *keys,
		      size_t n, const struct reader_sink *sink, struct err *e)
{
	const struct service_table *t = h->entries.table;
	struct clerk_entry entries[CLERK_READS_MAX];
	int rc = 0;

	if (!t->can_get)
		return t->can_list && !t->is_push
			       ? find_listed(h, keys, n, sink, e)
			       : 0;
	for (size_t at = 0; rc == 0 && at < n;) {
		size_t n_entries = 0;

		arena_clear(&h->turn);
		for (; at < n && n_entries < CLERK_READS_MAX; at++) {
			const struct bytes key = pack_row_key(h, keys[at]);

			entries[n_entries] = (struct clerk_entry){
				.key = key,
				.id = clerk_key_text(key, &h->turn)};
			n_entries += key.len &&
				     (clerk_register_get(&h->entries, key,
							 &entries[n_entries]) ||
				      t->key == SERVICE_KEY_ID);
		}
		rc = give_by_id(h, entries, n_entries, sink, e);
	}
	return rc;
}

uint64_t clerk_reader_estimate(struct reader_handle *h)
{
	return clerk_shelf_count(&h->entries);
}

void clerk_reader_interrupt(struct reader_handle *h)
{
	h->service.interrupt(h->service.ctx);
	clerk_tray_wake(h->tray, &h->is_woken);
}

void clerk_reader_close(struct reader_handle *h)
{
	if (!h)
		return;
	h->service.close(h->service.ctx);
	clerk_tray_close(h->tray);
	clerk_book_clear(&h->book);
	value_buf_free(&h->cursor);
	arena_free(&h->life);
	arena_free(&h->turn);
	free(h);
}

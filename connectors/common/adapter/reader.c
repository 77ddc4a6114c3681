/* Reads a table for a comparison. The reader walks the ID map and requests each
 * record by its ID, because a listing may be out of date. It uses the listing
 * only if the table has no `get`. A table that cannot be read at all appears
 * empty, so a one-way target there gets all rows again.
 *
 * A verification lists the table first. That finds unmapped records, and saves
 * the request for each record that is listed as the ID map has it. */
#include "connectors/common/adapter/reader.h"

#include <stdlib.h>

#include "base/check.h"
#include "connectors/common/adapter/absent.h"
#include "connectors/common/adapter/adapter.h"
#include "connectors/common/adapter/link_state.h"
#include "connectors/common/adapter/normalized.h"
#include "connectors/common/table/row_filter.h"
#include "proto/definition.pb-c.h"

enum {
	KNOCK_HEARD_US = 500 * 1000, /* until the owner notices */
	/* Unknown records that one scan passes to the owner, and how long it
	 * waits for the next of them to be mapped. */
	HINTS_MAX = 1000,
	HINT_WAIT_US = 5 * 1000 * 1000,
	HINT_LOOK_US = 50 * 1000,
	/*
	 * A failed scan starts over, so the reader waits when the API asks for
	 * a pause, up to this long and this many times in a row.
	 */
	PAUSE_MAX_US = 120 * 1000 * 1000,
	PAUSES_MAX = 5
};

static bool is_mapped(void *ctx, const char *table, const char *column)
{
	const struct reader_handle *h = ctx;
	const Synod__Definition__Side *side = h->source.table->side;

	for (size_t i = 0; i < side->n_columns; i++)
		if (strcmp(side->table, table) == 0 &&
		    strcmp(side->columns[i], column) == 0)
			return true;
	return false;
}

int adapter_reader_open(const struct connector_target *t,
			const struct connector_table *table,
			const struct service *service,
			struct reader_handle **out, struct err *e)
{
	struct reader_handle *h = mem_zero(1, sizeof *h);
	const struct service_table *of = NULL;
	int rc = 0;

	CHECK(t->node);
	h->node = t->node;
	h->queue = job_queue_open(t);
	h->service = *service;
	h->source.table = table;
	arena_init(&h->life, 1024);
	arena_init(&h->turn, 16384);
	state_view_init(&h->view, t);
	for (size_t i = 0; i < service->n_tables; i++) {
		if (strcmp(service->tables[i].name, table->side->table) == 0) {
			of = &service->tables[i];
			h->place = i;
		}
	}
	if (!of)
		rc = connector_table_gone(table, e);
	else if (!of->can_get && !of->can_list && table->side->is_source)
		rc = err_set(
			e, ERR_INVALID,
			"table %s has neither 'get' nor 'changes', so it cannot be read; "
			"add one of these requests",
			of->name);
	else if (!of->is_push)
		rc = resource_fields(of, table, &h->life, &h->source.fields, e);
	if (rc || !of) {
		adapter_reader_close(h);
		return rc;
	}
	h->entries = (struct id_map){.view = &h->view,
				     .table = of,
				     .number = state_key_table(of->name),
				     .arena = &h->turn};
	h->source.of = of;
	translator_init(&h->translator, &h->service, &h->view,
			(struct translator_columns){h, is_mapped}, &h->life);
	h->at = id_map_begin(&h->entries);
	h->must_list = table->wants_unknown && of->can_get && of->can_list;
	h->hints = map_new();
	*out = h;
	return 0;
}

/*
 * Prepares a call. The rate limit applies to the whole cluster, so if another
 * node owns the connection, the reader announces itself periodically
 * ("knocks"). Both nodes use only a share of the limit while it does so.
 */
static struct service_call call_of(struct reader_handle *h)
{
	const struct service *s = &h->service;
	const int64_t now_us = s->now_us(s->ctx);
	const bool is_verification = h->source.table->wants_unknown;
	const bool is_new =
		!h->knock_us || now_us > h->knock_us + ADAPTER_SHARED_US;

	if (s->share && h->node->knock && !job_queue_is_served(h->queue) &&
	    (is_new || now_us >= h->knock_us + ADAPTER_KNOCK_US)) {
		h->knock_us = now_us;
		h->node->knock(h->node->ctx, h->view.connection_id,
			       h->entries.table->name, (struct bytes){0});
		s->share(s->ctx, now_us + ADAPTER_SHARED_US);
		if (is_new)
			job_queue_sleep(h->queue, KNOCK_HEARD_US, &h->is_woken);
	}
	return (struct service_call){
		.table = h->place,
		.until_us = s->now_us(s->ctx) + ADAPTER_KNOCK_US,
		.arena = &h->turn,
		.purpose =
			is_verification ? REQUEST_VERIFICATION : REQUEST_OTHER,
		.is_background = is_verification};
}

/* Sleeps if rc asks for a pause. Returns true if the call must be repeated. */
static bool has_paused(struct reader_handle *h, int rc)
{
	struct capture_requests figures = {0};

	h->n_pauses = rc == ERR_BUSY ? h->n_pauses + 1 : 0;
	if (rc != ERR_BUSY || h->n_pauses > PAUSES_MAX ||
	    !(h->source.table->wants_unknown || h->includes_foreign ||
	      h->lists_links))
		return false;
	h->service.figures(h->service.ctx, &figures);
	if (figures.is_circuit_open || figures.rest_us > PAUSE_MAX_US)
		return false;
	job_queue_sleep(h->queue, figures.rest_us, &h->is_woken);
	return true;
}

int adapter_reader_list(struct reader_handle *h, struct service_page *page,
			struct err *e)
{
	const struct service_call call = call_of(h);
	const int rc = translator_list(&h->translator, &call,
				       value_buf_view(&h->cursor), page, e);

	/* Short sleeps let the caller attend to other things. */
	if (rc > 0 && page->wait_us)
		job_queue_sleep(h->queue,
				page->wait_us < ADAPTER_KNOCK_US
					? page->wait_us
					: ADAPTER_KNOCK_US,
				&h->is_woken);
	return has_paused(h, rc) ? 0 : rc;
}

int adapter_reader_get(struct reader_handle *h, struct service_record *records,
		       size_t n, struct err *e)
{
	for (size_t i = 0, end; i < n; i++)
		while (records[i].state == RECORD_UNASKED) {
			const struct service_call call = call_of(h);

			for (end = i; end < n && end - i < ADAPTER_READS_MAX &&
				      !records[end].state;)
				end++;
			const int rc = translator_get(&h->translator, &call,
						      records + i, end - i, e);

			if (!has_paused(h, rc) && rc)
				return rc;
		}
	return 0;
}

/* A file that cannot be downloaded makes its row unreadable. */
static int fill_file(struct reader_handle *h, const struct service_record *r,
		     struct arena *arena, struct value *row, struct err *e)
{
	const size_t column = adapter_file_column(&h->source);
	struct err why = {0};
	int rc = 0;

	if (!column || r->values[0].state == VALUE_UNREAD)
		return 0;
	struct cargo_intake intake = {.is_whole = !connector_may_stream(
					      h->source.table->table, column),
				      .list = h->source.table->streamed,
				      .store = &h->node->cargo};

	do {
		struct service_call call = call_of(h);

		call.arena = arena;
		call.intake = &intake;
		rc = adapter_file_download(&h->service, call, r, &row[column],
					   &why);
	} while (has_paused(h, rc));
	if (rc && rc != ERR_DATA)
		return err_copy(e, &why);
	row[column] = rc ? value_unread(arena_strdup(arena, why.text))
			 : adapter_field_convert(
				   &row[column],
				   h->source.table->table->fields[column]->type,
				   arena);
	return 0;
}

/* A record that a one-way sync has adopted keeps its own create-only texts,
 * such as a login name. No repair could change them, so they are not compared.
 * With a third side, that would hide differences there. */
static void omit_create_only(const struct reader_handle *h, struct value *row)
{
	const struct connector_table *t = h->source.table;
	const struct service_table *of = h->entries.table;

	if (!adapter_field_has_match(of) || !h->source.fields ||
	    t->side->is_source || t->table->n_sides != 2)
		return;
	for (size_t i = 0; i < t->table->n_fields; i++) {
		const size_t at = h->source.fields[i];

		if (at && at != SIZE_MAX && value_is_told(&row[i]) &&
		    !t->table->fields[i]->is_key &&
		    of->fields[at].writes == SERVICE_AT_CREATE &&
		    of->fields[at].type == VALUE_TEXT)
			row[i] = (struct value){.state = VALUE_NULL};
	}
}

/* A linked record keeps its value where the source has none. */
static void omit_kept(struct reader_handle *h, struct bytes key,
		      struct value *row)
{
	const Synod__Definition__Table *t = h->source.table->table;
	const struct link_originals all = link_originals_read(
		&h->entries, link_note_get(&h->entries, PREFIX_LINK_KEY, key));

	for (size_t k = 0; k < all.n && !h->source.table->side->is_source; k++)
		for (size_t i = 0; all.list[k].is_kept && i < t->n_fields; i++)
			if (h->source.fields[i] == all.list[k].field)
				row[i] = adapter_field_convert(
					&all.list[k].row, t->fields[i]->type,
					&h->turn);
}

int adapter_reader_give(struct reader_handle *h, struct bytes key,
			const struct service_record *r,
			const struct reader_sink *sink, struct err *e)
{
	const struct connector_table *t = h->source.table;
	const uint32_t n = (uint32_t)t->table->n_fields;

	if (!t->side->is_source &&
	    adapter_inactive_is_gone(&h->entries, key, r))
		return 0;
	struct value *row = adapter_emit_row(
		&h->source, &(struct emission){.key = key, .record = r},
		&h->turn);

	(void)adapter_absent_omit(&h->entries, &h->source,
				  &(struct emission){.key = key, .record = r},
				  row);
	const bool is_in = where_is_met(t, row, n, NULL) != WHERE_FALSE;
	struct value_buf row_key = {0};
	struct arena file_arena;

	arena_init(&file_arena, 1024);
	const int rc = fill_file(h, r, &file_arena, row, e);

	omit_kept(h, key, row);
	omit_create_only(h, row);
	adapter_emit_key(&h->source, row, &row_key);
	if (rc == 0 && row_key.len)
		sink->row(sink->ctx,
			  &(struct reader_row){value_buf_view(&row_key), row, n,
					       is_in});
	value_buf_free(&row_key);
	arena_free(&file_arena);
	return rc;
}

/* Marks all values as unreadable. An omitted record would count as deleted. */
static void make_unread(struct reader_handle *h, struct service_record *r)
{
	const size_t n = h->entries.table->n_fields;

	r->state = RECORD_WHOLE;
	r->values = arena_zero(&h->turn, n, sizeof *r->values);
	for (size_t i = 0; i < n; i++)
		r->values[i] = value_unread(
			"the record's ID cannot be used in a `get` request; "
			"give the record another ID");
}

static bool matches_entry(struct reader_handle *h,
			  const struct id_map_entry *entry,
			  const struct service_record *r)
{
	return r->state == RECORD_WHOLE &&
	       adapter_absent_entry_matches(&h->entries, entry, r);
}

/* A computed field changes without a new version, so no poll captures it. The
 * owner is asked to read such a record. */
static void report_uncaptured(struct reader_handle *h,
			      const struct id_map_entry *entry,
			      const struct service_record *r)
{
	const struct connector_table *t = h->source.table;

	if (!t->wants_unknown || !t->side->is_source || !h->node->knock ||
	    h->n_uncaptured == HINTS_MAX || r->state != RECORD_WHOLE ||
	    !entry->n_digests || record_has_unknown(r) ||
	    matches_entry(h, entry, r))
		return;
	h->n_uncaptured++;
	h->node->knock(h->node->ctx, h->view.connection_id,
		       h->entries.table->name, r->id);
}

static int give_by_id(struct reader_handle *h,
		      const struct id_map_entry *entries, size_t n,
		      const struct reader_sink *sink, struct err *e)
{
	struct service_record *records =
		arena_zero(&h->turn, n, sizeof *records);
	struct id_map_entry known;

	for (size_t i = 0; i < n; i++)
		records[i].id = entries[i].id;
	const int read = adapter_reader_get(h, records, n, e);

	if (read)
		return read;
	for (size_t i = 0; i < n; i++) {
		if (records[i].state == RECORD_NAMED &&
		    id_map_by_id(&h->entries, records[i].id, &known))
			make_unread(h, &records[i]);
		else
			report_uncaptured(h, &entries[i], &records[i]);
		const int rc =
			records[i].state == RECORD_WHOLE
				? adapter_reader_give(h, entries[i].key,
						      &records[i], sink, e)
				: 0;

		if (rc)
			return rc;
	}
	return 0;
}

/*
 * Passes one page of the listing to the sink, restricted to the keys in `only`
 * unless that is NULL. The result is as for adapter_reader_next.
 */
static int give_page(struct reader_handle *h, struct value_buf *cursor,
		     const struct map *only, const struct reader_sink *sink,
		     struct err *e)
{
	const struct service_call call = call_of(h);
	struct service_page page = {0};
	struct id_map_entry entry;
	struct bytes none;
	int rc = translator_list(&h->translator, &call, value_buf_view(cursor),
				 &page, e);

	if (rc <= 0)
		return rc ? rc : 1;
	for (size_t i = 0; i < page.n; i++) {
		const struct service_record *r = &page.records[i];

		if (r->state == RECORD_WHOLE &&
		    id_map_by_id(&h->entries, r->id, &entry) &&
		    (!only || map_get(only, entry.key, &none)))
			rc = adapter_reader_give(h, entry.key, r, sink, e);
		if (rc < 0)
			return rc;
	}
	value_buf_set(cursor, page.cursor);
	return !page.is_last;
}

/* -- the listing of a verification ----------------------------------------- */
/*
 * Handles an unmapped record. Only the owner can give it a key, so the owner is
 * asked to read it: in a source any record, in a target one that may carry a
 * key. In a target whose IDs are our keys, it is returned as a row at once.
 */
static int take_unknown(struct reader_handle *h, const struct service_record *r,
			const struct reader_sink *sink, struct err *e)
{
	const struct service_table *t = h->entries.table;
	const bool is_source = h->source.table->side->is_source;

	if (t->key == SERVICE_KEY_ID && !is_source) {
		const struct value v =
			adapter_key_value(r->id, t->fields[0].type, &h->turn);
		const struct id_map_entry entry = {
			.key = adapter_key_pack(&v, &h->turn), .id = r->id};

		return entry.key.len ? give_by_id(h, &entry, 1, sink, e) : 0;
	}
	if (!h->node->knock ||
	    (map_count(h->hints) == HINTS_MAX && !h->includes_foreign) ||
	    ((t->is_on_demand || r->is_excluded) &&
	     (r->state != RECORD_WHOLE || r->values[0].state != VALUE_SET)) ||
	    (!is_source &&
	     (t->key == SERVICE_KEY_OURS ||
	      (r->state == RECORD_WHOLE && r->values[0].state != VALUE_SET))))
		return 0;
	map_put(h->hints, r->id, (struct bytes){0});
	h->node->knock(h->node->ctx, h->view.connection_id, t->name, r->id);
	return 0;
}

/*
 * Waits until the owner has mapped the records passed to it. The owner may
 * ignore a record, so the wait ends after HINT_WAIT_US without progress.
 */
static void await_hints(struct reader_handle *h)
{
	struct id_map_entry entry;
	struct bytes id, none;

	for (int64_t waited_us = 0;
	     waited_us < HINT_WAIT_US &&
	     map_seek(h->hints, (struct bytes){0}, false, &id, &none);) {
		arena_clear(&h->turn);
		if (id_map_by_id(&h->entries, id, &entry)) {
			map_delete(h->hints, entry.id);
			waited_us = 0;
			continue;
		}
		job_queue_sleep(h->queue, HINT_LOOK_US, &h->is_woken);
		waited_us += HINT_LOOK_US;
	}
}

/*
 * Fails if an unmapped record carries the key of a mapped one, which a
 * comparison would overlook. Both are read again, as a listing may be stale.
 */
static int check_duplicate(struct reader_handle *h, struct bytes id,
			   struct err *e)
{
	struct service_record r = {.id = id};
	struct id_map_entry entry;

	arena_clear(&h->turn);
	if (id_map_by_id(&h->entries, id, &entry))
		return 0;
	int rc = adapter_reader_get(h, &r, 1, e);

	if (rc || r.state != RECORD_WHOLE)
		return rc;
	const struct bytes key = adapter_key_pack(&r.values[0], &h->turn);

	if (!key.len || !id_map_get(&h->entries, key, &entry) ||
	    bytes_compare(entry.id, id) == 0 ||
	    adapter_inactive_is_gone(&h->entries, key, &r))
		return 0;
	struct service_record holder = {.id = entry.id};

	if ((rc = adapter_reader_get(h, &holder, 1, e)) ||
	    holder.state != RECORD_WHOLE)
		return rc;
	const struct bytes text = adapter_key_text(key, &h->turn);

	return err_set(
		e, ERR_DATA,
		"duplicate key %.*s: Synod uses record %.*s and ignores record %.*s; "
		"delete the latter in the API, or clear its key",
		(int)text.len, (const char *)text.data, (int)entry.id.len,
		(const char *)entry.id.data, (int)id.len,
		(const char *)id.data);
}

/*
 * Waits for the owner, and checks the remaining records for duplicate keys.
 * Only the verification of a target fails at a duplicate; a cut-over or a
 * repair continues. In a source, such a record becomes a row of its own.
 */
static int finish_hints(struct reader_handle *h, struct err *e)
{
	const struct connector_table *t = h->source.table;
	struct bytes id = {0}, none;
	int rc = 0;

	await_hints(h);
	while (rc == 0 && t->wants_unknown && !t->side->is_source &&
	       map_seek(h->hints, id, true, &id, &none))
		rc = check_duplicate(h, id, e);
	map_free(h->hints);
	h->hints = map_new();
	return rc;
}

static int verify_page(struct reader_handle *h, const struct reader_sink *sink,
		       struct err *e)
{
	struct service_page page = {0};
	struct id_map_entry entry;
	int rc = adapter_reader_list(h, &page, e);

	if (rc == 0)
		return 1;
	if (!h->given.n_slots)
		id_set_reserve(&h->given, resource_count(&h->entries));
	for (size_t i = 0; i < page.n && rc >= 0; i++) {
		const struct service_record *r = &page.records[i];

		if (r->state == RECORD_DELETED || r->id.len == 0)
			continue;
		if (!id_map_by_id(&h->entries, r->id, &entry)) {
			rc = take_unknown(h, r, sink, e);
		} else if (!adapter_file_column(&h->source) &&
			   matches_entry(h, &entry, r) &&
			   id_set_add(&h->given, entry.key)) {
			rc = adapter_reader_give(h, entry.key, r, sink, e);
		}
	}
	if (rc < 0)
		return rc;
	value_buf_set(&h->cursor, page.cursor);
	h->must_list = !page.is_last;
	if (page.is_last ||
	    (h->includes_foreign && map_count(h->hints) >= HINTS_MAX))
		rc = finish_hints(h, e);
	return rc < 0 ? rc : 1;
}

/* -- the reader ------------------------------------------------------------ */
void adapter_reader_include_foreign(struct reader_handle *h)
{
	h->includes_foreign = true;
	h->must_list = h->entries.table->can_get && h->entries.table->can_list;
}

int adapter_reader_next(struct reader_handle *h, size_t max,
			const struct reader_sink *sink, struct err *e)
{
	const struct service_table *t = h->entries.table;
	struct id_map_entry entries[ADAPTER_READS_MAX];
	/* The sink buffers the rows of a call, so read files one at a time. */
	const size_t n_max = t->file_field ? 1 : ADAPTER_READS_MAX;
	size_t n = 0, n_seen = 0;

	arena_clear(&h->turn);
	if (h->source.table->wants_adoptable)
		return adapter_reader_list_adoptable(h, sink, e);
	if (!t->can_get)
		return t->can_list && !t->is_push
			       ? give_page(h, &h->cursor, NULL, sink, e)
			       : 0;
	if (h->must_list)
		return verify_page(h, sink, e);
	for (; n_seen < n_max && id_map_next(&h->entries, &h->at, &entries[n]);
	     n_seen++)
		n += !id_set_has(&h->given, entries[n].key);
	const int rc = give_by_id(h, entries, n, sink, e);

	return rc ? rc : n_seen == n_max;
}

static struct bytes pack_row_key(struct reader_handle *h, struct bytes row_key)
{
	return adapter_key_from_row(h->source.of, h->source.fields, row_key,
				    &h->turn);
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

int adapter_reader_find(struct reader_handle *h, const struct bytes *keys,
			size_t n, const struct reader_sink *sink, struct err *e)
{
	const struct service_table *t = h->entries.table;
	struct id_map_entry entries[ADAPTER_READS_MAX];
	int rc = 0;

	if (!t->can_get)
		return t->can_list && !t->is_push
			       ? find_listed(h, keys, n, sink, e)
			       : 0;
	for (size_t at = 0; rc == 0 && at < n;) {
		size_t n_entries = 0;

		arena_clear(&h->turn);
		for (; at < n && n_entries < ADAPTER_READS_MAX; at++) {
			const struct bytes key = pack_row_key(h, keys[at]);

			entries[n_entries] = (struct id_map_entry){
				.key = key,
				.id = adapter_key_text(key, &h->turn)};
			n_entries +=
				key.len && (id_map_get(&h->entries, key,
						       &entries[n_entries]) ||
					    t->key == SERVICE_KEY_ID);
		}
		rc = give_by_id(h, entries, n_entries, sink, e);
	}
	return rc;
}

/* An array of references has no order, and an empty one equals NULL. */
static void normalize_array(const struct service_field *f, struct value *v,
			    enum value_type type, struct arena *arena)
{
	if (!f->reference || !f->reference->is_many)
		return;
	const struct value normal = adapter_ids_normalize(f, v, arena);

	*v = adapter_field_convert(&normal, type, arena);
}

static bool is_kept(struct reader_handle *h, const struct id_map_entry *entry,
		    size_t field, const struct value *v)
{
	return id_map_knows(&h->entries, entry, field, v) & DIGEST_NORMALIZED;
}

/* For `missing: skip`: if the API still has no record for v, replaces v by the
 * value that the record kept instead. After an error, the row differs. */
static bool find_skipped(struct reader_handle *h,
			 const struct id_map_entry *entry, size_t field,
			 struct value *v, struct arena *arena)
{
	const struct service_reference *reference =
		translator_reference(&h->translator, h->place, field);
	struct value kept = {.state = VALUE_NULL};
	struct service_record r = {.id = entry->id};
	struct err e = {0};

	if (!reference || !reference->skips_missing ||
	    id_map_knows(&h->entries, entry, field, v))
		return false;
	const struct id_list list = adapter_ids_split(reference, v, &h->turn);

	lookup_expire(&h->translator.lookup);
	if (!list.n || lookup_id(&h->translator.lookup, reference,
				 &list.items[0], &h->turn, &e) != LOOKUP_NONE)
		return false;
	while (h->entries.table->can_get && r.state == RECORD_UNASKED &&
	       !is_kept(h, entry, field, &kept)) {
		struct service_call call = call_of(h);

		call.arena = arena;
		if (translator_get(&h->translator, &call, &r, 1, &e))
			return false;
	}
	if (r.state == RECORD_WHOLE)
		kept = r.values[field];
	if (!is_kept(h, entry, field, &kept))
		return false;
	*v = kept;
	return true;
}

/* A value that the API hides cannot be compared. */
static bool find_hidden(struct reader_handle *h,
			const struct id_map_entry *entry, size_t field,
			struct value *v)
{
	const struct value hidden = {.state = VALUE_NULL};

	if (!h->entries.table->fields[field].may_be_hidden ||
	    !is_kept(h, entry, field, &hidden))
		return false;
	*v = hidden;
	return true;
}

void adapter_reader_normalize(struct reader_handle *h, struct bytes key,
			      struct value *values, struct arena *arena)
{
	const Synod__Definition__Table *t = h->source.table->table;
	struct id_map entries = h->entries;
	struct id_map_entry entry;

	arena_clear(&h->turn);
	entries.arena = arena;
	omit_create_only(h, values);
	for (size_t i = 0; h->source.fields && i < t->n_fields; i++)
		if (h->source.fields[i] != SIZE_MAX)
			normalize_array(
				&h->source.of->fields[h->source.fields[i]],
				&values[i], t->fields[i]->type, arena);
	if (!h->source.fields ||
	    !id_map_get(&entries, pack_row_key(h, key), &entry) ||
	    !adapter_normal_has_any(&entry))
		return;
	for (size_t i = 0; i < t->n_fields; i++) {
		const size_t field = h->source.fields[i];

		if (field == 0 || field == SIZE_MAX)
			continue;
		/* The caller asks which values the API does not show. */
		if (values[i].state == VALUE_UNCHANGED &&
		    adapter_absent_find(&entries, &entry, field))
			values[i].state = VALUE_ABSENT;
		if (!value_is_told(&values[i]))
			continue;
		struct value v = adapter_field_convert(
			&values[i], h->entries.table->fields[field].type,
			arena);

		if (find_hidden(h, &entry, field, &v) ||
		    adapter_normal_find(&entries, &entry, field, &v) ||
		    find_skipped(h, &entry, field, &v, arena))
			values[i] = adapter_field_convert(
				&v, t->fields[i]->type, arena);
	}
}

uint64_t adapter_reader_estimate(struct reader_handle *h)
{
	return resource_count(&h->entries);
}

void adapter_reader_interrupt(struct reader_handle *h)
{
	h->service.interrupt(h->service.ctx);
	job_queue_wake(h->queue, &h->is_woken);
}

void adapter_reader_close(struct reader_handle *h)
{
	if (!h)
		return;
	h->service.close(h->service.ctx);
	job_queue_close(h->queue);
	translator_clear(&h->translator);
	state_view_clear(&h->view);
	value_buf_free(&h->cursor);
	id_set_clear(&h->given);
	map_free(h->hints);
	arena_free(&h->life);
	arena_free(&h->turn);
	free(h);
}

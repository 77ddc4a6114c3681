/* The records and links of an API, for `synodctl link` and for the search for
 * duplicates. */
#include <stdio.h>

#include "base/digest.h"
#include "base/endian.h"
#include "connectors/common/adapter/absent.h"
#include "connectors/common/adapter/adapter.h"
#include "connectors/common/adapter/link.h"
#include "connectors/common/adapter/reader.h"
#include "connectors/common/table/row_filter.h"
#include "proto/definition.pb-c.h"

static void read_rules(struct reader_handle *h, struct link_rules *out)
{
	const struct service_table *t = h->entries.table;

	out->deactivates = t->active_field != 0;
	out->is_on_demand = t->is_on_demand;
	out->can_change = h->source.fields && t->can_get &&
			  t->key != SERVICE_KEY_ID &&
			  t->key != SERVICE_KEY_PARTS;
	if (out->can_change)
		(void)adapter_link_mark_columns(&h->source, out->is_matched);
}

/* -- the connector state --------------------------------------------------- */
static struct bytes unpack_key(struct reader_handle *h, struct bytes packed)
{
	struct value_buf key = {0};

	if (!packed.len)
		return packed;
	adapter_emit_key(&h->source,
			 adapter_emit_row(&h->source,
					  &(struct emission){.key = packed},
					  &h->turn),
			 &key);
	return value_buf_end(&key, &h->turn);
}

static enum link_tie tie_of(enum link_state state)
{
	if (state == LINK_RESERVED || state == LINK_ASSIGNED)
		return TIE_RESERVED;
	return state == LINK_REMOVED ? TIE_REMOVED : TIE_NONE;
}

/*
 * Returns the record's link, with the key in packed form. The note must be read
 * before the ID map, because a link that is made between the two reads deletes
 * the note.
 */
static struct link_entry look_up_id(struct reader_handle *h, struct bytes id)
{
	struct link_entry out = {.id = id, .tie = TIE_NONE};
	struct id_map_entry entry;

	if (id.len > SERVICE_ID_MAX)
		return out;
	const struct link_note note =
		link_note_get(&h->entries, PREFIX_LINK_ID, id);

	if (id_map_by_id(&h->entries, id, &entry))
		return (struct link_entry){
			.key = entry.key, .id = id, .tie = TIE_LINKED};
	out.tie = tie_of(note.state);
	out.is_held = note.state == LINK_HELD;
	out.is_declined = note.state == LINK_DECLINED;
	if (out.tie != TIE_NONE)
		out.key = note.data;
	out.is_restoring =
		link_note_get(&h->entries, PREFIX_UNLINK, id).state !=
		LINK_NONE;
	const struct link_refusal refusal = link_refusal_get(&h->entries, id);

	out.refusal = refusal.why;
	out.refusal_number = refusal.batch;
	return out;
}

static struct link_entry entry_by_id(struct reader_handle *h, struct bytes id)
{
	arena_clear(&h->turn);
	struct link_entry out = look_up_id(h, id);

	out.key = unpack_key(h, out.key);
	return out;
}

static struct link_entry look_up_key(struct reader_handle *h,
				     struct bytes packed)
{
	const struct link_note note =
		link_note_get(&h->entries, PREFIX_LINK_KEY, packed);
	struct link_entry out = {.key = unpack_key(h, packed),
				 .tie = tie_of(note.state),
				 .is_made = note.state == LINK_MADE};
	struct id_map_entry entry;

	if (id_map_get(&h->entries, packed, &entry)) {
		out.tie = TIE_LINKED;
		out.id = entry.id;
	} else if (out.tie == TIE_RESERVED) {
		out.id = note.data;
	} else if (out.tie == TIE_REMOVED && note.data.len) {
		struct link_entry record = look_up_id(h, note.data);

		if (record.tie == TIE_REMOVED &&
		    !bytes_compare(record.key, packed)) {
			record.key = out.key;
			return record;
		}
	}
	return out;
}

static struct link_entry entry_by_key(struct reader_handle *h, struct bytes key)
{
	arena_clear(&h->turn);
	return look_up_key(h,
			   adapter_key_from_row(h->source.of, h->source.fields,
						key, &h->turn));
}

static struct link_entry next_entry(struct reader_handle *h)
{
	struct id_map_entry entry;

	arena_clear(&h->turn);
	if (h->at.data[0] != PREFIX_LINK_ID) {
		if (id_map_next(&h->entries, &h->at, &entry))
			return look_up_key(h, entry.key);
		h->at = state_key(PREFIX_LINK_ID, h->entries.number,
				  (struct bytes){0});
	}
	for (struct bytes note;
	     state_view_next(h->entries.view, &h->at, STATE_KEY_HEAD, &h->turn,
			     &note);) {
		const struct link_entry link =
			entry_by_id(h, state_key_rest(&h->at));

		if (link.is_restoring || link.refusal)
			return link;
	}
	return (struct link_entry){.tie = TIE_NONE};
}

/*
 * Generates a key from a seed. A numeric key fits into 32 bits, and its low
 * seven bits are 0. It cannot collide with the numbers that the capture
 * generates, which have a connection's ID there.
 */
static struct bytes generate_key(struct reader_handle *h, uint64_t seed)
{
	struct value v = {.state = VALUE_SET,
			  .type = VALUE_INT64,
			  .i64 = -(int64_t)((seed % 0xffffff + 1) << 7)};

	arena_clear(&h->turn);
	if (!h->entries.table->gives_numbers) {
		v.type = VALUE_UUID;
		put_u64(v.uuid, seed);
		put_u64(v.uuid + 8, digest64(v.uuid, 8));
		v.uuid[6] = (v.uuid[6] & 0x0f) | 0x40;
		v.uuid[8] = (v.uuid[8] & 0x3f) | 0x80;
	}
	return unpack_key(h, adapter_key_pack(&v, &h->turn));
}

static struct bytes prepare_request(struct reader_handle *h,
				    enum link_action action,
				    const struct link_entry *link)
{
	struct value_buf buf = {0};

	arena_clear(&h->turn);
	struct link_request r = {.action = action, .id = link->id};

	if (action != LINK_DECLINE || !r.id.len) {
		r.key = adapter_key_from_row(h->source.of, h->source.fields,
					     link->key, &h->turn);
		if (!r.key.len)
			return r.key;
	}
	link_request_write(&buf, &r);
	return value_buf_end(&buf, &h->turn);
}

/* -- references to a removed link ------------------------------------------ */
static bool refers_to(const struct id_map *r, const struct id_map_entry *entry,
		      size_t field, struct bytes key)
{
	const struct service_reference *reference =
		r->table->fields[field].reference;
	struct bytes item = adapter_key_text(key, r->arena), note;
	const struct value v = adapter_ids_join(
		reference, (struct id_list){.items = &item, .n = 1},
		reference->item_type, r->arena);
	struct state_key name = id_map_name_original(r, entry->key, field);

	name.data[0] = PREFIX_ABSENT;
	const struct id_map_entry known =
		state_view_get(r->view, &name, r->arena, &note)
			? adapter_absent_note_read(note, r->arena).before
			: *entry;

	return id_map_knows(r, &known, field, &v) != 0;
}

static const char *scan_referrers(struct reader_handle *h, size_t table,
				  size_t field, struct bytes key)
{
	struct arena arena;
	struct id_map_entry entry;
	char text[CONNECTOR_TEXT_MAX] = "";

	arena_init(&arena, 4096);
	const struct id_map r =
		translator_id_map(&h->translator, table, &arena);

	for (struct state_key at = id_map_begin(&r);
	     !text[0] && id_map_next(&r, &at, &entry); arena_clear(&arena))
		if (refers_to(&r, &entry, field, key))
			(void)snprintf(
				text, sizeof text, "record %.*s of table %.64s",
				(int)entry.id.len, (const char *)entry.id.data,
				r.table->name);
	arena_free(&arena);
	return text[0] ? arena_strdup(&h->turn, text) : NULL;
}

static const char *find_referrer_of(struct reader_handle *h, struct bytes key)
{
	const char *found = NULL;

	for (size_t t = 0; t < h->service.n_tables; t++)
		for (size_t i = 1; !found && i < h->service.tables[t].n_fields;
		     i++) {
			const struct service_reference *reference =
				h->service.tables[t].fields[i].reference;

			if (reference && reference->table == h->place &&
			    !reference->is_lookup && !reference->member)
				found = scan_referrers(h, t, i, key);
		}
	return found;
}

static const char *find_referrer(struct reader_handle *h,
				 const struct link_entry *link)
{
	arena_clear(&h->turn);
	const struct bytes key = adapter_key_from_row(
		h->source.of, h->source.fields, link->key, &h->turn);
	const struct link_note was =
		link_note_get(&h->entries, PREFIX_LINK_ID, link->id);
	const char *found = NULL;

	if (was.state == LINK_REMOVED && !bytes_compare(was.data, key))
		return NULL;
	if (link_note_get(&h->entries, PREFIX_LINK_KEY, key).state ==
	    LINK_REMOVED)
		found = find_referrer_of(h, key);
	return found || was.state != LINK_REMOVED
		       ? found
		       : find_referrer_of(h, was.data);
}

/* -- records --------------------------------------------------------------- */
/* Files are not downloaded, and a reference has no value until its record is
 * linked. */
static void omit_unknown(const struct reader_handle *h,
			 const struct service_record *r, struct value *row)
{
	for (size_t i = 1; i < h->source.table->table->n_fields; i++) {
		const size_t at = h->source.fields[i];

		if (at != SIZE_MAX && (h->source.of->fields[at].is_file ||
				       (h->source.of->fields[at].reference &&
					record_has_unknown(r))))
			row[i] = (struct value){.state = VALUE_ABSENT};
	}
}

static void emit_record(struct reader_handle *h, const struct service_record *r,
			const struct link_sink *sink)
{
	const struct connector_table *t = h->source.table;
	const uint32_t n = (uint32_t)t->table->n_fields;
	const struct bytes carried = adapter_key_pack(&r->values[0], &h->turn);
	struct link_entry link = look_up_id(h, r->id);
	struct id_map_entry holder;

	if (link.tie == TIE_NONE && carried.len &&
	    !id_map_get(&h->entries, carried, &holder))
		link = (struct link_entry){.key = carried, .tie = TIE_CARRIED};
	struct value *row = adapter_emit_row(
		&h->source, &(struct emission){.key = link.key, .record = r},
		&h->turn);

	if (!link.key.len)
		row[0] = (struct value){.state = VALUE_NULL};
	const bool is_in = (link.key.len || !r->is_excluded) &&
			   where_is_met(t, row, n, NULL) != WHERE_FALSE;

	omit_unknown(h, r, row);
	sink->record(sink->ctx,
		     &(struct link_record){
			     .id = r->id,
			     .row = {unpack_key(h, link.key), row, n, is_in},
			     .tie = link.tie,
			     .is_declined = link.is_declined,
			     .is_held = link.is_held,
			     .is_inactive = adapter_inactive_is_record(
				     h->entries.table, r)});
}

static int list_records(struct reader_handle *h, const struct link_sink *sink,
			struct err *e)
{
	const struct service_table *t = h->entries.table;
	struct service_page page = {0};

	if (!t->can_list || t->is_push)
		return err_set(
			e, ERR_INVALID,
			"table %s cannot be listed; add a 'changes' request",
			t->name);
	h->lists_links = true;
	arena_clear(&h->turn);
	int rc = adapter_reader_list(h, &page, e);

	if (rc <= 0)
		return rc ? rc : 1;
	for (size_t i = 0; i < page.n && t->can_get; i++) {
		struct service_record *r = &page.records[i];

		if (r->state == RECORD_WHOLE && r->unchecked_field)
			r->values[r->unchecked_field].state = VALUE_ABSENT;
		if (r->state == RECORD_NAMED && r->id.len &&
		    h->n_link_reads++ < sink->reads_max)
			*r = (struct service_record){.id = r->id};
	}
	if ((rc = adapter_reader_get(h, page.records, page.n, e)))
		return rc;
	for (size_t i = 0; i < page.n; i++) {
		const struct service_record *r = &page.records[i];

		if (r->id.len && r->state == RECORD_WHOLE)
			emit_record(h, r, sink);
		else if (r->id.len && r->state != RECORD_NAMED)
			sink->record(sink->ctx,
				     &(struct link_record){.id = r->id,
							   .tie = TIE_NONE});
	}
	value_buf_set(&h->cursor, page.cursor);
	return !page.is_last;
}

static int find_records(struct reader_handle *h, const struct bytes *ids,
			size_t n, const struct link_sink *sink, struct err *e)
{
	h->lists_links = true;
	arena_clear(&h->turn);
	struct service_record *records =
		arena_zero(&h->turn, n, sizeof *records);

	for (size_t i = 0; i < n; i++)
		records[i] = (struct service_record){
			.id = ids[i],
			.state = ids[i].len > SERVICE_ID_MAX ? RECORD_MISSING
							     : RECORD_UNASKED};
	const int rc = adapter_reader_get(h, records, n, e);

	for (size_t i = 0; rc == 0 && i < n; i++)
		if (records[i].state == RECORD_WHOLE)
			emit_record(h, &records[i], sink);
	return rc;
}

const struct connector_links adapter_links = {.rules = read_rules,
					      .list = list_records,
					      .find = find_records,
					      .by_key = entry_by_key,
					      .by_id = entry_by_id,
					      .next = next_entry,
					      .make_key = generate_key,
					      .find_referrer = find_referrer,
					      .prepare = prepare_request};

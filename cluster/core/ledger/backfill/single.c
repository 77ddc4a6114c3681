/* A row that is created without some columns gets each side's own default for
 * them, and these may differ. The sides that have the columns therefore look
 * the row up, one after another. A side whose values differ from those of the
 * side before it sends its row to the others. */
#include "cluster/core/ledger/backfill/inner.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/digest.h"
#include "cluster/core/ledger/backfill/reread.h"
#include "cluster/core/ledger/row/absent.h"
#include "cluster/core/ledger/row_filter/part.h"
#include "proto/level.h"

/* These limit one pass over a table's rows. */
enum { LIST_ROWS = 4096, LIST_BYTES = 256 << 10 };

struct single {
	struct bytes key;
	struct bytes fields;  /* varints */
	uint32_t reader_id;   /* whose turn it is */
	uint64_t index;       /* the entry that the reader must have applied */
	connection_set asked; /* including the reader */
	uint64_t digest;      /* of the last answer's values; 0: none */
};

static struct single read_single(struct bytes record)
{
	struct value_reader in = value_reader(record);
	struct single s;

	s.key = value_read_bytes(&in);
	s.fields = value_read_bytes(&in);
	s.reader_id = (uint32_t)value_read_varint(&in);
	s.index = value_read_varint(&in);
	s.asked = connection_set_read(&in);
	s.digest = value_read_varint(&in);
	CHECK(!in.is_bad);
	return s;
}

size_t backfill_list_rows(const struct kv *kv, const struct backfill_lookup *q)
{
	const struct catalog_table *t = q->table;
	struct row_key at =
		backfill_key(KEY_BACKFILL, t->table->id, (struct bytes){0});
	struct bytes record;
	size_t n = reread_list(kv, q);

	if (n || backfill_is_running(kv, t->table->id))
		return n;
	for (size_t i = 0; i < LIST_ROWS && q->keys->len < LIST_BYTES &&
			   backfill_next_row(kv, &at, &record);
	     i++) {
		const struct single s = read_single(record);

		/* Any source answers for one that has left the sync. */
		if ((t->sources & catalog_bit(s.reader_id)) &&
		    (s.reader_id != q->connection_id ||
		     s.index > q->applied_index))
			continue;
		value_buf_bytes(q->keys, s.key);
		n++;
	}
	return n;
}

/* The targets that may have the row, and have one of its columns. */
static connection_set find_holders(const struct ledger_turn *t,
				   const struct single *s)
{
	struct value_reader in = value_reader(s->fields);
	connection_set sides = 0;

	while (in.at != in.end)
		sides |= absent_sides_with(t->table->table,
					   value_read_varint(&in));
	return sides & t->table->targets & part_holders(t, s->key);
}

/* Stores the request, or deletes it if no reader is left. */
static void save_single(const struct kv *kv, uint32_t table_id,
			const struct single *s)
{
	const struct row_key name =
		backfill_key(KEY_BACKFILL, table_id, s->key);
	struct value_buf out = {0};

	if (!s->reader_id) {
		kv->del(kv->ctx, row_key_bytes(&name));
		return;
	}
	value_buf_bytes(&out, s->key);
	value_buf_bytes(&out, s->fields);
	value_buf_varint(&out, s->reader_id);
	value_buf_varint(&out, s->index);
	connection_set_write(&out, s->asked | catalog_bit(s->reader_id));
	value_buf_varint(&out, s->digest);
	kv->put(kv->ctx, row_key_bytes(&name), value_buf_view(&out));
	value_buf_free(&out);
}

/* Starts the lookups of a row again, without forgetting their earlier fields.
 */
static void restart_single(const struct kv *kv, uint32_t table_id,
			   struct single s)
{
	const struct row_key name = backfill_key(KEY_BACKFILL, table_id, s.key);
	struct value_buf fields = {0};
	struct bytes record;

	if (kv->get(kv->ctx, row_key_bytes(&name), &record))
		value_buf_set(&fields, read_single(record).fields);
	value_buf_put(&fields, s.fields.data, s.fields.len);
	s.fields = value_buf_view(&fields);
	save_single(kv, table_id, &s);
	value_buf_free(&fields);
}

/* Chooses the next reader: the preferred side, unless it was already asked. */
static void ask_next(struct ledger_turn *t, const struct ledger_row *r,
		     struct single *s, connection_set preferred)
{
	connection_set rest =
		find_holders(t, s) & t->table->sources & ~s->asked;

	if (rest & preferred)
		rest &= preferred;
	s->reader_id = rest ? connection_first(rest) : 0;
	s->index = row_last(r, s->reader_id);
	save_single(t->w->kv, t->table->table->id, s);
}

void backfill_request_rows_in_flight(const struct ledger_world *w,
				     uint32_t table_id,
				     const struct column_backfill *b)
{
	struct row_key at = backfill_key(KEY_ROW, table_id, (struct bytes){0});
	struct ledger_row *r = mem_alloc(sizeof *r);
	struct value_buf fields = {0};
	struct single s = {.index = w->index};
	struct bytes record;

	for (size_t i = 0; i < b->n_requests; i++) {
		value_buf_varint(&fields, b->requests[i].field);
		if (!s.reader_id || b->requests[i].is_pristine)
			s.reader_id = b->requests[i].connection_id;
	}
	s.fields = value_buf_view(&fields);
	row_init(r);
	for (size_t i = 0; s.reader_id && i < LIST_ROWS &&
			   backfill_next_row(w->kv, &at, &record);
	     i++) {
		row_found(r, &at, record);
		s.key = image_decode(r->image).key;
		restart_single(w->kv, table_id, s);
		/* A dead letter can bring the row after the scan has passed. */
		for (size_t k = 0; k < b->n_readers; k++)
			if (letter_parked_at(w->kv, b->readers[k].connection_id,
					     table_id, s.key))
				reread_request(w, table_id, s.key, 0);
	}
	row_free(r);
	free(r);
	value_buf_free(&fields);
}

/* The sides that may have yet to move the row to another key. A delivery shows
 * only whether its entry's last change of the row is a delete. */
static connection_set find_movers(const struct ledger_row *r)
{
	connection_set movers = 0;

	for (const struct row_side *s = r->sides; s < r->sides + r->n_sides;
	     s++)
		for (uint32_t i = 0; i < s->n; i++)
			if (s->gap_to || s->list[i].is_delete ||
			    s->list[i].is_double)
				movers |= catalog_bit(s->connection_id);
	return movers;
}

void backfill_request_moved_rows(const struct ledger_world *w,
				 const struct catalog_table *t, uint32_t field)
{
	const connection_set sides =
		absent_sides_with(t->table, field) & t->sources;
	const struct row_key first =
		backfill_key(KEY_ROW, t->table->id, (struct bytes){0});
	struct row_key at = first;
	struct ledger_row *r = mem_alloc(sizeof *r);
	struct value_buf fields = {0};
	connection_set movers = 0;
	struct bytes record;

	row_init(r);
	for (size_t i = 0;
	     i < LIST_ROWS && backfill_next_row(w->kv, &at, &record); i++) {
		row_found(r, &at, record);
		movers |= find_movers(r) & sides;
	}
	value_buf_varint(&fields, field);
	/* Any row in flight may have the new key. The first reader loses. */
	const connection_set others = sides & ~movers;
	struct single s = {.fields = value_buf_view(&fields),
			   .reader_id =
				   connection_first(others ? others : sides)};

	at = first;
	for (size_t i = 0;
	     movers && i < LIST_ROWS && backfill_next_row(w->kv, &at, &record);
	     i++) {
		row_found(r, &at, record);
		s.key = image_decode(r->image).key;
		s.index = row_last(r, s.reader_id);
		if (!image_is_delete(r->image))
			restart_single(w->kv, t->table->id, s);
	}
	row_free(r);
	free(r);
	value_buf_free(&fields);
}

static bool lacks_values(const struct ledger_turn *t, struct bytes image)
{
	const struct change c = image_decode(image);

	return c.op == CHANGE_PUT &&
	       (c.n_values < t->table->table->n_fields || image_has_absent(&c));
}

uint32_t backfill_find_creator(const struct ledger_turn *t,
			       const struct ledger_row *r,
			       const struct ledger_claim *c)
{
	if (t->w->level < LEVEL_COMPLETE_LOG || c->is_read)
		return 0;
	if (image_is_delete(c->image))
		return r->is_known && lacks_values(t, r->image) ? c->maker : 0;
	const bool was_deleted = r->is_known && image_is_delete(r->image);

	if (!(was_deleted || arbitration_is_insert(t, c) ||
	      c->told->is_key_changed) ||
	    !lacks_values(t, c->image))
		return 0;
	return was_deleted && r->maker ? r->maker : c->maker;
}

void backfill_request_row(struct ledger_turn *t, struct bytes key,
			  uint32_t weakest_id)
{
	const Synod__Definition__Table *table = t->table->table;
	const struct ledger_row *r = verdict_load(t, key);
	struct value_buf fields = {0};

	if (!r->is_known || !image_is_row(r->image))
		return;
	const struct value *values = absent_values(t, r->image);

	for (size_t i = 0; i < table->n_fields; i++) {
		const connection_set sides =
			absent_sides_with(table, i) & t->table->sources;

		if (!value_is_told(&values[i]) && (sides & (sides - 1)))
			value_buf_varint(&fields, i);
	}
	if (fields.len)
		ask_next(t, r,
			 &(struct single){.key = key,
					  .fields = value_buf_view(&fields)},
			 maker_bit(weakest_id));
	value_buf_free(&fields);
}

static uint64_t digest_fields(struct ledger_turn *t, const struct single *s,
			      struct bytes image)
{
	const struct value *values = absent_values(t, image);
	struct value_reader in = value_reader(s->fields);
	struct value_buf *buf = &t->m->record;

	buf->len = 0;
	while (in.at != in.end)
		value_write(buf, &values[value_read_varint(&in)]);
	return digest64(buf->data, buf->len) | 1;
}

/*
 * Sends the row as one that was only read, so that any concurrent change wins
 * over it without a conflict.
 */
static void send_row(struct ledger_turn *t, struct ledger_row *r,
		     const struct ledger_claim *read, connection_set holders)
{
	const connection_set others = holders & ~catalog_bit(read->maker);

	if (!r->is_known) {
		verdict_crown(t, r, read, others);
		row_note(r, ROW_AGREES, t->table->members & ~others);
	} else if (absent_gainers(t, read->image, r->image)) {
		r->image = image_complete(&t->m->merged, read->image, r->image);
		verdict_resend(t, r, others);
	} else if (image_is_row(r->image)) {
		/* A side may have applied it before it had the column. */
		verdict_resend(t, r, holders);
	} else {
		return;
	}
	turn_save(t, r);
}

void backfill_take_row(struct ledger_turn *t, uint32_t source_id,
		       const struct change *c)
{
	const struct row_key name =
		backfill_key(KEY_BACKFILL, c->table_id, c->key);
	const struct kv *kv = t->w->kv;
	struct ledger_row *r = verdict_load(t, c->key);
	struct bytes record;

	if (backfill_is_running(kv, c->table_id) ||
	    !kv->get(kv->ctx, row_key_bytes(&name), &record))
		return;
	record.data = arena_copy(&t->m->arena, record.data, record.len);
	struct single s = read_single(record);
	const bool is_reader = s.reader_id == source_id;

	/* Until its deliveries arrive, the reader may have the key's last row.
	 */
	if (is_reader ? row_last(r, source_id) != 0
		      : (t->table->sources & catalog_bit(s.reader_id)) != 0)
		return;
	if (is_reader && c->op == CHANGE_READ && t->table->is_two_way) {
		t->m->image.len = 0;
		const struct ledger_claim read = {
			.maker = source_id,
			.ordinal = t->ordinal,
			.stamp_us = POLICY_NO_STAMP,
			.is_read = true,
			.image = image_of(&t->m->image, c)};
		const uint64_t digest = digest_fields(t, &s, read.image);

		if (s.digest && s.digest != digest)
			send_row(t, r, &read, find_holders(t, &s));
		s.digest = digest;
	}
	ask_next(t, r, &s, 0);
}

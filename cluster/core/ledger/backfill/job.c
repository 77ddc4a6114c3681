/* The record of a table's backfill, its progress and its end. */
#include "cluster/core/ledger/backfill/inner.h"

#include <string.h>

#include "base/check.h"
#include "proto/codec.h"
#include "proto/lookup.h"

/* One command examines the cells of this many rows, or sends this much. */
enum { SWEEP_ROWS = 2048, SWEEP_BYTES = LIMIT_BATCH_BYTES };
enum { REQUEST_READ = 1, REQUEST_BULK_UPDATE = 2, REQUEST_REPLACED = 4 };

struct row_key backfill_key(enum key_letter letter, uint32_t table_id,
			    struct bytes key)
{
	struct row_key name;

	row_key_of(&name, table_id, key);
	name.data[0] = (uint8_t)letter;
	return name;
}

bool backfill_next_row(const struct kv *kv, struct row_key *at,
		       struct bytes *record)
{
	struct bytes found;

	if (!kv->seek(kv->ctx, row_key_bytes(at), true, &found, record) ||
	    found.len <= ROW_KEY_HEAD ||
	    memcmp(found.data, at->data, ROW_KEY_HEAD - 1) != 0)
		return false;
	memcpy(at->data, found.data, found.len);
	at->len = found.len;
	return true;
}

uint32_t backfill_seek_table(const struct kv *kv, enum key_letter letter,
			     uint32_t after_id)
{
	const struct key at = key_of_u32(letter, after_id + 1);
	struct bytes found, record;

	if (after_id == UINT32_MAX ||
	    !kv->seek(kv->ctx, key_bytes(&at), false, &found, &record) ||
	    found.data[0] != letter)
		return 0;
	return key_get_u32(found, 1);
}

uint32_t backfill_next_table(const struct kv *kv, uint32_t after_id)
{
	const uint32_t a = backfill_seek_table(kv, KEY_BACKFILL, after_id);
	const uint32_t b = backfill_seek_table(kv, KEY_REREAD, after_id);

	return a && (!b || a < b) ? a : b;
}

/* -- the record ------------------------------------------------------------ */
static bool get_record(const struct kv *kv, uint32_t table_id,
		       struct bytes *record)
{
	const struct row_key name =
		backfill_key(KEY_BACKFILL, table_id, (struct bytes){0});

	return kv->get(kv->ctx, row_key_bytes(&name), record);
}

bool backfill_is_running(const struct kv *kv, uint32_t table_id)
{
	struct bytes record;

	return get_record(kv, table_id, &record);
}

bool backfill_find(const struct kv *kv, uint32_t table_id, struct arena *arena,
		   struct column_backfill *out)
{
	struct bytes record;

	if (!get_record(kv, table_id, &record))
		return false;
	record.data = arena_copy(arena, record.data, record.len);
	struct value_reader in = value_reader(record);

	out->id = value_read_varint(&in);
	out->n_swept = value_read_varint(&in);
	out->n_requests = value_read_varint(&in);
	out->n_readers = value_read_varint(&in);
	out->requests =
		arena_zero(arena, out->n_requests, sizeof *out->requests);
	out->readers = arena_zero(arena, out->n_readers, sizeof *out->readers);
	for (size_t i = 0; i < out->n_requests; i++) {
		struct backfill_request *q = &out->requests[i];

		q->field = (uint32_t)value_read_varint(&in);
		q->connection_id = (uint32_t)value_read_varint(&in);
		q->index = value_read_varint(&in);
		q->is_pristine = value_read_varint(&in);
		q->is_reused = value_read_varint(&in);
		const uint64_t flags = value_read_varint(&in);

		q->is_read = flags & REQUEST_READ;
		q->has_bulk_update = flags & REQUEST_BULK_UPDATE;
		q->has_replaced = flags & REQUEST_REPLACED;
	}
	for (size_t i = 0; i < out->n_readers; i++) {
		struct backfill_reader *r = &out->readers[i];

		r->connection_id = (uint32_t)value_read_varint(&in);
		r->columns = value_read_bytes(&in);
		r->cursor = value_read_bytes(&in);
		r->n_scanned = value_read_varint(&in);
		r->n_estimate = value_read_varint(&in);
		r->is_read = value_read_varint(&in);
	}
	CHECK(!in.is_bad);
	return true;
}

void backfill_save(const struct kv *kv, uint32_t table_id,
		   const struct column_backfill *b)
{
	const struct row_key name =
		backfill_key(KEY_BACKFILL, table_id, (struct bytes){0});
	struct value_buf buf = {0};

	if (b->n_requests == 0) {
		kv->del(kv->ctx, row_key_bytes(&name));
		return;
	}
	value_buf_varint(&buf, b->id);
	value_buf_varint(&buf, b->n_swept);
	value_buf_varint(&buf, b->n_requests);
	value_buf_varint(&buf, b->n_readers);
	for (size_t i = 0; i < b->n_requests; i++) {
		const struct backfill_request *q = &b->requests[i];

		value_buf_varint(&buf, q->field);
		value_buf_varint(&buf, q->connection_id);
		value_buf_varint(&buf, q->index);
		value_buf_varint(&buf, q->is_pristine);
		value_buf_varint(&buf, q->is_reused);
		value_buf_varint(
			&buf,
			(q->is_read ? REQUEST_READ : 0U) |
				(q->has_bulk_update ? REQUEST_BULK_UPDATE
						    : 0U) |
				(q->has_replaced ? REQUEST_REPLACED : 0U));
	}
	for (size_t i = 0; i < b->n_readers; i++) {
		const struct backfill_reader *r = &b->readers[i];

		value_buf_varint(&buf, r->connection_id);
		value_buf_bytes(&buf, r->columns);
		value_buf_bytes(&buf, r->cursor);
		value_buf_varint(&buf, r->n_scanned);
		value_buf_varint(&buf, r->n_estimate);
		value_buf_varint(&buf, r->is_read);
	}
	kv->put(kv->ctx, row_key_bytes(&name), value_buf_view(&buf));
	value_buf_free(&buf);
}

struct backfill_request *backfill_request_of(const struct column_backfill *b,
					     uint32_t field,
					     uint32_t connection_id)
{
	for (size_t i = 0; i < b->n_requests; i++)
		if (b->requests[i].field == field &&
		    b->requests[i].connection_id == connection_id)
			return &b->requests[i];
	return NULL;
}

struct backfill_reader *backfill_reader_of(const struct column_backfill *b,
					   uint32_t connection_id)
{
	for (size_t i = 0; i < b->n_readers; i++)
		if (b->readers[i].connection_id == connection_id)
			return &b->readers[i];
	return NULL;
}

bool backfill_is_read(const struct column_backfill *b)
{
	for (size_t i = 0; i < b->n_readers; i++)
		if (!b->readers[i].is_read)
			return false;
	return true;
}

/* -- values ---------------------------------------------------------------- */
struct value backfill_initial(const Synod__Definition__Side *side,
			      uint32_t field)
{
	const Synod__Definition__Column *column = lookup_altered(side, field);
	struct value v;

	if (!column || column->initial.len == 0)
		return (struct value){.state = VALUE_ABSENT};
	struct value_reader in = value_reader(codec_bytes(column->initial));

	return value_read(&in, &v) ? v : (struct value){.state = VALUE_ABSENT};
}

struct change_row backfill_patch(const Synod__Definition__Table *t,
				 struct bytes key, struct arena *arena,
				 struct value **values)
{
	const uint32_t n = (uint32_t)t->n_fields;
	struct value *list = arena_zero(arena, n, sizeof *list);

	(void)change_key_values(key, list, n);
	/* A key with a collation is folded, and so not the column's value. */
	for (uint32_t i = 0; i < n; i++)
		if (!t->fields[i]->is_key || t->fields[i]->collation[0])
			list[i] = (struct value){.state = VALUE_UNCHANGED};
	*values = list;
	return (struct change_row){.op = CHANGE_PATCH,
				   .table_id = t->id,
				   .key = key,
				   .values = list,
				   .n_values = n,
				   .is_early = true};
}

/* -- the end --------------------------------------------------------------- */
/*
 * Decides the cells that still wait because a reader lacks the row, or because
 * their decision was delayed. Returns false if they must be kept until their
 * values have arrived, and the writes that these have overwritten are restored.
 */
static bool sweep_row(struct ledger_turn *t, struct bytes key)
{
	struct ledger_row *r = verdict_load(t, key);
	connection_set pending = 0, waiting = 0;
	struct cells x;

	CHECK(cells_load(&x, t, r, key));
	for (size_t i = 0; i < x.n; i++) {
		waiting |= x.list[i].waiting;
		if (x.list[i].waiting &&
		    !shared_delays_decision(&x, &x.list[i]))
			cell_decide(&x, &x.list[i]);
		pending |= x.list[i].pending |
			   cell_find_unrestored(&x, &x.list[i]);
	}
	cells_send(&x);
	cells_note_sent(&x);
	if (x.is_head_changed)
		turn_save(t, r);
	if (!pending)
		x.n = 0;
	if (waiting || !pending)
		cells_save(&x);
	return !pending;
}

/* Sweeps some rows. Returns true if no cell is left. */
static bool sweep_cells(struct ledger_turn *t, struct column_backfill *b)
{
	const struct outcome_writer *sent = &t->l->outcome;
	struct row_key at = backfill_key(
		KEY_BACKFILL_CELLS, t->table->table->id, (struct bytes){0});
	struct value_buf key = {0};
	struct bytes record;
	uint32_t n_seen = 0, n_removed = 0;

	while (backfill_next_row(t->w->kv, &at, &record) &&
	       ++n_seen <= SWEEP_ROWS &&
	       sent->items.len + sent->cargo_bytes < SWEEP_BYTES) {
		struct value_reader in = value_reader(record);

		value_buf_set(&key, value_read_bytes(&in));
		n_removed += sweep_row(t, value_buf_view(&key));
		t->ordinal++;
	}
	value_buf_free(&key);
	b->n_swept += n_removed;
	return n_removed == n_seen;
}

static bool take_progress(struct ledger_turn *t,
			  const Synod__Command__Backfill *c,
			  struct arena *arena)
{
	const Synod__Command__SnapshotProgress *p = c->progress;
	const struct kv *kv = t->w->kv;
	struct column_backfill b;

	if (!p || task_kind(c->task_id) != TASK_CAPTURE ||
	    !tasks_is_owner(t->w->tasks, c->task_id, c->epoch) ||
	    !backfill_find(kv, p->place, arena, &b) || b.id != p->id)
		return false;
	struct backfill_reader *r =
		backfill_reader_of(&b, task_connection(c->task_id));

	t->table = catalog_current(t->w->catalog, p->place);
	if (!r || !t->table)
		return false;
	/* Ignore the progress in a repeated final report; it may be stale. */
	if (!r->is_read) {
		r->cursor = codec_bytes(p->cursor);
		r->n_scanned = p->n_scanned;
		r->n_estimate = p->n_estimate;
	}
	r->is_read |= c->is_read;
	if (backfill_is_read(&b) &&
	    backfill_seek_table(kv, KEY_REREAD, p->place - 1) != p->place) {
		for (size_t i = 0; i < b.n_requests; i++)
			b.requests[i].is_read = true;
		backfill_save(kv, p->place, &b);
		if (sweep_cells(t, &b))
			b.n_requests = 0;
	}
	backfill_save(kv, p->place, &b);
	return true;
}

bool ledger_backfill(struct ledger *l, const struct ledger_world *w,
		     const Synod__Command__Backfill *c)
{
	struct ledger_turn turn = {.l = l, .w = w, .time_us = c->time_us};
	struct arena arena;

	arena_init(&arena, 4096);
	turn_begin(l, w);
	turn.m = l->memory;
	const bool is_taken = take_progress(&turn, c, &arena);

	turn_end(l, w);
	arena_free(&arena);
	return is_taken;
}

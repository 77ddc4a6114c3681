#include "connectors/common/stream/keyless.h"

#include <stdlib.h>

#include "base/advice.h"
#include "base/check.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum { QUEUE_BLOCK_BYTES = 64 << 10 };
/* Deferred changes in memory. Beyond it the load fails, and begins again. */
#define DEFERRED_BYTES_MAX ((size_t)512 << 20)

struct keyless_item {
	struct change_row row;
	struct origin_place place;
};

/* -- queues ---------------------------------------------------------------- */
static struct bytes copy_bytes(struct arena *arena, struct bytes b)
{
	if (b.len)
		b.data = arena_copy(arena, b.data, b.len);
	return b;
}

static bool borrows_bytes(const struct value *v)
{
	if (v->state != VALUE_SET)
		return v->state > VALUE_SET;
	return value_may_be_cargo(v->type) || v->type == VALUE_DECIMAL ||
	       v->type == VALUE_ENUM || v->type == VALUE_BIT;
}

static const struct value *copy_values(struct arena *arena,
				       const struct value *values, uint32_t n)
{
	if (!values || n == 0)
		return NULL;
	struct value *out = arena_copy(arena, values, n * sizeof *values);

	for (uint32_t i = 0; i < n; i++)
		if (borrows_bytes(&out[i]))
			out[i].bytes = copy_bytes(arena, out[i].bytes);
	return out;
}

static void queue_push(struct keyless_queue *q, const struct change_row *row,
		       const struct origin_place *place)
{
	struct keyless_item item = {*row, *place};

	item.row.key = copy_bytes(&q->arena, row->key);
	item.row.values = copy_values(&q->arena, row->values, row->n_values);
	item.row.old = copy_values(&q->arena, row->old, row->n_old);
	item.place.file = copy_bytes(&q->arena, place->file);
	item.place.gtid = copy_bytes(&q->arena, place->gtid);
	q->list = mem_room(q->list, q->n, &q->cap, sizeof *q->list);
	q->list[q->n++] = item;
}

static void queue_clear(struct keyless_queue *q)
{
	arena_clear(&q->arena);
	q->n = q->next = 0;
}

/* NULL: the queue is empty, or the next one is for the next entry. */
static const struct keyless_item *queue_pop(struct keyless_queue *q,
					    const struct load_room *room)
{
	if (q->next == q->n)
		return NULL;
	const struct change_row *row = &q->list[q->next].row;
	const size_t size = change_size(row->values, row->n_values) +
			    change_size(row->old, row->old ? row->n_old : 0);

	return load_has_room(room, size) ? &q->list[q->next++] : NULL;
}

/* -- the load -------------------------------------------------------------- */
static void close_snapshot(struct keyless_load *l)
{
	if (l->snapshot.reader)
		l->snapshot.close(l->snapshot.reader);
	l->snapshot.reader = NULL;
}

void keyless_load_clear(struct keyless_load *l)
{
	if (!l->table)
		return;
	close_snapshot(l);
	arena_free(&l->rows.arena);
	arena_free(&l->deferred.arena);
	free(l->rows.list);
	free(l->deferred.list);
	*l = (struct keyless_load){0};
}

void keyless_load_begin(struct keyless_load *l, const struct connector_table *t,
			const struct keyless_snapshot *snapshot)
{
	CHECK(!l->table);
	*l = (struct keyless_load){.table = t, .snapshot = *snapshot};
	arena_init(&l->rows.arena, QUEUE_BLOCK_BYTES);
	arena_init(&l->deferred.arena, QUEUE_BLOCK_BYTES);
}

bool keyless_load_is_due(const struct position_tables *p,
			 const struct capture_setup *setup, uint32_t table_id)
{
	const struct position_table *at = position_find(p, table_id);

	if (!at || at->state != POSITION_LOADING)
		return false;
	const size_t place = align_place(setup, table_id);

	return place < setup->n_tables &&
	       keyless_is(setup->tables[place].table);
}

int keyless_load_add(struct keyless_load *l, struct change_writer *w,
		     const struct change_row *row, bool is_in_snapshot,
		     struct err *e)
{
	if (!l->table || l->table->table->id != row->table_id || is_in_snapshot)
		return 0;
	if (row->op == CHANGE_TRUNCATE) {
		close_snapshot(l);
		queue_clear(&l->rows);
		queue_clear(&l->deferred);
	}
	if (row->op == CHANGE_TRUNCATE || row->is_insert) {
		change_add(w, row);
		return 0;
	}
	queue_push(&l->deferred, row, &w->place);
	if (l->deferred.arena.used_bytes <= DEFERRED_BYTES_MAX)
		return 0;
	return err_set_about(
		e, ERR_LIMIT, l->table->side->table, NULL,
		"table %s has no key, "
		"and more than %zu MiB of its rows were updated or deleted during the initial load, "
		"so the load restarts; "
		"add a primary key, or wait for a quieter time",
		l->table->side->table, DEFERRED_BYTES_MAX >> 20);
}

/* A batch counts only if its position differs from the one before, so the key
 * of the position counts the steps. It also says that rows were emitted. */
static void count_step(struct position_table *at)
{
	struct value_reader in =
		value_reader((struct bytes){at->key, at->key_len});
	struct value_buf count = {0};

	value_buf_varint(&count, at->key_len ? value_read_varint(&in) + 1 : 1);
	position_reach(at, value_buf_view(&count));
	value_buf_free(&count);
}

static void emit_truncate(const struct keyless_load *l,
			  const struct keyless_step *step)
{
	const struct position_table *at = step->at;
	struct change_writer *w = step->room->w;
	const bool is_first = at->key_len == 0 && at->load == 0 &&
			      at->resync == POSITION_IN_SYNC && !at->is_missed;

	change_begin(w, is_first ? TXN_LOAD : TXN_RESTORE, connector_wall_us());
	load_place(w, &step->origin, false, false);
	change_add(w, &(struct change_row){.op = CHANGE_TRUNCATE,
					   .table_id = l->table->table->id,
					   .is_event = l->table->wants_events});
	change_end(w);
}

static void take_row(void *ctx, const struct reader_row *row)
{
	struct keyless_load *l = ctx;
	const struct change_row read = {.op = CHANGE_READ,
					.table_id = l->table->table->id,
					.key = row->key,
					.values = row->values,
					.n_values = row->n_values,
					.is_event = l->table->wants_events};

	if (row->is_in)
		queue_push(&l->rows, &read, &(struct origin_place){0});
	else
		l->n_filtered++;
}

static int read_rows(struct keyless_load *l, struct err *e)
{
	const struct reader_sink sink = {l, take_row};

	queue_clear(&l->rows);
	const int rc = l->snapshot.next(l->snapshot.reader,
					load_limit_max(l->table), &sink, e);
	if (rc == 0)
		close_snapshot(l);
	return rc < 0 ? rc : 0;
}

static void emit_rows(struct keyless_load *l, const struct keyless_step *step)
{
	struct change_writer *w = step->room->w;
	const struct keyless_item *item;

	change_begin(w, TXN_LOAD, connector_wall_us());
	while ((item = queue_pop(&l->rows, step->room))) {
		load_place(w, &step->origin, l->n_emitted++ == 0,
			   !l->snapshot.reader && l->rows.next == l->rows.n);
		change_add(w, &item->row);
		step->count->n_loaded++;
	}
	change_end(w);
	w->n_left_out += l->n_filtered;
	l->n_filtered = 0;
}

static void emit_deferred(struct keyless_load *l, const struct load_room *room)
{
	const struct keyless_item *item;

	change_begin(room->w, TXN_LOCAL, connector_wall_us());
	while ((item = queue_pop(&l->deferred, room))) {
		room->w->place = item->place;
		change_add(room->w, &item->row);
	}
	change_end(room->w);
	room->w->place = (struct origin_place){0};
	if (l->deferred.next == l->deferred.n)
		queue_clear(&l->deferred);
}

static bool has_rows(const struct keyless_load *l)
{
	return l->snapshot.reader || l->rows.next < l->rows.n;
}

int keyless_load_step(struct keyless_load *l, const struct keyless_step *step,
		      struct err *e)
{
	if (l->has_begun && !has_rows(l) && l->deferred.n == 0 &&
	    !step->is_passed)
		return 0;
	if (l->snapshot.reader && l->rows.next == l->rows.n) {
		const int rc = read_rows(l, e);

		if (rc) {
			keyless_load_clear(l);
			return rc;
		}
	}
	if (!l->has_begun)
		emit_truncate(l, step);
	l->has_begun = true;
	emit_rows(l, step);
	if (!has_rows(l))
		emit_deferred(l, step->room);
	count_step(step->at);
	if (has_rows(l) || l->deferred.n || !step->is_passed)
		return 1;
	step->at->state = POSITION_LOADED;
	keyless_load_clear(l);
	return 1;
}

int keyless_load_probe(struct position_tables *p,
		       const struct capture_probe *probe, struct err *e)
{
	struct position_table *at = position_find(p, probe->table_id);

	if (!at || at->state == POSITION_FOLLOWED)
		return err_set(
			e, ERR_INVALID,
			"the table has no key and no initial load, so its rows cannot be re-read; "
			"add a primary key, or remove `load: none` from the sync");
	if (at->state == POSITION_LOADING)
		return err_set(
			e, ERR_BUSY,
			"the table's initial load is still running" ADVICE_WAIT);
	if (probe->n == 0 && probe->is_last && !at->is_missed)
		at->resync = POSITION_IN_SYNC;
	if (probe->n == 0)
		return 0;
	at->state = POSITION_LOADING;
	at->resync = POSITION_IN_SYNC;
	at->is_missed = false;
	count_step(at);
	return 0;
}

/* A turn is the processing of one log entry. It collects the entry's outcome,
 * saves rows, and deletes the records of rows that are no longer in flight.
 *
 * A saved row waits in one queue at a time: that of the connection and log
 * index of its newest pending delivery. The key is "y", sync, connection, that
 * index, and the entry and part that wrote the list. When the connection echoes
 * the index, the row is deleted if nothing is pending, and is otherwise queued
 * again. The row records its current queue, so stale listings are ignored and
 * it is examined once for each save.
 *
 * If the table is held on that connection, the row moves to the table's own
 * queue ("]", table, connection, and the same suffix), which advances as the
 * held changes are released. */
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/delivery/activity.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/ledger/backfill/inner.h"
#include "cluster/core/ledger/cargo.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/row/image.h"
#include "cluster/core/ledger/row/skipped.h"
#include "cluster/core/ledger/row_filter/part.h"

enum { QUEUE_KEY = 1 + 4 + 4, WAITERS_KEY = QUEUE_KEY + 8 + 8 + 4 };

/* With this bit, a table's ID takes the place of the sync's. */
#define HELD_QUEUE (UINT32_C(1) << 31)

struct waiters_key {
	uint8_t data[WAITERS_KEY];
	size_t len;
};

static struct waiters_key queue_of(uint32_t sync_id, uint32_t connection_id)
{
	struct waiters_key out = {.len = QUEUE_KEY};
	struct key head = key_of_u32(sync_id & HELD_QUEUE ? KEY_HELD_WAITERS
							  : KEY_WAITERS,
				     sync_id & ~HELD_QUEUE);

	key_u32(&head, connection_id);
	memcpy(out.data, head.data, head.len);
	return out;
}

static struct bytes waiters_bytes(const struct waiters_key *k)
{
	return (struct bytes){k->data, k->len};
}

void turn_begin(struct ledger *l, const struct ledger_world *w)
{
	memory_load(l, w->kv);
	outcome_writer_clear(&l->outcome);
	l->is_dirty = true;
	l->memory->waiters.len = 0;
	l->memory->n_waiters_parts = 0;
	l->memory->n_saved = 0;
	l->memory->has_extra = false;
}

static void flush_waiters(struct ledger_memory *m, const struct ledger_world *w)
{
	if (m->waiters.len == 0)
		return;
	struct waiters_key key = queue_of(m->waiters_sync, m->waiters_id);
	put_u64_be(key.data + QUEUE_KEY, m->waiters_index);
	put_u64_be(key.data + QUEUE_KEY + 8, w->index);
	put_u32_be(key.data + QUEUE_KEY + 16, m->n_waiters_parts++);
	key.len = WAITERS_KEY;
	w->kv->put(w->kv->ctx, waiters_bytes(&key),
		   value_buf_view(&m->waiters));
	m->waiters.len = 0;
}

void turn_end(struct ledger *l, const struct ledger_world *w)
{
	struct bytes outcome = outcome_bytes(&l->outcome);

	flush_waiters(l->memory, w);
	repair_watch_outcome(w, outcome);
	activity_note_outcome(w, outcome);
	if (outcome.len)
		key_put(w->kv, key_of_u64(KEY_OUTCOME, w->index), outcome);
}

/* -- deliveries ------------------------------------------------------------ */
void turn_emit_aside(struct ledger_turn *t, connection_set mask,
		     struct bytes change)
{
	outcome_add(&t->l->outcome, t->ordinal, mask, change);
	if (t->w->has_cargo)
		t->l->outcome.cargo_bytes += ledger_cargo_bytes(change);
	t->m->has_extra = true;
	t->m->extra_ordinal = t->ordinal;
}

void turn_emit(struct ledger_turn *t, connection_set mask, struct bytes change)
{
	turn_emit_aside(t, mask, change);
	if (change.len && (mask || !t->table->parts))
		cascade_note_reorder(t);
}

static bool has_exception(const struct ledger_turn *t)
{
	return t->m->has_extra && t->m->extra_ordinal == t->ordinal;
}

void turn_speak_own(struct ledger_turn *t)
{
	if (!has_exception(t))
		turn_emit(t, t->others, (struct bytes){0});
}

/* An exception at this place speaks for the change itself, too. */
void turn_emit_own(struct ledger_turn *t)
{
	if (has_exception(t))
		turn_emit(t, t->others, (struct bytes){0});
}

/* -- rows ------------------------------------------------------------------ */
static bool is_table_record(const struct ledger_row *r)
{
	return r->key.len == ROW_KEY_HEAD;
}

static void drop_row(struct ledger *l, const struct kv *kv,
		     struct ledger_row *r)
{
	if (!r->is_stored)
		return;
	kv->del(kv->ctx, row_key_bytes(&r->key));
	r->is_stored = false;
	l->figures.n_rows--;
	l->memory->counts.n_emptied -= is_table_record(r);
}

/* The table ID whose hold counts: a former key's changes are written first. */
static uint32_t find_held_id(const struct ledger_turn *t, uint32_t task_id)
{
	const Synod__Definition__Table *table = t->table->table;

	for (size_t i = 0; i < table->n_predecessor_ids; i++) {
		const uint32_t id = table->predecessor_ids[i];
		const struct catalog_table *old =
			catalog_table(t->w->catalog, id);
		const uint64_t seen = memory_seen(t->m, task_id);
		const uint64_t upto =
			holds_position(t->w->tasks, task_id, id, seen);

		if (old && upto < seen && upto < old->dropped_at)
			return id;
	}
	return table->id;
}

uint64_t turn_seen(const struct ledger_turn *t, uint32_t connection_id)
{
	const uint32_t task_id =
		task_apply_id(t->table->sync->id, connection_id);

	return holds_position(t->w->tasks, task_id, find_held_id(t, task_id),
			      memory_seen(t->m, task_id));
}

/* What waits behind a dead letter was not applied, whatever the echoes say. */
static uint64_t seen_of_row(const struct ledger_turn *t, uint32_t id,
			    struct bytes key)
{
	uint64_t seen = turn_seen(t, id), parked = 0;

	if (t->l->figures.n_parked_keys)
		parked = letter_parked_at(t->w->kv, id, t->table->table->id,
					  key);
	return parked && parked <= seen ? parked - 1 : seen;
}

void turn_consume(struct ledger_turn *t, struct ledger_row *r, struct bytes key)
{
	size_t i = 0;

	while (i < r->n_sides) {
		size_t n = r->n_sides;
		uint32_t id = r->sides[i].connection_id;
		uint64_t seen = seen_of_row(t, id, key);

		if (t->m->may_have_skips)
			seen = skipped_seen(t, &r->sides[i], seen);
		row_consume(r, id, seen);
		row_consume_partly(r, id, turn_seen(t, id));
		i += n == r->n_sides; /* else another stands there now */
	}
}

/* For the newest of what is still to be seen. What a parked row waits for is
 * not seen to be applied: the end of its chain comes back to it. A row that a
 * skipped side lacks is in no queue, and is found when that side returns. */
static void choose_queue(const struct ledger_turn *t, struct ledger_row *r)
{
	r->wait_id = t->m->may_have_skips ? skipped_compact(t, r) : 0;
	r->wait_index = r->wait_id ? SKIPPED_UNKNOWN : 0;
	for (size_t i = 0; i < r->n_sides; i++) {
		uint32_t id = r->sides[i].connection_id;
		uint64_t last = row_last(r, id);
		if (last > r->wait_index && last > turn_seen(t, id)) {
			r->wait_id = id;
			r->wait_index = last;
		}
	}
}

static void enqueue_waiter(struct ledger_turn *t, const struct ledger_row *r,
			   uint32_t sync_id)
{
	struct ledger_memory *m = t->m;

	if (m->waiters_sync != sync_id || m->waiters_id != r->wait_id ||
	    m->waiters_index != r->wait_index)
		flush_waiters(m, t->w);
	m->waiters_sync = sync_id;
	m->waiters_id = r->wait_id;
	m->waiters_index = r->wait_index;
	value_buf_bytes(&m->waiters, row_key_bytes(&r->key));
}

void turn_save(struct ledger_turn *t, struct ledger_row *r)
{
	uint32_t wait_id = r->wait_id;
	uint64_t wait_index = r->wait_index;

	t->m->n_saved++;
	if (r->n_sides == 0 && r->n_open == 0 && !paused_retains(t, r)) {
		cells_rest(t, r);
		base_keep(t, r);
		part_rest(t, r);
		drop_row(t->l, t->w->kv, r);
		return;
	}
	if (!r->is_stored) {
		t->l->figures.n_rows++;
		t->m->counts.n_emptied += is_table_record(r);
	}
	choose_queue(t, r);
	if (r->wait_id && r->wait_index != SKIPPED_UNKNOWN &&
	    (r->wait_id != wait_id || r->wait_index != wait_index))
		enqueue_waiter(t, r, t->table->sync->id);
	r->saved_index = t->w->index;
	row_save(r, t->w->kv, &t->m->record);
}

void turn_save_until(struct ledger_turn *t, struct ledger_row *r, uint32_t id,
		     uint64_t index)
{
	if (r->n_sides) {
		turn_save(t, r);
		return;
	}
	t->m->n_saved++;
	t->l->figures.n_rows += !r->is_stored;
	r->wait_id = id;
	r->wait_index = index;
	enqueue_waiter(t, r, t->table->sync->id);
	r->saved_index = t->w->index;
	row_save(r, t->w->kv, &t->m->record);
}

/* -- rows that waited ------------------------------------------------------ */
static void drain_row(struct ledger_turn *t, struct bytes name,
		      uint32_t wait_id, uint64_t wait_index)
{
	struct ledger_row *r = &t->m->row;
	struct row_key key = {.len = name.len};

	CHECK(name.len <= LIMIT_KEY_BYTES);
	memcpy(key.data, name.data, name.len);
	arena_clear(&t->m->arena);
	row_load(r, t->w->kv, &key);
	t->table = catalog_table(t->w->catalog, key_get_u32(name, 1));
	if (!t->table || !r->is_known || r->wait_id != wait_id ||
	    r->wait_index != wait_index)
		return;
	if (t->w->tasks->n_holds && turn_seen(t, wait_id) < wait_index) {
		enqueue_waiter(
			t, r,
			HELD_QUEUE | find_held_id(t, task_apply_id(
							     t->table->sync->id,
							     wait_id)));
		return;
	}
	emptied_catch_up(t, r);
	turn_consume(t, r,
		     t->l->figures.n_parked_keys ? image_decode(r->image).key
						 : (struct bytes){0});
	turn_save(t, r);
}

/* The rows of one list; gives how many. */
static size_t drain_list(struct ledger_turn *t, struct bytes list,
			 uint32_t wait_id, uint64_t wait_index)
{
	struct value_buf *copy = &t->m->merged;
	size_t n = 0;

	value_buf_set(copy, list);
	struct value_reader in = value_reader(value_buf_view(copy));
	for (; in.at != in.end; n++) {
		struct bytes name = value_read_bytes(&in);
		CHECK(!in.is_bad);
		drain_row(t, name, wait_id, wait_index);
	}
	return n;
}

static uint64_t drain_queue(struct ledger_turn *t, uint32_t sync_id,
			    uint32_t seen_by, uint64_t seen, uint64_t n_max)
{
	struct waiters_key at = queue_of(sync_id, seen_by);
	const struct kv *kv = t->w->kv;
	struct bytes found, list;
	uint64_t n = 0;

	flush_waiters(t->m, t->w);
	while (n < n_max) {
		if (!kv->seek(kv->ctx, waiters_bytes(&at), false, &found,
			      &list) ||
		    found.len != WAITERS_KEY ||
		    memcmp(found.data, at.data, QUEUE_KEY) != 0)
			return n;
		uint64_t index = get_u64_be(found.data + QUEUE_KEY);
		if (index > seen)
			return n;
		memcpy(at.data, found.data, found.len);
		at.len = found.len;
		n += drain_list(t, list, seen_by, index);
		kv->del(kv->ctx, waiters_bytes(&at));
	}
	t->m->is_behind = true;
	return n;
}

uint64_t turn_drain(struct ledger_turn *t, uint32_t sync_id, uint32_t seen_by,
		    uint64_t n_max)
{
	const uint32_t task_id = task_apply_id(sync_id, seen_by);
	const uint64_t seen = memory_seen(t->m, task_id);
	uint64_t n = drain_queue(t, sync_id, seen_by, seen, n_max);
	struct hold *holds;

	for (size_t i = holds_of_task(t->w->tasks, task_id, &holds);
	     i-- > 0 && n < n_max;)
		n += drain_queue(t, HELD_QUEUE | holds[i].table_id, seen_by,
				 hold_position(&holds[i], seen), n_max - n);
	return n;
}

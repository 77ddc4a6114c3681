/* When a skipped side returns, the rows that it missed are queued in the order
 * of their changes, and then re-sent page by page. */
#include <string.h>

#include "base/check.h"
#include "cluster/core/alerts/loss.h"
#include "cluster/core/delivery/delivery_key.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/ledger/backfill/inner.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/row/absent.h"
#include "cluster/core/ledger/row/skipped_record.h"
#include "cluster/core/ledger/row_filter/part.h"

enum {
	PAGE_BYTES = 512 << 10,
	/* A page is stored as rows and as an outcome until it is written. */
	PAGES_AHEAD = 16,
	KEY_CHANGES_MAX = 1024, /* of one row, that are followed */
	TASK_KEY_BYTES = 6,
	QUEUE_KEY_BYTES = TASK_KEY_BYTES + 8 + 4 + 8 + 4,
};

/* -- queueing -------------------------------------------------------------- */
/* One task's work in one entry. */
struct resend {
	struct ledger_turn *t;
	uint32_t task_id;
	uint64_t n, n_max; /* rows examined, for all tasks */
};

static struct ledger_row *load_row(struct ledger_turn *t,
				   const struct row_key *name)
{
	struct ledger_row *r = &t->m->row;

	arena_clear(&t->m->arena);
	row_load(r, t->w->kv, name);
	emptied_catch_up(t, r);
	if (r->is_known)
		turn_consume(t, r, image_decode(r->image).key);
	return r;
}

/*
 * Queues a row at the position of its first skipped change, so that it precedes
 * the rows that refer to it. A delete keeps its own position, after theirs.
 */
static void enqueue_row(const struct resend *x, struct ledger_row *r,
			const struct skip *s)
{
	const struct ledger_world *w = x->t->w;
	const struct row_step *first = skip_find_side(r, s)->list;
	struct row_step place = {.index = r->index, .ordinal = r->ordinal};
	uint8_t key[QUEUE_KEY_BYTES];

	while (!skip_find_range(s, first->index))
		first++;
	if (!image_is_delete(r->image) && first->index <= place.index)
		place = *first;
	const struct key head =
		delivery_key(DELIVERY_QUEUE, x->task_id, place.index);

	memcpy(key, head.data, head.len);
	put_u32_be(key + head.len, place.ordinal);
	put_u64_be(key + head.len + 4, w->index);
	put_u32_be(key + head.len + 12, (uint32_t)x->n);
	w->kv->put(w->kv->ctx, (struct bytes){key, sizeof key},
		   row_key_bytes(&r->key));
}

static void enqueue_rows(struct resend *x, struct skip *s)
{
	const struct kv *kv = x->t->w->kv;
	struct bytes found, v;

	for (; x->n < x->n_max; x->n++) {
		if (!kv->seek(kv->ctx, row_key_bytes(&s->cursor), true, &found,
			      &v) ||
		    found.len <= ROW_KEY_HEAD ||
		    memcmp(found.data, s->cursor.data, ROW_KEY_HEAD - 1) != 0) {
			s->cursor.len = 0;
			break;
		}
		memcpy(s->cursor.data, found.data, found.len);
		s->cursor.len = found.len;
		struct ledger_row *r = load_row(x->t, &s->cursor);

		if (skip_is_owed(r, s)) {
			enqueue_row(x, r, s);
		} else if (skip_find_side(r, s) ||
			   r->wait_index == SKIPPED_UNKNOWN) {
			skip_withdraw(r, s);
			turn_save(x->t, r);
		}
	}
	skip_save(kv, s);
}

/* Moves *at to the task's next table that has returned, and makes it the table
 * of the turn. */
static bool next_returned(const struct resend *x, struct delivery_key *at,
			  struct skip *s)
{
	struct ledger_turn *t = x->t;
	struct bytes v;

	while (delivery_key_next(t->w->kv, at, &v)) {
		const uint32_t id = (uint32_t)at->number;

		t->table = catalog_current(t->w->catalog, at->id);
		if (t->table &&
		    task_apply_id(t->table->sync->id, id) == x->task_id &&
		    skip_read(t->w->kv, at->id, id, s) && !s->is_away)
			return true;
	}
	return false;
}

/* -- re-sending ------------------------------------------------------------ */
static bool dequeue_row(const struct resend *x, struct row_key *name)
{
	const struct key head = delivery_key(DELIVERY_QUEUE, x->task_id, 0);
	const struct kv *kv = x->t->w->kv;
	struct bytes found, v;

	if (!kv->seek(kv->ctx, key_bytes(&head), false, &found, &v) ||
	    found.len != QUEUE_KEY_BYTES ||
	    memcmp(found.data, head.data, TASK_KEY_BYTES) != 0)
		return false;
	CHECK(v.len <= sizeof name->data);
	memcpy(name->data, v.data, v.len);
	name->len = v.len;
	ledger_delete_found(kv, found);
	return true;
}

/*
 * Raises a notice if the key may have been deleted and reused. The row is
 * written as an update, so the side keeps the deleted row's values in the
 * columns that the winning version lacks.
 */
static void report_reused_key(struct ledger_turn *t, struct ledger_row *r,
			      const struct skip *s)
{
	const struct row_side *side = skip_find_side(r, s);
	const struct change head = image_decode(r->image);
	const struct loss loss = {.table_id = s->table_id,
				  .connection_id = s->connection_id,
				  .time_us = r->stamp_us > 0 ? r->stamp_us : 0};
	bool may_be_reused = false;

	for (uint32_t i = 0; side && i < side->n; i++)
		may_be_reused |=
			skip_find_range(s, side->list[i].index) &&
			(side->list[i].is_delete || side->list[i].is_double);
	if (!may_be_reused || head.op != CHANGE_PUT)
		return;
	const struct value *values = absent_values(t, r->image);
	bool lacks_any =
		catalog_side(t->table, s->connection_id)->n_waiting > 0;

	for (uint32_t i = 0; i < t->table->table->n_fields; i++)
		lacks_any |= !value_is_told(&values[i]) &&
			     !t->table->table->fields[i]->is_retired &&
			     (absent_sides_with(t->table->table, i) &
			      catalog_bit(s->connection_id));
	if (lacks_any)
		(void)loss_raise(
			t->w, &loss,
			"a key may have been reused while the side was skipped; "
			"columns that other sides lacked may still have the deleted row's values");
}

/*
 * Re-sends one row. Returns true if it is the first half of a key change, which
 * should not end a page. *half has the last row sent if that was a delete.
 */
static bool resend_row(struct ledger_turn *t, uint32_t connection_id,
		       const struct row_key *name, struct value_buf *half)
{
	const uint32_t table_id = key_get_u32(row_key_bytes(name), 1);
	struct skip s;

	t->table = catalog_current(t->w->catalog, table_id);
	if (!t->table || !skip_read(t->w->kv, table_id, connection_id, &s) ||
	    s.is_away)
		return false;
	struct ledger_row *r = load_row(t, name);

	if (!r->is_known)
		return false;
	report_reused_key(t, r, &s);
	if (skip_is_owed(r, &s)) {
		identity_note_resend(t, r, connection_id, value_buf_view(half));
		half->len = 0;
		if (image_is_delete(r->image))
			value_buf_set(half, r->image);
	}
	/* A row of a load must not overwrite the side's own. */
	if (skip_is_owed(r, &s) && r->is_read &&
	    row_is_only_read(r, connection_id))
		part_offer(t, r, catalog_bit(connection_id));
	else if (skip_is_owed(r, &s))
		verdict_resend(t, r, catalog_bit(connection_id));
	t->ordinal++;
	skip_withdraw(r, &s);
	turn_save(t, r);
	return r->is_key_changed && image_is_delete(r->image);
}

/* If the row's key has changed several times, the side never gets the keys in
 * between. So its delete is made to name the last one, which *key gets. */
static bool follow_key_changes(struct ledger_turn *t,
			       const struct row_key *name,
			       struct value_buf *key)
{
	t->table = catalog_current(t->w->catalog,
				   key_get_u32(row_key_bytes(name), 1));
	if (!t->table)
		return false;
	struct ledger_row *r = load_row(t, name);
	struct row_step last = {0};
	size_t n = 0;

	for (; n < KEY_CHANGES_MAX && r->is_known &&
	       image_is_delete(r->image) && image_decode(r->image).heir.len &&
	       (r->index > last.index ||
		(r->index == last.index && r->ordinal > last.ordinal));
	     n++) {
		last = (struct row_step){.index = r->index,
					 .ordinal = r->ordinal};
		value_buf_set(key, image_decode(r->image).heir);
		r = verdict_load(t, value_buf_view(key));
	}
	if (n < 2 || (r->is_known && image_is_delete(r->image)))
		return false;
	r = load_row(t, name);
	r->image = image_encode(
		&(struct change_row){.op = CHANGE_DELETE,
				     .table_id = t->table->table->id,
				     .key = image_decode(r->image).key,
				     .is_key_changed = true,
				     .heir = value_buf_view(key)},
		&t->m->arena);
	turn_save(t, r);
	return true;
}

/* As resend_row, followed by the row under its last key if that is needed. */
static bool resend_with_heir(struct ledger_turn *t, uint32_t connection_id,
			     const struct row_key *name, struct value_buf *half)
{
	struct value_buf key = {0};
	struct row_key heir;
	const bool has_heir = follow_key_changes(t, name, &key);
	bool is_half = resend_row(t, connection_id, name, half);

	if (has_heir) {
		row_key_of(&heir, t->table->table->id, value_buf_view(&key));
		is_half = resend_row(t, connection_id, &heir, half);
	}
	value_buf_free(&key);
	return is_half;
}

/* Re-sends one page of rows. Returns false if the queue was empty. */
static bool resend_page(struct resend *x)
{
	const struct outcome_writer *sent = &x->t->l->outcome;
	const uint64_t n_before = x->n;
	struct row_key name = {0};
	struct value_buf half = {0};
	bool is_half = false;

	while (x->n < x->n_max + is_half && dequeue_row(x, &name)) {
		is_half = resend_with_heir(x->t, task_connection(x->task_id),
					   &name, &half);
		if (++x->n < x->n_max &&
		    sent->items.len + sent->cargo_bytes >= PAGE_BYTES)
			x->n = x->n_max;
	}
	value_buf_free(&half);
	return x->n > n_before;
}

static bool is_echoed(const struct ledger_turn *t, const struct task *task,
		      uint64_t index)
{
	return memory_seen(t->m, task->id) >= task->applied ||
	       turn_seen(t, task_connection(task->id)) >= index;
}

/* The rows of a held table are not written when the task passes their page. */
static bool is_page_written(const struct resend *x, const struct task *task,
			    uint64_t page)
{
	struct delivery_key at = {.record = DELIVERY_SKIP};
	struct skip s;

	while (task && next_returned(x, &at, &s))
		if (holds_position(x->t->w->tasks, task->id, at.id,
				   task_low_index(task)) < page)
			return false;
	return true;
}

/* A backfill must know of the skip until the re-sent rows are echoed. */
static void end_task(const struct resend *x, const struct task *task,
		     uint64_t last_page)
{
	const struct kv *kv = x->t->w->kv;
	struct delivery_key at = {.record = DELIVERY_SKIP};
	struct skip s;

	while (task && next_returned(x, &at, &s)) {
		if (backfill_is_running(kv, at.id) &&
		    !is_echoed(x->t, task, last_page))
			return;
		delivery_key_del(kv, at);
	}
	key_del(kv, delivery_key(DELIVERY_PAGES, x->task_id, 0));
}

static void resend_task(struct resend *x, struct bytes pages)
{
	const struct ledger_world *w = x->t->w;
	const struct task *task = tasks_find(w->tasks, x->task_id);
	const uint64_t last_page = get_u64(pages.data);
	const uint64_t n_pages = get_u64(pages.data + 8);
	const uint64_t n_ahead =
		is_page_written(x, task, last_page) ? 0 : n_pages;
	struct delivery_key at = {.record = DELIVERY_SKIP};
	struct skip s;

	while (x->n < x->n_max && next_returned(x, &at, &s))
		if (s.cursor.len)
			enqueue_rows(x, &s);
	if (x->n >= x->n_max || n_ahead >= PAGES_AHEAD)
		return;
	if (resend_page(x))
		skip_save_pages(w, x->task_id, n_ahead + 1);
	else if (n_ahead == 0)
		end_task(x, task, last_page);
}

uint64_t skipped_resend(struct ledger_turn *t, uint64_t n_max)
{
	struct delivery_key at = {.record = DELIVERY_PAGES};
	struct resend x = {.t = t, .n_max = n_max};
	struct bytes pages;

	while (x.n < n_max && delivery_key_next(t->w->kv, &at, &pages)) {
		x.task_id = at.id;
		resend_task(&x, pages);
	}
	t->m->may_have_skips = skipped_has_any(t->w->kv);
	return x.n;
}

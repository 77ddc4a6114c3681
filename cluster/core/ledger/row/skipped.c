#include "cluster/core/ledger/row/skipped.h"

#include <string.h>

#include "base/check.h"
#include "cluster/core/alerts/loss.h"
#include "cluster/core/delivery/delivery_key.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/ledger/backfill/inner.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/row/absent.h"
#include "cluster/core/ledger/row_filter/part.h"

enum {
	RANGES_MAX = 8, /* a further one is merged with the last */
	PAGE_BYTES = 512 << 10,
	/* A page is stored twice until it is written: as rows and as outcome.
	 */
	PAGES_AHEAD = 16,
	KEY_CHANGES_MAX = 1024, /* of one row, that are followed */
	TASK_KEY_BYTES = 6,
	QUEUE_KEY_BYTES = TASK_KEY_BYTES + 8 + 4 + 8 + 4,
};
#define STILL_OPEN UINT64_MAX

/* The entries in (from, to]. */
struct skipped_range {
	uint64_t from, to;
};

/* The DELIVERY_SKIP record of a bidirectional table. */
struct skip {
	uint32_t table_id, connection_id;
	uint64_t index; /* of the entry since which the side was last away */
	bool is_away;
	struct skipped_range ranges[RANGES_MAX];
	size_t n_ranges;
	struct row_key cursor; /* the row examined last; empty: all were */
};

/* -- the record ------------------------------------------------------------ */
/* The record of a one-way table consists of only a log index. */
static bool is_bidirectional(struct bytes record)
{
	return record.len > sizeof(uint64_t);
}

static bool read_skip(const struct kv *kv, uint32_t table_id,
		      uint32_t connection_id, struct skip *s)
{
	const size_t head = sizeof s->index;
	struct bytes v;

	*s = (struct skip){.table_id = table_id,
			   .connection_id = connection_id};
	if (!key_get(kv, delivery_key(DELIVERY_SKIP, table_id, connection_id),
		     &v) ||
	    !is_bidirectional(v))
		return false;
	struct value_reader in =
		value_reader((struct bytes){v.data + head, v.len - head});

	s->index = get_u64(v.data);
	s->is_away = value_read_varint(&in);
	s->n_ranges = value_read_varint(&in);
	CHECK(s->n_ranges <= RANGES_MAX);
	for (size_t i = 0; i < s->n_ranges; i++) {
		s->ranges[i].from = value_read_varint(&in);
		s->ranges[i].to = value_read_varint(&in);
	}
	s->cursor.len = (size_t)(in.end - in.at);
	CHECK(!in.is_bad && s->cursor.len <= sizeof s->cursor.data);
	memcpy(s->cursor.data, in.at, s->cursor.len);
	return true;
}

static void save_skip(const struct kv *kv, const struct skip *s)
{
	struct value_buf buf = {0};
	uint8_t head[sizeof s->index];

	put_u64(head, s->index);
	value_buf_put(&buf, head, sizeof head);
	value_buf_varint(&buf, s->is_away);
	value_buf_varint(&buf, s->n_ranges);
	for (size_t i = 0; i < s->n_ranges; i++) {
		value_buf_varint(&buf, s->ranges[i].from);
		value_buf_varint(&buf, s->ranges[i].to);
	}
	value_buf_put(&buf, s->cursor.data, s->cursor.len);
	key_put(kv, delivery_key(DELIVERY_SKIP, s->table_id, s->connection_id),
		value_buf_view(&buf));
	value_buf_free(&buf);
}

static const struct skipped_range *find_range(const struct skip *s,
					      uint64_t index)
{
	for (size_t i = 0; i < s->n_ranges; i++)
		if (s->ranges[i].from < index && index <= s->ranges[i].to)
			return &s->ranges[i];
	return NULL;
}

bool skipped_is_away(const struct kv *kv, uint32_t table_id,
		     uint32_t connection_id)
{
	struct skip s;

	return read_skip(kv, table_id, connection_id, &s) && s.is_away;
}

connection_set skipped_sides(const struct kv *kv, uint32_t table_id)
{
	struct delivery_key at = {DELIVERY_SKIP, table_id, 0};
	connection_set sides = 0;
	struct bytes v;

	while (delivery_key_next(kv, &at, &v) && at.id == table_id)
		if (is_bidirectional(v))
			sides |= catalog_bit((uint32_t)at.number);
	return sides;
}

uint64_t skipped_last_patch(const struct kv *kv, uint32_t table_id,
			    uint32_t connection_id)
{
	return delivery_key_get(
		kv, delivery_key(DELIVERY_PATCH, table_id, connection_id));
}

bool skipped_is_resending(const struct kv *kv, uint32_t task_id)
{
	return delivery_key_get(kv, delivery_key(DELIVERY_PAGES, task_id, 0));
}

bool skipped_has_any(const struct kv *kv)
{
	struct delivery_key skip = {.record = DELIVERY_SKIP};
	struct delivery_key pages = {.record = DELIVERY_PAGES};
	struct bytes v;

	return delivery_key_next(kv, &skip, &v) ||
	       delivery_key_next(kv, &pages, &v);
}

void skipped_reorder(const struct kv *kv)
{
	struct delivery_key at = {.record = DELIVERY_SKIP};
	struct bytes v;
	struct skip s;

	while (delivery_key_next(kv, &at, &v)) {
		if (!read_skip(kv, at.id, (uint32_t)at.number, &s) ||
		    !s.cursor.len)
			continue;
		row_key_of(&s.cursor, at.id, (struct bytes){0});
		save_skip(kv, &s);
	}
}

void skipped_forget(const struct kv *kv)
{
	struct delivery_key at = {.record = DELIVERY_SKIP};
	struct bytes v;

	while (delivery_key_next(kv, &at, &v))
		if (is_bidirectional(v))
			delivery_key_del(kv, at);
}

static void save_pages(const struct ledger_world *w, uint32_t task_id,
		       uint64_t n_pages)
{
	uint8_t v[2 * sizeof n_pages];

	put_u64(v, w->index);
	put_u64(v + sizeof n_pages, n_pages);
	key_put(w->kv, delivery_key(DELIVERY_PAGES, task_id, 0),
		(struct bytes){v, sizeof v});
}

/* -- a row in flight ------------------------------------------------------- */
/* Every delivery carries the whole winning version, so a later one that was
 * written makes up for those that were skipped. */
uint64_t skipped_seen(const struct ledger_turn *t, const struct row_side *side,
		      uint64_t seen)
{
	const struct skipped_range *range;
	struct skip s;
	uint32_t n;

	if (!read_skip(t->w->kv, t->table->table->id, side->connection_id, &s))
		return seen;
	while ((n = row_step_from(side, seen + 1)) > 0 &&
	       (range = find_range(&s, side->list[n - 1].index)))
		seen = range->from;
	return seen;
}

/* Keeps the first and the last delivery after the entry. A former owner of the
 * task may still write those in between, so they become the list's gap. */
static void compact_side(struct row_side *side, uint64_t after)
{
	const uint32_t first = row_step_from(side, after + 1);

	if (side->n <= first + 2)
		return;
	/* report_reused_key() must still see that there may be a delete. */
	for (uint32_t i = first + 1; i < side->n - 1; i++)
		side->list[first].is_double |=
			side->list[i].is_delete || side->list[i].is_double;
	if (!side->gap_from || side->list[first].index < side->gap_from)
		side->gap_from = side->list[first].index;
	side->gap_to = side->list[side->n - 1].index;
	side->list[first + 1] = side->list[side->n - 1];
	side->n = first + 2;
}

uint32_t skipped_compact(const struct ledger_turn *t, struct ledger_row *r)
{
	uint32_t away_id = 0;
	struct skip s;

	for (struct row_side *side = r->sides; side < r->sides + r->n_sides;
	     side++) {
		if (!read_skip(t->w->kv, t->table->table->id,
			       side->connection_id, &s))
			continue;
		/* A full list would forget deliveries that are written. */
		if (s.n_ranges && side->n == LIMIT_ROW_DELIVERIES)
			compact_side(side, s.ranges[0].from);
		if (!s.is_away)
			continue;
		compact_side(side, s.index);
		away_id = side->connection_id;
	}
	return away_id;
}

void skipped_note_patch(struct ledger_turn *t, struct ledger_row *r,
			connection_set sides)
{
	const struct row_delivery d = {.index = t->w->index,
				       .ordinal = t->ordinal};
	const uint32_t table_id = t->table->table->id;

	for (; sides; sides &= sides - 1) {
		const uint32_t id = connection_first(sides);

		if (row_last(r, id) == d.index)
			continue;
		if (r->is_known && skipped_is_away(t->w->kv, table_id, id)) {
			row_deliver_all(r, catalog_bit(id), &d);
			turn_save(t, r);
		} else if (skipped_last_patch(t->w->kv, table_id, id) <
			   d.index) {
			delivery_key_put(
				t->w->kv,
				delivery_key(DELIVERY_PATCH, table_id, id),
				d.index);
		}
	}
}

static struct row_side *find_side(struct ledger_row *r, const struct skip *s)
{
	for (size_t i = 0; i < r->n_sides; i++)
		if (r->sides[i].connection_id == s->connection_id)
			return &r->sides[i];
	return NULL;
}

static bool is_owed(const struct ledger_row *r, const struct skip *s)
{
	return find_range(s, row_last(r, s->connection_id)) != NULL;
}

/* The row must have a later delivery if any was skipped. */
static void withdraw_skipped(struct ledger_row *r, const struct skip *s)
{
	struct row_side *side = find_side(r, s);
	uint32_t n = 0;

	if (!side)
		return;
	const struct skipped_range *gap = find_range(s, side->gap_to);

	if (gap && gap->from <= side->gap_from)
		side->gap_from = side->gap_to = 0;
	if (find_range(s, side->partly_at))
		side->partly_at = 0;
	/* A site gets no delivery of a row that it does not hold. */
	if (is_owed(r, s)) {
		row_forgo(r, s->connection_id, row_last(r, s->connection_id));
		return;
	}
	for (uint32_t i = 0; i < side->n; i++)
		if (!find_range(s, side->list[i].index))
			side->list[n++] = side->list[i];
	side->n = n;
}

/* -- leaving and returning ------------------------------------------------- */
void skipped_begin(struct ledger_turn *t, uint32_t connection_id,
		   uint64_t position)
{
	struct skip s;

	(void)read_skip(t->w->kv, t->table->table->id, connection_id, &s);
	if (!s.is_away)
		s.index = t->w->index;
	s.is_away = true;
	if (position != SKIPPED_UNKNOWN) {
		while (s.n_ranges == RANGES_MAX ||
		       (s.n_ranges && s.ranges[s.n_ranges - 1].to >= position))
			if (s.ranges[--s.n_ranges].from < position)
				position = s.ranges[s.n_ranges].from;
		s.ranges[s.n_ranges++] =
			(struct skipped_range){position, STILL_OPEN};
	}
	save_skip(t->w->kv, &s);
	t->m->may_have_skips = true;
}

/*
 * Re-sends a skipped TRUNCATE, which must precede all other deliveries. Every
 * row that has survived or followed it is pending, too, and so is re-sent
 * afterward.
 */
static void resend_truncate(struct ledger_turn *t, const struct skip *s)
{
	const connection_set side = catalog_bit(s->connection_id);
	struct ledger_row *r = verdict_load(t, (struct bytes){0});

	if (!r->is_known)
		return;
	if (is_owed(r, s)) {
		turn_emit(t, side, r->image);
		row_deliver_all(
			r, side,
			&(struct row_delivery){.index = t->w->index,
					       .ordinal = t->ordinal++});
	}
	withdraw_skipped(r, s);
	turn_save(t, r);
}

bool skipped_end(struct ledger_turn *t, uint32_t connection_id)
{
	struct skip s;

	CHECK(read_skip(t->w->kv, t->table->table->id, connection_id, &s));
	CHECK(s.n_ranges > 0);
	s.is_away = false;
	s.ranges[s.n_ranges - 1].to = t->w->index - 1;
	row_key_of(&s.cursor, s.table_id, (struct bytes){0});
	save_skip(t->w->kv, &s);
	save_pages(t->w, task_apply_id(t->table->sync->id, connection_id), 0);
	resend_truncate(t, &s);
	t->m->is_behind = true;
	return skipped_last_patch(t->w->kv, s.table_id, connection_id) <=
	       s.ranges[s.n_ranges - 1].from;
}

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
	const struct row_step *first = find_side(r, s)->list;
	struct row_step place = {.index = r->index, .ordinal = r->ordinal};
	uint8_t key[QUEUE_KEY_BYTES];

	while (!find_range(s, first->index))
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

		if (is_owed(r, s)) {
			enqueue_row(x, r, s);
		} else if (find_side(r, s) ||
			   r->wait_index == SKIPPED_UNKNOWN) {
			withdraw_skipped(r, s);
			turn_save(x->t, r);
		}
	}
	save_skip(kv, s);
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
		    read_skip(t->w->kv, at->id, id, s) && !s->is_away)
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
	const struct row_side *side = find_side(r, s);
	const struct change head = image_decode(r->image);
	const struct loss loss = {.table_id = s->table_id,
				  .connection_id = s->connection_id,
				  .time_us = r->stamp_us > 0 ? r->stamp_us : 0};
	bool may_be_reused = false;

	for (uint32_t i = 0; side && i < side->n; i++)
		may_be_reused |=
			find_range(s, side->list[i].index) &&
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
	if (!t->table || !read_skip(t->w->kv, table_id, connection_id, &s) ||
	    s.is_away)
		return false;
	struct ledger_row *r = load_row(t, name);

	if (!r->is_known)
		return false;
	report_reused_key(t, r, &s);
	if (is_owed(r, &s)) {
		identity_note_resend(t, r, connection_id, value_buf_view(half));
		half->len = 0;
		if (image_is_delete(r->image))
			value_buf_set(half, r->image);
	}
	/* A row of a load must not overwrite the side's own. */
	if (is_owed(r, &s) && r->is_read && row_is_only_read(r, connection_id))
		part_offer(t, r, catalog_bit(connection_id));
	else if (is_owed(r, &s))
		verdict_resend(t, r, catalog_bit(connection_id));
	t->ordinal++;
	withdraw_skipped(r, &s);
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
		save_pages(w, x->task_id, n_ahead + 1);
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

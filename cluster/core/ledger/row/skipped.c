#include "cluster/core/ledger/row/skipped.h"

#include <string.h>

#include "base/check.h"
#include "cluster/core/delivery/delivery_key.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/row/skipped_record.h"

#define STILL_OPEN UINT64_MAX

/* -- the record ------------------------------------------------------------ */
/* The record of a one-way table consists of only a log index. */
static bool is_bidirectional(struct bytes record)
{
	return record.len > sizeof(uint64_t);
}

bool skip_read(const struct kv *kv, uint32_t table_id, uint32_t connection_id,
	       struct skip *s)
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
	CHECK(s->n_ranges <= SKIP_RANGES_MAX);
	for (size_t i = 0; i < s->n_ranges; i++) {
		s->ranges[i].from = value_read_varint(&in);
		s->ranges[i].to = value_read_varint(&in);
	}
	s->cursor.len = (size_t)(in.end - in.at);
	CHECK(!in.is_bad && s->cursor.len <= sizeof s->cursor.data);
	memcpy(s->cursor.data, in.at, s->cursor.len);
	return true;
}

void skip_save(const struct kv *kv, const struct skip *s)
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

const struct skipped_range *skip_find_range(const struct skip *s,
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

	return skip_read(kv, table_id, connection_id, &s) && s.is_away;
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
		if (!skip_read(kv, at.id, (uint32_t)at.number, &s) ||
		    !s.cursor.len)
			continue;
		row_key_of(&s.cursor, at.id, (struct bytes){0});
		skip_save(kv, &s);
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

void skip_save_pages(const struct ledger_world *w, uint32_t task_id,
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

	if (!skip_read(t->w->kv, t->table->table->id, side->connection_id, &s))
		return seen;
	while ((n = row_step_from(side, seen + 1)) > 0 &&
	       (range = skip_find_range(&s, side->list[n - 1].index)))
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
		if (!skip_read(t->w->kv, t->table->table->id,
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

struct row_side *skip_find_side(struct ledger_row *r, const struct skip *s)
{
	for (size_t i = 0; i < r->n_sides; i++)
		if (r->sides[i].connection_id == s->connection_id)
			return &r->sides[i];
	return NULL;
}

bool skip_is_owed(const struct ledger_row *r, const struct skip *s)
{
	return skip_find_range(s, row_last(r, s->connection_id)) != NULL;
}

void skip_withdraw(struct ledger_row *r, const struct skip *s)
{
	struct row_side *side = skip_find_side(r, s);
	uint32_t n = 0;

	if (!side)
		return;
	const struct skipped_range *gap = skip_find_range(s, side->gap_to);

	if (gap && gap->from <= side->gap_from)
		side->gap_from = side->gap_to = 0;
	if (skip_find_range(s, side->partly_at))
		side->partly_at = 0;
	/* A site gets no delivery of a row that it does not hold. */
	if (skip_is_owed(r, s)) {
		row_forgo(r, s->connection_id, row_last(r, s->connection_id));
		return;
	}
	for (uint32_t i = 0; i < side->n; i++)
		if (!skip_find_range(s, side->list[i].index))
			side->list[n++] = side->list[i];
	side->n = n;
}

/* -- leaving and returning ------------------------------------------------- */
void skipped_begin(struct ledger_turn *t, uint32_t connection_id,
		   uint64_t position)
{
	struct skip s;

	(void)skip_read(t->w->kv, t->table->table->id, connection_id, &s);
	if (!s.is_away)
		s.index = t->w->index;
	s.is_away = true;
	if (position != SKIPPED_UNKNOWN) {
		while (s.n_ranges == SKIP_RANGES_MAX ||
		       (s.n_ranges && s.ranges[s.n_ranges - 1].to >= position))
			if (s.ranges[--s.n_ranges].from < position)
				position = s.ranges[s.n_ranges].from;
		s.ranges[s.n_ranges++] =
			(struct skipped_range){position, STILL_OPEN};
	}
	skip_save(t->w->kv, &s);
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
	if (skip_is_owed(r, s)) {
		turn_emit(t, side, r->image);
		row_deliver_all(
			r, side,
			&(struct row_delivery){.index = t->w->index,
					       .ordinal = t->ordinal++});
	}
	skip_withdraw(r, s);
	turn_save(t, r);
}

bool skipped_end(struct ledger_turn *t, uint32_t connection_id)
{
	struct skip s;

	CHECK(skip_read(t->w->kv, t->table->table->id, connection_id, &s));
	CHECK(s.n_ranges > 0);
	s.is_away = false;
	s.ranges[s.n_ranges - 1].to = t->w->index - 1;
	row_key_of(&s.cursor, s.table_id, (struct bytes){0});
	skip_save(t->w->kv, &s);
	skip_save_pages(t->w, task_apply_id(t->table->sync->id, connection_id),
			0);
	resend_truncate(t, &s);
	t->m->is_behind = true;
	return skipped_last_patch(t->w->kv, s.table_id, connection_id) <=
	       s.ranges[s.n_ranges - 1].from;
}

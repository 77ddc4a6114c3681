/*
 * A full-row update carries every column, including one whose backfilled value
 * has not reached its side yet. This file removes or replaces such a value
 * before conflict resolution, which therefore need not know about backfills.
 */
#include "cluster/core/ledger/backfill/inner.h"

#include "base/check.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/row/absent.h"
#include "proto/counter.h"
#include "proto/level.h"

static bool is_counter(const struct cells *x, const struct backfill_cell *c)
{
	return counter_is(x->t->table->table->fields[c->field]);
}

void cell_journal_hidden(const struct cells *x, struct backfill_cell *c,
			 uint32_t id, struct value found)
{
	const struct cell_value *own = cell_find(c, id);
	const struct value current = cell_current(x, c);

	if (!value_equal(&found, &current) &&
	    !(own && value_equal(&found, &own->now)))
		cell_journal(x, c, id, found);
}

/* The cell is decided, but its value had not arrived at the source. Restates
 * the change as if it had. */
static void rebase_column(struct cells *x, struct backfill_cell *c,
			  struct column_change *u)
{
	struct cell_value *own = cell_open(c, u->source_id);
	const struct value current = cell_current(x, c);
	/* The side's previous change may have become the winning version with
	 * the written value, which the side has still not seen. */
	const bool is_conflict =
		(c->conflicting & ~x->r->has & catalog_bit(u->source_id)) != 0;
	struct value sum = current;

	if (!value_is_told(&u->was))
		u->was = value_is_told(&own->now) ? own->now : u->now;
	else if (uncaptured_is_possible(x->t, u->source_id))
		cell_journal_hidden(x, c, u->source_id, u->was);
	own->now = u->now;
	own->index = x->t->w->index;
	c->read_late &= ~catalog_bit(u->source_id);
	if (!u->is_insert && value_equal(&u->was, &u->now)) {
		if (!value_equal(&current, &c->value))
			c->overwritten |= catalog_bit(u->source_id);
		u->was = u->now = current;
		return;
	}
	c->overwritten |= catalog_bit(u->source_id);
	if (u->is_insert)
		return;
	if (is_counter(x, c) &&
	    backfill_add(&x->t->m->arena, &u->was, &u->now, &sum)) {
		u->was = current;
		u->now = sum;
	} else if (!is_conflict && value_equal(&current, &c->value)) {
		bulk_note_update(x, c->field, u->source_id);
		bulk_journal(x,
			     &(struct backfill_cell){.field = c->field,
						     .value = u->now,
						     .owner_id = u->source_id,
						     .replaced = u->was},
			     c->owner_id, current);
		u->was = current;
	}
}

/*
 * Is a delete pending for the side? It then loses its value, even if the row is
 * inserted again.
 */
static bool awaits_delete(const struct ledger_row *r, uint32_t connection_id)
{
	for (const struct row_side *s = r->sides; s < r->sides + r->n_sides;
	     s++)
		for (uint32_t i = 0; i < s->n; i++)
			if (s->connection_id == connection_id &&
			    s->list[i].is_delete)
				return true;
	return false;
}

/* Records the source's value before the change in an undecided cell. */
static struct cell_value *report_value(struct cells *x, struct backfill_cell *c,
				       const struct column_change *u)
{
	const bool is_shared = !(c->waiting & catalog_bit(u->source_id));
	struct cell_value *v =
		cell_open(c, is_shared ? BACKFILL_SHARED : u->source_id);
	const struct value head = cell_head(x, c);

	if (value_is_told(&v->first))
		return v;
	v->first = value_is_told(&u->was) ? u->was : u->now;
	if (is_shared && value_is_told(&head))
		v->first = head;
	else if (is_shared)
		shared_open(x, c, u, v);
	if (awaits_delete(x->r, u->source_id)) {
		c->is_uncertain = true;
		c->inserted |= c->waiting;
	}
	v->now = v->first;
	v->index = x->t->w->index;
	return v;
}

/* A side has a value that its captured changes do not explain, as after a gap.
 * Its captured increments are still added to the decided value. */
static void correct_value(const struct cells *x, const struct backfill_cell *c,
			  struct cell_value *v, struct value found)
{
	if (!is_counter(x, c) ||
	    !backfill_add(&x->t->m->arena, &v->now, &found, &v->first))
		v->first = found;
	v->now = found;
}

/* Does the winning version have a value that none of its changes wrote? */
static bool is_merely_carried(const struct cells *x,
			      const struct backfill_cell *c, uint32_t source_id)
{
	const struct value head = cell_head(x, c);

	return value_is_told(&head) &&
	       !(cell_find_conflicting(x, c) & catalog_bit(source_id));
}

/*
 * An update decides the cell. The other sides' values are journaled now, or
 * when they become known. Conflict resolution handles those that are in flight.
 */
static void replace_values(struct cells *x, struct backfill_cell *c,
			   const struct column_change *u,
			   const struct cell_value *own)
{
	const struct value head = cell_head(x, c);
	const connection_set losers =
		value_is_told(&head) ? c->waiting : x->t->table->sources;

	bulk_note_update(x, c->field, u->source_id);
	c->value = u->now;
	c->owner_id = u->source_id;
	c->replaced = value_is_told(&u->was) ? u->was : own->now;
	c->unread |= cell_find_unread(x, c) & losers;
	identity_note_write(x, c);
	for (const struct cell_value *v = c->values;
	     v < c->values + c->n_values; v++) {
		const connection_set sides = cell_sides_of(x, c, v) & losers;

		if (sides && v != own)
			bulk_journal(x, c, connection_first(sides), v->now);
	}
	/* A side that got the winning version without this column causes no
	 * conflict, although it has not seen the value. */
	if (own->connection_id != BACKFILL_SHARED &&
	    (is_merely_carried(x, c, u->source_id) ||
	     (x->r->has & catalog_bit(u->source_id))))
		bulk_journal(x, c, x->r->maker, head);
}

void cell_take_unread(const struct cells *x, struct backfill_cell *c,
		      const struct column_change *u)
{
	const connection_set bit = catalog_bit(u->source_id);

	if (!(c->unread & bit) || !value_is_told(&u->now))
		return;
	c->unread &= ~bit;
	if (!u->is_insert &&
	    (!value_is_told(&u->was) || value_equal(&u->was, &u->now)))
		bulk_journal(x, c, u->source_id, u->now);
}

/* The side's value before the change, which may correct what `v` has. */
static struct value find_old_value(const struct cells *x,
				   const struct backfill_cell *c,
				   const struct column_change *u,
				   struct cell_value *v)
{
	const connection_set bit = catalog_bit(u->source_id);
	const bool may_correct = (c->waiting & bit) && !u->is_insert;

	if (value_is_told(&u->was)) {
		if (may_correct && !value_equal(&u->was, &v->now) &&
		    uncaptured_is_possible(x->t, u->source_id))
			correct_value(x, c, v, u->was);
		return u->was;
	}
	/* Only a before image distinguishes an increment from a copy. */
	if (may_correct && is_counter(x, c) &&
	    ((c->copied | c->inserted) & bit))
		correct_value(x, c, v, u->now);
	return shared_find_old(x, c, u, v);
}

static void take_undecided(struct cells *x, struct backfill_cell *c,
			   struct column_change *u)
{
	const connection_set bit = catalog_bit(u->source_id);
	struct cell_value *v = report_value(x, c, u);

	shared_upgrade(x, c, u, v);
	const struct value was = find_old_value(x, c, u, v);
	const bool is_changed = !value_equal(&was, &u->now);
	struct value sum = v->now;

	if (u->is_insert || (is_changed && !(is_counter(x, c) &&
					     backfill_add(&x->t->m->arena, &was,
							  &u->now, &sum)))) {
		c->written = u->now;
		if (!u->is_insert)
			replace_values(x, c, u, v);
		if (is_merely_carried(x, c, u->source_id))
			u->was = cell_head(x, c);
		return;
	}
	if (cell_is_complete(x, c) && !shared_delays_decision(x, c)) {
		cell_decide(x, c);
		u->was = was;
		if (c->pending & bit)
			rebase_column(x, c, u);
		return;
	}
	v->now = sum;
	if (is_changed && !(c->waiting & bit)) {
		c->is_uncertain = true;
		shared_count(x, c, u);
	}
	u->was = u->now = (struct value){.state = VALUE_ABSENT};
}

/*
 * A change without a before image writes a decided cell. If the side's previous
 * change was restated with the current value, conflict resolution assumes that
 * the side has seen that value, and so journals nothing.
 */
static void journal_unseen(const struct cells *x, const struct backfill_cell *c,
			   const struct column_change *u, struct value known)
{
	const struct value current = cell_current(x, c);
	const struct value base = cell_base(x, c, u->source_id);

	/* An old value that equals the current one is rebase_column()'s. */
	if (x->t->w->level < LEVEL_DEPLOYS || is_counter(x, c) ||
	    !row_last(x->r, u->source_id) || value_equal(&u->was, &current) ||
	    !((x->r->has & catalog_bit(u->source_id)) ||
	      value_equal(&base, &current)))
		return;
	cell_journal(x,
		     &(struct backfill_cell){.field = c->field,
					     .value = u->now,
					     .owner_id = u->source_id,
					     .replaced = known},
		     cell_find_writer(x, c), current);
}

/* Will conflict resolution find the increment without help from the cell? */
static bool has_kept_counter(const struct cells *x,
			     const struct backfill_cell *c, uint32_t source_id)
{
	if (!kept_base_is_used(x, c, catalog_bit(source_id)))
		return false;
	const struct value base = cell_base(x, c, source_id);

	return value_is_told(&base);
}

void cell_take_column(struct cells *x, struct backfill_cell *c,
		      struct column_change *u)
{
	const connection_set bit = catalog_bit(u->source_id);
	const struct cell_value *own = cell_find(c, u->source_id);
	const struct value known =
		own ? own->now : (struct value){.state = VALUE_ABSENT};
	const bool may_be_restated = !value_is_told(&u->was) && !u->is_insert &&
				     ((c->pending | c->overwritten) & bit);

	cell_take_unread(x, c, u);
	shared_check(x, c, u);
	/* SQLite reports NULL as the old value if it missed increments. */
	if (is_counter(x, c) && u->was.state == VALUE_NULL &&
	    u->now.state == VALUE_SET && ((c->pending | c->waiting) & bit) &&
	    own && value_is_told(&own->now))
		u->was = own->now;
	if (c->pending & bit)
		rebase_column(x, c, u);
	/* The backfill hides the side's own write until that is restored. */
	else if ((c->overwritten & bit) && !value_is_told(&u->was) &&
		 !u->is_insert && row_last(x->r, u->source_id) &&
		 value_equal(&u->now, &c->value) &&
		 !has_kept_counter(x, c, u->source_id))
		u->now = cell_current(x, c);
	if (c->waiting)
		take_undecided(x, c, u);
	else if (may_be_restated)
		journal_unseen(x, c, u, known);
}

/* -- captured changes ------------------------------------------------------ */
/* Does a row that was read merely still have the initial value? */
static bool is_unfilled(const struct cells *x, const struct backfill_cell *c,
			const struct ledger_claim *claim, const struct value *v)
{
	const struct value initial = cell_initial(x, c->field, claim->maker, v);

	return claim->is_read && value_equal(v, &initial) &&
	       ((c->waiting | c->pending) & catalog_bit(claim->maker));
}

/* A resynchronization has read a side that awaits the backfill. As a version of
 * the row, its value would compete with the cell's, or be counted twice. */
static void take_resynchronized(struct cells *x, struct backfill_cell *c,
				struct column_change *u)
{
	const connection_set bit = catalog_bit(u->source_id);

	if (c->waiting & bit)
		correct_value(x, c, report_value(x, c, u), u->now);
	if ((c->waiting | c->pending) & bit)
		u->now = (struct value){.state = VALUE_ABSENT};
}

static void restate_claim(struct ledger_turn *t, struct ledger_claim *c,
			  const struct value *values,
			  const struct value *before)
{
	struct arena *arena = &t->m->arena;
	struct change_row row = {.op = image_op(c->image),
				 .table_id = c->told->table_id,
				 .key = c->told->key,
				 .values = values,
				 .n_values = c->told->n_values};

	for (uint32_t i = row.n_values; i < t->table->table->n_fields; i++)
		if (value_is_told(&values[i]))
			row.n_values = i + 1;
	const struct bytes image = image_encode(&row, arena);

	/* A row that was read overwrites nothing, and is delivered as it is. */
	c->is_own = c->is_read || bytes_compare(image, c->image) == 0;
	c->image = image;
	if (c->is_read)
		return;
	if (!c->is_own)
		turn_emit(t, 0, (struct bytes){0});
	row.before = c->told->has_before ? before : NULL;
	row.is_insert = c->told->is_insert;
	row.is_key_changed = c->told->is_key_changed;
	struct change told = image_decode(image_encode(&row, arena));

	told.stamp_us = c->told->stamp_us;
	c->told = arena_copy(arena, &told, sizeof told);
}

void backfill_prepare(struct ledger_turn *t, struct ledger_row *r,
		      struct ledger_claim *c)
{
	struct cells x;

	if (image_is_delete(c->image)) {
		identity_leave_key(t, r, c);
		return;
	}
	if (!cells_load(&x, t, r, c->told->key) &&
	    !(c->told->is_key_changed && t->moved_key.len && t->m->moved.len &&
	      absent_gainers(t, value_buf_view(&t->m->moved), c->image)))
		return;
	struct value *values = absent_values(t, c->image);
	const struct value *carried = identity_take_key(&x, c, values);
	struct value *before = arena_zero(
		&t->m->arena, t->table->table->n_fields + c->told->n_values,
		sizeof *before);
	const bool is_insert =
		arbitration_is_insert(t, c) || c->told->is_key_changed;

	CHECK(!c->told->has_before || !change_before(c->told, before));
	for (uint32_t i = 0; c->told->has_before && i < c->told->n_values; i++)
		if (!value_is_told(&before[i]))
			before[i] = values[i];
	for (size_t i = 0; i < x.n; i++) {
		struct backfill_cell *cell = &x.list[i];
		struct column_change u = {c->maker, values[cell->field],
					  before[cell->field],
					  is_insert && !cell->is_moved};

		if (!value_is_told(&u.now) ||
		    !(absent_sides_with(t->table->table, cell->field) &
		      catalog_bit(c->maker)))
			continue;
		if (is_unfilled(&x, cell, c, &u.now))
			u.now = (struct value){.state = VALUE_ABSENT};
		else if (!c->is_read)
			cell_take_column(&x, cell, &u);
		else if (c->origin == ORIGIN_HEAL)
			take_resynchronized(&x, cell, &u);
		/* The other sides get a decided value with the row. A separate
		 * delivery would come between the halves of the key change. */
		if (cell->is_moved && !cell->waiting) {
			cell->receivers &= catalog_bit(c->maker);
			cell->pending &= catalog_bit(c->maker);
			cell->assumed &= catalog_bit(c->maker);
		}
		/* The base takes the place of a restated before image. */
		if (!c->told->has_before && !c->is_read)
			(void)kept_base_set(&x, cell, c->maker, u.was);
		values[cell->field] = u.now;
		before[cell->field] = u.was;
	}
	cells_send(&x);
	cells_save(&x);
	for (size_t i = 0; i < t->table->table->n_fields; i++)
		if (values[i].state == VALUE_ABSENT &&
		    value_is_told(&carried[i]))
			values[i] = carried[i];
	restate_claim(t, c, values, before);
}

/* The sides that waited get the winner's value separately, because they may
 * have applied that version before they had the column, or may skip it. */
static void decide_written(struct cells *x, struct backfill_cell *c,
			   uint32_t source_id)
{
	const struct value head = cell_head(x, c);
	/* An earlier version has stayed the winner, and only now got the value.
	 * Sides count as having that version although they lack the value. */
	const bool is_added = x->t->w->level >= LEVEL_DEPLOYS &&
			      x->r->index != x->t->w->index &&
			      value_equal(&head, &c->written);
	connection_set receivers =
		c->is_uncertain || is_added ? x->t->table->members : c->waiting;

	if (value_equal(&head, &c->written))
		receivers = x->r->is_insert && x->r->maker == source_id
				    ? 0
				    : receivers & ~catalog_bit(source_id);
	const struct backfill_request *q =
		backfill_request_of(&x->backfill, c->field, source_id);

	/* A backfill of the dropped column may still be on its way there. */
	if (q && q->is_reused)
		receivers |= c->waiting & catalog_bit(source_id);
	receivers |= cell_find_reusing(x, c) & catalog_bit(source_id);
	cell_open(c, source_id)->now = c->written;
	c->written = (struct value){.state = VALUE_ABSENT};
	c->conflicting = x->t->table->members;
	cell_set(x, c, head, receivers);
}

void backfill_finish(struct ledger_turn *t, uint32_t source_id,
		     struct bytes key)
{
	const connection_set bit = catalog_bit(source_id);
	struct ledger_row *r = verdict_load(t, key);
	bool is_overwritten = false;
	struct cells x;

	if (!cells_load(&x, t, r, key) || !x.is_stored)
		return;
	for (struct backfill_cell *cell = x.list; cell < x.list + x.n; cell++) {
		is_overwritten |=
			(cell->pending & cell->overwritten & bit) != 0;
		if (value_is_told(&cell->written))
			decide_written(&x, cell, source_id);
		else if (cell->is_unsent)
			shared_address(&x, cell);
		if (cell->receivers)
			turn_speak_own(t);
	}
	cells_send(&x);
	cells_save(&x);
	cells_note_sent(&x);
	if (kept_base_restore(&x, source_id, is_overwritten) &&
	    (!is_overwritten || image_is_delete(r->image)))
		turn_save(t, r);
	if (!is_overwritten || !r->is_known || image_is_delete(r->image))
		return;
	/* The backfill leaves the side with another value than the winner's. */
	row_note(r, ROW_LACKS, bit);
	if (row_last(r, source_id) < r->index) {
		turn_speak_own(t);
		verdict_resend(t, r, bit);
	}
	turn_save(t, r);
}

struct bytes backfill_with_values(struct ledger_turn *t, struct bytes image,
				  const struct value *values)
{
	const struct change c = image_decode(image);

	return image_encode(&(struct change_row){.op = c.op,
						 .table_id = c.table_id,
						 .key = c.key,
						 .values = values,
						 .n_values = c.n_values},
			    &t->m->arena);
}

/*
 * The value that a side has in a column once any backfilled value has arrived,
 * if its changes have not carried that column yet. Absent: it is not known, or
 * the side will be sent whatever the cell's decision is.
 */
static struct value find_expected(const struct cells *x, uint32_t side_id,
				  uint32_t field)
{
	const connection_set bit = catalog_bit(side_id);

	for (size_t i = 0; i < x->n; i++) {
		const struct backfill_cell *c = &x->list[i];

		if (c->field == field && (c->waiting & bit))
			return (struct value){.state = VALUE_ABSENT};
		if (c->field == field && (c->pending & bit))
			return c->value;
	}
	return backfill_initial(catalog_side(x->t->table, side_id), field);
}

bool backfill_misses_value(struct ledger_turn *t, struct ledger_row *r,
			   const struct ledger_claim *c)
{
	if (t->w->level < LEVEL_DEPLOYS || r->is_read || !c->maker ||
	    !image_is_row(r->image) ||
	    !(absent_gainers(t, r->image, c->image) & catalog_bit(c->maker)))
		return false;
	const struct value *head = absent_values(t, r->image);
	const struct value *own = absent_values(t, c->image);
	struct cells x;

	/* Without a backfill, there are no cells. */
	(void)cells_load(&x, t, r, image_decode(c->image).key);
	for (uint32_t i = 0; i < t->table->table->n_fields; i++) {
		const struct value there = find_expected(&x, c->maker, i);

		if ((absent_sides_with(t->table->table, i) &
		     catalog_bit(c->maker)) &&
		    !value_is_told(&own[i]) && value_is_told(&head[i]) &&
		    value_is_told(&there) && !value_equal(&head[i], &there))
			return true;
	}
	return false;
}

struct bytes backfill_hide_undecided(struct ledger_turn *t,
				     struct ledger_row *r, struct bytes image)
{
	struct cells x;

	if (!t->has_backfills || !cells_load(&x, t, r, image_decode(image).key))
		return image;
	struct value *values = absent_values(t, image);

	for (const struct backfill_cell *c = x.list; c < x.list + x.n; c++)
		if (c->waiting)
			values[c->field] =
				(struct value){.state = VALUE_ABSENT};
	return backfill_with_values(t, image, values);
}

struct bytes backfill_keep_restated(struct ledger_turn *t, struct ledger_row *r,
				    uint32_t side_id, struct bytes base,
				    struct bytes recorded)
{
	bool is_restated = false;
	struct cells x;

	if (!t->has_backfills || !cells_load(&x, t, r, image_decode(base).key))
		return recorded;
	const struct value *restated = absent_values(t, base);
	struct value *values = absent_values(t, recorded);

	for (const struct backfill_cell *c = x.list; c < x.list + x.n; c++) {
		if (!is_counter(&x, c) || !(c->pending & catalog_bit(side_id)))
			continue;
		values[c->field] = restated[c->field];
		is_restated = true;
	}
	return is_restated ? backfill_with_values(t, base, values) : recorded;
}

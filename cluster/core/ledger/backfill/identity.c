/* The ledger knows a row by its key, but an absent value belongs to the row: it
 * follows a key change, and is not inherited by a new row with the same key. */
#include "cluster/core/ledger/backfill/reread.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/core/alerts/loss.h"
#include "cluster/core/ledger/row/absent.h"
#include "proto/counter.h"
#include "proto/level.h"

void identity_leave_key(struct ledger_turn *t, const struct ledger_row *r,
			const struct ledger_claim *claim)
{
	const bool is_moved = claim->told->is_key_changed;

	t->moved_key = is_moved ? claim->told->key : (struct bytes){0};
	t->is_move_lagging = is_moved && row_last(r, claim->maker);
	t->m->moved.len = 0;
	if (is_moved && r->is_known && !image_is_delete(r->image))
		value_buf_set(&t->m->moved, r->image);
}

/* One backfilled column of a row that gets a key. */
struct arrival {
	uint32_t source_id;
	const struct backfill_cell
		*old;       /* under the previous key; NULL: a new row */
	struct value now;   /* what the source has */
	struct value known; /* what it should have; absent: unknown */
};

/* Has the source merely kept a value that is about to be replaced? */
static bool is_outdated(const struct cells *x, const struct arrival *a)
{
	const connection_set bit = catalog_bit(a->source_id);
	const struct backfill_cell *old = a->old;
	const struct cell_value *own = cell_find(old, a->source_id);
	const struct value initial =
		cell_initial(x, old->field, a->source_id, &a->now);
	/* The decided value hides the source's own write only from its arrival
	 * until that of the row which restores the write. */
	const bool is_hidden = (old->overwritten & ~old->pending & bit) &&
			       x->t->is_move_lagging &&
			       value_is_told(&a->known);

	if (value_equal(&a->now, &old->value) &&
	    ((old->waiting & bit) || is_hidden))
		return true;
	return ((old->waiting | old->pending) & bit) &&
	       value_equal(&a->now, own && value_is_told(&own->now) ? &own->now
								    : &initial);
}

/* The scan may have passed the new key. The source may also get the value of
 * the key's previous row, which the cell keeps in order to recognize it. */
static void move_undecided(struct cells *x, struct backfill_cell *c,
			   const struct arrival *a)
{
	const struct value stray = c->pending ? c->value : a->old->value;

	*c = *a->old;
	c->value = stray;
	c->index = x->t->w->index;
	c->is_uncertain = true;
	c->has_new_key = x->t->w->level >= LEVEL_DEPLOYS;
	/* The row gets its new key after any value that is on its way. */
	c->pending = c->assumed = 0;
	if (value_is_told(&a->now) && !cell_find(c, a->source_id))
		*cell_open(c, a->source_id) = (struct cell_value){
			a->source_id, c->index, a->now, a->now};
	reread_request(x->t->w, x->t->table->table->id, x->key, 0);
}

/* Could the source's value replace one that the old cell has yet to consider?
 */
static bool is_contested(const struct cells *x, const struct arrival *a)
{
	const struct backfill_cell *old = a->old;

	if (old->waiting & catalog_bit(a->source_id))
		return !is_outdated(x, a);
	for (connection_set rest = old->waiting & x->t->table->sources; rest;
	     rest &= rest - 1) {
		const uint32_t id = connection_first(rest);
		const struct cell_value *v = cell_find(old, id);

		if (!v)
			return true;
		const struct value initial =
			cell_initial(x, old->field, id, &v->now);

		if (backfill_is_own_value(&v->now, &initial))
			return true;
	}
	return cell_find(old, BACKFILL_SHARED) != NULL;
}

/* Has a concurrent update kept the row under its old key? The other sides then
 * insert the new row, and have no value to move. */
static bool is_left_behind(const struct ledger_turn *t, struct bytes key)
{
	struct ledger_row *r = mem_alloc(sizeof *r);
	struct row_key name;

	row_key_of(&name, t->table->table->id, key);
	row_init(r);
	row_load(r, t->w->kv, &name);
	const bool is_there = r->is_known && !image_is_delete(r->image);

	row_free(r);
	free(r);
	return is_there;
}

/*
 * A write would replace unread values, which an API could not report. With its
 * earlier value forgotten, the source's new one counts as read, and the cell
 * stays undecided.
 */
static void defer_write(const struct cells *x, struct backfill_cell *c,
			const struct arrival *a)
{
	const bool is_joining = c->waiting & catalog_bit(a->source_id);
	struct cell_value *v =
		cell_find(c, is_joining ? a->source_id : BACKFILL_SHARED);
	const struct value initial =
		cell_initial(x, c->field, a->source_id, &a->now);

	if (v && !c->pending && !cell_is_complete(x, c) &&
	    !counter_is(x->t->table->table->fields[c->field]) &&
	    !value_equal(&v->now, &a->now) &&
	    backfill_is_own_value(&a->now, &initial))
		v->first = (struct value){.state = VALUE_ABSENT};
}

/*
 * Moves an undecided cell, so that the change can be taken as an update of it.
 * Returns false if an insert loses nothing, or if the column is in flight under
 * the old key or to the source under the new one.
 */
static bool move_contested(struct cells *x, struct backfill_cell *c,
			   const struct arrival *a, struct bytes old_key)
{
	const connection_set bit = catalog_bit(a->source_id);

	if (x->t->w->level < LEVEL_DEPLOYS || !a->old || !a->old->waiting ||
	    !value_is_told(&a->now) || value_is_told(&a->known) ||
	    (c->pending & bit) || !is_contested(x, a) ||
	    is_left_behind(x->t, old_key))
		return false;
	*c = *a->old;
	c->index = x->t->w->index;
	c->is_uncertain = c->is_moved = c->has_new_key = true;
	/* Only the source has moved the row before a pending value arrives. */
	c->receivers = c->pending &= bit;
	c->assumed &= bit;
	struct cell_value *shared = cell_find(c, BACKFILL_SHARED);

	/* shared_delays_decision() applies to the value that is sent again. */
	if (shared)
		shared->index = c->index;
	defer_write(x, c, a);
	reread_request(x->t->w, x->t->table->table->id, x->key, 0);
	return true;
}

static void take_arrival(struct cells *x, struct backfill_cell *c,
			 struct arrival *a)
{
	/* A value that only sharing sides are sent must not replace that of a
	 * side which still waits. */
	const bool is_waiting = x->t->w->level >= LEVEL_DEPLOYS && a->old &&
				(a->old->waiting & catalog_bit(a->source_id));

	if (a->old && a->old->pending && !is_waiting &&
	    !value_is_told(&a->known))
		a->known = a->old->value;
	if (a->old && a->old->waiting && !value_is_told(&a->known)) {
		move_undecided(x, c, a);
		return;
	}
	/* The insert is older than the field, so its value was not captured. */
	if (!a->old && (c->waiting & catalog_bit(a->source_id))) {
		c->n_values = 0;
		return;
	}
	*c = (struct backfill_cell){.field = c->field, .values = c->values};
	cell_open(c, a->source_id)->now = a->now;
	cell_set(x, c, a->known, catalog_bit(a->source_id));
}

/* The sides that cannot report what a row has under its previous key. The apply
 * task of a database follows the key changes of its transaction. */
static connection_set find_apis(const struct cells *x, connection_set sides)
{
	for (connection_set rest = sides; rest; rest &= rest - 1)
		if (!catalog_uses_adapter(x->t->w->catalog,
					  connection_first(rest)))
			sides &= ~catalog_bit(connection_first(rest));
	return sides;
}

/* These sides lose a value, if they have one, and it will not be journaled. */
static void raise_notices(const struct cells *x, uint32_t field,
			  connection_set unread)
{
	const Synod__Definition__Table *table = x->t->table->table;
	struct loss loss = {.table_id = table->id, .time_us = x->t->time_us};
	char text[TASK_TEXT_MAX];

	(void)snprintf(
		text, sizeof text,
		"a value of column %.63s may have been replaced, "
		"because its row's primary key changed before the backfill had read it",
		table->fields[field]->name);
	for (; unread; unread &= unread - 1) {
		loss.connection_id = connection_first(unread);
		(void)loss_raise(x->t->w, &loss, text);
	}
}

void identity_note_write(const struct cells *x, const struct backfill_cell *c)
{
	connection_set unmoved = 0;

	if (!c->has_new_key || !c->unread ||
	    !reread_is_requested(x->t->w->kv, x->t->table->table->id, x->key))
		return;
	for (connection_set rest = c->unread; rest; rest &= rest - 1)
		if (c->is_moved || row_last(x->r, connection_first(rest)))
			unmoved |= catalog_bit(connection_first(rest));
	raise_notices(x, c->field, find_apis(x, unmoved));
}

/* Is the image a delete that leads to x->key from the row's original key? */
static bool is_whole_move(const struct cells *x, struct bytes image)
{
	struct cells old;

	if (!image.len)
		return false;
	const struct change half = image_decode(image);

	if (half.table_id != x->t->table->table->id ||
	    bytes_compare(half.heir, x->key) != 0 ||
	    !cells_load(&old, x->t, x->r, half.key))
		return false;
	for (size_t i = 0; i < old.n; i++)
		if (old.list[i].has_new_key)
			return false;
	return true;
}

/* Only the last version of a key is re-sent, so the first half of a key change
 * is missing if another row has used the old key since. */
void identity_note_resend(struct ledger_turn *t, struct ledger_row *r,
			  uint32_t side_id, struct bytes previous)
{
	const connection_set bit = catalog_bit(side_id);
	struct cells x;

	if (t->w->level < LEVEL_DEPLOYS || image_is_delete(r->image) ||
	    !cells_load(&x, t, r, image_decode(r->image).key))
		return;
	for (const struct backfill_cell *c = x.list; c < x.list + x.n; c++) {
		const connection_set unread =
			c->unread | (c->waiting ? cell_find_unread(&x, c) : 0);

		if (c->has_new_key && (unread & bit) &&
		    !is_whole_move(&x, previous))
			raise_notices(&x, c->field, bit);
	}
}

/*
 * The row leaves an undecided cell behind, whose values are replaced by the one
 * that it carries or by the row that has the new key. Journals those that are
 * known, and returns the sides of the others.
 */
static connection_set abandon_cell(const struct cells *x,
				   const struct arrival *a,
				   struct value carried, bool is_from_source)
{
	const connection_set bit = catalog_bit(a->source_id);
	struct backfill_cell old = *a->old;
	connection_set losers = old.waiting;

	if (is_from_source && (old.waiting & bit))
		losers = x->t->table->sources & ~bit;
	if (value_is_told(&a->known)) {
		struct cell_value *shared = cell_open(&old, BACKFILL_SHARED);

		if (!value_is_told(&shared->first))
			shared->first = shared->now = a->known;
	}
	old.value = carried;
	old.owner_id = a->source_id;
	for (const struct cell_value *v = old.values;
	     v < old.values + old.n_values; v++) {
		/* No other side has a withheld increment. */
		const connection_set sides = cell_sides_of(x, &old, v) &
					     (value_equal(&v->first, &v->now)
						      ? losers
						      : x->t->table->sources);

		if (!sides || !value_is_told(&v->now) ||
		    value_equal(&v->now, &carried))
			continue;
		const struct value initial = cell_initial(
			x, old.field, connection_first(sides), &v->now);

		if (backfill_is_own_value(&v->now, &initial))
			cell_journal_always(x, &old, connection_first(sides),
					    v->now);
	}
	return cell_find_unread(x, &old) & losers & ~bit;
}

/* The key change decides the cell of the new key, and so counts as a write that
 * replaces the values of these sides. The lookup keeps the backfill open. */
static void await_reports(const struct cells *x, struct backfill_cell *c,
			  uint32_t source_id, connection_set unread)
{
	if (!unread)
		return;
	c->unread |= unread;
	c->owner_id = source_id;
	c->replaced = (struct value){.state = VALUE_ABSENT};
	c->has_new_key = true;
	reread_request(x->t->w, x->t->table->table->id, x->key, 0);
	raise_notices(x, c->field, find_apis(x, unread));
}

/*
 * Gives the cell of a key to the row that arrives there. Returns false if the
 * change is to keep its value, and otherwise sets a->known to its replacement.
 */
static bool take_cell(struct cells *x, struct backfill_cell *c,
		      struct arrival *a, struct bytes old_key)
{
	const bool is_free = !x->r->is_known || image_is_delete(x->r->image);
	/* The reports about the key's previous row need its cell. */
	const connection_set awaited = c->has_new_key ? c->unread : 0;

	if (is_free && move_contested(x, c, a, old_key)) {
		raise_notices(x, c->field, awaited);
		return false;
	}
	const bool is_from_source =
		value_is_told(&a->now) && !(a->old && is_outdated(x, a));

	if (!is_from_source && is_free) {
		take_arrival(x, c, a);
		raise_notices(x, c->field, awaited);
	}
	/* The claim may lose to the key's row, which must keep its value. */
	const struct value none = {.state = VALUE_ABSENT};
	const struct value carried = is_from_source ? a->now
				     : is_free      ? a->known
						    : none;

	if (x->t->w->level >= LEVEL_DEPLOYS && a->old && a->old->waiting &&
	    (!is_free || value_is_told(&carried)) &&
	    !is_left_behind(x->t, old_key)) {
		const connection_set unread =
			abandon_cell(x, a, carried, is_from_source);

		if (is_free && (!is_from_source || c->waiting))
			await_reports(x, c, a->source_id, unread);
		else
			raise_notices(x, c->field, unread);
	}
	a->known = carried;
	return !is_from_source;
}

struct value *identity_take_key(struct cells *x,
				const struct ledger_claim *claim,
				struct value *values)
{
	struct ledger_turn *t = x->t;
	const bool is_moved = claim->told->is_key_changed && t->moved_key.len;
	const bool is_free = !x->r->is_known || image_is_delete(x->r->image);
	struct value *known =
		is_moved && t->m->moved.len
			? absent_values(t, value_buf_view(&t->m->moved))
			: arena_zero(&t->m->arena, t->table->table->n_fields,
				     sizeof *known);
	struct cells old = {0};

	if (is_moved)
		(void)cells_load(&old, t, x->r, t->moved_key);
	t->moved_key = (struct bytes){0};
	/* Only a cell would bring the value to the source itself. */
	for (size_t i = 0; is_moved && i < t->table->table->n_fields; i++)
		if (!value_is_told(&values[i]) &&
		    (absent_sides_with(t->table->table, i) &
		     catalog_bit(claim->maker)))
			known[i] = (struct value){.state = VALUE_ABSENT};
	if (!is_moved && !(is_free && arbitration_is_insert(t, claim)))
		return known;
	for (size_t i = 0; i < x->n; i++) {
		const uint32_t field = x->list[i].field;
		struct arrival a = {claim->maker, old.n ? &old.list[i] : NULL,
				    values[field], known[field]};

		if (!take_cell(x, &x->list[i], &a, old.key))
			continue;
		values[field] = (struct value){.state = VALUE_ABSENT};
		known[field] = a.known;
	}
	return known;
}

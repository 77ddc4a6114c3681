/* The record of a row's cells: its key, all values after their total length,
 * its replays, and then the numbers of each cell. */
#include "cluster/core/ledger/backfill/inner.h"

#include "base/check.h"
#include "cluster/core/ledger/row/absent.h"
#include "cluster/core/ledger/row/skipped.h"
#include "cluster/core/ledger/row_filter/part.h"
#include "proto/level.h"

/* CELL_SHARING says that two more sets of sides follow, and CELL_LATE that one
 * follows after those. Only CELL_UNCERTAIN occurs below LEVEL_DEPLOYS. */
enum {
	CELL_UNCERTAIN = 1,
	CELL_UNSENT = 2,
	CELL_SHARING = 4,
	CELL_LATE = 8,
	CELL_NEW_KEY = 16
};

struct cell_value *cell_find(const struct backfill_cell *c,
			     uint32_t connection_id)
{
	for (size_t i = 0; i < c->n_values; i++)
		if (c->values[i].connection_id == connection_id)
			return &c->values[i];
	return NULL;
}

struct cell_value *cell_open(struct backfill_cell *c, uint32_t connection_id)
{
	struct cell_value *v = cell_find(c, connection_id);

	if (v)
		return v;
	v = &c->values[c->n_values++];
	*v = (struct cell_value){.connection_id = connection_id};
	return v;
}

/* -- loading --------------------------------------------------------------- */
static struct backfill_cell *find_cell(const struct cells *x, uint32_t field)
{
	for (size_t i = 0; i < x->n; i++)
		if (x->list[i].field == field)
			return &x->list[i];
	return NULL;
}

/*
 * Is the reported value still valid? It is not if the side has dropped the
 * column since, even if it has added it again.
 */
static bool is_current(const struct cells *x, uint32_t field,
		       const struct cell_value *v)
{
	const struct backfill_request *q =
		backfill_request_of(&x->backfill, field, v->connection_id);

	return v->connection_id == BACKFILL_SHARED ||
	       ((absent_sides_with(x->t->table->table, field) &
		 catalog_bit(v->connection_id)) &&
		(!q || q->index < v->index));
}

static void read_flags(struct value_reader *in, struct backfill_cell *c)
{
	const uint64_t flags = value_read_varint(in);

	c->is_uncertain = flags & CELL_UNCERTAIN;
	c->is_unsent = flags & CELL_UNSENT;
	c->has_new_key = flags & CELL_NEW_KEY;
	if (flags & CELL_SHARING) {
		c->assumed = connection_set_read(in);
		c->counted = connection_set_read(in);
	}
	if (flags & CELL_LATE)
		c->read_late = connection_set_read(in);
}

static void read_cell(struct cells *x, struct value_reader *in,
		      struct value_reader *values)
{
	struct backfill_cell *known =
		find_cell(x, (uint32_t)value_read_varint(in));
	struct backfill_cell dropped, *c = known ? known : &dropped;

	c->index = value_read_varint(in);
	c->owner_id = (uint32_t)value_read_varint(in);
	c->conflicting = connection_set_read(in);
	read_flags(in, c);
	c->waiting = connection_set_read(in);
	c->pending = connection_set_read(in);
	c->overwritten = connection_set_read(in);
	c->unread = connection_set_read(in);
	c->copied = connection_set_read(in);
	c->inserted = connection_set_read(in);
	CHECK(value_read(values, &c->value) &&
	      value_read(values, &c->written) &&
	      value_read(values, &c->replaced));
	for (uint64_t n = value_read_varint(in); n > 0; n--) {
		struct cell_value v;

		v.connection_id = (uint32_t)value_read_varint(in);
		v.index = value_read_varint(in);
		CHECK(value_read(values, &v.first) &&
		      value_read(values, &v.now));
		if (known && is_current(x, c->field, &v))
			c->values[c->n_values++] = v;
	}
	CHECK(!in->is_bad);
}

static bool has_arrived(const struct cells *x, uint32_t id, uint64_t index)
{
	const struct ledger_turn *t = x->t;
	const uint64_t parked =
		t->l->figures.n_parked_keys
			? letter_parked_at(t->w->kv, id, t->table->table->id,
					   x->key)
			: 0;

	/* A side that has skipped the value gets it with the re-sent row. */
	if (t->m->may_have_skips && row_last(x->r, id) &&
	    (skipped_sides(t->w->kv, t->table->table->id) & catalog_bit(id)))
		return false;
	/* A replay that is rejected again is parked at a later entry. */
	return turn_seen(t, id) >= index &&
	       turn_seen(t, id) >= x->replay_indexes[id] && !parked;
}

/* Returns the sides that this entry's change to the row has yet to reach. */
static connection_set find_lagging(const struct cells *x, uint64_t index,
				   connection_set sides)
{
	for (connection_set rest = sides; rest; rest &= rest - 1)
		if (has_arrived(x, connection_first(rest), index))
			sides &= ~catalog_bit(connection_first(rest));
	return sides;
}

connection_set cell_find_unrestored(const struct cells *x,
				    const struct backfill_cell *c)
{
	connection_set sides = 0;

	for (size_t i = 0; i < c->n_values; i++) {
		const struct cell_value *v = &c->values[i];
		const connection_set bit = maker_bit(v->connection_id);

		if ((c->overwritten & bit) && row_last(x->r, v->connection_id))
			sides |= find_lagging(x, v->index, bit);
	}
	return sides;
}

/* A version from before the request has the column. The log does not show
 * whether a side applied it before or after it gained that column. */
static void note_copies(const struct cells *x, struct backfill_cell *c)
{
	const struct value head = cell_head(x, c);

	if (!c->waiting || !value_is_told(&head))
		return;
	if (x->r->is_read)
		c->inserted |= c->waiting;
	else
		c->copied |= c->waiting;
}

/* A side that has echoed a value no longer has the one that it reported. That
 * matters if the cell is to be decided again. */
static void note_arrivals(const struct cells *x, struct backfill_cell *c)
{
	const connection_set arrived =
		c->pending & ~find_lagging(x, c->index, c->pending);
	const bool is_forgotten = c->waiting && x->t->w->level >= LEVEL_DEPLOYS;

	for (size_t i = 0; is_forgotten && i < c->n_values; i++)
		if (arrived & maker_bit(c->values[i].connection_id))
			c->values[i].now =
				(struct value){.state = VALUE_ABSENT};
	c->pending &= ~arrived;
	c->read_late &= c->pending;
	c->assumed &= ~(arrived | c->waiting);
}

/* Updates a cell with the requests and echoes since it was saved. */
static void refresh_cell(const struct cells *x, struct backfill_cell *c)
{
	const struct catalog_table *t = x->t->table;
	const connection_set sides = absent_sides_with(t->table, c->field);

	c->waiting &= sides;
	for (size_t i = 0; i < x->backfill.n_requests; i++) {
		const struct backfill_request *q = &x->backfill.requests[i];
		const connection_set bit = catalog_bit(q->connection_id);

		if (q->field != c->field)
			continue;
		if (!q->is_read && q->index > c->index)
			c->waiting |= bit;
		if (!(c->waiting & bit) || !q->is_pristine ||
		    cell_find(c, q->connection_id))
			continue;
		struct cell_value *v = cell_open(c, q->connection_id);

		v->index = x->t->w->index;
		v->first = v->now = backfill_initial(
			catalog_side(t, q->connection_id), c->field);
	}
	c->pending &= sides & t->sources & t->targets & ~c->waiting;
	c->overwritten &= ~c->waiting;
	note_arrivals(x, c);
	if (!value_is_told(&c->written))
		c->unread = find_lagging(x, c->index,
					 c->unread & sides & ~c->waiting);
}

bool cells_load(struct cells *x, struct ledger_turn *t, struct ledger_row *r,
		struct bytes key)
{
	const Synod__Definition__Table *table = t->table->table;
	const struct kv *kv = t->w->kv;
	struct arena *arena = &t->m->arena;
	struct bytes record;

	*x = (struct cells){.t = t, .r = r, .key = key};
	if (!backfill_find(kv, table->id, arena, &x->backfill))
		return false;
	x->list = arena_zero(arena, x->backfill.n_requests, sizeof *x->list);
	for (size_t i = 0; i < x->backfill.n_requests; i++)
		if (!find_cell(x, x->backfill.requests[i].field))
			x->list[x->n++] = (struct backfill_cell){
				.field = x->backfill.requests[i].field,
				.values =
					arena_zero(arena, table->n_sides + 1,
						   sizeof(struct cell_value))};
	const struct row_key name =
		backfill_key(KEY_BACKFILL_CELLS, table->id, key);

	x->is_stored = kv->get(kv->ctx, row_key_bytes(&name), &record);
	if (x->is_stored) {
		record.data = arena_copy(arena, record.data, record.len);
		struct value_reader in = value_reader(record);

		(void)value_read_bytes(&in);
		struct value_reader values =
			value_reader(value_read_bytes(&in));

		x->replayed = connection_set_read(&in);
		for (connection_set rest = x->replayed; rest; rest &= rest - 1)
			x->replay_indexes[connection_first(rest)] =
				value_read_varint(&in);
		while (in.at != in.end)
			read_cell(x, &in, &values);
	}
	for (size_t i = 0; i < x->n; i++) {
		refresh_cell(x, &x->list[i]);
		note_copies(x, &x->list[i]);
	}
	return true;
}

struct bytes cells_values(struct bytes record)
{
	struct value_reader in = value_reader(record);

	(void)value_read_bytes(&in);
	return value_read_bytes(&in);
}

/* -- saving ---------------------------------------------------------------- */
/* Does the cell differ from what cells_load() assumes without a record? */
static bool is_worth_saving(const struct cells *x,
			    const struct backfill_cell *c)
{
	for (size_t i = 0; i < c->n_values; i++) {
		const struct cell_value *v = &c->values[i];
		const struct backfill_request *q = backfill_request_of(
			&x->backfill, c->field, v->connection_id);

		if (!q || !q->is_pristine || !value_equal(&v->first, &v->now))
			return true;
		const struct value initial = backfill_initial(
			catalog_side(x->t->table, v->connection_id), c->field);

		if (!value_equal(&v->first, &initial))
			return true;
	}
	return c->index || c->copied || c->inserted ||
	       value_is_told(&c->written);
}

static void write_flags(const struct backfill_cell *c, struct value_buf *out)
{
	const bool has_sets = c->assumed || c->counted;

	value_buf_varint(out, (c->is_uncertain ? CELL_UNCERTAIN : 0U) |
				      (c->is_unsent ? CELL_UNSENT : 0U) |
				      (c->has_new_key ? CELL_NEW_KEY : 0U) |
				      (has_sets ? CELL_SHARING : 0U) |
				      (c->read_late ? CELL_LATE : 0U));
	if (has_sets) {
		connection_set_write(out, c->assumed);
		connection_set_write(out, c->counted);
	}
	if (c->read_late)
		connection_set_write(out, c->read_late);
}

static void write_cell(const struct backfill_cell *c, struct value_buf *out,
		       struct value_buf *values)
{
	value_buf_varint(out, c->field);
	value_buf_varint(out, c->index);
	value_buf_varint(out, c->owner_id);
	connection_set_write(out, c->conflicting);
	write_flags(c, out);
	connection_set_write(out, c->waiting);
	connection_set_write(out, c->pending);
	connection_set_write(out, c->overwritten);
	connection_set_write(out, c->unread);
	connection_set_write(out, c->copied);
	connection_set_write(out, c->inserted);
	value_write(values, &c->value);
	value_write(values, &c->written);
	value_write(values, &c->replaced);
	value_buf_varint(out, c->n_values);
	for (size_t i = 0; i < c->n_values; i++) {
		value_buf_varint(out, c->values[i].connection_id);
		value_buf_varint(out, c->values[i].index);
		value_write(values, &c->values[i].first);
		value_write(values, &c->values[i].now);
	}
}

void cells_note_sent(const struct cells *x)
{
	for (size_t i = 0; i < x->n; i++)
		if (x->list[i].index == x->t->w->index)
			skipped_note_patch(x->t, x->r, x->list[i].pending);
}

void cells_rest(struct ledger_turn *t, struct ledger_row *r)
{
	connection_set reached = 0;
	struct cells x;

	if (t->w->level < LEVEL_COMPLETE_LOG || !r->is_known ||
	    image_is_delete(r->image) ||
	    !cells_load(&x, t, r, image_decode(r->image).key))
		return;
	for (size_t i = 0; i < x.n; i++)
		reached |= x.list[i].copied | x.list[i].inserted;
	if (reached)
		cells_save(&x);
}

void cells_replay(struct ledger_turn *t, struct ledger_row *r, struct bytes key,
		  uint32_t target_id)
{
	const connection_set bit = catalog_bit(target_id);
	struct cells x;

	if (!cells_load(&x, t, r, key) || !x.is_stored)
		return;
	x.replayed |= bit;
	x.replay_indexes[target_id] = t->w->index;
	cells_save(&x);
	if (r->is_known && image_is_delete(r->image))
		return;
	/* A row at rest may have had later writes of an earlier cell. */
	const uint64_t since =
		r->is_known ? 0
			    : letter_parked_at(t->w->kv, target_id,
					       t->table->table->id, key);

	/* The winning version may lack the column, or be skipped. The dead
	 * letters may lack it too, because they keep only the first delivery of
	 * a change. An uncertain cell goes to all sides later. */
	for (struct backfill_cell *c = x.list; c < x.list + x.n; c++) {
		c->value = cell_current(&x, c);
		if (!c->is_uncertain && c->index >= since &&
		    value_is_told(&c->value))
			c->receivers = c->pending & bit & part_holders(t, key);
	}
	cells_send(&x);
	t->ordinal++;
}

void cells_save(const struct cells *x)
{
	const struct row_key name = backfill_key(
		KEY_BACKFILL_CELLS, x->t->table->table->id, x->key);
	const struct kv *kv = x->t->w->kv;
	struct value_buf numbers = {0}, values = {0}, *out = &x->t->m->record;

	for (size_t i = 0; i < x->n; i++)
		if (is_worth_saving(x, &x->list[i]))
			write_cell(&x->list[i], &numbers, &values);
	if (numbers.len) {
		out->len = 0;
		value_buf_bytes(out, x->key);
		value_buf_bytes(out, value_buf_view(&values));
		connection_set_write(out, x->replayed);
		for (connection_set rest = x->replayed; rest; rest &= rest - 1)
			value_buf_varint(
				out, x->replay_indexes[connection_first(rest)]);
		value_buf_put(out, numbers.data, numbers.len);
		kv->put(kv->ctx, row_key_bytes(&name), value_buf_view(out));
	} else if (x->is_stored) {
		kv->del(kv->ctx, row_key_bytes(&name));
	}
	value_buf_free(&numbers);
	value_buf_free(&values);
}

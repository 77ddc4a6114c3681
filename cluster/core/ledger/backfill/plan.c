/* Turns the requests of a revision into a backfill, and chooses its readers. */
#include "cluster/core/ledger/backfill/inner.h"

#include <string.h>

#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/ledger/row/absent.h"
#include "proto/counter.h"
#include "proto/keyless.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/retype.h"

struct planner {
	const struct ledger_world *w;
	const struct catalog_table *was, *t;
	struct arena *arena;
	struct column_backfill b;
	bool is_changed; /* the readers must start again */
};

/* -- requests -------------------------------------------------------------- */
/*
 * Returns the field's index in `to`, whose new key may have reordered the
 * fields. Returns UINT32_MAX if it is missing there or is part of the key.
 */
static uint32_t map_field(const Synod__Definition__Table *from, uint32_t field,
			  const Synod__Definition__Table *to)
{
	if (from->id == to->id)
		return field;
	const Synod__Definition__Field *f =
		lookup_field(to, from->fields[field]->name);

	for (uint32_t i = 0; i < to->n_fields; i++)
		if (to->fields[i] == f && !f->is_key)
			return i;
	return UINT32_MAX;
}

static bool has_gained(const struct planner *p, uint32_t id, uint32_t field)
{
	const Synod__Definition__Column *now =
		lookup_altered(catalog_side(p->t, id), field);
	const Synod__Definition__Column *was =
		lookup_altered(catalog_side(p->was, id),
			       map_field(p->t->table, field, p->was->table));

	return now && now->backfill > (was ? was->backfill : 0);
}

static bool is_pristine(const struct planner *p, uint32_t id, uint32_t field)
{
	const Synod__Definition__Side *side = catalog_side(p->t, id);
	const Synod__Definition__Column *column = lookup_altered(side, field);
	const struct value initial = backfill_initial(side, field);

	return column && has_gained(p, id, field) && !column->has_uncaptured &&
	       value_is_told(&initial);
}

/* A target is written by column name. Until its capture reports a drop, values
 * of the old column can therefore reach a new one of that name. */
static bool is_reused(const struct planner *p, uint32_t id, uint32_t field)
{
	const Synod__Definition__Table *t = p->t->table;
	const Synod__Definition__Column *column =
		lookup_altered(catalog_side(p->t, id), field);

	for (uint32_t i = 0; column && i < field; i++)
		if (t->fields[i]->is_retired &&
		    strcmp(t->fields[i]->name, column->name) == 0)
			return true;
	return lookup_altered(catalog_side(p->was, id), field) != NULL;
}

/* The sides that store the column; none unless it can travel between them. */
static connection_set find_sides(const struct catalog_table *t, uint32_t field)
{
	connection_set sides = absent_sides_with(t->table, field);

	for (size_t i = 0; i < t->table->n_sides; i++)
		if (t->table->sides[i]->keeps_no_rows)
			sides &=
				~catalog_bit(t->table->sides[i]->connection_id);
	return (sides & t->sources) && (sides & (sides - 1)) ? sides : 0;
}

static bool have_one_initial(const struct planner *p, connection_set sides,
			     uint32_t field)
{
	const struct value first = backfill_initial(
		catalog_side(p->t, connection_first(sides)), field);

	for (; sides; sides &= sides - 1) {
		const struct value v = backfill_initial(
			catalog_side(p->t, connection_first(sides)), field);

		if (!value_equal(&v, &first))
			return false;
	}
	return true;
}

static void add_request(struct planner *p, uint32_t id, uint32_t field)
{
	struct column_backfill *b = &p->b;
	struct backfill_request *q = backfill_request_of(b, field, id);

	if (!q) {
		b->requests = arena_widen(p->arena, b->requests, b->n_requests,
					  1, sizeof *q);
		q = &b->requests[b->n_requests++];
	}
	*q = (struct backfill_request){.field = field,
				       .connection_id = id,
				       .index = p->w->index,
				       .is_reused = is_reused(p, id, field),
				       .is_pristine =
					       is_pristine(p, id, field)};
	p->is_changed = true;
}

static void add_requests(struct planner *p, uint32_t field)
{
	const connection_set sides = find_sides(p->t, field);
	connection_set gainers = 0, pristine = 0;
	bool has_reused = false;

	for (connection_set rest = sides; rest; rest &= rest - 1) {
		const uint32_t id = connection_first(rest);

		gainers |= has_gained(p, id, field) ? catalog_bit(id) : 0;
		pristine |= is_pristine(p, id, field) ? catalog_bit(id) : 0;
		has_reused |= is_reused(p, id, field);
	}
	if (!gainers)
		return;
	if (pristine == sides && !has_reused &&
	    have_one_initial(p, sides, field)) {
		if (p->t->is_two_way)
			backfill_request_moved_rows(p->w, p->t, field);
		return;
	}
	if (!p->t->is_two_way && (gainers & p->t->sources))
		gainers = sides & ~p->t->sources;
	for (; gainers; gainers &= gainers - 1)
		add_request(p, connection_first(gainers), field);
}

/* A side that has lost the column neither gets nor reads it any more. */
static void drop_requests(struct planner *p)
{
	size_t n = 0;

	for (size_t i = 0; i < p->b.n_requests; i++) {
		struct backfill_request q = p->b.requests[i];

		q.field = map_field(p->was->table, q.field, p->t->table);
		q.field = (uint32_t)retype_follow(p->t->table, q.field);
		const connection_set sides = find_sides(p->t, q.field);

		p->is_changed |= sides != find_sides(p->was, q.field) ||
				 p->t->sources != p->was->sources ||
				 p->t->table->id != p->was->table->id;
		/* The last side with the column has nothing to read, but its
		 * cells must stay until their values have arrived. */
		const bool is_last = p->t->is_two_way &&
				     absent_sides_with(p->t->table, q.field) ==
					     catalog_bit(q.connection_id);

		q.is_read |= is_last;
		if (is_last || (sides & catalog_bit(q.connection_id)))
			p->b.requests[n++] = q;
	}
	p->b.n_requests = n;
}

/* -- readers --------------------------------------------------------------- */
/* The sides whose requests for one field have yet to be read. */
struct waiters {
	connection_set all, pristine, reused, earliest;
};

static struct waiters find_waiters(const struct column_backfill *b,
				   uint32_t field)
{
	struct waiters w = {0};
	uint64_t earliest = UINT64_MAX;

	for (size_t i = 0; i < b->n_requests; i++) {
		const struct backfill_request *q = &b->requests[i];
		const connection_set bit = catalog_bit(q->connection_id);

		if (q->field != field || q->is_read)
			continue;
		w.all |= bit;
		w.pristine |= q->is_pristine ? bit : 0;
		w.reused |= q->is_reused ? bit : 0;
		if (q->index < earliest) {
			earliest = q->index;
			w.earliest = 0;
		}
		w.earliest |= q->index == earliest ? bit : 0;
	}
	return w;
}

/*
 * Picks one of the sides that has all rows and is not a site. If there is none,
 * all of them must read.
 */
static connection_set choose_reader(const struct catalog_table *t,
				    connection_set sides)
{
	for (size_t i = 0; i < t->table->n_sides; i++) {
		const Synod__Definition__Side *s = t->table->sides[i];

		if (!s->is_site &&
		    (sides & ~t->parts & catalog_bit(s->connection_id)))
			return catalog_bit(s->connection_id);
	}
	return sides;
}

static struct backfill_reader *open_reader(struct planner *p, uint32_t id)
{
	struct backfill_reader *r = backfill_reader_of(&p->b, id);

	if (!r)
		r = &p->b.readers[p->b.n_readers++];
	r->connection_id = id;
	return r;
}

/* May a row go unreported if it has the initial value? Not if a change of the
 * column may be on its way to the reader, if increments wait for it, or if
 * another side may have a value of a dropped column with that name. */
static bool may_skip_initial(const struct planner *p, uint32_t field,
			     const struct waiters *w, connection_set readers)
{
	if ((w->all & (~w->pristine | w->reused) & ~readers) ||
	    !have_one_initial(p, w->all, field))
		return false;
	return !p->t->is_two_way || (w->earliest == find_sides(p->t, field) &&
				     !(readers & (readers - 1)) &&
				     !counter_is(p->t->table->fields[field]));
}

static void add_readers(struct planner *p, uint32_t field)
{
	const struct waiters w = find_waiters(&p->b, field);
	const connection_set sources = find_sides(p->t, field) & p->t->sources;
	connection_set readers = sources & w.all & ~w.pristine;
	struct value_buf skipped = {0};

	if (!w.all)
		return;
	if (sources & ~w.all)
		readers |= choose_reader(p->t, sources & ~w.all);
	else if (!(readers & w.earliest))
		readers |= choose_reader(p->t, sources & w.earliest
						       ? sources & w.earliest
						       : sources);
	const struct value initial = backfill_initial(
		catalog_side(p->t, connection_first(w.all)), field);

	if (may_skip_initial(p, field, &w, readers))
		value_write(&skipped, &initial);
	for (; readers; readers &= readers - 1) {
		struct backfill_reader *r =
			open_reader(p, connection_first(readers));
		struct value_buf columns = {0};

		value_buf_set(&columns, r->columns);
		value_buf_varint(&columns, field);
		value_buf_bytes(&columns, value_buf_view(&skipped));
		r->columns = value_buf_end(&columns, p->arena);
	}
	value_buf_free(&skipped);
}

/* -- tables ---------------------------------------------------------------- */
static void delete_rows(const struct kv *kv, enum key_letter letter,
			uint32_t table_id)
{
	struct row_key at = backfill_key(letter, table_id, (struct bytes){0});
	struct bytes record;

	while (backfill_next_row(kv, &at, &record))
		kv->del(kv->ctx, row_key_bytes(&at));
}

static void plan_table(struct planner *p)
{
	const Synod__Definition__Table *table = p->t->table;

	(void)backfill_find(p->w->kv, p->was->table->id, p->arena, &p->b);
	drop_requests(p);
	for (uint32_t i = 0; i < table->n_fields; i++)
		add_requests(p, i);
	if (!p->is_changed)
		return;
	p->b.id = p->w->index;
	p->b.n_readers = 0;
	p->b.readers =
		arena_zero(p->arena, table->n_sides, sizeof *p->b.readers);
	for (uint32_t i = 0; i < table->n_fields; i++)
		add_readers(p, i);
	if (p->b.n_requests == 0)
		delete_rows(p->w->kv, KEY_BACKFILL_CELLS, table->id);
	else if (p->b.n_readers == 0) /* A source must still end it. */
		open_reader(
			p, connection_first(choose_reader(p->t, p->t->sources)))
			->is_read = true;
	backfill_save(p->w->kv, table->id, &p->b);
	backfill_request_rows_in_flight(p->w, table->id, &p->b);
	/* A reader begins when its own side has applied the earlier changes. */
	if (p->t->is_two_way)
		ledger_barrier_await(p->w, p->t->sync->id);
	verification_outdate(p->w, table->id);
}

/* The table in the previous revision, perhaps under another key; or NULL. */
static const struct catalog_table *
find_former(const struct catalog *before, const Synod__Definition__Table *t)
{
	const struct catalog_table *was = catalog_current(before, t->id);

	if (was || t->n_predecessor_ids == 0)
		return was;
	return catalog_current(before,
			       t->predecessor_ids[t->n_predecessor_ids - 1]);
}

void ledger_backfill_follow(const struct ledger_world *w,
			    const struct catalog *before)
{
	const struct catalog_table *t;
	struct arena arena;

	if (w->level < LEVEL_COMPLETE_LOG)
		return;
	arena_init(&arena, 4096);
	for (size_t i = 0; (t = catalog_at(w->catalog, i)); i++) {
		struct planner p = {.w = w,
				    .was = find_former(before, t->table),
				    .t = t,
				    .arena = &arena};

		if (t->is_current && p.was && !keyless_is(t->table))
			plan_table(&p);
		arena_clear(&arena);
	}
	arena_free(&arena);
	for (uint32_t id = 0; (id = backfill_next_table(w->kv, id));) {
		if (catalog_current(w->catalog, id))
			continue;
		delete_rows(w->kv, KEY_BACKFILL_CELLS, id);
		delete_rows(w->kv, KEY_BACKFILL, id);
		delete_rows(w->kv, KEY_REREAD, id);
		backfill_save(w->kv, id, &(struct column_backfill){0});
	}
}

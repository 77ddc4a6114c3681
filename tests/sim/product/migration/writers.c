/* The applications. Every value that they write is a new number, and they enter
 * every write in their own record. */
#include "tests/sim/product/migration/migration.h"

enum { WRITES_USUAL = 3, WRITES_LARGE = 12, COUNTER_FIRST = 100 };

static bool may_write(const struct site *s, uint32_t table, uint32_t key)
{
	const struct migration *m = s->w->migration;
	const struct expected_table *x = &m->expected[table];
	const struct site_row *row = &s->tables[table].rows[key];
	const enum row_class kind = migration_row_class(m, key);

	if (kind == ROW_CONTESTED || !x->last_site[key])
		return true;
	if (kind == ROW_SHARED)
		return site_key(row);
	return row->cells[COLUMN_VERSION] ==
		       x->rows[key].cells[COLUMN_VERSION] &&
	       (site_key(row) || x->last_site[key] == s->id);
}

static void change_cells(struct world *w, struct site_write *write)
{
	struct migration *m = w->migration;
	uint32_t *cells = write->after.cells;
	const bool is_serial =
		migration_row_class(m, cells[COLUMN_KEY]) == ROW_SERIAL;

	if (is_serial)
		cells[COLUMN_VERSION] = ++m->last_value;
	if (world_chance(w, 0.5))
		cells[COLUMN_COUNTER] += (uint32_t)rng_range(&w->rng, 1, 9);
	for (uint32_t c = COLUMN_FIRST_PLAIN; c < SITE_COLUMNS; c++)
		if (write->layout->columns[c].id && world_chance(w, 0.35))
			cells[c] = is_serial && world_chance(w, 0.1)
					   ? 0
					   : ++m->last_value;
}

/* A free key of the same class, or the same key. */
static uint32_t choose_new_key(const struct site *s, uint32_t table,
			       uint32_t key)
{
	const struct migration *m = s->w->migration;
	const enum row_class kind = migration_row_class(m, key);
	const uint32_t to = (uint32_t)rng_range(&s->w->rng, 1, SITE_KEYS);

	if (!migration_has(m, WITH_KEYS) || kind == ROW_SHARED ||
	    kind != migration_row_class(m, to) || !may_write(s, table, to) ||
	    site_key(&s->tables[table].rows[to]))
		return key;
	s->w->counts.key_changes++;
	return to;
}

/* A target also rejects a partial key change if it has missed the row. */
static bool may_be_partial(const struct migration *m, bool is_key_changed)
{
	if (is_key_changed &&
	    (migration_has(m, WITH_LETTERS) || migration_has(m, WITH_GAPS)) &&
	    !migration_has(m, WITH_PARKED_MOVES))
		return false;
	return migration_has(m, WITH_PARTIAL);
}

static struct site_write choose_write(struct site *s, uint32_t table,
				      uint32_t key)
{
	struct world *w = s->w;
	const struct migration *m = w->migration;
	struct site_write write = {.table = table,
				   .layout = s->tables[table].layout,
				   .before = s->tables[table].rows[key]};
	const bool may_delete =
		m->deletes_win || migration_row_class(m, key) != ROW_SHARED;

	if (!site_key(&write.before)) {
		write.after = site_new_row(write.layout, key);
		write.after.cells[COLUMN_COUNTER] = COUNTER_FIRST;
	} else if (may_delete && world_chance(w, 0.15)) {
		return write;
	} else {
		write.after = write.before;
		write.after.cells[COLUMN_KEY] = choose_new_key(s, table, key);
		write.is_partial =
			may_be_partial(m, site_key(&write.after) != key) &&
			world_chance(w, 0.5);
		w->counts.partial_updates += write.is_partial;
	}
	write.after.writer = s->n + 1;
	change_cells(w, &write);
	return write;
}

static void record_write(const struct site *s, const struct site_write *write)
{
	struct expected_table *x = &s->w->migration->expected[write->table];
	const uint32_t from = site_key(&write->before);
	const uint32_t to = site_key(&write->after);
	const uint32_t *was = write->before.cells, *now = write->after.cells;
	struct site_row row =
		from ? x->rows[from] : site_new_row(&x->layout, to);
	struct site_row authors = x->authors[from];

	for (uint32_t c = COLUMN_FIRST_PLAIN; c < SITE_COLUMNS; c++) {
		if (now[c] == was[c] || now[c] == 0 ||
		    now[c] >= MIGRATION_VALUES)
			continue;
		if (was[c] < MIGRATION_VALUES)
			x->standing[was[c]].key = 0;
		x->standing[now[c]].key = (uint8_t)to;
		x->standing[now[c]].column = (uint8_t)c;
	}
	x->last_site[from] = x->last_site[to] = s->id;
	x->rows[from] = (struct site_row){0};
	/* An update loses to a concurrent delete. */
	if (!to || !site_key(&row))
		return;
	for (uint32_t c = 0; c < SITE_COLUMNS; c++) {
		if (c == COLUMN_COUNTER)
			row.cells[c] += now[c] - was[c];
		else if (from ? now[c] != was[c] : write->layout->columns[c].id)
			row.cells[c] = now[c];
		if (from ? now[c] != was[c] : write->layout->columns[c].id)
			authors.cells[c] = s->id;
	}
	x->authors[to] = authors;
	x->rows[to] = row;
}

static struct site_write write_row(struct site *s, uint32_t table, uint32_t key)
{
	const struct site_write write = choose_write(s, table, key);
	const uint32_t to = site_key(&write.after);

	s->tables[table].rows[key] = (struct site_row){0};
	s->tables[table].rows[to] = write.after;
	record_write(s, &write);
	if (to != key)
		site_trace_row(s, to ? "USER moves" : "USER deletes", table,
			       &write.before);
	if (to)
		site_trace_row(s,
			       site_key(&write.before) ? "USER updates"
						       : "USER inserts",
			       table, &write.after);
	return write;
}

void writers_fill(struct world *w)
{
	for (uint32_t t = 0; t < SITE_TABLES; t++)
		for (uint32_t key = 1; key <= SITE_KEYS; key++)
			if (world_chance(w, 0.6))
				write_row(&w->migration->sites[1], t, key);
}

void writers_write(struct world *w)
{
	struct migration *m = w->migration;
	struct site *s =
		&m->sites[m->is_two_way ? rng_range(&w->rng, 1, m->n_sites)
					: 1];
	const bool is_large =
		migration_has(m, WITH_SEGMENTS) && world_chance(w, 0.15);
	const size_t n =
		1 + rng_below(&w->rng, is_large ? WRITES_LARGE : WRITES_USUAL);
	struct site_transaction t = {
		.writes = arena_alloc(&w->arena, n * sizeof *t.writes),
		.segment = is_large ? 1 + rng_below(&w->rng, WRITES_USUAL) : 0};

	for (size_t i = 0; i < n; i++) {
		const uint32_t table =
			(uint32_t)rng_below(&w->rng, SITE_TABLES);
		/* The first keys are written most, so that writes collide. */
		const uint32_t key = (uint32_t)rng_range(
			&w->rng, 1, world_chance(w, 0.4) ? ROW__N : SITE_KEYS);

		if (may_write(s, table, key))
			t.writes[t.n++] = write_row(s, table, key);
	}
	if (t.n)
		site_commit(s, t);
}

/* Each table has one list of ALTERs, which every site runs at its own pace. */
#include <stdio.h>
#include <string.h>

#include "proto/definition.pb-c.h"
#include "tests/sim/product/migration/migration.h"

static const struct site_layout first_layout = {.columns = {{1, "id", 0},
							    {2, "version", 0},
							    {3, "counter", 0},
							    {4, "a", 0},
							    {5, "b", 0},
							    {6, "c", 0}}};

/* A table as the steps that are planned so far leave it. */
struct planning {
	struct world *w;
	uint32_t table, n_columns;
	struct site_layout layout;
};

static void add_step(struct planning *p, enum ingredient kind, uint32_t column,
		     struct site_column to)
{
	struct migration *m = p->w->migration;

	if (m->n_steps[p->table] == MIGRATION_STEPS)
		return;
	m->steps[p->table][m->n_steps[p->table]++] = (struct migration_step){
		.kind = kind, .column = column, .to = to};
	p->layout.columns[column] = to;
}

static void plan_addition(struct planning *p, enum ingredient kind,
			  struct site_column to)
{
	const uint32_t column = p->n_columns++;

	to.preset = world_chance(p->w, 0.5) ? MIGRATION_VALUES + column : 0;
	/* The default tells mirror_addition which column of that name is meant.
	 */
	if (migration_has(p->w->migration, WITH_MIRROR) && kind == WITH_READD &&
	    column > MIGRATION_FIRST_COLUMNS)
		to.preset = MIGRATION_VALUES + column;
	p->w->migration->expected[p->table].layout.columns[column] = to;
	add_step(p, kind, column, to);
}

static void plan_step(struct planning *p, unsigned number)
{
	struct world *w = p->w;
	const enum ingredient kind =
		(enum ingredient)rng_range(&w->rng, WITH_ADD, WITH_READD);
	const uint32_t column = (uint32_t)rng_range(
		&w->rng,
		kind == WITH_RENAME ? COLUMN_COUNTER : COLUMN_FIRST_PLAIN,
		p->n_columns - 1);
	struct site_column to = p->layout.columns[column];

	if (!migration_has(w->migration, kind) || !to.name[0])
		return;
	/* Applications do not alter a column that Synod may still be adding. */
	if (migration_has(w->migration, WITH_EVOLVE) &&
	    !migration_has(w->migration, WITH_MIRROR) && kind != WITH_ADD &&
	    (kind == WITH_READD || column >= MIGRATION_FIRST_COLUMNS))
		return;
	if (kind == WITH_DROP || kind == WITH_READD)
		add_step(p, WITH_DROP, column, (struct site_column){0});
	else
		snprintf(to.name, sizeof to.name, "n%u", number);
	if (kind == WITH_RENAME)
		add_step(p, kind, column, to);
	else if (kind != WITH_DROP)
		plan_addition(p, kind, to);
}

void schema_plan(struct world *w)
{
	for (uint32_t t = 0; t < SITE_TABLES; t++) {
		struct planning p = {w, t, MIGRATION_FIRST_COLUMNS,
				     first_layout};

		for (uint32_t id = 1; id <= MIGRATION_BROKER; id++)
			w->migration->sites[id].tables[t].layout =
				&first_layout;
		for (unsigned i = 0; i < MIGRATION_STEPS; i++)
			plan_step(&p, i);
	}
}

/* With WITH_OVERLAP, a site need not wait for the others, and may run steps
 * that concern different columns in any order. A name is only used again once
 * all sites have dropped it, since Synod otherwise takes that for the repair of
 * a mistake. */
static bool may_run(const struct migration *m, uint32_t site_id, uint32_t table,
		    size_t n)
{
	const struct migration_step *steps = m->steps[table];
	const bool overlaps =
		migration_has(m, WITH_OVERLAP) && steps[n].kind != WITH_READD;

	if (n >= m->n_steps[table] || steps[n].is_done[site_id])
		return false;
	if (migration_has(m, WITH_MIRROR))
		return site_id == 1 && (n == 0 || steps[n - 1].is_done[1]);
	for (size_t i = 0; i < n; i++) {
		if (!steps[i].is_done[site_id] &&
		    steps[i].column == steps[n].column)
			return false;
		for (uint32_t id = 1; id <= m->n_sites && !overlaps; id++)
			if (!steps[i].is_done[id])
				return false;
	}
	return true;
}

static bool is_first_run(const struct migration_step *step)
{
	return !memchr(step->is_done, true, sizeof step->is_done);
}

/* Has Synod learned of all ALTERs of this bidirectional table? */
static bool is_followed(const struct world *w, uint32_t table)
{
	const struct migration *m = w->migration;
	const struct catalog *catalog = world_leader(w)->control.catalog;
	const struct catalog_table *t =
		catalog ? catalog_table(catalog, table + 1) : NULL;

	for (uint32_t id = 1; id <= m->n_sites; id++)
		if (!t || catalog_side(t, id)->shape_digest !=
				  m->sites[id].tables[table].layout->version)
			return false;
	return true;
}

bool schema_advance(struct world *w)
{
	struct migration *m = w->migration;
	struct choice {
		uint32_t site_id, table, step;
	} choices[WORLD_DBS * SITE_TABLES * MIGRATION_STEPS];
	size_t n = 0;

	for (uint32_t id = 1; id <= m->n_sites; id++)
		for (uint32_t t = 0; t < SITE_TABLES; t++)
			for (uint32_t i = 0; i < MIGRATION_STEPS; i++)
				if (may_run(m, id, t, i))
					choices[n++] =
						(struct choice){id, t, i};
	if (n == 0)
		return false;
	const struct choice c = choices[rng_below(&w->rng, n)];
	struct migration_step *step = &m->steps[c.table][c.step];

	if (step->kind == WITH_READD && m->is_two_way && is_first_run(step) &&
	    !is_followed(w, c.table))
		m->expected[c.table].restored_from[step->column] =
			step[-1].column;
	step->is_done[c.site_id] = true;
	site_alter(&m->sites[c.site_id], c.table, step->column, step->to);
	w->counts.columns_added += step->kind == WITH_ADD;
	w->counts.columns_dropped += step->kind == WITH_DROP;
	w->counts.columns_renamed += step->kind == WITH_RENAME;
	w->counts.columns_readded += step->kind == WITH_READD;
	return true;
}

static bool has_had_column(const struct site_layout *layout, uint32_t column)
{
	while (layout && !layout->columns[column].id)
		layout = layout->previous;
	return layout;
}

/* The column may have any name that the first site has given it. */
static bool mirror_addition(struct site *s, uint32_t table,
			    struct site_column to)
{
	const struct migration *m = s->w->migration;
	const struct site_layout *layout = s->tables[table].layout;

	if (site_find_column(layout, to.name) != SITE_COLUMNS)
		return true;
	for (size_t i = 0; i < m->n_steps[table]; i++) {
		const struct migration_step *step = &m->steps[table][i];

		if (!step->is_done[1] || step->to.preset != to.preset ||
		    strcmp(step->to.name, to.name) != 0 ||
		    has_had_column(layout, step->column))
			continue;
		site_alter(s, table, step->column, to);
		s->w->counts.columns_evolved++;
		return true;
	}
	return false;
}

bool schema_is_mirrored(const struct migration *m)
{
	for (uint32_t id = 2; id <= m->n_sites; id++)
		for (uint32_t t = 0; t < SITE_TABLES; t++)
			for (uint32_t c = 0; c < SITE_COLUMNS; c++)
				if (strcmp(m->sites[id]
						   .tables[t]
						   .layout->columns[c]
						   .name,
					   m->sites[1]
						   .tables[t]
						   .layout->columns[c]
						   .name) != 0)
					return false;
	return true;
}

bool schema_evolve(struct site *s, uint32_t table, struct site_column to)
{
	struct migration *m = s->w->migration;

	if (migration_has(m, WITH_MIRROR))
		return mirror_addition(s, table, to);
	for (size_t i = 0; i < m->n_steps[table]; i++) {
		struct migration_step *step = &m->steps[table][i];

		if (step->kind != WITH_ADD ||
		    strcmp(step->to.name, to.name) != 0)
			continue;
		if (!step->is_done[s->id])
			site_alter(s, table, step->column, to);
		step->is_done[s->id] = true;
		s->w->counts.columns_evolved++;
		return true;
	}
	return false;
}

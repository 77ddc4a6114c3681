/*
 * Matches the columns of a side's catalog with the table's fields. A one-way
 * target's ALTER has no position in the stream, so a reused name may mean
 * either the old or the new column there. Unless column IDs settle that, the
 * name is assumed to mean the same as on the source.
 */
#include <string.h>

#include "base/check.h"
#include "connectors/common/table/reshape.h"
#include "node/evolution/columns/columns.h"
#include "proto/lookup.h"
#include "proto/resend.h"

enum { NUMBER_MASK = (1 << COLUMN_NUMBER_BITS) - 1 };

struct column_matching {
	struct reshaping *r;
	Synod__Definition__Side *side;
	const struct connector_schema *schema;
	struct reshaping_match *fields;
};

/* A source's IDs date from the table's join, and are not kept up to date. */
static uint32_t recorded_id(const Synod__Definition__Side *s, size_t field)
{
	return !s->is_source && field < s->n_column_ids ? s->column_ids[field]
							: 0;
}

/* -- the source's names ---------------------------------------------------- */
/* Returns the first source that has the field, or NULL. */
static const Synod__Definition__Side *
find_source(const Synod__Definition__Table *t, size_t field)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if (t->sides[i]->is_source && t->sides[i]->columns[field][0])
			return t->sides[i];
	return NULL;
}

static bool is_former_taken(const Synod__Definition__Side *s, size_t field)
{
	const Synod__Definition__Column *record = lookup_altered(s, field);

	for (size_t i = 0; record && i < record->n_formers; i++)
		if (lookup_is_synced(s, record->formers[i]) ||
		    lookup_is_ignored(s, record->formers[i]))
			return true;
	/* A definition file that uses the new name frees a taken one. */
	return record && !record->n_formers &&
	       record->pending == COLUMN_PENDING(RENAME);
}

bool reshaping_is_reused(const Synod__Definition__Table *t,
			 const Synod__Definition__Side *target, size_t field)
{
	const Synod__Definition__Side *s = find_source(t, field);
	const Synod__Definition__Column *record = lookup_altered(s, field);
	const Synod__Definition__Column *own = lookup_altered(target, field);

	if (!record || target->is_source || target->keeps_no_rows)
		return false;
	/* The source has dropped the column and added it again. */
	if (record->type && record->backfill > (own && own->type ? 1U : 0U))
		return true;
	for (size_t i = 0; i < s->n_altered; i++)
		if (reshape_was_called(s->altered[i], record->name))
			return true;
	for (size_t i = 0; record->n_formers && i < t->n_fields; i++)
		if (i != field && strcmp(t->fields[i]->name, record->name) == 0)
			return true;
	return is_former_taken(s, field);
}

/* -- matching -------------------------------------------------------------- */
/* Returns the field that is matched with the column, or SIZE_MAX. */
static size_t find_holder(const struct column_matching *m,
			  const struct connector_column *c)
{
	for (size_t i = 0; c && i < m->side->n_columns; i++)
		if (m->fields[i].column == c)
			return i;
	return SIZE_MAX;
}

static void match_by_id(struct column_matching *m, size_t field)
{
	const uint32_t id = recorded_id(m->side, field);

	for (size_t i = 0; id && i < m->schema->n; i++) {
		const struct connector_column *c = &m->schema->columns[i];
		const uint32_t now = altered_column_id(m->schema, c);

		if (!c->id ||
		    now >> COLUMN_NUMBER_BITS != id >> COLUMN_NUMBER_BITS)
			continue;
		m->fields[field].has_id = true;
		if (now == id)
			m->fields[field].column = c;
	}
}

static void match_by_name(struct column_matching *m, size_t field)
{
	const struct connector_column *c =
		resolve_find_column(m->schema, m->side->columns[field]);

	if (c && !m->fields[field].column && find_holder(m, c) == SIZE_MAX)
		m->fields[field] = (struct reshaping_match){.column = c};
}

static bool had_name(const struct column_matching *m,
		     const Synod__Definition__Column *record, const char *name)
{
	for (size_t i = 0; record && i < record->n_formers; i++)
		if (reshaping_is_same_name(m->r, record->formers[i], name))
			return true;
	return false;
}

/* The target's column with the name that the field has on its source. */
static const struct connector_column *
find_namesake(const struct column_matching *m,
	      const Synod__Definition__Side *source, size_t field)
{
	const char *name = source->columns[field];
	const struct connector_column *c = resolve_find_column(m->schema, name);

	for (size_t i = 0; !c && i < m->schema->n; i++)
		if (reshaping_is_same_name(m->r, m->schema->columns[i].name,
					   name))
			c = &m->schema->columns[i];
	return c && !c->is_generated ? c : NULL;
}

/* The column to which the source's names move the field, or NULL. Names that
 * differ because the definition pairs them move nothing. */
static const struct connector_column *find_move(const struct column_matching *m,
						size_t field)
{
	const Synod__Definition__Side *source = find_source(m->r->t, field);
	const struct connector_column *c =
		source ? find_namesake(m, source, field) : NULL;
	const char *own = m->side->columns[field];

	if (!c || c == m->fields[field].column)
		return NULL;
	const Synod__Definition__Column *record = lookup_altered(source, field);
	const Synod__Definition__Column *added =
		reshape_find_ignored(m->side, c->name);

	if (!own[0])
		return record && record->n_formers ? c : NULL;
	if (reshaping_is_same_name(m->r, own, c->name) ||
	    had_name(m, lookup_altered(m->side, field), c->name))
		return c;
	if (record && is_former_taken(source, field))
		return !record->n_formers || had_name(m, record, own) ? c
								      : NULL;
	/* The target may always have had a column of that name for itself. */
	if (lookup_is_ignored(m->side, c->name) && !(added && added->type))
		return NULL;
	return had_name(m, record, own) ? c : NULL;
}

/* Whether another field keeps the column to which this one would move. */
static bool is_blocked(const struct column_matching *m,
		       const struct connector_column **moves, size_t field)
{
	const struct reshaping_match *own = &m->fields[field];
	const size_t holder = find_holder(m, moves[field]);

	if (holder == SIZE_MAX)
		return false;
	if (own->column && own->has_id)
		return true;
	if (find_source(m->r->t, holder))
		return !moves[holder];
	return own->column &&
	       !is_former_taken(find_source(m->r->t, field), field);
}

static void match_by_source(struct column_matching *m)
{
	const size_t n = m->side->n_columns;
	const struct connector_column **moves =
		arena_zero(m->r->arena, n, sizeof(void *));

	for (size_t i = 0; i < n; i++)
		moves[i] = find_move(m, i);
	for (bool is_changed = true; is_changed;) {
		is_changed = false;
		for (size_t i = 0; i < n; i++)
			if (is_blocked(m, moves, i)) {
				moves[i] = NULL;
				is_changed = true;
			}
	}
	for (size_t i = 0; i < n; i++) {
		const size_t holder = find_holder(m, moves[i]);

		if (holder != SIZE_MAX)
			m->fields[holder].column = NULL;
		/* A field that the target lacks is paired later. */
		if (moves[i] && m->side->columns[i][0])
			m->fields[i] =
				(struct reshaping_match){.column = moves[i]};
	}
}

/* -- values that may be in the wrong column -------------------------------- */
static bool is_doubtful(const struct column_matching *m, size_t field)
{
	const struct connector_column *c = m->fields[field].column;
	const struct connector_column *written =
		resolve_find_column(m->schema, m->side->columns[field]);
	const uint32_t id = recorded_id(m->side, field);

	if (c != written)
		return written || !m->fields[field].has_id;
	if (reshaping_is_reused(m->r->t, m->side, field))
		return id != altered_column_id(m->schema, c);
	return id && c->id && c->id != (id & NUMBER_MASK);
}

void reshaping_doubt_values(struct reshaping *r, Synod__Definition__Side *side,
			    size_t field)
{
	if (r->t->fields[field]->is_key) {
		if (reshaping_is_reused(r->t, side, field))
			resend_request_comparison(side, r->v->env->level);
		return;
	}
	Synod__Definition__Column *record =
		reshape_record(side, field, r->arena);

	record->backfill++;
	record->has_uncaptured = true;
	record->initial.len = 0;
}

struct reshaping_match *reshaping_match(struct reshaping *r, size_t side)
{
	/* Without a catalog, every column would seem to be dropped. */
	CHECK(!r->v->sides[side].is_down);
	const size_t n = r->t->n_fields;
	struct column_matching m = {r, r->t->sides[side],
				    &r->v->sides[side].schema,
				    arena_zero(r->arena, n, sizeof *m.fields)};

	for (size_t i = 0; i < n; i++)
		match_by_id(&m, i);
	for (size_t i = 0; i < n; i++)
		match_by_name(&m, i);
	if (!m.side->is_source)
		match_by_source(&m);
	for (size_t i = 0; i < n; i++)
		if (m.fields[i].column && is_doubtful(&m, i))
			reshaping_doubt_values(r, m.side, i);
	return m.fields;
}

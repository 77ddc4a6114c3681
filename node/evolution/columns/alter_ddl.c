/* Synod repeats the renames, drops and type changes of the migrated side's
 * columns on the sides that follow it. The definition says which column is
 * which, and a side's catalog what is still to do there, so any step can be
 * repeated.
 *
 * A bidirectional side reports these statements in its own stream, like any
 * migration. Nothing more is done there until it has. A one-way target has no
 * stream, so its part of the definition is edited here. */
#include <string.h>
#include <strings.h>

#include "cluster/core/delivery/write_gate.h"
#include "connectors/common/schema/writer.h"
#include "connectors/common/schema/writer_column.h"
#include "connectors/common/table/reshape.h"
#include "connectors/interface/connector.h"
#include "node/evolution/columns/columns.h"
#include "proto/capture_mask.h"
#include "proto/level.h"
#include "proto/lookup.h"

/* A column gets this name for a moment, to break a cycle of renames. */
static const char temporary_name[] = WRITER_TEMPORARY_NAME;

struct side_migration {
	struct reshaping *r;
	size_t at;
	const struct evolve_side *seen;
	Synod__Definition__Side *side;
	size_t origin_at; /* SIZE_MAX: the side follows none */
	struct ddl_writer writer;
	/* These are its column names after the statements so far. */
	struct name_list names;
	bool may_drop;
	bool is_busy;
};

/* -- what there is to do --------------------------------------------------- */
static bool is_dropped_on(const Synod__Definition__Side *s, size_t field)
{
	const Synod__Definition__Column *record = lookup_altered(s, field);

	return s->is_source && record && record->state == COLUMN_STATE(DROPPED);
}

static bool needs_rename(const Synod__Definition__Side *origin,
			 const Synod__Definition__Side *s, size_t field)
{
	const Synod__Definition__Column *record = lookup_altered(origin, field);
	const char *name = s->columns[field];

	return record && name[0] && origin->columns[field][0] &&
	       strcmp(name, origin->columns[field]) != 0 &&
	       (reshape_was_called(record, name) ||
		strcmp(name, temporary_name) == 0);
}

bool reshaping_is_leftover(const Synod__Definition__Column *record)
{
	return record && !record->field &&
	       record->state == COLUMN_STATE(DROPPED);
}

bool reshaping_has_migration(const Synod__Definition__Sync *sync,
			     const Synod__Definition__Table *t)
{
	const Synod__Definition__Side *origin =
		lookup_side(t, mirror_origin_id(sync));

	for (size_t i = 0; origin && i < t->n_sides; i++)
		for (size_t j = 0; j < t->sides[i]->n_altered; j++)
			if (reshaping_is_leftover(t->sides[i]->altered[j]) &&
			    (sync->allows_drops ||
			     !t->sides[i]->altered[j]->pending))
				return true;
	for (size_t i = 0; origin && i < origin->n_altered; i++) {
		const Synod__Definition__Column *c = origin->altered[i];

		if (c->pending == COLUMN_PENDING(RETYPE) ||
		    (c->pending == COLUMN_PENDING(DROP) &&
		     (sync->allows_drops || !sync->mirrored_id)))
			return true;
		for (size_t j = 0; c->field && j < t->n_sides; j++)
			if (needs_rename(origin, t->sides[j], c->field - 1))
				return true;
	}
	return false;
}

static bool has_open_question(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		for (size_t j = 0;
		     t->sides[i]->is_source && j < t->sides[i]->n_altered; j++)
			if (t->sides[i]->altered[j]->pending ==
			    COLUMN_PENDING(ADD_OR_RENAME))
				return true;
	return false;
}

static bool is_expected(const Synod__Definition__Side *s, size_t field)
{
	const Synod__Definition__Column *record = lookup_altered(s, field);

	return record && record->state == COLUMN_STATE(EXPECTED);
}

/* Was its catalog read, and does that have the definition's columns? */
static bool is_alterable(const struct reshaping *r, size_t at)
{
	const struct evolve_side *s = &r->v->sides[at];

	if (s->is_down || r->is_derived[at] || !s->connector->alter.read ||
	    !s->was->is_target || s->was->connection_id == r->v->ask->shape_at)
		return false;
	for (size_t i = 0; i < s->was->n_columns; i++)
		if (s->was->columns[i][0] && !is_expected(s->was, i) &&
		    !evolve_column(s, i))
			return false;
	return true;
}

/* -- statements ------------------------------------------------------------ */
static int note_result(struct side_migration *m, int rc, const struct err *e)
{
	m->is_busy |= rc == ERR_BUSY || rc == ERR_NETWORK || rc == ERR_TIMEOUT;
	evolve_note_failure(m->r->v, rc);
	if (rc)
		m->r->refusal = *e;
	return rc;
}

static int run_change(struct side_migration *m, struct ddl_change change)
{
	struct err e = {0};

	return m->is_busy ? ERR_BUSY
			  : note_result(m,
					evolve_run_change(m->r->v, m->at,
							  change, &e),
					&e);
}

static struct schema_object column_object(const struct side_migration *m,
					  const char *name)
{
	return (struct schema_object){
		.kind = OBJECT_COLUMN, .table = m->side->table, .name = name};
}

static size_t find_name(const struct side_migration *m, const char *name)
{
	for (size_t i = 0; i < m->names.n; i++)
		if ((m->writer.dialect == NATIVE_POSTGRES
			     ? strcmp
			     : strcasecmp)(m->names.names[i], name) == 0)
			return i;
	return SIZE_MAX;
}

static bool edits_definition(const struct side_migration *m)
{
	return !m->side->is_source && !m->r->v->ask->is_look;
}

static int rename_column(struct side_migration *m, size_t field,
			 const char *name)
{
	const struct schema_object from = column_object(
					   m, m->side->columns[field]),
				   to = column_object(m, name);
	const size_t place = find_name(m, from.name);
	const int rc =
		place == SIZE_MAX
			? ERR_NOTFOUND
			: run_change(m, writer_alter(&m->writer, &from, &to));

	if (rc)
		return rc;
	m->names.names[place] = name;
	if (!edits_definition(m))
		return 0;
	reshape_rename(m->side, field, name, m->r->arena);
	/*
	 * Until the new revision is active, the old name's values go to
	 * whichever column has that name, so request them again.
	 */
	if (resolve_find_column(&m->seen->schema, name))
		reshaping_doubt_values(m->r, m->side, field);
	return 0;
}

/* Returns a name such as "price_dropped", with a number if that is taken. */
static const char *choose_spare_name(const struct side_migration *m,
				     const char *name, const char *suffix)
{
	enum { STEM_BYTES_MAX = 48 };
	const char *stem = strlen(name) <= STEM_BYTES_MAX ? name : "column";
	const char *spare = schema_text(m->r->arena, "%s_%s", stem, suffix);

	for (unsigned i = 2; find_name(m, spare) != SIZE_MAX; i++)
		spare = schema_text(m->r->arena, "%s_%s%u", stem, suffix, i);
	return spare;
}

static int make_nullable(struct side_migration *m,
			 const struct connector_column *c)
{
	const char *table = m->side->table;
	struct schema_model model = {.arena = m->r->arena};
	struct schema_object constraint = column_object(m, c->name);
	struct err e = {0};

	if (c->is_nullable || (c->preset && m->writer.dialect == NATIVE_SQLITE))
		return 0;
	if (m->writer.dialect == NATIVE_MARIADB) {
		if (note_result(m,
				m->seen->connector->alter.read(
					&m->seen->target,
					&(struct schema_query){
						.tables = {&table, 1}},
					&model, &e),
				&e))
			return e.code;
		m->writer.table = schema_span(&model, table);
	}
	constraint.kind = OBJECT_NOT_NULL;
	return run_change(m, writer_drop(&m->writer, &constraint));
}

/* -- dropped columns ------------------------------------------------------- */
/* Has the origin given the name to another column? */
static bool is_name_wanted(const struct side_migration *m, const char *name)
{
	const Synod__Definition__Side *origin =
		m->origin_at == SIZE_MAX ? NULL : m->r->t->sides[m->origin_at];

	return origin && (lookup_is_synced(origin, name) ||
			  lookup_is_ignored(origin, name));
}

bool reshaping_retire_to_leftovers(struct reshaping *r, size_t field)
{
	const char **names = arena_zero(r->arena, r->t->n_sides, sizeof *names);

	for (size_t i = 0; i < r->t->n_sides; i++) {
		const Synod__Definition__Side *s = r->t->sides[i];

		if (s->n_constants || reshape_is_needed(r->t, s, field))
			return false;
		if (s->columns[field][0] && !is_expected(s, field) &&
		    r->v->sides[i].connector->alter.read)
			names[i] = s->columns[field];
	}
	reshape_retire(r->t, field, r->arena);
	for (size_t i = 0; i < r->t->n_sides; i++)
		if (names[i])
			reshape_record_ignored(r->t->sides[i], names[i],
					       r->arena)
				->state = COLUMN_STATE(DROPPED);
	return true;
}

/* The origin has added a column under a dropped one's name. That gets a field
 * of its own at once. */
static void retire_replaced(struct reshaping *r, size_t origin_at, size_t field)
{
	const Synod__Definition__Side *origin = r->t->sides[origin_at];

	if (is_dropped_on(origin, field) &&
	    reshape_find_ignored(origin, lookup_altered(origin, field)->name))
		(void)reshaping_retire_to_leftovers(r, field);
}

static void remove_leftover(struct side_migration *m,
			    Synod__Definition__Column *record)
{
	const struct connector_column *c =
		resolve_find_column(&m->seen->schema, record->name);
	const struct schema_object column = column_object(m, record->name);
	const struct schema_object spare =
		column_object(m, choose_spare_name(m, record->name, "dropped"));

	if (!c || (!m->may_drop && make_nullable(m, c)))
		return;
	if (m->may_drop)
		(void)run_change(m, writer_drop(&m->writer, &column));
	else if (is_name_wanted(m, c->name))
		(void)run_change(m, writer_alter(&m->writer, &column, &spare));
	else if (m->r->v->sync->mirrored_id &&
		 m->r->v->env->level >= LEVEL_DEPLOYS)
		record->pending = COLUMN_PENDING(DROP);
	else
		record->state = COLUMN_STATE(PRESENT);
}

/*
 * Repeats a drop on this side or, if it may not, makes the column nullable.
 * Returns false if the side may still require the column.
 */
static bool follow_drop(struct side_migration *m, size_t field,
			bool *is_set_aside)
{
	const struct connector_column *c = evolve_column(m->seen, field);

	if (!c || c->is_key || reshape_is_needed(m->r->t, m->side, field))
		return !c;
	/* It was added, but the answer was lost. */
	const bool was_expected = is_expected(m->side, field);

	if (was_expected)
		lookup_altered(m->side, field)->state = COLUMN_STATE(PRESENT);
	const struct schema_object column = column_object(m, c->name);

	/*
	 * Wait until the origin's drop is in the active definition. A
	 * bidirectional side could otherwise report its drop first, and would
	 * get the column back. Another node would add an expected column again.
	 */
	const bool is_committed =
		m->may_drop &&
		is_dropped_on(m->r->v->was->sides[m->origin_at], field);
	const bool must_wait =
		m->side->is_source ||
		(was_expected && m->r->v->ask->goal != EVOLVE_APPROVE);

	if (m->may_drop && (is_committed || !must_wait) &&
	    run_change(m, writer_drop(&m->writer, &column)) == 0) {
		m->names.names[c - m->seen->schema.columns] = "";
		if (edits_definition(m))
			reshape_drop(m->side, field, m->r->arena);
		*is_set_aside |= is_name_wanted(m, c->name);
		return true;
	}
	if (make_nullable(m, c))
		return false;
	if (m->may_drop || !is_name_wanted(m, c->name))
		return !m->may_drop;
	*is_set_aside = true;
	return rename_column(m, field,
			     choose_spare_name(m, c->name, "dropped")) == 0;
}

/* -- renamed columns ------------------------------------------------------- */
/* Does the column that has the wanted name wait for a rename too? */
static bool is_in_cycle(const struct side_migration *m,
			const Synod__Definition__Side *origin, size_t field)
{
	for (size_t at = field, step = 0; step < origin->n_columns; step++) {
		size_t holder = 0;

		while (holder < origin->n_columns &&
		       strcmp(m->side->columns[holder], origin->columns[at]) !=
			       0)
			holder++;
		if (holder == origin->n_columns ||
		    !needs_rename(origin, m->side, holder))
			return false;
		if (holder == field)
			return true;
		at = holder;
	}
	return false;
}

/*
 * Repeats the origin's renames. The temporary name is used for only one cycle
 * at a time, so the catalog shows how far an interrupted cycle has come.
 */
static void follow_renames(struct side_migration *m)
{
	const Synod__Definition__Side *origin = m->r->t->sides[m->origin_at];
	bool *is_tried =
		arena_zero(m->r->arena, origin->n_columns, sizeof(bool));

	for (size_t i = 0; i < origin->n_columns; i++) {
		if (is_tried[i] || !needs_rename(origin, m->side, i) ||
		    is_expected(m->side, i))
			continue;
		const size_t holder = find_name(m, origin->columns[i]);
		const bool is_free =
			holder == SIZE_MAX ||
			holder == find_name(m, m->side->columns[i]);

		if (!is_free && (find_name(m, temporary_name) != SIZE_MAX ||
				 !is_in_cycle(m, origin, i)))
			continue;
		is_tried[i] = true;
		if (rename_column(m, i,
				  is_free ? origin->columns[i]
					  : temporary_name) == 0)
			i = SIZE_MAX; /* it may have freed a name, so begin
					 again */
	}
}

/* -- retyped columns ------------------------------------------------------- */
/*
 * Replaces a column with a new one of the wanted type, which a backfill fills.
 * The old column is dropped if that is allowed, and otherwise renamed. A source
 * always drops it, because its field would follow the rename.
 */
static int replace_column(struct side_migration *m,
			  const struct connector_column *c, const char *type)
{
	const struct schema_object from = column_object(m, c->name);
	const struct schema_object spare =
		column_object(m, choose_spare_name(m, c->name, "old"));
	const struct ddl_writer *w = &m->writer;
	const struct ddl_change removal =
		m->may_drop || m->side->is_source
			? writer_drop(w, &from)
			: writer_alter(w, &from, &spare);
	const struct connector_alter empty = {
		.table = from.table, .column = c->name, .native = type};
	const char *previous = c == m->seen->schema.columns ? NULL : c[-1].name;
	const int rc = make_nullable(m, c);

	/* In two steps, the field would stay with the old column. */
	return rc ? rc
		  : run_change(m, writer_replace_column(w, removal, &empty,
							previous));
}

/* May the side's column be emptied, and filled from the migrated side? */
static bool may_refill(const struct side_migration *m)
{
	return !m->side->is_source || (m->r->v->sync->mirrored_id &&
				       m->r->v->env->level >= LEVEL_DEPLOYS);
}

static void follow_type(struct side_migration *m, size_t field)
{
	const struct evolve_side *origin = &m->r->v->sides[m->origin_at];
	const Synod__Definition__Column *record =
		lookup_altered(origin->was, field);
	const Synod__Definition__Mapping *mapping =
		reshape_mapping(m->side, field);
	const Synod__Definition__Field *f = m->r->t->fields[field];
	const struct connector_column *c = evolve_column(m->seen, field);
	const bool is_mirror = m->r->v->sync->mirrored_id;

	if (!c || !record || !record->type || !origin->was->columns[field][0] ||
	    f->is_key || (mapping && !mapping->is_cast) ||
	    capture_mask_is_on(origin->was, field) ||
	    reshaping_is_translated(m->r->t, field) ||
	    (m->side->is_source && !mapping))
		return;
	const bool fits = !m->seen->connector->refuses(
		c, (enum value_type)f->type, f->native);
	const struct connector_column wanted = reshape_recorded_column(record);
	struct ddl_change change = {.column = {.table = m->side->table,
					       .column = c->name,
					       .values = ALTER_CAST}};
	struct err e = {0};

	if ((fits &&
	     (c->type == wanted.type ||
	      record->pending != COLUMN_PENDING(RETYPE) ||
	      (origin->connector->kind != m->writer.dialect && !mapping))) ||
	    note_result(m,
			evolve_type_for(m->r->v,
					&(struct evolve_new_column){
						.column = &wanted,
						.from = m->origin_at},
					m->at, &change.column.native, &e),
			&e))
		return;
	int rc = run_change(m, change);

	/* A view that prevents it under `mirror` is dropped shortly. */
	if (!rc || m->is_busy || !may_refill(m) || rc == ERR_PERMISSION ||
	    (fits && !is_mirror) ||
	    (is_mirror && rc == ERR_SCHEMA &&
	     m->writer.dialect == NATIVE_POSTGRES))
		return;
	change.column.values = ALTER_CLEAR;
	if (rc == ERR_DATA && is_mirror &&
	    m->writer.dialect == NATIVE_POSTGRES && !m->r->t->keeps_deleted)
		rc = run_change(m, change);
	else if (!m->side->is_source ||
		 (rc == ERR_DATA && m->writer.dialect == NATIVE_MARIADB))
		rc = replace_column(m, c, change.column.native);
	if (rc == 0)
		m->r->refusal.code = 0;
	/* A source requests its backfill when its stream reports the change. */
	if (rc == 0 && !m->side->is_source)
		reshaping_doubt_values(m->r, m->side, field);
}

/* -- migrating the sides --------------------------------------------------- */
/* For each field that a source has dropped. */
struct drop_state {
	bool is_required;  /* by some side, as far as is known */
	bool is_set_aside; /* some side has freed its name for another column */
};

static bool is_dropped(const struct side_migration *m, size_t field)
{
	for (size_t i = 0; i < m->r->t->n_sides; i++)
		if ((m->origin_at == SIZE_MAX || i == m->origin_at) &&
		    is_dropped_on(m->r->t->sides[i], field))
			return true;
	return false;
}

static void list_names(struct side_migration *m)
{
	m->names = (struct name_list){0};
	for (size_t i = 0; i < m->seen->schema.n; i++)
		name_list_add(&m->names, m->seen->schema.columns[i].name,
			      m->r->arena);
}

static void migrate_side(struct side_migration *m, struct drop_state *drops)
{
	struct reshaping *r = m->r;
	const bool may_alter = is_alterable(r, m->at);
	size_t n_ddl = r->v->out->n_ddl;

	list_names(m);
	if (may_alter)
		reshaping_forget_withdrawn(r, m->at);
	for (size_t i = 0; may_alter && i < m->side->n_altered; i++)
		if (reshaping_is_leftover(m->side->altered[i]))
			remove_leftover(m, m->side->altered[i]);
	for (size_t i = 0; i < r->t->n_fields; i++)
		if (m->side->columns[i][0] && is_dropped(m, i))
			drops[i].is_required |=
				!may_alter ||
				!follow_drop(m, i, &drops[i].is_set_aside);
	if (may_alter && m->origin_at != SIZE_MAX)
		follow_renames(m);
	if (r->v->out->n_ddl > n_ddl)
		reshaping_describe(r, m->at);
	n_ddl = r->v->out->n_ddl;
	const bool may_retype =
		m->origin_at != SIZE_MAX && is_alterable(r, m->at);

	for (size_t i = 0; may_retype && i < r->t->n_fields; i++)
		follow_type(m, i);
	if (r->v->out->n_ddl > n_ddl)
		reshaping_describe(r, m->at);
	/* Matching by names would otherwise take the kept column for the new
	 * one. */
	if (m->is_busy) {
		r->v->sides[m->at].is_down = true;
		r->v->sides[m->at].schema.n = 0;
	}
}

int reshaping_migrate(struct reshaping *r, struct err *e)
{
	const Synod__Definition__Sync *sync = r->v->sync;
	const bool is_approval = r->v->ask->goal == EVOLVE_APPROVE;
	struct drop_state *drops =
		arena_zero(r->arena, r->t->n_fields, sizeof *drops);
	size_t origin_at = SIZE_MAX;

	if (sync_is_shadow(sync) ||
	    (!is_approval &&
	     (sync->schema != SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE ||
	      has_open_question(r->t))))
		return 0;
	for (size_t i = 0; i < r->t->n_sides && !has_open_question(r->t); i++)
		if (r->t->sides[i]->connection_id == mirror_origin_id(sync))
			origin_at = i;
	for (size_t i = 0; origin_at != SIZE_MAX && i < r->t->n_fields; i++)
		retire_replaced(r, origin_at, i);
	for (size_t i = 0; i < r->t->n_sides; i++) {
		const bool is_shared = r->t->sides[i]->n_constants > 0;
		struct side_migration m = {
			.r = r,
			.at = i,
			.seen = &r->v->sides[i],
			.side = r->t->sides[i],
			.origin_at = is_shared ? SIZE_MAX : origin_at,
			.writer = {.dialect = r->v->sides[i].connector->kind,
				   .arena = r->arena},
			.may_drop = origin_at != SIZE_MAX && !is_shared &&
				    sync->mirrored_id &&
				    (sync->allows_drops || is_approval)};

		if (i != origin_at && !r->is_derived[i])
			migrate_side(&m, drops);
	}
	for (size_t i = 0; origin_at != SIZE_MAX && i < r->t->n_fields; i++) {
		if (!is_dropped_on(r->t->sides[origin_at], i))
			continue;
		if (drops[i].is_required && is_approval &&
		    (sync->mirrored_id || r->refusal.code == ERR_BUSY))
			return r->refusal.code
				       ? err_copy(e, &r->refusal)
				       : err_set(e, ERR_BUSY,
						 "a side cannot be altered now; "
						 "try again when all sides are reachable");
		if (drops[i].is_required)
			continue;
		if (drops[i].is_set_aside)
			reshape_retire(r->t, i, r->arena);
		else if (!sync->mirrored_id)
			lookup_altered(r->t->sides[origin_at], i)->pending =
				COLUMN_PENDING(NONE);
	}
	return 0;
}

/* The plan as a whole, and the objects that belong to no table. */
#include "connectors/common/schema/diff.h"

#include <string.h>

#include "connectors/common/schema/diff_inner.h"
#include "connectors/common/schema/lacking.h"
#include "connectors/common/schema/syntax.h"

static void *grow_list(struct schema_differ *d, void *list, size_t n,
		       size_t bytes)
{
	return n & (n - 1) ? list
			   : arena_widen(d->arena, list, n, n ? n : 1, bytes);
}

void diff_add_note(struct schema_differ *d, const struct schema_object *o,
		   const char *why)
{
	struct diff *out = d->out;

	out->notes = grow_list(d, out->notes, out->n_notes, sizeof *out->notes);
	out->notes[out->n_notes++] =
		(struct diff_note){schema_label(o, d->arena), why};
}

struct ddl_change diff_make_change(const struct schema_differ *d,
				   const char *sql)
{
	const struct connector_statement s = {
		.sql = arena_strdup(d->arena, sql)};

	return (struct ddl_change){
		.statements = arena_copy(d->arena, &s, sizeof s), .n = 1};
}

static void append_step(struct schema_differ *d, const struct schema_object *o,
			struct diff_step step, enum step_time time)
{
	struct diff *out = d->out;

	if (writer_is_empty(&step.change))
		return;
	if (time == STEP_DEFERRED ||
	    (strcmp(step.verb, "drop") != 0 && diff_code_lacks_calls(d, o))) {
		out->n_deferred++;
		return;
	}
	if (o->kind != OBJECT_OTHER && (o->calls.n || o->is_materialized))
		writer_set_search_path(&d->others.target, o, &step.change);
	const size_t table = diff_find_table(d, o->table);

	/* Another sync must see the gap, and an older node reads no mark. */
	if (!d->q->has_level_deploys ||
	    (table != SIZE_MAX && d->q->x.tables[table].is_used_elsewhere))
		for (size_t i = 0; i < step.change.n; i++)
			step.change.statements[i].partition = NULL;
	step.object = schema_label(o, d->arena);
	step.is_early = time == STEP_EARLY;
	step.table_id = table == SIZE_MAX ? 0 : d->q->x.tables[table].id;
	out->steps = grow_list(d, out->steps, out->n_steps, sizeof *out->steps);
	out->steps[out->n_steps++] = step;
}

void diff_add_step(struct schema_differ *d, const char *verb,
		   const struct schema_object *o, struct ddl_change change,
		   enum step_time time)
{
	if (change.obstacle)
		diff_add_note(d, o, change.obstacle);
	else
		append_step(d, o,
			    (struct diff_step){.verb = verb, .change = change},
			    time);
}

/* A table that somebody else has created may differ on purpose. */
void diff_add_structural_step(struct schema_differ *d, const char *verb,
			      const struct schema_object *o,
			      struct ddl_change change, enum step_time time)
{
	const struct table_pair *t =
		&d->q->x.tables[diff_find_table(d, o->table)];

	if (change.obstacle &&
	    (!d->q->may_rebuild || !t->is_created || diff_find_own(d, t)))
		diff_add_note(d, o, change.obstacle);
	else
		append_step(d, o,
			    (struct diff_step){.verb = verb,
					       .change = change,
					       .is_structural = true},
			    time);
}

void diff_add_id(struct schema_differ *d, struct diff_ids *list, uint32_t id)
{
	list->ids = grow_list(d, list->ids, list->n, sizeof *list->ids);
	list->ids[list->n++] = id;
}

size_t diff_find_table(const struct schema_differ *d, const char *target)
{
	for (size_t i = 0; i < d->q->x.n_tables; i++)
		if (strcmp(d->q->x.tables[i].target, target) == 0 ||
		    (d->q->x.tables[i].replaces &&
		     strcmp(d->q->x.tables[i].replaces, target) == 0))
			return i;
	return SIZE_MAX;
}

bool diff_uses_type(const struct schema_differ *d, const struct table_pair *t,
		    const char *type)
{
	const struct object_span table = schema_span(d->q->x.target, t->target);

	for (const struct schema_object *o = table.begin; o != table.end; o++)
		if (o->kind == OBJECT_COLUMN && name_list_has(o->uses, type))
			return true;
	return false;
}

enum step_time diff_late_time(const struct schema_differ *d, const char *target)
{
	const size_t i = diff_find_table(d, target);

	return i == SIZE_MAX || (d->is_settled[i] && d->q->x.tables[i].is_ready)
		       ? STEP_LATE
		       : STEP_DEFERRED;
}

enum step_time diff_time_between_rows(struct schema_differ *d)
{
	d->out->awaits_rejection |= !d->q->is_urgent;
	return d->q->is_urgent ? STEP_EARLY : STEP_LATE;
}

struct matching diff_match(struct schema_differ *d, const struct table_pair *t)
{
	const char *table = t ? t->target : "";
	struct matching m = {
		.target = {.dialect = d->wanted.dialect,
			   .arena = d->arena,
			   .table = schema_span(d->q->x.target, table),
			   .first_key = d->q->first_key},
		.wanted = schema_span(&d->wanted, table),
		.baseline = d->before,
		.table_id = t ? t->first_id : 0,
		.is_exact = d->q->mode == DIFF_MIRROR};

	match_run(&m);
	return m;
}

bool diff_keep_entry(struct schema_differ *d, const struct matching *m,
		     const struct schema_object *found)
{
	struct baseline_entry entry = match_entry(m, found, found);

	if (!baseline_get(d->before, &entry))
		return false;
	baseline_put(d->after, entry);
	return true;
}

/* -- tables ---------------------------------------------------------------- */
static bool is_known_column(const struct table_pair *t, const char *name)
{
	for (size_t i = 0; i < t->n_columns; i++)
		if (strcmp(t->columns[i].source, name) == 0)
			return true;
	return name_list_has(t->ignored, name);
}

/* Do both catalogs have the names that the definition has? Otherwise a
 * constraint of a renamed table or column would seem to have been dropped. */
static bool is_table_settled(const struct schema_differ *d,
			     const struct table_pair *t)
{
	const struct object_span source =
		schema_span(d->q->x.source, t->source);
	const struct object_span target =
		schema_span(d->q->x.target, t->target);

	if (source.begin == source.end)
		return t->is_dropped;
	for (size_t i = 0; i < t->n_columns; i++) {
		const struct column_pair *c = &t->columns[i];

		if (c->source[0] && (!schema_find_column(source, c->source) ||
				     (c->target[0] && !c->is_expected &&
				      !schema_find_column(target, c->target))))
			return false;
	}
	for (const struct schema_object *o = source.begin; o != source.end; o++)
		if (o->kind == OBJECT_COLUMN && !is_known_column(t, o->name))
			return false;
	return true;
}

/* Carries over what the new baseline lacks: the entries up to this kind, and
 * those for code and members. */
static void keep_entries(struct schema_differ *d, uint32_t table_id,
			 uint32_t last_kind)
{
	struct baseline_entry entry = {.table = table_id};

	while (baseline_next(d->before, &entry)) {
		struct baseline_entry newer = entry;

		if ((entry.kind <= last_kind || entry.kind >= BASELINE_CODE) &&
		    !baseline_get(d->after, &newer))
			baseline_put(d->after, entry);
	}
}

static void plan_rename(struct schema_differ *d, const struct table_pair *t)
{
	const struct ddl_writer w = {.dialect = d->wanted.dialect,
				     .arena = d->arena};
	const struct schema_object *table = schema_find(
		schema_span(d->q->x.target, t->target), OBJECT_TABLE, NULL);

	/* If another table has taken the old name, this is a replacement. */
	if (!table || !t->new_name || d->q->mode < DIFF_EVOLVE ||
	    name_list_has(d->q->x.source->tables, t->former))
		return;
	diff_add_step(d, "rename", table,
		      diff_make_change(d, writer_rename_table(&w, t->target,
							      t->new_name)),
		      STEP_LATE);
}

static void list_lack(struct schema_differ *d, const struct table_pair *t)
{
	struct diff *out = d->out;
	const char *object =
		d->q->has_level_deploys && d->q->mode == DIFF_MIRROR &&
				!t->is_dropped
			? lacking_find(d->q->x.target, &d->wanted, t, d->arena)
			: NULL;

	if (!object)
		return;
	out->lacks = grow_list(d, out->lacks, out->n_lacks, sizeof *out->lacks);
	out->lacks[out->n_lacks++] = (struct diff_lack){t->id, object};
}

static void plan_tables(struct schema_differ *d)
{
	for (size_t i = 0; i < d->q->x.n_tables; i++) {
		const struct table_pair *t = &d->q->x.tables[i];

		list_lack(d, t);
		if (d->is_settled[i])
			diff_table(d, t);
		if (!d->is_settled[i] || d->q->is_building)
			keep_entries(d, t->first_id,
				     d->is_settled[i] ? OBJECT__N : UINT32_MAX);
	}
	for (size_t i = 0; i < d->q->x.n_tables; i++)
		plan_rename(d, &d->q->x.tables[i]);
}

/* -- types, sequences and views -------------------------------------------- */
static const struct schema_object *find_in_source(const struct schema_differ *d,
						  const struct schema_object *o)
{
	const struct schema_model *source = d->q->x.source;

	return schema_find((struct object_span){source->objects,
						source->objects + source->n},
			   o->kind, o->name);
}

/* Does a column that the target has yet to get have this type? */
static bool is_type_needed(const struct schema_differ *d,
			   const struct schema_object *type)
{
	for (size_t i = 0; i < d->wanted.n; i++) {
		const struct schema_object *o = &d->wanted.objects[i];

		if (o->kind == OBJECT_COLUMN &&
		    name_list_has(o->uses, type->name) &&
		    !schema_find_column(schema_span(d->q->x.target, o->table),
					o->name))
			return true;
	}
	return false;
}

/* CREATE OR REPLACE can only append columns to a view, and a view prevents a
 * change of the types that it reads. */
static bool must_drop_view(const struct matching *m,
			   const struct schema_object *wanted,
			   const struct schema_object *found)
{
	if (wanted->obstacle || !match_has_changed(m, wanted, found))
		return false;
	if (wanted->is_materialized != found->is_materialized ||
	    (found->is_materialized && !match_is_equal(m, wanted, found)))
		return true;
	for (size_t i = 0; i < found->columns.n; i++) {
		const size_t j = name_list_find(wanted->columns,
						found->columns.names[i]);

		if (j != SIZE_MAX && strcmp(wanted->details.names[j],
					    found->details.names[i]) != 0)
			return true;
	}
	/* After a replacement, it would not be known whether that
	 * has happened. */
	if (strcmp(wanted->definition, found->definition) != 0 &&
	    syntax_is_alike(wanted->definition, found->definition))
		return true;
	return strncmp(wanted->parent, found->parent, strlen(found->parent)) !=
	       0;
}

/* Does the source still have the view, but without that name in it? */
static bool stops_reading(const struct schema_differ *d,
			  const struct schema_object *view, const char *name)
{
	const struct schema_object *now = find_in_source(d, view);

	return now && !name_list_has(now->uses, name);
}

/* The recursion is as deep as the views nest. */
void diff_drop_view(struct schema_differ *d, const struct schema_object *view)
{
	const struct matching *m = &d->others;
	const struct schema_object *wanted =
		m->wanted_as[view - m->target.table.begin];

	if (name_list_has(d->dropping, view->name) ||
	    !diff_keep_entry(d, m, view))
		return;
	if (view->is_materialized && !diff_allows_code(d)) {
		if (!find_in_source(d, view))
			diff_add_note(d, view, DIFF_CODE_IS_DROPPED);
		return;
	}
	name_list_add(&d->dropping, view->name, d->arena);
	diff_code_drop_users(d, view->name);
	for (const struct schema_object *o = m->target.table.begin;
	     o != m->target.table.end; o++)
		if (o->kind == OBJECT_VIEW &&
		    name_list_has(o->uses, view->name) &&
		    (wanted || !stops_reading(d, o, view->name)))
			diff_drop_view(d, o);
	diff_add_step(d, "drop", view,
		      wanted ? writer_suspend_view(&m->target, view)
			     : writer_drop(&m->target, view),
		      STEP_EARLY);
}

/* Is it the placeholder of a view that is not going to be added again? */
static bool is_abandoned(const struct schema_differ *d,
			 const struct schema_object *o)
{
	const struct matching *m = &d->others;

	if (!writer_is_placeholder(&m->target, o, NULL) || find_in_source(d, o))
		return false;
	for (const struct schema_object *view = m->wanted.begin;
	     view != m->wanted.end; view++)
		if (!m->found[view - m->wanted.begin] &&
		    writer_is_placeholder(&m->target, o, view->name))
			return false;
	return true;
}

static enum step_time choose_time(const struct schema_differ *d,
				  const struct schema_object *wanted)
{
	if (wanted->kind != OBJECT_VIEW)
		return STEP_EARLY;
	for (size_t i = 0; i < wanted->uses.n; i++) {
		const char *name = wanted->uses.names[i];
		const size_t table = diff_find_table(d, name);

		if (diff_late_time(d, name) == STEP_DEFERRED ||
		    (table != SIZE_MAX && d->q->x.tables[table].replaces) ||
		    (schema_find(schema_span(&d->wanted, ""), OBJECT_VIEW,
				 name) &&
		     !schema_find(schema_span(d->q->x.target, ""), OBJECT_VIEW,
				  name)))
			return STEP_DEFERRED;
	}
	return STEP_LATE;
}

static bool is_followed(const struct schema_differ *d,
			const struct schema_object *wanted,
			const struct schema_object *found)
{
	if (d->q->mode == DIFF_MIRROR)
		return true;
	if (d->q->mode == DIFF_COMPLETE || wanted->kind != OBJECT_ENUM ||
	    wanted->obstacle)
		return false;
	if (!found)
		return is_type_needed(d, wanted);
	for (size_t i = 0; i < wanted->columns.n; i++)
		if (!name_list_has(found->columns, wanted->columns.names[i]))
			return true;
	return false;
}

static void plan_other(struct schema_differ *d, struct matching *m,
		       const struct schema_object *wanted)
{
	const struct schema_object *found = m->found[wanted - m->wanted.begin];

	if (found && strcmp(found->name, wanted->name) != 0)
		return;
	if (found && wanted->kind == OBJECT_ENUM && !wanted->obstacle &&
	    (diff_rename_labels(d, m, wanted, found) ||
	     diff_replace_enum(d, m, wanted, found)))
		return;
	if (found && wanted->kind == OBJECT_DOMAIN &&
	    diff_alter_type(d, wanted, found))
		return;
	if (found && match_is_equal(m, wanted, found) &&
	    (!found->is_invalid || wanted->is_invalid || wanted->obstacle) &&
	    !(wanted->kind == OBJECT_VIEW &&
	      must_drop_view(m, wanted, found))) {
		baseline_put(d->after, match_entry(m, found, wanted));
		return;
	}
	const bool is_shared = found && diff_keep_entry(d, m, found);

	if (!is_followed(d, wanted, found))
		return;
	if (wanted->obstacle) {
		diff_add_note(d, wanted, wanted->obstacle);
	} else if (!found && wanted->is_composite && !diff_allows_code(d) &&
		   !schema_is_used(&d->wanted, wanted->name)) {
		diff_add_note(d, wanted, DIFF_CODE_IS_MISSING);
	} else if (!found) {
		baseline_put(d->after, match_entry(m, wanted, wanted));
		diff_add_step(d, "add", wanted, writer_add(&m->target, wanted),
			      choose_time(d, wanted));
	} else if (is_shared || wanted->kind == OBJECT_ENUM) {
		diff_add_step(d, "alter", wanted,
			      writer_alter(&m->target, found, wanted),
			      choose_time(d, wanted));
	} else {
		diff_add_note(d, wanted,
			      "the target has its own under that name");
	}
}

static void drop_others(struct schema_differ *d, struct matching *m)
{
	for (const struct schema_object *o = m->target.table.end;
	     o != m->target.table.begin;) {
		const struct schema_object *wanted =
			m->wanted_as[--o - m->target.table.begin];
		const bool is_gone = !wanted && o->kind != OBJECT_OTHER &&
				     diff_keep_entry(d, m, o) &&
				     !find_in_source(d, o);

		if (d->q->mode != DIFF_MIRROR)
			continue;
		if (o->kind == OBJECT_VIEW &&
		    (wanted ? must_drop_view(m, wanted, o) : is_gone))
			diff_drop_view(d, o);
		else if (is_gone && o->is_composite && !diff_allows_code(d))
			diff_add_note(d, o, DIFF_CODE_IS_DROPPED);
		else if (is_gone ? !schema_is_used(d->q->x.target, o->name)
				 : is_abandoned(d, o))
			diff_add_step(d, "drop", o, writer_drop(&m->target, o),
				      STEP_LATE);
	}
}

/* -- the whole ------------------------------------------------------------- */
void diff_plan(const struct diff_request *request, struct arena *arena,
	       struct diff *out)
{
	struct schema_differ d = {
		.q = request,
		.arena = arena,
		.out = out,
		.wanted.arena = arena,
		.before = baseline_read(request->baseline),
		.after = map_new(),
		.is_settled = arena_zero(arena, request->x.n_tables + 1,
					 sizeof(bool))};

	*out = (struct diff){0};
	struct schema_translation x = request->x;

	x.source = diff_code_begin(&d);
	translation_run(&x, &d.wanted);
	diff_code_choose(&d);
	struct matching m = d.others = diff_match(&d, NULL);
	const struct name_list renamed = diff_rename_others(&d, &m);
	const struct schema_object *o = m.wanted.begin;

	for (size_t i = 0; i < request->x.n_tables; i++) {
		const struct table_pair *t = &request->x.tables[i];

		d.is_settled[i] = is_table_settled(&d, t);
		for (size_t j = 0; j < renamed.n; j++)
			d.is_settled[i] &=
				!diff_uses_type(&d, t, renamed.names[j]);
		out->n_unsettled += !d.is_settled[i];
	}
	/* The definitions of the code have the names of types and views. */
	if (!renamed.n)
		diff_code_drops(&d);
	drop_others(&d, &m);
	if (!renamed.n)
		diff_code_additions(&d, true);
	for (; o != m.wanted.end && o->kind < OBJECT_VIEW; o++)
		plan_other(&d, &m, o);
	plan_tables(&d);
	for (; o != m.wanted.end; o++)
		plan_other(&d, &m, o);
	if (!renamed.n)
		diff_code_additions(&d, false);
	diff_rebuilds(&d);
	diff_code_end(&d);
	if (request->is_building || renamed.n)
		keep_entries(&d, 0, renamed.n ? UINT32_MAX : OBJECT__N);
	out->baseline = baseline_write(d.after, arena);
	map_free(d.before);
	map_free(d.after);
}

bool diff_lacks_indexes(const struct diff_request *request)
{
	struct map *baseline = baseline_read(request->baseline);
	bool lacks = false;

	for (size_t i = 0; i < request->x.n_tables; i++) {
		struct baseline_entry entry = {
			.table = request->x.tables[i].first_id,
			.kind = BASELINE_TABLE};

		lacks |= request->x.tables[i].replaces ||
			 (request->x.tables[i].is_created &&
			  !(baseline_get(baseline, &entry) && entry.digest));
	}
	map_free(baseline);
	return lacks;
}

/* The part of a plan that concerns rebuilt tables (rebuild.h). */
#include <string.h>

#include "connectors/common/schema/diff_inner.h"
#include "connectors/common/schema/rebuild.h"

/* -- what a copy would lose ------------------------------------------------ */
static bool has_entry(const struct schema_differ *d, uint32_t table_id,
		      const struct schema_object *o)
{
	struct baseline_entry entry =
		match_entry(&(struct matching){.table_id = table_id}, o, o);

	return baseline_get(d->after, &entry) ||
	       baseline_get(d->before, &entry);
}

static bool is_synced(const struct table_pair *t, const char *column)
{
	for (size_t i = 0; i < t->n_columns; i++)
		if (strcmp(t->columns[i].target, column) == 0)
			return true;
	return false;
}

static bool is_own(const struct schema_differ *d, const struct table_pair *t,
		   const struct schema_object *o)
{
	struct baseline_entry mark = {.table = t->first_id,
				      .kind = BASELINE_TABLE};

	if ((o->kind == OBJECT_INDEX && rebuild_is_synod_index(o->name)) ||
	    strncmp(o->name, WRITER_TEMPORARY_NAME,
		    strlen(WRITER_TEMPORARY_NAME)) == 0 ||
	    (t->is_created && !baseline_get(d->before, &mark)))
		return false;
	switch (o->kind) {
	case OBJECT_COLUMN:
		return !is_synced(t, o->name) &&
		       !schema_find_column(
			       schema_span(d->q->x.source, t->source), o->name);
	case OBJECT_PARTITION:
		return !t->is_created && !has_entry(d, t->first_id, o);
	case OBJECT_GENERATED:
	case OBJECT_INDEX:
	case OBJECT_CHECK:
	case OBJECT_FOREIGN_KEY:
		return !has_entry(d, t->first_id, o);
	case OBJECT_OTHER:
		return !o->is_in_column;
	default:
		return false;
	}
}

/* Among a table's objects, and those of its partitions. */
static const struct schema_object *
find_own_object(const struct schema_differ *d, const struct table_pair *t,
		struct object_span objects)
{
	const struct schema_model *partitions = d->q->x.target->partitions;
	const struct schema_object *own = NULL;

	for (const struct schema_object *o = objects.begin;
	     !own && o != objects.end; o++)
		if (is_own(d, t, o))
			own = o;
		else if (o->kind == OBJECT_PARTITION && partitions)
			own = find_own_object(d, t,
					      schema_span(partitions, o->name));
	return own;
}

/* PostgreSQL cannot move a view to a copy whose columns have other types, and
 * only a mirrored view is dropped beforehand. */
const struct schema_object *diff_find_own(const struct schema_differ *d,
					  const struct table_pair *t)
{
	const struct object_span others = schema_span(d->q->x.target, "");
	const struct schema_object *own =
		find_own_object(d, t, schema_span(d->q->x.target, t->target));

	if (own)
		return own;
	for (const struct schema_object *o = others.begin;
	     o != others.end && d->wanted.dialect == NATIVE_POSTGRES; o++)
		if (o->kind == OBJECT_VIEW &&
		    name_list_has(o->uses, t->target) && !has_entry(d, 0, o))
			return o;
	for (size_t i = 0; i < d->q->x.n_tables; i++) {
		const struct table_pair *child = &d->q->x.tables[i];
		const struct object_span keys =
			schema_span(d->q->x.target, child->target);

		for (const struct schema_object *o = keys.begin; o != keys.end;
		     o++)
			if (o->kind == OBJECT_FOREIGN_KEY &&
			    strcmp(o->parent, t->target) == 0 &&
			    is_own(d, child, o))
				return o;
	}
	return diff_code_find_own(d, t);
}

bool diff_is_replaceable(const struct schema_differ *d,
			 const struct table_pair *t)
{
	return d->q->may_rebuild && d->q->allows_drops && t->is_created &&
	       !t->keeps_deleted && !t->is_shared && !t->is_used_elsewhere &&
	       !diff_find_own(d, t);
}

/* -- the order of the columns ---------------------------------------------- */
static bool is_in_order(const struct matching *m)
{
	const struct schema_object *previous = NULL;

	for (const struct schema_object *o = m->wanted.begin;
	     o != m->wanted.end; o++) {
		const struct schema_object *found =
			o->kind == OBJECT_COLUMN || o->kind == OBJECT_GENERATED
				? m->found[o - m->wanted.begin]
				: NULL;

		if (found && previous && found < previous)
			return false;
		previous = found ? found : previous;
	}
	return true;
}

/* An order that has always differed is no reason to load a table again. */
void diff_column_order(struct schema_differ *d, const struct table_pair *t,
		       const struct matching *m, bool is_new)
{
	struct baseline_entry mark = {.table = t->first_id,
				      .kind = BASELINE_ORDER};
	const struct schema_object *table =
		schema_find(m->wanted, OBJECT_TABLE, NULL);

	if (!d->q->may_rebuild || d->q->mode != DIFF_MIRROR || !t->is_created ||
	    !table || d->q->x.source->dialect != NATIVE_POSTGRES ||
	    m->target.dialect != NATIVE_POSTGRES)
		return;
	const bool is_equal = is_in_order(m);

	if (!is_equal && !is_new && !baseline_get(d->before, &mark))
		return;
	baseline_put(d->after, mark);
	if (!is_equal)
		diff_add_structural_step(
			d, "reorder", table,
			(struct ddl_change){
				.obstacle =
					"PostgreSQL cannot reorder columns"},
			diff_late_time(d, t->target));
}

/* -- a table that gains or loses its key ----------------------------------- */
/* Only a new copy joins the sync with another kind of key. */
static bool rebuild_for_key(struct schema_differ *d, const struct table_pair *t,
			    const char *why)
{
	if (!d->q->may_rebuild || d->q->mode != DIFF_MIRROR || !t->is_created ||
	    t->is_rebuild_refused || diff_find_own(d, t))
		return false;
	diff_add_structural_step(
		d, "follow the key of",
		&(struct schema_object){
			.kind = OBJECT_TABLE, .table = t->target, .name = ""},
		(struct ddl_change){.obstacle = why}, STEP_EARLY);
	return true;
}

/* Its updates would otherwise stay deletes and inserts, and one row would not
 * supersede its earlier versions. That is not worth a kept table whose drop an
 * operator has to approve. */
bool diff_gain_key(struct schema_differ *d, const struct table_pair *t)
{
	return t->is_keyless && d->q->allows_drops &&
	       rebuild_for_key(d, t, "it is replicated without a key");
}

void diff_lose_key(struct schema_differ *d, const struct table_pair *t)
{
	const struct object_span source =
		schema_span(d->q->x.source, t->source);

	if (schema_find(source, OBJECT_PRIMARY_KEY, NULL))
		return;
	for (size_t i = 0; i < t->n_columns; i++)
		if (t->columns[i].is_key &&
		    schema_find_column(source, t->columns[i].source) &&
		    !schema_find(source, OBJECT_NOT_NULL,
				 t->columns[i].source) &&
		    rebuild_for_key(d, t, "a key column now allows NULL"))
			return;
}

/* -- the tables that a copy may replace ------------------------------------ */
static bool is_partition(const struct schema_model *m, const char *table)
{
	for (size_t i = 0; i < m->n; i++)
		if (m->objects[i].kind == OBJECT_PARTITION &&
		    strcmp(m->objects[i].name, table) == 0)
			return true;
	return false;
}

static bool has_structural_step(const struct schema_differ *d,
				const struct table_pair *t)
{
	for (size_t i = 0; i < d->out->n_steps; i++)
		if (d->out->steps[i].is_structural &&
		    d->out->steps[i].table_id == t->id)
			return true;
	return false;
}

static const char *find_unused_copy(const struct schema_differ *d,
				    const struct ddl_writer *w,
				    const struct table_pair *t)
{
	const uint32_t ids[] = {t->id, t->first_id};

	for (size_t i = 0; i < sizeof ids / sizeof *ids; i++) {
		const char *copy = rebuild_copy_name(w, t->target, ids[i]);

		if (name_list_has(d->q->x.target->tables, copy))
			return copy;
	}
	return NULL;
}

/* An attempt that has lost its revision leaves an empty copy, which has taken
 * the names of the table's indexes and partitions. Another attempt removes it,
 * unless the source has dropped the table. */
static void resume_rebuild(struct schema_differ *d, const struct table_pair *t)
{
	const struct ddl_writer w = {.dialect = d->wanted.dialect,
				     .arena = d->arena};
	const char *copy = find_unused_copy(d, &w, t);
	const struct schema_object table = {.kind = OBJECT_TABLE,
					    .table = t->is_dropped ? copy
								   : t->target,
					    .name = ""};

	if (copy && t->is_dropped)
		diff_add_step(d, "drop", &table,
			      diff_make_change(
				      d, writer_drop_if_empty(&w, copy, false)),
			      STEP_EARLY);
	else if (copy && d->q->may_rebuild)
		diff_add_structural_step(
			d, "replace", &table,
			(struct ddl_change){
				.obstacle = "its rebuild was interrupted"},
			STEP_EARLY);
}

static void list_rebuild(struct schema_differ *d, const struct table_pair *t)
{
	const struct object_span source =
		schema_span(d->q->x.source, t->source);
	const struct object_span target =
		schema_span(d->q->x.target, t->target);
	struct diff *out = d->out;

	if (!(d->q->may_rebuild ||
	      (d->q->may_rebuild_waiting && t->is_waiting)) ||
	    source.begin == source.end || target.begin == target.end ||
	    !(t->is_waiting || has_structural_step(d, t)) ||
	    is_partition(d->q->x.source, t->source))
		return;
	const struct schema_object *own = diff_find_own(d, t);

	out->rebuilds = arena_widen(d->arena, out->rebuilds, out->n_rebuilds, 1,
				    sizeof *out->rebuilds);
	out->rebuilds[out->n_rebuilds++] = (struct diff_rebuild){
		.table = t,
		.digest =
			1 | schema_digest(&(struct schema_model){
				    .objects = source.begin,
				    .n = (size_t)(source.end - source.begin)}),
		.own = own ? schema_label(own, d->arena) : NULL};
}

/* -- the swap -------------------------------------------------------------- */
/* A view moves to the copy with its text. That text may not fit if the source
 * has changed it, or while another of its tables still has the old types. */
static bool may_block_swap(const struct schema_differ *d,
			   const struct table_pair *t,
			   const struct schema_object *view)
{
	const struct matching *m = &d->others;
	const struct schema_object *wanted =
		m->wanted_as[view - m->target.table.begin];

	for (size_t i = 0; i < view->uses.n; i++) {
		const size_t place = diff_find_table(d, view->uses.names[i]);
		const struct table_pair *other =
			place == SIZE_MAX ? t : &d->q->x.tables[place];

		if (other != t && (other->replaces || other->is_waiting))
			return true;
	}
	return wanted && !wanted->obstacle &&
	       match_has_changed(m, wanted, view);
}

static void drop_blocking_views(struct schema_differ *d,
				const struct table_pair *t)
{
	const struct object_span others = d->others.target.table;

	if (d->q->mode != DIFF_MIRROR || d->wanted.dialect != NATIVE_POSTGRES ||
	    diff_late_time(d, t->target) == STEP_DEFERRED)
		return;
	for (const struct schema_object *o = others.begin; o != others.end; o++)
		if (o->kind == OBJECT_VIEW &&
		    name_list_has(o->uses, t->replaces) &&
		    may_block_swap(d, t, o))
			diff_drop_view(d, o);
}

static void plan_swap(struct schema_differ *d, const struct table_pair *t)
{
	const struct ddl_writer w = {.dialect = d->wanted.dialect,
				     .arena = d->arena};
	const struct name_list tables = d->q->x.target->tables;
	const struct schema_object table = {
		.kind = OBJECT_TABLE, .table = t->replaces, .name = ""};

	if (name_list_has(tables, t->target)) {
		drop_blocking_views(d, t);
		diff_add_step(
			d, "replace", &table,
			diff_code_swap(
				d, t, rebuild_swap(&w, t->replaces, t->target)),
			diff_late_time(d, t->target));
	} else if (name_list_has(tables,
				 rebuild_kept_name(t->target, d->arena))) {
		diff_add_id(d, &d->out->swapped, t->id);
	}
}

void diff_rebuilds(struct schema_differ *d)
{
	const struct name_list tables = d->q->x.target->tables;
	bool has_copies = false;

	for (size_t i = 0; i < tables.n; i++)
		has_copies |= rebuild_is_copy(tables.names[i]);
	for (size_t i = 0; i < d->q->x.n_tables; i++) {
		const struct table_pair *t = &d->q->x.tables[i];

		if (has_copies)
			resume_rebuild(d, t);
		list_rebuild(d, t);
		if (t->replaces && !t->is_dropped)
			plan_swap(d, t);
	}
}

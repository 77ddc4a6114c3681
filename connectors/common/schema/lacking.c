#include "connectors/common/schema/lacking.h"

#include "connectors/common/schema/match.h"

/* The columns that the definition excludes are not missed. */
static const char *find_column(struct object_span found,
			       const struct table_pair *t)
{
	for (size_t i = 0; i < t->n_columns; i++)
		if (t->columns[i].source[0] &&
		    !schema_find_column(found, t->columns[i].target))
			return t->columns[i].source;
	return t->pending_column;
}

/* An object counts unless the sync's filters or expressions rule it out. Any
 * column may stand in for a generated one that Synod cannot create. Nothing
 * could match an index that has no translation. */
static bool is_required(struct object_span target, const struct table_pair *t,
			const struct schema_object *o)
{
	if (o->kind == OBJECT_GENERATED && !o->obstacle)
		return true;
	const bool is_missed =
		o->kind == OBJECT_GENERATED
			? !schema_find_column(target, o->name)
			: o->kind == OBJECT_INDEX && o->is_unique &&
				  !o->is_invalid &&
				  !(o->is_rewritten && o->obstacle);

	return is_missed && o->origin &&
	       !translation_why_unkept(t, o->origin->columns, NULL);
}

static const struct schema_object *find_object(struct matching m,
					       const struct table_pair *t)
{
	struct map *no_baseline = map_new();
	const struct schema_object *lacking = NULL;

	m.baseline = no_baseline;
	match_run(&m);
	for (const struct schema_object *o = m.wanted.begin;
	     !lacking && o != m.wanted.end; o++) {
		const struct schema_object *found = m.found[o - m.wanted.begin];

		if (is_required(m.target.table, t, o) &&
		    (!found || found->is_invalid ||
		     (o->kind == OBJECT_INDEX &&
		      !match_is_equal(&m, o, found))))
			lacking = o;
	}
	map_free(no_baseline);
	return lacking;
}

const char *lacking_find(const struct schema_model *target,
			 const struct schema_model *wanted,
			 const struct table_pair *t, struct arena *arena)
{
	const struct matching m = {
		.target = {.dialect = target->dialect,
			   .arena = arena,
			   .table = schema_span(target, t->target)},
		.wanted = schema_span(wanted, t->target)};
	const char *column = find_column(m.target.table, t);

	if (t->replaces)
		return schema_text(
			arena, "the new table %s, which is still being rebuilt",
			t->replaces);
	if (column)
		return schema_text(arena, "column %s of %s", column, t->source);
	const struct schema_object *o = find_object(m, t);

	return o ? schema_label(o, arena) : NULL;
}

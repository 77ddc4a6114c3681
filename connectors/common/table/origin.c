#include "connectors/common/table/origin.h"

#include <string.h>

#include "proto/definition.pb-c.h"

static const struct origin_column *
list_columns(const Synod__Definition__Table *t,
	     const Synod__Definition__Side *source, struct arena *arena)
{
	struct origin_column *out =
		arena_zero(arena, t->n_fields + 1, sizeof *out);

	for (size_t i = 0; i < t->n_fields; i++) {
		const Synod__Definition__Declared *d =
			i < source->n_declared ? source->declared[i] : NULL;

		out[i] = (struct origin_column){
			.native = d ? d->native : "",
			.preset = d && d->preset[0] ? d->preset : NULL,
			.is_nullable = !d || d->is_nullable,
			.key_place = d ? d->key_place : 0,
			.place = d ? d->place : (uint32_t)i};
	}
	return out;
}

void origin_attach(struct connector_table *t, struct arena *arena)
{
	const Synod__Definition__Side *source =
		t->table->n_sides ? t->table->sides[0] : NULL;

	if (!source || !source->origin)
		return;
	t->wants_events = t->side->is_source;
	if (!t->side->is_target || !t->side->wants_history)
		return;
	const struct origin_table origin = {
		.type = source->origin->type,
		.kind = (enum native_kind)source->origin->kind,
		.database = source->origin->database,
		.schema = source->origin->schema,
		.table = source->origin->table,
		.columns = list_columns(t->table, source, arena)};
	t->origin = arena_copy(arena, &origin, sizeof origin);
}

int origin_check(const struct connector_table *t, size_t field,
		 const char *native, struct err *e)
{
	const Synod__Definition__Side *s = t->side;

	if (!t->stops_at_news || field >= s->n_declared ||
	    strcmp(s->declared[field]->native, native) == 0)
		return 0;
	/* Without events the types are recorded for `schema: evolve`, which
	 * then compares all columns of this sync's table. */
	err_set_about(e, ERR_SCHEMA, s->table,
		      s->origin ? s->columns[field] : NULL,
		      "table %s: column %s is now %.100s, but was %.100s; "
		      "approve the change, or revert it",
		      s->table, s->columns[field], native,
		      s->declared[field]->native);
	if (e && !s->origin)
		e->about.table_id = t->table->id;
	return ERR_SCHEMA;
}

int origin_check_null(const struct connector_table *t, size_t field,
		      bool is_nullable, const char *preset, struct err *e)
{
	const Synod__Definition__Side *s = t->side;

	if (!t->stops_at_news || !s->origin || field >= s->n_declared)
		return 0;
	const Synod__Definition__Declared *was = s->declared[field];
	const char *change = NULL;

	if (was->is_nullable != is_nullable)
		change = is_nullable ? "now allows NULL" : "is now NOT NULL";
	else if (strcmp(was->preset, preset ? preset : "") != 0)
		change = "has a new default";
	if (!change)
		return 0;
	/* The column is not the subject: no other side has to be widened, and
	 * other syncs of the table are not concerned. */
	err_set_about(
		e, ERR_SCHEMA, s->table, NULL,
		"table %s: column %s %s; approve the change, or revert it",
		s->table, s->columns[field], change);
	if (e)
		e->about.table_id = t->table->id;
	return ERR_SCHEMA;
}

/*
 * Determines which dead letters that wait for a parent can now be written. This
 * runs in the apply task, which reads the ID map from the replicated state.
 *
 * A row that waits for a natural key always looks ready, because only a request
 * could find out. The apply task retries such rows less and less often.
 */
#include "base/digest.h"
#include "connectors/common/adapter/adapter.h"
#include "connectors/common/adapter/field.h"
#include "connectors/common/adapter/translator.h"
#include "connectors/interface/row_deps.h"
#include "proto/definition.pb-c.h"

struct waiting {
	struct translator translator; /* only for its ID maps */
	struct arena arena;
	struct row_deps *refs;
};

static uint64_t name_row(const struct id_map *r, struct bytes key)
{
	return (digest64(key.data, key.len) + r->number) << 1U | 1U;
}

static void add_needs(struct waiting *w, size_t row,
		      const struct service_field *f, const struct value *v)
{
	static const struct row_deps_key any = {0};
	const struct id_map parents = translator_id_map(
		&w->translator, f->reference->table, &w->arena);
	const struct id_list list =
		adapter_ids_split(f->reference, v, &w->arena);
	struct id_map_entry entry;

	for (size_t i = 0; i < list.n; i++) {
		const struct bytes key = adapter_ids_key(
			parents.table, list.items[i], &w->arena);

		if (!key.len || !id_map_get(&parents, key, &entry))
			row_deps_require(w->refs, row, name_row(&parents, key),
					 &any);
	}
}

/* Has a one-way row changed since its record was written without the missing
 * references (parents.c)? fields: one per column. */
static bool has_unwritten(struct waiting *w, const struct id_map *own,
			  const struct apply_row *row, const size_t *fields)
{
	const struct service_table *t = own->table;
	const struct bytes key =
		adapter_key_from_row(t, fields, row->change.key, &w->arena);
	struct id_map_entry entry;

	if (row->table->is_two_way || !key.len || !id_map_get(own, key, &entry))
		return false;
	for (size_t i = 0;
	     i < row->table->side->n_columns && i < row->change.n_values; i++) {
		if (fields[i] == 0 || fields[i] >= t->n_fields ||
		    !value_is_told(&row->values[i]))
			continue;
		const struct service_field *f = &t->fields[fields[i]];
		const struct value v = adapter_field_convert(
			&row->values[i], f->type, &w->arena);

		if (f->writes == SERVICE_ALWAYS && !f->reference &&
		    !id_map_knows(own, &entry, fields[i], &v))
			return true;
	}
	return false;
}

static void add_row(struct waiting *w, const struct apply_row *row)
{
	const struct service *s = w->translator.service;
	const Synod__Definition__Side *side = row->table->side;
	const size_t at = row_deps_add_row(w->refs);
	size_t table = 0;

	while (table < s->n_tables &&
	       strcmp(s->tables[table].name, side->table) != 0)
		table++;
	if (table == s->n_tables || s->tables[table].is_push ||
	    row->change.n_values == 0)
		return;
	const struct id_map own =
		translator_id_map(&w->translator, table, &w->arena);
	const struct service_table *t = own.table;
	size_t *fields = arena_zero(&w->arena, side->n_columns, sizeof *fields);

	for (size_t i = 0; i < side->n_columns; i++)
		fields[i] = adapter_field_find(t, side->columns[i]);
	row_deps_provide(
		w->refs, at,
		name_row(&own, adapter_key_from_row(t, fields, row->change.key,
						    &w->arena)));
	const bool is_changed = has_unwritten(w, &own, row, fields);

	for (size_t i = 0; i < side->n_columns && i < row->change.n_values;
	     i++) {
		const struct service_field *f =
			fields[i] < t->n_fields ? &t->fields[fields[i]] : NULL;

		if (f && f->reference && !f->reference->is_lookup &&
		    !f->is_byline && f->writes != SERVICE_NEVER &&
		    !(is_changed && f->reference->is_cyclic))
			add_needs(w, at, f, &row->values[i]);
	}
}

void adapter_apply_refer(const struct connector_target *t,
			 const struct service *service,
			 const struct apply_row *rows, size_t n,
			 struct row_deps *r)
{
	struct state_view view;
	struct waiting w = {.translator = {.service = service, .view = &view},
			    .refs = r};

	state_view_init(&view, t);
	arena_init(&w.arena, 4096);
	for (size_t i = 0; i < n; i++) {
		add_row(&w, &rows[i]);
		arena_clear(&w.arena);
	}
	arena_free(&w.arena);
	state_view_clear(&view);
}

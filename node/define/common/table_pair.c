#include "node/define/common/table_pair.h"

#include <string.h>

#include "connectors/common/table/reshape.h"
#include "connectors/common/tracking/tracking.h"
#include "node/define/common/names.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/lookup.h"

static bool has_expression(const Synod__Definition__Side *s, size_t field)
{
	const Synod__Definition__Mapping *m = reshape_mapping(s, field);

	return m && !m->is_cast;
}

static bool is_cleared_by_rule(const Synod__Definition__Table *t, size_t field)
{
	for (size_t i = 0; i < t->n_quality; i++)
		for (size_t j = 0; j < t->quality[i]->n_fields; j++)
			if (lookup_rule_field(t, t->quality[i]->fields[j]) ==
			    field)
				return true;
	return false;
}

static bool is_changing(const Synod__Definition__Side *s)
{
	for (size_t i = 0; i < s->n_altered; i++) {
		const Synod__Definition__Column *c = s->altered[i];

		if (c->state == COLUMN_STATE(EXPECTED) ||
		    c->state == COLUMN_STATE(NARROW) ||
		    (c->pending && c->pending != COLUMN_PENDING(DROP) &&
		     c->field))
			return true;
	}
	return false;
}

/* If the target had the source's name, it takes the new one too. */
static void find_new_name(const Synod__Definition__Side *source,
			  struct table_pair *out, struct arena *arena)
{
	const char *const formers[] = {source->former, source->listed_as};

	for (size_t i = 0; i < sizeof formers / sizeof *formers; i++) {
		const char *name = names_plain(arena, source->table);

		if (!formers[i][0] ||
		    strcmp(names_plain(arena, formers[i]),
			   names_plain(arena, out->target)) != 0)
			continue;
		out->former = formers[i];
		out->new_name = strcmp(formers[i], out->target) == 0
					? source->table
				: strchr(name, '.') ? NULL
						    : name;
	}
}

struct table_pair table_pair_of(const Synod__Definition__Table *t,
				const Synod__Definition__Side *source,
				const Synod__Definition__Side *target,
				const Synod__Definition__Connection *into,
				struct arena *arena)
{
	struct table_pair out = {
		.source = source->table,
		.target = target->table,
		.columns = arena_zero(arena, t->n_fields, sizeof *out.columns),
		.is_filtered = !target->is_source &&
			       (source->n_where || source->condition[0] ||
				target->n_holds),
		.keeps_deleted = !target->is_source &&
				 (t->keeps_deleted || source->keeps_left ||
				  tracking_marks_deletes(into)),
		.keeps_history = tracking_keeps_history(into),
		.is_shared = target->n_constants > 0,
		.is_keyless = keyless_is(t),
		.replaces = target->replaces[0] ? target->replaces : NULL,
		.id = t->id,
		.first_id =
			t->n_predecessor_ids ? t->predecessor_ids[0] : t->id,
		.is_created = target->is_created,
		.defers_foreign_keys = target->defers_foreign_keys,
		.is_rebuild_refused = target->rebuild_failure[0] != 0,
		.is_waiting = is_changing(source) || is_changing(target)};

	out.is_ready = !out.is_waiting;
	for (size_t i = 0; i < t->n_fields; i++) {
		const Synod__Definition__Column *record =
			lookup_altered(target, i);

		if (!t->fields[i]->is_retired)
			out.columns[out.n_columns++] = (struct column_pair){
				.source = source->columns[i],
				.target = target->columns[i],
				.field = (uint32_t)i,
				.is_transformed = has_expression(source, i) ||
						  has_expression(target, i) ||
						  is_cleared_by_rule(t, i),
				.is_key = t->fields[i]->is_key,
				.is_expected = record &&
					       record->state ==
						       COLUMN_STATE(EXPECTED)};
	}
	for (size_t i = 0; !out.pending_column && i < source->n_altered; i++)
		if (!source->altered[i]->field &&
		    source->altered[i]->pending == COLUMN_PENDING(ADD))
			out.pending_column = source->altered[i]->name;
	for (size_t i = 0; i < source->n_ignored; i++)
		name_list_add(&out.ignored, source->ignored[i], arena);
	if (source->former[0] && !out.is_shared)
		find_new_name(source, &out, arena);
	return out;
}

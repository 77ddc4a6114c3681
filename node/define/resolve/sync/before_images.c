/* Decides whether a source has to report the old values of updated rows. */
#include "connectors/common/table/before_image.h"
#include "connectors/interface/connector.h"
#include "node/define/common/plan_line.h"
#include "node/define/resolve/internal.h"

/* Does the field's rule need the old value to see what a side has changed? */
static bool needs_before(const Synod__Definition__Field *f)
{
	if (f->authority_id)
		return true;
	return f->policy &&
	       (f->policy->rule ==
			SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS ||
		f->policy->rule == SYNOD__DEFINITION__POLICY__RULE__UNION);
}

void resolve_before_images(const Synod__Definition__Sync *s,
			   struct connector_table *t)
{
	const Synod__Definition__Policy *policy =
		t->table->policy ? t->table->policy : s->policy;

	t->wants_before = s->is_two_way && !(policy && policy->is_whole);
	t->needs_before = false;
	for (size_t i = 0; i < t->table->n_fields; i++)
		t->needs_before |= s->is_two_way && !s->keeps_base &&
				   needs_before(t->table->fields[i]);
}

/* SQLite's triggers log them only for events, because they slow the
 * application's updates, and keep it from dropping a renamed column. */
static bool can_log_old_values(struct compile *c,
			       const Synod__Definition__Side *source)
{
	const struct connector *k =
		compile_connection_of(c, source->connection_id)->connector;

	if (k->kind == NATIVE_SQLITE)
		return source->origin != NULL;
	return k->traits.has_documents || k->kind != NATIVE_NONE;
}

void resolve_before_images_for_edits(struct compile *c,
				     const Synod__Definition__Sync *s,
				     struct connector_table *t)
{
	const Synod__Definition__Table *table = t->table;
	bool keeps_edits = false, has_history = s->keeps_history;
	size_t n_values = 0;

	if (s->is_two_way || !s->created_level || !t->side->is_source)
		return;
	for (size_t i = 0; i < table->n_fields; i++)
		n_values += !table->fields[i]->is_key;
	for (size_t i = 1; i < table->n_sides; i++) {
		const Synod__Definition__Side *side = table->sides[i];
		const struct connector *k =
			compile_connection_of(c, side->connection_id)
				->connector;

		if (before_keeps_edits(k))
			keeps_edits = true;
		else if (side->wants_history || (k && k->traits.wants_history))
			has_history = true;
	}
	if (!keeps_edits || n_values < 2)
		return;
	t->wants_before = !has_history && can_log_old_values(c, t->side);
	if (!t->wants_before)
		line_warn(
			c->plan, of_sync(s->name), table->name,
			has_history
				? "the sync keeps history or emits change events, so " BEFORE_EDITS_LOST
				: "the source sends no old values, "
				  "so " BEFORE_EDITS_LOST);
}

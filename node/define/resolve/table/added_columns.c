/* Rejects a source column that would get the name of one that Synod adds to a
 * target (connectors/common/tracking/). The target hides its own, so the
 * source's would otherwise be left out. */
#include "connectors/common/tracking/options.h"
#include "node/define/resolve/table/table.h"

static void check_target(struct table_work *w, const struct table_side *target)
{
	const struct table_side *source = w->sides;
	const struct tracking_options o = tracking_options_of(
		target->connection->connector, target->connection->definition);

	for (size_t i = 0; tracking_is_on(&o) && i < source->schema.n; i++) {
		const char *name =
			table_target_column(w, &source->schema.columns[i],
					    source->name, target->name);

		if (name && tracking_is_column(&o, name))
			table_report(
				w, target->node->place, PROBLEM_CONFLICT,
				"column '%.64s' of table '%.64s' has the name of a column that Synod adds on '%.64s'; "
				"choose another name in that connection's options, or exclude the column with 'except'",
				name, source->schema.table, target->name);
	}
}

void table_check_added_columns(struct table_work *w)
{
	for (size_t i = 1; !w->is_bad && i < w->n_sides; i++)
		if (w->sides[0].is_described && !w->c->text->is_diff)
			check_target(w, &w->sides[i]);
}

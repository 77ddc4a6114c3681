/* Fields that are captured only because a row filter needs them. */
#include "connectors/interface/spare_columns.h"
#include "node/define/resolve/table/table.h"
#include "node/script/script.h"
#include "proto/limits.h"

static const struct connector_column *find_spare(const struct table_work *w,
						 size_t side)
{
	const struct connector_schema *schema = &w->sides[side].schema;

	for (size_t i = 0; i < schema->n; i++)
		if (unwritten_is_name(schema->columns[i].name) &&
		    !table_is_taken(w, side, &schema->columns[i]))
			return &schema->columns[i];
	return NULL;
}

/*
 * Adds a column that the filter uses as a field. If that is impossible,
 * row_filter.c reports the column later.
 */
static void add_filter_column(void *ctx, struct bytes name, size_t at)
{
	struct table_work *w = ctx;
	const struct connector_column *c = resolve_find_column(
		&w->sides[0].schema,
		arena_text(w->c->arena, name.data, name.len));

	if (!c || c->is_generated || table_is_taken(w, 0, c) ||
	    w->n_fields == LIMIT_FIELDS)
		return;
	struct table_field *f = table_make_field(w, w->text->node->place);

	f->columns[0] = c;
	for (size_t i = 1; i < w->n_sides; i++)
		if (!(f->columns[i] = find_spare(w, i)))
			return;
	w->n_fields++;
}

void table_take_filter_columns(struct table_work *w)
{
	const struct define_where *where = &w->text->where;

	if (w->sync->is_two_way || w->n_sides < 2 || !find_spare(w, 1))
		return;
	for (size_t i = 0; i < where->n_conditions; i++) {
		const struct define_condition *k = &where->conditions[i];

		if (k->is_script)
			(void)script_asks(k->node->text, add_filter_column, w,
					  NULL, NULL);
		for (size_t j = 0; !k->is_script && j < k->n; j++)
			add_filter_column(w, bytes_of_text(k->list[j].column),
					  0);
	}
}

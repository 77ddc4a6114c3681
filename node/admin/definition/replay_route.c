#include "node/admin/definition/replay_route.h"

#include "connectors/common/table/mapping.h"
#include "connectors/common/table/row_filter.h"
#include "node/task/apply/rules.h"
#include "node/task/condition.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

int route_open(struct replay_route *r, const struct task_spec *spec,
	       const struct catalog_table *table, struct arena *arena,
	       struct err *e)
{
	const Synod__Definition__Side *side =
		catalog_side(table, spec->target.connection->id);

	*r = (struct replay_route){
		.table = table,
		.side = {.table = mapping_table(table->table, side, arena),
			 .side = side,
			 .is_two_way = table->is_two_way,
			 .may_odd = spec->level >= LEVEL_ODD}};
	condition_open(&r->side, NULL);
	const int rc = convert_new(spec, &r->side, 1, &r->convert, e);

	return rc ? rc : quality_new(spec, &r->side, 1, &r->quality, e);
}

void route_close(struct replay_route *r)
{
	if (!r->table)
		return;
	condition_close(&r->side);
	convert_free(r->convert);
	quality_free(r->quality);
	*r = (struct replay_route){0};
}

static struct convert_row row_on_route(const struct replay_route *r,
				       const struct route_change *c)
{
	return (struct convert_row){.table_id = r->table->table->id,
				    .values = c->values,
				    .n = (uint32_t)r->table->table->n_fields,
				    .arena = c->arena};
}

/* A source's filter looks at the row as that source has it. */
static int passes_source(const struct route_change *c)
{
	const struct replay_route *s = c->source;
	const Synod__Definition__Side *side = s->side.side;
	const struct convert_row row = row_on_route(s, c);
	const struct value *own = c->values;
	struct err e = {0};

	if (side->n_where == 0 && !side->condition[0])
		return WHERE_TRUE;
	if (convert_values(s->convert, CONVERT_TO_SIDE, &row, &own, &e))
		return WHERE_UNKNOWN;
	const int rc = where_is_met(&s->side, own, row.n, &e);

	return rc < 0 ? WHERE_UNKNOWN : rc;
}

static enum route_fate filter_on_route(const struct replay_route *r,
				       const struct route_change *c,
				       struct err *why)
{
	const Synod__Definition__Side *side = r->side.side;
	const struct comparison_row row = {c->values,
					   (uint32_t)r->table->table->n_fields};
	const int where = passes_source(c);
	const int holds = comparison_all(side->holds, side->n_holds, &row);

	if (where == WHERE_FALSE || holds == WHERE_FALSE) {
		err_set(why, ERR_DATA, "the row does not meet `%s`",
			where == WHERE_FALSE ? "where" : "holds");
		return ROUTE_FILTERED;
	}
	return where == WHERE_TRUE && holds == WHERE_TRUE ? ROUTE_WRITTEN
							  : ROUTE_UNKNOWN;
}

static enum route_fate write_on_route(const struct replay_route *r,
				      const struct route_change *c,
				      struct route_result *out)
{
	struct convert_row row = row_on_route(r, c);

	out->values = row.values;
	if (r->quality && quality_ask(r->quality, &row, &out->values,
				      &out->why) != QUALITY_GOOD)
		return ROUTE_REFUSED;
	row.values = out->values;
	if (convert_values(r->convert, CONVERT_TO_SIDE, &row, &out->values,
			   &out->why) ||
	    (r->fit && fit_check(r->fit, out->values, row.n, &out->why)))
		return ROUTE_REFUSED;
	return ROUTE_WRITTEN;
}

void route_follow(const struct replay_route *r, const struct route_change *c,
		  struct route_result *out)
{
	out->fate = ROUTE_FILTERED;
	out->values = NULL;
	if (!r->table || !r->side.side->is_target || !c->source->table ||
	    !c->source->side.side->is_source) {
		err_set(&out->why, ERR_DATA,
			"the table is not replicated in this direction");
	} else if (apply_keeps_row(r->table->table, c->change)) {
		err_set(&out->why, ERR_DATA, "the table has `deletes: keep`");
	} else if (!c->values) {
		out->fate = ROUTE_WRITTEN;
	} else {
		out->fate = filter_on_route(r, c, &out->why);
		if (out->fate == ROUTE_WRITTEN)
			out->fate = write_on_route(r, c, out);
	}
}

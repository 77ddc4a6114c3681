/* Resolves to_NAME and from_NAME, the expressions that convert a field for one
 * side. */
#include <string.h>

#include "base/check.h"
#include "node/define/common/lend.h"
#include "node/define/resolve/internal.h"

static void report_other_type(struct compile *c,
			      const struct compile_mapping *m, const char *way)
{
	config_problem_add(
		c->problems, m->text->node->place, PROBLEM_TYPES,
		"column '%.64s' has type %.64s on '%.64s' and a different type on '%.64s'",
		m->column->column->name, m->column->column->native,
		m->column->connection, m->sync->members[0].text);
	config_problem_note(c->problems,
			    "add an expression that converts the value: %s_%s",
			    way, m->column->connection);
}

Synod__Definition__Mapping *compile_mapping(struct compile *c,
					    const struct compile_mapping *m)
{
	const struct yaml_node *to =
		define_mapping(m->sync, m->text, m->column->connection, true);
	const struct yaml_node *from =
		define_mapping(m->sync, m->text, m->column->connection, false);
	Synod__Definition__Field own;
	struct compile_types types;
	struct compile_field field = {
		.columns = m->column, .n = 1, .arena = c->arena};
	Synod__Definition__Mapping *out = arena_alloc(c->arena, sizeof *out);
	synod__definition__field__init(&own);
	synod__definition__mapping__init(out);
	CHECK(resolve_field_type(&field, &own, &types));
	out->field = m->field;
	out->to = lend(to ? to->text : "");
	out->from = lend(from ? from->text : "");
	out->type = own.type;
	out->native = own.native;
	bool is_same = own.type == m->log->type &&
		       strcmp(own.native, m->log->native) == 0;
	if (!is_same && !to)
		report_other_type(c, m, "to");
	else if (!is_same && !from && m->sync->is_two_way)
		report_other_type(c, m, "from");
	else
		return out;
	return NULL;
}

#include "connectors/sqlite/part.h"

#include "connectors/part.h"

/* A column without affinity tells a number from its text. */
static void add_value(struct sql *sql, const Synod__Definition__Constant *c,
		      struct arena *arena)
{
	if (part_value(c).type == VALUE_INT64)
		sqlite_sql_add(sql, "%s", part_text(c, arena));
	else
		sqlite_sql_literal(sql, part_text(c, arena));
}

void sqlite_part_add(struct sql *sql, const char *begin,
		     const Synod__Definition__Side *side)
{
	struct arena arena;

	if (side->n_constants == 0)
		return;
	arena_init(&arena, 1024);
	for (size_t i = 0; i < side->n_constants; i++) {
		const Synod__Definition__Constant *c = side->constants[i];

		sqlite_sql_add(sql, "%s", i ? " AND " : begin);
		sqlite_sql_name(sql, c->column);
		sqlite_sql_add(sql, " = ");
		add_value(sql, c, &arena);
	}
	arena_free(&arena);
}

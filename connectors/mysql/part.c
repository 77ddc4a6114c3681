#include "connectors/mysql/part.h"

#include "connectors/part.h"

/* A number in quotes would be compared as a float, or as a label. */
static void add_value(struct my_sql *sql, const Synod__Definition__Constant *c,
		      struct arena *arena)
{
	enum value_type type = part_value(c).type;

	if (type == VALUE_INT64 || type == VALUE_UINT64 ||
	    type == VALUE_DECIMAL)
		my_sql_add(sql, "%s", part_text(c, arena));
	else
		my_sql_text(sql, part_text(c, arena));
}

void my_part_add(struct my_sql *sql, const char *begin,
		 const Synod__Definition__Side *side)
{
	struct arena arena;

	if (side->n_constants == 0)
		return;
	arena_init(&arena, 1024);
	for (size_t i = 0; i < side->n_constants; i++) {
		const Synod__Definition__Constant *c = side->constants[i];

		my_sql_add(sql, "%s", i ? " AND " : begin);
		my_sql_name(sql, c->column);
		my_sql_add(sql, " = ");
		add_value(sql, c, &arena);
	}
	arena_free(&arena);
}

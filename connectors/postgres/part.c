#include "connectors/postgres/part.h"

#include "connectors/part.h"

void pg_part_add(struct sql *sql, const char *begin,
		 const Synod__Definition__Side *side)
{
	struct arena arena;

	if (side->n_constants == 0)
		return;
	arena_init(&arena, 1024);
	for (size_t i = 0; i < side->n_constants; i++) {
		const Synod__Definition__Constant *c = side->constants[i];

		pg_sql_add(sql, "%s", i ? " and " : begin);
		pg_sql_name(sql, c->column);
		pg_sql_add(sql, " = ");
		pg_sql_text(sql, part_text(c, &arena));
	}
	arena_free(&arena);
}

#include "connectors/sqlite/sql.h"

#include "proto/definition.pb-c.h"

/* A column without affinity tells a number from its text. */
const struct sql_dialect sqlite_sql_dialect = {'"', " AND ", sqlite_sql_literal,
					       1u << VALUE_INT64};

void sqlite_sql_add(struct sql *s, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	sql_format(s, &sqlite_sql_dialect, fmt, args);
	va_end(args);
}

void sqlite_sql_name(struct sql *s, const char *name)
{
	sql_quote(s, name, '"');
}

void sqlite_sql_literal(struct sql *s, const char *text)
{
	sql_quote(s, text, '\'');
}

void sqlite_sql_slice(struct sql *s, const char *begin,
		      const Synod__Definition__Side *side)
{
	sql_slice(s, &sqlite_sql_dialect, begin, side);
}

void sqlite_sql_select(struct sql *s, const struct connector_table *t)
{
	sql_add(s, "SELECT ");
	for (size_t i = 0; i < t->table->n_fields; i++) {
		sql_comma(s, i);
		if (t->table->fields[i]->is_retired)
			sql_add(s, "NULL");
		else
			sqlite_sql_name(s, t->side->columns[i]);
	}
	sqlite_sql_add(s, " FROM {%s}", t->side->table);
}

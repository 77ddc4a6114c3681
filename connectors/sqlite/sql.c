#include "connectors/sqlite/sql.h"

void sqlite_sql_name(struct sql *s, const char *name)
{
	sql_quote(s, name, '"');
}

void sqlite_sql_literal(struct sql *s, const char *text)
{
	sql_quote(s, text, '\'');
}

/* A column without affinity tells a number from its text. */
void sqlite_sql_slice(struct sql *s, const char *begin,
		      const Synod__Definition__Side *side)
{
	static const struct sql_dialect dialect = {
		'"', " AND ", sqlite_sql_literal, 1u << VALUE_INT64};

	sql_slice(s, &dialect, begin, side);
}

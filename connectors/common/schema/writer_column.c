#include "connectors/common/schema/writer_column.h"

#include <string.h>

const char *writer_add_column(const struct ddl_writer *w, const char *table,
			      const struct connector_alter *a,
			      const char *condition)
{
	return writer_text(w, "ALTER TABLE %s ADD COLUMN %s{%s} %s%s%s%s",
			   table, condition, a->column, a->native,
			   w->dialect == NATIVE_MARIADB ? " NULL" : "",
			   a->preset ? " DEFAULT " : "",
			   a->preset ? a->preset : "");
}

/* A cast to a text type would cut a long value, where an assignment refuses it.
 */
static const char *write_using(const struct ddl_writer *w,
			       const struct connector_alter *a,
			       enum column_conversion form)
{
	const char *collation = strstr(a->native, " COLLATE ");
	const int len = (int)(collation ? (size_t)(collation - a->native)
					: strlen(a->native));

	if (a->values == ALTER_CLEAR)
		return writer_text(w, " USING NULL, ALTER {%s} DROP NOT NULL",
				   a->column);
	if (a->values != ALTER_CAST || strncmp(a->native, "char", 4) == 0)
		return "";
	return writer_text(w, " USING {%s}%s::%.*s", a->column,
			   form == CONVERSION_THROUGH_TEXT ? "::text" : "", len,
			   a->native);
}

const char *writer_convert_column(const struct ddl_writer *w, const char *table,
				  const struct connector_alter *a,
				  enum column_conversion form)
{
	const bool drops_default = a->preset && (form > CONVERSION_DIRECT ||
						 a->values == ALTER_CLEAR);

	return writer_text(
		w, "ALTER TABLE %s ALTER COLUMN {%s} TYPE %s%s%s", table,
		a->column, a->native, write_using(w, a, form),
		drops_default
			? writer_text(w, ", ALTER {%s} DROP DEFAULT", a->column)
			: "");
}

const char *writer_modify_column(const struct ddl_writer *w, const char *table,
				 const struct connector_alter *a,
				 const char *attributes)
{
	return writer_text(w, "ALTER TABLE %s MODIFY COLUMN {%s} %s%s", table,
			   a->column, a->native, attributes);
}

struct ddl_change writer_replace_column(const struct ddl_writer *w,
					struct ddl_change removal,
					const struct connector_alter *a,
					const char *previous)
{
	const char **sql = &removal.statements[0].sql;

	if (w->dialect == NATIVE_MARIADB)
		*sql = writer_text(
			w, "%s, ADD COLUMN {%s} %s NULL %s", *sql, a->column,
			a->native,
			previous ? writer_text(w, "AFTER {%s}", previous)
				 : "FIRST");
	else
		*sql = writer_text(
			w, "BEGIN; %s; %s; COMMIT", *sql,
			writer_add_column(w, writer_path(w, a->table), a, ""));
	return removal;
}

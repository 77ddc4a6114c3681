/* DDL for SQLite, which can change little more than the indexes of a table. */
#include <string.h>

#include "connectors/common/schema/writer_dialect.h"

static const char needs_rebuild[] =
	"SQLite can only make this change by rebuilding the table";

static const char *write_column(const struct ddl_writer *w,
				const struct schema_object *o)
{
	const char *value =
		writer_default(w, writer_property(w, o, OBJECT_DEFAULT));
	const struct schema_object *identity =
		writer_property(w, o, OBJECT_IDENTITY);

	if (identity)
		return identity->options[0] || identity->is_rewritten
			       ? "INTEGER PRIMARY KEY AUTOINCREMENT NOT NULL"
			       : "INTEGER PRIMARY KEY NOT NULL";
	return writer_text(w, "%s%s%s%s", o->definition,
			   writer_property(w, o, OBJECT_NOT_NULL) ? " NOT NULL"
								  : "",
			   value ? " DEFAULT " : "", value ? value : "");
}

static const char *write_element(const struct ddl_writer *w,
				 const struct schema_object *o)
{
	if (o->kind == OBJECT_PRIMARY_KEY &&
	    writer_property(w,
			    schema_find_column(w->table, o->columns.names[0]),
			    OBJECT_IDENTITY))
		return NULL;
	return o->kind == OBJECT_INDEX && !o->is_constraint
		       ? NULL
		       : writer_constraint(w, o);
}

static void finish_table(const struct ddl_writer *w,
			 const struct schema_object *table, struct sql *out)
{
	sql_add(out, "%s%s;", table->definition[0] ? " " : "",
		table->definition);
	for (const struct schema_object *o = w->table.begin; o != w->table.end;
	     o++)
		if (o->kind == OBJECT_INDEX && !o->is_constraint &&
		    !o->obstacle)
			sql_add(out, " %s;",
				writer_index(w, o, "IF NOT EXISTS "));
}

static void add_object(struct ddl_draft *d)
{
	if (d->o->kind == OBJECT_INDEX && d->o->name[0])
		writer_put(d, STATEMENT_BRIEF, "%s",
			   writer_index(d->w, d->o, ""));
	else
		d->change.obstacle = needs_rebuild;
}

static void drop_object(struct ddl_draft *d)
{
	if (d->o->kind == OBJECT_INDEX && !d->o->is_constraint)
		writer_put(d, STATEMENT_BRIEF, "DROP INDEX IF EXISTS {%s}",
			   d->o->name);
	else
		d->change.obstacle = needs_rebuild;
}

static void alter_object(struct ddl_draft *d, const struct schema_object *from)
{
	if (d->o->kind != OBJECT_INDEX || from->is_constraint ||
	    d->o->is_constraint) {
		d->change.obstacle = needs_rebuild;
		return;
	}
	add_object(d);
	writer_put(d, STATEMENT_BRIEF, "DROP INDEX {%s}", from->name);
}

/* Without AUTOINCREMENT, there is no counter besides the rows. */
static void advance_counter(struct ddl_draft *d, const char *next_value)
{
	if (!next_value[0] || !d->o->options[0])
		return;
	writer_put(d, STATEMENT_BRIEF,
		   "INSERT INTO sqlite_sequence SELECT {'%s'}, 0 "
		   "WHERE {'%s'} NOT IN (SELECT name FROM sqlite_sequence); "
		   "UPDATE sqlite_sequence SET seq = max(seq, %s - 1) "
		   "WHERE name = {'%s'}",
		   d->o->table, d->o->table, next_value, d->o->table);
}

const struct writer_dialect writer_sqlite = {.column = write_column,
					     .element = write_element,
					     .finish_table = finish_table,
					     .add = add_object,
					     .drop = drop_object,
					     .alter = alter_object,
					     .advance = advance_counter};

/* DDL for MariaDB and MySQL. A column can only be redefined as a whole, so a
 * change of one property starts from the target's own definition. The connector
 * chooses the ALGORITHM and LOCK of a STATEMENT_ONLINE. */
#include <inttypes.h>
#include <string.h>

#include "connectors/common/schema/syntax.h"
#include "connectors/common/schema/writer_dialect.h"

/* -- columns --------------------------------------------------------------- */
static struct native type_of_column(const struct ddl_writer *w,
				    const char *name)
{
	const struct schema_object *column = schema_find_column(w->table, name);
	const char *rest = column ? column->definition : "";
	const char *base = syntax_take_name(&rest, w->arena);

	return native_parse(NATIVE_MARIADB,
			    writer_text(w, "%s%s", base,
					syntax_take_group(&rest, w->arena)));
}

static bool is_large_type(const struct native *type)
{
	return native_is(type, "tinytext|text|mediumtext|longtext|tinyblob|"
			       "blob|mediumblob|longblob|json");
}

static const char *default_value(const struct ddl_writer *w,
				 const struct schema_object *o)
{
	if (!o || o->is_rewritten)
		return writer_default(w, o);
	const struct native type = type_of_column(w, o->name);

	if (strcmp(o->definition, "CURRENT_TIMESTAMP") == 0 &&
	    native_is(&type, "datetime|timestamp"))
		return writer_text(w, "CURRENT_TIMESTAMP(%d)",
				   type.first > 0 ? type.first : 0);
	/* These take an expression in parentheses, and no literal. */
	return is_large_type(&type) || o->definition[0] == 'C'
		       ? writer_text(w, "(%s)", o->definition)
		       : o->definition;
}

static const char *write_column(const struct ddl_writer *w,
				const struct schema_object *o)
{
	const char *value =
		default_value(w, writer_property(w, o, OBJECT_DEFAULT));

	if (!o->is_rewritten || o->kind == OBJECT_GENERATED)
		return o->definition;
	return writer_text(
		w, "%s %s%s%s%s", o->definition,
		writer_property(w, o, OBJECT_NOT_NULL) ? "NOT NULL" : "NULL",
		value ? " DEFAULT " : "", value ? value : "",
		writer_property(w, o, OBJECT_IDENTITY) ? " AUTO_INCREMENT"
						       : "");
}

/* Replaces the words in a column's definition. If it lacks them, the text goes
 * before a CHECK, which must come last. */
static const char *replace_words(const struct ddl_writer *w,
				 const char *definition, const char *words,
				 const char *text)
{
	const char *begin = syntax_find(definition, words);
	const char *end = begin ? syntax_skip(begin, words) : NULL;

	if (!begin)
		begin = end = syntax_find(definition, "check");
	if (!begin)
		return writer_text(w, "%s %s", definition, text);
	return writer_text(w, "%.*s%s %s", (int)(begin - definition),
			   definition, text, end);
}

static void modify_column(struct ddl_draft *d, const char *name,
			  const char *words, const char *text)
{
	const struct schema_object *column =
		schema_find_column(d->w->table, name);

	if (!column)
		return;
	writer_put(d, STATEMENT_ONLINE, "ALTER TABLE %s MODIFY {%s} %s",
		   d->table, name,
		   replace_words(d->w,
				 replace_words(d->w, column->definition,
					       "default null", ""),
				 words, text));
}

/* -- indexes --------------------------------------------------------------- */
/* An index has at most 3,072 bytes, so long texts are indexed by a prefix. */
static const char *index_columns(const struct ddl_writer *w,
				 const struct schema_object *o)
{
	enum { INDEX_CHARS = 760, PREFIX_CHARS = 255 };
	struct sql s = {0};

	if (o->definition[0] || o->is_unique || !o->columns.n)
		return o->definition[0] ? o->definition
					: writer_names(w, o->columns);
	const int share = INDEX_CHARS / (int)o->columns.n;

	for (size_t i = 0; i < o->columns.n; i++) {
		const struct native type =
			type_of_column(w, o->columns.names[i]);

		sql_add(&s, "%s",
			writer_text(w, "%s{%s}", i ? ", " : "(",
				    o->columns.names[i]));
		if (is_large_type(&type) ||
		    (native_is(&type, "varchar|char|varbinary") &&
		     type.first > share))
			sql_add(&s, "(%d)",
				share < PREFIX_CHARS ? share : PREFIX_CHARS);
	}
	sql_add(&s, ")");
	return sql_finish(&s, w->arena);
}

static const char *write_element(const struct ddl_writer *w,
				 const struct schema_object *o)
{
	if (o->kind == OBJECT_PRIMARY_KEY)
		return writer_text(w, "PRIMARY KEY %s", index_columns(w, o));
	if (o->kind != OBJECT_INDEX || !o->name[0])
		return writer_constraint(w, o);
	const char *type = o->is_unique ? "UNIQUE" : o->options;

	return writer_text(w, "%s%sKEY {%s} %s", type, type[0] ? " " : "",
			   o->name, index_columns(w, o));
}

static void finish_table(const struct ddl_writer *w,
			 const struct schema_object *table, struct sql *out)
{
	const struct schema_object *identity =
		schema_find(w->table, OBJECT_IDENTITY, NULL);
	const struct native type =
		type_of_column(w, identity ? identity->name : "");

	sql_add(out, " %s",
		table->definition[0] ? table->definition
				     : "DEFAULT CHARACTER SET utf8mb4");
	if (w->first_key && native_is(&type, "int|bigint"))
		sql_add(out, " AUTO_INCREMENT = %" PRIu64, w->first_key);
	sql_add(out, "%s%s;", table->options[0] ? " " : "", table->options);
}

/* -- changes --------------------------------------------------------------- */
static const char *column_position(const struct ddl_draft *d)
{
	if (!d->o->parent[0])
		return " FIRST";
	return schema_find_column(d->w->table, d->o->parent)
		       ? writer_text(d->w, " AFTER {%s}", d->o->parent)
		       : "";
}

static void add_element(struct ddl_draft *d)
{
	const bool is_foreign_key = d->o->kind == OBJECT_FOREIGN_KEY;

	/* Otherwise the server copies the table. The source has checked the
	 * rows. */
	if (is_foreign_key)
		writer_put(d, STATEMENT_BRIEF,
			   "SET SESSION foreign_key_checks = 0");
	writer_put(d, STATEMENT_ONLINE, "ALTER TABLE %s ADD %s", d->table,
		   write_element(d->w, d->o));
}

static void add_object(struct ddl_draft *d)
{
	const struct ddl_writer *w = d->w;
	const struct schema_object *o = d->o;

	switch (o->kind) {
	case OBJECT_SEQUENCE:
		writer_put(d, STATEMENT_BRIEF,
			   "CREATE SEQUENCE IF NOT EXISTS %s %s %s;",
			   writer_path(w, o->name), o->options, o->definition);
		break;
	case OBJECT_PARTITION:
		writer_put(d, STATEMENT_BRIEF,
			   "ALTER TABLE %s ADD PARTITION (PARTITION {%s} %s)",
			   d->table, o->name, o->definition);
		break;
	case OBJECT_GENERATED:
		writer_put(d, STATEMENT_ONLINE,
			   "ALTER TABLE %s ADD COLUMN {%s} %s%s", d->table,
			   o->name, o->definition, column_position(d));
		break;
	case OBJECT_NOT_NULL:
		modify_column(d, o->name, "null", "NOT NULL");
		break;
	case OBJECT_DEFAULT:
		writer_set_default(d, default_value(w, o));
		break;
	case OBJECT_IDENTITY:
		modify_column(d, o->name, "auto_increment", "AUTO_INCREMENT");
		break;
	case OBJECT_VIEW:
		/* As the definer, Synod would lend its privileges to
		 * the query. */
		writer_put(
			d, STATEMENT_BRIEF,
			"CREATE OR REPLACE SQL SECURITY INVOKER VIEW %s AS %s %s",
			writer_path(w, o->name), o->definition, o->options);
		break;
	default:
		add_element(d);
	}
}

static void drop_object(struct ddl_draft *d)
{
	const struct schema_object *o = d->o;

	if (o->kind == OBJECT_NOT_NULL)
		modify_column(d, o->name, "not null", "NULL");
	else if (o->kind == OBJECT_IDENTITY)
		modify_column(d, o->name, "auto_increment", "");
	else if (o->is_in_column)
		modify_column(d, o->name,
			      writer_text(d->w, "check %s", o->definition), "");
	else if (o->kind == OBJECT_DEFAULT &&
		 schema_find(d->w->table, OBJECT_NOT_NULL, o->name))
		writer_put(d, STATEMENT_BRIEF,
			   "ALTER TABLE %s ALTER {%s} DROP DEFAULT", d->table,
			   o->name);
	else if (o->kind == OBJECT_DEFAULT)
		writer_put(d, STATEMENT_BRIEF,
			   "ALTER TABLE %s ALTER {%s} SET DEFAULT NULL",
			   d->table, o->name);
	else if (o->kind != OBJECT_PARTITION) /* see alter_table */
		writer_put(d, STATEMENT_ONLINE, "ALTER TABLE %s DROP %s {%s}",
			   d->table,
			   o->kind == OBJECT_INDEX   ? "INDEX"
			   : o->kind == OBJECT_CHECK ? "CONSTRAINT"
						     : "FOREIGN KEY",
			   o->name);
}

/* A partition that is gone may have been merged into another, so dropping it
 * could lose rows. Repartitioning cannot. */
static void alter_table(struct ddl_draft *d, const struct schema_object *from)
{
	if (strcmp(from->definition, d->o->definition) != 0)
		writer_put(d, STATEMENT_ONLINE, "ALTER TABLE %s COMMENT='' %s",
			   d->table, d->o->definition);
	if (strcmp(from->options, d->o->options) != 0)
		writer_put(d, STATEMENT_COPYING, "ALTER TABLE %s %s", d->table,
			   d->o->options[0] ? d->o->options
					    : "REMOVE PARTITIONING");
}

/* MariaDB gives a default of the current time the precision of its column,
 * except in SET DEFAULT. */
static void redefine_column(struct ddl_draft *d)
{
	const struct schema_object *o = d->o;
	const char *type = o->definition + strcspn(o->definition, " (");
	const char *now =
		syntax_after(o->definition, "default current_timestamp");
	const char *digits = now ? syntax_take_group(&now, d->w->arena) : "";

	writer_put(d, STATEMENT_ONLINE, "ALTER TABLE %s MODIFY {%s} %s%s",
		   d->table, o->name, o->definition, column_position(d));
	if (strlen(digits) > strlen("()") &&
	    strncmp(type, digits, strlen(digits)) != 0)
		writer_set_default(
			d, writer_text(d->w, "current_timestamp%s", digits));
}

static void alter_object(struct ddl_draft *d, const struct schema_object *from)
{
	const struct schema_object *o = d->o;

	if (o->kind == OBJECT_TABLE)
		alter_table(d, from);
	else if (o->kind == OBJECT_SEQUENCE)
		writer_put(d, STATEMENT_BRIEF, "ALTER SEQUENCE %s %s",
			   writer_path(d->w, o->name), o->definition);
	else if (o->kind == OBJECT_COLUMN)
		redefine_column(d);
	else if (o->kind == OBJECT_PRIMARY_KEY)
		writer_put(d, STATEMENT_ONLINE,
			   "ALTER TABLE %s DROP PRIMARY KEY, ADD %s", d->table,
			   write_element(d->w, o));
	else if (o->kind == OBJECT_INDEX)
		writer_put(d, STATEMENT_ONLINE,
			   "ALTER TABLE %s RENAME INDEX {%s} TO {%s}", d->table,
			   from->name, o->name);
	else if (o->kind == OBJECT_DEFAULT || o->kind == OBJECT_VIEW)
		add_object(d);
	if (o->kind != OBJECT_FOREIGN_KEY && o->kind != OBJECT_CHECK)
		return;
	/* These cannot be renamed. */
	writer_put(d, STATEMENT_BRIEF, "SET SESSION foreign_key_checks = 0");
	writer_put(d, STATEMENT_ONLINE, "ALTER TABLE %s DROP %s {%s}, ADD %s",
		   d->table,
		   o->kind == OBJECT_CHECK ? "CONSTRAINT" : "FOREIGN KEY",
		   from->name, write_element(d->w, o));
}

/* AUTO_INCREMENT is always past the table's rows. */
static void advance_counter(struct ddl_draft *d, const char *next_value)
{
	if (!next_value[0] || next_value[0] == '-')
		return;
	if (d->o->kind == OBJECT_SEQUENCE)
		writer_put(d, STATEMENT_BRIEF, "SELECT setval(%s, %s, 0)",
			   writer_path(d->w, d->o->name), next_value);
	else if (d->o->kind == OBJECT_IDENTITY &&
		 strverscmp(next_value, d->o->next_value) > 0)
		writer_put(d, STATEMENT_ONLINE,
			   "ALTER TABLE %s AUTO_INCREMENT = %s", d->table,
			   next_value);
}

const struct writer_dialect writer_mysql = {.column = write_column,
					    .element = write_element,
					    .finish_table = finish_table,
					    .add = add_object,
					    .drop = drop_object,
					    .alter = alter_object,
					    .advance = advance_counter};

/* The counterpart of rebuild_fill.c for MariaDB and MySQL. They have no
 * anonymous code blocks, so the statement is written from the model, and the
 * caller tries one form after the other. */
#include <string.h>

#include "connectors/common/schema/column_type.h"
#include "connectors/common/schema/rebuild.h"
#include "connectors/common/schema/syntax.h"
#include "connectors/common/schema/writer_dialect.h"

struct fill {
	struct ddl_writer w; /* for the copy */
	struct object_span replaced;
	struct name_list key; /* of the copy; empty without a primary key */
	enum rebuild_fill form;
};

/* -- the rows -------------------------------------------------------------- */
static const char *largest_unsigned(const struct column_type *type)
{
	return column_type_is(type, "tinyint")     ? "255"
	       : column_type_is(type, "smallint")  ? "65535"
	       : column_type_is(type, "mediumint") ? "16777215"
						   : "4294967295";
}

/* It should be no key that the migrated side has. */
static const char *make_up_key(const struct fill *f, const char *column)
{
	const struct column_type type =
		column_type_of(NATIVE_MARIADB, f->w.table, column);

	if (schema_find(f->w.table, OBJECT_IDENTITY, column))
		return "NULL";
	if (type.family == FAMILY_UUID)
		return "uuid()";
	if (!column_type_is_number(&type))
		return "concat('-', row_number() OVER ())";
	return writer_text(&f->w, "%s - CAST(row_number() OVER () AS SIGNED)",
			   syntax_find(type.definition, "unsigned")
				   ? largest_unsigned(&type)
				   : "0");
}

/* The value of the key's last column. */
static const char *write_key(const struct fill *f, const char *column)
{
	struct sql known = {0};

	if (f->form == FILL_NEW_KEYS ||
	    !schema_find_column(f->replaced, column))
		return make_up_key(f, column);
	if (f->form == FILL_PLAIN)
		return writer_text(&f->w, "{%s}", column);
	for (size_t i = 0; i < f->key.n; i++)
		if (schema_find_column(f->replaced, f->key.names[i]))
			sql_add(&known, "%s",
				writer_text(&f->w, "%s{%s}",
					    known.len ? ", " : "",
					    f->key.names[i]));
	return writer_text(
		&f->w,
		"IF({%s} IS NOT NULL AND row_number() OVER (PARTITION BY %s) = 1, {%s}, %s)",
		column, sql_finish(&known, f->w.arena), column,
		make_up_key(f, column));
}

/* Without a strict sql_mode, the server converts whatever does not fit. */
static const char *write_insert(const struct fill *f, const char *table,
				const char *copy)
{
	const char *last = f->key.n ? f->key.names[f->key.n - 1] : "";
	struct name_list names = {0};
	struct sql values = {0};

	for (const struct schema_object *o = f->w.table.begin;
	     o != f->w.table.end; o++) {
		const bool is_last = strcmp(o->name, last) == 0;

		if (o->kind != OBJECT_COLUMN ||
		    !(is_last || schema_find_column(f->replaced, o->name)))
			continue;
		sql_comma(&values, names.n);
		sql_add(&values, "%s",
			is_last ? write_key(f, o->name)
				: writer_text(&f->w, "{%s}", o->name));
		name_list_add(&names, o->name, f->w.arena);
	}
	return writer_text(
		&f->w,
		"SET SESSION sql_mode = 'NO_BACKSLASH_ESCAPES,NO_AUTO_VALUE_ON_ZERO' "
		"/*M! , check_constraint_checks = 0 */; "
		"DELETE FROM %s; INSERT INTO %s %s SELECT %s FROM %s",
		writer_path(&f->w, copy), writer_path(&f->w, copy),
		writer_names(&f->w, names), sql_finish(&values, f->w.arena),
		writer_path(&f->w, table));
}

/* -- constraints, which the mirror adds again ------------------------------ */
/* A counter needs its index, and a table without a primary key its unique one.
 */
static bool may_reject_rows(const struct fill *f, const struct schema_object *o)
{
	if (o->kind == OBJECT_CHECK)
		return !o->is_in_column;
	return o->kind == OBJECT_INDEX && o->is_unique && f->key.n &&
	       !(o->columns.n &&
		 schema_find(f->w.table, OBJECT_IDENTITY, o->columns.names[0]));
}

static void drop_constraints(const struct fill *f, const struct schema_model *m,
			     struct ddl_draft *d)
{
	for (const struct schema_object *o = m->objects; o != m->objects + m->n;
	     o++) {
		const bool is_of_copy =
			o >= f->w.table.begin && o < f->w.table.end;

		if (is_of_copy ? f->form != FILL_PLAIN && may_reject_rows(f, o)
			       : o->kind == OBJECT_FOREIGN_KEY &&
					 strcmp(o->parent, d->o->table) == 0)
			writer_put(d, STATEMENT_BRIEF, "%s",
				   writer_drop(&f->w, o).statements[0].sql);
	}
}

struct ddl_change rebuild_fill_mysql(const struct schema_model *target,
				     const char *table, const char *copy,
				     enum rebuild_fill form)
{
	struct fill f = {.w = {.dialect = NATIVE_MARIADB,
			       .arena = target->arena,
			       .table = schema_span(target, copy)},
			 .replaced = schema_span(target, table),
			 .form = form};
	const struct schema_object *key =
		schema_find(f.w.table, OBJECT_PRIMARY_KEY, NULL);
	struct ddl_draft d = {.w = &f.w,
			      .o = &(struct schema_object){.table = table}};

	if (key)
		f.key = key->columns;
	drop_constraints(&f, target, &d);
	writer_put(&d, STATEMENT_BRIEF, "%s",
		   rebuild_swap(&f.w, table, copy).statements[0].sql);
	d.change.statements[d.change.n - 1].locked_sql =
		write_insert(&f, table, copy);
	return d.change;
}

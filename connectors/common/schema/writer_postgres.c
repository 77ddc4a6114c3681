/* DDL for PostgreSQL. Whatever has to read a table does so in a statement of
 * its own, under a lock that admits writers. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/common/schema/syntax.h"
#include "connectors/common/schema/writer_dialect.h"

/* -- columns --------------------------------------------------------------- */
/* Does a sequence with these options start at w->first_key? */
static bool takes_first_key(const struct ddl_writer *w, const char *options)
{
	const char *max = syntax_after(options, "maxvalue");

	return w->first_key && (!max || (strtoll(max, NULL, 10) >= INT32_MAX &&
					 syntax_find(options, "minvalue 1")));
}

static const char *identity_clause(const struct ddl_writer *w,
				   const struct schema_object *o)
{
	const char *start = syntax_find(o->options, "start");
	const char *options = o->options;

	if (takes_first_key(w, options) &&
	    !syntax_skip(schema_find_column(w->table, o->name)->definition,
			 "smallint"))
		options = writer_text(w, "%.*sSTART WITH %" PRIu64,
				      start ? (int)(start - options) : 0,
				      options, w->first_key);
	if (o->parent[0])
		options = writer_text(w, "SEQUENCE NAME %s %s",
				      writer_path(w, o->parent), options);
	return writer_text(w, "GENERATED %s AS IDENTITY%s", o->definition,
			   options[0] ? writer_text(w, " (%s)", options) : "");
}

/* An unsigned bigint of MariaDB becomes a numeric, which cannot be an identity
 * column. It gets a sequence as a serial column does. NULL: it needs none. */
static const char *serial_name(const struct ddl_writer *w,
			       const struct schema_object *identity)
{
	const struct sql_path table =
		writer_split(w->dialect, identity->table, w->arena);

	if (!syntax_skip(
		    schema_find_column(w->table, identity->name)->definition,
		    "numeric"))
		return NULL;
	return writer_text(
		w, "{%s.%s}", table.schema,
		writer_shorten(
			writer_text(w, "%s_%s_seq", table.name, identity->name),
			w->arena));
}

static struct schema_object
serial_sequence(const struct ddl_writer *w,
		const struct schema_object *identity)
{
	struct schema_object o = {.kind = OBJECT_SEQUENCE,
				  .table = identity->table,
				  .name = serial_name(w, identity),
				  .definition = "AS bigint",
				  .options = ""};

	name_list_add(&o.columns, identity->name, w->arena);
	return o;
}

static const char *write_column(const struct ddl_writer *w,
				const struct schema_object *o)
{
	const char *value =
		writer_default(w, writer_property(w, o, OBJECT_DEFAULT));
	const struct schema_object *identity =
		writer_property(w, o, OBJECT_IDENTITY);
	const char *tail = "";

	if (identity && serial_name(w, identity))
		tail = writer_text(w, " DEFAULT nextval({'%s'})",
				   serial_name(w, identity));
	else if (identity)
		tail = writer_text(w, " %s", identity_clause(w, identity));
	else if (value)
		tail = writer_text(w, " DEFAULT %s", value);
	return writer_text(w, "%s%s%s", o->definition,
			   writer_property(w, o, OBJECT_NOT_NULL) ? " NOT NULL"
								  : "",
			   tail);
}

/* -- tables ---------------------------------------------------------------- */
static const char *write_element(const struct ddl_writer *w,
				 const struct schema_object *o)
{
	return o->kind == OBJECT_INDEX && !o->is_constraint
		       ? NULL
		       : writer_constraint(w, o);
}

const char *writer_in_schema(const struct ddl_writer *w, const char *path,
			     const char *statement)
{
	const char *schema = writer_create_schema(w, path);

	return schema ? writer_text(w, "%s %s", schema, statement) : statement;
}

static const char *create_sequence(const struct ddl_writer *w,
				   const struct schema_object *o)
{
	return writer_in_schema(
		w, o->name,
		writer_text(w, "CREATE SEQUENCE IF NOT EXISTS %s %s %s;",
			    writer_path(w, o->name), o->definition,
			    takes_first_key(w, o->definition)
				    ? writer_text(w, "START WITH %" PRIu64,
						  w->first_key)
				    : o->options));
}

static const char *own_sequence(const struct ddl_writer *w,
				const struct schema_object *o)
{
	return o->columns.n
		       ? writer_text(w, " ALTER SEQUENCE %s OWNED BY %s.{%s};",
				     writer_path(w, o->name),
				     writer_path(w, o->table),
				     o->columns.names[0])
		       : "";
}

static void finish_table(const struct ddl_writer *w,
			 const struct schema_object *table, struct sql *out)
{
	sql_add(out, "%s%s;", table->options[0] ? " " : "", table->options);
	for (const struct schema_object *at = w->table.begin;
	     at != w->table.end; at++) {
		struct schema_object o = *at;

		if (o.obstacle)
			continue;
		if (o.kind == OBJECT_IDENTITY && serial_name(w, at))
			o = serial_sequence(w, at);
		if (o.kind == OBJECT_SEQUENCE) {
			sql_insert(
				out, 0,
				writer_text(w, "%s ", create_sequence(w, &o)));
			sql_add(out, "%s", own_sequence(w, &o));
		} else if (o.kind == OBJECT_PARTITION) {
			sql_add(out, " %s",
				writer_create_partition(w, &o,
							"IF NOT EXISTS "));
		} else if (o.kind == OBJECT_INDEX && !o.is_constraint) {
			sql_add(out, " %s;",
				writer_index(w, &o, "IF NOT EXISTS "));
		}
	}
}

/* -- indexes and constraints ----------------------------------------------- */
static bool is_partitioned(const struct ddl_draft *d)
{
	return schema_find(d->w->table, OBJECT_TABLE, NULL)->options[0];
}

static const char *index_path(const struct ddl_draft *d, const char *name)
{
	return writer_text(
		d->w, "{%s.%s}",
		writer_split(NATIVE_POSTGRES, d->o->table, d->w->arena).schema,
		name);
}

static void attach_index(struct ddl_draft *d)
{
	const char *deferrable = syntax_find(d->o->options, "deferrable");

	writer_put(
		d, STATEMENT_BRIEF,
		"ALTER TABLE %s ADD CONSTRAINT {%s} UNIQUE USING INDEX {%s} %s",
		d->table, d->o->name, d->o->name, deferrable ? deferrable : "");
}

/* The index of a partitioned table adopts those of its partitions. */
static void add_partitioned_index(struct ddl_draft *d)
{
	struct schema_object part = *d->o;

	for (size_t i = 0; i < d->o->uses.n; i++) {
		part.table = d->o->uses.names[i];
		part.name = d->o->details.names[i];
		if (schema_find(d->w->table, OBJECT_PARTITION, part.table))
			writer_put(d, STATEMENT_ONLINE, "%s",
				   writer_index(d->w, &part,
						"CONCURRENTLY IF NOT EXISTS "));
	}
	writer_put(d, STATEMENT_BRIEF, "%s", writer_index(d->w, d->o, ""));
}

/* The cleanup spares a valid index of that name, which is somebody else's. */
static void build_index(struct ddl_draft *d, const struct schema_object *o)
{
	const char *path = index_path(d, o->name);

	writer_put(
		d, STATEMENT_ONLINE, "%s",
		writer_index(d->w, o,
			     d->w->may_block_writers ? "" : "CONCURRENTLY "));
	d->change.cleanup.sql =
		writer_if(d->w,
			  writer_text(d->w,
				      "EXISTS (SELECT FROM pg_index "
				      "WHERE indexrelid = to_regclass({'%s'}) "
				      "AND indrelid = to_regclass({'%s'}) "
				      "AND NOT indisvalid)",
				      path, d->table),
			  writer_text(d->w, "DROP INDEX %s", path));
}

static void add_index(struct ddl_draft *d)
{
	const struct schema_object *o = d->o;

	if (o->is_constraint && (!o->is_unique || is_partitioned(d))) {
		writer_put(d, STATEMENT_BRIEF, "%s",
			   writer_add_constraint(d->w, o));
	} else if (is_partitioned(d)) {
		add_partitioned_index(d);
	} else {
		build_index(d, o);
		if (o->is_constraint)
			attach_index(d);
	}
}

/* The source may have rows that violate its own foreign key. The key is then
 * still needed, for new rows and for the cascades that MySQL does not log. A
 * bidirectional side drops it instead, and tries again later. */
static bool stays_unvalidated(const struct ddl_draft *d)
{
	return d->o->kind == OBJECT_FOREIGN_KEY && !d->w->first_key;
}

static void validate_constraint(struct ddl_draft *d, const char *name)
{
	writer_put(d, STATEMENT_ONLINE,
		   "ALTER TABLE %s VALIDATE CONSTRAINT {%s}", d->table, name);
	if (stays_unvalidated(d))
		return;
	d->change.cleanup.sql = writer_if(
		d->w,
		writer_text(d->w,
			    "EXISTS (SELECT FROM pg_constraint "
			    "WHERE conrelid = to_regclass({'%s'}) "
			    "AND conname = {'%s'} AND NOT convalidated)",
			    d->table, name),
		writer_text(d->w, "ALTER TABLE %s DROP CONSTRAINT {%s}",
			    d->table, name));
}

static bool is_leaf(const struct schema_object *o)
{
	return o->kind == OBJECT_PARTITION && !o->options[0];
}

/* Before version 18, only a partition can have a key that is NOT VALID. Their
 * table adopts those keys once all are valid. */
static void add_partition_keys(struct ddl_draft *d)
{
	const struct ddl_writer *w = d->w;

	for (const struct schema_object *o = w->table.begin; o != w->table.end;
	     o++) {
		if (!is_leaf(o))
			continue;
		const char *path = writer_path(w, o->name);

		writer_put(
			d, STATEMENT_BRIEF, "%s",
			writer_if(
				w,
				writer_text(
					w,
					"NOT EXISTS (SELECT FROM pg_constraint "
					"WHERE conrelid = to_regclass({'%s'}) "
					"AND conname = {'%s'})",
					path, d->o->name),
				writer_text(w,
					    "ALTER TABLE %s ADD %s NOT VALID",
					    path, writer_constraint(w, d->o))));
	}
	for (const struct schema_object *o = w->table.begin; o != w->table.end;
	     o++)
		if (is_leaf(o))
			writer_put(d, STATEMENT_ONLINE,
				   "ALTER TABLE %s VALIDATE CONSTRAINT {%s}",
				   writer_path(w, o->name), d->o->name);
}

static void add_constraint(struct ddl_draft *d)
{
	if (d->o->kind == OBJECT_FOREIGN_KEY && is_partitioned(d)) {
		if (stays_unvalidated(d))
			add_partition_keys(d);
		writer_put(d, STATEMENT_BRIEF, "%s",
			   writer_add_constraint(d->w, d->o));
		return;
	}
	writer_put(d, STATEMENT_BRIEF, "ALTER TABLE %s ADD %s NOT VALID",
		   d->table, writer_constraint(d->w, d->o));
	if (!d->o->is_invalid)
		validate_constraint(d, d->o->name);
}

/* A valid CHECK spares SET NOT NULL its scan. */
static void add_not_null(struct ddl_draft *d)
{
	static const char check[] = WRITER_TEMPORARY_NAME;

	writer_put(d, STATEMENT_BRIEF,
		   "ALTER TABLE %s DROP CONSTRAINT IF EXISTS %s, "
		   "ADD CONSTRAINT %s CHECK ({%s} IS NOT NULL) NOT VALID",
		   d->table, check, check, d->o->name);
	validate_constraint(d, check);
	writer_put(d, STATEMENT_BRIEF,
		   "ALTER TABLE %s ALTER {%s} SET NOT NULL; "
		   "ALTER TABLE %s DROP CONSTRAINT %s",
		   d->table, d->o->name, d->table, check);
}

static void replace_key(struct ddl_draft *d, const struct schema_object *from)
{
	struct schema_object index = *d->o;

	if (is_partitioned(d)) {
		writer_put(d, STATEMENT_BRIEF,
			   "ALTER TABLE %s DROP CONSTRAINT {%s}, ADD %s",
			   d->table, from->name, writer_constraint(d->w, d->o));
		return;
	}
	index.name = writer_text(d->w, WRITER_TEMPORARY_NAME "_%s", from->name);
	writer_put(d, STATEMENT_ONLINE, "DROP INDEX CONCURRENTLY IF EXISTS %s",
		   index_path(d, index.name));
	build_index(d, &index);
	d->change.cleanup = d->change.statements[0];
	writer_put(d, STATEMENT_BRIEF,
		   "ALTER TABLE %s DROP CONSTRAINT {%s}, ADD CONSTRAINT {%s} "
		   "PRIMARY KEY USING INDEX {%s}",
		   d->table, from->name,
		   d->o->name[0] ? d->o->name : from->name, index.name);
}

/* -- types ----------------------------------------------------------------- */
static void add_type(struct ddl_draft *d)
{
	const struct ddl_writer *w = d->w;
	const char *name = writer_path(w, d->o->name);
	const char *create = writer_create_type(w, d->o);

	writer_put(
		d, STATEMENT_BRIEF, "%s",
		writer_in_schema(
			w, d->o->name,
			writer_if(w,
				  writer_text(w, "to_regtype({'%s'}) IS NULL",
					      name),
				  create)));
}

/* -- changes --------------------------------------------------------------- */
static void add_identity(struct ddl_draft *d)
{
	const struct schema_object sequence = serial_sequence(d->w, d->o);

	if (sequence.name)
		writer_put(
			d, STATEMENT_BRIEF,
			"%s%s ALTER TABLE %s ALTER {%s} SET DEFAULT nextval({'%s'})",
			create_sequence(d->w, &sequence),
			own_sequence(d->w, &sequence), d->table, d->o->name,
			sequence.name);
	else
		writer_put(d, STATEMENT_BRIEF,
			   "ALTER TABLE %s ALTER {%s} ADD %s", d->table,
			   d->o->name, identity_clause(d->w, d->o));
}

static void add_object(struct ddl_draft *d)
{
	const struct ddl_writer *w = d->w;
	const struct schema_object *o = d->o;

	switch (o->kind) {
	case OBJECT_ENUM:
	case OBJECT_DOMAIN:
		add_type(d);
		break;
	case OBJECT_SEQUENCE:
		writer_put(d, STATEMENT_BRIEF, "%s%s", create_sequence(w, o),
			   own_sequence(w, o));
		break;
	case OBJECT_PARTITION:
		writer_add_partition(d);
		break;
	case OBJECT_GENERATED:
		writer_put(d, STATEMENT_COPYING,
			   "ALTER TABLE %s ADD COLUMN {%s} %s", d->table,
			   o->name, o->definition);
		break;
	case OBJECT_NOT_NULL:
		add_not_null(d);
		break;
	case OBJECT_DEFAULT:
		writer_set_default(d, writer_default(w, o));
		break;
	case OBJECT_IDENTITY:
		add_identity(d);
		break;
	case OBJECT_INDEX:
		add_index(d);
		break;
	case OBJECT_PRIMARY_KEY:
		writer_put(d, STATEMENT_COPYING, "%s",
			   writer_add_constraint(w, o));
		break;
	case OBJECT_CHECK:
	case OBJECT_FOREIGN_KEY:
		add_constraint(d);
		break;
	case OBJECT_VIEW:
		writer_add_view(d);
		break;
	default:
		break;
	}
}

static void drop_object(struct ddl_draft *d)
{
	static const char *const properties[OBJECT__N] = {
		[OBJECT_NOT_NULL] = "NOT NULL",
		[OBJECT_DEFAULT] = "DEFAULT",
		[OBJECT_IDENTITY] = "IDENTITY"};
	const struct schema_object *o = d->o;

	if (properties[o->kind])
		writer_put(d, STATEMENT_BRIEF,
			   "ALTER TABLE %s ALTER {%s} DROP %s", d->table,
			   o->name, properties[o->kind]);
	else if (o->kind <= OBJECT_PARTITION)
		writer_put(d, STATEMENT_BRIEF, "DROP %s IF EXISTS %s",
			   o->kind == OBJECT_PARTITION ? "TABLE" : "TYPE",
			   writer_path(d->w, o->name));
	else if (o->kind == OBJECT_INDEX && !o->is_constraint)
		writer_put(d, STATEMENT_BRIEF, "DROP INDEX IF EXISTS %s",
			   index_path(d, o->name));
	else
		writer_put(d, STATEMENT_BRIEF,
			   "ALTER TABLE %s DROP CONSTRAINT IF EXISTS {%s}",
			   d->table, o->name);
	writer_mark_partition(d);
}

static void alter_constraint(struct ddl_draft *d,
			     const struct schema_object *from)
{
	const struct schema_object *o = d->o;
	const bool is_renamed = strcmp(from->name, o->name) != 0;

	if (o->kind == OBJECT_PRIMARY_KEY &&
	    !name_list_equals(from->columns, o->columns)) {
		replace_key(d, from);
	} else if (o->kind == OBJECT_INDEX && from->is_invalid) {
		d->change = writer_drop(d->w, from);
		add_index(d);
	} else if (from->is_invalid && !o->is_invalid) {
		validate_constraint(d, from->name);
	} else if (is_renamed && o->kind == OBJECT_INDEX) {
		writer_put(d, STATEMENT_BRIEF, "ALTER INDEX %s RENAME TO {%s}",
			   index_path(d, from->name), o->name);
	} else if (is_renamed) {
		writer_put(d, STATEMENT_BRIEF,
			   "ALTER TABLE %s RENAME CONSTRAINT {%s} TO {%s}",
			   d->table, from->name, o->name);
	} else if (o->is_constraint && !from->is_constraint) {
		attach_index(d);
	}
}

/* A renamed sequence arrives as a new one, at the start of the key range. */
static void alter_default(struct ddl_draft *d, const struct schema_object *from)
{
	add_object(d);
	if (!d->change.n || !d->w->first_key || !from->uses.n ||
	    !d->o->uses.n || name_list_equals(from->uses, d->o->uses))
		return;
	const char *sequence = writer_path(d->w, d->o->uses.names[0]);
	const char **sql = &d->change.statements[0].sql;

	*sql = writer_text(d->w,
			   "%s; SELECT setval({'%s'}, greatest(a.last_value, "
			   "b.last_value)) FROM %s a, %s b",
			   *sql, sequence, sequence,
			   writer_path(d->w, from->uses.names[0]));
}

static void alter_identity(struct ddl_draft *d,
			   const struct schema_object *from)
{
	const struct schema_object *o = d->o;

	writer_put(d, STATEMENT_BRIEF,
		   "ALTER TABLE %s ALTER {%s} SET GENERATED %s", d->table,
		   o->name, o->definition);
	if (o->parent[0] && strcmp(o->parent, from->parent) != 0)
		writer_put(d, STATEMENT_BRIEF, "%s",
			   writer_rename_table(d->w, from->parent, o->parent));
}

static void alter_object(struct ddl_draft *d, const struct schema_object *from)
{
	const struct schema_object *o = d->o;
	const bool has_path =
		o->kind == OBJECT_VIEW ||
		(o->kind <= OBJECT_PARTITION && o->kind != OBJECT_TABLE);

	if (has_path && strcmp(from->name, o->name) != 0)
		writer_put(d, STATEMENT_BRIEF, "%s",
			   writer_rename(d->w,
					 o->kind <= OBJECT_DOMAIN ? "TYPE"
								  : "TABLE",
					 from->name, o->name));
	else if (o->kind == OBJECT_ENUM)
		writer_alter_enum(d, from);
	else if (o->kind == OBJECT_DOMAIN || o->kind == OBJECT_TABLE)
		d->change.obstacle =
			"Synod cannot alter it; change it on the target too";
	else if (o->kind == OBJECT_SEQUENCE)
		writer_put(d, STATEMENT_BRIEF, "ALTER SEQUENCE %s %s",
			   writer_path(d->w, o->name), o->definition);
	else if (o->kind == OBJECT_COLUMN && from->kind == OBJECT_GENERATED)
		writer_put(d, STATEMENT_BRIEF,
			   "ALTER TABLE %s ALTER {%s} DROP EXPRESSION",
			   d->table, o->name);
	else if (o->kind == OBJECT_COLUMN)
		d->change.column =
			(struct connector_alter){.table = o->table,
						 .column = o->name,
						 .native = o->definition,
						 .values = ALTER_CAST};
	else if (o->kind == OBJECT_IDENTITY)
		alter_identity(d, from);
	else if (o->kind == OBJECT_DEFAULT)
		alter_default(d, from);
	else if (o->kind == OBJECT_VIEW)
		writer_alter_view(d);
	else
		alter_constraint(d, from);
}

static void advance_counter(struct ddl_draft *d, const char *next_value)
{
	const struct schema_object *o = d->o;
	const bool has_column = o->kind != OBJECT_SEQUENCE;
	const char *name = writer_path(d->w, !has_column ? o->name
					     : o->kind == OBJECT_IDENTITY
						     ? o->parent
						     : o->uses.names[0]);
	const char *rows =
		has_column
			? writer_text(
				  d->w,
				  ", ((SELECT max({%s}) FROM %s) + seqincrement), "
				  "((SELECT min({%s}) FROM %s) + seqincrement)",
				  o->name, d->table, o->name, d->table)
			: "";

	/* The order by the increment's sign also serves a
	 * descending sequence. */
	/* clang-format off */
	writer_put(
		d, STATEMENT_ONLINE,
		"SELECT setval(seqrelid, ("
			"SELECT v::bigint "
			"FROM (VALUES (last_value + is_called::int * seqincrement), (%s)%s) c (v) "
			"ORDER BY v * sign(seqincrement::numeric) DESC NULLS LAST "
			"LIMIT 1), false) "
		"FROM pg_sequence, %s "
		"WHERE seqrelid = {'%s'}::regclass",
		next_value[0] ? next_value : "NULL", rows, name, name);
	/* clang-format on */
}

const struct writer_dialect writer_postgres = {.column = write_column,
					       .element = write_element,
					       .finish_table = finish_table,
					       .add = add_object,
					       .drop = drop_object,
					       .alter = alter_object,
					       .advance = advance_counter};

#include "connectors/common/schema/writer.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "base/digest.h"
#include "connectors/common/schema/defaults.h"
#include "connectors/common/schema/writer_dialect.h"
#include "connectors/interface/connector.h"

static const struct writer_dialect *dialect_of(const struct ddl_writer *w)
{
	return w->dialect == NATIVE_POSTGRES  ? &writer_postgres
	       : w->dialect == NATIVE_MARIADB ? &writer_mysql
					      : &writer_sqlite;
}

/* -- texts ----------------------------------------------------------------- */
char writer_quote(enum native_kind dialect)
{
	return dialect == NATIVE_MARIADB ? '`' : '"';
}

static void put_literal(struct sql *s, const char *text)
{
	sql_quote(s, text, '\'');
}

static const char *format_text(const struct ddl_writer *w, const char *fmt,
			       va_list args)
{
	const struct sql_dialect quoting = {
		.name_quote = writer_quote(w->dialect), .text = put_literal};
	struct sql s;

	sql_init(&s);
	sql_format(&s, &quoting, fmt, args);
	return sql_finish(&s, w->arena);
}

const char *writer_text(const struct ddl_writer *w, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	const char *text = format_text(w, fmt, args);

	va_end(args);
	return text;
}

void writer_put(struct ddl_draft *d, enum statement_mode mode, const char *fmt,
		...)
{
	struct ddl_change *c = &d->change;
	va_list args;

	c->statements = arena_widen(d->w->arena, c->statements, c->n, 1,
				    sizeof *c->statements);
	va_start(args, fmt);
	c->statements[c->n] = (struct connector_statement){
		.sql = format_text(d->w, fmt, args),
		.mode = mode,
		.table = d->o->table,
		.needs_previous = c->n > 0};
	va_end(args);
	c->n++;
}

struct sql_path writer_split(enum native_kind dialect, const char *path,
			     struct arena *arena)
{
	static const char main_schema[] = "main.";
	struct sql_path parts;

	if (dialect == NATIVE_SQLITE &&
	    strncasecmp(path, main_schema, strlen(main_schema)) == 0)
		path += strlen(main_schema);
	if (dialect == NATIVE_SQLITE ||
	    !sql_parse_path(path, writer_quote(dialect), arena, &parts))
		parts = (struct sql_path){.name = arena_strdup(arena, path)};
	/* The default would be the schema that is named after Synod's role. */
	if (dialect == NATIVE_POSTGRES && !parts.schema)
		parts.schema = arena_strdup(arena, "public");
	return parts;
}

const char *writer_path(const struct ddl_writer *w, const char *path)
{
	const struct sql_path parts = writer_split(w->dialect, path, w->arena);

	return writer_text(w, "{%s.%s}", parts.schema, parts.name);
}

const char *writer_shorten(const char *name, struct arena *arena)
{
	enum {
		NAME_BYTES = 63,
		DIGEST_BYTES = 9,
		UTF8_MASK = 0xc0,
		UTF8_TAIL = 0x80
	};
	int len = NAME_BYTES - DIGEST_BYTES;

	if (strlen(name) <= NAME_BYTES)
		return name;
	while (len > 0 && ((unsigned char)name[len] & UTF8_MASK) == UTF8_TAIL)
		len--;
	return schema_text(arena, "%.*s_%08" PRIx32, len, name,
			   (uint32_t)digest64(name, strlen(name)));
}

const char *writer_names(const struct ddl_writer *w, struct name_list names)
{
	struct sql s = {0};

	sql_add(&s, "(");
	for (size_t i = 0; i < names.n; i++) {
		sql_comma(&s, i);
		sql_quote(&s, names.names[i], writer_quote(w->dialect));
	}
	sql_add(&s, ")");
	return sql_finish(&s, w->arena);
}

const char *writer_if(const struct ddl_writer *w, const char *condition,
		      const char *statement)
{
	const char *body = writer_text(w, "BEGIN IF %s THEN %s; END IF; END",
				       condition, statement);
	const char *tag = "$synod$";

	for (int i = 1; strstr(body, tag); i++)
		tag = writer_text(w, "$synod%d$", i);
	return writer_text(w, "DO %s %s %s;", tag, body, tag);
}

/* -- constraints and indexes ----------------------------------------------- */
const char *writer_key_actions(enum native_kind dialect,
			       const struct foreign_key *key,
			       struct arena *arena)
{
	struct sql s;

	sql_init(&s);
	if (key->on_delete)
		sql_add(&s, " ON DELETE %s",
			foreign_key_action_name(key->on_delete));
	if (key->on_update)
		sql_add(&s, " ON UPDATE %s",
			foreign_key_action_name(key->on_update));
	if (key->is_deferrable && dialect != NATIVE_MARIADB)
		sql_add(&s, " DEFERRABLE%s",
			key->is_deferred ? " INITIALLY DEFERRED" : "");
	const char *text = sql_finish(&s, arena);

	return text + (text[0] == ' ');
}

const char *writer_constraint(const struct ddl_writer *w,
			      const struct schema_object *o)
{
	const char *name =
		o->name[0] ? writer_text(w, "CONSTRAINT {%s} ", o->name) : "";

	if (o->kind == OBJECT_CHECK)
		return writer_text(w, "%sCHECK %s", name, o->definition);
	if (o->kind == OBJECT_FOREIGN_KEY)
		return writer_text(w, "%sFOREIGN KEY %s REFERENCES %s %s%s%s",
				   name, writer_names(w, o->columns),
				   writer_path(w, o->parent),
				   writer_names(w, o->details),
				   o->definition[0] ? " " : "", o->definition);
	if (o->options[0])
		return writer_text(w, "%s%s", name, o->options);
	return writer_text(w, "%s%s %s", name,
			   o->kind == OBJECT_PRIMARY_KEY ? "PRIMARY KEY"
							 : "UNIQUE",
			   writer_names(w, o->columns));
}

const char *writer_add_constraint(const struct ddl_writer *w,
				  const struct schema_object *o)
{
	return writer_text(w, "ALTER TABLE %s ADD %s;",
			   writer_path(w, o->table), writer_constraint(w, o));
}

const char *writer_index(const struct ddl_writer *w,
			 const struct schema_object *o, const char *how)
{
	return writer_text(w, "CREATE %sINDEX %s{%s} ON %s %s",
			   o->is_unique ? "UNIQUE " : "", how, o->name,
			   writer_path(w, o->table),
			   o->definition[0] ? o->definition
					    : writer_names(w, o->columns));
}

/* -- tables ---------------------------------------------------------------- */
const struct schema_object *writer_property(const struct ddl_writer *w,
					    const struct schema_object *column,
					    enum object_kind kind)
{
	const struct schema_object *o =
		schema_find(w->table, kind, column->name);

	return o && !o->obstacle ? o : NULL;
}

const char *writer_default(const struct ddl_writer *w,
			   const struct schema_object *o)
{
	if (!o || !o->is_rewritten)
		return o ? o->definition : NULL;
	const struct column_type type =
		column_type_of(w->dialect, w->table, o->name);

	return defaults_write(o->definition, &type, w->arena);
}

void writer_set_default(struct ddl_draft *d, const char *value)
{
	if (value)
		writer_put(d, STATEMENT_BRIEF,
			   "ALTER TABLE %s ALTER {%s} SET DEFAULT %s", d->table,
			   d->o->name, value);
	else
		d->change.obstacle =
			defaults_why_unfit(d->o->definition, d->w->arena);
}

const char *writer_create_table(const struct ddl_writer *w)
{
	const struct schema_object *table =
		schema_find(w->table, OBJECT_TABLE, NULL);
	const struct writer_dialect *dialect = dialect_of(w);
	struct sql s = {0};
	size_t n = 0;

	sql_add(&s, "CREATE TABLE IF NOT EXISTS %s (",
		writer_path(w, table->table));
	for (const struct schema_object *o = w->table.begin; o != w->table.end;
	     o++) {
		const char *text = NULL;

		if (o->obstacle || o->is_in_column)
			continue;
		if (o->kind == OBJECT_COLUMN || o->kind == OBJECT_GENERATED)
			text = writer_text(w, "{%s} %s", o->name,
					   dialect->column(w, o));
		else if (o->kind >= OBJECT_PRIMARY_KEY &&
			 o->kind <= OBJECT_FOREIGN_KEY)
			text = dialect->element(w, o);
		if (text)
			sql_add(&s, "%s%s", n++ ? ", " : "", text);
	}
	sql_add(&s, ")");
	dialect->finish_table(w, table, &s);
	return sql_finish(&s, w->arena);
}

const char *writer_create_schema(const struct ddl_writer *w, const char *path)
{
	const char *schema = writer_split(w->dialect, path, w->arena).schema;

	if (w->dialect != NATIVE_POSTGRES || strcmp(schema, "public") == 0)
		return NULL;
	schema = writer_text(w, "{%s}", schema);
	/* IF NOT EXISTS would need the privilege even if the schema exists. */
	return writer_if(
		w, writer_text(w, "to_regnamespace({'%s'}) IS NULL", schema),
		writer_text(w, "CREATE SCHEMA %s", schema));
}

const char *writer_require_empty(const struct ddl_writer *w, const char *table)
{
	const char *has_rows = writer_text(w, "EXISTS (SELECT 1 FROM %s)",
					   writer_path(w, table));

	/* With the default SQLSTATE, the message would be withheld. */
	if (w->dialect == NATIVE_POSTGRES)
		return writer_if(
			w, has_rows,
			"RAISE check_violation USING MESSAGE = 'it is not empty'");
	/* The others cannot raise an error in plain SQL, so this overflows. */
	return writer_text(w, "SELECT abs(-9223372036854775807 - %s);",
			   has_rows);
}

const char *writer_drop_if_empty(const struct ddl_writer *w, const char *table,
				 bool ignores_dependents)
{
	const char *path = writer_path(w, table),
		   *guard = writer_require_empty(w, table);

	if (w->dialect == NATIVE_POSTGRES)
		return writer_text(w, "LOCK TABLE %s; %s DROP TABLE %s%s", path,
				   guard, path,
				   ignores_dependents ? " CASCADE" : "");
	if (w->dialect == NATIVE_SQLITE)
		return writer_text(w,
				   "BEGIN IMMEDIATE; %s DROP TABLE %s; COMMIT",
				   guard, path);
	/* If the guard fails, the lock ends with the session. */
	return writer_text(
		w, "%sLOCK TABLES %s WRITE; %s DROP TABLE %s; UNLOCK TABLES",
		ignores_dependents ? "SET SESSION foreign_key_checks = 0; "
				   : "",
		path, guard, path);
}

const char *writer_rename(const struct ddl_writer *w, const char *kind,
			  const char *from, const char *to)
{
	const struct sql_path was = writer_split(w->dialect, from, w->arena);
	const struct sql_path now = writer_split(w->dialect, to, w->arena);
	const char *schema = writer_create_schema(w, to), *move = "";

	if (w->dialect != NATIVE_POSTGRES)
		return writer_text(w, "ALTER %s %s RENAME TO %s", kind,
				   writer_path(w, from), writer_path(w, to));
	if (strcmp(was.schema, now.schema) != 0)
		move = writer_text(w, "%sALTER %s %s SET SCHEMA {%s}; ",
				   schema ? schema : "", kind,
				   writer_path(w, from), now.schema);
	return strcmp(was.name, now.name) == 0
		       ? move
		       : writer_text(w, "%sALTER %s {%s.%s} RENAME TO {%s}",
				     move, kind, now.schema, was.name,
				     now.name);
}

const char *writer_rename_table(const struct ddl_writer *w, const char *from,
				const char *to)
{
	return writer_rename(w, "TABLE", from, to);
}

/* -- changes --------------------------------------------------------------- */
static struct ddl_draft begin_draft(const struct ddl_writer *w,
				    const struct schema_object *o)
{
	return (struct ddl_draft){
		.w = w,
		.o = o,
		.table = o->table[0] ? writer_path(w, o->table) : ""};
}

struct ddl_change writer_add(const struct ddl_writer *w,
			     const struct schema_object *o)
{
	struct ddl_draft d = begin_draft(w, o);

	dialect_of(w)->add(&d);
	return d.change;
}

struct ddl_change writer_drop(const struct ddl_writer *w,
			      const struct schema_object *o)
{
	struct ddl_draft d = begin_draft(w, o);

	if (o->kind == OBJECT_TABLE)
		writer_put(&d, STATEMENT_BRIEF, "DROP TABLE IF EXISTS %s",
			   d.table);
	else if (o->kind == OBJECT_COLUMN || o->kind == OBJECT_GENERATED)
		writer_put(&d,
			   w->dialect == NATIVE_MARIADB ? STATEMENT_ONLINE
							: STATEMENT_BRIEF,
			   "ALTER TABLE %s DROP COLUMN {%s}", d.table, o->name);
	else if (o->kind == OBJECT_VIEW || o->kind == OBJECT_SEQUENCE)
		writer_put(&d, STATEMENT_BRIEF, "DROP %s IF EXISTS %s",
			   o->kind == OBJECT_SEQUENCE ? "SEQUENCE"
			   : o->is_materialized       ? "MATERIALIZED VIEW"
						      : "VIEW",
			   writer_path(w, o->name));
	else
		dialect_of(w)->drop(&d);
	return d.change;
}

struct ddl_change writer_alter(const struct ddl_writer *w,
			       const struct schema_object *from,
			       const struct schema_object *to)
{
	struct ddl_draft d = begin_draft(w, to);

	if (to->kind == OBJECT_COLUMN && strcmp(from->name, to->name) != 0)
		writer_put(&d, STATEMENT_BRIEF,
			   "ALTER TABLE %s RENAME COLUMN {%s} TO {%s}", d.table,
			   from->name, to->name);
	else
		dialect_of(w)->alter(&d, from);
	return d.change;
}

struct ddl_change writer_advance(const struct ddl_writer *w,
				 const struct schema_object *o,
				 const char *next_value)
{
	struct ddl_draft d = begin_draft(w, o);

	dialect_of(w)->advance(&d, next_value);
	return d.change;
}

void writer_set_search_path(const struct ddl_writer *w,
			    const struct schema_object *o,
			    struct ddl_change *change)
{
	struct ddl_draft d = begin_draft(w, o);

	if (w->dialect != NATIVE_POSTGRES || !change->n)
		return;
	writer_put(&d, STATEMENT_BRIEF, "SET search_path = {%s}, public",
		   writer_split(w->dialect, o->table[0] ? o->table : o->name,
				w->arena)
			   .schema);
	for (size_t i = 0; i < change->n; i++)
		writer_put(&d, change->statements[i].mode, "%s",
			   change->statements[i].sql);
	change->statements = d.change.statements;
	change->n = d.change.n;
}

int writer_run(const struct connector *k, const struct connector_target *t,
	       const struct ddl_change *c, struct err *e)
{
	struct connector_statement cleanup = c->cleanup;
	struct arena arena;

	if (c->obstacle)
		return err_set(e, ERR_SCHEMA, "%s", c->obstacle);
	if (c->column.column)
		return k->alter.column(t, &c->column, e);
	if (c->n == 0)
		return 0;
	arena_init(&arena, 1024);
	struct connector_statement *list =
		arena_copy(&arena, c->statements, c->n * sizeof *list);
	int rc = k->alter.run(t, list, c->n, &arena, e);

	if (rc == 0 && list[c->n - 1].code) {
		rc = err_set(e, list[c->n - 1].code, "%s", list[c->n - 1].why);
		if (cleanup.sql)
			(void)k->alter.run(t, &cleanup, 1, &arena,
					   &(struct err){0});
	}
	arena_free(&arena);
	return rc;
}

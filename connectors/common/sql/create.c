#include "connectors/common/sql/create.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "connectors/common/schema/writer.h"
#include "connectors/common/sql/sql.h"
#include "connectors/common/types/column_default.h"
#include "connectors/interface/connector.h"

enum { NATIVE_BYTES = 1024, PRESET_BYTES = 200 };

/* -- columns --------------------------------------------------------------- */

/* It stands in the statement as it is: words, lengths, labels and names in
 * quotes, and nothing that would end any of these. */
static bool is_safe_type(const char *text)
{
	char quote = 0;

	for (const char *at = text; *at; at++) {
		if (quote)
			quote = (char)(*at == quote ? 0 : quote);
		else if (*at == '\'' || *at == '"')
			quote = *at;
		else if (!isalnum((unsigned char)*at) &&
			 !strchr("_ .,()[]", *at) && (unsigned char)*at < 128)
			return false;
		if (*at == '\\')
			return false;
	}
	return !quote;
}

/* A value that is looked for by an index. */
static bool is_indexed(const struct connector_schema *s, const char *column)
{
	for (size_t i = 0; i < s->n_keys; i++)
		for (size_t j = 0; j < s->keys[i].n; j++)
			if (strcasecmp(s->keys[i].columns[j], column) == 0)
				return true;
	return false;
}

static const char collate[] = " collate ";

/* Keys that differ in trailing blanks are two in every other system. */
static void keep_blanks(char *native, size_t cap)
{
	char *collation = strstr(native, " collate utf8mb4_bin");

	if (collation)
		snprintf(collation, cap - (size_t)(collation - native),
			 "%sutf8mb4_0900_bin", collate);
}

void create_collate_as(struct connector_column *c,
		       const struct connector_column *other,
		       struct arena *arena)
{
	const char *own = strstr(c->native, " character set ");
	const char *wanted = strstr(other->native, " character set ");
	struct sql s = {0};

	if (!own || !wanted)
		return;
	sql_add(&s, "%.*s%s", (int)(own - c->native), c->native, wanted);
	c->native = sql_finish(&s, arena);
}

/* An enum of another system would need a type of its own in PostgreSQL, and its
 * labels are texts. */
static bool is_labels(const struct connector *into, enum native_kind from,
		      const struct connector_column *of)
{
	return into->kind == NATIVE_POSTGRES && of->type == VALUE_ENUM &&
	       from != NATIVE_POSTGRES;
}

/* c becomes one of that system. */
static int convert_column(const struct connector *into, enum native_kind from,
			  struct connector_column *c, struct arena *arena,
			  struct err *e)
{
	char native[NATIVE_BYTES], preset[PRESET_BYTES];

	if (is_labels(into, from, c))
		snprintf(native, sizeof native, "text");
	else if (into->alter.column_type(c, from, native, sizeof native, e))
		return e->code;
	if (into->kind == NATIVE_MARIADB && from != NATIVE_MARIADB)
		keep_blanks(native, sizeof native);
	if (!is_safe_type(native))
		return err_set(
			e, ERR_INVALID,
			"column %.64s: type %.100s cannot be created in the target; "
			"create the table yourself with a suitable type",
			c->name, native);
	c->native = arena_strdup(arena, native);
	c->preset = preset_is(c) && preset_literal(c, preset, sizeof preset)
			    ? arena_strdup(arena, preset)
			    : NULL;
	if (from != into->kind)
		c->make_type = NULL;
	return 0;
}

struct connector_schema *create_schema(const struct connector *into,
				       enum native_kind from,
				       const struct connector_schema *of,
				       struct arena *arena, struct err *e)
{
	struct connector_schema *out = arena_copy(arena, of, sizeof *of);

	out->columns = arena_alloc(arena, (of->n + 1) * sizeof *out->columns);
	out->n = 0;
	for (size_t i = 0; i < of->n; i++) {
		struct connector_column *c = &out->columns[out->n];
		*c = of->columns[i];
		if (c->is_generated)
			continue;
		/* Else texts of a length that no index takes. A system of the
		 * same kind takes its own type. */
		c->is_key = from != into->kind &&
			    (c->is_key || is_indexed(of, c->name));
		if (convert_column(into, from, c, arena, e))
			return NULL;
		c->is_key = of->columns[i].is_key;
		c->is_counted = false;
		out->n++;
	}
	return out;
}

/* -- as a schema model ----------------------------------------------------- */

/* Some collations only MariaDB has, or only MySQL, and which of them the target
 * is, a plan does not know. Each reads its own comment, with the same collation
 * or the nearest one that it has. MariaDB has those of Unicode 14 from 10.10.
 */
static void put_type(struct sql *s, const struct connector *into,
		     const char *native)
{
	const struct native n = native_parse(into->kind, native);
	const char *name = n.collation;
	const char *at = strstr(native, collate);
	bool is_mysql = strstr(name, "_0900_") != NULL;

	if (into->kind != NATIVE_MARIADB || !at ||
	    !(is_mysql || strstr(name, "_uca1400_") ||
	      strcmp(name, "utf8mb4_nopad_bin") == 0)) {
		sql_add(s, "%s", native);
		return;
	}
	sql_put(s, native, (size_t)(at - native));
	if (strstr(name, "_bin")) {
		sql_add(s,
			" /*M! collate utf8mb4_nopad_bin */ /*!80017 collate utf8mb4_0900_bin */");
		return;
	}
	const char *level = strstr(name, "_cs")    ? "as_cs"
			    : strstr(name, "_as_") ? "as_ci"
						   : "ai_ci";
	if (is_mysql)
		sql_add(s,
			" /*M!101001 collate utf8mb4_uca1400_nopad_%s */ /*!80000 collate %s */",
			level, name);
	else
		sql_add(s, " /*M!101001 collate %s */", name);
	if (!is_mysql && strcmp(n.charset, "utf8mb4") == 0)
		sql_add(s, " /*!80000 collate utf8mb4_0900_%s */", level);
}

const char *create_type(const struct connector *into,
			const struct connector_column *c, struct arena *arena)
{
	struct sql s;

	sql_init(&s);
	put_type(&s, into, c->native);
	return sql_finish(&s, arena);
}

static struct schema_object *add_rewritten(struct schema_model *m,
					   enum object_kind kind,
					   const char *table, const char *name)
{
	struct schema_object *o = schema_add(m, kind, table, name);

	o->is_rewritten = true;
	return o;
}

void create_add_key(struct schema_model *m, const char *table,
		    const struct foreign_key *r)
{
	struct schema_object *o = add_rewritten(
		m, r->parent_name ? OBJECT_FOREIGN_KEY : OBJECT_INDEX, table,
		"");

	for (size_t i = 0; i < r->n; i++) {
		name_list_add(&o->columns, r->columns[i], m->arena);
		if (r->parent_name)
			name_list_add(&o->details, r->parent_columns[i],
				      m->arena);
	}
	o->is_unique = o->is_constraint = !r->parent_name;
	if (!r->parent_name)
		return;
	o->parent = r->parent_name;
	o->definition = writer_key_actions(m->dialect, r, m->arena);
}

void create_add_primary_key(struct schema_model *m,
			    const struct connector_schema *s)
{
	struct name_list columns = {0};

	for (size_t i = 0; i < s->n; i++)
		if (s->columns[i].is_key)
			name_list_add(&columns, s->columns[i].name, m->arena);
	if (columns.n == 0)
		return;
	struct schema_object *o =
		add_rewritten(m, OBJECT_PRIMARY_KEY, s->table, "");

	o->columns = columns;
	o->is_unique = o->is_constraint = true;
}

/* -- statements ------------------------------------------------------------ */

const char *create_table(const struct connector *into,
			 const struct connector_schema *s, struct arena *arena)
{
	struct schema_model m = {.arena = arena, .dialect = into->kind};

	add_rewritten(&m, OBJECT_TABLE, s->table, "");
	for (const struct connector_column *c = s->columns;
	     c < s->columns + s->n; c++) {
		add_rewritten(&m, OBJECT_COLUMN, s->table, c->name)
			->definition = create_type(into, c, arena);
		if (!c->is_nullable || c->is_key)
			add_rewritten(&m, OBJECT_NOT_NULL, s->table, c->name);
		if (c->preset)
			schema_add(&m, OBJECT_DEFAULT, s->table, c->name)
				->definition = c->preset;
		if (c->is_counted && into->kind == NATIVE_SQLITE)
			add_rewritten(&m, OBJECT_IDENTITY, s->table, c->name);
	}
	create_add_primary_key(&m, s);
	for (size_t i = 0; i < s->n_keys; i++)
		create_add_key(&m, s->table, &s->keys[i]);
	schema_finish(&m);
	return writer_create_table(
		&(struct ddl_writer){.dialect = into->kind,
				     .arena = arena,
				     .table = schema_span(&m, s->table)});
}

static struct ddl_writer writer_for(const struct connector *into,
				    struct arena *arena)
{
	return (struct ddl_writer){.dialect = into->kind, .arena = arena};
}

const char *create_home(const struct connector *into, const char *table,
			struct arena *arena)
{
	const struct ddl_writer w = writer_for(into, arena);

	return writer_create_schema(&w, table);
}

const char *create_reference(const struct connector *into, const char *table,
			     const struct foreign_key *r, struct arena *arena)
{
	const struct ddl_writer w = writer_for(into, arena);
	struct schema_model m = {.arena = arena, .dialect = into->kind};

	create_add_key(&m, table, r);
	return writer_add_constraint(&w, m.objects);
}

const char *create_whole_rows(const struct connector *into, const char *table,
			      bool may_have_partitions, struct arena *arena)
{
	const struct ddl_writer w = writer_for(into, arena);

	if (into->kind != NATIVE_POSTGRES)
		return NULL;
	const char *path = writer_path(&w, table);

	if (!may_have_partitions)
		return writer_text(&w, "ALTER TABLE %s REPLICA IDENTITY FULL;",
				   path);
	/* Partitions do not inherit it. */
	return writer_text(
		&w, "DO {'%s'};",
		writer_text(
			&w,
			"DECLARE t regclass; BEGIN FOR t IN SELECT {'%s'}::regclass "
			"UNION SELECT relid FROM pg_partition_tree({'%s'}) LOOP "
			"EXECUTE 'ALTER TABLE ' || t || ' REPLICA IDENTITY FULL'; "
			"END LOOP; END",
			path, path));
}

const char *create_nullable(const struct connector *into, const char *table,
			    const struct connector_column *c,
			    struct arena *arena)
{
	const struct ddl_writer w = writer_for(into, arena);
	struct native n = native_parse(into->kind, c->native);

	/* There a column is defined anew, and those may stamp themselves. */
	if (into->kind == NATIVE_SQLITE || into->kind == NATIVE_NONE ||
	    (into->kind == NATIVE_MARIADB &&
	     native_is(&n, "timestamp|datetime")))
		return NULL;
	if (into->kind != NATIVE_MARIADB)
		return writer_text(&w,
				   "ALTER TABLE %s ALTER {%s} DROP NOT NULL;",
				   writer_path(&w, table), c->name);
	return writer_text(&w, "ALTER TABLE %s MODIFY {%s} %s NULL%s%s;",
			   writer_path(&w, table), c->name, c->native,
			   c->preset ? " DEFAULT " : "",
			   c->preset ? c->preset : "");
}

const char *create_emptying(const struct connector *into, const char *table,
			    const char *column, struct arena *arena)
{
	const struct ddl_writer w = writer_for(into, arena);

	return writer_text(&w,
			   "UPDATE %s SET {%s} = NULL WHERE {%s} IS NOT NULL;",
			   writer_path(&w, table), column, column);
}

const char *create_dropping(const struct connector *into, const char *table,
			    const char *column, struct arena *arena)
{
	const struct ddl_writer w = writer_for(into, arena);

	return writer_text(&w, "ALTER TABLE %s DROP COLUMN {%s};",
			   writer_path(&w, table), column);
}

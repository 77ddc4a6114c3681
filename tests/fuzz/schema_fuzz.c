/* A source's schema is read, translated to each dialect and written as DDL. The
 * first line of the input says what the rest is:
 *
 *   mariadb      the result of SHOW CREATE TABLE
 *   sqlite       statements, which SQLite runs before its catalog is read
 *   postgresql   lines of KIND|NAME|DEFINITION, as its catalog has them
 *
 * The table is named t, and p is a table that it may reference. */
#include "replay.h"

#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "connectors/common/schema/syntax.h"
#include "connectors/common/schema/translate.h"
#include "connectors/common/schema/writer.h"
#include "connectors/mysql/objects.h"
#include "connectors/sqlite/catalog.h"
#include "proto/definition.pb-c.h"

static const char *tables[] = {"p", "t"};
enum { N_TABLES = sizeof tables / sizeof *tables };

static void read_mariadb(const char *text, struct schema_model *m)
{
	m->dialect = NATIVE_MARIADB;
	my_objects_parse("p", "(`id` int NOT NULL, PRIMARY KEY (`id`))", m);
	my_objects_parse("t", text, m);
	schema_finish(m);
}

/* The input can reach no other file, and can run no query. */
static int authorize(void *ctx, int action, const char *a, const char *b,
		     const char *database, const char *trigger)
{
	return action == SQLITE_ATTACH || action == SQLITE_PRAGMA ||
			       action == SQLITE_SELECT ||
			       action == SQLITE_CREATE_VTABLE
		       ? SQLITE_DENY
		       : SQLITE_OK;
}

static void read_sqlite(const char *text, struct schema_model *m)
{
	const char *directory = getenv("TMPDIR");
	char *path = arena_strdup(m->arena,
				  schema_text(m->arena, "%s/synod-fuzz-XXXXXX",
					      directory ? directory : "/tmp"));
	Synod__Definition__Option option = {.name = (char[]){"path"},
					    .value = path};
	const Synod__Definition__Connection connection = {
		.list = (char[]){""},
		.options = (Synod__Definition__Option *[]){&option},
		.n_options = 1};
	const struct schema_query query = {.tables = {tables, N_TABLES},
					   .wants_others = true,
					   .wants_counters = true,
					   .wants_everything = true};
	sqlite3 *db = NULL;

	CHECK(close(mkstemp(path)) == 0);
	CHECK(sqlite3_open(path, &db) == SQLITE_OK);
	CHECK(sqlite3_exec(
		      db,
		      "PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF;"
		      "CREATE TABLE p (id INTEGER PRIMARY KEY)",
		      NULL, NULL, NULL) == SQLITE_OK);
	sqlite3_set_authorizer(db, authorize, NULL);
	(void)sqlite3_exec(db, text, NULL, NULL, NULL);
	sqlite3_close(db);
	(void)sqlite_catalog_read(
		&(struct connector_target){.connection = &connection}, &query,
		m, NULL);
	CHECK(unlink(path) == 0);
	schema_finish(m);
}

static void read_postgres(char *text, struct schema_model *m)
{
	static const char letters[] = "cgndiukK";
	static const enum object_kind kinds[] = {
		OBJECT_COLUMN,  OBJECT_GENERATED,  OBJECT_NOT_NULL,
		OBJECT_DEFAULT, OBJECT_INDEX,      OBJECT_INDEX,
		OBJECT_CHECK,   OBJECT_PRIMARY_KEY};
	struct name_list columns = {0};

	m->dialect = NATIVE_POSTGRES;
	schema_add(m, OBJECT_TABLE, "t", "");
	for (char *line; (line = strsep(&text, "\n"));) {
		const char letter = strsep(&line, "|")[0];
		const char *name = strsep(&line, "|");

		if (!line || !letter || !strchr(letters, letter))
			continue;
		struct schema_object *o = schema_add(
			m, kinds[strchr(letters, letter) - letters], "t", name);
		const char *expression = syntax_after(line, "always as");

		o->definition = line;
		o->is_unique = letter == 'u' || letter == 'K';
		o->is_plain = o->is_constraint = letter == 'K';
		if (expression)
			o->options = syntax_take_group(&expression, m->arena);
		if (letter != 'c')
			o->columns =
				syntax_find_columns(line, columns, m->arena);
		if (letter == 'c' || letter == 'g')
			name_list_add(&columns, name, m->arena);
	}
	schema_finish(m);
}

static struct table_pair pair_table(const struct schema_model *m,
				    const char *table)
{
	const struct object_span span = schema_span(m, table);
	const struct schema_object *key =
		schema_find(span, OBJECT_PRIMARY_KEY, NULL);
	struct table_pair pair = {.source = table,
				  .target = table,
				  .columns = arena_zero(m->arena, m->n + 1,
							sizeof *pair.columns)};

	for (const struct schema_object *o = span.begin; o != span.end; o++) {
		if (o->kind != OBJECT_COLUMN)
			continue;
		pair.columns[pair.n_columns] = (struct column_pair){
			.source = o->name,
			.target = o->name,
			.field = (uint32_t)pair.n_columns,
			.is_key = key && name_list_has(key->columns, o->name)};
		pair.n_columns++;
	}
	return pair;
}

/* The target's connector would choose the types that translation leaves open.
 */
static void choose_types(struct schema_model *m)
{
	static const char *const types[] = {
		"bigint", "varchar(9)", "numeric(8,2)", "timestamp(3)",
		"text",   "boolean",    "date"};

	for (size_t i = 0; i < m->n; i++)
		if (m->objects[i].kind == OBJECT_COLUMN &&
		    !m->objects[i].definition)
			m->objects[i].definition =
				types[i % (sizeof types / sizeof *types)];
}

static void translate(const struct schema_model *source, enum native_kind to)
{
	struct schema_model target = {.arena = source->arena, .dialect = to};
	struct schema_model out = {.arena = source->arena};
	const struct table_pair pairs[N_TABLES] = {pair_table(source, "p"),
						   pair_table(source, "t")};

	schema_finish(&target);
	translation_run(&(struct schema_translation){.source = source,
						     .target = &target,
						     .tables = pairs,
						     .n_tables = N_TABLES},
			&out);
	(void)schema_digest(&out);
	choose_types(&out);
	const struct ddl_writer w = {.dialect = to,
				     .arena = source->arena,
				     .table = schema_span(&out, "t")};

	for (const struct schema_object *o = w.table.begin; o != w.table.end;
	     o++) {
		CHECK(schema_label(o, source->arena));
		if (!o->obstacle && o->definition && o->kind != OBJECT_TABLE)
			(void)writer_add(&w, o);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	char *text = strndup(len ? (const char *)data : "", len);
	struct arena arena;
	struct schema_model source = {.arena = &arena};

	CHECK(text);
	char *rest = text + strcspn(text, "\n");

	arena_init(&arena, 4096);
	if (text[0] == 'm')
		read_mariadb(rest, &source);
	else if (text[0] == 's')
		read_sqlite(rest, &source);
	else
		read_postgres(rest, &source);
	translate(&source, NATIVE_POSTGRES);
	translate(&source, NATIVE_MARIADB);
	translate(&source, NATIVE_SQLITE);
	arena_free(&arena);
	free(text);
	return 0;
}

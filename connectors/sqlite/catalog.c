/* The pragmas lack checks, collations and generated columns. Those come from
 * the table's statement, which SQLite keeps as the user wrote it. */
#include "connectors/sqlite/catalog.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "base/map.h"
#include "connectors/common/schema/syntax.h"
#include "connectors/common/schema/writer.h"
#include "connectors/sqlite/db.h"

enum { CELLS_MAX = 6 };

struct catalog_reader {
	struct db db;
	const struct schema_query *query;
	struct schema_model *out;
	struct arena *arena;
	struct name_list names, statements; /* of the tables that can be read */
	struct name_list virtuals, shadows; /* tables; with wants_everything */
	/* sqlite_schema has no index, so these are looked up here, by their
	 * names in lowercase: the statements of indexes, and the exact names of
	 * tables and views. */
	struct map *entries;
	const char *table;
	/* of its CREATE TABLE; the columns come first */
	struct name_list items;
	struct name_list columns;
	size_t n_read; /* columns */
};

typedef void catalog_row(struct catalog_reader *r, const char *const *cells);

/* The query may use r->table as ?1. */
static int read_rows(struct catalog_reader *r, const char *sql,
		     catalog_row *take, struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	int rc = sqlite_db_prepare(&r->db, sql, &stmt, e);

	if (rc == 0 && sqlite3_bind_parameter_count(stmt))
		sqlite3_bind_text(stmt, 1, r->table, -1, NULL);
	while (rc == 0 && (rc = sqlite_db_step(&r->db, stmt, e)) == 1) {
		const char *cells[CELLS_MAX];

		for (int i = 0; i < CELLS_MAX; i++) {
			const unsigned char *text =
				i < sqlite3_column_count(stmt)
					? sqlite3_column_text(stmt, i)
					: NULL;

			cells[i] = text ? arena_strdup(r->arena,
						       (const char *)text)
					: "";
		}
		take(r, cells);
		rc = 0;
	}
	sqlite3_finalize(stmt);
	return rc;
}

static struct schema_object *add_object(struct catalog_reader *r,
					enum object_kind kind, const char *name,
					const char *definition)
{
	struct schema_object *o = schema_add(r->out, kind, r->table, name);

	o->definition = definition;
	if (strchr(definition, ';') || strstr(definition, "--") ||
	    strstr(definition, "/*"))
		o->obstacle = "it contains a semicolon or a comment";
	return o;
}

static struct bytes fold_name(struct catalog_reader *r, const char *name)
{
	char *folded = arena_strdup(r->arena, name);

	for (char *at = folded; *at; at++)
		*at = (char)tolower((unsigned char)*at);
	return bytes_of_text(folded);
}

static void take_entry(struct catalog_reader *r, const char *const *cells)
{
	map_put(r->entries, fold_name(r, cells[0]), bytes_of_text(cells[1]));
}

/* "": there is none. */
static const char *find_entry(struct catalog_reader *r, const char *name)
{
	struct bytes value;

	return map_get(r->entries, fold_name(r, name), &value) && value.len
		       ? arena_text(r->arena, (const char *)value.data,
				    value.len)
		       : "";
}

/* Of group_concat(quote(name)). */
static struct name_list split_names(struct catalog_reader *r, const char *text)
{
	struct name_list names = {0};

	for (; *text; text += *text == ',')
		name_list_add(&names, syntax_take_name(&text, r->arena),
			      r->arena);
	return names;
}

static void take_names(struct catalog_reader *r, const char *const *cells)
{
	r->columns = split_names(r, cells[0]);
	if (!cells[1][0])
		return;
	struct schema_object *key = add_object(r, OBJECT_PRIMARY_KEY, "", "");

	key->columns = split_names(r, cells[1]);
	key->is_unique = key->is_constraint = key->is_plain = true;
}

static void take_column(struct catalog_reader *r, const char *const *cells)
{
	enum { NAME, TYPE, NOT_NULL, DEFAULT, HIDDEN, ROWID };
	const char *item =
		r->n_read < r->items.n ? r->items.names[r->n_read++] : "";
	const char *collation = syntax_after(item, "collate"),
		   *rest = syntax_after(item, "as");
	const char *type = cells[TYPE],
		   *expression = rest ? syntax_take_group(&rest, r->arena) : "";
	const char *name =
		collation ? syntax_take_name(&collation, r->arena) : "";

	/* Any other collation is the application's own. */
	if (strcasecmp(name, "nocase") == 0 || strcasecmp(name, "rtrim") == 0)
		type = schema_text(r->arena, "%s COLLATE %s", type, name);
	if (cells[HIDDEN][0] == '1') /* of a virtual table */
		return;
	if (cells[HIDDEN][0] != '0') {
		struct schema_object *o = add_object(
			r, OBJECT_GENERATED, cells[NAME],
			schema_text(r->arena, "%s GENERATED ALWAYS AS %s %s",
				    type, expression,
				    cells[HIDDEN][0] == '3' ? "STORED"
							    : "VIRTUAL"));

		o->options = expression;
		o->columns =
			syntax_find_columns(expression, r->columns, r->arena);
		return;
	}
	add_object(r, OBJECT_COLUMN, cells[NAME], type);
	if (cells[NOT_NULL][0] == '1')
		add_object(r, OBJECT_NOT_NULL, cells[NAME], "");
	/* In parentheses, a string in double quotes would name a column. */
	if (cells[DEFAULT][0] && strcasecmp(cells[DEFAULT], "null") != 0)
		add_object(
			r, OBJECT_DEFAULT, cells[NAME],
			strpbrk(cells[DEFAULT], "( +*/|") &&
					cells[DEFAULT][0] != '"'
				? schema_text(r->arena, "(%s)", cells[DEFAULT])
				: cells[DEFAULT]);
	if (cells[ROWID][0] == '1')
		add_object(r, OBJECT_IDENTITY, cells[NAME], "BY DEFAULT")
			->options = syntax_find(item, "autoincrement")
					    ? "AUTOINCREMENT"
					    : "";
}

static void take_index(struct catalog_reader *r, const char *const *cells)
{
	enum { NAME, UNIQUE, PLAIN, COLUMNS };
	const char *definition = syntax_find(find_entry(r, cells[NAME]), "(");
	struct schema_object *o =
		add_object(r, OBJECT_INDEX, definition ? cells[NAME] : "",
			   definition ? definition : "");

	o->is_constraint = !definition;
	o->is_unique = cells[UNIQUE][0] == '1';
	o->is_plain = cells[PLAIN][0] == '1';
	o->columns = o->is_plain ? split_names(r, cells[COLUMNS])
				 : syntax_find_columns(o->definition,
						       r->columns, r->arena);
}

static void take_foreign_key(struct catalog_reader *r, const char *const *cells)
{
	enum { PARENT, COLUMNS, PARENT_COLUMNS, ON_DELETE, ON_UPDATE };
	struct schema_object *o = add_object(r, OBJECT_FOREIGN_KEY, "", "");
	struct foreign_key key = {
		.on_delete = foreign_key_action_of(cells[ON_DELETE]),
		.on_update = foreign_key_action_of(cells[ON_UPDATE])};

	o->parent = find_entry(r, cells[PARENT]);
	o->columns = split_names(r, cells[COLUMNS]);
	o->details = split_names(r, cells[PARENT_COLUMNS]);
	for (size_t i = 0; i < r->items.n; i++)
		key.is_deferred |=
			syntax_find(r->items.names[i], "initially deferred") &&
			syntax_find_columns(r->items.names[i], o->columns,
					    r->arena)
					.n == o->columns.n;
	key.is_deferrable = key.is_deferred;
	o->definition = writer_key_actions(NATIVE_SQLITE, &key, r->arena);
	syntax_read_actions(o);
}

static void read_checks(struct catalog_reader *r)
{
	for (size_t i = 0; i < r->items.n; i++)
		for (const char *at = r->items.names[i];
		     (at = syntax_after(at, "check"));) {
			struct schema_object *o =
				add_object(r, OBJECT_CHECK, "",
					   syntax_take_group(&at, r->arena));

			o->columns = syntax_find_columns(o->definition,
							 r->columns, r->arena);
		}
}

static int read_table(struct catalog_reader *r, const char *statement,
		      struct err *e)
{
	static const struct {
		const char *sql;
		catalog_row *take;
	} queries[] = {
		{"SELECT group_concat(quote(name)), "
		 "(SELECT group_concat(quote(name)) "
		 "FROM (SELECT name FROM temp.pragma_table_info(?1) WHERE pk ORDER BY pk)) "
		 "FROM temp.pragma_table_xinfo(?1)",
		 take_names},
		{"SELECT name, type, \"notnull\" OR pk, dflt_value, hidden, pk "
		 "AND NOT EXISTS "
		 "(SELECT 1 FROM temp.pragma_index_list(?1) WHERE origin = 'pk') "
		 "FROM temp.pragma_table_xinfo(?1)",
		 take_column},
		{"SELECT l.name, l.\"unique\", "
		 "NOT l.partial AND (SELECT min(cid) >= 0 FROM temp.pragma_index_info(l.name)), "
		 "(SELECT group_concat(quote(name)) FROM temp.pragma_index_info(l.name)) "
		 "FROM temp.pragma_index_list(?1) l "
		 "WHERE origin <> 'pk' AND l.name NOT GLOB '_synod_*' "
		 "ORDER BY l.name",
		 take_index},
		{"SELECT k.\"table\", "
		 "group_concat(quote(\"from\")), "
		 "group_concat(quote((SELECT name FROM temp.pragma_table_info(k.\"table\") "
		 "WHERE coalesce(name = k.\"to\" COLLATE NOCASE, pk = k.seq + 1)))), "
		 "on_delete, on_update "
		 "FROM temp.pragma_foreign_key_list(?1) k "
		 "GROUP BY id ORDER BY id DESC",
		 take_foreign_key},
	};
	const char *rest = syntax_find(statement, "(");
	int rc = 0;

	if (!rest)
		return 0;
	r->items = syntax_take_list(&rest, r->arena);
	r->n_read = 0;
	const bool is_strict = syntax_find(rest, "strict") != NULL;

	add_object(r, OBJECT_TABLE, "",
		   !syntax_find(rest, "without rowid")
			   ? (is_strict ? "STRICT" : "")
		   : is_strict ? "STRICT, WITHOUT ROWID"
			       : "WITHOUT ROWID");
	for (size_t i = 0; rc == 0 && i < sizeof queries / sizeof *queries; i++)
		rc = read_rows(r, queries[i].sql, queries[i].take, e);
	read_checks(r);
	return rc;
}

static void take_listed(struct catalog_reader *r, const char *const *cells)
{
	enum { TYPE, NAME, TABLE, STATEMENT };
	const bool is_table = strcmp(cells[TYPE], "table") == 0;
	const bool is_virtual = strcmp(cells[TYPE], "virtual table") == 0;

	if (is_table || is_virtual) {
		name_list_add(&r->names, cells[NAME], r->arena);
		name_list_add(&r->statements, cells[STATEMENT], r->arena);
	}
	if (is_table) {
		name_list_add(&r->out->tables, cells[NAME], r->arena);
		return;
	}
	if (is_virtual)
		name_list_add(&r->virtuals, cells[NAME], r->arena);
	if (!r->query->wants_others)
		return;
	r->table = strcmp(cells[TYPE], "trigger") == 0 ? cells[TABLE] : "";
	struct schema_object *o =
		add_object(r, OBJECT_OTHER, cells[NAME], cells[TYPE]);

	if (!r->query->wants_everything)
		return;
	o->options = cells[STATEMENT];
	/* The statement may end with a comment. */
	o->statement = schema_text(r->arena, "%s%s;", cells[STATEMENT],
				   strstr(cells[STATEMENT], "--") ? "\n" : "");
}

static void take_setting(struct catalog_reader *r, const char *const *cells)
{
	struct schema_object *o =
		add_object(r, OBJECT_OTHER, cells[0], "database setting");

	o->options = cells[1];
	o->statement =
		schema_text(r->arena, "PRAGMA %s = %s;", cells[0], cells[1]);
}

/* The modules FTS and R*Tree keep the rows in a shadow table, unless they only
 * index those of another table. */
static int count_virtual_rows(struct catalog_reader *r, const char *name,
			      struct err *e)
{
	static const char *const suffixes[] = {"content", "rowid"};
	const struct ddl_writer w = {.dialect = NATIVE_SQLITE,
				     .arena = r->arena};
	int64_t n = 0;
	int rc = 0;

	for (size_t i = 0;
	     rc == 0 && n == 0 && i < sizeof suffixes / sizeof *suffixes; i++) {
		const char *shadow =
			writer_text(&w, "%s_%s", name, suffixes[i]);

		if (name_list_has(r->shadows, shadow))
			rc = sqlite_db_number(
				&r->db,
				writer_text(&w, "SELECT count(*) FROM {%s}",
					    shadow),
				0, &n, e);
	}
	if (n == 0)
		return rc;
	struct schema_object *o =
		add_object(r, OBJECT_OTHER, name, "the rows of virtual table");

	o->other_class = OTHER_ROWS;
	o->options = schema_text(r->arena, "%lld", (long long)n);
	return rc;
}

static void take_shadow(struct catalog_reader *r, const char *const *cells)
{
	name_list_add(&r->shadows, cells[0], r->arena);
}

/* With wants_everything, only the user's ordinary tables count as tables. A
 * trigger of a view belongs to none. */
static int list_everything(struct catalog_reader *r, struct err *e)
{
	int rc = read_rows(
		r,
		"SELECT iif(sql LIKE 'CREATE VIRTUAL %', 'virtual table', type), name, "
		"(SELECT l.name FROM temp.pragma_table_list(s.tbl_name) l "
		"WHERE s.type = 'trigger' AND l.type = 'table'), sql "
		"FROM sqlite_schema s "
		"WHERE type <> 'index' AND name NOT GLOB '_synod_*' "
		"AND name NOT GLOB 'sqlite_*' AND (type <> 'table' OR name NOT IN "
		"(SELECT name FROM temp.pragma_table_list WHERE type = 'shadow')) "
		"ORDER BY rowid",
		take_listed, e);

	r->table = "";
	rc = rc ? rc
		: read_rows(
			  r,
			  "SELECT name FROM temp.pragma_table_list WHERE type = 'shadow'",
			  take_shadow, e);
	for (size_t i = 0; rc == 0 && i < r->virtuals.n; i++)
		rc = count_virtual_rows(r, r->virtuals.names[i], e);
	return rc ? rc
		  : read_rows(
			    r,
			    "SELECT 'user_version', * FROM temp.pragma_user_version WHERE user_version "
			    "UNION ALL SELECT 'application_id', * FROM temp.pragma_application_id "
			    "WHERE application_id",
			    take_setting, e);
}

static void take_counter(struct catalog_reader *r, const char *const *cells)
{
	struct schema_object *o = schema_find(schema_span(r->out, cells[0]),
					      OBJECT_IDENTITY, NULL);

	if (o)
		o->next_value = cells[1];
}

static int read_catalog(struct catalog_reader *r, struct err *e)
{
	int64_t version = 0, has_counters = 0;
	int rc = sqlite_db_exec(&r->db, "BEGIN", e);

	if (rc == 0)
		rc = sqlite_db_number(&r->db, "PRAGMA schema_version", 0,
				      &version, e);
	r->out->version = (uint64_t)version + 1;
	if (rc || r->out->version == r->query->version)
		return rc ? rc : 1;
	rc = r->query->wants_everything
		     ? list_everything(r, e)
		     : read_rows(
			       r,
			       "SELECT type, name, tbl_name, sql FROM sqlite_schema "
			       "WHERE type <> 'index' AND name NOT GLOB '_synod_*' "
			       "ORDER BY name",
			       take_listed, e);
	if (rc == 0 && r->query->tables.n)
		rc = read_rows(r,
			       "SELECT name, iif(type = 'index', sql, name) "
			       "FROM sqlite_schema WHERE type <> 'trigger'",
			       take_entry, e);
	for (size_t i = 0; rc == 0 && i < r->statements.n; i++) {
		r->table = r->names.names[i];
		if (name_list_has(r->query->tables, r->table))
			rc = read_table(r, r->statements.names[i], e);
	}
	schema_finish(r->out);
	if (rc == 0 && r->query->wants_counters)
		rc = sqlite_db_number(
			&r->db,
			"SELECT count(*) FROM sqlite_schema WHERE name = 'sqlite_sequence'",
			0, &has_counters, e);
	if (rc == 0 && has_counters)
		rc = read_rows(r,
			       "SELECT name, CAST(seq + 1 AS INTEGER) "
			       "FROM sqlite_sequence WHERE name <> ''",
			       take_counter, e);
	return rc;
}

int sqlite_catalog_read(const struct connector_target *t,
			const struct schema_query *q, struct schema_model *out,
			struct err *e)
{
	struct catalog_reader r = {.query = q, .out = out, .arena = out->arena};
	int rc = sqlite_db_open(&r.db, t, DB_LOOK, e);

	if (rc)
		return rc;
	out->dialect = NATIVE_SQLITE;
	r.entries = map_new();
	rc = read_catalog(&r, e);
	map_free(r.entries);
	sqlite_db_rollback(&r.db);
	sqlite_db_close(&r.db);
	return rc;
}

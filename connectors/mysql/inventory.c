#include "connectors/mysql/inventory.h"

#include <fnmatch.h>
#include <string.h>

#include "connectors/common/schema/syntax.h"
#include "connectors/mysql/code.h"
#include "connectors/mysql/sql.h"

/* The columns of every listing. */
enum { ITEM_NOUN, ITEM_TABLE, ITEM_NAME, ITEM_STATE, ITEM_STATEMENT };

/* clang-format off */
#define QUOTED(name) "CONCAT('`', REPLACE(" name ", '`', '``'), '`')"
/* Privileges of Synod's account are part of its setup. GRANT ON * means the
 * current database. */
#define GRANTS(catalog, table, list, object, condition) \
	"SELECT 'the privileges of', " table ", grantee, " \
	"GROUP_CONCAT(" list " ORDER BY " list "), " \
	"CONCAT('GRANT ', GROUP_CONCAT(" list " ORDER BY " list " SEPARATOR ', '), " \
		"' ON ', " object ", ' TO ', grantee, ';') " \
	"FROM information_schema." catalog " WHERE " condition " " \
	"AND REPLACE(grantee, '''', '') <> CURRENT_USER() GROUP BY 2, 3"

static const struct {
	enum other_class class;
	bool has_show_create; /* for its noun */
	const char *sql;
} inventory_listings[] = {
	{OTHER_PLAIN, true,
	 "SELECT LOWER(routine_type), '', routine_name, "
	 "CONCAT_WS(' ', dtd_identifier, security_type, routine_definition), NULL "
	 "FROM information_schema.routines WHERE routine_schema = DATABASE() ORDER BY 1, 3"},
	{OTHER_PLAIN, true,
	 "SELECT 'trigger', event_object_table, trigger_name, "
	 "CONCAT_WS(' ', action_timing, event_manipulation, action_statement), NULL "
	 "FROM information_schema.triggers WHERE event_object_schema = DATABASE() "
	 "ORDER BY 2, action_order, 3"},
	{OTHER_PLAIN, true,
	 "SELECT 'event', '', event_name, "
	 "CONCAT_WS(' ', status, interval_value, interval_field, event_definition), NULL "
	 "FROM information_schema.events WHERE event_schema = DATABASE() ORDER BY 3"},
	{OTHER_PLAIN, false,
	 "SELECT 'system versioning', table_name, '', '', "
	 "CONCAT('ALTER TABLE ', " QUOTED("table_name") ", ' ADD SYSTEM VERSIONING;') "
	 "FROM information_schema.tables "
	 "WHERE table_schema = DATABASE() AND table_type = 'SYSTEM VERSIONED'"},
	{OTHER_LOCAL, false,
	 "SELECT 'storage engine', table_name, engine, '', "
	 "CONCAT('ALTER TABLE ', " QUOTED("table_name") ", ' ENGINE = ', engine, ';') "
	 "FROM information_schema.tables "
	 "WHERE table_schema = DATABASE() AND table_type <> 'SEQUENCE' AND engine <> 'InnoDB'"},
	{OTHER_SECURITY, false,
	 "SELECT 'SQL SECURITY INVOKER of view', '', table_name, '', "
	 "CONCAT('ALTER SQL SECURITY INVOKER VIEW ', " QUOTED("table_name") ", ' AS ', "
		"REPLACE(NULLIF(view_definition, ''), CONCAT(" QUOTED("table_schema") ", '.'), ''), "
		"IF(check_option = 'NONE', '', CONCAT(' WITH ', check_option, ' CHECK OPTION')), ';') "
	 "FROM information_schema.views "
	 "WHERE table_schema = DATABASE() AND security_type = 'INVOKER'"},
	{OTHER_GRANT, false,
	 GRANTS("schema_privileges", "''", "privilege_type", "'*'",
		"DATABASE() LIKE table_schema")},
	{OTHER_GRANT, false,
	 GRANTS("table_privileges", "table_name", "privilege_type",
		QUOTED("table_name"), "table_schema = DATABASE()")},
	{OTHER_GRANT, false,
	 GRANTS("column_privileges", "table_name",
		"CONCAT(privilege_type, ' (', " QUOTED("column_name") ", ')')",
		QUOTED("table_name"), "table_schema = DATABASE()")},
	{OTHER_COMMENT, false,
	 "SELECT 'the comment', table_name, '', table_comment, NULL "
	 "FROM information_schema.tables "
	 "WHERE table_schema = DATABASE() AND table_type <> 'VIEW' AND table_comment <> ''"},
	{OTHER_COMMENT, false,
	 "SELECT 'the comment on column', table_name, column_name, column_comment, NULL "
	 "FROM information_schema.columns "
	 "WHERE table_schema = DATABASE() AND column_comment <> ''"},
};
/* clang-format on */

static void take_item(MYSQL_ROW row, enum other_class class,
		      struct schema_model *out)
{
	struct arena *arena = out->arena;
	struct schema_object *o = schema_add(
		out, OBJECT_OTHER,
		row[ITEM_TABLE][0] ? my_sql_path(arena, NULL, row[ITEM_TABLE])
				   : "",
		arena_strdup(arena, row[ITEM_NAME]));

	o->other_class = class;
	o->definition = arena_strdup(arena, row[ITEM_NOUN]);
	o->options =
		arena_strdup(arena, row[ITEM_STATE] ? row[ITEM_STATE] : "");
	if (row[ITEM_STATEMENT])
		o->statement = arena_strdup(arena, row[ITEM_STATEMENT]);
	if (class == OTHER_SECURITY)
		name_list_add(&o->uses, my_sql_path(arena, NULL, o->name),
			      arena);
	/* An account can have privileges on a table and on its columns. */
	if (class == OTHER_GRANT)
		o->parent = schema_text(arena, "%s %s", o->name, o->options);
}

/* An account may see an object, but not its definition. */
static int read_program(struct my_session *s, struct schema_object *o,
			struct arena *arena, struct err *e)
{
	const unsigned at = strcmp(o->definition, "event") == 0 ? 3 : 2;
	struct err why = {0};
	MYSQL_RES *rows = NULL;

	o->options = my_code_remove_condition(s, o->options, arena);
	const int error = my_session_queryf(
		s, &rows, &why, "SHOW CREATE %s {%s}", o->definition, o->name);

	if (error)
		return error == ERR_NETWORK || error == ERR_TIMEOUT
			       ? err_copy(e, &why)
			       : 0;
	MYSQL_ROW row = mysql_fetch_row(rows);

	if (row && mysql_num_fields(rows) > at && row[at])
		o->statement = schema_text(
			arena,
			"SET SESSION sql_mode = '%s';\nDELIMITER ;;\n%s\n;;\nDELIMITER ;\n"
			"SET SESSION sql_mode = DEFAULT;",
			row[1], row[at]);
	mysql_free_result(rows);
	return 0;
}

/* -- what the account may not see ------------------------------------------ */
/* Does this line of SHOW GRANTS cover the whole database? In a name, _ and %
 * are wildcards unless they follow a backslash. */
static bool covers_database(const char *grant, const char *database,
			    struct arena *arena)
{
	const char *rest = syntax_after(grant, "on");

	if (!rest)
		return false;
	char *pattern = arena_strdup(arena, syntax_take_name(&rest, arena));

	for (char *at = pattern; *at; at++)
		if (*at == '\\' && at[1])
			at++;
		else if (*at == '%' || *at == '_')
			*at = *at == '%' ? '*' : '?';
	return syntax_skip(rest, ". *") && fnmatch(pattern, database, 0) == 0;
}

/* Without the privilege, information_schema simply has no rows for them. */
static int list_hidden(struct my_session *s, struct schema_model *out,
		       struct err *e)
{
	enum { NAME_BYTES = 260 };
	static const struct {
		const char *noun, *privilege;
		const char *database; /* NULL: the current one */
	} kinds[] = {{"triggers", "TRIGGER", NULL},
		     {"events", "EVENT", NULL},
		     {"routines", "EXECUTE", NULL},
		     {"grants to other accounts", "SELECT", "mysql"}};
	enum { N_KINDS = sizeof kinds / sizeof *kinds };
	bool is_visible[N_KINDS] = {0};
	char database[NAME_BYTES] = "";
	MYSQL_RES *rows = NULL;
	int error = my_session_text(s, "SELECT DATABASE()", database,
				    sizeof database, e);

	error = error ? error : my_session_query(s, "SHOW GRANTS", &rows, e);
	for (MYSQL_ROW row; !error && (row = mysql_fetch_row(rows));)
		for (size_t i = 0; i < N_KINDS; i++)
			is_visible[i] |=
				(syntax_skip(row[0], "grant all") ||
				 syntax_find(row[0], kinds[i].privilege)) &&
				covers_database(row[0],
						kinds[i].database
							? kinds[i].database
							: database,
						out->arena);
	mysql_free_result(rows);
	for (size_t i = 0; !error && i < N_KINDS; i++) {
		if (is_visible[i])
			continue;
		struct schema_object *o = schema_add(out, OBJECT_OTHER, "", "");

		o->other_class = OTHER_HIDDEN;
		o->definition =
			schema_text(out->arena, "any %s", kinds[i].noun);
		o->options = schema_text(
			out->arena,
			"the source's account cannot see them without the %s privilege on %s",
			kinds[i].privilege,
			kinds[i].database ? schema_text(out->arena, "%s.*",
							kinds[i].database)
					  : "the database");
	}
	return error;
}

int my_inventory_read(struct my_session *s, struct schema_model *out,
		      struct err *e)
{
	const size_t n = sizeof inventory_listings / sizeof *inventory_listings;
	int error = my_session_run(
		s, "SET SESSION group_concat_max_len = 1048576", e);

	for (size_t i = 0; i < n && !error; i++) {
		MYSQL_RES *rows = NULL;
		size_t place = out->n;

		error = my_session_query(s, inventory_listings[i].sql, &rows,
					 e);
		for (MYSQL_ROW row; !error && (row = mysql_fetch_row(rows));)
			take_item(row, inventory_listings[i].class, out);
		mysql_free_result(rows);
		while (!error && inventory_listings[i].has_show_create &&
		       place < out->n)
			error = read_program(s, &out->objects[place++],
					     out->arena, e);
	}
	return error ? error : list_hidden(s, out, e);
}

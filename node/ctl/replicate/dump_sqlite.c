/* synodctl replicate: turns the rows of sqlite_schema into steps. The table
 * copier creates the virtual tables. */
#include <string.h>

#include "node/ctl/replicate/dump.h"

enum { AT_TYPE, AT_NAME, AT_TABLE, AT_SQL, AT_IS_ON_VIEW };

static void add_object(struct dump *d, const char **row)
{
	struct replicate *r = d->r;
	const bool is_of_table = row[AT_IS_ON_VIEW][0] == '0';
	struct ddl_step step = {.kind = OBJECT_OTHER,
				.object = REPLICATE_TEXT(
					r, "%s %s", row[AT_TYPE], row[AT_NAME]),
				.table = is_of_table ? row[AT_TABLE] : "",
				.name = row[AT_NAME],
				.sql = row[AT_SQL]};

	if (is_of_table && !name_list_has(r->tables, step.table))
		return;
	if (strcmp(row[AT_TYPE], "table") == 0)
		step.kind = OBJECT_TABLE;
	else if (strcmp(row[AT_TYPE], "trigger") == 0)
		step.phase = PHASE_AT_CUTOVER;
	else if (strcmp(row[AT_TYPE], "view") == 0)
		step.undo = writer_text(&r->sides[REPLICATE_TARGET].writer,
					"DROP VIEW IF EXISTS {%s}", step.name);
	if (step.undo)
		step.replacement =
			REPLICATE_TEXT(r, "%s; %s", step.undo, step.sql);
	ddl_steps_add(&d->steps, step, &r->arena);
}

/* Applications keep the version of their schema in the file's header. */
static int add_pragma(struct dump *d, const char *name)
{
	struct replicate *r = d->r;
	struct sql_result value;

	if (dump_query(d, &d->source, REPLICATE_TEXT(r, "PRAGMA %s", name),
		       &value))
		return d->e.code;
	if (value.n && strcmp(value.rows[0][0], "0") != 0)
		ddl_steps_add(
			&d->steps,
			(struct ddl_step){
				.kind = OBJECT_OTHER,
				.object = name,
				.table = "",
				.name = name,
				.sql = REPLICATE_TEXT(r, "PRAGMA %s = %s", name,
						      value.rows[0][0])},
			&r->arena);
	return 0;
}

int dump_sqlite(struct dump *d)
{
	/* A trigger's row spells its table as the statement did. */
	static const char query[] =
		"SELECT o.type, o.name, t.name, o.sql, t.type = 'view' "
		"FROM sqlite_schema o JOIN sqlite_schema t "
		"ON t.type IN ('table', 'view') AND lower(t.name) = lower(o.tbl_name) "
		"WHERE o.sql IS NOT NULL AND o.name NOT GLOB '_synod_*' "
		"ORDER BY o.type <> 'table', o.rowid";
	struct sql_result objects = {0};
	int rc = dump_query(d, &d->source, query, &objects);

	d->method = "sqlite_schema";
	for (size_t i = 0; i < objects.n; i++)
		add_object(d, objects.rows[i]);
	rc = rc ? rc : add_pragma(d, "user_version");
	return rc ? rc : add_pragma(d, "application_id");
}

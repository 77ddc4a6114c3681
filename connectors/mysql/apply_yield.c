/* Rows that exchange values which must be unique: each wants what another one
 * of the target still has. For a moment they hold nothing, or something that
 * nobody else has. */
#include <string.h>

#include "connectors/mysql/apply.h"
#include "proto/definition.pb-c.h"

/* The unique columns that are not of the key, each with such a value; for other
 * types there is none, and the row is refused as ever. */
static void values_sql(const struct my_apply_target *t, struct sql *sql)
{
	static const char tail[] =
		"CASE WHEN c.character_maximum_length IS NOT NULL THEN "
		"CONCAT('LEFT(SHA2(RAND(), 256), ', "
		"c.character_maximum_length, ')') "
		"WHEN c.data_type IN ('int', 'bigint') "
		"THEN 'FLOOR(RAND() * 2000000000)' "
		"WHEN c.numeric_precision IS NOT NULL "
		"THEN 'FLOOR(RAND() * 30000)' "
		"WHEN c.data_type IN ('date', 'datetime') THEN "
		"'DATE ''1000-01-01'' + INTERVAL FLOOR(RAND() * 90000) DAY' "
		"END FROM information_schema.statistics s "
		"JOIN information_schema.columns c USING "
		"(table_schema, table_name, column_name) "
		"WHERE s.non_unique = 0 AND c.extra NOT LIKE '%GENERATED%' AND "
		"s.table_schema = ";

	/* ON UPDATE CASCADE would pass a NULL on, and detach the children. */
	my_sql_add(sql,
		   "SELECT DISTINCT c.column_name, c.is_nullable = 'YES' AND "
		   "c.column_name NOT IN (SELECT referenced_column_name "
		   "FROM information_schema.key_column_usage "
		   "WHERE referenced_table_schema = {'%s'} AND "
		   "referenced_table_name = {'%s'}), ",
		   t->schema.database, t->schema.name);
	sql_put(sql, tail, sizeof tail - 1);
	my_sql_add(sql, "{'%s'} AND s.table_name = {'%s'}", t->schema.database,
		   t->schema.name);
}

/* By the key the row is found: that one it keeps. */
static void take_spare(struct apply_handle *h, struct my_apply_target *t,
		       MYSQL_ROW row)
{
	for (size_t i = 0; i < t->table->table->n_fields; i++) {
		if (!t->columns[i] || t->table->table->fields[i]->is_key ||
		    strcmp(t->columns[i]->name, row[0]) != 0)
			continue;
		if (row[2])
			t->random_spares[i] =
				arena_strdup(&h->schema_arena, row[2]);
		t->spares[i] = row[1][0] == '1' ? "NULL" : t->random_spares[i];
	}
}

int my_apply_read_spares(struct apply_handle *h, struct my_apply_target *t,
			 struct err *e)
{
	size_t size = (t->table->table->n_fields + 1) * sizeof *t->spares;
	MYSQL_RES *rows = NULL;
	struct sql sql = {0};

	if (t->spares)
		return 0;
	values_sql(t, &sql);
	int error = my_session_query(&h->session, sql.text, &rows, e);
	sql_free(&sql);
	if (error)
		return error;
	t->spares = arena_zero(&h->schema_arena, 1, size);
	t->random_spares = arena_zero(&h->schema_arena, 1, size);
	for (MYSQL_ROW row; (row = mysql_fetch_row(rows));)
		take_spare(h, t, row);
	mysql_free_result(rows);
	return 0;
}

static int run_yield(struct my_session *session, const char *sql, struct err *e)
{
	int error = my_session_run(session, "SAVEPOINT synod_yield", e);

	if (error)
		return error;
	error = my_session_run(session, sql, e);
	/* Who cannot let go is refused as ever. */
	return error && !session->is_broken
		       ? my_session_run(session,
					"ROLLBACK TO SAVEPOINT synod_yield", e)
		       : error;
}

int my_apply_yield(struct apply_handle *h, const struct apply_row *row,
		   struct err *e)
{
	struct my_apply_target *t;
	struct sql sql;

	int error = my_apply_target_of(h, row, &t, e);
	if (!error)
		error = my_apply_read_spares(h, t, e);
	if (error || row->change.key.len == 0)
		return error;
	sql_init(&sql);
	for (size_t f = 0; f < t->table->table->n_fields && !error; f++) {
		if (!my_apply_sql_yields(t, row, f))
			continue;
		sql_clear(&sql);
		if (my_apply_sql_yield(t, row, f, &sql, NULL) == 0)
			error = run_yield(&h->session, sql.text, e);
	}
	sql_free(&sql);
	return error;
}

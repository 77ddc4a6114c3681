#include "connectors/mysql/measure.h"

#include <stdlib.h>
#include <string.h>

#include "base/map.h"
#include "connectors/mysql/sql.h"
#include "proto/definition.pb-c.h"

/* The server opens only the tables of the databases that are named. */
static int query_sizes(struct my_session *s, const struct sql_path *paths,
		       size_t n, MYSQL_RES **out)
{
	struct map *seen = map_new();
	struct sql sql = {0};

	for (size_t i = 0; i < n; i++) {
		const struct bytes name = bytes_of_text(paths[i].schema);
		struct bytes found;

		if (map_get(seen, name, &found))
			continue;
		map_put(seen, name, name);
		my_sql_add(&sql,
			   "%sSELECT table_schema, table_name, data_length "
			   "FROM information_schema.tables "
			   "WHERE table_schema = {'%s'}",
			   sql.len ? " UNION ALL " : "", paths[i].schema);
	}
	const int error = my_session_query(s, sql.text, out, NULL);

	sql_free(&sql);
	map_free(seen);
	return error;
}

static void take_sizes(MYSQL_RES *r, const struct sql_path *paths,
		       struct source_cost *cost)
{
	for (MYSQL_ROW row; (row = mysql_fetch_row(r));)
		for (size_t i = 0; row[2] && i < cost->n_tables; i++)
			if (strcmp(paths[i].name, row[1]) == 0 &&
			    strcmp(paths[i].schema, row[0]) == 0)
				cost->tables[i].bytes =
					strtoull(row[2], NULL, 10);
	cost->is_measured = true;
}

void my_measure_source(struct my_session *s, const struct my_options *o,
		       struct source_cost *cost)
{
	MYSQL_RES *r = NULL;
	struct arena arena;

	cost->n_sessions = 2;
	cost->reads_ahead = true;
	cost->n_apply_sessions = 1;
	cost->reads_standby = o->standby.text[0] != 0;
	cost->log_text =
		"binary log: binlog_row_image = FULL logs the whole old and new row of each update";
	if (!s)
		return;
	arena_init(&arena, 4096);
	struct sql_path *paths =
		arena_zero(&arena, cost->n_tables, sizeof *paths);

	for (size_t i = 0; i < cost->n_tables; i++) {
		if (!my_sql_parse_path(cost->tables[i].table->side->table,
				       &arena, &paths[i]))
			paths[i] = (struct sql_path){
				.name = arena_strdup(&arena, "")};
		if (!paths[i].schema)
			paths[i].schema = arena_strdup(&arena, o->database);
	}
	if (query_sizes(s, paths, cost->n_tables, &r) == 0)
		take_sizes(r, paths, cost);
	mysql_free_result(r);
	arena_free(&arena);
}

#include "connectors/postgres/measure.h"

#include <stdlib.h>

#include "connectors/postgres/span.h"
#include "connectors/postgres/sql.h"
#include "proto/comparison.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum { SIZE_PLACE, SIZE_ROWS, SIZE_HEAP, SIZE_TOAST, SIZE_FULL, SIZE_EXTENDED };

/* The page counts in pg_class are from the last VACUUM, so they only stand in
 * for a locked table, on which pg_relation_size would wait. The timeout is for
 * a lock that is requested during the statement. */
static const char sizes_sql[] =
	"), part(place, id) as (select place, c.oid from wanted "
	"join pg_namespace n on nspname = space "
	"join pg_class c on relname = name and relnamespace = n.oid "
	"union all select place, c.oid from part "
	"join pg_inherits on inhparent = id "
	"join pg_class c on c.oid = inhrelid and relispartition), "
	"locked as (select relation from pg_locks "
	"where mode = 'AccessExclusiveLock' and relation is not null) "
	"select place, "
	"sum(greatest(c.reltuples, pg_stat_get_live_tuples(c.oid)))::bigint, "
	"sum(case when is_free then pg_relation_size(c.oid) "
	"else c.relpages * block end), "
	"sum(case when is_free then pg_relation_size(t.oid) "
	"else t.relpages * block end), "
	"bool_or(c.relreplident = 'f'), bool_or(t.oid is not null) "
	"from part join pg_class c on c.oid = id "
	"left join pg_class t on t.oid = c.reltoastrelid, "
	"lateral (select id not in (select relation from locked), "
	"current_setting('block_size')::bigint) v(is_free, block) "
	"group by place";

static int query_sizes(struct session *s, const struct source_cost *cost,
		       PGresult **out)
{
	struct sql sql = {0};
	struct arena arena;
	size_t n = 0;

	arena_init(&arena, 4096);
	sql_add(&sql, "set local lock_timeout = 500; "
		      "with recursive wanted(place, space, name) as (values ");
	for (size_t i = 0; i < cost->n_tables; i++) {
		struct sql_path path;

		if (pg_sql_parse_path(cost->tables[i].table->side->table,
				      &arena, &path))
			pg_sql_add(&sql, "%s(%zu, {'%s'}::name, {'%s'}::name)",
				   n++ ? ", " : "", i,
				   path.schema ? path.schema : "public",
				   path.name);
	}
	sql_add(&sql, "%s", sizes_sql);
	const int error = PQsendQuery(s->conn, sql.text)
				  ? pg_session_finish(s, "", out, NULL)
				  : ERR_NETWORK;

	sql_free(&sql);
	arena_free(&arena);
	return error;
}

static uint64_t size_at(const PGresult *r, int row, int column)
{
	return strtoull(PQgetvalue(r, row, column), NULL, 10);
}

/* Does the preflight or the setup script ask for REPLICA IDENTITY FULL? */
static bool gets_full_identity(const struct connector_table *t, bool has_toast)
{
	if (keyless_is(t->table) || t->wants_before || t->needs_before)
		return true;
	return has_toast && (t->is_two_way || t->side->n_where ||
			     comparison_parts(t->table));
}

void pg_measure_source(struct session *s, const struct options *o,
		       struct source_cost *cost)
{
	PGresult *r = NULL;

	cost->n_sessions = o->captures_standby ? 1 : 2;
	cost->n_standby_sessions = o->captures_standby ? 2 : 0;
	cost->reads_standby = o->standby.text[0] != 0;
	cost->n_apply_sessions = 2; /* with the watchdog */
	cost->reads_ahead = true;
	cost->n_copy_sessions = SPAN_WORKERS_MAX;
	cost->log_text =
		"WAL: the replication slot retains it while Synod is down";
	if (!s || query_sizes(s, cost, &r))
		return;
	for (int i = 0; i < PQntuples(r); i++) {
		const uint64_t place = size_at(r, i, SIZE_PLACE);

		if (place >= cost->n_tables)
			continue;
		struct table_cost *t = &cost->tables[place];

		t->n_rows = size_at(r, i, SIZE_ROWS);
		t->large_bytes = size_at(r, i, SIZE_TOAST);
		t->bytes = size_at(r, i, SIZE_HEAP) + t->large_bytes;
		t->logs_old_rows =
			PQgetvalue(r, i, SIZE_FULL)[0] == 't' ||
			gets_full_identity(t->table,
					   PQgetvalue(r, i, SIZE_EXTENDED)[0] ==
						   't');
	}
	cost->is_measured = true;
	PQclear(r);
}

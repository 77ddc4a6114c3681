#include "connectors/postgres/checkpoint.h"

#include "connectors/postgres/sql.h"

/* "syno" in letters: of those who create our table. */
enum { CHECKPOINT_LOCK = 0x73796e6f };

static int has_row(struct session *s, const struct session_call *call,
		   bool *out, struct err *e)
{
	PGresult *r;

	int error = pg_session_call(s, call, &r, e);
	if (error)
		return error;
	*out = PQntuples(r) > 0;
	PQclear(r);
	return 0;
}

int pg_checkpoint_exists(struct session *s, const struct options *o, bool *out,
			 struct err *e)
{
	struct session_call call = {
		"select from pg_class c join pg_namespace n on n.oid = "
		"c.relnamespace where n.nspname = $1 and c.relname = $2",
		2,
		{o->schema, CHECKPOINT_TABLE}};

	return has_row(s, &call, out, e);
}

int pg_checkpoint_is_ours(struct session *s, const struct options *o, bool *out,
			  struct err *e)
{
	struct session_call call = {
		"select has_schema_privilege(n.oid, 'USAGE') and "
		"has_table_privilege(c.oid, 'SELECT') and "
		"has_table_privilege(c.oid, 'INSERT') and "
		"has_table_privilege(c.oid, 'UPDATE') and "
		"has_table_privilege(c.oid, 'DELETE') from pg_class c join "
		"pg_namespace n on n.oid = c.relnamespace where n.nspname = $1 "
		"and c.relname = $2",
		2,
		{o->schema, CHECKPOINT_TABLE}};
	PGresult *r;

	int error = pg_session_call(s, &call, &r, e);
	if (error)
		return error;
	*out = PQntuples(r) > 0 && PQgetvalue(r, 0, 0)[0] == 't';
	PQclear(r);
	return 0;
}

static void create_table(struct sql *s, const struct options *o)
{
	sql_add(s, "create table if not exists ");
	pg_sql_table(s, o->schema, CHECKPOINT_TABLE);
	sql_add(s, " (cluster text not null, task bigint not null, "
		   "epoch bigint not null, applied_index bigint not null, "
		   "mark bytea, primary key (cluster, task))");
}

const char *pg_checkpoint_repair(const struct options *o, struct arena *arena)
{
	struct sql s;

	sql_init(&s);
	sql_add(&s, "create schema if not exists ");
	pg_sql_name(&s, o->schema);
	sql_add(&s, "; ");
	create_table(&s, o);
	sql_add(&s, "; alter table ");
	pg_sql_table(&s, o->schema, CHECKPOINT_TABLE);
	sql_add(&s, " owner to ");
	pg_sql_name(&s, o->user);
	sql_add(&s, "; grant usage on schema ");
	pg_sql_name(&s, o->schema);
	sql_add(&s, " to ");
	pg_sql_name(&s, o->user);
	sql_add(&s, ";");
	const char *text = arena_strdup(arena, s.text);
	sql_free(&s);
	return text;
}

static int refused(const struct options *o, int error, struct err *e)
{
	struct arena arena;

	if (error != ERR_PERMISSION)
		return error;
	arena_init(&arena, 512);
	error = err_set(e, ERR_PERMISSION,
			"our own table cannot be created; a superuser has to "
			"run once: %s",
			pg_checkpoint_repair(o, &arena));
	arena_free(&arena);
	return error;
}

/* Looks first: `if not exists` asks for the right to create even when there
 * is nothing to create. */
int pg_checkpoint_ensure(struct session *s, const struct options *o,
			 struct err *e)
{
	struct session_call has_schema = {
		"select from pg_namespace where nspname = $1", 1, {o->schema}};
	bool is_there = false;
	struct sql sql;
	PGresult *r;

	int error = pg_checkpoint_exists(s, o, &is_there, e);
	if (error || is_there)
		return error;
	error = pg_session_call(s, &has_schema, &r, e);
	if (error)
		return error;
	sql_init(&sql);
	/* One transaction. Two tasks that begin at once would both find nothing
	 * and both create: `if not exists` does not exclude that. */
	sql_add(&sql, "select pg_advisory_xact_lock(%d); ", CHECKPOINT_LOCK);
	if (PQntuples(r) == 0) {
		sql_add(&sql, "create schema if not exists ");
		pg_sql_name(&sql, o->schema);
		sql_add(&sql, "; ");
	}
	PQclear(r);
	create_table(&sql, o);
	error = refused(o, pg_session_run(s, sql.text, e), e);
	sql_free(&sql);
	return error;
}

static int has_marks(struct session *s, const struct options *o, bool *out,
		     struct err *e)
{
	const struct session_call call = {
		"select from pg_class c join pg_namespace n on n.oid = "
		"c.relnamespace join pg_attribute a on a.attrelid = c.oid "
		"where "
		"n.nspname = $1 and c.relname = $2 and a.attname = 'mark' and "
		"not a.attisdropped",
		2,
		{o->schema, CHECKPOINT_TABLE}};

	return has_row(s, &call, out, e);
}

/* Whoever holds the table for long (a transaction in pieces) holds up all that
 * come behind us. */
int pg_checkpoint_take_marks(struct session *s, const struct options *o,
			     bool *out, struct err *e)
{
	struct sql sql;

	int error = has_marks(s, o, out, e);
	if (error || *out)
		return error;
	sql_init(&sql);
	sql_add(&sql, "set local lock_timeout = 1000; alter table ");
	pg_sql_table(&sql, o->schema, CHECKPOINT_TABLE);
	sql_add(&sql, " add column if not exists mark bytea");
	error = pg_session_run(s, sql.text, e);
	sql_free(&sql);
	*out = error == 0;
	return error == ERR_BUSY || error == ERR_PERMISSION ? 0 : error;
}

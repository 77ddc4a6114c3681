/* Denied: a right that our role lacks. What a trigger of the application does
 * it does with our rights, and the preflight cannot read all of it. The server
 * names the thing, in its own language, and the functions that it was in. */
#include <stdio.h>
#include <string.h>

#include "connectors/postgres/apply.h"
#include "proto/definition.pb-c.h"

/* Of several things whose name the server may have meant, the last and longest.
 */
static const char grant_sql[] =
	"with thing(name, what) as (select relname::text, case relkind when "
	"'S' then pg_catalog.format('USAGE ON SEQUENCE %I.%I', nspname, relname) else "
	"pg_catalog.format('SELECT, INSERT, UPDATE, DELETE ON %I.%I', nspname, relname) "
	"end from pg_class c join pg_namespace n on n.oid = relnamespace where "
	"strpos($1, relname) > 0 and case when relkind = 'S' then not "
	"has_sequence_privilege(c.oid, 'USAGE') when relkind in ('r', 'p', "
	"'v', 'm', 'f') then not (has_table_privilege(c.oid, 'SELECT') and "
	"has_table_privilege(c.oid, 'INSERT') and has_table_privilege(c.oid, "
	"'UPDATE') and has_table_privilege(c.oid, 'DELETE')) end union all "
	"select nspname, pg_catalog.format('USAGE ON SCHEMA %I', nspname) from "
	"pg_namespace where not has_schema_privilege(oid, 'USAGE') union all "
	"select proname, pg_catalog.format('EXECUTE ON FUNCTION %s', oid::regprocedure) "
	"from pg_proc where strpos($1, proname) > 0 and not "
	"has_function_privilege(oid, 'EXECUTE')) select pg_catalog.format('GRANT %s TO "
	"%I', what, current_user) from thing where strpos($1, name) > 0 order "
	"by right($1, length(name)) = name desc, length(name) desc limit 1";

/* Whose rows they were: the function of a trigger of it. */
static const char table_sql[] =
	"select tgrelid from pg_trigger where not tgisinternal and tgrelid = "
	"any ($1::oid[]) and strpos($2, tgfoid::regprocedure::text) > 0 order "
	"by length(tgfoid::regprocedure::text) desc limit 1";

static void find_denied_table(struct apply_handle *h, const char **out)
{
	struct sql oids;
	PGresult *r = NULL;

	sql_init(&oids);
	for (size_t i = 0; i < h->setup.n_tables; i++)
		sql_add(&oids, "%s%u", i ? "," : "{", h->targets[i].schema.oid);
	sql_add(&oids, "}");
	const struct session_call call = {
		table_sql, 2, {oids.text, h->session.denied_in}};
	int error = pg_session_call(&h->session, &call, &r, NULL);
	for (size_t i = 0; !error && i < h->setup.n_tables; i++) {
		char oid[16];
		snprintf(oid, sizeof oid, "%u", h->targets[i].schema.oid);
		if (PQntuples(r) && strcmp(PQgetvalue(r, 0, 0), oid) == 0)
			*out = h->targets[i].table->side->table;
	}
	PQclear(r);
	sql_free(&oids);
}

int pg_apply_denied(struct apply_handle *h, struct err *e)
{
	const char *table = h->at_work;
	const struct err why = *e;
	PGresult *r = NULL;

	if (!h->session.denied || PQpipelineStatus(h->session.conn) ||
	    pg_session_run(&h->session, "rollback", NULL))
		return why.code;
	if (h->session.denied_in)
		find_denied_table(h, &table);
	if (!pg_session_query_with(&h->session, grant_sql, h->session.denied,
				   &r, NULL) &&
	    PQntuples(r))
		err_reword(e, why.code, "%s; run: %s", why.text,
			   PQgetvalue(r, 0, 0));
	PQclear(r);
	return err_about(e, why.code, table, NULL);
}

/* The privileges that `schema: evolve` and `schema: mirror` need. */
#include "connectors/postgres/preflight.h"
#include "connectors/postgres/sql.h"

/* Each returns a name and a repair. They read t (nsp, name, is_target). */
static const char schemas_sql[] =
	"select distinct nsp, case when n.oid is null then format('CREATE "
	"SCHEMA %I AUTHORIZATION %I;', nsp, current_user) "
	"else format('GRANT USAGE, CREATE ON SCHEMA %I TO %I;', nsp, "
	"current_user) end "
	"from t left join pg_namespace n on nspname = nsp where is_target and "
	"not coalesce(has_schema_privilege(n.oid, 'CREATE'), "
	"has_database_privilege(current_database(), 'CREATE')) order by 1";
static const char owners_sql[] =
	"select rolname, case when not rolsuper then format('GRANT %I TO %I;', "
	"rolname, current_user) end, bool_or(is_target) "
	"from t join pg_namespace n on nspname = nsp join pg_class on "
	"relnamespace = n.oid and relname = name "
	"join pg_roles r on r.oid = relowner where not pg_has_role(r.oid, "
	"'USAGE') group by 1, 2 order by 1";

/* *out stays NULL if no table needs DDL. */
static int query_tables(const struct preflight *p, const char *query,
			PGresult **out, struct err *e)
{
	struct sql s = {0};
	struct sql_path path;

	for (size_t i = 0; i < p->n; i++) {
		const Synod__Definition__Side *side = p->tables[i].side;

		if (p->tables[i].needs_ddl &&
		    pg_sql_parse_path(side->table, p->findings->arena, &path))
			pg_sql_add(&s, "%s({'%s'}, {'%s'}, %s)",
				   s.len ? ", "
					 : "with t (nsp, name, is_target) as "
					   "(values ",
				   path.schema ? path.schema : "public",
				   path.name,
				   side->is_target ? "true" : "false");
	}
	if (!s.len)
		return 0;
	sql_add(&s, ") %s", query);
	return pg_session_query(p->session, sql_finish(&s, p->findings->arena),
				out, e);
}

static int check_owners(const struct preflight *p, struct err *e)
{
	PGresult *r = NULL;
	const int error = query_tables(p, owners_sql, &r, e);

	for (int i = 0; i < PQntuples(r); i++) {
		connector_find(p->findings, false, NULL,
			       PQgetisnull(r, i, 1) ? NULL
						    : PQgetvalue(r, i, 1),
			       "role %s is not a member of %s, which owns "
			       "replicated tables, so %s",
			       p->options->user, PQgetvalue(r, i, 0),
			       PQgetvalue(r, i, 2)[0] == 't'
				       ? "Synod cannot alter them"
				       : "a new table joins only after the "
					 "setup script has run again");
		connector_find_label(p->findings, FINDING_CHOICE);
	}
	PQclear(r);
	return error;
}

int pg_preflight_ddl(const struct preflight *p, bool is_new, struct err *e)
{
	PGresult *r = NULL;
	const int error = query_tables(p, schemas_sql, &r, e);

	for (int i = 0; i < PQntuples(r); i++)
		connector_find(p->findings, is_new, NULL, PQgetvalue(r, i, 1),
			       "role %s may not create tables, indexes or "
			       "views in schema %s",
			       p->options->user, PQgetvalue(r, i, 0));
	PQclear(r);
	return error || is_new ? error : check_owners(p, e);
}

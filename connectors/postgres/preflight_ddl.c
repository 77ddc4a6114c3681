/* The ownership and privileges that DDL needs: that of the fixes, and that of
 * `schema: evolve` and `schema: mirror`. */
#include <string.h>

#include "connectors/postgres/preflight.h"
#include "connectors/postgres/sql.h"
#include "proto/definition.pb-c.h"

/* Each returns a name and a repair. They read t (nsp, name, is_target). */
/* clang-format off */
static const char schemas_sql[] =
	"select distinct nsp, "
		"case when n.oid is null then format('CREATE SCHEMA IF NOT EXISTS %I; ', nsp) "
		"else '' end || format('GRANT USAGE, CREATE ON SCHEMA %I TO %I;', nsp, current_user) "
	"from t left join pg_namespace n on nspname = nsp "
	"where is_target "
	"and not coalesce(has_schema_privilege(n.oid, 'CREATE'), "
		"has_database_privilege(current_database(), 'CREATE')) "
	"order by 1";
/* clang-format on */
/* From PostgreSQL 16, a role cannot be granted to a role that it created, nor
 * by itself. An administrator's role would also give Synod too much. */
static const char owners_sql[] =
	"select rolname, "
	"case when not (rolsuper or rolcreaterole) "
	"then format('GRANT %I TO %I;', rolname, current_user) end, "
	"bool_or(is_target) "
	"from t join pg_namespace n on nspname = nsp "
	"join pg_class on relnamespace = n.oid and relname = name "
	"join pg_roles r on r.oid = relowner "
	"where not pg_has_role(r.oid, 'USAGE') "
	"group by 1, 2 order by 1";

/* The owners whose roles Synod's role can grant to itself. On RDS, rds_iam and
 * rds_ad would disable its password. */
/* clang-format off */
static const char joinable_sql[] =
	"select format('GRANT %s TO %I;', "
		"string_agg(quote_ident(r.rolname), ', ' order by r.rolname), current_user) "
	"from pg_roles r, pg_roles me "
	"where me.rolname = current_user and me.rolcreaterole "
	"and r.oid in ("
		"select unnest(array[nspowner, relowner]) from t "
		"join pg_namespace n on nspname = nsp "
		"left join pg_class on relnamespace = n.oid and relname = name "
		"union select datdba from pg_database where datname = current_database()) "
	"and not r.rolsuper and r.rolname !~ '^pg_' "
	"and not pg_has_role(r.oid, 'USAGE') "
	"and not pg_has_role(r.oid, me.oid, 'MEMBER') "
	"and (current_setting('server_version_num')::int < 160000 "
		"or pg_has_role(r.oid, 'MEMBER WITH ADMIN OPTION')) "
	"and not exists (select from pg_roles i "
		"where i.rolname in ('rds_iam', 'rds_ad') and pg_has_role(r.oid, i.oid, 'USAGE')) "
	"having count(*) > 0";
/* clang-format on */

/* Reads the tables that need DDL, or all. Without any, *out stays NULL. */
static int query_tables(const struct preflight *p, const char *query,
			bool wants_all, PGresult **out, struct err *e)
{
	struct sql s = {0};
	struct sql_path path;

	for (size_t i = 0; i < p->n; i++) {
		const Synod__Definition__Side *side = p->tables[i].side;

		if ((wants_all || p->tables[i].needs_ddl) &&
		    pg_sql_parse_path(side->table, p->findings->arena, &path))
			pg_sql_add(
				&s, "%s({'%s'}, {'%s'}, %s)",
				s.len ? ", "
				      : "with t (nsp, name, is_target) as (values ",
				path.schema ? path.schema : "public", path.name,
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
	const int error = query_tables(p, owners_sql, false, &r, e);

	for (int i = 0; i < PQntuples(r); i++) {
		connector_find(
			p->findings, false, NULL,
			PQgetisnull(r, i, 1) ? NULL : PQgetvalue(r, i, 1),
			"role %s is not a member of %s, which owns replicated tables, so %s%s",
			p->options->user, PQgetvalue(r, i, 0),
			PQgetvalue(r, i, 2)[0] == 't'
				? "Synod cannot alter them"
				: "a new table joins only after the setup script has run again",
			PQgetisnull(r, i, 1)
				? "; connect as the owner, or transfer the tables to an ordinary role"
				: "");
		connector_find_label(p->findings, FINDING_CHOICE);
	}
	PQclear(r);
	return error;
}

static bool is_migrated_source(const struct preflight *p)
{
	for (size_t i = 0; i < p->n; i++)
		if (p->tables[i].needs_ddl && p->tables[i].side->is_source)
			return true;
	return false;
}

/* The server rejects these statements for any published table. */
static void note_failing_migrations(const struct preflight *p)
{
	if (!is_migrated_source(p))
		return;
	connector_find(
		p->findings, false, NULL, NULL,
		"while a table is replicated, a migration fails if it runs SET UNLOGGED, "
		"or UPDATE or DELETE between dropping and adding the primary key, "
		"or after making it DEFERRABLE; "
		"for the latter, first give the table REPLICA IDENTITY FULL");
	connector_find_label(p->findings, FINDING_NOTE);
}

int pg_preflight_ddl(const struct preflight *p, bool is_new, struct err *e)
{
	PGresult *r = NULL;
	const int error = query_tables(p, schemas_sql, false, &r, e);

	for (int i = 0; i < PQntuples(r); i++)
		connector_find(
			p->findings, is_new, NULL, PQgetvalue(r, i, 1),
			"role %s may not create tables, indexes or views in schema %s",
			p->options->user, PQgetvalue(r, i, 0));
	PQclear(r);
	if (!is_new)
		note_failing_migrations(p);
	return error || is_new ? error : check_owners(p, e);
}

const char *pg_preflight_schema_sql(const char *schema, const char *role,
				    struct arena *arena)
{
	return pg_sql_print(arena,
			    "CREATE SCHEMA IF NOT EXISTS {%s}; GRANT USAGE, "
			    "CREATE ON SCHEMA {%s} TO {%s};",
			    schema, schema, role);
}

/* The transfer needs two privileges, which end in the same transaction. */
const char *pg_preflight_transfer_publication(const struct preflight *p)
{
	const struct options *o = p->options;

	if (!is_migrated_source(p) || !o->is_own_publication)
		return "";
	return pg_sql_print(
		p->findings->arena,
		" DO $synod$ DECLARE undo text := ''; grantee name := {'%s'}; "
		"db text := current_database(); BEGIN "
		"IF NOT pg_has_role(grantee, 'USAGE') THEN EXECUTE "
		"format('GRANT %%I TO %%I', grantee, current_user); undo := "
		"format('REVOKE %%I FROM %%I;', grantee, current_user); END "
		"IF; "
		"IF NOT has_database_privilege(grantee, db, 'CREATE') THEN "
		"EXECUTE format('GRANT CREATE ON DATABASE %%I TO %%I', db, "
		"grantee); undo := undo || format('REVOKE CREATE ON DATABASE "
		"%%I FROM %%I', db, grantee); END IF; "
		"ALTER PUBLICATION {%s} OWNER TO {%s}; EXECUTE undo; "
		"EXCEPTION WHEN insufficient_privilege OR "
		"invalid_grant_operation THEN RAISE WARNING 'could not "
		"transfer the publication, so new tables will need the setup "
		"script: %%', SQLERRM; END $synod$;",
		o->user, o->publication, o->user);
}

int pg_preflight_join_owners(const struct preflight *p, struct err *e)
{
	struct connector_findings *f = p->findings;
	PGresult *r = NULL;
	bool is_needed = false;

	for (size_t i = 0; i < f->n; i++)
		is_needed |= f->list[i].is_fatal && f->list[i].repair &&
			     !(f->list[i].labels & ~(unsigned)FINDING_LAST);
	const int error =
		is_needed ? query_tables(p, joinable_sql, true, &r, e) : 0;

	if (PQntuples(r) > 0) {
		connector_find(
			f, true, NULL, PQgetvalue(r, 0, 0),
			"to apply the other fixes, "
			"role %s must be a member of the roles that own the database, "
			"schemas and tables",
			p->options->user);
		const struct connector_finding first = f->list[f->n - 1];

		memmove(f->list + 1, f->list, (f->n - 1) * sizeof first);
		f->list[0] = first;
	}
	PQclear(r);
	return error;
}

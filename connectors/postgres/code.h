/* The routines, triggers, policies and comments of a database: for
 * schema_query.wants_code. One thread. */
#ifndef CONNECTORS_POSTGRES_CODE_H
#define CONNECTORS_POSTGRES_CODE_H

#include "connectors/common/schema/model.h"
#include "connectors/postgres/session.h"

/* The SQL that creates a row of pg_trigger or pg_policy. `relation` is an
 * expression for the OID of its table. */
/* clang-format off */
#define CODE_TRIGGER_SQL(oid, relation) \
	"pg_get_triggerdef(" oid ") || case tgenabled when 'O' then '' " \
	"else format(e';\\nALTER TABLE %s %s TRIGGER %I', " relation "::regclass, " \
	"case tgenabled when 'D' then 'DISABLE' when 'A' then 'ENABLE ALWAYS' " \
	"else 'ENABLE REPLICA' end, tgname) end "
#define CODE_POLICY_SQL(relation) \
	"concat(format('CREATE POLICY %I ON %s', polname, " relation "::regclass), " \
	"case when not polpermissive then ' AS RESTRICTIVE' end, " \
	"' FOR ', case polcmd when 'r' then 'SELECT' when 'a' then 'INSERT' " \
	"when 'w' then 'UPDATE' when 'd' then 'DELETE' else 'ALL' end, " \
	"' TO ', (select string_agg(coalesce(nullif(r, 0)::regrole::text, 'PUBLIC'), " \
	"', ' order by r::regrole::text collate \"C\") from unnest(polroles) r), " \
	"' USING (' || pg_get_expr(polqual, " relation ") || ')', " \
	"' WITH CHECK (' || pg_get_expr(polwithcheck, " relation ") || ')') "
/* clang-format on */

/* Sets out->code. It omits the members of extensions, and Synod's own objects.
 */
int pg_code_read(struct session *s, const char *own_schema,
		 struct schema_model *out, struct err *e);

#endif

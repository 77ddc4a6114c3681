#include "connectors/postgres/code.h"

#include <string.h>

#include "connectors/common/schema/array_casts.h"
#include "connectors/common/schema/code.h"
#include "connectors/postgres/sql.h"
#include "connectors/postgres/watch.h"

/* Every query returns these columns, or the first of them. $1 is Synod's
 * schema. The search path is empty, so all names come with their schema. */
enum {
	CODE_AT_TABLE,
	CODE_AT_NOUN,
	CODE_AT_NAME,
	CODE_AT_KEY,
	CODE_AT_STATE,
	CODE_AT_DROP,
	CODE_AT_USES,
	CODE_AT_OBSTACLE,
	CODE_AT_EXTRA, /* a policy's substitute; what follows a routine's SQL */
	CODE_AT_SHAPE,
	CODE_AT_PATH,
	CODE_AT_FLAGS
};

/* A key is 'f' and a routine, or 'r' and a relation or type, which \x02 and the
 * name of a member may follow. In a list, \x01 separates them. */
/* clang-format off */
#define MEMBER(relation, name) "concat('r', " relation "::regclass, e'\\x02' || " name ")"
#define IS_USERS(schema) \
	schema " in (select oid from pg_namespace " \
	"where nspname !~ '^pg_' and nspname not in ('information_schema', $1)) "
#define IS_IN_EXTENSION(class, oid) \
	"exists (select from pg_depend x " \
	"where (x.classid, x.objid) = (" class ", " oid ") and x.deptype = 'e') "
/* The columns of views and partitions are not in the schema model. */
#define KEY(class, id, column) \
	"case " class " " \
	"when 'pg_proc'::regclass then 'f' || " id "::regprocedure " \
	"when 'pg_type'::regclass then (select 'r' || e.oid::regtype " \
		"from pg_type y join pg_type e on e.oid = " \
		"case when y.typcategory = 'A' then y.typelem else y.oid end " \
		"where y.oid = " id " and e.typtype in ('e', 'd', 'c') " \
		"and not " IS_IN_EXTENSION(class, "e.oid") ") " \
	"when 'pg_class'::regclass then (select " MEMBER("k.oid", "attname") " " \
		"from pg_class k left join pg_attribute on attrelid = k.oid and attnum = " column " " \
		"and k.relkind in ('r', 'p') and not k.relispartition where k.oid = " id ") end"
#define USES(alias) \
	"array_to_string(array(select distinct " KEY("u.refclassid", "u.refobjid", "u.refobjsubid") " " \
	"from pg_depend u where (u.classid, u.objid) = (" alias ".tableoid, " alias ".oid) " \
	"and u.refobjid >= 16384 " \
	"and not " IS_IN_EXTENSION("u.refclassid", "u.refobjid") "order by 1), e'\\x01')"
/* Of the relation c: the table that its objects are listed with. */
#define ROOT \
	"case when c.relkind in ('r', 'p') " \
	"then coalesce(pg_partition_root(c.oid), c.oid::regclass) end"
#define NAME_IN_ROOT(name) \
	"concat_ws(' ', " name ", " \
	"case when c.relispartition or c.relkind not in ('r', 'p') then 'on ' || c.oid::regclass end)"
#define USERS_RELATION \
	IS_USERS("c.relnamespace") "and not " IS_IN_EXTENSION("c.tableoid", "c.oid")
#define ROW_SECURITY(noun, flag, on, off) \
	"select " ROOT ", '" noun "', " NAME_IN_ROOT("null") ", null, " \
	"format('ALTER TABLE %s " on " ROW LEVEL SECURITY', c.oid::regclass), " \
	"format('ALTER TABLE %s " off " ROW LEVEL SECURITY', c.oid::regclass), " \
	"'r' || c.oid::regclass from pg_class c where " flag " and " USERS_RELATION "order by c.oid"

/* `evaluated` has the routines that Synod's sessions may call: those in the
 * expressions of tables, types and materialized views, those that overload a
 * built-in one, and those that such routines mention.
 *
 * A SECURITY DEFINER routine must have the source's owner from the start. */
static const char routines_sql[] =
	"with recursive routine as (select p.*, p.tableoid as catalog, "
		"case when prokind <> 'a' then rtrim(pg_get_functiondef(p.oid), e'\\n') end as sql "
		"from pg_proc p where p.oid >= 16384 and " IS_USERS("pronamespace")
		"and not exists (select from pg_depend where (classid, objid) = (p.tableoid, p.oid) "
			"and deptype in ('e', 'i'))), "
	"evaluated (id) as ("
		"select refobjid from pg_depend "
		"where refclassid = 'pg_proc'::regclass and refobjid >= 16384 "
		"and classid <> all ('{pg_rewrite,pg_policy,pg_proc,pg_event_trigger}'::regclass[]) "
		"and not (classid = 'pg_trigger'::regclass "
			"and refobjid = (select tgfoid from pg_trigger where oid = objid)) "
		"union select oid from routine r where exists (select from pg_proc "
			"where proname = r.proname and pronamespace = 'pg_catalog'::regnamespace) "
		"union select oid from pg_class where relkind = 'm' "
		"union select next from evaluated, lateral ("
			"select refobjid from pg_rewrite w join pg_depend "
			"on (classid, objid) = (w.tableoid, w.oid) where ev_class = id "
			"union all select b.oid from routine a, routine b "
			"where a.oid = id and strpos(lower(a.sql), lower(b.proname)) > 0) n (next)) "
	"select null, case prokind when 'p' then 'procedure' when 'a' then 'aggregate' "
		"else 'function' end, "
	"signature, 'f' || signature, "
	"concat(sql, case when prosecdef then format("
		"e';\\nALTER ROUTINE %1$s OWNER TO %2$I; %3$s EXECUTE ON ROUTINE %1$s %4$s PUBLIC', "
		"signature, rolname, case when is_public then 'GRANT' else 'REVOKE' end, "
		"case when is_public then 'TO' else 'FROM' end) end), "
	"'DROP ROUTINE IF EXISTS ' || signature, " USES("p") ", "
	"case when prokind = 'a' then 'Synod does not copy objects of this kind' "
		"when not lanpltrusted then 'its language is not trusted' end, "
	"case when prosecdef and not rolsuper then format('; DO %L', format("
		"'BEGIN IF (SELECT rolsuper FROM pg_roles WHERE rolname = %L) THEN "
		"RAISE insufficient_privilege USING MESSAGE = %L; END IF; END', "
		"rolname, 'its owner is a superuser only on the target')) end, "
	"concat(prokind, proargnames, proargmodes, pg_get_function_result(p.oid), "
		"';', repeat('d', pronargdefaults)), "
	"format('%s.%I', pronamespace::regnamespace, proname), "
	"concat(case when p.oid in (table evaluated) then 'e' end, case when rolsuper then 's' end) "
	"from (select *, catalog as tableoid, oid::regprocedure::text as signature, "
		"has_function_privilege('public', oid, 'execute') as is_public from routine) p "
	"join pg_language l on l.oid = prolang join pg_roles o on o.oid = proowner "
	"order by p.oid";

static const char comments_sql[] =
	"select " ROOT ", 'the comment', "
	"case when c.oid is distinct from " ROOT " or c.oid is null "
		"then concat('on ', type, ' ', identity) "
		"else 'on ' || replace(type, 'table ', '') || ' ' || coalesce(member, "
		"(select attname from pg_attribute where (attrelid, attnum) = (objoid, objsubid))) end, null, "
	"format('COMMENT ON %s IS %L', target, description), "
	"format('COMMENT ON %s IS NULL', target), "
	"case when member is null then " KEY("classoid", "objoid", "objsubid") " "
		"else " MEMBER("owner", "member") " end "
	"from pg_description left join lateral ("
		"select indrelid, relname from pg_index join pg_class on oid = indexrelid "
			"where (classoid, objoid) = (pg_class.tableoid, oid) "
		"union all select conrelid, conname from pg_constraint "
			"where (classoid, objoid) = (tableoid, oid) "
		"union all select tgrelid, tgname from pg_trigger "
			"where (classoid, objoid) = (tableoid, oid) "
		"union all select polrelid, polname from pg_policy "
			"where (classoid, objoid) = (tableoid, oid)) m (owner, member) on true "
	"left join pg_class c on c.oid = coalesce(owner, "
		"case when classoid = 'pg_class'::regclass then objoid end), "
	"pg_identify_object(classoid, objoid, objsubid) i (type, schema, name, identity), "
	"lateral (select concat(case when objsubid > 0 then 'COLUMN' "
		"when type = 'table constraint' then 'CONSTRAINT' else upper(type) end, "
		"' ', identity)) t (target) "
	"where objoid >= 16384 and schema is distinct from quote_ident($1) and not " IS_IN_EXTENSION("classoid", "objoid")
	"and (owner <> 0 or classoid = any ('{pg_class,pg_proc,pg_type}'::regclass[])) "
	"order by objoid, objsubid";

static const struct {
	enum code_kind kind;
	const char *sql;
} code_queries[] = {
	{CODE_ROUTINE, routines_sql},
	/* A partition gets the triggers of its table. */
	{CODE_TRIGGER,
	 "select " ROOT ", 'trigger', " NAME_IN_ROOT("tgname") ", " MEMBER("c.oid", "tgname") ", "
	 CODE_TRIGGER_SQL("g.oid", "c.oid") ", "
	 "format('DROP TRIGGER IF EXISTS %I ON %s', tgname, c.oid::regclass), " USES("g") " "
	 "from pg_trigger g join pg_class c on c.oid = tgrelid "
	 "where not tgisinternal and tgname !~ '^_?synod_' and " USERS_RELATION
	 "and not exists (select from pg_depend "
		"where (classid, objid) = (g.tableoid, g.oid) and deptype = 'P') order by g.oid"},
	{CODE_POLICY,
	 "select " ROOT ", 'policy', " NAME_IN_ROOT("polname") ", " MEMBER("c.oid", "polname") ", "
	 CODE_POLICY_SQL("c.oid") ", "
	 "format('DROP POLICY IF EXISTS %I ON %s', polname, c.oid::regclass), " USES("p") ", null, "
	 "case when not polpermissive then format('CREATE POLICY %I ON %s AS RESTRICTIVE USING (false)', "
		"polname, c.oid::regclass) end "
	 "from pg_policy p join pg_class c on c.oid = polrelid where " USERS_RELATION "order by p.oid"},
	{CODE_ROW_SECURITY,
	 ROW_SECURITY("row-level security", "relrowsecurity", "ENABLE", "DISABLE")},
	{CODE_FORCED_SECURITY,
	 ROW_SECURITY("forced row-level security", "relforcerowsecurity", "FORCE", "NO FORCE")},
	{CODE_INDEX,
	 "select null, 'index', " NAME_IN_ROOT("n.relname") ", " MEMBER("c.oid", "n.relname") ", "
	 "pg_get_indexdef(n.oid), 'DROP INDEX IF EXISTS ' || n.oid::regclass, " USES("n") " "
	 "from pg_index join pg_class c on c.oid = indrelid join pg_class n on n.oid = indexrelid "
	 "where c.relkind = 'm' and indisvalid and " USERS_RELATION "order by n.oid"},
	{CODE_COMMENT, comments_sql},
	{CODE_OTHER,
	 "select " ROOT ", 'rule', " NAME_IN_ROOT("rulename") ", null, pg_get_ruledef(w.oid), null, "
	 "'r' || c.oid::regclass, 'it would act on replicated rows' "
	 "from pg_rewrite w join pg_class c on c.oid = ev_class "
	 "where w.oid >= 16384 and ev_type <> '1' and " USERS_RELATION
	 "union all select null, 'event trigger', evtname, null, "
	 "concat(evtevent, evtfoid::regproc, evttags), null, null, "
	 "'it would act on the statements of Synod' from pg_event_trigger v "
	 "where evtname !~ '^_?synod_' and not " IS_IN_EXTENSION("v.tableoid", "v.oid")},
};
/* clang-format on */

/* One row of a result. */
struct code_row {
	const PGresult *result;
	int row;
	struct arena *arena;
};

static char *code_text(const struct code_row *r, int column)
{
	return arena_strdup(r->arena,
			    column < PQnfields(r->result)
				    ? PQgetvalue(r->result, r->row, column)
				    : "");
}

static const char *parse_key(char *text, struct arena *arena)
{
	if (text[0] != 'r')
		return text[0] ? text + 1 : "";
	char *member = text + 1;
	const char *relation =
		pg_sql_canonical_path(strsep(&member, "\x02"), arena);

	return member ? code_member_key(relation, member, arena) : relation;
}

/* Whatever uses a member also uses its relation. */
static void take_uses(char *list, struct schema_object *o, struct arena *arena)
{
	while (list && list[0]) {
		char *text = strsep(&list, "\x01");
		const bool is_routine = text[0] == 'f';
		const bool is_member = !is_routine && strchr(text, '\x02');

		name_list_add(is_routine ? &o->calls : &o->uses,
			      parse_key(text, arena), arena);
		/* parse_key has cut off the member. */
		if (is_member)
			name_list_add(&o->uses, parse_key(text, arena), arena);
	}
}

/* Synod never writes to a view, so the triggers of one need no condition. */
static void write_statement(struct code_object *c, const char *extra,
			    struct arena *arena)
{
	struct schema_object *o = &c->base;

	if (c->kind == CODE_ROUTINE) {
		/* Its body may refer to objects that come later. */
		o->statement = schema_text(
			arena, "SET check_function_bodies = off; %s%s",
			o->options, extra);
		return;
	}
	if (c->kind != CODE_COMMENT)
		o->options = array_casts_remove(o->options, arena);
	o->statement = o->options;
	c->substitute = extra;
	if (c->kind != CODE_TRIGGER || !o->table[0])
		return;
	o->options = pg_watch_remove_condition(o->statement, arena);
	c->is_unguarded = strcmp(o->options, o->statement) == 0;
	o->statement = pg_watch_add_condition(o->options, arena);
}

static void take_code(const struct code_row *r, enum code_kind kind,
		      struct schema_model *out)
{
	struct arena *arena = r->arena;
	const char *obstacle = code_text(r, CODE_AT_OBSTACLE);
	const char *flags = code_text(r, CODE_AT_FLAGS);
	struct code_object *c = code_add(
		out, kind, code_text(r, CODE_AT_NOUN),
		pg_sql_canonical_path(code_text(r, CODE_AT_TABLE), arena),
		code_text(r, CODE_AT_NAME));

	c->key = parse_key(code_text(r, CODE_AT_KEY), arena);
	c->path = pg_sql_canonical_path(code_text(r, CODE_AT_PATH), arena);
	c->drop = code_text(r, CODE_AT_DROP);
	c->replaces = kind == CODE_ROUTINE || kind == CODE_COMMENT;
	c->is_evaluated = strchr(flags, 'e') != NULL;
	c->has_superuser_owner = strchr(flags, 's') != NULL;
	c->base.options = code_text(r, CODE_AT_STATE);
	c->base.parent = code_text(r, CODE_AT_SHAPE);
	c->base.obstacle = obstacle[0] ? obstacle : NULL;
	take_uses(code_text(r, CODE_AT_USES), &c->base, arena);
	write_statement(c, code_text(r, CODE_AT_EXTRA), arena);
}

static int read_role(struct session *s, struct code_list *out, struct err *e)
{
	PGresult *r = NULL;
	const int error =
		pg_session_query(s,
				 "select rolsuper, rolsuper or rolbypassrls "
				 "from pg_roles where rolname = current_user",
				 &r, e);

	if (error)
		return error;
	out->is_superuser = PQgetvalue(r, 0, 0)[0] == 't';
	out->bypasses_row_security = PQgetvalue(r, 0, 1)[0] == 't';
	PQclear(r);
	return 0;
}

int pg_code_read(struct session *s, const char *own_schema,
		 struct schema_model *out, struct err *e)
{
	out->code = arena_zero(out->arena, 1, sizeof *out->code);
	int error = read_role(s, out->code, e);

	for (size_t i = 0;
	     !error && i < sizeof code_queries / sizeof *code_queries; i++) {
		PGresult *r = NULL;

		error = pg_session_call(
			s,
			&(struct session_call){
				code_queries[i].sql, 1, {own_schema}},
			&r, e);
		for (int row = 0; !error && row < PQntuples(r); row++)
			take_code(&(struct code_row){r, row, out->arena},
				  code_queries[i].kind, out);
		PQclear(r);
	}
	return error;
}

/* The objects are found by asking every catalog, so that a kind that this file
 * does not know is still listed, though without its definition. */
#include "connectors/postgres/inventory.h"

#include <string.h>

#include "connectors/postgres/code.h"
#include "connectors/postgres/sql.h"
#include "connectors/postgres/watch.h"

/* The columns of every part of the query. */
enum {
	FACT_ROOT,
	FACT_CLASS,
	FACT_NOUN,
	FACT_NAME,
	FACT_IDENTITY,
	FACT_STATE,
	FACT_STATEMENT,
	FACT_VIEW
};

/* The letters of FACT_CLASS, in the order of enum other_class. */
static const char class_letters[OTHER__N + 1] = "plsrhcog";

/* clang-format off */
/* Writes the query for the catalog, OID, owner and privileges of all objects
 * that initdb has not created. */
static const char catalogs_sql[] =
	"select string_agg(format("
		"'select %s::oid, oid, %s::oid, %s::aclitem[] from %s where oid >= 16384', "
		"c.oid, coalesce(owner, 'null'), coalesce(acl, 'null'), c.oid::regclass), "
		"' union all ') "
	"from pg_class c, lateral ("
		"select min(attname::text) filter (where attname ~ 'owner$'), "
		"min(attname::text) filter (where atttypid = 'aclitem[]'::regtype), "
		"bool_or(attname = 'oid') "
		"from pg_attribute where attrelid = c.oid and attnum > 0) a (owner, acl, has_oid) "
	"where relnamespace = 'pg_catalog'::regnamespace and relkind = 'r' "
	"and not relisshared and has_oid and has_table_privilege(c.oid, 'select') "
	"and relname not in "
		"('pg_enum', 'pg_default_acl', 'pg_largeobject_metadata', 'pg_user_mapping')";

/* What follows that query. `o` has the user's objects: `rel` is the relation
 * that one is or belongs to, and `root` the table that it is listed with. $1
 * has the OIDs of the tables, and $2 is Synod's schema. */
static const char user_objects_sql[] =
	" union all select tableoid, oid, nspowner, nspacl from pg_namespace "
		"where oid < 16384 and nspname = 'public' "
	"union all select 'pg_user_mapping'::regclass, umid, null, null from pg_user_mappings), "
	"auto as (select classid, objid, min(refobjid) as rel from pg_depend "
		"where deptype = 'a' and refclassid = 'pg_class'::regclass group by 1, 2), "
	"part as (select classid, objid from pg_depend "
		"where objsubid = 0 and deptype in ('e', 'i', 'P', 'S') "
		"union select d.classid, d.objid from pg_depend d join pg_depend m "
		"on (m.classid, m.objid, m.deptype) = (d.refclassid, d.refobjid, 'e') "
		"where d.deptype = 'a' and d.refclassid <> 'pg_class'::regclass), "
	"placed as materialized (select e.*, c.relkind, "
		"case when c.relkind not in ('i', 'I', 'S') then objid else auto.rel end as rel "
		"from (select * from everything where (classid, objid) in "
			"(select classid, objid from everything except select * from part)) e "
		"left join auto using (classid, objid) "
		"left join pg_class c on classid = 'pg_class'::regclass and c.oid = objid), "
	"o as materialized (select p.*, i.*, t.root, "
		"case i.type when 'table constraint' then 'CONSTRAINT' "
			"when 'statistics object' then 'STATISTICS' "
			"else upper(replace(i.type, '-', ' ')) end as keyword "
		"from placed p left join pg_class r on r.oid = p.rel, "
		"pg_identify_object(classid, objid, 0) i, "
		"lateral (select case when r.relkind in ('r', 'p') or r.relispartition "
			"then coalesce(pg_partition_root(r.oid)::oid, r.oid) end) t (root), "
		"coalesce(i.schema, r.relnamespace::regnamespace::text, "
			"case i.type when 'schema' then i.identity end, '') home "
		"where (t.root is null or t.root = any ($1::oid[])) "
		"and home !~ '^(pg_toast|pg_temp_|information_schema$)' "
		"and home <> quote_ident($2) "
		"and not (i.type ~ 'trigger|publication' "
			"and i.identity ~ '(^|publication )\"?_?synod_')), "
	"facts (place, root, class, noun, name, identity, state, statement, view) as (";

/* The statement has to run in a database of another name. */
#define FOR_THIS_DATABASE(before, after) \
	"format('DO %L;', format('BEGIN EXECUTE %L || quote_ident(current_database()) || %L; END', " \
	before ", " after "))"
/* Of the objects in `o` and their rows in a catalog. */
#define JOIN(catalog, alias) \
	"left join " catalog " " alias " on classid = " alias ".tableoid and objid = " alias ".oid "
/* Distinguishes a partition from its table. */
#define ON_RELATION "case when rel is distinct from root then 'on ' || rel::regclass end"

static const char *const facts_sql[] = {
	/* The objects for which the model has no kind. */
	"select objid, root, "
	"case when type = 'policy' then 's' "
		"when f.oid is not null "
		"or type ~ 'trigger|rule|index|view|table|default' then 'p' else 'l' end, "
	"case when f.oid is not null then 'function' "
		"when y.typtype = 'c' then 'composite type' "
		"when k.contype = 'f' then 'foreign key' "
		"when k.contype = 'c' then 'check constraint' "
		"when k.oid is not null then 'constraint' "
		"when x.indisunique then 'unique index' else type end, "
	"case when f.oid is not null and count(*) over (partition by pronamespace, proname) = 1 "
		"then format('%s.%I', pronamespace::regnamespace, proname) "
		"when rel is not null and coalesce(tgname, rulename, polname, conname, n.relname) is not null "
		"then concat_ws(' ', coalesce(tgname, rulename, polname, conname, n.relname), " ON_RELATION ") "
		"else identity end, "
	"case when f.oid is not null then identity end, "
	"case when v.oid is null then sql end, sql, null::text "
	"from o " JOIN("pg_proc", "f") JOIN("pg_type", "y") JOIN("pg_constraint", "k")
	JOIN("pg_trigger", "g") JOIN("pg_rewrite", "w") JOIN("pg_policy", "p")
	JOIN("pg_extension", "v") JOIN("pg_event_trigger", "t") JOIN("pg_attrdef", "d")
	"left join pg_index x on o.relkind in ('i', 'I') and indexrelid = objid "
	"left join pg_class n on n.oid = indexrelid "
	"left join pg_attribute a on (attrelid, attnum) = (adrelid, adnum), ",

	"lateral (select case "
	"when type = 'schema' then 'CREATE SCHEMA ' || identity "
	"when v.oid is not null then format('CREATE EXTENSION %I SCHEMA %s', "
		"extname, extnamespace::regnamespace) "
	"when prokind <> 'a' then rtrim(pg_get_functiondef(objid), e'\\n') "
	"when y.typtype = 'c' then format('CREATE TYPE %s AS (%s)', identity, ("
		"select string_agg(format('%I %s', attname, format_type(atttypid, atttypmod)), "
		"', ' order by attnum) "
		"from pg_attribute where attrelid = y.typrelid and not attisdropped)) "
	"when k.oid is not null then format('ALTER %s ADD CONSTRAINT %I %s', "
		"coalesce('TABLE ' || rel::regclass, 'DOMAIN ' || contypid::regtype), "
		"conname, pg_get_constraintdef(objid)) "
	"when g.oid is not null then " CODE_TRIGGER_SQL("objid", "rel")
	"when w.oid is not null then rtrim(pg_get_ruledef(objid), ';') "
	"when p.oid is not null then " CODE_POLICY_SQL("rel")
	"when t.oid is not null then format('CREATE EVENT TRIGGER %I ON %s%s EXECUTE FUNCTION %s()', "
		"evtname, evtevent, (select ' WHEN TAG IN (' || string_agg(quote_literal(tag), ', ') "
		"|| ')' from unnest(evttags) tag), evtfoid::regproc) "
	"when d.oid is not null then format('ALTER TABLE %s ALTER %I SET DEFAULT %s', "
		"rel::regclass, attname, pg_get_expr(adbin, rel)) "
	"when indexrelid is not null then pg_get_indexdef(objid) "
	"when type = 'statistics object' then pg_get_statisticsobjdef(objid) "
	"when o.relkind = 'm' then format(e'CREATE MATERIALIZED VIEW %s AS\\n%s', "
		"identity, rtrim(pg_get_viewdef(objid), ';')) "
	"end || ';' offset 0) s (sql) "
	"where (o.relkind in ('r', 'p', 'v', 'S') or (o.relkind = 'f' and root is not null) "
		"or y.typtype in ('e', 'd') or not indisvalid "
		"or (rel = root and coalesce(indexrelid, k.oid, d.oid) is not null) "
		"or contype = 'n' or not conislocal or (contypid <> 0 and convalidated) "
		"or (d.oid is not null and pg_get_expr(adbin, rel) = ("
			"select pg_get_expr(b.adbin, root) from pg_attrdef b join pg_attribute c "
			"on (c.attrelid, c.attnum) = (b.adrelid, b.adnum) "
			"where b.adrelid = root and c.attname = a.attname))) is not true ",

	/* The properties of relations. */
	"union all select objid, root, class, noun, "
	"case when root is null then 'of ' || identity else " ON_RELATION " end, null, state, "
	"case when action is null then 'REFRESH MATERIALIZED VIEW ' || identity || ';' "
		"else format('ALTER %s %s %s;', keyword, identity, action) end, "
	"case when root is null then identity end "
	"from o join pg_class c on o.relkind is not null and c.oid = objid, "
	"array_to_string(array(select unnest(reloptions) order by 1), ', ') options, "
	"lateral (values "
		"(relrowsecurity, 's', 'row-level security', null, 'ENABLE ROW LEVEL SECURITY'), "
		"(relforcerowsecurity, 's', 'forced row-level security', null, "
			"'FORCE ROW LEVEL SECURITY'), "
		"(options ~* 'security_barrier=(t|y|on|1)', 's', 'security_barrier', null, "
			"'SET (security_barrier)'), "
		"(options ~* 'security_invoker=(t|y|on|1)', 's', 'security_invoker', null, "
			"'SET (security_invoker)'), "
		"(c.relkind = 'm' and relispopulated, 'l', 'the contents', null, null), "
		"(c.relkind = 'r' and relpersistence = 'u', 'l', 'UNLOGGED', null, 'SET UNLOGGED'), "
		"(c.relkind in ('r', 'm') and options <> '', 'l', 'the storage parameters', options, "
			"'SET (' || options || ')')) v (is_set, class, noun, state, action) "
	"where is_set "
	"union all select objid, root, 'p', 'inheritance from', inhparent::regclass::text, null, null, "
	"format('ALTER TABLE %s INHERIT %s;', identity, inhparent::regclass), null "
	"from o join pg_inherits on o.relkind = 'r' and inhrelid = objid where objid = root "
	"union all select objid, root, 'p', 'NOT NULL on column', a.attname || ' on ' || identity, "
	"null, null, format('ALTER TABLE %s ALTER %I SET NOT NULL;', identity, a.attname), null "
	"from o join pg_attribute a on a.attrelid = objid and a.attnotnull "
	"join pg_attribute b on (b.attrelid, b.attname) = (root, a.attname) and not b.attnotnull "
	"where o.relkind in ('r', 'p') and objid <> root ",

	/* What belongs to the database as a whole. */
	"union all select 0, null, 'r', 'large objects', null, null, count(*)::text, null, null "
	"from pg_largeobject_metadata having count(*) > 0 "
	"union all select 0, null, 'l', 'subscription', subname::text, null, null, null, null "
	"from pg_subscription join pg_database d on d.oid = subdbid "
	"where datname = current_database() "
	"union all select 0, null, 'l', 'database setting', "
	"concat(name, ' for role ' || role), null, quote_literal(value), "
	FOR_THIS_DATABASE(
		"concat('ALTER ', 'ROLE ' || role || ' IN ', 'DATABASE ')",
		"format(' SET %s = %s', "
			"(select string_agg(quote_ident(p), '.') from unnest(string_to_array(name, '.')) p), "
			"case when name ~ '^(search_path|temp_tablespaces|\\w+_libraries)$' "
			"then (select string_agg(quote_literal(coalesce(replace(m[1], '\"\"', '\"'), m[2])), ', ') "
			"from regexp_matches(value, '\"((?:[^\"]|\"\")*)\"|([^\", ]+)', 'g') m) "
			"else quote_literal(value) end)") ", null "
	"from pg_db_role_setting join pg_database d on d.oid = setdatabase, "
	"unnest(setconfig) setting, split_part(setting, '=', 1) name, "
	"substr(setting, length(name) + 2) value, "
	"lateral (select nullif(setrole, 0)::regrole::text) r (role) "
	"where datname = current_database() ",

	/* Comments and owners. */
	"union all select objid, root, 'c', 'the comment on', target, null, description, "
	"format('COMMENT ON %s IS %L;', target, description), null "
	"from o join pg_description d on (classoid, objoid) = (classid, objid), "
	"lateral (select case when objsubid > 0 "
		"then 'COLUMN ' || (pg_identify_object(classid, objid, objsubid)).identity "
		"when type = 'domain constraint' "
		"then 'CONSTRAINT ' || regexp_replace(identity, ' on ', ' ON DOMAIN ') "
		"else keyword || ' ' || identity end) t (target) "
	"where type <> 'extension' and description <> 'standard public schema' "
	"union all select objid, root, 'o', 'the owner of', type || ' ' || identity, null, "
	"owner::regrole::text, format('ALTER %s %s OWNER TO %s;', keyword, identity, owner::regrole), null "
	"from o where owner is not null and type not in ('extension', 'index') "
	"and identity <> 'public' and (type <> 'sequence' or rel is null) ",

	/* Privileges that differ from the initial ones. Those of Synod's role
	 * are part of its setup. */
	"union all select place, root, 'g', 'the privileges of', "
	"concat(role, ' on ', lower(kind), ' ' || name, ' (' || attribute || ')', "
		"' ' || lower(prefix), lower(suffix), case verb when 'REVOKE' then ' (revoked)' end), "
	"null, list, "
	"case when kind = 'DATABASE' then " FOR_THIS_DATABASE(
		"format('%s %s ON DATABASE ', verb, list)", "tail")
	" else concat('ALTER DEFAULT PRIVILEGES ' || prefix || ' ', verb, ' ', list, "
		"' ON ', kind, ' ' || name, tail, ';') end, null "
	"from (select objid, root, null, case type when 'sequence' then keyword else k.kind end, "
		"identity, null, owner, acl, "
		"case when identity = 'public' then array[makeaclitem(0, owner, 'USAGE', false)] "
		"else acldefault(letter::\"char\", owner) end "
		"from o join (values ('pg_class', 'TABLE', 'r'), ('pg_proc', 'ROUTINE', 'f'), "
		"('pg_type', 'TYPE', 'T'), ('pg_namespace', 'SCHEMA', 'n'), "
		"('pg_language', 'LANGUAGE', 'l'), ('pg_foreign_server', 'FOREIGN SERVER', 'S'), "
		"('pg_foreign_data_wrapper', 'FOREIGN DATA WRAPPER', 'F')) k (catalog, kind, letter) "
		"on classid = catalog::regclass where acl is not null "
	"union all select objid, root, null, 'TABLE', identity, quote_ident(attname), owner, attacl, null "
		"from o join pg_attribute on o.relkind is not null and attrelid = objid "
		"where attacl is not null and not attisdropped "
	"union all select 0, null, null, 'DATABASE', null, null, datdba, datacl, acldefault('d', datdba) "
		"from pg_database where datname = current_database() and datacl is not null "
	"union all select oid, null, concat('FOR ROLE ', defaclrole::regrole, "
		"' IN SCHEMA ' || nullif(defaclnamespace, 0)::regnamespace), "
		"case defaclobjtype when 'r' then 'TABLES' when 'S' then 'SEQUENCES' "
		"when 'f' then 'FUNCTIONS' when 'T' then 'TYPES' when 'n' then 'SCHEMAS' "
		"else 'LARGE OBJECTS' end, null, null, defaclrole, defaclacl, "
		"case when defaclnamespace = 0 then acldefault("
		"translate(defaclobjtype::text, 'S', 's')::\"char\", defaclrole) end "
		"from pg_default_acl"
	") a (place, root, prefix, kind, name, attribute, owner, acl, initial), ",

	"lateral (select verb, coalesce(nullif(grantee, 0)::regrole::text, 'PUBLIC'), "
		"case when is_grantable then ' WITH GRANT OPTION' else '' end, "
		"string_agg(concat(privilege_type, ' (' || attribute || ')'), ', ' order by privilege_type) "
		"from ((select 'GRANT', grantee, privilege_type, is_grantable "
			"from aclexplode(nullif(acl::text, '{}')::aclitem[]) "
			"except select 'GRANT', grantee, privilege_type, is_grantable from aclexplode(initial)) "
		"union all (select 'REVOKE', grantee, privilege_type, false from aclexplode(initial) "
			"except select 'REVOKE', grantee, privilege_type, false "
			"from aclexplode(nullif(acl::text, '{}')::aclitem[]))"
		") d (verb, grantee, privilege_type, is_grantable) "
		"where grantee <> owner and grantee <> quote_ident(current_user)::regrole "
		"group by 1, 2, 3) g (verb, role, suffix, list), "
	"concat(case verb when 'GRANT' then ' TO ' else ' FROM ' end, role, suffix) tail) "
	"select root::regclass, class, noun, name, identity, state, statement, view "
	"from facts order by place, noun, name",
};
/* clang-format on */

static const char *fact_at(const PGresult *r, int row, int column,
			   struct arena *arena)
{
	return PQgetlength(r, row, column)
		       ? arena_strdup(arena, PQgetvalue(r, row, column))
		       : "";
}

static void take_fact(const PGresult *r, int row, struct schema_model *out)
{
	struct arena *arena = out->arena;
	const char *statement = fact_at(r, row, FACT_STATEMENT, arena);
	const char *view = fact_at(r, row, FACT_VIEW, arena);
	const char *name = fact_at(r, row, FACT_NAME, arena);
	const char *table = fact_at(r, row, FACT_ROOT, arena);
	struct schema_object *o = schema_add(
		out, OBJECT_OTHER, pg_sql_canonical_path(table, arena), name);

	o->definition = fact_at(r, row, FACT_NOUN, arena);
	o->parent = fact_at(r, row, FACT_IDENTITY, arena);
	o->options = fact_at(r, row, FACT_STATE, arena);
	o->statement = statement[0] ? statement : NULL;
	o->other_class = (enum other_class)strcspn(
		class_letters, PQgetvalue(r, row, FACT_CLASS));
	if (strcmp(o->definition, "materialized view") == 0)
		o->name = pg_sql_canonical_path(name, arena);
	if (strcmp(o->definition, "trigger") == 0)
		o->options = pg_watch_remove_condition(o->options, arena);
	if (view[0])
		name_list_add(&o->uses, pg_sql_canonical_path(view, arena),
			      arena);
}

int pg_inventory_read(struct session *s, const char *table_oids,
		      const char *own_schema, struct schema_model *out,
		      struct err *e)
{
	struct sql sql = {0};
	PGresult *r = NULL;
	int error = pg_session_query(s, catalogs_sql, &r, e);

	if (error)
		return error;
	sql_add(&sql, "with everything (classid, objid, owner, acl) as (%s%s",
		PQgetvalue(r, 0, 0), user_objects_sql);
	PQclear(r);
	r = NULL;
	for (size_t i = 0; i < sizeof facts_sql / sizeof *facts_sql; i++)
		sql_add(&sql, "%s", facts_sql[i]);
	error = pg_session_call(
		s,
		&(struct session_call){sql.text, 2, {table_oids, own_schema}},
		&r, e);
	for (int row = 0; !error && row < PQntuples(r); row++)
		take_fact(r, row, out);
	PQclear(r);
	sql_free(&sql);
	return error;
}

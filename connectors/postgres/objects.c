#include "connectors/postgres/objects.h"

#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "base/map.h"
#include "connectors/common/schema/array_casts.h"
#include "connectors/common/schema/model.h"
#include "connectors/common/schema/syntax.h"
#include "connectors/postgres/code.h"
#include "connectors/postgres/inventory.h"
#include "connectors/postgres/sql.h"

/* Every query returns these columns. $1 has the OIDs of the tables, $2 says
 * whether the other objects are wanted, $3 the counters, $4 the code, and $5
 * the composite types. With $6 the tables are partitions, and what they inherit
 * is left out. The search path is empty, so all names come with their schema.
 */
enum {
	AT_TABLE,
	AT_NAME,
	AT_DEFINITION,
	AT_OPTIONS,
	AT_PARENT,
	AT_COLUMNS,
	AT_DETAILS,
	AT_USES,
	AT_FLAGS,
	AT_OBSTACLE, /* or \x01 before each routine that the object calls */
	AT_NEXT,
	AT_EXTENSION,
	AT_IDENTITY
};

/* clang-format off */
#define LIST(query) "array_to_string(array(" query "), e'\\x01')"
#define IN_USER_SCHEMA(oid) \
	oid " in (select oid from pg_namespace where nspname !~ '^pg_' and " \
	"nspname <> 'information_schema')"
#define NOT_IN_EXTENSION(catalog, oid) \
	"not exists (select from pg_depend where classid = '" catalog \
	"'::regclass and objid = " oid " and deptype in ('e', 'i'))"
#define NAMES(table, numbers) \
	LIST("select attname from unnest(" numbers ") with ordinality k (n, " \
	"i) join pg_attribute on attrelid = " table " and attnum = n order " \
	"by i")
/* Of an expression tree: the numbers that follow these labels. */
#define NODES(tree, labels) \
	"select distinct m[1]::oid from regexp_matches(" tree "::text, " \
	"':(?:" labels ") (\\d+)', 'g') m"
#define TREE_COLUMNS(tree) "array(" NODES(tree, "varattno") ")::int[]"
/* The target evaluates an expression with Synod's privileges. It may therefore
 * only call functions that have no side effect, read no other table, and that
 * only a superuser can define. Whether it may call the routines of code.h is
 * decided later. */
#define UNSAFE(tree) \
	"case when " tree "::text <> '' then (select case when $4 and " \
	"bool_and(p.oid >= 16384 and " NOT_IN_EXTENSION("pg_proc", "p.oid") \
	") then string_agg(e'\\x01' || p.oid::regprocedure, '') " \
	"else 'it calls ' || " \
	"min(p.oid::regproc::text) || '(), which Synod does not run on a " \
	"target' end " \
	"from pg_proc p where p.oid = any (array(" NODES(tree, "funcid|" \
	"opfuncid|aggfnoid|winfnoid") ")) and not ((p.oid < 16384 or " \
	"(prolang in (12, 13) and prokind = 'f')) and (provolatile = 'i' or " \
	"(p.oid < 16384 and provolatile = 's' and proname !~ " \
	"'^pg_|_to_xml|^current_setting$') or proname ~ '^(nextval|random|" \
	"clock_timestamp|gen_random_\\w+|uuid_generate_\\w+|uuidv\\d)$'))) " \
	"end"
#define EXTENSION(catalog, oid) \
	", null, (select min((select extname from pg_depend m, pg_extension " \
	"x where m.classid = u.refclassid and m.objid = u.refobjid and " \
	"m.deptype = 'e' and x.oid = m.refobjid)) from pg_depend u " \
	"where u.classid = '" catalog "'::regclass and u.objid = " oid ")"
#define ELEMENT_TYPE(oid) \
	"(select (case when typcategory = 'A' and typelem <> 0 then typelem " \
	"else y.oid end)::regtype::text " \
	"from pg_type y where y.oid = " oid " and y.oid >= 16384)"
#define COLUMNS \
	"from pg_attribute a left join pg_attrdef d on adrelid = attrelid " \
	"and adnum = attnum " \
	"where attrelid = any ($1) and attnum > 0 and not attisdropped "
#define IN_PARENT(what) \
	"(select " what " from pg_inherits join pg_attribute p on p.attrelid " \
	"= inhparent left join pg_attrdef on (adrelid, adnum) = (p.attrelid, " \
	"p.attnum) where inhrelid = a.attrelid and p.attname = a.attname)"
#define SEQUENCE_OPTIONS \
	"format('INCREMENT BY %s MINVALUE %s MAXVALUE %s CACHE %s %sCYCLE', " \
	"seqincrement, seqmin, seqmax, seqcache, case when not seqcycle then " \
	"'NO ' end)"
#define SEQUENCE_NEXT \
	"case when $3 and has_sequence_privilege(seqrelid, 'select') then " \
	"(xpath('//v/text()', query_to_xml(format('select " \
	"last_value::numeric + is_called::int * %s as v from %s', " \
	"seqincrement, seqrelid::regclass), false, true, '')))[1]::text end"
#define SEQUENCES \
	"from pg_sequence join pg_class c on c.oid = seqrelid left join " \
	"pg_depend on classid = 'pg_class'::regclass and objid = seqrelid " \
	"and refobjsubid > 0 and deptype in ('a', 'i') left join " \
	"pg_attribute on attrelid = refobjid and attnum = refobjsubid "
#define LEAF_INDEXES(what) \
	"case when c.relkind = 'I' then " LIST("select " what " from " \
	"pg_partition_tree(i.indexrelid) join pg_index l on l.indexrelid = " \
	"relid join pg_class r on r.oid = relid where isleaf order by " \
	"relid") " end"
#define ATTRIBUTES(what) \
	"array(select " what " from pg_attribute a where attrelid = typrelid " \
	"and attnum > 0 and not attisdropped order by attnum)"
#define ATTRIBUTE_TYPE \
	"concat(format_type(atttypid, atttypmod), (select ' COLLATE ' || " \
	"format('%s.%I', collnamespace::regnamespace, collname) from " \
	"pg_collation l, pg_type y where l.oid = attcollation and y.oid = " \
	"atttypid and typcollation <> l.oid))"
#define DOMAIN_CHECKS(what) \
	LIST("select " what " from pg_constraint where contypid = t.oid and " \
	"contype = 'c' and convalidated order by conname")
#define VIEW_INPUTS(what) \
	LIST("select " what " from pg_depend join pg_attribute on attrelid = " \
	"refobjid and attnum = refobjsubid " \
	"where classid = 'pg_rewrite'::regclass and objid = w.oid order by " \
	"attrelid::regclass::text, attname")

/* Any DDL writes a row of one of these catalogs. VACUUM and ANALYZE do not. */
static const char version_sql[] =
	"with r as (select oid, xmin from pg_class where oid >= 16384 and "
	"relpersistence <> 't') select count(*) || ' ' || "
	"coalesce(sum(hashtext(x::text)), 0) from (select xmin from r "
	"union all select a.xmin from pg_attribute a join r on r.oid = "
	"attrelid where attrelid >= 16384 and attnum > 0 "
	"union all select xmin from pg_attrdef where adrelid in (select oid "
	"from r) "
	"union all select xmin from pg_constraint where oid >= 16384 and "
	IN_USER_SCHEMA("connamespace")
	"union all select xmin from pg_index where indrelid in (select oid "
	"from r) "
	"union all select xmin from pg_sequence where seqrelid in (select oid "
	"from r) "
	"union all select xmin from pg_type where oid >= 16384 and "
	IN_USER_SCHEMA("typnamespace")
	"union all select xmin from pg_rewrite where oid >= 16384 "
	"union all select xmin from pg_proc where oid >= 16384 "
	"union all select xmin from pg_trigger union all select xmin from "
	"pg_policy "
	"union all select xmin from pg_description where objoid >= 16384 "
	"union all select xmin from pg_enum) v (x)";

static const char tables_sql[] =
	"select oid, extname::text, 'e' from pg_extension union all select "
	"oid, oid::regclass::text, case when $1 and (relnamespace in (select "
	"oid from pg_namespace where nspname = $2) or oid in (select objid "
	"from pg_depend where classid = 'pg_class'::regclass and deptype = "
	"'e')) then 'hidden' else relispartition::text end from pg_class where "
	"relkind in ('r', 'p') and " IN_USER_SCHEMA("relnamespace") " order by "
	"1";

static const struct {
	enum object_kind kind;
	const char *sql;
} queries[] = {
	{OBJECT_ENUM,
	 "select null, t.oid::regtype, null, null, null, " LIST("select "
	 "enumlabel from pg_enum where enumtypid = t.oid order by "
	 "enumsortorder") ", " LIST("select oid from pg_enum where enumtypid = "
	 "t.oid order by enumsortorder") ", null, null, null, null, null, t.oid"
	 " from pg_type t where $2 and typtype = 'e' and "
	 NOT_IN_EXTENSION("pg_type", "t.oid") " order by t.oid"},
	{OBJECT_DOMAIN,
	 "select null, t.oid::regtype, concat_ws(' ', format_type(typbasetype, "
	 "typtypmod), 'DEFAULT ' || pg_get_expr(typdefaultbin, 0), case when "
	 "typnotnull then 'NOT NULL' end, checks), "
	 "pg_get_expr(typdefaultbin, 0), format_type(typbasetype, typtypmod), "
	 DOMAIN_CHECKS("conname") ", "
	 DOMAIN_CHECKS("pg_get_constraintdef(oid)") ", "
	 ELEMENT_TYPE("t.typbasetype") ", case when typnotnull then 'c' end, "
	 UNSAFE("concat(typdefaultbin, trees)") ", null, null, t.oid"
	 " from pg_type t, lateral (select string_agg(format('CONSTRAINT %I "
	 "%s', conname, pg_get_constraintdef(oid)), ' ' order by conname), "
	 "string_agg(conbin::text, '') from pg_constraint "
	 "where contypid = t.oid and contype = 'c' and convalidated) k "
	 "(checks, trees) "
	 "where $2 and typtype = 'd' and " IN_USER_SCHEMA("typnamespace")
	 " and " NOT_IN_EXTENSION("pg_type", "t.oid") " order by t.oid"},
	{OBJECT_DOMAIN,
	 "select null, t.oid::regtype, '(' || array_to_string("
	 ATTRIBUTES("quote_ident(attname) || ' ' || " ATTRIBUTE_TYPE)
	 ", ', ') || ')', array_to_string(" ATTRIBUTES("attnum") ", ' '), "
	 "null, array_to_string(" ATTRIBUTES("attname") ", e'\\x01'), "
	 "array_to_string(" ATTRIBUTES(ATTRIBUTE_TYPE) ", e'\\x01'), "
	 "array_to_string(" ATTRIBUTES(ELEMENT_TYPE("a.atttypid"))
	 ", e'\\x01'), 'o', null, null, null, t.oid "
	 "from pg_type t join pg_class c on c.oid = typrelid "
	 "where $2 and $5 and relkind = 'c' and " IN_USER_SCHEMA("typnamespace")
	 " and " NOT_IN_EXTENSION("pg_type", "t.oid") " order by t.oid"},
	{OBJECT_SEQUENCE,
	 "select attrelid::regclass, seqrelid::regclass, 'AS ' || "
	 "format_type(seqtypid, null) || ' ' || " SEQUENCE_OPTIONS ", 'START "
	 "WITH ' || seqstart, null, attname, null, null, null, null, "
	 SEQUENCE_NEXT ", null, c.oid " SEQUENCES
	 "where ($3 or coalesce(attrelid = any ($1), $2)) and "
	 IN_USER_SCHEMA("relnamespace") " and " NOT_IN_EXTENSION("pg_class",
	 "seqrelid") " order by c.oid"},
	{OBJECT_TABLE,
	 "select c.oid::regclass, null, null, 'PARTITION BY ' || "
	 "pg_get_partkeydef(partrelid), null, " NAMES("c.oid",
	 "partattrs::int2[]::int[] || " TREE_COLUMNS("partexprs")) ", null, "
	 "null, null, " UNSAFE("partexprs")
	 " from pg_class c left join pg_partitioned_table on partrelid = c.oid "
	 "where c.oid = any ($1)"},
	{OBJECT_PARTITION,
	 "select t.oid::regclass, relid, pg_get_expr(c.relpartbound, c.oid), "
	 "'PARTITION BY ' || pg_get_partkeydef(partrelid), parentrelid, null, "
	 "null, null, null, " UNSAFE("partexprs")
	 " from pg_class t, pg_partition_tree(t.oid) join pg_class c on c.oid "
	 "= relid left join pg_partitioned_table on partrelid = relid "
	 "where t.oid = any ($1) and t.relkind = 'p' and level > 0 order by "
	 "level, relid"},
	{OBJECT_COLUMN,
	 "select attrelid::regclass, attname, concat(" ATTRIBUTE_TYPE
	 ", case when attgenerated <> '' then format(' GENERATED ALWAYS "
	 "AS (%s) %s', pg_get_expr(adbin, adrelid), case attgenerated when 's' "
	 "then 'STORED' else 'VIRTUAL' end) end), case when attgenerated <> '' "
	 "then pg_get_expr(adbin, adrelid) end, null, case when attgenerated "
	 "<> '' then " NAMES("a.attrelid", TREE_COLUMNS("adbin")) " end, "
	 "null, " ELEMENT_TYPE("atttypid") ", case when attgenerated <> '' "
	 "then 'g' end, case when attcollation >= 16384 then 'its collation is "
	 "user-defined' when attgenerated <> '' then " UNSAFE("adbin") " end "
	 COLUMNS "order by attrelid, attnum"},
	{OBJECT_NOT_NULL,
	 "select attrelid::regclass, attname " COLUMNS "and attnotnull and "
	 "not ($6 and " IN_PARENT("attnotnull") ") order by attrelid, attnum"},
	{OBJECT_DEFAULT,
	 "select attrelid::regclass, attname, pg_get_expr(adbin, adrelid), "
	 "null, null, null, null, " LIST("select refobjid::regclass from "
	 "pg_depend join pg_sequence on seqrelid = refobjid "
	 "where classid = 'pg_attrdef'::regclass and objid = d.oid union "
	 "select s.oid::regclass from pg_class s, pg_class t where t.oid = "
	 "adrelid and s.relnamespace = t.relnamespace and s.relkind = 'S' and "
	 "s.relname = substring(pg_get_expr(adbin, adrelid) from "
	 "'^nextval.*[''.\"]([^''.\"]+)\"?''::text')::name") ", null, "
	 UNSAFE("adbin") EXTENSION("pg_attrdef", "d.oid") " " COLUMNS "and "
	 "attgenerated = '' and case when $6 then pg_get_expr(adbin, adrelid) "
	 "is distinct from " IN_PARENT("pg_get_expr(adbin, adrelid)")
	 " else adbin is not null end order by attrelid, attnum"},
	{OBJECT_IDENTITY,
	 "select attrelid::regclass, attname, case attidentity when 'a' then "
	 "'ALWAYS' else 'BY DEFAULT' end, " SEQUENCE_OPTIONS " || ' START WITH "
	 "' || seqstart, seqrelid::regclass, null, null, null, null, null, "
	 SEQUENCE_NEXT " " SEQUENCES "where attrelid = any ($1) and deptype = "
	 "'i' order by seqrelid"},
	{OBJECT_INDEX,
	 "select indrelid::regclass, c.relname, pg_get_indexdef(indexrelid), "
	 "pg_get_constraintdef(k.oid), null, " NAMES("indrelid",
	 "(indkey::int2[]::int[])[0:indnkeyatts - 1] || "
	 TREE_COLUMNS("concat(indexprs, indpred)")) ", "
	 LEAF_INDEXES("r.relname") ", " LEAF_INDEXES("l.indrelid::regclass")
	 ", concat(case when indisprimary then 'k' end, case when indisunique "
	 "then 'u' end, case when k.oid is not null then 'c' end, case when "
	 "not indisvalid then 'i' end, case when indexprs is null and indpred "
	 "is null and not indisexclusion and relam in (403, 405) then 'p' "
	 "end), " UNSAFE("concat(indexprs, indpred)") EXTENSION("pg_class",
	 "indexrelid")
	 " from pg_index i join pg_class c on c.oid = indexrelid left join "
	 "pg_constraint k on conrelid = indrelid and conindid = indexrelid and "
	 "contype in ('p', 'u', 'x') "
	 "where indrelid = any ($1) and not ($6 and c.relispartition) order by "
	 "indexrelid"},
	{OBJECT_CHECK,
	 "select conrelid::regclass, conname, pg_get_constraintdef(k.oid), "
	 "null, nullif(confrelid, 0)::regclass, " NAMES("conrelid", "conkey")
	 ", " NAMES("confrelid", "confkey") ", null, concat(case when contype "
	 "= 'f' then 'f' end, case when not convalidated then 'i' end), "
	 UNSAFE("conbin") EXTENSION("pg_constraint", "k.oid")
	 " from pg_constraint k where conrelid = any ($1) and contype in ('c', "
	 "'f') and conparentid = 0 and not ($6 and coninhcount > 0) order by "
	 "k.oid"},
	{OBJECT_VIEW,
	 "select null, c.oid::regclass, btrim(pg_get_viewdef(c.oid), ' ;'), "
	 "'WITH (' || array_to_string(reloptions, ', ') || ')', (select "
	 "string_agg(format('%I %s,', attname, format_type(atttypid, "
	 "atttypmod)), '' order by attnum) "
	 "from pg_attribute where attrelid = c.oid and attnum > 0), "
	 VIEW_INPUTS("format('%s.%I', attrelid::regclass, attname)") ", "
	 VIEW_INPUTS("format_type(atttypid, atttypmod)") ", " LIST("select "
	 "r::regclass from (" NODES("ev_action", "relid") ") n (r) where r not "
	 "in (0, c.oid)") ", case when relkind = 'v' then '' when "
	 "relispopulated then 'm' else 'mi' end, " UNSAFE("ev_action")
	 ", null, null, c.oid"
	 " from pg_class c join pg_rewrite w on ev_class = c.oid and ev_type = "
	 "'1' where $2 and (relkind = 'v' or $4 and relkind = 'm') and "
	 IN_USER_SCHEMA("relnamespace")
	 " and " NOT_IN_EXTENSION("pg_class", "c.oid") " order by c.oid"},
	{OBJECT_OTHER,
	 "select tgrelid::regclass, tgname::text, 'trigger' from pg_trigger "
	 "where not $4 and tgrelid = any ($1) and not tgisinternal and tgname !~ "
	 "'^_?synod_' "
	 "union select ev_class, rulename, 'rule' from pg_rewrite where "
	 "not $4 and ev_class = any ($1) "
	 "union select polrelid, polname, 'policy' from pg_policy where "
	 "not $4 and polrelid = any ($1) "
	 "union select inhrelid, inhparent::regclass::text, 'inheritance from' "
	 "from pg_inherits where inhrelid = any ($1) "
	 "union select null, c.oid::regclass::text, case relkind when 'm' then "
	 "'materialized view' when 'f' then 'foreign table' else 'composite "
	 "type' end from pg_class c "
	 "where $2 and case relkind when 'm' then not $4 when 'c' then not $5 "
	 "else relkind = 'f' end and "
	 NOT_IN_EXTENSION("pg_class", "c.oid")
	 " union select null, format('%s.%I', pronamespace::regnamespace, "
	 "proname), 'function' from pg_proc p "
	 "where $2 and not $4 and p.oid >= 16384 and " NOT_IN_EXTENSION("pg_proc",
	 "p.oid") " order by 1, 2"},
};
/* clang-format on */

/* One row of a result. The columns that its query omits are empty. */
struct object_row {
	const PGresult *result;
	int row;
	struct arena *arena;
};

static const char *text_at(const struct object_row *r, int column)
{
	return column < PQnfields(r->result) &&
			       PQgetlength(r->result, r->row, column)
		       ? arena_strdup(r->arena,
				      PQgetvalue(r->result, r->row, column))
		       : "";
}

static struct name_list list_at(const struct object_row *r, int column)
{
	struct name_list list = {0};
	const char *text = text_at(r, column);

	for (char *rest = text[0] ? arena_strdup(r->arena, text) : NULL;
	     rest;) {
		const char *name = strsep(&rest, "\x01");

		name_list_add(&list,
			      column == AT_USES
				      ? pg_sql_canonical_path(name, r->arena)
				      : name,
			      r->arena);
	}
	return list;
}

/* Removes what the object's other fields say. */
static void trim_definition(struct schema_object *o, struct arena *arena)
{
	const char *text = o->definition;

	if (o->kind == OBJECT_INDEX || o->kind == OBJECT_PRIMARY_KEY) {
		text = syntax_find(text, "using");
	} else if (o->kind == OBJECT_CHECK) {
		text = syntax_skip(text, "check");
	} else if (o->kind == OBJECT_FOREIGN_KEY) {
		text = syntax_find(text, "references");
		text = text ? syntax_find(text, "(") : NULL;
		if (text)
			(void)syntax_take_group(&text, arena);
	}
	/* The catalog has changed during the query, which the version will
	 * show. */
	o->definition = text ? text : "";
	if (text && o->is_invalid &&
	    (o->kind == OBJECT_CHECK || o->kind == OBJECT_FOREIGN_KEY)) {
		const size_t len = strlen(text), cut = strlen(" NOT VALID");

		o->definition =
			arena_text(arena, text, len > cut ? len - cut : 0);
	}
	if (o->kind == OBJECT_FOREIGN_KEY)
		syntax_read_actions(o);
}

static void take_object(const struct object_row *r, enum object_kind kind,
			struct schema_model *out)
{
	const char *flags = text_at(r, AT_FLAGS);
	const char *obstacle = text_at(r, AT_OBSTACLE);
	struct schema_object *o = schema_add(
		out,
		strchr(flags, 'g')   ? OBJECT_GENERATED
		: strchr(flags, 'k') ? OBJECT_PRIMARY_KEY
		: strchr(flags, 'f') ? OBJECT_FOREIGN_KEY
				     : kind,
		pg_sql_canonical_path(text_at(r, AT_TABLE), r->arena),
		text_at(r, AT_NAME));

	if (kind <= OBJECT_PARTITION || !o->table[0])
		o->name = pg_sql_canonical_path(o->name, r->arena);
	o->definition = array_casts_remove(text_at(r, AT_DEFINITION), r->arena);
	o->options = text_at(r, AT_OPTIONS);
	o->parent = text_at(r, AT_PARENT);
	if (kind != OBJECT_VIEW)
		o->parent = pg_sql_canonical_path(o->parent, r->arena);
	o->columns = list_at(r, AT_COLUMNS);
	o->details = list_at(r, AT_DETAILS);
	o->uses = list_at(r, AT_USES);
	o->is_unique = strchr(flags, 'u') != NULL;
	o->is_constraint = strchr(flags, 'c') != NULL;
	o->is_invalid = strchr(flags, 'i') != NULL;
	o->is_plain = strchr(flags, 'p') != NULL;
	o->is_composite = strchr(flags, 'o') != NULL;
	o->is_materialized = strchr(flags, 'm') != NULL;
	if (obstacle[0] == '\x01') {
		o->calls = list_at(r, AT_OBSTACLE);
		o->calls.names++;
		o->calls.n--;
	} else if (obstacle[0]) {
		o->obstacle = obstacle;
	}
	o->next_value = text_at(r, AT_NEXT);
	o->extension =
		text_at(r, AT_EXTENSION)[0] ? text_at(r, AT_EXTENSION) : NULL;
	o->identity = (uint32_t)strtoul(text_at(r, AT_IDENTITY), NULL, 0);
	trim_definition(o, r->arena);
}

struct object_request {
	struct session *session;
	const struct schema_query *query;
	const char *own_schema;
	/* For run_query: the OIDs of the tables, or of their partitions. */
	const char *oids;
	bool are_partitions;
};

/* Lists all extensions and tables, and appends the OIDs of the wanted tables as
 * an array. */
static int list_tables(const struct object_request *request,
		       struct schema_model *out, struct sql *oids,
		       struct err *e)
{
	const struct schema_query *q = request->query;
	const struct session_call call = {
		tables_sql,
		2,
		{q->wants_everything ? "t" : "f", request->own_schema}};
	PGresult *r = NULL;
	const int error = pg_session_call(request->session, &call, &r, e);

	if (error)
		return error;
	struct map *wanted = map_new();
	struct bytes none = bytes_of_text("");

	for (size_t i = 0; i < q->tables.n; i++)
		map_put(wanted, bytes_of_text(q->tables.names[i]), none);
	sql_add(oids, "{0");
	for (int i = 0; i < PQntuples(r); i++) {
		const char *path = pg_sql_canonical_path(
			arena_strdup(out->arena, PQgetvalue(r, i, 1)),
			out->arena);

		if (PQgetvalue(r, i, 2)[0] == 'e')
			name_list_add(&out->extensions, path, out->arena);
		if (PQgetvalue(r, i, 2)[0] == 'f')
			name_list_add(&out->tables, path, out->arena);
		if (map_get(wanted, bytes_of_text(path), &none))
			sql_add(oids, ",%s", PQgetvalue(r, i, 0));
	}
	sql_add(oids, "}");
	map_free(wanted);
	PQclear(r);
	return 0;
}

static int run_query(const struct object_request *request, size_t i,
		     struct schema_model *out, struct err *e)
{
	const struct schema_query *q = request->query;
	struct sql sql = {0};
	PGresult *r = NULL;

	/* This gives the parameters their types, also those that are unused. */
	sql_add(&sql,
		"with typed as (select $1::oid[], $2::bool, $3::bool, "
		"$4::bool, $5::bool, $6::bool) %s",
		queries[i].sql);
	const int error = pg_session_call(
		request->session,
		&(struct session_call){sql.text,
				       6,
				       {request->oids,
					q->wants_others ? "t" : "f",
					q->wants_counters ? "t" : "f",
					q->wants_code ? "t" : "f",
					q->wants_composites ? "t" : "f",
					request->are_partitions ? "t" : "f"}},
		&r, e);

	for (int row = 0; !error && row < PQntuples(r); row++)
		take_object(&(struct object_row){r, row, out->arena},
			    queries[i].kind, out);
	PQclear(r);
	sql_free(&sql);
	return error;
}

static int read_partitions(struct object_request request,
			   struct schema_model *out, struct err *e)
{
	static const unsigned kinds =
		1U << OBJECT_TABLE | 1U << OBJECT_NOT_NULL |
		1U << OBJECT_DEFAULT | 1U << OBJECT_INDEX | 1U << OBJECT_CHECK;
	const struct session_call call = {
		"select array(select relid::oid from pg_partitioned_table, "
		"pg_partition_tree(partrelid) where partrelid = any "
		"($1::oid[]) and level > 0)",
		1,
		{request.oids}};
	PGresult *r = NULL;
	int error = pg_session_call(request.session, &call, &r, e);

	request.oids = error ? "{}" : PQgetvalue(r, 0, 0);
	request.are_partitions = true;
	out->partitions = arena_zero(out->arena, 1, sizeof *out);
	out->partitions->arena = out->arena;
	for (size_t i = 0; !error && strcmp(request.oids, "{}") != 0 &&
			   i < sizeof queries / sizeof *queries;
	     i++)
		if (kinds & 1U << queries[i].kind)
			error = run_query(&request, i, out->partitions, e);
	PQclear(r);
	return error;
}

static int read_objects(const struct object_request *request,
			struct schema_model *out, struct err *e)
{
	struct session *s = request->session;
	const struct schema_query *q = request->query;
	struct sql oids = {0};
	struct object_request tables = *request;
	int error = list_tables(request, out, &oids, e);

	tables.oids = oids.text;
	for (size_t i = 0; !error && (q->tables.n || q->wants_others) &&
			   i < sizeof queries / sizeof *queries;
	     i++)
		error = q->wants_everything && queries[i].kind == OBJECT_OTHER
				? pg_inventory_read(s, oids.text,
						    request->own_schema, out, e)
				: run_query(&tables, i, out, e);
	if (!error && q->wants_partitions)
		error = read_partitions(tables, out, e);
	if (!error && q->wants_code)
		error = pg_code_read(s, request->own_schema, out, e);
	sql_free(&oids);
	return error;
}

static int read_version(struct session *s, uint64_t *out, struct err *e)
{
	PGresult *r = NULL;
	const int error = pg_session_query(s, version_sql, &r, e);

	if (!error)
		*out = digest64(PQgetvalue(r, 0, 0),
				(size_t)PQgetlength(r, 0, 0)) |
		       1;
	PQclear(r);
	return error;
}

/* A standby's snapshot does not list the transactions that are running. */
int pg_objects_read_stamp(struct session *s, uint64_t *out, struct err *e)
{
	static const char query[] =
		"select concat_ws(' ', pg_current_snapshot(), "
		"extract(epoch from pg_postmaster_start_time())) "
		"where not pg_is_in_recovery()";
	PGresult *r = NULL;
	const int error = pg_session_query(s, query, &r, e);

	if (!error)
		*out = PQntuples(r) ? digest64(PQgetvalue(r, 0, 0),
					       (size_t)PQgetlength(r, 0, 0)) |
					      1
				    : 0;
	PQclear(r);
	return error;
}

int pg_objects_defer_version(struct session *s, struct err *e)
{
	struct sql sql = {0};

	sql_add(&sql,
		"select *, (1000 * extract(epoch from clock_timestamp() - "
		"statement_timestamp()))::int from (%s) version",
		version_sql);
	const int error =
		pg_session_defer(s, &(struct session_call){.sql = sql.text}, e);

	sql_free(&sql);
	return error;
}

/* The functions that print definitions see the newest catalog, whatever the
 * snapshot. A result therefore counts if the catalog has not changed meanwhile,
 * or if it is the same twice in a row. */
int pg_objects_read(struct session *s, const struct options *o,
		    const struct schema_query *q, struct schema_model *out,
		    struct err *e)
{
	enum { ATTEMPTS = 5, MINOR_VERSIONS = 10000 };
	const struct object_request request = {
		.session = s, .query = q, .own_schema = o->schema};
	const int major = PQserverVersion(s->conn) / MINOR_VERSIONS;
	uint64_t version = 0, digest = 0, stamp = 0;
	int error = pg_objects_read_stamp(s, &stamp, e);

	out->stamp = stamp;
	if (error || (q->version && stamp && stamp == q->stamp))
		return error ? error : 1;
	/* Less than deadlock_timeout, so that a migration is never
	 * the victim. */
	error = pg_session_run(s, "set lock_timeout = 500", e);
	if (!error)
		error = read_version(s, &version, e);
	if (error || version == q->version)
		return error ? error : 1;
	for (int i = 0; i < ATTEMPTS; i++) {
		struct err why = {0};
		const uint64_t previous = digest;

		*out = (struct schema_model){.arena = out->arena,
					     .dialect = NATIVE_POSTGRES,
					     .major = (unsigned)major,
					     .version = version,
					     .stamp = stamp};
		error = read_objects(&request, out, &why);
		if (error == ERR_BUSY || error == ERR_TIMEOUT ||
		    error == ERR_NETWORK)
			return err_copy(e, &why);
		if (read_version(s, &version, e))
			return e->code;
		schema_finish(out);
		digest = schema_digest(
			&(struct schema_model){.objects = out->objects,
					       .n = out->n,
					       .code = out->code,
					       .partitions = out->partitions});
		if (version == out->version || (!error && digest == previous))
			return error ? err_copy(e, &why) : 0;
	}
	return err_set(e, ERR_BUSY,
		       "the schema keeps changing; "
		       "try again when the migration has ended");
}

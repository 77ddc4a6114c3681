#include "connectors/postgres/schema.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/common/constraint/unique.h"
#include "connectors/common/types/contract.h"
#include "connectors/postgres/catalog_cache.h"
#include "connectors/postgres/pgoutput_decode.h"
#include "connectors/postgres/sql.h"
#include "connectors/postgres/types.h"
#include "proto/definition.pb-c.h"

/* The name as it stands wins over the same in small letters, and public over
 * other schemas. */
static const char find_sql[] =
	"select c.oid from pg_class c join pg_namespace n "
	"on n.oid = c.relnamespace where c.relkind in ('r', 'p') "
	"and case when $1::text is null then n.nspname !~ '^pg_' and "
	"n.nspname <> 'information_schema' "
	"else n.nspname in ($1::text, lower($1::text)) end "
	"and c.relname in ($2::text, lower($2::text)) "
	"order by c.relname = $2::text desc, n.nspname = $1::text desc, "
	"n.nspname = 'public' desc, n.nspname limit 1";

/* The rows of a catalog that belong to part.oids, as i. With = ANY, the planner
 * reads the whole catalog for each table until there are thousands. */
#define OF_PART(catalog, column)                                    \
	"unnest(part.oids) o (id), lateral (select * from " catalog \
	" where " column " = o.id offset 0) i "
#define PART_INDEXES OF_PART("pg_index", "indrelid")
#define PART_CONSTRAINTS OF_PART("pg_constraint", "conrelid")

/* leaf: what holds the rows, the table itself or all its partitions. key: the
 * columns of the primary key, or of the index that is the replica identity, or
 * of the one that connectors/common/constraint/unique.h chooses. referrer:
 * foreign keys that mean it.
 *
 * These are asked for each of thousands of tables: every look into the catalog
 * goes by an index. Where EXISTS would make the planner hope for an early match
 * in a sequential scan, the rows are counted instead. */
static const char table_sql[] =
	"with c as (select * from pg_class where oid = $1::oid), "
	"leaf as (select * from pg_class where oid = any(array(select oid from "
	"c where relkind <> 'p' union all select relid::oid from c, "
	"pg_partition_tree(c.oid) where relkind = 'p' and isleaf))), "
	"part as (select array(select oid from leaf union select oid from c) "
	"as oids), "
	"referrer as (select f.* from pg_constraint f, part where f.oid = "
	"any(array(" SCHEMA_DEPENDENTS
	"= any(part.oids))) and confrelid = any(part.oids)), "
	"idx as (select i.*, array(select a.attname::text from pg_attribute a "
	"where a.attrelid = i.indrelid and a.attnum = "
	"any((i.indkey::int2[])[0:i.indnkeyatts - 1])) as names, indimmediate "
	"and indpred is null and indexprs is null and not exists (select from "
	"pg_attribute a where a.attrelid = i.indrelid and a.attnum = "
	"any((i.indkey::int2[])[0:i.indnkeyatts - 1]) and not a.attnotnull) as "
	"is_whole from part, " PART_INDEXES "where i.indisunique and "
	"i.indisvalid and not i.indisexclusion), "
	"key as (select coalesce((select names from idx, c where indrelid = "
	"c.oid and indisprimary), (select names from idx, c where indrelid = "
	"c.oid and indisreplident), (select names from idx, c where indrelid = "
	"c.oid and is_whole order by cardinality(names), (select "
	"string_agg(lower(x), e'\\x01' order by lower(x) collate \"C\") from "
	"unnest(names) x) collate \"C\" limit 1), '{}') as names) "
	"select c.oid, n.nspname, c.relname, c.relkind, "
	"(select string_agg(relreplident::text, '') from (select * from leaf "
	"union select * from c) told), "
	"not exists (select from leaf, key where relreplident <> 'f' and "
	"(key.names = '{}' or not key.names operator(pg_catalog.<@) "
	"coalesce((select i.names from idx i where i.indrelid = leaf.oid and "
	"i.indimmediate and "
	"case leaf.relreplident when 'd' then i.indisprimary when 'i' then "
	"i.indisreplident else false end), '{}'))), "
	"exists (select from idx, key where indrelid = c.oid and indimmediate "
	"and indpred is null and indexprs is null and idx.names "
	"operator(pg_catalog.@>) key.names and idx.names "
	"operator(pg_catalog.<@) key.names), "
	"(select count(*) > 0 from pg_constraint where conrelid = c.oid and "
	"condeferrable) or exists (select from referrer where confrelid = "
	"c.oid and condeferrable), "
	"exists (select from referrer where confrelid = c.oid), "
	"pg_has_role(c.relowner, 'USAGE'), "
	"has_schema_privilege(n.oid, 'USAGE') and has_table_privilege(c.oid, "
	"'SELECT'), "
	"has_table_privilege(c.oid, 'INSERT'), "
	"has_table_privilege(c.oid, 'UPDATE'), "
	"has_table_privilege(c.oid, 'DELETE'), "
	"has_table_privilege(c.oid, 'TRUNCATE'), "
	"exists (select from leaf where reltoastrelid <> 0) or not exists "
	"(select from leaf), "
	"(select names::text from key), c.relpersistence = 'p', "
	"(select count(*) > 0 from " PART_CONSTRAINTS "where contype = 'f'), "
	"(select count(*) > 0 from " PART_INDEXES "where "
	"(i.indisunique or i.indisexclusion) and not i.indisprimary), "
	"(select count(*) > 0 from pg_trigger where tgrelid = any(part.oids) "
	"and not tgisinternal and tgenabled in " SCHEMA_FIRING
	") or (select count(*) "
	"> 0 from "
	"pg_rewrite where ev_class = any(part.oids)), "
	"exists (select from referrer where confdeltype in ('c', 'n', 'd')), "
	"exists (select from referrer f where confupdtype in ('c', 'n', 'd') "
	"and not exists (select from pg_index i where i.indrelid = f.confrelid "
	"and i.indisprimary and f.confkey operator(pg_catalog.<@) "
	"i.indkey::int2[])), c.relkind = 'r' and exists (select from "
	"pg_inherits where inhparent = c.oid), "
	"exists (select from pg_rewrite where ev_class = c.oid and ev_type in "
	"('2', '3', '4') and ev_enabled in " SCHEMA_FIRING ") "
	"from c join pg_namespace n on n.oid = c.relnamespace, part";

/* In brackets; NULL where the type is no enum. */
#define LABELS_OF(oid)                                                        \
	"'(' || (select string_agg('''' || replace(enumlabel, '''', '''''') " \
	"|| '''', ',' order by enumsortorder) from pg_enum where enumtypid "  \
	"= " oid ") || ')'"

/* A sequence that is called like the table is asked for by that name first: in
 * any other case of letters it is only found among all sequences. Parameters
 * stand in selects of their own: the server would else plan anew for each of
 * their values, which takes six times as long as the look. */
static const char columns_sql[] =
	"with recursive chain(num, oid, mod, depth) as (select attnum, "
	"atttypid, atttypmod, 0 from pg_attribute where attrelid = (select "
	"$1::oid) "
	"and attnum > 0 and not attisdropped union all select num, "
	"t.typbasetype, case when t.typtypmod >= 0 then t.typtypmod else mod "
	"end, depth + 1 from chain " SCHEMA_CHAIN_TYPE " where "
	"t.typtype = 'd'), base as (select distinct on (num) * from chain "
	"order by num, depth desc) "
	"select a.attname, t.oid, t.typtype, case t.typtype when 'e' then "
	"format_type(t.oid, null) || " LABELS_OF(
		"t.oid") " else format_type(base.oid, base.mod) "
			 "end, a.atttypid, a.attnotnull, a.attgenerated, "
			 "a.attidentity, "
			 "a.attstorage, a.attname::text = any((select "
			 "$2)::text[]), "
			 "format_type(a.atttypid, -1), "
			 "own.typarray <> 0 and own.typdelim = ',' and "
			 "t.typtype <> 'c', "
			 "a.atttypid <> 1042 and t.oid <> 1042 and "
			 "(t.oid < 16384 or t.typtype = 'e') and "
			 "coalesce((select "
			 "collisdeterministic from "
			 "pg_collation where oid = a.attcollation), true), "
			 "a.attnum, "
			 "(select pg_get_expr(d.adbin, d.adrelid) from "
			 "pg_attrdef d where "
			 "d.adrelid = a.attrelid and d.adnum = a.attnum), "
			 "a.atttypmod, "
			 "a.attidentity <> '' or exists (select from "
			 "pg_attrdef d " SCHEMA_DEFAULT_USES
			 "join pg_sequence on seqrelid = "
			 "refobjid where d.adrelid = a.attrelid and d.adnum = "
			 "a.attnum offset 0) or "
			 "(not a.atthasdef and a.attname::text = any((select "
			 "$2)::text[]) and "
			 "t.oid in (20, 21, 23) and "
			 "(select exists (select from pg_class s where "
			 "s.relnamespace = c.relnamespace and s.relkind = 'S' "
			 "and s.relname = "
			 "(lower(c.relname) || '_seq')::name and "
			 "length(s.relname) = "
			 "length(c.relname) + 4) or exists (select from "
			 "pg_sequence q where "
			 "(select lower(s.relname) from pg_class s where s.oid "
			 "= q.seqrelid and "
			 "s.relnamespace = c.relnamespace) in "
			 "(lower(c.relname) || '_seq', "
			 "'hibernate_sequence')) from pg_class c where c.oid = "
			 "(select "
			 "$1::oid))), "
			 "(select array_position(i.indkey::int2[], a.attnum) + "
			 "1 from pg_index "
			 "i "
			 "where i.indrelid = a.attrelid and i.indisprimary), "
			 "(select format_type(t.typelem, null) || " LABELS_OF(
				 "t.typelem") " || '[]' "
					      "where t.typcategory = 'A' and "
					      "t.oid >= 16384), a.xmin "
					      "from pg_attribute a join "
					      "pg_type own on own.oid = "
					      "a.atttypid "
					      "join base on base.num = "
					      "a.attnum join pg_type t "
					      "on t.oid = base.oid where "
					      "a.attrelid = (select $1::oid) "
					      "order by "
					      "a.attnum";

static bool is_true(const PGresult *r, int row, int column)
{
	return PQgetvalue(r, row, column)[0] == 't';
}

static uint32_t oid_at(const PGresult *r, int row, int column)
{
	return (uint32_t)strtoul(PQgetvalue(r, row, column), NULL, 10);
}

static char *text_at(struct arena *arena, const PGresult *r, int row,
		     int column)
{
	return arena_strdup(arena, PQgetvalue(r, row, column));
}

/* Of several letters, that with which we could do least. A partition tells what
 * is in a row; how it is to be read the table above says, by its own. */
static char weakest_identity(const char *letters)
{
	for (const char *order = "ndif"; *order; order++)
		if (strchr(letters, *order))
			return *order;
	return 'd';
}

static void take_schema_table(const PGresult *r, struct arena *arena,
			      struct schema_table *t)
{
	*t = (struct schema_table){
		.oid = oid_at(r, 0, 0),
		.schema = text_at(arena, r, 0, 1),
		.name = text_at(arena, r, 0, 2),
		.kind = PQgetvalue(r, 0, 3)[0],
		.identity = weakest_identity(PQgetvalue(r, 0, 4)),
		.identity_has_key = is_true(r, 0, 5),
		.has_key = is_true(r, 0, 6),
		.has_deferrable = is_true(r, 0, 7),
		.is_referenced = is_true(r, 0, 8),
		.is_owned = is_true(r, 0, 9),
		.can_select = is_true(r, 0, 10),
		.can_insert = is_true(r, 0, 11),
		.can_update = is_true(r, 0, 12),
		.can_delete = is_true(r, 0, 13),
		.can_truncate = is_true(r, 0, 14),
		.is_logged = is_true(r, 0, 17),
		.refers = is_true(r, 0, 18),
		.has_unique = is_true(r, 0, 19),
		.is_watched = is_true(r, 0, 20),
		.has_delete_action = is_true(r, 0, 21),
		.has_update_action = is_true(r, 0, 22),
		.is_inherited = is_true(r, 0, 23),
		.has_rules = is_true(r, 0, 24),
	};
	t->path = pg_sql_path(arena, t->schema, t->name);
}

static const char *declared_at(struct arena *arena, const PGresult *r, int row)
{
	struct value_buf text = {0};
	const char *native = PQgetvalue(r, row, 3);

	if (!PQgetisnull(r, row, 18))
		return text_at(arena, r, row, 18);
	if (oid_at(r, row, 1) == oid_at(r, row, 4))
		return NULL;
	value_buf_put(&text, NATIVE_DOMAIN, strlen(NATIVE_DOMAIN));
	value_buf_put(&text, native, strlen(native) + 1);
	return (const char *)value_buf_end(&text, arena).data;
}

/* An extension's base type has its own operator, which the search path finds.
 * For other types, such as varchar, a domain or an enum, an operator of the
 * user would match better than the built-in one that the indexes use. */
static const char *equals_at(const PGresult *r, int row)
{
	enum { FIRST_USER_OID = 16384 };

	return oid_at(r, row, 1) >= FIRST_USER_OID &&
			       PQgetvalue(r, row, 2)[0] == 'b'
		       ? "="
		       : "operator(pg_catalog.=)";
}

static void columns_of(const PGresult *r, struct arena *arena, bool has_toast,
		       struct schema_table *t)
{
	t->n = (size_t)PQntuples(r);
	t->columns = arena_alloc(arena, (t->n + 1) * sizeof *t->columns);
	for (int i = 0; i < PQntuples(r); i++) {
		char storage = PQgetvalue(r, i, 8)[0];
		t->columns[i] = (struct schema_column){
			.name = text_at(arena, r, i, 0),
			.type = pg_types_of(oid_at(r, i, 1),
					    PQgetvalue(r, i, 2)[0]),
			.native = text_at(arena, r, i, 3),
			.oid = oid_at(r, i, 4),
			.is_nullable = !is_true(r, i, 5),
			.is_generated = PQgetvalue(r, i, 6)[0] != '\0',
			.is_virtual = PQgetvalue(r, i, 6)[0] == 'v',
			.is_always = PQgetvalue(r, i, 7)[0] == 'a',
			.is_large = has_toast && storage != 'p',
			.is_extended =
				has_toast && (storage == 'x' || storage == 'e'),
			.is_key = is_true(r, i, 9),
			.type_name = text_at(arena, r, i, 10),
			.equals = equals_at(r, i),
			.has_array = is_true(r, i, 11),
			.is_exact = is_true(r, i, 12),
			.number = (uint16_t)oid_at(r, i, 13),
			.preset = PQgetisnull(r, i, 14)
					  ? NULL
					  : text_at(arena, r, i, 14),
			.mod = (int32_t)strtol(PQgetvalue(r, i, 15), NULL, 10),
			.is_counted = is_true(r, i, 16) ||
				      strstr(PQgetvalue(r, i, 14),
					     "nextval(") != NULL,
			.key_place = oid_at(r, i, 17),
			.xmin = oid_at(r, i, 19),
			.declared = declared_at(arena, r, i),
		};
	}
}

static int find_table_oid(struct session *s, const char *name, uint32_t *oid,
			  struct err *e)
{
	struct arena scratch;
	struct sql_path path;
	PGresult *r = NULL;

	arena_init(&scratch, 256);
	int error = 0;
	if (!pg_sql_parse_path(name, &scratch, &path)) {
		error = err_set(e, ERR_NOTFOUND,
				"%s is not a valid table name; use schema.name",
				name);
	} else {
		struct session_call call = {
			find_sql, 2, {path.schema, path.name}};
		error = pg_session_call_cached(s, &call, &r, e);
	}
	if (!error && PQntuples(r) == 0)
		error = err_set(e, ERR_NOTFOUND,
				"table %s does not exist; create it, or "
				"correct its name in the definition",
				name);
	if (!error)
		*oid = oid_at(r, 0, 0);
	PQclear(r);
	arena_free(&scratch);
	return error;
}

int pg_schema_read(struct session *s, const char *name, struct arena *arena,
		   struct schema_table *out, struct err *e)
{
	uint32_t oid = pg_catalog_find(s, name), read_oid = 0;
	int error = oid ? 0 : find_table_oid(s, name, &oid, e);

	while (!error && oid != read_oid) {
		read_oid = oid;
		error = pg_schema_read_oid(s, oid, arena, out, e);
		/* It may have been renamed between the two queries. */
		if (!error && strcmp(out->path, name) != 0)
			error = find_table_oid(s, name, &oid, e);
	}
	return error;
}

int pg_schema_read_oid(struct session *s, uint32_t table, struct arena *arena,
		       struct schema_table *out, struct err *e)
{
	char oid[16];
	PGresult *r;

	(void)snprintf(oid, sizeof oid, "%u", table);
	int error = pg_catalog_look(s, table_sql, table, &r, e);
	if (error)
		return error;
	if (PQntuples(r) == 0) {
		PQclear(r);
		return err_set(e, ERR_NOTFOUND,
			       "the table with OID %s was just dropped; "
			       "re-create it, or remove it from the definition",
			       oid);
	}
	take_schema_table(r, arena, out);
	bool has_toast = is_true(r, 0, 15);
	struct session_call columns = {
		columns_sql, 2, {oid, text_at(arena, r, 0, 16)}};
	PQclear(r);
	error = pg_catalog_call(s, &columns, &r, e);
	if (error)
		return error;
	columns_of(r, arena, has_toast, out);
	PQclear(r);
	return 0;
}

struct connector_column pg_schema_describe(const struct schema_column *c)
{
	return (struct connector_column){
		.name = c->name,
		.type = c->type,
		.native = c->native,
		.declared = c->declared,
		.is_key = c->is_key,
		.key_place = c->key_place,
		.preset = c->preset,
		.is_nullable = c->is_nullable,
		.is_generated = c->is_generated,
		.is_large = c->is_large,
		.is_counted = c->is_counted,
		.id = c->number,
	};
}

#define TYPE_LABELS LABELS_OF("t.oid")

int pg_schema_read_type(struct session *s, const struct pgoutput_column *c,
			struct arena *arena, struct connector_column *out,
			struct err *e)
{
	static const char query[] =
		"with recursive chain(oid, mod) as (select $1::oid, $2::int "
		"union all select t.typbasetype, greatest(t.typtypmod, mod) "
		"from chain " SCHEMA_CHAIN_TYPE " where t.typtype = 'd') "
		"select t.oid, t.typtype, format_type(t.oid, mod) || "
		"coalesce(" TYPE_LABELS
		", '') from chain join pg_type t on t.oid = chain.oid where "
		"t.typtype <> 'd'";
	char oid[16], mod[16];
	PGresult *r;

	(void)snprintf(oid, sizeof oid, "%u", c->type_oid);
	(void)snprintf(mod, sizeof mod, "%d", c->type_mod);
	const int error = pg_session_call(
		s, &(struct session_call){query, 2, {oid, mod}}, &r, e);

	if (error)
		return error;
	/* Of a type that has been dropped, only the values' text remains. */
	out->type = PQntuples(r) ? pg_types_of(oid_at(r, 0, 0),
					       PQgetvalue(r, 0, 1)[0])
				 : VALUE_TEXT;
	out->native = PQntuples(r) ? text_at(arena, r, 0, 2) : "text";
	out->declared = NULL;
	PQclear(r);
	return 0;
}

int pg_schema_reuse_plans(struct session *s, bool is_on, struct err *e)
{
	enum { PLAN_CACHE_MODE_FROM = 120000 };

	if (PQserverVersion(s->conn) < PLAN_CACHE_MODE_FROM)
		return 0;
	return pg_session_run(s,
			      is_on ? "set plan_cache_mode = force_generic_plan"
				    : "reset plan_cache_mode",
			      e);
}

void pg_schema_rows(const struct schema_table *t, struct sql *out)
{
	pg_sql_add(out, "%s{%s.%s}", t->is_inherited ? "only " : "", t->schema,
		   t->name);
}

const struct schema_column *pg_schema_find(const struct schema_table *t,
					   const char *name)
{
	for (size_t i = 0; i < t->n; i++)
		if (strcmp(t->columns[i].name, name) == 0)
			return &t->columns[i];
	return NULL;
}

int pg_schema_list(struct session *s, const struct options *o,
		   struct arena *arena, struct schema_names *out, struct err *e)
{
	static const char query[] =
		"select n.nspname, c.relname from pg_class c join "
		"pg_namespace n on n.oid = c.relnamespace where c.relkind in "
		"('r', 'p') and case when $2 then c.relkind = 'r' else not "
		"c.relispartition end and c.relpersistence <> 't' and "
		"n.nspname !~ '^pg_' and n.nspname not in "
		"('information_schema', $1) order by 1, 2";
	const struct session_call call = {
		query, 2, {o->schema, o->lists_partitions ? "t" : "f"}};
	PGresult *r;

	int error = pg_session_call(s, &call, &r, e);
	if (error)
		return error;
	int n = 0;
	for (; n < PQntuples(r) && (size_t)n < out->max; n++)
		out->names[n] = pg_sql_path(arena, PQgetvalue(r, n, 0),
					    PQgetvalue(r, n, 1));
	PQclear(r);
	return n;
}

bool pg_schema_carries(const struct schema_column *c, enum value_type type)
{
	/* Any type may be a native one: that it is one, its own type says. */
	if (c->type == type)
		return true;
	if (type == VALUE_NATIVE)
		return c->type == VALUE_TEXT;
	return contract_carries(NATIVE_POSTGRES, c->native, type);
}

bool pg_schema_is_wider(const struct schema_column *was,
			const struct schema_column *now)
{
	return pg_types_is_wider((struct types_width){was->oid, was->mod},
				 (struct types_width){now->oid, now->mod});
}

int pg_schema_match(const struct schema_table *t,
		    const struct connector_table *planned, struct err *e)
{
	const Synod__Definition__Table *table = planned->table;
	const Synod__Definition__Side *side = planned->side;

	for (size_t i = 0; i < table->n_fields && i < side->n_columns; i++) {
		if (table->fields[i]->is_retired)
			continue;
		const struct schema_column *c =
			pg_schema_find(t, side->columns[i]);
		const char *was = value_type_name(
			(enum value_type)table->fields[i]->type);
		if (!c)
			return connector_column_gone(t->path, side->columns[i],
						     e);
		if (!pg_schema_carries(c,
				       (enum value_type)table->fields[i]->type))
			return err_set_about(
				e, ERR_SCHEMA, t->path, c->name,
				"table %s: column %s is now %s, but was %s "
				"when the definition was applied",
				t->path, c->name, c->native, was ? was : "?");
	}
	return 0;
}

int pg_schema_has_key(const struct schema_table *t, struct err *e)
{
	for (size_t i = 0; i < t->n; i++)
		if (t->columns[i].is_key)
			return 0;
	return unique_is_gone(t->path, e);
}

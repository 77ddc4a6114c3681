/* DDL for PostgreSQL's enum types, and for the replacement of a type. */
#include <string.h>

#include "connectors/common/schema/writer_dialect.h"

const char *writer_create_type(const struct ddl_writer *w,
			       const struct schema_object *o)
{
	struct sql s = {0};

	if (o->kind == OBJECT_DOMAIN)
		return writer_text(w, "CREATE %s %s AS %s",
				   o->is_composite ? "TYPE" : "DOMAIN",
				   writer_path(w, o->name), o->definition);
	sql_add(&s, "CREATE TYPE %s AS ENUM (", writer_path(w, o->name));
	for (size_t i = 0; i < o->columns.n; i++) {
		sql_comma(&s, i);
		sql_quote(&s, o->columns.names[i], '\'');
	}
	sql_add(&s, ")");
	return sql_finish(&s, w->arena);
}

/* A label may take the name of another, so each first gets a temporary one. */
struct ddl_change writer_rename_labels(const struct ddl_writer *w,
				       const struct schema_object *type,
				       struct name_list names)
{
	const char *path = writer_path(w, type->name), *sql = "";
	struct ddl_draft d = {.w = w, .o = type};

	for (size_t i = 0; i < names.n; i++) {
		const char *temporary =
			writer_text(w, WRITER_TEMPORARY_NAME "_%zu", i);

		if (strcmp(type->columns.names[i], names.names[i]) != 0)
			sql = writer_text(
				w,
				"ALTER TYPE %s RENAME VALUE {'%s'} TO {'%s'}; %s"
				"ALTER TYPE %s RENAME VALUE {'%s'} TO {'%s'}; ",
				path, type->columns.names[i], temporary, sql,
				path, temporary, names.names[i]);
	}
	writer_put(&d, STATEMENT_BRIEF, "%s", sql);
	return d.change;
}

void writer_alter_enum(struct ddl_draft *d, const struct schema_object *from)
{
	const struct name_list had = from->columns, labels = d->o->columns;

	for (size_t i = 0; i < labels.n; i++) {
		const char *place = "";

		if (name_list_has(had, labels.names[i]))
			continue;
		if (i || had.n)
			place = writer_text(
				d->w, " %s {'%s'}", i ? "AFTER" : "BEFORE",
				i ? labels.names[i - 1] : had.names[0]);
		writer_put(d, STATEMENT_BRIEF,
			   "ALTER TYPE %s ADD VALUE IF NOT EXISTS {'%s'}%s",
			   writer_path(d->w, d->o->name), labels.names[i],
			   place);
	}
	if (d->change.n == 0)
		d->change.obstacle =
			"PostgreSQL cannot drop or reorder the labels of an enum type";
}

/* -- replacing a type ------------------------------------------------------ */
/* These are parts of a DO block. The dependents' definitions are printed while
 * the old type has the name, so the same texts then refer to the new one. */
/* clang-format off */
#define USES_TYPE "refclassid = 'pg_type'::regclass AND refobjid = ANY (types) "
#define USES_COLUMN \
	"refclassid = 'pg_class'::regclass AND (refobjid, refobjsubid) IN (" \
		"SELECT attrelid, attnum FROM pg_attribute WHERE atttypid = ANY (types)) "
#define DEPENDENTS(catalog, condition) \
	"(SELECT objid FROM pg_depend WHERE classid = '" catalog "'::regclass " \
	"AND (" condition ")) "

/* A view comes after all views that it reads. */
static const char find_views[] =
	"views := ARRAY(WITH RECURSIVE reader (id, depth) AS ("
		"SELECT ev_class, 0 FROM pg_rewrite "
		"WHERE oid IN " DEPENDENTS("pg_rewrite", USES_TYPE "OR " USES_COLUMN)
		"UNION SELECT ev_class, depth + 1 FROM reader, pg_depend, pg_rewrite w "
		"WHERE classid = 'pg_rewrite'::regclass AND objid = w.oid "
		"AND refclassid = 'pg_class'::regclass AND refobjid = id "
		"AND ev_class <> id AND ev_type = '1' AND depth < 64) "
	"SELECT id FROM reader JOIN pg_class c ON c.oid = id "
	"WHERE relkind = 'v' AND NOT relhastriggers "
	"AND NOT EXISTS (SELECT FROM pg_rewrite WHERE ev_class = id AND ev_type <> '1') "
	"GROUP BY id ORDER BY max(depth)); ";

/* This comes before any lock. */
static const char check_dependents[] =
	"FOR item IN SELECT pg_describe_object(classid, objid, objsubid) "
	"FROM pg_depend LEFT JOIN pg_class c "
		"ON classid = 'pg_class'::regclass AND c.oid = objid "
	"WHERE " USES_TYPE "AND deptype = 'n' AND classid NOT IN ("
		"'pg_attrdef'::regclass, 'pg_constraint'::regclass, 'pg_rewrite'::regclass) "
	"AND (c.oid IS NULL OR relkind NOT IN ('i', 'I') AND c.oid <> ALL (views) "
		"AND coalesce(pg_partition_root(c.oid), c.oid) <> ALL (tables)) "
	"LOOP RAISE '% uses it', item USING ERRCODE = 'dependent_objects_still_exist'; "
	"END LOOP; ";

static const char save_views[] =
	"FOR drop_it, restore_it IN SELECT format('DROP VIEW %s', v), concat("
		"format('CREATE VIEW %s %s AS %s', v, "
			"'WITH (' || array_to_string(reloptions, ', ') || ')', pg_get_viewdef(v)), "
		"format('ALTER VIEW %s OWNER TO %s; COMMENT ON VIEW %1$s IS %3$L;', "
			"v, relowner::regrole, obj_description(v, 'pg_class')), "
		"(SELECT string_agg(format('GRANT %s %s ON %s TO %s %s;', "
			"privilege_type, columns, v, "
			"CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END, "
			"CASE WHEN is_grantable THEN 'WITH GRANT OPTION' END), '') "
		"FROM (SELECT '', relacl UNION ALL SELECT format('(%I)', attname), attacl "
			"FROM pg_attribute WHERE attrelid = v) acl (columns, list), aclexplode(list))) "
	"FROM unnest(views) WITH ORDINALITY u (v, n) JOIN pg_class c ON c.oid = v "
	"ORDER BY n DESC "
	"LOOP drops := drops || drop_it; restores := restore_it || restores; END LOOP; ";

/* A change of a column's type keeps its other constraints and indexes. */
static const char save_constraints[] =
	"FOR drop_it, restore_it IN "
	"SELECT format('ALTER TABLE %s DROP CONSTRAINT %I', conrelid::regclass, conname), "
		"format('ALTER TABLE %s ADD CONSTRAINT %I %s', "
			"conrelid::regclass, conname, pg_get_constraintdef(oid)) "
	"FROM pg_constraint WHERE conrelid = ANY (tables) AND conparentid = 0 "
	"AND (oid IN " DEPENDENTS("pg_constraint", USES_TYPE "OR contype = 'f' AND " USES_COLUMN)
	") UNION ALL SELECT format('DROP INDEX %s', indexrelid::regclass), "
		"replace(pg_get_indexdef(indexrelid), ' ON ONLY ', ' ON ') "
	"FROM pg_index WHERE indrelid = ANY (tables) "
	"AND indexrelid IN " DEPENDENTS("pg_class", USES_TYPE)
	"LOOP drops := drops || drop_it; restores := restore_it || restores; END LOOP; ";

/* One statement for each table, so that it is rewritten once. */
static const char save_columns[] =
	"restores := ARRAY(SELECT format('ALTER TABLE %s %s', attrelid::regclass, "
		"string_agg(format('ALTER %1$I DROP DEFAULT, ALTER %1$I TYPE %2$s "
			"USING %1$I::%3$s::%2$s%4$s', attname, atttypid::regtype, "
			"CASE atttypid WHEN types[1] THEN 'text' ELSE 'text[]' END, "
			"format(', ALTER %I SET DEFAULT ', attname) || pg_get_expr(adbin, adrelid)), ', ')) "
	"FROM pg_attribute LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum) "
	"WHERE attrelid = ANY (tables) AND atttypid = ANY (types) "
	"GROUP BY attrelid) || restores; ";
/* clang-format on */

/* The beginning of a block that fails if anything but these tables and views
 * uses the type. */
static const char *begin_block(const struct ddl_writer *w,
			       const struct schema_object *type,
			       struct name_list tables)
{
	const char *list = "";

	for (size_t i = 0; i < tables.n; i++)
		list = writer_text(w, "%s%s{'%s'}", list, i ? ", " : "",
				   writer_path(w, tables.names[i]));
	return writer_text(
		w,
		"DECLARE tables regclass[] := ARRAY[%s]::regclass[]; "
		"types oid[] := (SELECT ARRAY[oid, typarray] FROM pg_type "
		"WHERE oid = {'%s'}::regtype); views regclass[]; "
		"drops text[]; restores text[]; "
		"item text; drop_it text; restore_it text; BEGIN %s%s",
		list, writer_path(w, type->name), find_views, check_dependents);
}

const char *writer_require_only_users(const struct ddl_writer *w,
				      const struct schema_object *type,
				      struct name_list tables)
{
	return writer_text(
		w, "DO {'%s'};",
		writer_text(w, "%sEND", begin_block(w, type, tables)));
}

struct ddl_change writer_replace_type(const struct ddl_writer *w,
				      const struct schema_object *type,
				      struct name_list tables)
{
	const char *path = writer_path(w, type->name);
	const char *old = writer_text(
		w, "{%s}." WRITER_TEMPORARY_NAME,
		writer_split(w->dialect, type->name, w->arena).schema);
	struct schema_object table = {0};
	struct ddl_draft d = {.w = w, .o = &table};

	/* These statements fail if a table is too large to be rewritten. */
	for (size_t i = 0; i < tables.n; i++) {
		table.table = tables.names[i];
		writer_put(&d, STATEMENT_COPYING, "SELECT");
	}
	const char *block = writer_text(
		w,
		"%s%s%s%s"
		"FOREACH item IN ARRAY drops || ARRAY[{'%s'}] || restores "
		"LOOP EXECUTE item; END LOOP; DROP TYPE %s; END",
		begin_block(w, type, tables), save_views, save_constraints,
		save_columns,
		writer_text(w,
			    "ALTER TYPE %s RENAME TO " WRITER_TEMPORARY_NAME
			    "; %s",
			    path, writer_create_type(w, type)),
		old);

	writer_put(&d, STATEMENT_BRIEF, "DO {'%s'}", block);
	return d.change;
}

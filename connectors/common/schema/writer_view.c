/* Views in PostgreSQL. While a view is dropped for another change, an empty
 * view with the same column names keeps its owner, grants and comment. */
#include <inttypes.h>
#include <string.h>

#include "base/digest.h"
#include "connectors/common/schema/writer_dialect.h"

static const char placeholder_prefix[] = "synod_view_";

/* These are parts of a DO block in which `a` is an existing view, and `b` the
 * name of the other one. */
/* clang-format off */
static const char create_placeholder[] =
	"EXECUTE format('DROP VIEW IF EXISTS %1$s; CREATE VIEW %1$s AS SELECT %2$s', b, "
	"(SELECT string_agg(format('NULL::int AS %I', attname), ', ') "
	"FROM pg_attribute WHERE attrelid = a AND attnum > 0)); ";

static const char copy_view_privileges[] =
	"FOR item IN WITH was AS (SELECT * FROM pg_class WHERE oid = a), "
	"acl (columns, list) AS (SELECT '', relacl FROM was "
		"UNION ALL SELECT format('(%I)', o.attname), o.attacl "
		"FROM pg_attribute o JOIN pg_attribute n USING (attname) "
		"WHERE o.attrelid = a AND n.attrelid = b::regclass) "
	"SELECT statement FROM ("
		"SELECT 1, format('REVOKE ALL ON %s FROM %s', b, " WRITER_GRANTEE ") "
		"FROM pg_class, aclexplode(relacl) WHERE oid = b::regclass AND grantee <> relowner "
		"UNION ALL SELECT 2, format('ALTER TABLE %s OWNER TO %s', b, relowner::regrole) FROM was "
		"UNION ALL SELECT 3, format('REVOKE ALL ON %s FROM %s', b, relowner::regrole) "
		"FROM was WHERE relacl IS NOT NULL "
		"UNION ALL SELECT 4, format('GRANT %s %s ON %s TO %s %s', "
			"privilege_type, columns, b, " WRITER_GRANTEE ", "
			"CASE WHEN is_grantable THEN 'WITH GRANT OPTION' END) "
		"FROM acl, aclexplode(list) "
		"UNION ALL SELECT 4, format('COMMENT ON %s %s IS %L', "
			"(pg_identify_object('pg_class'::regclass, b::regclass, 0)).type, b, "
			"obj_description(a, 'pg_class'))) s (step, statement) ORDER BY step "
	"LOOP EXECUTE item; END LOOP; ";
/* clang-format on */

static const char *view_keyword(const struct schema_object *view)
{
	return view->is_materialized ? "MATERIALIZED VIEW" : "VIEW";
}

static const char *placeholder_path(const struct ddl_writer *w,
				    const char *view)
{
	return writer_text(
		w, "{%s.%s}", writer_split(w->dialect, view, w->arena).schema,
		schema_text(w->arena, "%s%016" PRIx64, placeholder_prefix,
			    digest64(view, strlen(view))));
}

bool writer_is_placeholder(const struct ddl_writer *w,
			   const struct schema_object *o, const char *view)
{
	return o->kind == OBJECT_VIEW && strstr(o->name, placeholder_prefix) &&
	       (view ? strcmp(writer_path(w, o->name),
			      placeholder_path(w, view)) == 0
		     : !o->uses.n);
}

static const char *copy_view(const struct ddl_writer *w, const char *from,
			     const char *to, const char *first)
{
	return writer_text(w, "DO {'%s'}",
			   writer_text(w,
				       "DECLARE a regclass := {'%s'}; "
				       "b text := {'%s'}; item text; "
				       "BEGIN %s%s END",
				       from, to, first, copy_view_privileges));
}

struct ddl_change writer_suspend_view(const struct ddl_writer *w,
				      const struct schema_object *view)
{
	struct ddl_draft d = {.w = w, .o = view};

	if (w->dialect != NATIVE_POSTGRES)
		return writer_drop(w, view);
	const char *path = writer_path(w, view->name);

	writer_put(&d, STATEMENT_BRIEF, "%s; DROP %s %s",
		   copy_view(w, path, placeholder_path(w, view->name),
			     create_placeholder),
		   view_keyword(view), path);
	return d.change;
}

/* A materialized view gets its rows in a step of its own. */
void writer_add_view(struct ddl_draft *d)
{
	const struct ddl_writer *w = d->w;
	const struct schema_object *view = d->o;
	const char *path = writer_path(w, view->name);
	const char *sql = writer_text(
		w, "CREATE %s%s %s %s AS %s%s",
		view->is_materialized ? "" : "OR REPLACE ", view_keyword(view),
		path, view->options, view->definition,
		view->is_materialized ? " WITH NO DATA" : "");

	for (const struct schema_object *o = w->table.begin; o != w->table.end;
	     o++)
		if (writer_is_placeholder(w, o, view->name))
			sql = writer_text(
				w, "%s; %s; DROP VIEW %s", sql,
				copy_view(w, writer_path(w, o->name), path, ""),
				writer_path(w, o->name));
	writer_put(d, STATEMENT_BRIEF, "%s",
		   writer_in_schema(w, view->name, sql));
}

void writer_alter_view(struct ddl_draft *d)
{
	if (d->o->is_materialized)
		writer_put(d, STATEMENT_ONLINE, "REFRESH MATERIALIZED VIEW %s",
			   writer_path(d->w, d->o->name));
	else
		writer_add_view(d);
}

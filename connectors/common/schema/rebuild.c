#include "connectors/common/schema/rebuild.h"

#include <inttypes.h>
#include <string.h>

#include "connectors/common/schema/writer_dialect.h"

static const char copy_prefix[] = "synod_new_", kept_prefix[] = "synod_old_";

/* -- names ----------------------------------------------------------------- */
const char *rebuild_copy_name(const struct ddl_writer *w, const char *table,
			      uint32_t table_id)
{
	bool is_quoted = false;
	int schema_len = 0;

	for (int i = 0; table[i] && !schema_len; i++) {
		is_quoted ^= table[i] == writer_quote(w->dialect);
		if (table[i] == '.' && !is_quoted)
			schema_len = i + 1;
	}
	return schema_text(w->arena, "%.*s%s%" PRIu32, schema_len, table,
			   copy_prefix, table_id);
}

static const char *skip_schema(const char *copy)
{
	const char *dot = strrchr(copy, '.');

	return dot ? dot + 1 : copy;
}

const char *rebuild_kept_name(const char *copy, struct arena *arena)
{
	const char *name = skip_schema(copy);

	return schema_text(arena, "%.*s%s%s", (int)(name - copy), copy,
			   kept_prefix, name + strlen(copy_prefix));
}

bool rebuild_is_copy(const char *table)
{
	return strncmp(skip_schema(table), copy_prefix, strlen(copy_prefix)) ==
	       0;
}

bool rebuild_is_working_table(const char *table)
{
	return rebuild_is_copy(table) ||
	       strncmp(skip_schema(table), kept_prefix, strlen(kept_prefix)) ==
		       0;
}

bool rebuild_is_synod_index(const char *name)
{
	static const char released[] = "synod_kept_", infix[] = "_synod_";
	enum { DIGITS = 8 };
	const size_t len = strlen(name), suffix = strlen(infix) + DIGITS;

	return strncmp(name, released, strlen(released)) == 0 ||
	       (len >= suffix &&
		strncmp(name + len - suffix, infix, strlen(infix)) == 0 &&
		strspn(name + len - DIGITS, "0123456789abcdef") == DIGITS);
}

/* -- PostgreSQL ------------------------------------------------------------ */
/* These are parts of a DO block, with the variables of postgres_block(). */
/* clang-format off */
#define DEPENDENTS \
	"pg_depend d WHERE (d.refclassid, d.refobjid) IN (" \
		"('pg_class'::regclass::oid, replaced::oid), " \
		"('pg_type'::regclass::oid, " \
			"(SELECT reltype FROM pg_class WHERE oid = replaced))) "
#define IS_PART \
	"oid = ANY (tree) OR relkind = 'S' AND oid IN (SELECT objid FROM pg_depend " \
		"WHERE classid = 'pg_class'::regclass AND refobjid = replaced) "
/* The text of an error with the default code would be withheld from people. */
#define AS_DEPENDENCY "USING ERRCODE = 'dependent_objects_still_exist'"
/* Nothing rewrites the catalog row of a system column. */
#define COPY_AGE \
	"(SELECT age(xmin) FROM pg_attribute WHERE attrelid = successor AND attname = 'ctid') "
#define VIEW_RULES \
	"pg_rewrite w JOIN pg_class v ON v.oid = w.ev_class " \
	"WHERE v.relkind = 'v' AND w.ev_type = '1' "

static const char check_dependents[] =
	"FOR item IN SELECT pg_describe_object(classid, objid, 0) "
	"FROM " DEPENDENTS "AND classid <> ALL (ignored) "
	"AND (classid = 'pg_publication_rel'::regclass "
		"AND NOT (is_captured AND EXISTS (SELECT FROM pg_publication_rel r, pg_publication p "
			"WHERE r.oid = objid AND p.oid = prpubid AND pubname ~ '^synod_')) "
	"OR deptype = 'n' "
		"AND NOT EXISTS (SELECT FROM pg_depend o "
			"WHERE (o.classid, o.objid) = (d.classid, d.objid) "
			"AND o.refobjid = replaced AND o.deptype IN ('a', 'i')) "
		"AND NOT EXISTS (SELECT FROM " VIEW_RULES
			"AND classid = 'pg_rewrite'::regclass AND w.oid = objid) "
		"AND NOT EXISTS (SELECT FROM pg_constraint k "
			"WHERE classid = 'pg_constraint'::regclass AND k.oid = objid "
			"AND coalesce(pg_partition_root(conrelid), conrelid) = ANY (synced))) "
	"LOOP RAISE '% depends on the table', item " AS_DEPENDENCY "; END LOOP; ";

/* An index may be a mirrored one, unless it is newer than the copy. The setup
 * script's indexes only serve Synod. */
static const char check_own_objects[] =
	"FOR item IN SELECT pg_describe_object(class, id, 0) FROM ("
		"SELECT tableoid, oid FROM pg_trigger WHERE tgrelid = ANY (tree) "
		"AND NOT tgisinternal AND tgname !~ '^_?synod_' "
		"UNION ALL SELECT tableoid, oid FROM pg_policy WHERE polrelid = ANY (tree) "
		"UNION ALL SELECT tableoid, oid FROM pg_rewrite WHERE ev_class = ANY (tree) "
		"UNION ALL SELECT c.tableoid, c.oid "
		"FROM pg_index JOIN pg_class c ON c.oid = indexrelid "
		"WHERE indrelid = ANY (tree) AND NOT relispartition "
		"AND relname !~ '^synod_kept_|_synod_[0-9a-f]{8}$' "
		"AND successor IS NOT NULL) own (class, id) "
	"WHERE class <> ALL (ignored) "
	"LOOP RAISE 'a copy would lose the target''s own %', item " AS_DEPENDENCY "; END LOOP; ";

/* Synod no longer alters the old table once it has created the copy. */
static const char check_newer_objects[] =
	"FOR item IN SELECT pg_describe_object(tableoid, oid, 0) FROM pg_constraint "
	"WHERE conrelid = ANY (tree) AND contype IN ('c', 'f') AND age(xmin) < " COPY_AGE
	"UNION ALL SELECT pg_describe_object('pg_class'::regclass, attrelid, attnum) "
	"FROM pg_attribute WHERE attrelid = replaced AND attnum > 0 AND NOT attisdropped "
	"AND age(xmin) < " COPY_AGE
	"AND attname NOT IN (SELECT attname FROM pg_attribute WHERE attrelid = successor) "
	"LOOP RAISE 'a copy would lose the target''s own %', item " AS_DEPENDENCY "; END LOOP; ";

/* Only a superuser can give a table to a role that could not create it. */
static const char check_owner[] =
	"FOR item IN SELECT format('GRANT CREATE ON SCHEMA %s TO %s', "
		"relnamespace::regnamespace, relowner::regrole) "
	"FROM pg_class, pg_roles r WHERE pg_class.oid = replaced "
	"AND rolname = current_user AND NOT rolsuper AND relowner <> r.oid "
	"AND NOT has_schema_privilege(relowner, relnamespace, 'create') "
	"LOOP RAISE 'its owner cannot own a new table; run %', item " AS_DEPENDENCY "; END LOOP; ";

/* The names of indexes, sequences and partitions are unique within a schema. */
static const char release_names[] =
	"FOR item IN "
	"SELECT format('ALTER TABLE %s RENAME TO synod_kept_%s', oid::regclass, oid) "
	"FROM pg_class WHERE relname <> 'synod_kept_' || oid AND oid <> replaced "
	"AND (" IS_PART
		"OR oid IN (SELECT indexrelid FROM pg_index WHERE indrelid = ANY (tree))) "
	"LOOP EXECUTE item; END LOOP; ";

static const char drop_foreign_keys[] =
	"FOR item IN SELECT format('ALTER TABLE %s DROP CONSTRAINT %I', conrelid::regclass, conname) "
	"FROM pg_constraint WHERE conrelid = ANY (tree) AND contype = 'f' AND conparentid = 0 "
	"LOOP EXECUTE item; END LOOP; ";

static const char revoke_grants[] =
	"FOR item IN SELECT DISTINCT format('REVOKE ALL ON %s FROM %s', "
		"oid::regclass, " WRITER_GRANTEE ") "
	"FROM pg_class, aclexplode(relacl) WHERE (" IS_PART ") AND grantee <> relowner "
	"LOOP EXECUTE item; END LOOP; ";

static const char copy_owner[] =
	"FOR item IN SELECT format('ALTER TABLE %s OWNER TO %s', "
		"n.oid::regclass, o.relowner::regrole) "
	"FROM pg_class o, pg_class n WHERE o.oid = replaced AND n.relowner <> o.relowner "
	"AND (n.oid = successor OR n.oid IN (SELECT relid FROM pg_partition_tree(successor))) "
	"LOOP EXECUTE item; END LOOP; ";

/* `pair` has the two tables, the sequences of their columns, and the partitions
 * with the same bounds. */
static const char copy_privileges[] =
	"FOR item IN WITH part AS ("
		"SELECT root, relid, level, concat(pg_get_expr(p.relpartbound, p.oid), "
			"pg_get_expr(c.relpartbound, c.oid)) AS bounds "
		"FROM unnest(ARRAY[replaced, successor]) root, pg_partition_tree(root) "
		"JOIN pg_class c ON c.oid = relid JOIN pg_class p ON p.oid = parentrelid), "
	"owned (root, id, attname) AS ("
		"SELECT refobjid, objid::regclass, attname "
		"FROM pg_depend JOIN pg_sequence ON seqrelid = objid "
		"JOIN pg_attribute ON attrelid = refobjid AND attnum = refobjsubid "
		"WHERE classid = 'pg_class'::regclass "
		"AND refobjid IN (replaced, successor)), "
	"pair (a, b) AS ("
		"SELECT replaced, successor "
		"UNION SELECT o.relid, n.relid FROM part o JOIN part n USING (level, bounds) "
		"WHERE o.root = replaced AND n.root = successor "
		"UNION SELECT o.id, n.id FROM owned o JOIN owned n USING (attname) "
		"WHERE o.root = replaced AND n.root = successor), "
	"was AS (SELECT c.*, a, b FROM pair JOIN pg_class c ON c.oid = a), "
	"acl (b, columns, list) AS (SELECT b, '', relacl FROM was "
		"UNION ALL SELECT b, format('(%I)', o.attname), o.attacl "
		"FROM was JOIN pg_attribute o ON o.attrelid = a AND NOT o.attisdropped "
		"JOIN pg_attribute n ON n.attrelid = b AND n.attname = o.attname) "
	"SELECT statement FROM ("
		"SELECT 1, format('REVOKE ALL ON %s FROM %s', b, relowner::regrole) "
		"FROM was WHERE relacl IS NOT NULL "
		"UNION ALL SELECT 2, format('GRANT %s %s ON %s TO %s %s', "
			"privilege_type, columns, b, " WRITER_GRANTEE ", "
			"CASE WHEN is_grantable THEN 'WITH GRANT OPTION' END) "
		"FROM acl, aclexplode(list) "
		"UNION ALL SELECT 3, format('ALTER TABLE %s ENABLE ROW LEVEL SECURITY', b) "
		"FROM was WHERE relrowsecurity "
		"UNION ALL SELECT 3, format('ALTER TABLE %s FORCE ROW LEVEL SECURITY', b) "
		"FROM was WHERE relforcerowsecurity "
		"UNION ALL SELECT 3, format('ALTER TABLE %s REPLICA IDENTITY FULL', b) "
		"FROM was WHERE relreplident = 'f') s (step, statement) ORDER BY step "
	"LOOP EXECUTE item; END LOOP; ";

/* A view follows its table through a rename. Its text has the table's name, so
 * the same text then refers to the copy. */
static const char save_views[] =
	"views := ARRAY(SELECT format('CREATE OR REPLACE VIEW %s %s AS %s', "
		"v.oid::regclass, "
		"'WITH (' || array_to_string(v.reloptions, ', ') || ')', "
		"pg_get_viewdef(v.oid)) "
	"FROM " VIEW_RULES "AND w.oid IN (SELECT objid FROM " DEPENDENTS
		"AND classid = 'pg_rewrite'::regclass)); ";
static const char restore_views[] =
	"FOREACH item IN ARRAY views LOOP EXECUTE item; END LOOP; ";
/* clang-format on */

static const char *postgres_block(const struct ddl_writer *w, const char *table,
				  struct name_list synced, const char *body)
{
	struct sql list;

	sql_init(&list);
	for (size_t i = 0; i < synced.n; i++) {
		sql_comma(&list, i);
		sql_add(&list, "%s",
			writer_text(w, "to_regclass({'%s'})",
				    writer_path(w, synced.names[i])));
	}
	return writer_text(
		w, "DO {'%s'};",
		writer_text(
			w,
			"DECLARE replaced regclass := {'%s'}; "
			"tree regclass[] := ARRAY(SELECT replaced "
			"UNION SELECT relid FROM pg_partition_tree(replaced)); "
			"synced regclass[] := "
			"array_remove(ARRAY[%s]::regclass[], NULL); "
			"is_captured boolean := %s; "
			"successor regclass; item text; views text[]; "
			"ignored regclass[] := ARRAY[]::regclass[]; "
			"BEGIN %s END",
			writer_path(w, table), sql_finish(&list, w->arena),
			w->first_key ? "true" : "false", body));
}

static const char *swap_in_postgres(const struct ddl_writer *w,
				    const char *table, const char *copy)
{
	const char *kept = rebuild_kept_name(copy, w->arena);
	const char *body = writer_text(
		w, "successor := {'%s'}; %s%s%s%s%s%s%s; %s; %s",
		writer_path(w, copy), check_dependents, check_own_objects,
		check_newer_objects, copy_owner, copy_privileges, save_views,
		writer_rename_table(w, table, kept),
		writer_rename_table(w, copy, table), restore_views);

	return writer_text(
		w, "LOCK TABLE %s, %s; %s", writer_path(w, table),
		writer_path(w, copy),
		postgres_block(w, table, (struct name_list){0}, body));
}

/* -- MariaDB and MySQL ----------------------------------------------------- */
/* This form does not depend on sql_mode. */
static const char *quote_mysql_name(const char *name, struct arena *arena)
{
	struct sql s = {0};

	sql_add(&s, "_utf8mb4 X'");
	for (const char *at = name; *at; at++)
		sql_add(&s, "%02x", (unsigned char)*at);
	sql_add(&s, "' COLLATE utf8mb4_bin");
	return sql_finish(&s, arena);
}

/* Views and grants go by name there, but foreign keys and triggers follow a
 * renamed table. Plain SQL cannot raise an error, so this sets a variable to
 * the message. */
static const char *check_mysql_dependents(const struct ddl_writer *w,
					  const char *table,
					  struct name_list synced,
					  bool ignores_code)
{
	const struct sql_path path = writer_split(w->dialect, table, w->arena);
	const char *schema = path.schema
				     ? quote_mysql_name(path.schema, w->arena)
				     : "database()";
	const char *name = quote_mysql_name(path.name, w->arena);
	struct sql s = {0};

	sql_add(&s,
		"SET SESSION sql_mode = coalesce((SELECT concat("
		"'a foreign key of ', min(table_name), "
		"' depends on the table') "
		"FROM information_schema.referential_constraints "
		"WHERE unique_constraint_schema = %s "
		"AND referenced_table_name = %s",
		schema, name);
	for (size_t i = 0; i < synced.n; i++)
		sql_add(&s, " AND table_name <> %s",
			quote_mysql_name(writer_split(w->dialect,
						      synced.names[i], w->arena)
						 .name,
					 w->arena));
	sql_add(&s,
		"), (SELECT concat('a copy would lose the trigger ', min(trigger_name)) "
		"FROM information_schema.triggers WHERE event_object_schema = %s "
		"AND event_object_table = %s AND NOT %d), @@sql_mode);",
		schema, name, ignores_code);
	return sql_finish(&s, w->arena);
}

/* -- the statements -------------------------------------------------------- */
const char *rebuild_retire(const struct ddl_writer *w, struct name_list synced,
			   bool ignores_code)
{
	static const char ignore_code[] =
		"ignored := '{pg_trigger,pg_policy,pg_proc,pg_rewrite}'; ";
	const char *table = w->table.begin->table;
	struct sql s = {0};

	if (w->dialect == NATIVE_POSTGRES)
		return postgres_block(
			w, table, synced,
			writer_text(w, "%s%s%s%s%s%s",
				    ignores_code ? ignore_code : "",
				    check_dependents, check_own_objects,
				    check_owner, drop_foreign_keys,
				    release_names));
	sql_add(&s, "%s",
		check_mysql_dependents(w, table, synced, ignores_code));
	/* In MySQL, the name of a check is unique within its database. */
	for (const struct schema_object *o = w->table.begin; o != w->table.end;
	     o++)
		if (o->kind == OBJECT_FOREIGN_KEY ||
		    (o->kind == OBJECT_CHECK && !o->is_in_column))
			sql_add(&s, " %s;",
				writer_drop(w, o).statements[0].sql);
	return sql_finish(&s, w->arena);
}

struct ddl_change rebuild_hide(const struct ddl_writer *w, const char *copy)
{
	struct ddl_draft d = {.w = w,
			      .o = &(struct schema_object){.table = copy}};

	if (w->dialect == NATIVE_POSTGRES)
		writer_put(&d, STATEMENT_BRIEF, "%s",
			   postgres_block(w, copy, (struct name_list){0},
					  revoke_grants));
	return d.change;
}

struct ddl_change rebuild_swap(const struct ddl_writer *w, const char *table,
			       const char *copy)
{
	struct ddl_draft d = {.w = w,
			      .o = &(struct schema_object){.table = table}};

	if (w->dialect == NATIVE_POSTGRES) {
		writer_put(&d, STATEMENT_BRIEF, "%s",
			   swap_in_postgres(w, table, copy));
		return d.change;
	}
	writer_put(
		&d, STATEMENT_BRIEF, "%s RENAME TABLE %s TO %s, %s TO %s",
		check_mysql_dependents(w, table, (struct name_list){0}, false),
		writer_path(w, table),
		writer_path(w, rebuild_kept_name(copy, w->arena)),
		writer_path(w, copy), writer_path(w, table));
	return d.change;
}

/* The script for psql. What depends on the catalog (partitions, an invalid
 * index, a step that is done already) is decided when it runs: a function in
 * pg_temp returns the statements, and \gexec runs each one by itself, as
 * CREATE INDEX CONCURRENTLY demands. */
#include <string.h>

#include "connectors/common/sql/ddl.h"
#include "connectors/common/sql/script_inner.h"

/* The wait grows beyond the default deadlock_timeout once in 30 attempts: only
 * then does the server cancel an autovacuum that is in the way. The COMMIT
 * keeps the script from holding a snapshot while it waits. */
static const char run[] =
	"-- Run this with psql, directly on the server and not in one transaction.\n" SCRIPT_POSTGRES_STOP
	"SET lock_timeout = 0;\n"
	"SET statement_timeout = 0;\n\n"
	"-- Runs statements together. It waits only a moment for their locks, because\n"
	"-- the application queues up behind it, and retries for about ten minutes.\n"
	"CREATE OR REPLACE PROCEDURE pg_temp.synod_run(VARIADIC steps text[])\n"
	"LANGUAGE plpgsql AS $$\n"
	"DECLARE step text;\n"
	"BEGIN\n"
	"  FOR attempt IN 0..359 LOOP\n"
	"    BEGIN\n"
	"      PERFORM set_config('lock_timeout', (100 + attempt % 30 * 35)::text, true);\n"
	"      FOREACH step IN ARRAY steps LOOP\n"
	"        BEGIN\n"
	"          EXECUTE step;\n"
	"        EXCEPTION WHEN duplicate_object THEN\n"
	"          RAISE NOTICE '%, skipping', SQLERRM;\n"
	"        END;\n"
	"      END LOOP;\n"
	"      RETURN;\n"
	"    EXCEPTION WHEN lock_not_available OR deadlock_detected THEN\n"
	"      IF attempt = 0 THEN\n"
	"        RAISE NOTICE 'waiting for other transactions to end: %', step;\n"
	"      END IF;\n"
	"    END;\n"
	"    IF steps[cardinality(steps)] NOT LIKE 'LOCK TABLE %' THEN\n"
	"      COMMIT;\n"
	"    END IF;\n"
	"    PERFORM pg_sleep(1);\n"
	"  END LOOP;\n"
	"  RAISE 'could not get the lock for: %', step USING HINT =\n"
	"    'End the transaction that holds it (see pg_stat_activity), and run this script again.';\n"
	"END $$;\n";

static const char limited[] =
	"-- For a statement that reads or rewrites all rows while the table is locked.\n"
	"CREATE OR REPLACE FUNCTION pg_temp.synod_limited(tbl regclass, step text)\n"
	"RETURNS SETOF text LANGUAGE plpgsql AS $$\n"
	"BEGIN\n"
	"  RAISE NOTICE 'this locks % while it runs, so it is canceled after 2 s: %', tbl, step\n"
	"    USING HINT = 'If so, run it manually in a maintenance window, and print this script again.';\n"
	"  RETURN QUERY VALUES ('BEGIN'),\n"
	"    (format('CALL pg_temp.synod_run(%L)', 'LOCK TABLE ' || tbl)),\n"
	"    ('SET LOCAL statement_timeout = 2000'), (step), ('COMMIT');\n"
	"END $$;\n";

/* An index of a partitioned table adopts those that its partitions have. */
static const char index_of[] =
	"-- Builds an index without blocking writes, partition by partition. It drops\n"
	"-- the invalid index that an interrupted run has left.\n"
	"CREATE OR REPLACE FUNCTION pg_temp.synod_name(tbl regclass, what text)\n"
	"RETURNS text LANGUAGE sql AS $$\n"
	"  SELECT quote_ident(CASE WHEN octet_length(relname) <= 48 THEN relname::text\n"
	"    ELSE left(relname, 12) END || '_synod_' ||\n"
	"    left(encode(sha256(convert_to(relname || what, 'UTF8')), 'hex'), 8))\n"
	"  FROM pg_class WHERE oid = tbl $$;\n"
	"CREATE OR REPLACE FUNCTION pg_temp.synod_index(tbl regclass, kind text, cols text)\n"
	"RETURNS SETOF text LANGUAGE plpgsql AS $$\n"
	"DECLARE t record; has_duplicates boolean;\n"
	"BEGIN\n"
	"  IF kind = 'UNIQUE INDEX' THEN\n"
	"    EXECUTE format('SELECT true FROM %s WHERE ROW(%s) IS NOT NULL GROUP BY %2$s '\n"
	"      'HAVING count(*) > 1 LIMIT 1', tbl, cols) INTO has_duplicates;\n"
	"  END IF;\n"
	"  IF has_duplicates THEN\n"
	"    RAISE 'table % has rows with the same (%)', tbl, cols\n"
	"      USING HINT = 'Remove the duplicates, and run this script again.';\n"
	"  END IF;\n"
	"  FOR t IN SELECT c.oid::regclass AS rel, relkind, name,\n"
	"      to_regclass(relnamespace::regnamespace || '.' || name) AS old\n"
	"    FROM pg_class c, pg_temp.synod_name(c.oid, kind || cols) AS name\n"
	"    WHERE c.oid = ANY (tbl::oid || ARRAY(SELECT relid::oid\n"
	"      FROM pg_partition_tree(tbl) WHERE isleaf)) ORDER BY relkind DESC\n"
	"  LOOP\n"
	"    IF t.relkind = 'p' THEN\n"
	"      RETURN NEXT format('CALL pg_temp.synod_run(%L)',\n"
	"        format('CREATE %s IF NOT EXISTS %s ON %s (%s)', kind, t.name, t.rel, cols));\n"
	"    ELSIF t.relkind = 'r' THEN\n"
	"      RETURN QUERY SELECT 'DROP INDEX CONCURRENTLY ' || t.old\n"
	"        FROM pg_index WHERE indexrelid = t.old AND NOT indisvalid;\n"
	"      RETURN NEXT format('CREATE %s CONCURRENTLY IF NOT EXISTS %s ON %s (%s)',\n"
	"        kind, t.name, t.rel, cols);\n"
	"    END IF;\n"
	"  END LOOP;\n"
	"END $$;\n";

/* A valid CHECK spares SET NOT NULL its scan. A partitioned table has no USING
 * INDEX. */
static const char key_of[] =
	"-- Adds a primary key, in place of a deferrable one, without blocking writes.\n"
	"CREATE OR REPLACE FUNCTION pg_temp.synod_key(tbl regclass, cols text)\n"
	"RETURNS SETOF text LANGUAGE plpgsql AS $$\n"
	"DECLARE old record; t record; has_nulls boolean; "
	"head text := 'ALTER TABLE ' || tbl; swap text;\n"
	"BEGIN\n"
	"  SELECT conname, condeferrable INTO old FROM pg_constraint\n"
	"    WHERE conrelid = tbl AND contype = 'p';\n"
	"  IF NOT old.condeferrable THEN\n"
	"    RETURN;\n"
	"  END IF;\n"
	"  SELECT relname, relkind INTO t FROM pg_class WHERE oid = tbl;\n"
	"  swap := head || coalesce(' DROP CONSTRAINT ' || quote_ident(old.conname) || ',', '') ||\n"
	"    format(' ADD CONSTRAINT %I PRIMARY KEY ', "
	"coalesce(old.conname::text, left(t.relname, 58) || '_pkey'));\n"
	"  IF t.relkind = 'p' THEN\n"
	"    RETURN QUERY SELECT pg_temp.synod_limited(tbl, swap || '(' || cols || ')');\n"
	"    RETURN;\n"
	"  END IF;\n"
	"  EXECUTE format('SELECT true FROM %s WHERE NOT ROW(%s) IS NOT NULL LIMIT 1', tbl, cols)\n"
	"    INTO has_nulls;\n"
	"  IF has_nulls THEN\n"
	"    RAISE 'table % has NULL in (%)', tbl, cols\n"
	"      USING HINT = 'Give these rows a key, and run this script again.';\n"
	"  END IF;\n"
	"  RETURN QUERY SELECT pg_temp.synod_index(tbl, 'UNIQUE INDEX', cols);\n"
	"  RETURN NEXT format('CALL pg_temp.synod_run(%L)',\n"
	"    head || ' ADD CONSTRAINT synod_not_null CHECK (ROW(' || cols || ') IS NOT NULL) NOT VALID');\n"
	"  RETURN NEXT head || ' VALIDATE CONSTRAINT synod_not_null';\n"
	"  RETURN NEXT format('CALL pg_temp.synod_run(%L, %L)',\n"
	"    swap || 'USING INDEX ' || pg_temp.synod_name(tbl, 'UNIQUE INDEX' || cols),\n"
	"    head || ' DROP CONSTRAINT synod_not_null');\n"
	"END $$;\n";

/* Before version 18 a partitioned table takes no NOT VALID foreign key. */
static const char reference_of[] =
	"-- Adds or replaces a foreign key, and validates it without blocking writes.\n"
	"CREATE OR REPLACE FUNCTION pg_temp.synod_reference(tbl regclass, name text, definition text)\n"
	"RETURNS SETOF text LANGUAGE plpgsql AS $$\n"
	"DECLARE step text := format(\n"
	"  'ALTER TABLE %s DROP CONSTRAINT IF EXISTS %s, ADD CONSTRAINT %2$s %s', "
	"tbl, name, definition);\n"
	"BEGIN\n"
	"  IF (SELECT relkind = 'p' FROM pg_class WHERE oid = tbl) THEN\n"
	"    RETURN QUERY SELECT pg_temp.synod_limited(tbl, step);\n"
	"  ELSE\n"
	"    RETURN NEXT format('CALL pg_temp.synod_run(%L)', step || ' NOT VALID');\n"
	"    RETURN NEXT format('ALTER TABLE %s VALIDATE CONSTRAINT %s', tbl, name);\n"
	"  END IF;\n"
	"END $$;\n";

/* In dollar quotes, whose meaning depends on no setting. */
static void put_text(struct sql *out, const char *before, struct ddl_part text)
{
	char tag[24] = "$sql$";
	size_t len = (size_t)text.len;

	/* Without its last sign: the closing tag would supply that. */
	for (int i = 1; memmem(text.at, len, tag, strlen(tag) - 1); i++)
		(void)snprintf(tag, sizeof tag, "$sql%d$", i);
	sql_add(out, "%s%s%.*s%s", before, tag, text.len, text.at, tag);
}

static void put_reference(const struct ddl *d, struct sql *out)
{
	char name[DDL_NAME_BYTES];

	ddl_name(d, name);
	put_text(out, "SELECT pg_temp.synod_reference(", d->table);
	put_text(out, ", ",
		 d->name.len ? d->name
			     : (struct ddl_part){(int)strlen(name), name});
	put_text(out, ", ", d->definition);
}

/* A statement whose time grows with the table. */
static void put_long(struct sql_script *s, const struct ddl *d, struct sql *out)
{
	if (d->kind != DDL_INDEX)
		sql_script_need(s, limited);
	if (d->kind == DDL_INDEX || d->kind == DDL_KEY)
		sql_script_need(s, index_of);
	if (d->kind == DDL_INDEX) {
		put_text(out, "SELECT pg_temp.synod_index(", d->table);
		put_text(out,
			 d->is_unique ? ", 'UNIQUE INDEX', " : ", 'INDEX', ",
			 d->definition);
	} else if (d->kind == DDL_KEY) {
		sql_script_need(s, key_of);
		put_text(out, "SELECT pg_temp.synod_key(", d->table);
		put_text(out, ", ", d->definition);
	} else if (d->kind == DDL_REFERENCE) {
		sql_script_need(s, reference_of);
		put_reference(d, out);
	} else {
		put_text(out, "SELECT pg_temp.synod_limited(", d->table);
		put_text(out, ", ", d->text);
	}
	sql_add(out, ") \\gexec\n");
}

void sql_script_postgres(struct sql_script *s, const char *repair,
			 struct sql *out)
{
	bool is_open = false;

	s->is_postgres = true;
	sql_script_need(s, run);
	for (struct ddl d; ddl_read(repair, &d); repair = d.next) {
		if (d.kind == DDL_SETTING)
			continue;
		bool is_long = d.kind >= DDL_REWRITING && d.kind != DDL_TRIGGER;
		if (is_open && (is_long || d.kind == DDL_COMMIT)) {
			sql_add(out, ");\n");
			is_open = false;
		}
		if (d.is_concurrent && d.kind != DDL_INDEX) {
			sql_add(out, "%.*s;\n", d.text.len, d.text.at);
		} else if (is_long) {
			put_long(s, &d, out);
		} else if (d.kind != DDL_COMMIT) {
			put_text(out,
				 is_open ? ",\n  " : "CALL pg_temp.synod_run(",
				 d.text);
			is_open = true;
		}
	}
	sql_add(out, is_open ? ");\n" : "");
}

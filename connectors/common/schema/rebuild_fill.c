/* Gives the copy of a bidirectional side's table that side's own rows. Its
 * application keeps seeing them, and the resynchronization that follows
 * journals those that it replaces. */
#include "connectors/common/schema/rebuild.h"
#include "connectors/common/schema/writer_dialect.h"

/* These are parts of a DO block. */
/* clang-format off */
#define IS_KEY "n.attnum IN (SELECT unnest(conkey) FROM pg_constraint " \
	"WHERE conrelid = successor AND contype = 'p') "
#define COUNTER(table) "pg_get_serial_sequence(" table "::text, n.attname)"
#define COLUMNS \
	"FROM pg_attribute n LEFT JOIN pg_attribute o " \
		"ON o.attrelid = replaced AND o.attname = n.attname " \
	"LEFT JOIN pg_attrdef ON (adrelid, adnum) = (n.attrelid, n.attnum) " \
	"WHERE n.attrelid = successor AND n.attnum > 0 AND n.attgenerated = '' "

static const char continue_counters[] =
	"FOR item IN SELECT format('SELECT setval(%L, last_value, is_called) FROM %s', "
		COUNTER("successor") ", " COUNTER("replaced") ") " COLUMNS
	"AND CASE WHEN o.attname IS NOT NULL THEN "
		COUNTER("successor") " || " COUNTER("replaced") " IS NOT NULL END "
	"LOOP EXECUTE item; END LOOP; ";

/* A column gets the first of its candidates that suits all rows. */
static const char choose_values[] =
	"FOR c IN SELECT quote_ident(n.attname) AS name, " IS_KEY "AS is_key, "
		"format_type(n.atttypid, n.atttypmod) AS type, "
		"o.attname IS NOT NULL AS is_known, "
		"coalesce(pg_get_expr(adbin, adrelid), CASE WHEN n.attidentity <> '' THEN "
			"format('nextval(%L)', " COUNTER("successor") ") END, "
			"CASE n.atttypid WHEN 'uuid'::regtype THEN 'gen_random_uuid()' "
			"ELSE '(-row_number() OVER ())::text' END) AS made_up " COLUMNS
	"LOOP chosen := NULL; "
		"FOREACH item IN ARRAY ARRAY[c.name || '::', c.name || '::text::'] LOOP "
			"CONTINUE WHEN chosen IS NOT NULL OR NOT c.is_known; "
			"BEGIN "
				"EXECUTE format('SELECT count(%s%s) FROM %s', item, c.type, replaced); "
				"chosen := item || c.type; "
			"EXCEPTION WHEN data_exception OR cannot_coerce "
				"OR integrity_constraint_violation THEN NULL; END; "
		"END LOOP; "
		"cast_value := chosen; "
		"IF c.is_key THEN chosen := format('coalesce(%s, (%s)::%s)', "
			"coalesce(chosen, 'NULL'), c.made_up, c.type); "
			"key_values := key_values || coalesce(cast_value, 'NULL::int'); "
			"last_key := cardinality(names) + 1; "
			"spare := format('(%s)::%s', c.made_up, c.type); END IF; "
		"CONTINUE WHEN chosen IS NULL; "
		"names := names || c.name; expressions := expressions || chosen; "
	"END LOOP; ";

/* Rows that the new key does not distinguish get a made-up one too. */
static const char separate_rows[] =
	"IF last_key IS NOT NULL THEN "
		"expressions[last_key] := format('CASE row_number() OVER (PARTITION BY %s) "
			"WHEN 1 THEN %s ELSE %s END', "
			"array_to_string(key_values, ', '), expressions[last_key], spare); "
	"END IF; ";

/* The mirror adds them again for the copy. */
static const char drop_references[] =
	"FOR item IN SELECT format('ALTER TABLE %s DROP CONSTRAINT %I', conrelid::regclass, conname) "
	"FROM pg_constraint WHERE confrelid = replaced AND conparentid = 0 "
	"LOOP EXECUTE item; END LOOP; ";

/* The mirror adds the constraints again after the resynchronization. */
static const char insert_rows[] =
	"chosen := format('INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE SELECT %s FROM %s', "
		"successor, array_to_string(names, ', '), "
		"array_to_string(expressions, ', '), replaced); "
	"BEGIN EXECUTE chosen; "
	"EXCEPTION WHEN integrity_constraint_violation THEN "
		"FOR item IN SELECT format('ALTER TABLE %s DROP CONSTRAINT %I', successor, conname) "
		"FROM pg_constraint WHERE conrelid = successor AND contype IN ('c', 'u', 'x') "
		"UNION ALL SELECT format('DROP INDEX IF EXISTS %s', indexrelid::regclass) "
		"FROM pg_index WHERE indrelid = successor AND indisunique "
		"AND indexrelid NOT IN (SELECT conindid FROM pg_constraint) "
		"UNION ALL SELECT format('ALTER TABLE %s ALTER %I DROP NOT NULL', successor, n.attname) "
		COLUMNS "AND n.attidentity = '' AND NOT " IS_KEY
		"LOOP EXECUTE item; END LOOP; "
		"EXECUTE chosen; "
	"END; ";
/* clang-format on */

/* In PostgreSQL, such a publication would capture the copy's rows as this
 * side's writes, and STATEMENT_COPYING checks the size. */
struct ddl_change rebuild_check_fill(const struct ddl_writer *w,
				     const char *table)
{
	struct ddl_draft d = {.w = w,
			      .o = &(struct schema_object){.table = table}};

	if (w->dialect == NATIVE_MARIADB) {
		writer_put(
			&d, STATEMENT_BRIEF,
			"SET SESSION sql_mode = coalesce((SELECT 'it has more than 50000 rows' "
			"FROM %s LIMIT 50000, 1), @@sql_mode)",
			writer_path(w, table));
		return d.change;
	}
	writer_put(
		&d, STATEMENT_COPYING, "%s",
		writer_if(w,
			  "EXISTS (SELECT FROM pg_publication p "
			  "JOIN pg_publication_tables USING (pubname) "
			  "WHERE puballtables OR p.oid NOT IN "
			  "(SELECT prpubid FROM pg_publication_rel))",
			  "RAISE 'a publication takes all new tables' "
			  "USING ERRCODE = 'dependent_objects_still_exist'"));
	return d.change;
}

struct ddl_change rebuild_fill_postgres(const struct ddl_writer *w,
					const char *table, const char *copy)
{
	const struct ddl_change swap = rebuild_swap(w, table, copy);
	const char *path = writer_path(w, table);
	const char *block = writer_text(
		w,
		"DECLARE replaced regclass := {'%s'}; successor regclass := {'%s'}; "
		"names text[] := ARRAY[]::text[]; expressions text[]; key_values text[]; last_key int; "
		"item text; chosen text; cast_value text; spare text; c record; "
		"BEGIN SET LOCAL row_security = off; %s%s%s%s%s END",
		path, writer_path(w, copy), continue_counters, choose_values,
		separate_rows, insert_rows, drop_references);

	swap.statements[0].sql =
		writer_text(w, "LOCK TABLE %s; DO {'%s'}; %s", path, block,
			    swap.statements[0].sql);
	return swap;
}

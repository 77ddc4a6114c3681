#include "connectors/postgres/writable.h"

#include <string.h>

/* The server checks the replica identity, row filters and column lists when it
 * starts an UPDATE or DELETE. EXPLAIN gets that far, but fires no trigger and
 * takes no lock that blocks a writer. Each leaf is named, because a false
 * condition would prune all partitions. The final RAISE releases the locks.
 *
 * EXPLAIN proves nothing if a rule replaces the statement, or if it fails for
 * another reason, such as a missing privilege. So the catalog is checked too.
 */
/* clang-format off */
static const char proof[] =
	"LOOP BEGIN "
		"FOR leaf IN SELECT c.oid::regclass AS name, relreplident = 'f' OR EXISTS ("
				"SELECT FROM pg_catalog.pg_index WHERE indrelid = c.oid "
				"AND indisvalid AND indimmediate AND CASE relreplident "
				"WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident END) AS has_identity, "
				"(SELECT attname FROM pg_catalog.pg_attribute WHERE attrelid = c.oid "
				"AND attnum > 0 AND NOT attisdropped LIMIT 1) AS col "
			"FROM pg_catalog.pg_class c WHERE relkind = 'r' AND c.oid = ANY (ARRAY("
				"SELECT root::oid UNION "
				"SELECT relid::oid FROM pg_catalog.pg_partition_tree(root))) "
		"LOOP "
			"IF NOT leaf.has_identity THEN "
				"RAISE '% has no replica identity', leaf.name USING ERRCODE = '55000'; "
			"END IF; "
			"FOREACH probe IN ARRAY ARRAY['DELETE FROM ONLY %s', 'UPDATE ONLY %s SET %I = DEFAULT'] "
			"LOOP BEGIN "
				"EXECUTE pg_catalog.format('EXPLAIN ' || probe || ' WHERE false', leaf.name, leaf.col); "
				"RAISE 'passed'; "
			"EXCEPTION WHEN SQLSTATE '55000' OR SQLSTATE '42P10' THEN RAISE; "
			"WHEN others THEN NULL; "
			"END; END LOOP; "
		"END LOOP; "
	"EXCEPTION WHEN SQLSTATE '55000' OR SQLSTATE '42P10' THEN ";
/* clang-format on */

void pg_writable_block(const struct options *o, const char *tables,
		       struct sql *out)
{
	sql_add(out,
		"DECLARE root regclass; leaf record; probe text; "
		"BEGIN FOREACH root IN ARRAY %s %s"
		"RAISE %s 'table %% is not published, "
		"because the application could no longer change it: %%', root, SQLERRM; ",
		tables, proof, o->is_own_publication ? "WARNING" : "EXCEPTION");
	if (o->is_own_publication)
		pg_sql_add(out,
			   "EXECUTE pg_catalog.format('alter publication %%I "
			   "drop table only %%s', {'%s'}, root); ",
			   o->publication);
	sql_add(out, "END; END LOOP; END");
}

void pg_writable_statement(const struct options *o, const char *tables,
			   struct sql *out)
{
	struct sql body = {0}, quote = {0};

	pg_writable_block(o, tables, &body);
	sql_add(&quote, "$writable$");
	while (strstr(body.text, quote.text))
		sql_insert(&quote, 1, "_");
	sql_add(out, "DO %s %s %s", quote.text, body.text, quote.text);
	sql_free(&quote);
	sql_free(&body);
}
